"""The version of the package."""

__version__ = "0.19.0"

# An experiment can be pinned to these
RELEASES = (
    "0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0", "0.10.0", "0.11.0", "0.12.0",
    "0.13.0", "0.14.0", "0.15.0", "0.16.0", "0.17.0", "0.18.0", "0.19.0",
)  # fmt: skip  # a list of names

# For each release, the earliest release that logs the same rewards and regrets for every cell key
_SAME_NUMBERS = dict.fromkeys(RELEASES[2:], "0.2.0")


def _find_equivalent_release(version: str | None) -> str | None:
    """Return the earliest release with the same results. Runs can be merged or pooled if this release is equal."""
    return _SAME_NUMBERS.get(version or "", version)
