"""The rule by which cells form a family along a coordinate. A family of agents is a curve; of environments, a panel.

Cells of one registered name form a family if they share a title, and agree in every other setting. A setting that
follows the coordinate, as in a joint sweep or after a tuning, splits no family: the label lists its values. The
settings from which a derived coordinate follows, such as the graph, go unsaid.
"""

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ....text.labels import (
    add_tag,
    as_call,
    format_values,
    get_name,
    get_parts,
    get_title,
    list_settings,
    make_setting,
    make_title,
    replace_tag,
)
from ..cells import CellInfo, is_matrix
from ..grouping import group_by
from .coordinates import Coordinate, find_implied_digests, make_value_key, sort_values
from .quantities import QUANTITIES

_Split = dict[tuple[str, ...], list[CellInfo]]  # families, by the settings that tell them apart

_RUN_SETTINGS = ("seed", "run_seed", "T", "run_T")  # cells of different seeds or horizons are not joined into a curve
_GRID_SIZES = ("n_learners", "n_bandits", "n_arms", "n_features")
_ANY_BRACKETS = r"\(.*"
# Ever coarser names of a family: the whole title, or else "easy" for "easy(K=2)", "easy (2 arms)" and "easy 2".
_AFTER_TITLE = ("", r"\((seed |[^()]*=).*\)", _ANY_BRACKETS, r"\(.*|\d[\d.,]*")
_STATED_VALUE = re.compile(r"= ?[^,)]+|[-+]?\d[\d.,/]*(e[-+]?\d+)?")  # in a title such as "UCB, c = 2" or "top 5"


def label_families(cells: Sequence[CellInfo], coordinate: Coordinate, kind: str) -> list[tuple[str, list[CellInfo]]]:
    """Return the families of an "agent" or "environment" of one registered name, each after its label."""
    settings = _tabulate_settings(cells, coordinate, kind)
    titles = _find_titles(cells, coordinate, kind)
    if coordinate.is_derived and kind == coordinate.kind:
        settings = _drop_sources(cells, settings, coordinate)
        titles = titles if kind == "agent" else {}  # the titles of graphs name points
    has_variants = kind == coordinate.kind == "agent" and not coordinate.is_own
    variants = [cell for cell in cells if cell.key not in titles and has_variants]
    would_extend_title = variants and any(cell.title_of(kind) == titles.get(cell.key) for cell in cells)
    if not settings and len(set(titles.values())) < 2 and not would_extend_title:
        titles = {}  # such as a sweep in which one number has a name of its own
    titles |= {cell.key: cell.get_label(kind) for cell in variants if titles or coordinate.read(cell) is None}
    by_title = group_by(cells, lambda cell: titles.get(cell.key, ""))
    tuned = {path for cell in cells for path in cell.tuned if kind == "agent"}

    members = {}
    for title, group in by_title.items():
        split = _split_followers_last(group, settings, tuned, coordinate, kind, joins_steps=False)
        if coordinate.is_size and not all(spans_values(family, coordinate) for family in split.values()):
            split = _split_followers_last(group, settings, tuned, coordinate, kind, joins_steps=True)
            split = _prefer_grid(split, settings, coordinate) if kind == "environment" else split
        for differences, family in split.items():
            heading = title if title and len(by_title) > 1 else find_shared_title(family, kind)
            members[title, differences] = heading, family

    heading_counts = Counter(heading for heading, _ in members.values())
    labelled = []
    for (_, differences), (label, family) in members.items():
        if coordinate.is_horizon and len({getattr(cell, kind) for cell in family}) == 1:
            label = family[0].get_label(kind)
        elif heading_counts[label] > 1 or label == family[0].name_of(kind) or len(heading_counts) == 1:
            label = as_call(label, differences)
        labelled.append((label, family))
    return labelled


def spans_values(cells: Sequence[CellInfo], coordinate: Coordinate) -> bool:
    """Return whether cells have several values of a coordinate."""
    return len(sort_values(map(coordinate.read, cells))) > 1


def find_shared_title(cells: Sequence[CellInfo], kind: str) -> str:
    """Return the title that all cells share, perhaps before their brackets; else the registered name."""
    for pattern in _AFTER_TITLE[:3]:
        title, *others = {_find_stem(cell.get_label(kind), pattern) for cell in cells}
        if title and not others:
            return title
    return cells[0].name_of(kind)


def hide_values(title: str) -> str:
    """Return a key that is equal for titles which differ only in their values, as "top 5" and "top 10" do."""
    return _STATED_VALUE.sub("0", title)


def _find_stem(label: str, pattern: str) -> str:
    title = get_title(label)
    has_settings = any(path for path, _ in list_settings(label))
    if title and not pattern:
        tag = get_parts(label).tag  # stays as in "Ours of run_a", but not as in "Ours(c=2) (run_a)"
        return add_tag(title, re.sub(r".*\)" if has_settings else _AFTER_TITLE[1], "", tag).rstrip())
    name = get_name(label) if title or has_settings else replace_tag(label, "")
    stem = " ".join(re.sub(pattern or _AFTER_TITLE[1], "", name).split()).strip(" ,:=_#")
    return make_title(stem) if title else stem


