"""`edgetrain.simulate(...)`: execute a whole run in one call, and return its result."""

import secrets
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from os import PathLike
from pathlib import Path
from typing import Any, Literal, Never, Unpack, cast

from edgetrain import keys
from edgetrain.common.cores import check_cores, limited_to
from edgetrain.common.p256 import new_key
from edgetrain.common.phases import showing_progress
from edgetrain.common.random_state import random_state_kept
from edgetrain.common.reporter import Notes, Reporter, choose_reporter
from edgetrain.common.temporary_folder import TemporaryFolder
from edgetrain.common.text.paths import from_home
from edgetrain.contracts import EvaluatedRound, Manifest
from edgetrain.contracts.learners import Linear
from edgetrain.contracts.results import add_caveats
from edgetrain.datasets.options import DATA_OPTIONS
from edgetrain.errors import UsageError
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.federated.weights import decode
from edgetrain.inputs.base import InputSettings
from edgetrain.inputs.declarations import find_settings
from edgetrain.inputs.tables.parsed_files import keep_parsed_files
from edgetrain.models.evaluation.onnx_checks import describe_difference
from edgetrain.models.evaluation.personal_words import describe_choices
from edgetrain.models.evaluation.verdicts import append_caveats
from edgetrain.sdk.argument_types import DataLike, TaskLike, TestLike
from edgetrain.sdk.arguments.given import gather_arguments, refuse_unnamed, select_arguments
from edgetrain.sdk.arguments.keywords import SimulateOptions
from edgetrain.sdk.arguments.opening import open_simulation_inputs
from edgetrain.sdk.arguments.tasks import is_new_task
from edgetrain.sdk.cloud.federation import Federation
from edgetrain.sdk.cloud.outputs import Outputs
from edgetrain.sdk.data.client_tests import hold_out_for_own_models
from edgetrain.sdk.data.importing import build_first_program, import_task
from edgetrain.sdk.models.exports import Exporter, Weights
from edgetrain.sdk.models.registry import version_file
from edgetrain.sdk.models.saved_files import CHOICES_FILE
from edgetrain.sdk.models.saving import check_folder_name
from edgetrain.sdk.runs.documents import RoundDocument
from edgetrain.sdk.runs.inputs import compose
from edgetrain.sdk.runs.personal_models import own_models
from edgetrain.sdk.runs.records import read_run, round_document
from edgetrain.sdk.runs.results import Result, open_result
from edgetrain.sdk.runs.starting import complete_input
from edgetrain.sdk.simulation.baselines.measuring import FinishedRun, measure_baselines
from edgetrain.sdk.simulation.clients import PROGRAMS, SharedStores, folder_stores, program_loaded, start_workers
from edgetrain.sdk.simulation.kept_files import (
    MAX_SILENT_BYTES,
    claim_folder,
    estimate_kept_bytes,
    explain_record_errors,
    open_simulation,
    save_results,
)
from edgetrain.sdk.simulation.local_step import LocalStep
from edgetrain.sdk.simulation.notes import describe_skew, list_closing_notes
from edgetrain.sdk.simulation.tidying import KeptStates, TidyFolder
from edgetrain.sdk.tasks.growth_advice import TaskData
from edgetrain.sdk.wording.boundary import word_for_python
from edgetrain.server.history.reading import read_facts
from edgetrain.server.history.rounds import FinishedRound, RunHistory
from edgetrain.server.reports.baselines import list_lines
from edgetrain.server.reports.image_files import images_of
from edgetrain.server.reports.page import report
from edgetrain.server.rounds.run_loop import execute_run
from edgetrain.server.rounds.shared import RoundStores, read_spec
from edgetrain.server.state.current_task import may_have_notes, read_index
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.validation.combinations import check_combinations
from edgetrain.server.validation.features import Draft
from edgetrain.server.validation.inputs import check_named_clients
from edgetrain.server.validation.run import CheckedRun, check_run
from edgetrain.server.validation.unused import notes_on_unused
from edgetrain.server.validation.validation import check_task_for_patience, refuse_choice_for_own_models
from edgetrain.storage.base import read_record
from edgetrain.tasks.partition import Split
from localcloud.system import allow_many_files

#: Placeholders for the names that a deployment has.
OUTPUTS = Outputs("data", "runs", "models", "ledger", "simulation")


