"""EvaluateModel: measure the round's model, and decide whether the run continues.

After each round, the step writes the round's metrics, counts the round in the run's row, and returns the run's
position. After the last round, it also writes the fuller assessment that is published with the model, which
may be that of an earlier round (`going_back.py`).

Where the metrics come from depends on the run:

- Usually, this step runs the model on the imported test set.
- If a task reads its own data, each client's test set gives a *tally*: counts that are summed, and then turned into
  metrics.
- A private run without a public test set publishes its score with noise (`private_scores.py`).
- Sites and devices measure a model when they get it, one round later (`reported_metrics.py`).

A run's *position* tells the state machine which round is next. It *hands over* if a new execution runs the remaining
rounds. A run `is_reported` if sites or devices are asked for its metrics, and `is_protected` if it has privacy for
clients or for single examples. With `divides_test_set`, one half of the test set chooses the best round, and
the other gives the metrics. A *trainer* is a user's own training code, which runs only on clients and in simulations.
The *index* describes the run's imported data.
"""

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain import keys, limits
from edgetrain.contracts import (
    SAMPLE_WEIGHT,
    ClientData,
    ClientEvaluation,
    ClosedRound,
    DataIndex,
    EvaluatedRound,
    ModelPointer,
    ReportedRound,
    RoundRequest,
    RowResult,
    RunPosition,
    RunRecord,
    RunRow,
    SealedRound,
    TaskSpec,
)
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.pauses import Pause, find_pauses, skip_pauses
from edgetrain.contracts.results import RunQuality
from edgetrain.contracts.round_metrics import BestRound
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.errors import ModelDiverged, ObjectNotFound, TaskInvalid
from edgetrain.federated import hand_over, sampling, weights
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.federated.bounds import list_local_statistics
from edgetrain.federated.learners.base import Step
from edgetrain.federated.learners.registry import create_learner
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.federated.strategies.client_sides import create_client_side
from edgetrain.models.detection.baselines import constant_metrics
from edgetrain.models.detection.thresholds import Thresholds
from edgetrain.models.evaluation.declines import DetailedResults
from edgetrain.models.runtime.client_side import own_weights
from edgetrain.models.runtime.learners import rank_columns, tabulate_coefficients
from edgetrain.models.runtime.metrics.assessing import assess_metrics
from edgetrain.models.runtime.metrics.evaluation import infer_answers, personal_spread_of, spread_of, thresholds_for
from edgetrain.models.runtime.metrics.tallies import (
    Tally,
    assess_client_tallies,
    assess_on,
    counted_metrics,
    metrics_of,
    metrics_on,
    tally_of,
)
from edgetrain.models.runtime.norm_statistics import with_statistics_of
from edgetrain.models.runtime.own_data import after_round, as_array
from edgetrain.models.runtime.programs import Program, SelfTrainingProgram
from edgetrain.models.runtime.stored_examples import BESIDE, Examples, decode_examples, select_rows
from edgetrain.models.scoring.client_results import rank_evaluations
from edgetrain.server.history.redaction import public_result
from edgetrain.server.history.rounds import FinishedRound, RunHistory
from edgetrain.server.rounds.best_round import choose_best_round, read_best_round, read_kept_round
from edgetrain.server.rounds.budget import compute_running_cost
from edgetrain.server.rounds.evaluate_version import evaluate_version
from edgetrain.server.rounds.followed_thresholds import apply_threshold_change, find_threshold_change
from edgetrain.server.rounds.going_back import decide_after_round
from edgetrain.server.rounds.position import ends_early, find_run_position
from edgetrain.server.rounds.private_scores import check_probabilities, measure_clients_privately
from edgetrain.server.rounds.reported_metrics import record_reported_metrics
from edgetrain.server.rounds.reported_rows import find_reported_rows
from edgetrain.server.rounds.run_folds import add_new_clients
from edgetrain.server.rounds.run_quality import measure_test_findings, read_published_weights, record_detector_quality
from edgetrain.server.rounds.run_reference import record_reference
from edgetrain.server.rounds.shared import (
    ClientSessions,
    Clock,
    RoundStores,
    describe_import,
    read_run_index,
    read_spec,
    read_test_set,
    with_lacking_classes,
)
from edgetrain.server.rounds.train_client import ProgramCache
from edgetrain.server.state.run_history import last_updates, read_run_record
from edgetrain.server.state.selected_rows import renumber_worst
from edgetrain.server.state.strategy_code import read_client_code
from edgetrain.storage.base import ObjectStore, find_record, read_record, read_verified, write_record
from edgetrain.storage.client_states import ClientStates

