"""The generated reference and the pages of the site."""

import json
import re

import make_reference
import make_site


def test_the_reference_is_what_the_docstrings_say():
    """Else: `make docs`, and commit what it writes."""
    written = {path.name: path.read_text() for path in make_reference.REFERENCE.glob("*")}
    made = make_reference.lists()
    stale = [name for name in made if written[name] != made[name]]
    assert not stale, f"docs/reference/ is out of date, run 'make docs': {', '.join(stale)}"


def test_the_reference_groups_optional_methods_by_setting_without_internal_ones():
    assert make_reference.group_hooks()["Side observations"] == ["SupportsOutcomes", "SupportsAdjacency"]
    page = make_reference.python_page()
    assert "## Optional methods: side observations\n\n### SupportsOutcomes" in page
    assert "Attributes for side observations:\n\n- `reads_revealed`" in page
    assert "SupportsLogExport" not in page + make_reference.python_list()


def test_every_parameter_in_the_reference_says_what_it_means():
    for kind in ("agent", "environment"):
        page = make_reference.pages()[f"{kind}s.md"]
        assert not re.findall(r"^\| `\w+` .*\|\s*\|$", page, flags=re.M)


def test_the_navigation_of_the_site_names_every_page():
    """It is made from docs/README.md: a new page needs a line there."""
    named = set(re.findall(r"[\w/-]+\.md", str(make_site.navigation(make_site.DOCS / "README.md"))))
    pages = {str(make_site.page_path(page)) for kind in ("md", "ipynb") for page in make_site.DOCS.rglob(f"*.{kind}")}
    assert pages - named == {"README.md"}


def test_the_site_has_the_full_reference_with_pages_that_show_the_code():
    page = make_site.DOCS / "reference/agents.md"
    assert "(../../agents/stochastic/ucb1.py)" in page.read_text()
    assert "| parameter | type | default |" not in page.read_text()
    assert "| parameter | type | default |" in make_site.text_of(page)
    assert "(../project/agents/stochastic/ucb1.py.md)" in make_site.text_of(page)
    code = make_site.ROOT / "agents/stochastic/ucb1.py"
    assert str(make_site.page_path(code)) == "project/agents/stochastic/ucb1.py.md"
    assert "def write_index(" in make_site.text_of(code)


def test_formulas_are_typeset_and_code_and_prices_are_not():
    assert make_site.typeset_formulas("a gap $d_i$").startswith("a gap <span><math ")
    assert 'display="block"><mrow><msub>' in make_site.typeset_formulas("$$\nd_i\n$$\n")
    for text in ("`$a$`", "```sh\necho $a$b\n```", "from $5 to $10", "$5 or 10 $"):
        assert make_site.typeset_formulas(text) == text


def test_a_notebook_is_a_page_with_its_code_and_outputs(tmp_path):
    printed, figure = {"text": ["1\n", "2"]}, {"data": {"image/png": "iVBO", "text/plain": "<Figure>"}}
    cells = [
        {"cell_type": "markdown", "source": ["# Look\n", "[log](a.md)"]},
        {"cell_type": "code", "source": ["f()"], "outputs": [printed, figure]},
    ]
    (tmp_path / "look.ipynb").write_text(json.dumps({"cells": cells}))
    page = make_site.markdown(tmp_path / "look.ipynb")
    assert page.startswith("# Look\n[log](a.md)\n\n```python\nf()\n```\n\n```text\n1\n2\n```\n\n<img ")
    assert list(make_site.linked(tmp_path / "look.ipynb")) == [tmp_path / "a.md"]
    assert make_site.page_path(make_site.DOCS / "look.ipynb").name == "look.md"