@word_for_python()
def simulate(
    task: TaskLike,
    *_unnamed: Never,
    data: DataLike | None = None,
    test: TestLike | str | PathLike[str] | None = None,
    test_share: float | None = None,
    test_clients: str | float | Sequence[str] | None = None,
    clients: int | None = None,
    alpha: float | None = None,
    labels: Sequence[str] | Mapping[str, Sequence[str]] | None = None,
    kind: Literal["classification", "multilabel", "regression"] | None = None,
    class_weight: Mapping[Any, float] | Literal["balanced"] | None = None,
    thresholds: Mapping[Any, float] | None = None,
    learner: Linear | None = None,
    input_kind: InputSettings | None = None,
    program_batch: int | None = None,
    label_column: str | Sequence[str] | None = None,
    client_column: str | None = None,
    text_column: Sequence[str] | str | None = None,
    window: str | None = None,
    hop: str | None = None,
    ahead: str | None = None,
    rate: str | float | None = None,
    time_column: str | None = None,
    sensors: Sequence[str] | str | None = None,
    labels_from: str | None = None,
    model: str | None = None,
    seed: int = 0,
    strategy: Any = None,
    save: str | Path | None = None,
    folder: str | Path | None = None,
    baselines: bool | None = None,
    cores: int | None = None,
    processes: int | None = None,
    on_round: Callable[[RoundDocument], None] | None = None,
    progress: bool | Reporter = True,
    say: Callable[[str], None] | None = None,
    **options: Unpack[SimulateOptions],
) -> Result:
    """Run a federation on this machine, without a cloud.

    It gives the same model as a deployed run with the same data and options.

    Args:
        task: A Keras model or a function that builds one,
            a task's name or file (also with a trainer in any framework), or a `Task`.
        data: `{client: (x, y)}` or a list of such pairs; DataFrames in their place; one `(x, y)` or DataFrame,
            which is divided; a table's file; a folder; or `DataOptions`. Default: the task's own data.
            For a trainer with `read`: a folder with one subfolder for each client, or `{client: folder}`.
        test: The test set, `(x, y)` or a DataFrame; for a trainer with `read`, a folder. Default:
            a share of each client's examples.
        test_share: That share. Default: 0.1; for a trainer with `read`, 0.2 as at sites.
        test_clients: Test on whole clients instead, which do not train: about this share of them,
            or those with these names.
        clients: The number of clients among which data without owners are divided. Default: 20.
        alpha: Dirichlet's alpha for that division. Default: 0.3.
        labels: The names of a Keras model's classes, in the order of its outputs;
            for several heads, a dict of them. Default: the sorted names in the data, or numbers.
        kind: What a Keras model learns, if its loss does not show that; or what trees learn from data in memory.
        class_weight: The weights of a Keras model's classes in the loss, by name or number, or `balanced`.
        thresholds: Those of a Keras model's classes, such as `{"fails": 0.04}`.
            The largest probability / threshold wins.
        learner: `edgetrain.Linear()` solves a Keras model's last layer in one round.
        input_kind: What a Keras model takes, such as `edgetrain.inputs.Sound()`.
        program_batch: How many examples a Keras model computes at once. Default: 20.
            With `BatchNormalization`, set it to `batch_size`.
        label_column: A table's column with the labels; for a DataFrame also several. Default: `label`.
        client_column: A table's column with the client of each row.
        text_column: For a new task: a table's columns of free text, whose words are hashed into inputs.
        window: For a new task from logs or sound: the length of an example, such as `"2.56s"` or `"30rows"`.
        hop: The time from one window to the next. Default: half a window, and less for a forecast.
        ahead: For a new task from logs: forecast the label column this far ahead, such as `"1h"`.
        rate: The rows per second of logs without times. A new task resamples other logs to it.
        time_column: The column with the times of logs. Default: detected.
        sensors: For a new task: the sensors that make one log, as its files or a column name them. Default: detected.
        labels_from: Where the class of each image, sound or log is: `folders`, `names`, a table,
            or a pattern. Default: detected.
        model: One of the task's models. Default: the first; for `detection`, the one that suits the images.
            For a new task from images: `efficientnet`, `mobilenet`, `dinov2` or `small`; from sound:
            `whisper` or `small`; from tables, DataFrames or arrays: `trees`.
        seed: The seed of the division, the test set, the clients' selection and the order of their examples.
        strategy: A strategy's name, a file with your own, or the field `strategy` of a run's input. Default:
            usually `fedavg`.
        save: A folder for the model and its report, as `Result.save` writes it. Default: no file is kept.
        folder: In place of `save`: a new or empty folder that also gets the data,
            and all records and updates of each round.
        baselines: Whether to compare the run with all data in one place, each client alone, and new clients. Default:
            for generated tasks on tables or frozen backbones, without privacy.
        cores: The most cores that the rounds use. Default: all.
        processes: The most processes that train clients. They share the cores. Default:
            one for each core, unless the work is light.
        on_round: Called with each finished round.
        progress: Whether notes and a progress bar are shown on standard error.
        say: Receives the notes instead.
        **options: The run's other options, such as `rounds`, `clients_per_round` and `epochs`; and those of
            `DataOptions`, such as `test_last` and `ignore_column`.

    Raises:
        UsageError: An argument is invalid; the message shows a right one.
        EdgetrainError: The task cannot be built, or the run fails.

    Examples:
        >>> parts = edgetrain.partition(x, y, clients=10, alpha=1.0)
        >>> result = edgetrain.simulate(keras_model, data=parts, test=(test_x, test_y), rounds=5)
        >>> bool(result.history["accuracy"][-1] > 0.85)
        True
        >>> result.keras_model().predict(test_x, verbose=0).shape
        (297, 10)
    """
    parameters = select_arguments(locals())
    refuse_unnamed(_unnamed, "simulate(keras_model")
    reporter = choose_reporter(progress if say is None else Notes(say))
    run_options = {**options, "seed": seed, "strategy": strategy}
    data_options = {name: run_options.pop(name) for name in DATA_OPTIONS if name in options}
    # What needs no task is refused before the task is built. StartRun checks the rest.
    checked = compose("checked", run_options, metric="loss").parsed
    check_named_clients(checked)  # a simulated task has no devices
    draft = Draft(checked, "simulation")
    check_combinations(draft)
    if checked.local_layers or checked.strategy.name == "ditto":
        refuse_choice_for_own_models(checked)
    for note in notes_on_unused(draft):
        reporter.note(note)
    if save is not None and folder is not None:
        raise UsageError("save= cannot be combined with folder=, which keeps the same and more: expected one of them")
    named = save if folder is None else folder
    kept = None if named is None else from_home(named)
    if kept is not None:
        check_folder_name(kept)
    whole = None if folder is None else kept
    if processes is not None and (not isinstance(processes, int) or processes < 1):
        raise UsageError(f"processes is {processes!r}: expected a whole number from 1, such as processes=2")
    if not isinstance(baselines, bool | None):
        raise UsageError(f"baselines is {baselines!r}: expected True or False")
    check_cores(cores)
    if cores is not None and processes is not None and processes > cores:
        raise UsageError(f"processes is {processes}, and cores is {cores}: expected at most one process for each core")
    given = gather_arguments(**parameters, **data_options)
    allow_many_files()  # a robust rule opens all updates of a round
    with ExitStack() as stack:
        claimed = None if kept is None else stack.enter_context(claim_folder(kept, keeps_records=whole is not None))
        stack.enter_context(limited_to(cores))
        stack.enter_context(keep_parsed_files())
        building = stack.enter_context(ExitStack())
        building.enter_context(random_state_kept())
        building.enter_context(showing_progress(reporter.note))
        is_new = is_new_task(task)
        chosen, source = stack.enter_context(open_simulation_inputs(given, reporter))
        wanted = compose(chosen.name, run_options, metric=(*chosen.metrics, "loss")[0])
        run_id = wanted.input.get("run_id") or f"{chosen.name[:50]}-{secrets.token_hex(4)}"
        check_task_for_patience(checked, learner=chosen.learner, is_measured_by_clients=chosen.reads_own_data)
        built = build_first_program(chosen, source, model, reporter.note)  # before anything is written
        if claimed is not None and whole is not None:
            claimed.mark_unfinished()
        temporary = TemporaryFolder()
        deleting = stack.enter_context(ExitStack())
        deleting.callback(temporary.delete)
        place = whole or temporary.path
        stack.enter_context(explain_record_errors(place, is_temporary=not whole))
        stores = replace(
            folder_stores(place, MemoryStateTable(), is_private=not whole), keeper=Keeper(new_key(), MemoryAnswers())
        )
        tidy = None if whole else TidyFolder(place / "runs")
        stores = stores if tidy is None else replace(stores, runs=tidy)
        federation = wrap_as_federation(stores)
        counting = reporter.counting("folders") if chosen.reads_own_data else None
        imported = import_task(
            federation, chosen, source, seed=seed, model=model, progress=lambda _: None, counting=counting, built=built
        )
        index = read_index(stores.data, chosen.name)
        if all(member.is_counted for member in index.clients):
            held = sum(member.num_examples for member in index.client_tests)
            sample = f" (a sample of {held:,})" if held > index.test_examples and index.test_row_owners else ""
            reporter.note(f"Read {imported.describe_sizes()}{sample}.{describe_skew(given, index)}")
        for note in TaskData(chosen).condense_notes(index.notes, is_new=is_new):  # the verdict has the caveats
            reporter.note(note)
        run_input = complete_input(federation, wanted, lambda: chosen)
        if not chosen.reads_own_data and (held_out := hold_out_for_own_models(federation, run_input)) is not None:
            reporter.note(held_out)
        first_notes: Sequence[str] = ()
        if may_have_notes(stores.models, wanted.parsed) or find_settings(chosen) is not None:
            first_notes = check_run(StoredContext(stores, None, is_simulated=True), run_input).notes
        for note in first_notes:
            reporter.note(note)
        if whole is not None:
            _warn_of_size(whole, check_run(StoredContext(stores, None, is_simulated=True), run_input), reporter)
        building.close()
        stack.enter_context(program_loaded(stores, chosen, imported.program_id))
        playing = stack.enter_context(ExitStack())
        tell = reporter.note if chosen.is_trainer or chosen.learner else None
        train, measure = playing.enter_context(
            start_workers(
                place,
                stores,
                processes,
                tell,
                has_trainer=chosen.is_trainer,
                needs_updates=bool(whole or wanted.input.get("run_id")),
            )
        )
        count = playing.enter_context(reporter.counting("rounds"))

        def report_round(round_: EvaluatedRound) -> None:
            record = read_run_record(stores.runs, run_id)
            number = round_.closed.round
            count(number, record.input.rounds)
            if on_round is not None:
                finished = FinishedRound.of(round_)
                cohort = RunHistory(stores.runs, stores.state_table, stores.tickets).cohort(run_id, number)
                on_round(round_document(record, cohort, finished))
            if tidy is not None:
                tidy.after_round(run_id, number, None if round_.best is None else round_.best.round)

        published = execute_run(stores, SharedStores(stores), PROGRAMS, run_id, run_input, train, report_round, measure)
        weights = decode(stores.models.get(keys.model_file(chosen.name, published.version, keys.WEIGHTS_FILE)))
        frozen, detector, reference = (
            version_file(stores.models, chosen.name, published.version, name)
            for name in (keys.MODEL_FILE, keys.DETECTOR_FILE, keys.REFERENCE_FILE)
        )
        spec = read_spec(stores, chosen.name, imported.program_id)
        facts = read_facts(stores, run_id)
        exporter = None
        caveats = tuple[str, ...]()
        manifest = read_record(stores.models, published.manifest_key, Manifest)
        if spec.trainer is not None:
            exporter = Exporter(
                spec, spec.trainer, lambda: chosen, reporter.note, built.delivery, min_score=manifest.trainer_min_score
            )
            exporter, caveats = _measure_export(federation, manifest, exporter, weights)
        if caveats and (measured := facts.quality) is not None:
            facts = replace(
                facts, quality=measured.model_copy(update={"quality": add_caveats(measured.quality, caveats)})
            )
        document = read_run(federation, run_id)
        judged = document.model.model_copy(update={"verdict": append_caveats(document.model.verdict, caveats)})
        document = document.model_copy(update={"notes": imported.notes, "model": judged})
        step = None
        if checked.personal:
            step = LocalStep(
                stores, facts.record, partial(PROGRAMS.get, stores, chosen.name, imported.program_id), temporary
            )
            deleting.pop_all()  # the step reads a client's examples when its model is asked for
        own = own_models(federation, run_id, len(document.rounds), step)
        playing.close()
        has_owners = not isinstance(source, Split) and getattr(source, "has_owners", True)
        rounds = document.model.round or len(document.rounds)
        if whole is None and own.settings.is_personal:
            own = replace(own, data=KeptStates(place / "data"))
        images = images_of(stores.data, facts)
        page = report(facts, images, notes=index.notes)
        saved = open_simulation(stores.models, manifest, spec, chosen, exporter, own, reporter.note)
        result = Result(
            document,
            weights,
            spec,
            lambda: chosen,
            lambda: page,
            frozen,
            lambda: own,
            detector,
            exporter,
            reference,
            lambda: saved,
        )
        # The local step takes time, so its models are saved only after the shared one is safe.
        at_once = open_result(result) if step is None else replace(open_result(result), clients={})
        unsaved = None if claimed is None else save_results(at_once, claimed)
        has_refusals = any(round_.refused for round_ in document.rounds)
        finished = FinishedRun(
            stores, chosen, facts, weights, own, rounds, run_options, has_owners, bool(baselines), has_refusals
        )
        try:
            for note in list_closing_notes(result, chosen, spec, index):
                if note not in first_notes:
                    reporter.note(note)
            if unsaved is None and (worth := measure_baselines(finished, reporter, is_asked=baselines)) is not None:
                result.run = document.model_copy(update={"baselines": worth})
                page = report(facts, images, worth=result.baselines, notes=index.notes)
        except KeyboardInterrupt:
            reporter.note("The report has no baselines, because of Ctrl-C. The run's model is complete.")
        for line in () if result.baselines is None else list_lines(result.baselines):
            reporter.note(line)
        if claimed is not None and unsaved is None:
            if exporter is not None:  # last, because the user's code may fail
                result.save(claimed.path)
            elif step is not None:
                _save_personal_models(
                    result, step, partial(own.weights, spec=spec, shared=weights), claimed.path, reporter
                )
            elif result.baselines is not None:
                _save_baselines(result, claimed.path, reporter)
            claimed.mark_finished()
    if unsaved is not None:  # only now, because an error in the block removes a generated task
        raise unsaved
    return result


