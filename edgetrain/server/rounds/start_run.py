"""StartRun: check the input, then create the run or find out where it continues.

A run can outlast an execution of the state machine, so an execution reaches this step in one of three ways:

- It starts a new run. The step writes the run's record, the model of round 0, and the run's row.
- It resumes a run that exists. The step makes it the run's owner, in place of the earlier execution.
- It was started by another execution, whose history would otherwise grow too long. This is a *hand-over* (ADR 15), and
  the owner stays the same.

A run's *record* is its `run.json`, which is written once and fixes its settings. Its *row* in the state table changes,
and has its status, its progress and its owner. The step returns the run's *position*, from which the state machine
decides what to do next. A *trainer* is a task's own training code, and a *learner* computes a model from sums.
"""

import hashlib
import time
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from pydantic import ValidationError

from edgetrain import __version__, keys, limits
from edgetrain.common.text.validation_errors import PLACEHOLDER
from edgetrain.contracts import (
    CUSTOM_STRATEGY,
    STARTED_BY,
    ContinuedRun,
    RunInput,
    RunPosition,
    RunRecord,
    RunRow,
    StartRunRequest,
)
from edgetrain.contracts.records import COUNT_SENSITIVITY
from edgetrain.errors import DataInvalid, InvalidRunInput, ObjectNotFound, RunTakenOver
from edgetrain.federated.privacy.example_origins import check_example_epsilon
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.federated.protocol.features import list_program_features
from edgetrain.ids import parse_execution_number, run_id_from
from edgetrain.models.evaluation.verdicts import read_published_result
from edgetrain.server.rounds.best_round import check_patience_left, check_unconverged
from edgetrain.server.rounds.budget import can_afford_round
from edgetrain.server.rounds.deleted_inputs import check_not_deleted
from edgetrain.server.rounds.mask_seeds import choose_run_masks
from edgetrain.server.rounds.position import find_run_position
from edgetrain.server.rounds.shared import Clock, RoundStores, read_exchanged_spec, require_privacy
from edgetrain.server.state.lapses import record_lapse
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.state.run_history import find_row, first_row, read_run_record, refuse_deleted_run
from edgetrain.server.validation.default_masks import check_resumed_masks
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.resuming import check_resumable
from edgetrain.server.validation.run import CheckedRun, check_run
from edgetrain.storage.base import copy_verified, read_verified, write_record


def start_run(stores: RoundStores, request: StartRunRequest, *, clock: Clock = time.time) -> RunPosition:
    """Create the run, resume it if its `run_id` exists, or continue with the part that was handed over.

    Raises:
        PermanentError: `check_run` refuses the new run.
        RunInputDiffers: the run exists and was started with another input.
        PrivacyBudgetSpent: more rounds would exceed the run's epsilon per example.
        RunTakenOver: the execution that handed over the run no longer owns it.
    """
    # Only the input of a hand-over has this field, with the ARN of the execution that has started this one.
    if isinstance(request.input, Mapping) and STARTED_BY in request.input:
        return _continue_after_hand_over(stores, request.input, clock())
    given = _parse_run_input(request.input)
    run_id = given.run_id or run_id_from(request.execution_name)
    initial = None
    try:
        record = read_run_record(stores.runs, run_id)
        refuse_deleted_run(find_row(stores.state_table, run_id), "resumed")
    except ObjectNotFound:
        checked = check_run(StoredContext(stores, stores.memory, stores.is_simulated), request.input)
        if checked.ends_epsilon and checked.base is not None:
            why = f"run {run_id} was forced to measure version {checked.base.version} without noise"
            record_lapse(stores.models, checked.base, why)
        record = _build_run_record(stores, request.execution_arn, checked, run_id, clock())
        # So far `initial_sha256` is that of the source weights. If round 0's model differs from them, the record gets
        # that model's checksum.
        if (initial := _make_initial_model(stores, record, record.initial_sha256)) is not None:
            record = record.model_copy(update={"initial_sha256": hashlib.sha256(initial).hexdigest()})
        record = write_record(stores.runs, keys.run_record(run_id), record)
        stores.measures.add("StartRunStarted")
    # A new run passes through these steps too, because a concurrent execution may have stored the record first. The
    # input may differ from the stored one only by asking for more rounds.
    run_input = check_resumable(record, request.input)
    check_example_epsilon(record, run_input.rounds)
    _put_initial_model(stores, record, initial)
    row = stores.state_table.create_run(first_row(record))
    stores.state_table.run_index.add(row)
    # Further rounds are refused if what they read has been deleted, if early stopping has ended the run, if the run
    # is not private although the task's data have got a privacy budget since, or if it lacks masks that are due.
    if not _is_complete(row, run_input.rounds):
        check_not_deleted(stores, record, row.rounds_done + 1)
        check_patience_left(stores.runs, record, row)
        check_unconverged(stores.runs, record, row)
        require_privacy(stores, record.input)
        check_resumed_masks(record, given)
    row = stores.state_table.change_run(
        run_id, lambda row: _take_over_run(request.execution_arn, run_input.rounds, row, clock())
    )
    if row.status == "SUCCEEDED" or not can_afford_round(stores, record, row.rounds_done):
        # The run is complete, or its `budget_dollars` do not cover another round. Only this copy of the row is changed,
        # so that the position has no more rounds.
        row = row.model_copy(update={"rounds": row.rounds_done})
    return find_run_position(stores, record, row, clock())


