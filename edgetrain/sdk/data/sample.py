"""Imports the sample task into temporary folders, from which its objects can be added to any deployment."""

import tempfile
from collections.abc import Callable
from pathlib import Path

from edgetrain.contracts.sample_inputs import SAMPLE_TASK
from edgetrain.datasets.builtin_data import own_data
from edgetrain.sdk.data.importing import build_first_program, import_task
from edgetrain.server.setup.sample import Sample
from edgetrain.storage.base import ObjectStore
from edgetrain.tasks.registry import get_task


def build_sample(model: str | None, say: Callable[[str], None]) -> Sample:
    """Return the sample's data, and the program of one of its task's models; by default of the first."""
    # Imported late, because a deployment that has the sample needs no simulation.
    from edgetrain.sdk.simulation.clients import folder_stores
    from edgetrain.sdk.simulation.federation import wrap_as_federation
    from edgetrain.server.state.memory_state_table import MemoryStateTable

    task = get_task(SAMPLE_TASK)
    split = own_data(task)
    built = build_first_program(task, split, model, say)
    with tempfile.TemporaryDirectory(prefix="edgetrain-sample-") as folder:
        federation = wrap_as_federation(folder_stores(Path(folder), MemoryStateTable()))
        # Its notes would speak of uploads.
        import_task(federation, task, split, model=model, progress=lambda _: None, built=built)
        data = _read_objects(federation.data)
        models = _read_objects(federation.models)
    return Sample(data=data, models=models, bare_program_id=built.program_id)


def _read_objects(store: ObjectStore) -> dict[str, bytes]:
    return {key: store.get(key) for key in store.keys("")}
