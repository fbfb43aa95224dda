"""The generated reference and the pages of the site."""

import json
import re
from pathlib import Path

import docstrings
import entry_pages
import example_calls
import make_reference
import make_site
import pytest

ENTRIES = [entry for kind in entry_pages.KINDS for entry in entry_pages.list_built_in(kind)]
PACKAGES = example_calls.split_names(
    {
        "cma": "cma",
        "pypop7": "pypop7",
        "nsga2 tpe": "optuna",
        "gymnasium": "gymnasium",
        "bootstrapped_dqn dqn learned_sampling projection_ensemble": "torch",
    }
)
NEEDS_DOWNLOAD = "lora_linucb"  # tests/pretrained/test_gallery.py runs its example


def read_page(entry):
    return make_reference.pages()[entry_pages.page_name(entry)]


def test_reference_matches_the_docstrings():
    """On failure, run `make docs` and commit the result."""
    written = {path.name: path.read_text() for path in make_reference.REFERENCE.glob("*")}
    generated = make_reference.lists()
    stale = [name for name in generated if written[name] != generated[name]]

    assert not stale, f"docs/reference/ is out of date, run 'make docs': {', '.join(stale)}"


def test_reference_groups_only_public_optional_methods_by_setting():
    assert make_reference.group_hooks()["Side observations"] == ["SupportsOutcomes", "SupportsAdjacency"]

    page = make_reference.python_page()
    assert "## Optional methods: side observations\n\n### SupportsOutcomes" in page
    assert "Attributes for side observations:\n\n- `reads_revealed`" in page
    assert "SupportsLogExport" not in page + make_reference.python_list()


def test_anchors_of_the_python_index_lead_to_the_same_names_on_the_site():
    index, page = (
        re.findall(r"^###+ (.*)", text, flags=re.M)
        for text in (make_reference.python_list(), make_reference.python_page())
    )
    first_with_anchor = {docstrings.anchor(heading): heading for heading in reversed(page)}

    assert {*docstrings.exported(), "Log.pareto", "Policy.estimates"} <= set(index)
    assert [first_with_anchor[docstrings.anchor(heading)] for heading in index] == index


def test_python_index_has_a_sentence_for_each_name_and_the_site_has_the_full_text():
    index = make_reference.python_list()
    summaries = re.findall(r"^###+ .*\n\n(.*)", index, flags=re.M)
    sections = dict(re.findall(r"^### (\w+)\n(.*?)(?=^###? )", make_reference.python_page(), flags=re.M | re.S)[::-1])

    assert [summary for summary in summaries if not summary.endswith(".") or summary.count("`") % 2] == []
    assert "Arguments:" not in index
    assert "- `horizon`: " in sections["simulate"]
    assert [name for name in docstrings.exported() if "```pycon\n>>> " not in sections[name]] == []


def test_index_has_every_command_and_the_site_has_every_option():
    index = make_reference.command_line_list()
    sections = dict(re.findall(r"^## bandits (\w+)\n(.*?)(?=^## |\Z)", make_reference.command_line_page(), re.M | re.S))

    for name, command in make_reference.commands().items():
        options = {param.opts[-1] for param in command.params if param.param_type_name == "option"}
        assert re.search(rf"^\| `{name}` \| .+\. \| `bandits {name}\b", index, flags=re.M)
        assert options <= set(re.findall(r"`(--[\w-]+)", sections[name]))


def test_every_parameter_in_the_reference_has_a_description():
    for page in map(read_page, ENTRIES):
        assert not re.findall(r"^\| `\w+` .*\|\s*\|$", page, flags=re.M)


def test_navigation_of_the_site_names_every_page():
    """The navigation is made from docs/README.md: a new page needs a line there."""
    named = set(re.findall(r"[\w/-]+\.md", str(make_site.navigation())))
    pages = {str(make_site.page_path(page)) for kind in ("md", "ipynb") for page in make_site.DOCS.rglob(f"*.{kind}")}
    pages |= {str(make_site.page_path(page)) for page in make_site.generate_pages()}

    assert pages - named == {"contents.md"}


