"""Import the sample task into temporary folders, from which its objects can be added to any deployment.

The *sample* is the built-in task `digits` with its own data, which gives a new deployment something to train at once.
`finishing.py` and `archives.py` call `build_sample`, and `server/setup/sample.py` copies the
result into the buckets. The import is the ordinary one. It writes to a `Federation`, the stores of a deployment, which
here are folders and a table in memory, as in a simulation.
"""

import tempfile
from collections.abc import Callable
from pathlib import Path

from edgetrain.contracts.sample_inputs import SAMPLE_TASK
from edgetrain.datasets.builtin_data import own_data
from edgetrain.importing.imports import build_first_program, import_task
from edgetrain.server.setup.sample import Sample
from edgetrain.storage.base import ObjectStore
from edgetrain.tasks.files.keras_import import loading_own_task
from edgetrain.tasks.registry import get_task


def build_sample(model: str | None, say: Callable[[str], None]) -> Sample:
    """Return the objects that an import of the sample writes to DataBucket and ModelsBucket.

    `model` names the task's model whose training program is built, by default the first. `say` gets the progress.
    """
    # Imported late, because a deployment that has the sample needs no simulation.
    from edgetrain.server.state.memory_state_table import MemoryStateTable
    from edgetrain.simulation.clients import folder_stores
    from edgetrain.simulation.federation import wrap_as_federation

    task = get_task(SAMPLE_TASK)
    # `split` says how the task's own examples are divided among clients.
    split = own_data(task)
    with loading_own_task():
        built = build_first_program(task, split, model, say)
    with tempfile.TemporaryDirectory(prefix="edgetrain-sample-") as folder:
        federation = wrap_as_federation(folder_stores(Path(folder), MemoryStateTable()))
        # The import's progress is not shown, because it would speak of uploads, and nothing is uploaded here.
        import_task(federation, task, split, model=model, progress=lambda _: None, built=built)
        data = _read_objects(federation.data)
        models = _read_objects(federation.models)
    # An import adds the names of its data to the program, which changes the id. `built` is the program without them.
    return Sample(data=data, models=models, bare_program_id=built.program_id)


def _read_objects(store: ObjectStore) -> dict[str, bytes]:
    return {key: store.get(key) for key in store.keys("")}
