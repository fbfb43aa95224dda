"""Loading a user's images: every storage format gives the same pixels, and invalid files are rejected."""

from __future__ import annotations

import io
import json

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
import torch
from PIL import Image
from safetensors.torch import save_file

from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.models.own_images import load_photographs, open_images

IMAGES = np.random.default_rng(0).integers(0, 256, (3, 8, 8, 3), dtype=np.uint8)
NESTED_LIST_TYPE = pa.list_(pa.list_(pa.list_(pa.uint8())))
TENSOR = torch.from_numpy(IMAGES)


def encode_png(image):
    file = io.BytesIO()
    Image.fromarray(image).save(file, "PNG")
    return {"bytes": file.getvalue(), "path": None}


def write_data_set(folder, parts=1, **columns):
    """A folder as ``save_to_disk`` of datasets 5.2 writes it."""
    table = pa.table(columns)
    folder.mkdir(parents=True)
    names = [f"data-{part:05}-of-{parts:05}.arrow" for part in range(parts)]
    for part, name in enumerate(names):
        rows = range(table.num_rows * part // parts, table.num_rows * (part + 1) // parts)
        with pa.ipc.new_stream(folder / name, table.schema) as file:
            file.write_table(table.take(list(rows)))
    (folder / "state.json").write_text(json.dumps({"_data_files": [{"filename": name} for name in names]}))
    (folder / "dataset_info.json").write_text("{}")
    return folder


def write_parquet(path):
    pq.write_table(pa.table({"picture": [encode_png(image) for image in IMAGES], "label": [0, 1, 2]}), path)


def write_single_split(folder):
    """Write a dictionary of data sets with one split, in two files."""
    write_data_set(folder / "train", label=[0, 1, 2], image=[encode_png(image) for image in IMAGES], parts=2)
    (folder / "dataset_dict.json").write_text('{"splits": ["train"]}')


WRITERS = {
    "channels_last.npy": lambda path: np.save(path, IMAGES),
    "channels_first.npy": lambda path: np.save(path, np.moveaxis(IMAGES, 3, 1)),
    "from_0_to_1.npy": lambda path: np.save(path, IMAGES / 255),
    "beside_labels.npz": lambda path: np.savez(path, labels=np.arange(3), images=IMAGES),
    "from_-1_to_1.pt": lambda path: torch.save({"x": TENSOR / 127.5 - 1, "y": torch.arange(3)}, path),
    "with_labels.pt": lambda path: torch.save((TENSOR, torch.arange(3)), path),
    "alone.pt": lambda path: torch.save(TENSOR, path),
    "named.safetensors": lambda path: save_file({"images": TENSOR}, path),
    "encoded": lambda path: write_data_set(path, picture=[encode_png(image) for image in IMAGES]),
    "of_lists": lambda path: write_data_set(path, x=pa.array(IMAGES.tolist(), NESTED_LIST_TYPE)),
    "from_the_hub.parquet": write_parquet,
    "with_parts": write_single_split,
}


@pytest.mark.parametrize("name", WRITERS)
def test_every_storage_format_gives_the_same_pixels(tmp_path, name):
    WRITERS[name](tmp_path / name)

    loaded = load_photographs([0, 1, 2, 3], 8, str(tmp_path / name))

    pixels = ((loaded + 1) * 127.5).round().byte().permute(0, 2, 3, 1).numpy()
    assert np.array_equal(pixels, IMAGES[[0, 1, 2, 0]]), "indices wrap around"


def test_digest_depends_on_content_and_not_on_the_container(tmp_path):
    for name, store in WRITERS.items():
        store(tmp_path / name)

    digest = {name: open_images(str(tmp_path / name)).digest for name in WRITERS}

    assert digest["channels_last.npy"] == digest["alone.pt"] == digest["named.safetensors"]
    assert digest["encoded"] == digest["with_parts"] == digest["from_the_hub.parquet"]

    changed = IMAGES.copy()
    changed[2, 7, 7, 2] ^= 1
    np.save(tmp_path / "alone.npy", changed)
    assert open_images(str(tmp_path / "alone.npy")).digest not in digest.values()

    write_data_set(tmp_path / "changed", picture=[encode_png(image) for image in changed])
    assert open_images(str(tmp_path / "changed")).digest not in digest.values()


def test_grey_images_may_come_without_channels(tmp_path):
    np.save(tmp_path / "grey.npy", IMAGES[:2, ..., 0])

    loaded = load_photographs([1], 8, str(tmp_path / "grey.npy"))[0]

    assert torch.equal(loaded[0], loaded[2])
    assert torch.allclose(loaded[0], TENSOR[1, ..., 0] / 127.5 - 1)


def write_two_splits(folder):
    folder.mkdir()
    (folder / "dataset_dict.json").write_text('{"splits": ["train", "test"]}')


PNG = encode_png(IMAGES[0])
INVALID_FILES = {
    "two_channels.npy": (
        lambda path: np.save(path, IMAGES[..., :2]),
        r"has the shape \(3, 8, 8, 2\): expected N x C x",
    ),
    "photograph.npy": (lambda path: np.save(path, IMAGES[0].T), "one colour image or three grey images"),
    "of_rows.npy": (lambda path: np.save(path, IMAGES[0, 0]), r"holds no tensor of images; its tensors: \(8, 3\)"),
    "no.npy": (lambda path: np.save(path, IMAGES[:0]), r"has the shape \(0, 8, 8, 3\)"),
    "whole.npy": (lambda path: np.save(path, IMAGES.astype(int)), "holds int64: expected uint8, or floats"),
    "to_255.npy": (lambda path: np.save(path, IMAGES * 1.0), "0 to 255.*0 to 1"),
    "beyond.npy": (lambda path: np.save(path, IMAGES / 255 - 0.01), "has values from -0.01 to 0.99"),
    "nan.npy": (lambda path: np.save(path, IMAGES * np.nan), "has values from nan to nan"),
    "two.npz": (lambda path: np.savez(path, a=IMAGES, b=IMAGES), r"holds several tensors \(a, b\): save the one"),
    "code.pt": (lambda path: torch.save(torch.nn.Linear(1, 1), path), "code are not loaded"),
    "cut.safetensors": (lambda path: path.write_text("x"), "cannot be read .*safetensors"),
    "text.csv": (lambda path: path.write_text("x"), "has none of the endings .png"),
    "cut.parquet": (lambda path: path.write_text("x"), "cannot be read as a data set: "),
    "splits": (write_two_splits, r"several data sets.*splits/train"),
    "words": (lambda path: write_data_set(path, text=["a"], label=[1]), "no column .*text, label"),
    "pairs": (lambda path: write_data_set(path, a=[PNG], b=[PNG]), r"has several columns of images \(a, b\)"),
    "sizes": (lambda path: write_data_set(path, x=[[[1, 2]], [[1]]]), "has images of several sizes"),
    "missing": (
        lambda path: write_data_set(path, x=[PNG, {"bytes": None, "path": "a.png"}]),
        "row 1 of column x of .* cannot be read",
    ),
    "broken.png": (lambda path: path.write_bytes(b"no image"), "broken.png cannot be read as an image"),
    "nowhere": (lambda path: None, "there is no folder or file"),
}


@pytest.mark.parametrize("name", INVALID_FILES)
def test_invalid_image_file_is_rejected_in_one_line(tmp_path, name):
    store, message = INVALID_FILES[name]
    store(tmp_path / name)

    with pytest.raises(BadParameter, match=message) as caught:
        assert open_images(str(tmp_path / name)).digest
    assert "\n" not in str(caught.value)


def test_truncated_image_is_rejected_by_name(tmp_path):
    (tmp_path / "half.png").write_bytes(encode_png(IMAGES[0])["bytes"][:-60])

    with pytest.raises(BadParameter, match=r"half.png is truncated"):
        load_photographs([0], 8, str(tmp_path / "half.png"))


def test_sixteen_bit_png_is_rescaled(tmp_path):
    levels = np.linspace(0, 65535, 64).astype(np.uint16).reshape(8, 8)
    Image.fromarray(levels).save(tmp_path / "xray.png")

    (loaded,) = load_photographs([0], 8, str(tmp_path), channels=1)

    assert np.abs(loaded[0].numpy() - (levels / 32767.5 - 1)).max() < 0.01


@pytest.mark.parametrize("white", [65535, 1.0])
def test_integer_and_float_tiff_files_are_rescaled(tmp_path, white):
    levels = (np.linspace(0, white, 64).reshape(8, 8)).astype(np.uint16 if white > 1 else np.float32)
    Image.fromarray(levels).save(tmp_path / "cells.tiff")

    (loaded,) = load_photographs([0], 8, str(tmp_path), channels=1)

    assert np.abs(loaded[0].numpy() - (levels / white * 2 - 1)).max() < 0.01


def test_tiff_file_with_several_pages_is_refused(tmp_path):
    page = Image.fromarray(np.zeros((8, 8), np.uint8))
    page.save(tmp_path / "stack.tif", save_all=True, append_images=[page, page])

    with pytest.raises(BadParameter, match=r"stack.tif .*3 images"):
        load_photographs([0], 8, str(tmp_path))


def test_array_with_three_channels_is_one_photograph(tmp_path):
    colours = np.random.default_rng(1).integers(0, 256, (8, 9, 3), dtype=np.uint8)
    np.save(tmp_path / "photo.npy", colours)

    loaded = open_images(str(tmp_path / "photo.npy"))

    assert len(loaded) == 1
    assert (np.asarray(loaded.picture(0)) == colours).all()
