"""The version of the package."""

__version__ = "0.6.0"

RELEASES = ("0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0")  # that an experiment can be pinned to

# a release, and the earliest one with the same rewards and regrets for each key
_SAME_NUMBERS = {"0.3.0": "0.2.0", "0.4.0": "0.2.0", "0.5.0": "0.2.0", "0.6.0": "0.2.0"}


def _first_with_its_numbers(version: str | None) -> str | None:
    """Runs of two releases can be merged or pooled if this is the same for both."""
    return _SAME_NUMBERS.get(version or "", version)