Model = dict[str, npt.NDArray[np.float32]]
#: Calls `compute_client_tally` for the model of a round and these test sets, in other processes.
MeasureClients = Callable[[RunRecord, int, ModelPointer, Sequence[ClientData]], Iterable[Tally]]
#: Returns the assessment of a round's model on the test examples.
Assess = Callable[[EvaluatedRound], Assessment]


def evaluate_model(
    stores: RoundStores,
    sessions: ClientSessions,
    programs: ProgramCache,
    request: RoundRequest,
    *,
    clock: Clock = time.time,
    measure: MeasureClients | None = None,
) -> RunPosition:
    """Write the round's metrics, once, and return the run's position.

    Args:
        stores: the step's stores.
        sessions: opens the stores with the rights of one client, to read its data.
        programs: the cache of the training program.
        request: the run and the round. With `is_last`, sites or devices have just evaluated the final model.
        clock: returns the time.
        measure: evaluates clients in other processes. Only a simulation passes it.

    Returns:
        The run's next round, if it has one, and whether a fresh execution takes over.

    Raises:
        ModelDiverged: a metric is NaN or infinite.
    """
    began = time.monotonic()
    run = read_run_record(stores.runs, request.run_id)
    # Such a run has no rounds, and only measures a published version.
    if run.input.is_evaluation:
        evaluate_version(stores, programs, run, request)
        return find_run_position(stores, run, stores.state_table.run(run.run_id), clock())
    record_reported_metrics(stores, run, request)
    assessments: dict[int, Assessment] = {}

    def assess(one: EvaluatedRound) -> Assessment:
        """Assess a round's model once, although the choice of a round and the verdict may both need that."""
        if one.closed.round not in assessments:
            assessments[one.closed.round] = _assess_test_set(stores, sessions, programs, run, one, measure)
        return assessments[one.closed.round]

    key = keys.evaluated_round(run.run_id, request.round)
    try:
        evaluated = read_record(stores.runs, key, EvaluatedRound)
    except ObjectNotFound:
        evaluated = _evaluate_round(stores, sessions, programs, run, request.round, clock, measure)
        if run.may_go_back and _ends_run(stores, run, evaluated):
            evaluated = _add_decline(stores, programs, run, evaluated, assess)
        evaluated = write_record(stores.runs, key, evaluated)
        started_at = skip_pauses(evaluated.closed.started_at, evaluated.pauses)
        stores.measures.add("EvaluateModelRoundSeconds", evaluated.evaluated_at - started_at)
    result = _find_latest_result(stores, run, request, evaluated)
    row = stores.state_table.change_run(run.run_id, lambda row: _advance_run_row(row, request.round, result))
    # A later repetition gives the same answer as the first attempt.
    position_after = find_run_position(stores, run, row.model_copy(update={"rounds_done": request.round}), clock())
    # If sites or devices have yet to evaluate the final model, this step runs again with their results.
    has_all_metrics = request.is_last or position_after.last_evaluation is None
    if not position_after.more_rounds and has_all_metrics:
        kept = read_kept_round(stores.runs, run, request.round)
        _record_final_quality(stores, sessions, programs, run, kept, assess, began)
    is_hand_over_due = position_after.more_rounds and hand_over.hands_over_after(run.input, request.round)
    return position_after.model_copy(update={"hand_over": is_hand_over_due})


def _ends_run(stores: RoundStores, run: RunRecord, evaluated: EvaluatedRound) -> bool:
    """Return whether no round follows this one, unless the run is given more."""
    number = evaluated.closed.round
    if not _may_be_last_round(run, number):
        return False
    return number >= stores.state_table.run(run.run_id).rounds or ends_early(stores, run, evaluated)