def _parse_run_input(raw_input: Any) -> RunInput:
    """Parse the run's input.

    If its only errors are unknown fields, the message adds that the deployment may be out of date.
    """
    try:
        # `stored` checks only the format, because the run may exist already. `check_run` applies the rules to a new
        # one.
        return parse_input(raw_input, stored=True)
    except InvalidRunInput as error:
        cause = error.__cause__
        if isinstance(cause, ValidationError) and all(
            # `PLACEHOLDER` is the field that the Step Functions console proposes, which no release knows.
            problem["type"] == "extra_forbidden" and problem["loc"] != (PLACEHOLDER,)
            for problem in cause.errors()
        ):
            remedy = "if a newer version of Edgetrain has it, run `edgetrain up` or `cdk deploy` again"
            raise InvalidRunInput(f"{error}; {remedy}") from cause
        raise


def _continue_after_hand_over(stores: RoundStores, raw_input: Mapping[str, Any], now: float) -> RunPosition:
    """Return the position of a handed-over run.

    The row is not changed: the execution that has handed the run over remains its owner, and that execution's status is
    the run's status.
    """
    try:
        part = ContinuedRun.model_validate(raw_input)
    except ValidationError as error:
        raise InvalidRunInput(
            f"the input has {STARTED_BY}: expected a run_id and the ARN of the execution that runs it, and nothing else"
        ) from error
    row = stores.state_table.run(part.run_id)
    if row.status != "SUCCEEDED" and row.execution_arn != part.started_by:
        raise RunTakenOver(
            f"run {part.run_id!r} was taken over by execution {row.execution_arn} from {part.started_by}"
        )
    return find_run_position(stores, read_run_record(stores.runs, part.run_id), row, now)