def _save_baselines(result: Result, folder: Path, reporter: Reporter) -> None:
    """Replace the saved report by one with baselines. A failure is only noted, because the model is saved."""
    try:
        result.save(folder)  # not only the report, because another model may have been saved there meanwhile
    except UsageError as error:
        reporter.note(f"The report has no baselines, because {error}. The run's model is complete.")


def _save_personal_models(
    result: Result, step: LocalStep, make: Callable[[str], object], folder: Path, reporter: Reporter
) -> None:
    """`make` the remaining clients' models, and add all of them to the folder that has the shared one."""
    clients = step.clients
    try:
        with reporter.counting("personal models") as count:
            for done, client in enumerate(clients, 1):
                make(client)
                count(done, len(clients))
        result.save(folder)
    except KeyboardInterrupt:
        reporter.note(f"{folder} has only the shared model, because of Ctrl-C.")
        return
    names = [client for client in clients if step.chosen[client].choice != "shared"]
    kept = describe_choices(Counter(chosen.choice for chosen in step.chosen.values()), names)
    reporter.note(f"In {folder / 'clients'}, {kept}. {folder / CHOICES_FILE} lists all.")


def _warn_of_size(folder: Path, run: CheckedRun, reporter: Reporter) -> None:
    if (size := estimate_kept_bytes(run)) > MAX_SILENT_BYTES:
        reporter.note(
            f"Warning: {folder} will take about {round(size / 1e6, -1):,.0f} MB, with every update of every round. "
            "--save keeps only the model, the history and the report."
        )


def _measure_export(
    federation: Federation, manifest: Manifest, exporter: Exporter, weights: Weights
) -> tuple[Exporter, tuple[str, ...]]:
    """Measure a trainer's `model.onnx`, if it exports one.

    Return an exporter that keeps this very file, and the caveats about it.
    """
    from edgetrain.sdk.models.onnx_records import measure_on_test_set

    files: dict[str, bytes] = {}

    def export() -> dict[str, bytes]:
        files.update(exporter.export_onnx(weights))
        return files

    with random_state_kept():
        check = measure_on_test_set(federation, manifest, exporter, export, weights)
    return replace(exporter, attached=lambda: files), describe_difference(check)


class _NoExecutions:
    """Stands in for Step Functions: a simulation has no executions."""

    def describe(self, _arn: str) -> None:
        """See `Executions`."""


def wrap_as_federation(stores: RoundStores) -> Federation:
    """Return the stores in the form that an import and a reader of runs need."""
    return Federation(
        outputs=OUTPUTS,
        data=stores.data,
        runs=stores.runs,
        models=stores.models,
        state_table=stores.state_table,
        tickets=stores.tickets,
        executions=cast("Any", _NoExecutions()),
        is_local=True,
    )