def _add_decline(
    stores: RoundStores, programs: ProgramCache, run: RunRecord, last: EvaluatedRound, assess: Assess
) -> EvaluatedRound:
    """Return the record of the run's last round, with the decline because of which the run goes back, if any."""
    run = apply_threshold_change(run, last.threshold_change)
    # It is loaded only if the cloud has measured the model, so never for a trainer in a deployment.
    get_program = partial(programs.get, stores, run.task, run.program_id, run.thresholds)

    def measure_in_detail() -> DetailedResults:
        if get_program().spec.kind == "detection":
            return measure_test_findings(stores, get_program(), run, last)
        return assess(last)

    decline = decide_after_round(stores, run, last, measure_in_detail)
    # A detector's thresholds were chosen only for rounds that might be the last.
    if decline is not None and last.metrics and get_program().spec.kind == "detection":
        kept = read_record(stores.runs, keys.evaluated_round(run.run_id, decline.round), EvaluatedRound)
        model = read_published_weights(stores, kept)
        thresholds = _choose_detector_thresholds(stores.data, get_program(), run, read_run_index(stores, run), model)
        min_score, doubt_score = thresholds or (None, None)
        decline = decline.model_copy(update={"min_score": min_score, "doubt_score": doubt_score})
    return last.model_copy(update={"decline": decline})


def _find_latest_result(
    stores: RoundStores, run: RunRecord, request: RoundRequest, evaluated: EvaluatedRound
) -> RowResult | None:
    """Return the result of the newest round that has all its metrics.

    Sites and devices report a round's metrics one round later.
    """
    finished: FinishedRound | None = FinishedRound.of(evaluated)
    if run.is_reported:
        number = request.round if request.is_last else request.round - 1
        history = RunHistory(stores.runs, stores.state_table, stores.tickets)
        finished = history.evaluated(run.run_id, number) if number else None
    return None if finished is None else public_result(run, finished.summary)


def _advance_run_row(row: RunRow, number: int, result: RowResult | None) -> RunRow:
    """Return the run's row with round `number` done and its `result` set.

    A late retry of an earlier round does not change the row.
    """
    results = (one for one in (row.result, result) if one is not None)
    newest = max(results, key=lambda one: one.round, default=None)
    advanced = {"rounds_done": number, "resumed_at": ()} if number > row.rounds_done else {}
    return row.model_copy(update={**advanced, "result": newest})


def _record_final_quality(
    stores: RoundStores,
    sessions: ClientSessions,
    programs: ProgramCache,
    run: RunRecord,
    evaluated: EvaluatedRound,
    assess: Assess,
    began: float,
) -> None:
    """Write the drift reference and the quality report of the model that will be published, the `evaluated` one.

    Both are written once, and only as far as the run's privacy allows. `began` is the `time.monotonic()` at which this
    step started, so that long measurements can end before the function's timeout.
    """
    number = evaluated.closed.round
    key = keys.round_quality(run.run_id, evaluated.results_round)
    if stores.runs.find(key) is not None:
        return
    run = apply_threshold_change(run, evaluated.threshold_change)
    is_measured = run.trainer is None or stores.is_simulated  # the cloud never runs a trainer's code
    program = programs.get(stores, run.task, run.program_id, run.thresholds) if is_measured else None
    spec = read_spec(stores, run.task, run.program_id) if program is None else program.spec
    # The drift reference has the counts with which the use of the published model is later compared.
    record_reference(stores, program, spec, run, evaluated)
    if spec.kind == "detection":
        record_detector_quality(stores, sessions, program, spec, run, evaluated)
        return
    reported = None
    if evaluated.is_reported:
        reported = find_record(stores.runs, keys.reported_round(run.run_id, number), ReportedRound)
    index = read_run_index(stores, run)
    # The assessment by sites or devices is used unless this step can make its own below.
    assessment = None if reported is None else reported.assessment
    # `origins.metrics` says whether a private run's metrics come from a public test set or have noise. No epsilon would
    # cover an assessment on any other test set.
    if run.input.privacy is not None and (run.origins is None or run.origins.metrics != "public"):
        return
    if program is not None and evaluated.metrics:
        if run.is_protected and not has_public_test(index):  # it publishes only its metrics
            assessment = assess_metrics(program.spec, evaluated.metrics, index.test_examples)
            # An interval over sources or with weights would show more about the examples than their number.
            if index.test_row_clients or read_test_examples(stores, program, run, index)[1].keys() & BESIDE:
                assessment = assessment.model_copy(update={"intervals": {}})
        else:
            assessment = assess(evaluated)
        assessment = describe_import(stores, run, assessment)
        assessment = add_new_clients(stores, sessions, program, run, evaluated, assessment, began)
    # Of an assessment by sites or devices, a protected run keeps only these fields.
    elif assessment is not None and run.is_protected:
        assessment = Assessment(**assessment.model_dump(include={"metric", "examples", "tested_by", "thresholds"}))
    if assessment is not None:
        assessment = assessment.with_client_results(
            # The results by client are those measured here, or else those that sites have reported.
            rank_evaluations(evaluated.clients or (reported or evaluated).clients)
        )
        shown = _prepare_for_publishing(stores, spec, assessment, run, index)
        quality = RunQuality(quality=with_lacking_classes(shown, run, index, spec))
        write_record(stores.runs, key, renumber_worst(quality, index.test))


