"""A last line that may be a footer or a row with empty cells."""

import pytest

from bandits import Streams, abtest, environment
from bandits.errors import BadParameter

FOOTERS = ["Confidential", "2026-05-01 export"]
PETS = "kind,colour,weight\n" + "cat,red,4.5\ndog,black,20\ncat,black,3\ndog,red,12\n" * 3


def list_classes(path, text, label):
    path.write_text(text)
    return environment("classification", data=str(path), label=label).build(Streams(0, 1)).problem.arm_names


@pytest.mark.parametrize("footer", FOOTERS)
def test_empty_number_in_the_last_line_names_the_footer(tmp_path, footer):
    (tmp_path / "test.csv").write_text(f"variant,visitors,conversions\nA,1000,42\nB,1000,70\n{footer}\n")

    with pytest.raises(BadParameter, match=f"only '{footer}': delete it if it is a footer"):
        abtest(tmp_path / "test.csv")


def test_empty_cell_of_a_row_with_data_suggests_no_footer(tmp_path):
    (tmp_path / "test.csv").write_text("variant,visitors,conversions\nA,1000,42\nB,1000,70\nC,500,\n")

    with pytest.raises(BadParameter, match=r"row 3 is empty, expected a finite number$"):
        abtest(tmp_path / "test.csv")


@pytest.mark.parametrize("label", ["kind", "colour"])
@pytest.mark.parametrize("footer", FOOTERS)
def test_footer_is_no_class(tmp_path, footer, label):
    with pytest.raises(BadParameter, match=f"only '{footer}': delete it if it is a footer"):
        list_classes(tmp_path / "pets.csv", f"{PETS}{footer}\n", label)


@pytest.mark.parametrize(("row", "classes"), [("dog,,", ("cat", "dog")), ("fox,red,", ("cat", "dog", "fox"))])
def test_last_row_with_a_known_class_or_with_a_feature_is_data(tmp_path, row, classes):
    assert list_classes(tmp_path / "pets.csv", f"{PETS}{row}\n", "kind") == classes


@pytest.mark.parametrize(
    ("name", "text", "columns"),
    [
        ("duels", "model_a,model_b,winner\np,q,model_a\nq,r,model_b\nr,p,tie\n", {}),
        ("scored", "topic,small,large\nmaths,0,1\ncode,1,1\nmaths,1,0\n", {"scores": ["small", "large"]}),
        ("scored", "tags,x\np|q,0.5\nq,1.5\nr,2.5\n", {"labels": ["tags"], "features": ["x"]}),
    ],
    ids=["votes", "scores", "labels"],
)
def test_footer_is_no_option_and_no_label(tmp_path, name, text, columns):
    (tmp_path / "table.csv").write_text(f"{text}Confidential\n")

    with pytest.raises(BadParameter, match="only 'Confidential': delete it if it is a footer"):
        environment(name, data=str(tmp_path / "table.csv"), **columns).build(Streams(0, 1))


@pytest.mark.parametrize("tags", ["p", "p|r"])
def test_last_row_with_known_labels_in_a_new_combination_is_data(tmp_path, tags):
    (tmp_path / "table.csv").write_text(f"tags,x\np|q,0.5\nq,1.5\nr,2.5\n{tags},\n")

    spec = environment("scored", data=str(tmp_path / "table.csv"), labels=["tags"], features=["x"])

    assert spec.build(Streams(0, 1)).problem.arm_names == ("p", "q", "r")


@pytest.mark.parametrize("failure", ["", "0"])
@pytest.mark.parametrize("footer", ["Confidential", "Internal,\nConfidential,"])
def test_footer_below_visitors_is_no_variant(tmp_path, footer, failure):
    visitors = f"old,1\nnew,1\nold,{failure}\nnew,{failure}\n" * 20
    (tmp_path / "test.csv").write_text(f"variant,converted\n{visitors}{footer}\n")

    verdict = abtest(tmp_path / "test.csv")

    assert {variant.name: variant.visitors for variant in verdict.variants} == {"new": 40, "old": 40}
    assert "at the end with only a text, such as 'Confidential'" in " ".join(verdict.remarks)


def test_last_visitor_with_an_empty_outcome_counts(tmp_path):
    (tmp_path / "test.csv").write_text("variant,converted\n" + "old,1\nnew,1\nold,\nnew,\n" * 20)

    assert [variant.visitors for variant in abtest(tmp_path / "test.csv").variants] == [40, 40]
