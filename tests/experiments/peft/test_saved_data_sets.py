"""The files that `fine_tune` reads in the folders of ``save_to_disk``."""

import json

import pytest

from bandits.errors import BadParameter
from bandits.neural.methods.peft.fine_tuning.layouts import find_split_files


def save_table(folder, n_shards=1):
    shards = [folder / f"data-{k:05}-of-{n_shards:05}.arrow" for k in range(n_shards)]
    folder.mkdir(parents=True)
    for file in (*shards, folder / "cache-0a1b.arrow", folder / "dataset_info.json"):
        file.touch()
    (folder / "state.json").write_text(json.dumps({"_data_files": [{"filename": file.name} for file in shards]}))
    return shards


def test_one_table_is_its_shards_without_the_caches(tmp_path):
    shards = save_table(tmp_path / "sums", 2)

    assert find_split_files([str(tmp_path / "sums")]) == {"": dict.fromkeys(shards, "")}


def test_subfolders_name_the_splits_and_their_subsets(tmp_path):
    train = save_table(tmp_path / "train", 2)
    (matched,), (mismatched,) = (save_table(tmp_path / f"validation_{name}") for name in ("matched", "mismatched"))
    (tmp_path / "dataset_dict.json").touch()

    expected = {"train": dict.fromkeys(train, ""), "validation": {matched: "matched", mismatched: "mismatched"}}
    assert find_split_files([str(tmp_path)]) == expected
    assert find_split_files([str(folder) for folder in tmp_path.iterdir() if folder.is_dir()]) == expected


def test_state_without_files_is_refused(tmp_path):
    save_table(tmp_path / "sums")
    (tmp_path / "sums/state.json").write_text("{}")

    with pytest.raises(BadParameter, match="save the data set again"):
        find_split_files([str(tmp_path / "sums")])