def _assess_test_set(
    stores: RoundStores,
    sessions: ClientSessions,
    programs: ProgramCache,
    run: RunRecord,
    evaluated: EvaluatedRound,
    measure: MeasureClients | None,
) -> Assessment:
    """Return the assessment of a round's model from its answers for the test examples. It is not a detector."""
    run = apply_threshold_change(run, evaluated.threshold_change)
    index = read_run_index(stores, run)
    program = programs.get(stores, run.task, run.program_id, run.thresholds)
    if program.spec.reads_own_data and not has_public_test(index):
        tallies = _collect_client_tallies(sessions, programs, run, index, evaluated.closed, measure)
        return assess_client_tallies(program.spec, tallies)
    x, y = read_test_examples(stores, program, run, index)
    # Both have an entry for each test row, or are empty. `clients` has numbers, and is set only if whole clients are
    # held out as the test set. `owners` has the name of each row's client.
    _, clients, owners = find_reported_rows(stores, program.spec, run, index)
    model = read_published_weights(stores, evaluated)
    return assess_on(program, model, after_round(x, evaluated.closed.round), y, evaluated.metrics, clients, owners)


def _prepare_for_publishing(
    stores: RoundStores, spec: TaskSpec, assessment: Assessment, run: RunRecord, index: DataIndex
) -> Assessment:
    """Remove what a private run must not show, and number the worst examples as in the whole test set."""
    if run.is_protected:
        # `naive` (the errors of answers that need no model) and `has_dates` are also derived from the data.
        assessment = drop_examples(assessment).model_copy(update={"naive": {}, "has_dates": False})
    if run.divides_test_set:
        # `rows[i]` is the row in the whole test set of the measured half's example `i`.
        rows = np.flatnonzero(find_reported_rows(stores, spec, run, index).mask).tolist()
        worst = tuple(example.model_copy(update={"row": rows[example.row]}) for example in assessment.worst)
        assessment = assessment.model_copy(update={"worst": worst})
    return assessment


def _collect_client_tallies(
    sessions: ClientSessions,
    programs: ProgramCache,
    run: RunRecord,
    index: DataIndex,
    closed: ClosedRound,
    measure: MeasureClients | None,
) -> dict[str, Tally]:
    """Evaluate a round's model on every client's own test set, and return the tallies by client."""
    tests = index.client_tests
    local_tallies = (
        compute_client_tally(
            sessions.open_stores(run.run_id, test.client), programs, run, closed.round, closed.next, test
        )
        for test in tests
    )
    tallies = measure(run, closed.round, closed.next, tests) if measure else local_tallies
    return {test.client: tally for test, tally in zip(tests, tallies, strict=True)}


