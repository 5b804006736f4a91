"""Recognise evaluations on clients' examples, which no epsilon covers.

A run with `rounds=0` publishes metrics without noise. Unless its test set is public, that is a use of the data without
privacy: `privacy show` lists it, and the user is warned before it.
"""

from collections.abc import Mapping
from typing import Any

from edgetrain import keys
from edgetrain.contracts import DataIndex, Manifest, RunInput, RunRecord
from edgetrain.federated.privacy.origins import PRIVACY, has_public_test
from edgetrain.sdk.cloud.federation import Federation
from edgetrain.server.state.current_task import find_index
from edgetrain.server.state.live_version import resolve_base_version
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


def warn_of_evaluation(federation: Federation, run_input: Mapping[str, Any]) -> list[str]:
    """Return a warning if a run would evaluate a private version on clients' examples.

    Other versions need none, because they have no epsilon that this could break.
    """
    wanted = parse_input(dict(run_input))
    if not wanted.is_evaluation or wanted.base_version is None:
        return []
    task = wanted.task
    # This turns `live` into a number. The `or 0` is only for the type, because there is a base version here.
    number = resolve_base_version(federation.models, federation.devices, wanted).base_version or 0
    version = find_record(federation.models, keys.model_file(task, number, keys.MANIFEST_FILE), Manifest)
    # A private version's lineage has the key `PRIVACY`, or only `epsilon` if an earlier release began its run.
    if version is None or version.lineage.keys().isdisjoint({PRIVACY, "epsilon"}):
        return []
    warning = (
        f"Version {version.version} is private, but its epsilon does not cover an evaluation on the clients' examples: "
        f"`edgetrain privacy show {task}` lists that as a use without privacy. "
        "A privacy budget refuses such evaluations, and `edgetrain evaluate --data` publishes nothing."
    )
    return [warning] if _measures_clients(wanted, find_index(federation.data, task)) else []


def _measures_clients(given: RunInput, index: DataIndex | None) -> bool:
    """Return False only for an imported test set that is known to be public.

    `index` describes the task's imported data, or is None if they are missing. A *public* test set belongs to no
    client. Sites and devices always measure on their own examples.
    """
    return bool(given.sites or given.devices) or index is None or not has_public_test(index)