def _find_titles(cells: Sequence[CellInfo], coordinate: Coordinate, kind: str) -> dict[str, str]:
    """Return, by key, the title that a cell shares with cells at other values of the coordinate, if there is one."""
    titles: dict[str, str] = {}
    for pattern in _AFTER_TITLE:
        remaining = [(_find_stem(cell.get_label(kind), pattern), cell) for cell in cells if cell.key not in titles]
        for title, pairs in group_by(remaining, lambda pair: pair[0]).items():
            group = [cell for _, cell in pairs]
            if not (title and spans_values(group, coordinate)):
                continue
            if kind == "agent" and pattern == _ANY_BRACKETS and _are_ablations(group, title, coordinate):
                titles |= {cell.key: cell.get_label(kind) for cell in group}
            else:
                titles |= {cell.key: title for cell in group}
    return titles


def _are_ablations(cells: Sequence[CellInfo], stem: str, coordinate: Coordinate) -> bool:
    """Return whether titles with one stem name different agents, and not the points of a sweep."""
    titles = {cell.title_of("agent") for cell in cells}
    if stem in titles:  # "Ours (no bonus)" is not "Ours", but "UCB (0.5)" is a point of "UCB"
        return any(hide_values(title.removeprefix(stem)).strip() != "(0)" for title in titles - {stem})

    settings = _tabulate_settings(cells, coordinate, "agent").values()
    alike = group_by(cells, lambda cell: tuple(make_value_key(values.get(cell.key)) for values in settings))
    is_sweep = any(spans_values(group, coordinate) for group in alike.values())
    return not is_sweep and len(set(map(hide_values, titles))) > 1


def _tabulate_settings(cells: Sequence[CellInfo], coordinate: Coordinate, kind: str) -> dict[str, dict[str, Any]]:
    """Return the other settings in which cells differ: by name, then by the key of each cell that has the setting."""
    table: dict[str, dict[str, Any]] = {}
    digests = find_implied_digests(cells) if kind == "environment" else set()
    for cell in cells:
        settings = _list_settings(cell, coordinate) if kind == coordinate.kind else cell.settings_of(kind)
        for name, value in settings.items():
            if name not in digests:
                table.setdefault(name, {})[cell.key] = value
    table = {name: values for name, values in table.items() if len(sort_values(values.get(c.key) for c in cells)) > 1}
    return {path: values for path, values in table.items() if kind != "agent" or not _follows_class(path, table)}


def _drop_sources(
    cells: Sequence[CellInfo], settings: Mapping[str, dict[str, Any]], coordinate: Coordinate
) -> dict[str, dict[str, Any]]:
    """Return the settings without those from which a derived coordinate follows.

    The parameters of a graph are known. Of other coordinates, a source is a setting whose change alone changes the
    value. Finally, a setting is dropped if it would leave no curve, as the means do of graphs with different sizes.
    """

    def has_curve(paths: Iterable[str]) -> bool:
        columns = [settings[path] for path in paths]
        groups = group_by(cells, lambda cell: tuple(make_value_key(values.get(cell.key)) for values in columns))
        return any(spans_values(group, coordinate) for group in groups.values())

    known = QUANTITIES[coordinate.quantity].parameters if coordinate.quantity else ()
    kept = [path for path in settings if path in _RUN_SETTINGS]
    for path, values in settings.items():
        name = path.rpartition(".")[2]
        if path in kept or name in known or (not known and has_curve(settings.keys() - {path})):
            continue
        follows_graph = name.startswith("n_") or any(isinstance(value, list) for value in values.values())
        if (known and not follows_graph) or has_curve([*kept, path]):
            kept.append(path)
    return {path: values for path, values in settings.items() if path in kept}


def _follows_class(path: str, settings: Mapping[str, Mapping[str, Any]]) -> bool:
    """Return whether inner agents have several classes, and a setting, such as a default, has one value for each."""
    classes = settings.get(path.rpartition(".")[0], {})
    pairs = {(make_value_key(name), make_value_key(settings[path].get(key))) for key, name in classes.items()}
    return bool(pairs) and len(dict(pairs)) == len(pairs)


def _list_settings(cell: CellInfo, coordinate: Coordinate) -> dict[str, Any]:
    """Return every other setting that can distinguish cells of one registered name. A trial's last step is implied."""
    path = "" if coordinate.is_derived else coordinate.path
    settings = cell.settings_of(coordinate.kind, path)
    if coordinate.is_horizon:  # each horizon is a run, and may have its own seed
        return settings
    if coordinate.is_size:
        settings = {path: value for path, value in settings.items() if path.replace("of.", "") != coordinate.path}

    horizon = None if cell.is_trial else cell.horizon
    for name, value in (("seed", cell.seed), ("T", horizon)):
        settings[f"run_{name}" if name in settings else name] = value
    settings.pop(path, None)
    return settings