def _find_round_pauses(stores: RoundStores, run: RunRecord, closed: ClosedRound) -> tuple[Pause, ...]:
    """Return the pauses of a round that is about to be evaluated."""
    resumed_at = stores.state_table.run(run.run_id).resumed_at
    if not resumed_at:
        return ()
    sealed = read_record(stores.runs, keys.sealed_round(run.run_id, closed.round), SealedRound)
    return find_pauses((closed.started_at, sealed.sealed_at, closed.closed_at), resumed_at)


def _evaluate_round(
    stores: RoundStores,
    sessions: ClientSessions,
    programs: ProgramCache,
    run: RunRecord,
    number: int,
    clock: Clock,
    measure: MeasureClients | None,
) -> EvaluatedRound:
    """Measure the model of round `number`, and return the record with its metrics, cost and the best round so far."""
    closed = read_record(stores.runs, keys.closed_round(run.run_id, number), ClosedRound)
    pauses = _find_round_pauses(stores, run, closed)
    change = find_threshold_change(stores, run, number)
    run = apply_threshold_change(run, change)
    if run.trainer is not None and not stores.is_simulated:  # only clients run its code
        now = clock()
        cost = None if run.input.budget_dollars is None else compute_running_cost(stores, run, closed, now, pauses)
        return EvaluatedRound(
            closed=closed,
            metrics={},
            evaluated_at=now,
            pauses=pauses,
            cost=cost,
            is_reported=run.is_reported,
            threshold_change=change,
        )
    index = read_run_index(stores, run)
    program = programs.get(stores, run.task, run.program_id, run.thresholds)
    stored = weights.decode_as_views(read_verified(stores.runs, closed.next.key, closed.next.sha256))
    model = drop_auxiliary_tensors(stored)
    clients = _evaluate_on_clients(stores, sessions, program, run, index, model, number)
    # The branches are the sources of metrics that the module's docstring lists. Without test examples there are none.
    statistics = None
    deviation = None
    private_results = None
    examples = None
    if not index.test_examples:
        metrics = dict[str, float]()
    elif run.origins is not None and run.origins.metrics != "public":  # the common test set is not even read
        metrics, deviation, private_results = measure_clients_privately(sessions, program, run, index, model, closed)
    elif program.spec.reads_own_data and not has_public_test(index):  # each client measures, as a site does
        tallies = _collect_client_tallies(sessions, programs, run, index, closed, measure)
        metrics = metrics_of(program.spec, np.sum([*tallies.values()], axis=0), detailed=True)
    else:
        examples = read_test_examples(stores, program, run, index)
        statistics = _store_norm_statistics(
            stores.runs, run, number, program, adapt_norm_statistics(run, program, model, examples)
        )
        if statistics is not None:
            model |= weights.decode_as_views(read_verified(stores.runs, statistics.key, statistics.sha256))
        # `after_round` gives the round's number to a task that reads its own data, and leaves arrays as they are.
        metrics = metrics_on(program, model, after_round(examples[0], number), examples[1])
        if program.spec.kind == "detection":
            # The baseline for a detector: the score of always answering the same box.
            y = examples[1]
            metrics |= constant_metrics(y[program.spec.y[0].name], program.spec.labels, y.get(SAMPLE_WEIGHT))
    best = None
    if run.input.keep == "best":
        inputs, labels = _read_validation(stores, program, run, index)
        validation = metrics_on(program, model, inputs, labels, only_defined=True)
        earlier = read_best_round(stores.runs, run, number - 1)
        if earlier is not None and change is not None and change.round == number:
            earlier = _measure_again(stores, program, run, index, earlier)
        is_constant = has_constant_accuracy(program.spec, validation, labels)
        best = choose_best_round(earlier, run, number, validation, len(program.spec.labels), is_constant=is_constant)
    # Choosing thresholds takes another pass over the validation images, which only a published model needs.
    may_be_published = _may_be_last_round(run, number) if best is None else best.round == number
    thresholds = _choose_detector_thresholds(stores.data, program, run, index, model) if may_be_published else None
    if may_be_published and run.is_protected and examples is not None:
        private_results = check_probabilities(stores, program, run, index, model, examples)
    # A detector reports objects from `min_score` on, and a detection below `doubt_score` is doubtful.
    min_score, doubt_score = thresholds or (None, None)
    table = tabulate_coefficients(program.spec, model)
    is_converged = table is not None and table.status != "unfinished"
    if run.learner is not None and run.learner.is_refined:
        is_converged = create_learner(program.spec).has_finished(stored, Step(number, run.input.seed))
    # Reports take the table from here, because their functions may not read weights.
    has_table = is_converged or number >= run.input.rounds or run.input.may_end_early
    evaluated_at = clock()
    return EvaluatedRound(
        closed=closed,
        metrics=metrics,
        evaluated_at=evaluated_at,
        pauses=pauses,
        clients=clients,
        spread=spread_of(clients),
        personal_spread=personal_spread_of(clients),
        cost=None
        if run.input.budget_dollars is None
        else compute_running_cost(stores, run, closed, evaluated_at, pauses),
        statistics=statistics,
        has_converged=is_converged,
        coefficients=table if has_table else None,
        importance=dict([*rank_columns(program.spec, model, program).items()][: limits.MAX_RANKED_COLUMNS]) or None,
        min_score=min_score,
        doubt_score=doubt_score,
        best=best,
        is_reported=run.is_reported,
        threshold_change=change,
        deviation=deviation,
        private_results=private_results,
    )


