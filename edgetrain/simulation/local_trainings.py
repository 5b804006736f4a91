"""Give the model of `edgetrain train --local` the folder that a saved simulation has.

A training job writes its model for RegisterModel, which adds what only an import knows, and makes it a version. On this
machine, a `LocalVersion` does both: it imports the data into a temporary folder, as a simulation does, and completes
the job's files. `training_jobs/local.py` calls it, because a job must not import the Python API.
"""

import secrets
import tempfile
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

from edgetrain import __version__, keys
from edgetrain.cloud.registry import describe_local_files, stage_files
from edgetrain.common.pieces import sha256_of_file
from edgetrain.contracts import Lineage, TaskSpec, TrainedModel
from edgetrain.contracts.drift import Reference
from edgetrain.datasets.sources import ClientSource
from edgetrain.exporting.example_hashes import ExampleHashes
from edgetrain.exporting.saved_files import describe_job_output, record_files
from edgetrain.exporting.saving import describe_for_other_programs
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.importing.client_data import store_clients
from edgetrain.importing.task_data import store_split
from edgetrain.models.evaluation.kept_thresholds import record_thresholds
from edgetrain.models.inference.raw_inputs import complete_spec, name_reference_columns
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.simulation.clients import folder_stores
from edgetrain.simulation.federation import wrap_as_federation
from edgetrain.simulation.kept_files import explain_record_errors
from edgetrain.storage.base import parse_record
from edgetrain.tasks.base import Task
from edgetrain.tasks.partition import Split


@dataclass(frozen=True)
class LocalVersion:
    """What an import knows about the examples of a local training. `note` gets sentences for the user."""

    hashes: ExampleHashes
    note: Callable[[str], None]

    @classmethod
    def prepare(cls, task: Task, source: ClientSource | None, *, note: Callable[[str], None]) -> Self:
        """Describe the examples of `source`, or else the task's own. No copy of them is kept."""
        with (
            tempfile.TemporaryDirectory(prefix="edgetrain-") as temporary,
            explain_record_errors(Path(temporary), is_temporary=True),
        ):
            federation = wrap_as_federation(folder_stores(Path(temporary), MemoryStateTable()))
            if source is None:
                index = store_split(federation, task, Split(clients=1, alpha=1.0, seed=0))
            else:
                index = store_clients(federation, task, source)
            # The weights do not exist yet, so `complete` adds their checksum.
            return cls(ExampleHashes.compute(federation.data, index, ""), note)

    def complete(self, folder: Path, trained: TrainedModel) -> None:
        """Turn a job's staged `folder` into that of a saved model. `trained` is the job's result."""
        index = self.hashes.index
        spec = complete_spec(parse_record((folder / keys.SPEC_FILE).read_bytes(), keys.SPEC_FILE, TaskSpec), index)
        changed = {keys.SPEC_FILE: (spec.model_dump_json(indent=2) + "\n").encode()}
        if (folder / keys.REFERENCE_FILE).is_file():
            reference = parse_record((folder / keys.REFERENCE_FILE).read_bytes(), keys.REFERENCE_FILE, Reference)
            changed[keys.REFERENCE_FILE] = name_reference_columns(reference, spec).model_dump_json().encode()
        manifest = describe_job_output(trained)
        files = (*(one for one in manifest.files if one.name not in changed), *describe_local_files(changed))
        lineage = record_thresholds(self._add_origin(manifest.lineage, trained), spec, None)
        stage_files(folder, changed.items(), manifest.model_copy(update={"files": files, "lineage": lineage}))
        describe_for_other_programs(StagedModel(folder, None, self.note), folder)
        record_files(folder)
        replace(self.hashes, weights=bytes.fromhex(sha256_of_file(folder / keys.WEIGHTS_FILE))).write_beside(folder)

    def _add_origin(self, lineage: Lineage, trained: TrainedModel) -> Lineage:
        run_id = f"local-{secrets.token_hex(4)}"
        origin = {
            # As in a simulation, the id also stands for the execution, which shows that no deployment has made it.
            "run_id": run_id,
            "execution_arn": run_id,
            "dataset_id": self.hashes.index.dataset_id,
            "code_version": __version__,
            "doubt_score": trained.doubt_score,
        }
        return lineage.model_copy(update=origin)
