"""Check a run against the table in `conflicts.py`, which lists the pairs of features that cannot be combined."""

from edgetrain.contracts import Contract, RunInput
from edgetrain.notes import Note
from edgetrain.server.validation.conflicts import CONFLICTS
from edgetrain.server.validation.features import LEARNER, TREES, Draft, Feature
from edgetrain.server.validation.run_options import FLAGS


def check_combinations(run: Draft) -> None:
    """Refuse the first pair of features that cannot be combined.

    Raises:
        InvalidRunInput: the message names both, and what was expected.
        UsageError: a simulation has devices or sites.
    """
    for conflict in CONFLICTS:
        if conflict.first.is_in(run) and conflict.second.is_in(run):
            raise conflict.error(conflict.message if isinstance(conflict.message, str) else conflict.message(run))


def find_network_reason(wanted: RunInput) -> str | None:
    """Return why a run with this input needs a network, as a clause that follows "because"; None if trees can do it.

    The clause has the code `needs_steps` if `Linear` cannot solve the network either.
    """
    reason = None
    for conflict in CONFLICTS:
        field = conflict.second.field
        if field is None or conflict.first not in (LEARNER, TREES):
            continue
        # A field that was set to its default counts too: who asks for `fedavg` wants weights to be averaged.
        if field in wanted.model_fields_set and getattr(wanted, field) is not None:
            reason = f"trees cannot use {_name_option(wanted, field)}"
            if conflict.first is LEARNER:
                return Note(reason, "needs_steps")
    return reason


def _name_option(wanted: RunInput, field: str) -> str:
    """Return an option of the command that has set this field or one of its settings, or else the field's name."""
    value = getattr(wanted, field)
    settings = sorted(value.model_fields_set) if isinstance(value, Contract) else []
    names = [*(f"{field}.{setting}" for setting in settings), field]
    return next((FLAGS[name] for name in names if name in FLAGS), field)


def has_room_for(feature: Feature, run: Draft) -> bool:
    """Return whether a feature could be added to a run."""
    for conflict in CONFLICTS:
        if conflict.first is feature and conflict.second.is_in(run):
            return False
        if conflict.second is feature and conflict.first.is_in(run):
            return False
    return True