def has_constant_accuracy(spec: TaskSpec, metrics: Mapping[str, float], y: Mapping[str, npt.NDArray[Any]]) -> bool:
    """Return whether a classifier's accuracy on the examples `y` is that of always answering one of their classes."""
    if spec.kind != "classification" or spec.steps or "accuracy" not in metrics:
        return False
    _, classes = np.unique(y[spec.y[0].name].ravel(), return_inverse=True)
    counts = np.bincount(classes, y.get(SAMPLE_WEIGHT))
    return bool(np.isclose(counts, metrics["accuracy"] * counts.sum()).any()) and len(counts) > 1


def _measure_again(
    stores: RoundStores, program: Program, run: RunRecord, index: DataIndex, best: BestRound
) -> BestRound:
    """Return the best round so far with its results by the program's new thresholds, so that it can be compared."""
    evaluated = read_record(stores.runs, keys.evaluated_round(run.run_id, best.round), EvaluatedRound)
    model = read_published_weights(stores, evaluated)
    validation = metrics_on(program, model, *_read_validation(stores, program, run, index), only_defined=True)
    x, y = read_test_examples(stores, program, run, index)
    metrics = metrics_on(program, model, after_round(x, best.round), y)
    return best.model_copy(update={"value": validation.get(best.metric, best.value), "metrics": metrics})


def compute_client_tally(
    stores: RoundStores, programs: ProgramCache, run: RunRecord, number: int, model: ModelPointer, test: ClientData
) -> Tally:
    """Evaluate the global model of round `number` on one client's test set, and return its detailed tally.

    Only simulations do so.

    Raises:
        TaskInvalid: the task's code fails to evaluate the model. The message names the client.
        ModelDiverged: the loss or an output is not finite, or too large. The message names the client.
    """
    program = programs.get(stores, run.task, run.program_id, run.thresholds)
    x, y = _read_examples(stores.data, program, test.key, test.sha256)
    try:
        return tally_of(
            program, drop_auxiliary_tensors(programs.model(stores, model)), after_round(x, number), y, detailed=True
        )
    except (TaskInvalid, ModelDiverged) as error:
        raise type(error)(f"on the test set of client {test.client}: {error}") from error


