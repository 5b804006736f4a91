"""Check that a run has no two features that conflict."""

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
    pairs = (pair for one in CONFLICTS for pair in ((one.first, one.second), (one.second, one.first)))
    return not any(other.is_in(run) for one, other in pairs if one is feature)
