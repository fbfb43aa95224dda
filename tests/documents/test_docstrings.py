"""Every name that ``bandits`` exports documents its arguments and its result, with an example that runs."""

from __future__ import annotations

import doctest
import inspect
import re

import docstrings
import pytest

import bandits

every_name = pytest.mark.parametrize("name", [name for name in bandits.__all__ if name != "__version__"])


@every_name
def test_arguments_and_result_are_documented(name):
    thing = getattr(bandits, name)
    owners = thing.__mro__ if inspect.isclass(thing) else [thing]
    sections = [docstrings.parts(owner.__doc__ or "") for owner in owners]
    entries = [
        item for own in sections for key in ("Args", "Attributes") for item in docstrings.items(own.get(key, ""))
    ]
    assert set(inspect.signature(thing).parameters) <= set(re.findall(r"\w+", " ".join(entries)))
    assert inspect.isclass(thing) or "Returns" in sections[0]


@pytest.mark.slow
@pytest.mark.parametrize("name", docstrings.exported())
def test_the_example_prints_what_it_shows(name, tmp_path, monkeypatch):
    if name.startswith("to_"):  # an export to the package of that name, which is optional
        pytest.importorskip(name.removeprefix("to_"))
    monkeypatch.chdir(tmp_path)
    text = inspect.getdoc(getattr(bandits, name))
    example = doctest.DocTestParser().get_doctest(text, {"__name__": "example"}, name, None, 0)
    said = []
    runner = doctest.DocTestRunner(verbose=False, optionflags=doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE)
    failed, tried = runner.run(example, out=said.append)
    assert tried
    assert not failed, "".join(said)
