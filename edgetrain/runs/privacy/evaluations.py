"""Recognise evaluations on clients' examples, which no epsilon covers.

A run with `rounds=0` publishes metrics without noise. Unless its test set is public, that is a use of the data without
privacy: `privacy show` lists it, and a private version is measured so only if that is forced.
"""

from collections.abc import Mapping
from typing import Any

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.contracts import DataIndex, RunInput, RunRecord
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.runs.planning import make_run_checker
from edgetrain.server.state.current_task import find_base_version
from edgetrain.server.state.live_version import resolve_base_version
from edgetrain.server.state.run_history import is_resumed
from edgetrain.server.validation.inputs import parse_input
from edgetrain.storage.base import find_record


def has_measured_clients(federation: Federation, run_id: str) -> bool:
    """Return whether a run without rounds has stored results or counts of clients' examples."""
    if not any(federation.runs.keys(keys.rounds_prefix(run_id))):
        return False
    run = find_record(federation.runs, keys.run_record(run_id), RunRecord)
    # Without the run's record, nothing shows that its test set was public, so it counts as a use.
    if run is None:
        return True
    index = find_record(federation.data, keys.dataset_index(run.task, run.dataset_id), DataIndex)
    return _measures_clients(run.input, index)


def check_evaluation(federation: Federation, run_input: Mapping[str, Any]) -> list[str]:
    """Check a new run that measures a private version, before it starts. Return a note if that ends the epsilon.

    Raises:
        InvalidRunInput: it would, and is not forced; or `check_run` refuses it for another reason.
    """
    wanted = parse_input(dict(run_input))
    if not wanted.is_evaluation or is_resumed(federation.runs, wanted.run_id):
        return []
    base = find_base_version(federation.models, resolve_base_version(federation.models, federation.devices, wanted))
    if base is None or not base.lineage.is_private or not make_run_checker(federation).check(run_input).ends_epsilon:
        return []
    return [f"Version {base.version} is measured without noise, and has no epsilon from now on."]


def _measures_clients(given: RunInput, index: DataIndex | None) -> bool:
    """Return False only for an imported test set that is known to be public.

    `index` describes the task's imported data, or is None if they are missing. A *public* test set belongs to no
    client. Sites and devices always measure on their own examples.
    """
    return bool(given.sites or given.devices) or index is None or not has_public_test(index)