def test_subsections_of_the_index_are_nested_in_the_menu():
    text = "## Guide\n- [A](a.md): see [B](b.md)\n### More\n- [C](c.md)\n- [Terms](reference/glossary.md)\n## Empty\n"
    menu = make_site.read_menu(text, level=2)

    assert menu == [{"Guide": [{"A": "a.md"}, {"More": [{"C": "c.md"}, {"Terms": "reference/glossary.md"}]}]}]


def test_agent_names_become_links_only_in_agent_columns():
    table = "| agent | prior |\n|---|---|\n| `uniform`, `c` | `uniform` |\n"
    linked = make_site.link_names(table, Path("results/a.md"))

    assert linked.endswith("| [`uniform`](../reference/agents/uniform.md), `c` | `uniform` |\n")
    for text in (linked, f"```text\n{table}```\n"):
        assert make_site.link_names(text, Path("results/a.md")) == text


def test_agent_page_has_a_guide_link_provenance_and_references():
    description, sources = make_reference.pages()["agents/lp_tracking.md"].split("## Provenance and references")

    assert "(../../side-observations.md)" in description
    assert "Provenance:" not in description
    assert "this project's own" in sources
    assert "- [1] Atsidakou" in sources


@pytest.mark.slow
@pytest.mark.parametrize("entry", [entry for entry in ENTRIES if entry.name != NEEDS_DOWNLOAD], ids=lambda e: e.name)
def test_example_of_a_page_runs_without_a_warning(entry, tmp_path, monkeypatch, capsys):
    """On failure, give the name a suitable study in docs/_scripts/example_calls.py."""
    if entry.name in PACKAGES:
        pytest.importorskip(PACKAGES[entry.name])
    monkeypatch.chdir(tmp_path)

    code = re.search(r"^## Example\n\n```python\n(.*?)^```", read_page(entry), flags=re.M | re.S)[1]
    exec(code, {"__name__": "__main__"})

    assert re.search(rf"^ *{entry.name}\b", capsys.readouterr().out, flags=re.M)
    assert max(map(len, code.splitlines())) < 100


def test_site_has_the_full_reference_with_pages_that_show_the_code():
    page = make_site.DOCS / "reference/agents.md"

    assert "(../../agents/stochastic/ucb1.py)" in page.read_text()
    assert "| parameter | type | default |" not in page.read_text()
    assert "[`ucb1`](agents/ucb1.md)" in make_site.text_of(page)

    page = make_site.DOCS / "reference/agents/ucb1.md"
    assert "| parameter | type | default |" in make_site.text_of(page)
    assert "(../../project/agents/stochastic/ucb1.py.md)" in make_site.text_of(page)

    code = make_site.ROOT / "agents/stochastic/ucb1.py"
    assert str(make_site.page_path(code)) == "project/agents/stochastic/ucb1.py.md"
    assert "def write_index(" in make_site.text_of(code)


def test_formulas_are_typeset_and_code_and_prices_are_not():
    assert make_site.typeset_formulas("a gap $d_i$").startswith("a gap <span><math ")
    assert 'display="block"><mrow><msub>' in make_site.typeset_formulas("$$\nd_i\n$$\n")
    for text in ("`$a$`", "```sh\necho $a$b\n```", "from $5 to $10", "$5 or 10 $"):
        assert make_site.typeset_formulas(text) == text


def test_notebook_becomes_a_page_with_code_and_outputs(tmp_path):
    printed = {"text": ["1\n", "2"]}
    figure = {"data": {"image/png": "iVBO", "text/plain": "<Figure>"}}
    cells = [
        {"cell_type": "markdown", "source": ["# Look\n", "[log](a.md)"]},
        {"cell_type": "code", "source": ["f()"], "outputs": [printed, figure]},
    ]
    (tmp_path / "look.ipynb").write_text(json.dumps({"cells": cells}))
    page = make_site.markdown(tmp_path / "look.ipynb")

    assert page.startswith("# Look\n[log](a.md)\n\n```python\nf()\n```\n\n```text\n1\n2\n```\n\n<img ")
    assert list(make_site.linked(tmp_path / "look.ipynb")) == [tmp_path / "a.md"]
    assert make_site.page_path(make_site.DOCS / "look.ipynb").name == "look.md"


def test_help_shows_no_python_types(bandits):
    for command in make_reference.commands():
        assert not re.findall(r"<[\w\[\]|]+>|\{[A-Z]+\.*\}", bandits(command, "--help").out), command
