"""A deployment in a folder, with real imports and runs. Its clients may have a trainer."""

from pathlib import Path

from edgetrain.arguments.opening import task_and_data
from edgetrain.cloud.session import Session
from edgetrain.common.reporter import Notes
from edgetrain.importing.imports import import_task
from edgetrain.server.rounds.run_loop import execute_run
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.simulation.clients import PROGRAMS, SharedStores, folder_stores, program_loaded, start_workers
from edgetrain.simulation.federation import wrap_as_federation


class FolderDeployment:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.stores = folder_stores(folder, MemoryStateTable())
        self.session = Session(lambda: None, Notes(lambda _: None))
        self.session.federation = wrap_as_federation(self.stores)

    def import_and_train(self, given, run_id: str, base_version: int | None = None) -> int:
        """Import what `gather_arguments` has gathered, train all clients for a round, and return the new version."""
        stores = self.stores
        with task_and_data(given, self.session.reporter) as (task, source):
            imported = import_task(self.session.federation, task, source, seed=given.seed, progress=lambda _: None)
        run = {"task": task.name, "rounds": 1, "clients_per_round": imported.clients, "base_version": base_version}
        with (
            program_loaded(stores, task, imported.program_id),
            start_workers(self.folder, stores, 1, print) as (train, _),
        ):
            return execute_run(stores, SharedStores(stores), PROGRAMS, run_id, run, train, lambda _: None).version