def _evaluate_on_clients(
    stores: RoundStores,
    sessions: ClientSessions,
    program: Program,
    run: RunRecord,
    index: DataIndex,
    model: Model,
    number: int,
) -> tuple[ClientEvaluation, ...]:
    """Measure the model on the own test data of `evaluation_clients` clients.

    They are the same clients in every round, so that rounds are comparable. A personalised run also measures each
    client's own model, and samples some clients by default, unless it is private.
    """
    is_personal = run.client.is_personal and not run.input.sites
    count = run.input.evaluation_clients
    # A base version that knows test examples may know those of the clients, too.
    if is_personal and not count and run.input.privacy is None and run.known_tests is None:
        count = min(len(index.client_tests), limits.PERSONAL_EVALUATIONS)
    sample = sampling.select_uniform_sample(index.client_tests, count, run.input.seed, sampling.EVALUATION_SAMPLE_ROUND)
    client_side = (
        create_client_side(run.client, read_client_code(stores.models, run)) if is_personal and sample else None
    )
    latest_updates = {} if client_side is None else last_updates(stores.runs, run, number)

    def evaluate_client(member: ClientData) -> ClientEvaluation | None:
        data = sessions.open_stores(run.run_id, member.client).data
        x, y = _read_examples(data, program, member.key, member.sha256)
        examples = after_round(x, number), y
        adapted = adapt_norm_statistics(run, program, model, examples)
        personal = None
        if client_side is not None:
            state = ClientStates(data, member.client, run.run_id).read(latest_updates.get(member.client))
            personal = metrics_on(
                program, own_weights(client_side, program.spec, adapted, state), *examples, only_defined=True
            )
        metrics, tested = counted_metrics(program, adapted, *examples)
        if not tested:  # the task's trainer found no test examples
            return None
        return ClientEvaluation(client=member.client, examples=tested, metrics=metrics, personal=personal)

    return tuple(filter(None, map(evaluate_client, sample)))


def _may_be_last_round(run: RunRecord, number: int) -> bool:
    """Return whether this round's model may be the one that is published."""
    return number >= run.input.rounds or run.may_end_early


def _choose_detector_thresholds(
    data: ObjectStore, program: Program, run: RunRecord, index: DataIndex, model: Model
) -> Thresholds | None:
    """Choose a detector's thresholds on the validation images, if any.

    Returns None in a private run: no noise would protect them.
    """
    if program.spec.kind != "detection" or index.validation is None or run.input.privacy is not None:
        return None
    x, y = _read_examples(data, program, index.validation.key, index.validation.sha256)
    objects = y[program.spec.y[0].name]
    return thresholds_for(program.spec, infer_answers(program, model, as_array(x)), objects)


def read_test_examples(stores: RoundStores, program: Program, run: RunRecord, index: DataIndex) -> Examples:
    """Read the examples whose metrics the run reports."""
    examples = decode_examples(program.spec, read_test_set(stores, index.test))
    return (
        select_rows(examples, find_reported_rows(stores, program.spec, run, index).mask)
        if run.divides_test_set
        else examples
    )


def _read_validation(stores: RoundStores, program: Program, run: RunRecord, index: DataIndex) -> Examples:
    """Read the examples that choose the best round."""
    if index.validation is not None:
        return _read_examples(stores.data, program, index.validation.key, index.validation.sha256)
    examples = decode_examples(program.spec, read_test_set(stores, index.test))
    return select_rows(examples, ~find_reported_rows(stores, program.spec, run, index).mask)


def _read_examples(data: ObjectStore, program: Program, key: str, sha256: str) -> Examples:
    """Read the file of examples under `key`, verify its checksum, and decode it."""
    return decode_examples(program.spec, read_verified(data, key, sha256))


def adapt_norm_statistics(run: RunRecord, program: Program, model: Model, examples: Examples) -> Model:
    """Return the model with the moving means and variances of these examples, if `norm_statistics` is local.

    With that setting, clients keep these statistics to themselves, so the global model has not learned them. With any
    other setting, the model is returned unchanged.
    """
    if run.input.norm_statistics != "local" or isinstance(program, SelfTrainingProgram):
        return model
    return with_statistics_of(program, model, as_array(examples[0]), examples[1])


def _store_norm_statistics(
    runs: ObjectStore, run: RunRecord, number: int, program: Program, model: Model
) -> ModelPointer | None:
    """Store the model's normalisation statistics if they are local.

    The first write counts: another CPU may compute other bits.
    """
    names = list_local_statistics(program.spec, run.input.norm_statistics)
    if not names:
        return None
    body = weights.encode({name: model[name] for name in names})
    stored = runs.put_once(keys.round_statistics(run.run_id, number), body).stored
    return ModelPointer(key=stored.key, sha256=stored.sha256)