def _build_run_record(
    stores: RoundStores, execution_arn: str, checked: CheckedRun, run_id: str, now: float
) -> RunRecord:
    """Return the record of a new run: its checked input, and everything else that stays fixed for all its rounds."""
    run_input = checked.input.model_copy(update={"run_id": run_id})
    index = checked.index
    spec = checked.spec
    client = checked.client
    weights = checked.first_weights
    # SCAFFOLD, and perhaps a user's own strategy, needs the fraction of all examples that took part in a round.
    needs_total_examples = (
        run_input.strategy.name in ("scaffold", CUSTOM_STRATEGY) and run_input.strategy.weighting == "examples"
    )
    # If the cloud measures the model, devices are not asked for metrics by default. It cannot without an imported test
    # set, and it runs no trainer. `compared_at` is set if the version is judged elsewhere for its promotion.
    cloud_measures = bool(index.test_examples) and spec.trainer is None and checked.compared_at is None
    total_examples = None
    # With `counts_own_data`, only the trainer's results reveal a client's number of examples.
    if needs_total_examples and not spec.counts_own_data:
        total_examples = sum(member.num_examples for member in index.clients)
    client_means = () if spec.trainer is None else _list_averaged_metrics(checked, is_simulated=stores.is_simulated)
    base_result = None
    # A run without rounds compares its result with the one that its version was published with. With other thresholds,
    # the two would not be comparable.
    if run_input.is_evaluation and checked.base and run_input.thresholds is None:
        base_result = read_published_result(checked.base, is_imported=not (run_input.devices or run_input.sites))
    # Without a validation set, half of the test set chooses the best round, and the other half gives the metrics.
    divides_test_set = run_input.keep == "best" and index.validation is None
    record = RunRecord(
        format=2,
        run_id=run_id,
        task=run_input.task,
        input=run_input,
        client=client,
        dataset_id=index.dataset_id,
        index_key=keys.dataset_index(run_input.task, index.dataset_id),
        program_id=checked.program.program_id,
        initial_sha256=weights.sha256,
        carried=checked.carried,
        measured_as=checked.measured_as,
        thresholds=checked.thresholds,
        execution_arn=execution_arn,
        created_at=datetime.fromtimestamp(now, UTC).isoformat(timespec="milliseconds"),
        code_version=__version__,
        clients=len(index.clients),
        examples=total_examples,
        # Secure aggregation makes its masks with the keys of the other sites (`peers`), or else of the mask keeper.
        masks=choose_run_masks(run_input, checked.peers or checked.keeper),
        # The noise that the mask keeper adds in a private run depends on the model's size.
        parameters=spec.parameters if run_input.secure_aggregation and run_input.privacy is not None else None,
        defaults=checked.defaults,
        trainer=None if spec.trainer is None else spec.trainer.code,
        learner=spec.learner,
        min_group=0 if spec.learner is None else limits.MIN_GROUP,
        trainer_settings=spec.select_trainer_settings(client),
        client_means=client_means,
        program_features=list_program_features(spec),
        origins=checked.origins,
        count_sensitivity=COUNT_SENSITIVITY,
        counts_device_rounds=True,
        example_uses=checked.example_uses,
        site_needs=checked.site_needs,
        masks_note=checked.masks_note,
        devices_report=run_input.asks_devices(cloud_measures=cloud_measures),
        compared_at=checked.compared_at,
        base_result=base_result,
        known_tests=f"{checked.known_tests:x}" if checked.known_tests else None,
        divides_test_set=divides_test_set,
        divides_test_clients=divides_test_set and bool(index.test_row_clients),
    )
    may_go_back = run_input.keep is None and not run_input.is_evaluation and record.allows_going_back
    return record.model_copy(update={"may_go_back": may_go_back})


def _list_averaged_metrics(checked: CheckedRun, *, is_simulated: bool) -> tuple[str, ...]:
    """Return the names of the trainer's metrics that the run measures at each client, and then averages."""
    spec = checked.spec
    # In a deployment only clients run a trainer, so all metrics of its `evaluate` are means.
    if not is_simulated:
        return spec.evaluated
    if checked.origins is not None and checked.origins.metrics != "public":
        # A private run without a public test set measures only the first metric, as a noisy mean over clients.
        return spec.metrics[:1]
    # A simulation measures on one common test set, unless the trainer reads each client's files itself and no public
    # test set exists.
    return spec.evaluated if spec.reads_own_data and not has_public_test(checked.index) else ()


