"""Check a run against the table in `conflicts.py`, which lists the pairs of features that cannot be combined."""

from edgetrain.server.validation.conflicts import CONFLICTS
from edgetrain.server.validation.features import Draft, Feature


def check_combinations(run: Draft) -> None:
    """Refuse the first pair of features that cannot be combined.

    Raises:
        InvalidRunInput: the message names both, and what was expected.
        UsageError: a simulation has devices or sites.
    """
    for conflict in CONFLICTS:
        if conflict.first.is_in(run) and conflict.second.is_in(run):
            raise conflict.error(conflict.message if isinstance(conflict.message, str) else conflict.message(run))


def has_room_for(feature: Feature, run: Draft) -> bool:
    """Return whether a feature could be added to a run."""
    for conflict in CONFLICTS:
        if conflict.first is feature and conflict.second.is_in(run):
            return False
        if conflict.second is feature and conflict.first.is_in(run):
            return False
    return True
