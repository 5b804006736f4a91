"""The second step of a simulation: build the task, and import its data into stores on this machine.

A *simulation* is a federated run on this machine, without a cloud. `settings.py` has checked its arguments before, and
`rounds.py` executes its rounds afterwards. A task's *program* is its compiled model. A task that `reads_own_data` has a
*trainer*, the user's own training code, which also reads the clients' folders. *Notes* are sentences for the user.
"""

import secrets
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any

from edgetrain.arguments.arrays import is_pooled
from edgetrain.arguments.given import Given
from edgetrain.arguments.opening import open_simulation_inputs
from edgetrain.arguments.tasks import is_new_task
from edgetrain.cloud.federation import Federation
from edgetrain.common.p256 import new_key
from edgetrain.common.phases import showing_progress
from edgetrain.common.random_state import random_state_kept
from edgetrain.common.reporter import Reporter
from edgetrain.common.temporary_folder import TemporaryFolder
from edgetrain.common.text.option_words import option
from edgetrain.contracts import DataIndex, RunInput
from edgetrain.datasets.arrays.in_memory import ArraySource
from edgetrain.datasets.sources import ClientSource
from edgetrain.documents.general import ImportDocument
from edgetrain.exporting.client_folders import check_clients_folder
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.importing.client_folders import ClientFolders
from edgetrain.importing.client_tests import hold_out_for_own_models
from edgetrain.importing.imports import build_first_program, import_task
from edgetrain.importing.tasks.growth_advice import TaskData
from edgetrain.inputs.declarations import find_settings
from edgetrain.runs.inputs import WantedRun, compose
from edgetrain.runs.starting import complete_input
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.current_task import may_have_notes, read_index
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.validation.run import CheckedRun, check_run
from edgetrain.server.validation.validation import check_task_for_patience
from edgetrain.simulation.clients import folder_stores, program_loaded
from edgetrain.simulation.federation import wrap_as_federation
from edgetrain.simulation.kept_files import (
    MAX_SILENT_BYTES,
    ClaimedFolder,
    estimate_kept_bytes,
    explain_record_errors,
)
from edgetrain.simulation.tidying import TidyFolder
from edgetrain.tasks.base import Task
from edgetrain.tasks.compiler.built_programs import BuiltProgram
from edgetrain.tasks.partition import ALPHA, Split


@dataclass(frozen=True, kw_only=True)
class Workspace:
    """What a simulation has in place of a deployment's buckets and table.

    Attributes:
        path: The folder of the buckets: the user's if that keeps all records, and otherwise the temporary one.
        stores: The stores, as the steps of a round take them.
        federation: The same stores, as the Python API takes them.
        tidy: The bucket of runs, if it deletes what later rounds do not need. None if all records are kept.
        temporary: A folder that is deleted when the simulation ends.
        deletion: Deletes that folder. `pop_all` cancels this, for a result that still needs the files.
    """

    path: Path
    stores: RoundStores
    federation: Federation
    tidy: TidyFolder | None
    temporary: TemporaryFolder
    deletion: ExitStack

    @property
    def keeps_records(self) -> bool:
        """Whether the data and every round's records and updates stay in the user's folder."""
        return self.tidy is None


@dataclass(frozen=True, kw_only=True)
class PreparedRun:
    """A simulation whose first round can start.

    Attributes:
        workspace: Its stores, which have the task's program and data.
        task: The task.
        built: The task's program.
        imported: The outcome of the import.
        index: The list of the imported clients.
        has_owners: Whether the clients are real owners, and not the parts of data that were divided.
        options: The run's options as the user gave them.
        run_id: The user's id for the run, or a new one.
        run_input: The complete input, with which the run starts.
        is_named: Whether the user has chosen the id.
        has_local_step: Whether each client's own model is made after the rounds, as `personal` asks.
        first_notes: Notes about the run that the user has already seen.
    """

    workspace: Workspace
    task: Task
    built: BuiltProgram
    imported: ImportDocument
    index: DataIndex
    has_owners: bool
    options: Mapping[str, Any]
    run_id: str
    run_input: Mapping[str, Any]
    is_named: bool
    has_local_step: bool
    first_notes: Sequence[str]


def prepare_run(
    stack: ExitStack,
    given: Given,
    run_options: Mapping[str, Any],
    checked: RunInput,
    claimed: ClaimedFolder | None,
    reporter: Reporter,
) -> PreparedRun:
    """Open the task and its data, build the program, import both, and complete the run's input.

    Args:
        stack: Lasts as long as the simulation, and gets all that has to be closed then. If it ends with an error, the
            file of a task that was generated here is removed.
        given: The arguments that describe the task and its data.
        run_options: The run's options.
        checked: The result of `check_run_options` for them.
        claimed: The user's folder for the model, if there is one.
        reporter: Receives the notes and the progress.
    """
    # The random state is restored and the progress display ends at `building.close()` below. After an error they end
    # with `stack`, once the data have been closed.
    building = stack.enter_context(ExitStack())
    building.enter_context(random_state_kept())
    building.enter_context(showing_progress(reporter.note))

    is_new = is_new_task(given.task)  # asked first, because the next line writes a new task's file
    task, source = stack.enter_context(open_simulation_inputs(given, reporter))
    # `metric` is for a `target` that names none: the task's first metric, or else the loss.
    wanted = compose(task.name, run_options, metric=(*task.metrics, "loss")[0])
    named_id = wanted.input.get("run_id")
    check_task_for_patience(checked, learner=task.learner, is_measured_by_clients=task.reads_own_data)
    # Nothing is written before the program is built, so a faulty task leaves the user's folder as it was.
    built = build_first_program(task, source, given.model, reporter.note)

    workspace = _open_workspace(stack, claimed if claimed is not None and claimed.keeps_records else None)
    imported, index = _import_data(workspace, given, task, source, built, reporter)
    # These notes say what the import has left out. The caveats about the test set are shown later, with the result.
    for note in TaskData(task).condense_notes(index.read_notes(), is_new=is_new):
        reporter.note(note)
    run_input, first_notes = _complete_run(workspace, task, wanted, claimed, reporter)

    building.close()
    stack.enter_context(program_loaded(workspace.stores, task, imported.program_id))
    return PreparedRun(
        workspace=workspace,
        task=task,
        built=built,
        imported=imported,
        index=index,
        # A `Split` divides one data set among made-up clients. A source without the attribute has real ones.
        has_owners=not isinstance(source, Split) and getattr(source, "has_owners", True),
        options=run_options,
        # The name is cut, so that the id stays within the 64 characters that it may have.
        run_id=named_id or f"{task.name[:50]}-{secrets.token_hex(4)}",
        run_input=run_input,
        is_named=bool(named_id),
        has_local_step=bool(checked.personal),
        first_notes=first_notes,
    )