def _put_initial_model(stores: RoundStores, record: RunRecord, initial_model: bytes | None) -> None:
    """Store the model of round 0, unless it exists. `initial_model` is its file, if this attempt has built it."""
    key = keys.global_model(record.run_id, 0)
    source = locate_first_weights(record)
    if stores.runs.find(key) is not None:
        return
    if (body := initial_model or _make_initial_model(stores, record)) is None:
        copy_verified(stores.models, source, record.initial_sha256, stores.runs, key)
    elif hashlib.sha256(body).hexdigest() != record.initial_sha256:
        raise DataInvalid(f"{source} has changed: expected initial weights with the SHA-256 {record.initial_sha256}")
    else:
        stores.runs.put_once(key, body)


def locate_first_weights(record: RunRecord) -> str:
    """Return the key of the base version's weights, of those of `initial_seed`, or of the program's own."""
    if record.input.base_version is not None:
        return keys.model_file(record.task, record.input.base_version, keys.WEIGHTS_FILE)
    if record.input.initial_seed is not None:
        return keys.seeded_weights(record.task, record.program_id, record.input.initial_seed)
    return keys.program_file(record.task, record.program_id, keys.WEIGHTS_FILE)


def _make_initial_model(stores: RoundStores, record: RunRecord, sha256: str | None = None) -> bytes | None:
    """Build the model of round 0, or return None if it is a plain copy of the first weights.

    It has to be built if the strategy adds auxiliary tensors, or if weights are *carried* over from a version of a task
    that has changed since (ADR 65). `sha256` is the checksum of the first weights, if it is known.
    """
    # `measured_as` says how a run without rounds measures a version whose task has changed. With "export" it runs the
    # version's own model file, so no weights need adapting.
    measured = None if record.measured_as is None else record.measured_as.model
    is_carried = bool(record.carried) or measured == "carried"
    if measured == "export" or not (is_carried or record.client.auxiliary_groups):
        return None
    # Imported here, so that other runs start without NumPy.
    from edgetrain.federated.auxiliary_tensors import make_first_global_model
    from edgetrain.server.state.base_weights import make_carried_weights

    if is_carried and record.input.base_version is not None:
        body = make_carried_weights(
            stores.models,
            record.task,
            record.input.base_version,
            record.program_id,
            # Weights that only measure the old version must never predict a class that was added since.
            only_old=record.input.is_evaluation,
        )
    else:
        source = locate_first_weights(record)
        body = stores.models.get(source) if sha256 is None else read_verified(stores.models, source, sha256)
    return (
        make_first_global_model(body, read_exchanged_spec(stores, record)) if record.client.auxiliary_groups else body
    )


def _take_over_run(execution_arn: str, rounds: int, row: RunRow, now: float) -> RunRow:
    """Return the run's row with this execution as its owner, and with at least `rounds` rounds to do.

    A completed run stays unchanged, unless it gets more rounds. It also stays unchanged if this execution has already
    recorded its end, or lost the run to another execution: then this is a late or repeated request, and nothing would
    record the run's end again.
    """
    refuse_deleted_run(row, "resumed")
    if _is_complete(row, rounds) or execution_arn in (row.execution_arn, *row.earlier_executions):
        return row
    # The executions of a run are numbered by their names, from 1. Any other name gives 0, and may always take over.
    number = parse_execution_number(row.run_id, execution_arn)
    owner_number = parse_execution_number(row.run_id, row.execution_arn)
    if 0 < number < owner_number:
        # This execution was stopped during this step, and the later one that resumed the run was quicker.
        return row
    row = row.model_copy(update={"rounds": max(rounds, row.rounds), "resumed_at": (*row.resumed_at, now)})
    taken_over = {"status": "RUNNING", "execution_arn": execution_arn, "error": None, "cause": None}
    return row.model_copy(update={**taken_over, "earlier_executions": (*row.earlier_executions, row.execution_arn)})


def _is_complete(row: RunRow, rounds: int) -> bool:
    """Return whether the run has succeeded with at least this many rounds."""
    return row.status == "SUCCEEDED" and rounds <= row.rounds
