"""Labelled facts of the layer `structured`, which follow the order of the inner environment's arms."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from bandits.errors import warn_at_caller
from bandits.labels.alignment import ARM, LABELS, has_labels, is_graph_object
from bandits.labels.matching import is_reordering, make_number_labels
from bandits.structure import FACT_AXES

from .._labels import align_parameters, find_arm_labels

__all__ = ["align_facts"]


def align_facts(cls: type, parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parameters of the layer, with each labelled fact as a list in the order of the arms."""
    labelled = [name for name in FACT_AXES if has_labels(parameters.get(name))]
    tree = parameters.get("unimodal")
    has_tree = is_graph_object(tree) or hasattr(tree, "__len__")
    if "of" not in parameters or not (labelled or has_tree or LABELS in parameters):
        return dict(parameters)

    arms = find_arm_labels(parameters["of"])
    aligned = align_parameters(cls, parameters, FACT_AXES, arms)
    if arms is None and labelled:
        labels = aligned.get(LABELS, {}).get(labelled[0], {}).get(ARM, ())
        if is_reordering(labels, make_number_labels(len(labels))):
            warn_at_caller(
                f"{labelled[0]} has the index {', '.join(labels[:3])}, ..., but the arms have none, so its rows are "
                "matched by position. To match them by index, sort them with .sort_index()."
            )
    return aligned
