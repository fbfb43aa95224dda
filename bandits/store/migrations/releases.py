"""The releases: their order, their commits, and the versions that their classes had."""

from collections.abc import Mapping

from ...system.version import __version__
from .version_table import LAST_RELEASES

# The earlier releases in their order. The repository has no tags, so users install a release by its commit.
COMMITS = {
    "0.1.0": "10cc376",
    "0.2.0": "f1223c7e",
    "0.3.0": "043c2bef",
    "0.4.0": "9494eb00",
    "0.5.0": "d97d707a",
    "0.6.0": "1e6801f1",
    "0.7.0": "692135ae",
    "0.8.0": "f83363d3",
    "0.9.0": "f8fb33bf",
    "0.10.0": "ea06dd3f",
    "0.11.0": "a629320b",
    "0.12.0": "f529c65e",
    "0.13.0": "34e71860",
    "0.14.0": "31ce5c13",
    "0.15.0": "7bacfcec",
    "0.16.0": "10d08a0e",
    "0.17.0": "e831ae64",
    "0.18.0": "055728ca",
    "0.19.0": "c09688e8",
    "0.20.0": "8bcd3f92",
    "0.21.0": "96f468bd",
}
RELEASES = (*COMMITS, __version__)

_EARLIEST_PIN = "0.19.0"  # only the code of an earlier release can tell whether it would read a study as this one does
_SAME_NUMBERS_SINCE = "0.2.0"  # from this release on, equal keys and versions mean equal rewards and regrets


def is_before(release: str | None, other: str) -> bool:
    """Return whether a release is older than another. None and unknown numbers stand for this release."""
    return release in RELEASES[: RELEASES.index(other)]


def can_check_pin(release: str) -> bool:
    """Return whether the versions of a study's classes decide that it plays as in a release."""
    return not is_before(release, _EARLIEST_PIN)


def find_equivalent_release(release: str | None) -> str | None:
    """Return the earliest release with the same results. Runs can be pooled if this release is equal."""
    if release in RELEASES and not is_before(release, _SAME_NUMBERS_SINCE):
        return _SAME_NUMBERS_SINCE
    return release


def describe_release(release: str) -> str:
    """Name a release as a user installs it: "bandits 0.19.0 (commit c09688e8)"."""
    if release in COMMITS:
        return f"bandits {release} (commit {COMMITS[release]})"
    return f"bandits {release}"


def list_retired_versions(kind: str, name: str) -> Mapping[int, str]:
    """Return the last release of each earlier version of a built-in agent, environment or trial."""
    return LAST_RELEASES.get(kind, {}).get(name, {})


def find_retired_version(last_releases: Mapping[int, str], release: str | None) -> int | None:
    """Return the version that a class had in a release, given the last release of each; None for the present one."""
    versions = (
        version for version, last in sorted(last_releases.items()) if not is_before(last, release or __version__)
    )
    return next(versions, None) if release in RELEASES else None


def find_version_in_release(kind: str, name: str, release: str | None) -> int:
    """Return the version that a built-in class had in a release; 1 for a class that has never changed."""
    retired = list_retired_versions(kind, name)
    version = find_retired_version(retired, release)
    return max(retired, default=0) + 1 if version is None else version