def _prefer_grid(split: _Split, settings: Mapping[str, Mapping[str, Any]], coordinate: Coordinate) -> _Split:
    """Regroup a grid of sizes, such as N x M, that has fallen apart because counts or lists follow from both sizes."""
    cells = [cell for family in split.values() for cell in family]
    spans = [spans_values(family, coordinate) for family in split.values()]
    others = [name for name in _GRID_SIZES if name != coordinate.path and len({getattr(c, name) for c in cells}) > 1]
    if all(spans) or not others:
        return split

    squares = {cell.key: [getattr(cell, name) for name in (coordinate.path, *others)] for cell in cells}
    rest = {path: values for path, values in settings.items() if path.replace("of.", "") not in others}
    followers = {
        path
        for path, values in rest.items()
        if all(value is None or type(value) in (int, list, dict) for value in values.values())
        and _follows_sweep(squares, {key: values.get(key) for key in squares}, may_repeat=True)
    }
    sizes = {name: {cell.key: getattr(cell, name) for cell in cells} for name in others}
    grid = _split_followers_last(cells, {**sizes, **rest}, followers, coordinate, "environment", joins_steps=True)
    return grid if not any(spans) or all(spans_values(family, coordinate) for family in grid.values()) else split


def _split_followers_last(
    cells: Sequence[CellInfo],
    settings: Mapping[str, Mapping[str, Any]],
    followers: set[str],
    coordinate: Coordinate,
    kind: str,
    *,
    joins_steps: bool,
) -> _Split:
    """Group cells by their settings. The ``followers`` follow the coordinate within each group of the others."""
    groups = [list(cells)]
    if followers & settings.keys():
        others = {path: values for path, values in settings.items() if path not in followers}
        groups = list(_split_by_settings(cells, others, followers, coordinate, kind, joins_steps=joins_steps).values())

    split: _Split = {}
    for group in groups:
        by_differences = _split_by_settings(group, settings, followers, coordinate, kind, joins_steps=joins_steps)
        for differences, family in by_differences.items():
            split.setdefault(differences, []).extend(family)
    return split


def _split_by_settings(
    cells: Sequence[CellInfo],
    settings: Mapping[str, Mapping[str, Any]],
    followers: set[str],
    coordinate: Coordinate,
    kind: str,
    *,
    joins_steps: bool,
) -> _Split:
    """Group cells by their settings as text. A setting that follows the coordinate lists its values, in axis order.

    Such a setting may repeat a value if it is among the ``followers``, was declared in a joint sweep, or is an agent's
    on an axis of environments. With ``joins_steps``, so may a count or a list, as in M = 1, 2, 2, 4 for N = 4, 8, 16,
    32, and any setting along T. None goes unsaid, unless a label states it.
    """
    positions = {cell.key: coordinate.read(cell) for cell in cells}
    tied = [names for cell in cells for names in cell.tied if coordinate.path.rpartition(".")[2] in names]
    differences: dict[str, list[str]] = {cell.key: [] for cell in cells}
    for path, all_values in settings.items():
        name = path.rpartition(".")[2]
        values = {key: all_values.get(key) for key in positions}
        written = ("None" if value is None else value for value in all_values.values())
        texts = dict(zip(all_values, format_values(written), strict=True))
        for cell in (cell for cell in cells if is_matrix(values[cell.key])):
            if isinstance(text := cell.name_value(kind, path, values[cell.key]), str):
                texts[cell.key] = text
        has_lists = any(isinstance(value, list | dict) for value in values.values())
        is_step = joins_steps and (has_lists or name.startswith("n_") or coordinate.is_horizon)
        is_follower = path in followers and (kind == "environment" or any(path in cell.tuned for cell in cells))
        may_repeat = is_step or is_follower or kind != coordinate.kind or any(name in names for names in tied)

        if path not in _RUN_SETTINGS and _follows_sweep(positions, values, may_repeat):
            if coordinate.is_size and has_lists and kind == "environment":  # such as the K means: they go unsaid
                continue
            by_position = {make_value_key(positions[key]): value for key, value in values.items()}
            in_order = [by_position[make_value_key(position)] for position in sort_values(positions.values())]
            texts = dict.fromkeys(texts, re.sub(r"(?<=[\[ ])null\b", "None", format_values([in_order])[0]))
        elif not any(f"{name}=None" in getattr(cell, kind) for cell in cells):
            texts = {key: text for key, text in texts.items() if all_values[key] is not None}
        for key in differences.keys() & texts.keys():
            differences[key].append(make_setting(path, texts[key]))
    return group_by(cells, lambda cell: tuple(differences[cell.key]))


def _follows_sweep(positions: Mapping[str, Any], values: Mapping[str, Any], may_repeat: bool) -> bool:
    """Return whether a setting's values are a function of the positions in the sweep. Both are given by cell key."""
    if len(sort_values(value for key, value in values.items() if positions[key] is not None)) < 2:
        return False  # such as the means of an instance that has no gap
    pairs = {(make_value_key(positions[key]), make_value_key(value)) for key, value in values.items()}
    is_function = len(dict(pairs)) == len(pairs)
    is_one_to_one = len({value for _, value in pairs}) == len(pairs)
    return is_function and (is_one_to_one or may_repeat)