def _open_workspace(stack: ExitStack, records_folder: ClaimedFolder | None) -> Workspace:
    """Create empty stores in the user's folder, or else in a temporary one that `stack` deletes."""
    if records_folder is not None:
        records_folder.mark_unfinished()
    temporary = TemporaryFolder()
    deletion = stack.enter_context(ExitStack())
    deletion.callback(temporary.delete)

    is_temporary = records_folder is None
    path = temporary.path if records_folder is None else records_folder.path
    stack.enter_context(explain_record_errors(path, is_temporary=is_temporary))
    stores = folder_stores(path, MemoryStateTable(), is_private=is_temporary)
    stores = replace(stores, keeper=Keeper(new_key(), MemoryAnswers()))  # for runs with secure aggregation
    tidy = None
    if is_temporary:
        tidy = TidyFolder(path / "runs")
        stores = replace(stores, runs=tidy)
    federation = wrap_as_federation(stores)
    return Workspace(path=path, stores=stores, federation=federation, tidy=tidy, temporary=temporary, deletion=deletion)


def _import_data(
    workspace: Workspace,
    given: Given,
    task: Task,
    source: Split | ClientSource | ClientFolders,
    built: BuiltProgram,
    reporter: Reporter,
) -> tuple[ImportDocument, DataIndex]:
    """Store the program and the clients' data as `edgetrain data import` does, and say how much was read."""
    imported = import_task(
        workspace.federation,
        task,
        source,
        seed=given.seed,
        model=given.model,
        progress=lambda _: None,
        counting=reporter.counting("folders") if task.reads_own_data else None,
        built=built,
    )
    index = read_index(workspace.stores.data, task.name)
    # If a trainer counts a client's examples, their number is known only from its results, and nothing is reported
    # here.
    if all(member.is_counted for member in index.clients):
        held_out = sum(member.num_examples for member in index.client_tests)
        # The common test set may have only a sample of the examples that the clients have held out. `test_row_owners`
        # names the client of each of its rows, and is empty if the test set belongs to no client.
        is_sampled = held_out > index.test_examples and index.test_row_owners
        sample = f" (a sample of {held_out:,})" if is_sampled else ""
        reporter.note(f"Read {imported.describe_sizes()}{sample}.{describe_skew(given, index)}")
    return imported, index


def _complete_run(
    workspace: Workspace, task: Task, wanted: WantedRun, claimed: ClaimedFolder | None, reporter: Reporter
) -> tuple[dict[str, Any], Sequence[str]]:
    """Store what the run needs besides the data, and show the notes about it. Return its input and these notes."""
    run_input = complete_input(workspace.federation, wanted, lambda: task)
    if not task.reads_own_data:
        # If clients get personal models and have no test sets, this gives them some, and returns a note about it.
        held_out = hold_out_for_own_models(workspace.federation, run_input)
        if held_out is not None:
            reporter.note(held_out)

    @cache
    def check() -> CheckedRun:
        return check_run(StoredContext(workspace.stores, None, is_simulated=True), run_input)

    # StartRun checks every run. It is checked here as well only if the user can learn something before the rounds.
    # `find_settings` returns the task's declared kind of input, such as sound, about which there may be notes, too.
    notes: Sequence[str] = ()
    if may_have_notes(workspace.stores.models, wanted.parsed) or find_settings(task) is not None:
        notes = check().notes
    for note in notes:
        reporter.note(note)
    if claimed is not None and (wanted.parsed.personal or check().client.is_personal):
        check_clients_folder(claimed.path)
    if workspace.keeps_records:
        _warn_of_size(workspace.path, check(), reporter)
    return run_input, notes


def _warn_of_size(folder: Path, run: CheckedRun, reporter: Reporter) -> None:
    size = estimate_kept_bytes(run)
    if size > MAX_SILENT_BYTES:
        reporter.note(
            f"Warning: {folder} will take about {round(size / 1e6, -1):,.0f} MB, with every update of every round. "
            f"{option('save')} keeps only the model, the history and the report."
        )


def describe_skew(given: Given, index: DataIndex) -> str:
    """Return a sentence if arrays were divided unevenly by default, and otherwise "". It begins with a space."""
    # Data are pooled if they came without owners, so that the simulation had to make up the clients.
    is_divided = is_pooled(given) and index.source.get("kind") == ArraySource.kind and len(index.clients) > 1
    if not is_divided or given.options.alpha is not None:
        return ""
    return f" Each client has its own mix of labels (alpha={ALPHA}); alpha=1000 divides them evenly."
