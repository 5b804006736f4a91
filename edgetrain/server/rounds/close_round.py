"""CloseRound: combine the tiles' partial sums into the next global model.

This step follows SealRound, which has fixed the list of updates, and AggregateTile, which has added each tile's updates
into a *partial sum*. It adds the partial sums, removes the masks of secure aggregation, and adds a private run's noise.
It passes the total to the strategy, or to the task's learner, and stores the resulting model for EvaluateModel.
`lambdas/federated/close_round/` calls it in a deployment, and `run_loop.py` without Step Functions.

The round's record, `closed.json`, lists what the model was made from. It has the SHA-256 of the previous round's
record, so the records form a chain that `edgetrain verify` can check (ADR 3). The code in `verification/` rebuilds that
record's fields with the public functions here.

Finally, the step notes in the *registry* whether each *remote* client's update has counted. Remote clients are devices,
browsers and sites. The registry is their `CheckIn` rows in the state table, one for each client and task.

The `Cohort` record has the round's terms, such as its global model (`base`) and its number format. An update's *weight*
is 1 or its number of examples, depending on the strategy. The *strategy's state* is the arrays that it carries from
round to round, such as a momentum; it is unrelated to the state that clients may keep (`run.client.has_state`).
"""

import math
import time
from collections import defaultdict
from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from datetime import UTC, datetime
from functools import partial
from typing import Any, Protocol

from edgetrain import keys, limits
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import (
    CheckIn,
    ClosedRound,
    Cohort,
    CountedUpdate,
    CountedUpdates,
    ModelPointer,
    Receipt,
    Refusal,
    RoundRequest,
    RunRecord,
    SealedRound,
    StatePointer,
    TaskSpec,
    TileResult,
    UpdateEntry,
)
from edgetrain.contracts.rounds import is_remote
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.federated.headers import ByteSource
from edgetrain.federated.learners.next_model import make_learned_model
from edgetrain.federated.next_model import make_next_model
from edgetrain.federated.scaling.next_model import in_standardised_units
from edgetrain.federated.schedules import get_server_rate
from edgetrain.federated.strategies import get_strategy, state_names
from edgetrain.server.rounds.masked_rounds import fetch_mask_sum, unmask_partial_sums
from edgetrain.server.rounds.participants import PARTICIPANTS_BY_KIND, get_awaited_participants
from edgetrain.server.rounds.private_round import (
    OpenSeedStore,
    build_noise_sources,
    choose_sum_divisor,
    compute_spent_privacy,
    read_round_secret,
)
from edgetrain.server.rounds.shared import Clock, RoundStores, read_spec, require_group, require_quorum
from edgetrain.server.rounds.training_counts import has_training_counts, record_training_counts
from edgetrain.server.state.change_effects import change_and_record, compare_check_ins
from edgetrain.server.state.run_history import last_updates, read_run_record
from edgetrain.server.state.strategy_code import read_strategy_code
from edgetrain.storage.base import ObjectWriter, open_verified, read_digested, read_record, write_record

#: How many registry rows are updated concurrently.
REQUESTS_AT_ONCE = 16


def close_round(
    stores: RoundStores, request: RoundRequest, *, clock: Clock = time.time, seeds: OpenSeedStore | None = None
) -> dict[str, int]:
    """Write the next global model, the strategy's state and the round's record, once.

    Returns how many updates and examples the model is made from, and how many updates were refused.
    `seeds` opens the store with a private run's noise secret; by default the secret is read from `stores.runs`.

    Raises:
        QuorumNotReached: fewer than `min_clients` updates remain after the tiles' refusals, or a learner's have too few
            examples.
        DataInvalid: the checksum of the current global model or of the strategy's state differs from the record.
        StrategyInvalid: the run's own strategy fails.
    """
    key = keys.closed_round(request.run_id, request.round)
    try:
        closed = read_record(stores.runs, key, ClosedRound)
    except ObjectNotFound:
        closed = write_record(stores.runs, key, _compute_closed_round(stores, seeds, request, clock))
        stores.measures.add("CloseRoundUpdates", len(closed.updates))
        stores.measures.add("CloseRoundExamples", closed.examples)
        for refusal in closed.refused:
            stores.measures.add("CloseRoundRefused", reason=refusal.error)
    # This also runs if the record existed, because the earlier attempt may have ended right after writing it.
    _record_device_outcomes(stores, request.run_id, closed)
    return {"updates": len(closed.updates), "examples": closed.examples, "refused": len(closed.refused)}


def _compute_closed_round(
    stores: RoundStores, seeds: OpenSeedStore | None, request: RoundRequest, clock: Clock
) -> ClosedRound:
    """Check the quorum, write the next global model and the strategy's state, and return the round's record."""
    run, run_sha256 = read_digested(stores.runs, keys.run_record(request.run_id), RunRecord)
    cohort, cohort_sha256 = read_digested(stores.runs, keys.cohort(run.run_id, request.round), Cohort)
    sealed, sealed_sha256 = read_digested(stores.runs, keys.sealed_round(run.run_id, request.round), SealedRound)
    previous_round = None
    # The chain begins at the run's record, which the first round names in place of a previous round.
    previous_sha256 = run_sha256
    if request.round > 1:
        previous_round, previous_sha256 = read_digested(
            stores.runs, keys.closed_round(run.run_id, request.round - 1), ClosedRound
        )
    results = [
        read_record(stores.runs, keys.tile_result(run.run_id, request.round, tile.index), TileResult)
        for tile in sealed.tiles
    ]
    accepted, refused = list_accepted_and_refused(sealed, results)
    # SealRound has checked the quorum, but the tiles may have refused more updates since.
    quorum = run.quorum_of(len(cohort.clients), (refusal.error for refusal in refused))
    require_quorum(len(accepted), refused, quorum, request.round)
    require_group(sum(receipt.num_examples for receipt in accepted), run.min_group, request.round)
    spec = read_spec(stores, run.task, run.program_id)
    masks = fetch_mask_sum(stores, run, cohort, sealed, accepted, spec.exchanged(run.client))
    secret = read_round_secret(stores.runs, seeds, cohort)
    next_model, state = _write_next_model(stores, run, cohort, spec, results, accepted, masks, previous_round, secret)
    # A client's stored state is identified by its last update that counted, so the next round needs that list. Devices
    # are left out: theirs is in their registry rows (`_record_device_outcomes`).
    if run.client.has_state:
        this_round = {
            receipt.client: CountedUpdate(round=cohort.round, sha256=receipt.sha256)
            for receipt in accepted
            if PARTICIPANTS_BY_KIND[receipt.kind].are_known_to_run
        }
        clients = last_updates(stores.runs, run, cohort.round - 1) | this_round
        write_record(stores.runs, keys.counted_updates(run.run_id, cohort.round), CountedUpdates(clients=clients))
    return ClosedRound(
        **build_provenance_fields(cohort, accepted, refused),
        next=next_model,
        closed_at=clock(),
        state=state,
        privacy=compute_spent_privacy(run, cohort, results, secret),
        previous_sha256=previous_sha256,
        cohort_sha256=cohort_sha256,
        sealed_sha256=sealed_sha256,
        masks=masks,
        missing_devices=sealed.missing_devices,
    )


class TileOutcome(Protocol):
    """The result of a tile: the clients whose updates were added, and the refusals.

    A stored `TileResult` fits this protocol, and so does a tile that a verification has recomputed.
    """

    @property
    def accepted(self) -> tuple[str, ...]: ...

    @property
    def refused(self) -> tuple[Refusal, ...]: ...


def list_accepted_and_refused(
    sealed: SealedRound, tiles: Iterable[TileOutcome]
) -> tuple[list[Receipt], tuple[Refusal, ...]]:
    """Return the receipts of the updates that the tiles accepted, and the refusals of both the seal and the tiles."""
    results = tuple(tiles)
    summed = {client for result in results for client in result.accepted}
    accepted = [receipt for receipt in sealed.accepted if receipt.client in summed]
    return accepted, (*sealed.refused, *(refusal for result in results for refusal in result.refused))


def build_provenance_fields(
    cohort: Cohort, accepted: Sequence[Receipt], refused: tuple[Refusal, ...]
) -> dict[str, Any]:
    """Return the fields of a round's record that describe what its model was made from."""
    return {
        "round": cohort.round,
        "base": cohort.base,
        "updates": tuple(build_update_entry(receipt) for receipt in accepted),
        "refused": refused,
        "examples": sum(receipt.num_examples for receipt in accepted),
        "train_loss": average_train_loss(accepted),
        "train_metrics": average_train_metrics(accepted),
        "started_at": cohort.started_at,
    }


def _write_next_model(
    stores: RoundStores,
    run: RunRecord,
    cohort: Cohort,
    task: TaskSpec,
    results: Sequence[TileResult],
    accepted: Sequence[Receipt],
    masks: ModelPointer | None,
    last: ClosedRound | None,
    secret: bytes,
) -> tuple[ModelPointer, tuple[StatePointer, ...]]:
    """Write the next global model and the strategy's state, and return the pointers to them.

    Repeating it writes the same bytes, or fails if other bytes are stored.

    Args:
        stores: the step's stores.
        run: the run's record.
        cohort: the round's clients, global model and number format.
        task: the task's spec, without the strategy's auxiliary tensors.
        results: the record of each tile.
        accepted: the receipts of the updates in the sum.
        masks: the mask keeper's sum of masks, if the run has a keeper.
        last: the previous round's record, or None in the first round.
        secret: the secret from which a private round's noise is derived, or empty.
    """
    # `spec` lists all tensors that clients exchange. These are the model's, and any that the strategy adds.
    spec = task.exchanged(run.client)
    # A partial sum has eight bytes for each parameter, which gives its size if the tile's record lacks it.
    partials = [
        stores.runs.open(
            result.key, version_id=result.version_id, size=8 * spec.parameters if result.size is None else result.size
        )
        for result in results
    ]
    code = read_strategy_code(stores.models, run.input.strategy)
    strategy = get_strategy(run.input.strategy, get_server_rate(run, cohort), code)
    # The names of the arrays of the strategy's state. Each is stored as a separate object.
    names = state_names(strategy)
    # The divisor of the sum: the updates' total weight, or in a private round the expected number of clients.
    weight = choose_sum_divisor(cohort, sum(result.weight for result in results))
    with ExitStack() as stack:

        def open_writer(key: str) -> ObjectWriter:
            writer = stores.runs.writer(key)
            # This discards the object after an error, and has no effect after `finish`.
            stack.callback(writer.abort)
            return writer

        model = open_writer(keys.global_model(run.run_id, cohort.round))
        sums = unmask_partial_sums(stores.runs, partials, masks, cohort.number_format)
        base = open_verified(stores.runs, cohort.base.key, cohort.base.sha256)
        # A learner, such as boosted trees, makes the model from the sums. It needs no strategy, and so has no state.
        if run.learner is not None:
            # For some runs of devices or sites, this stores counts that the sums show about the training data.
            record = partial(record_training_counts, stores.runs, run.run_id, cohort.round)
            model.write(
                make_learned_model(run, task, cohort.round, sums, base, record if has_training_counts(run) else None)
            )
            stored_model = model.finish().stored
            return ModelPointer(key=stored_model.key, sha256=stored_model.sha256), ()
        arrays = {name: open_writer(keys.strategy_state(run.run_id, cohort.round, name)) for name in names}
        # If the run standardises its input columns, updates apply to the model in those units, and the result is
        # converted back. Otherwise `start` and `write` are simply `base` and `model.write`.
        with in_standardised_units(run, task, cohort.round, accepted, base, model.write) as (start, write):
            make_next_model(
                [*sums, *build_noise_sources(run, cohort, spec, secret)],
                start,
                spec.weights,
                weight,
                cohort.number_format,
                strategy,
                write,
                state=_open_previous_state(stores, run, last, names),
                write_state={name: array.write for name, array in arrays.items()},
                statistics=spec.statistics,
                # With a robust rule, the tiles' outputs are consecutive ranges of the result, and not sums to add.
                ranges=run.input.strategy.is_robust,
                round_number=cohort.round,
                share=compute_participation_rate(run, weight),
            )
        stored = {name: array.finish().stored for name, array in arrays.items()}
        stored_model = model.finish().stored
    pointers = tuple(
        StatePointer(name=name, key=stored_object.key, sha256=stored_object.sha256)
        for name, stored_object in stored.items()
    )
    return ModelPointer(key=stored_model.key, sha256=stored_model.sha256), pointers


def compute_participation_rate(run: RunRecord, weight: int) -> float | None:
    """Return `weight`, the total weight of a round's updates, as a fraction of the weight of all clients.

    Returns None if the latter is unknown, as for devices when the strategy has no `population`.
    """
    strategy = run.input.strategy
    # `population` is a number of clients, so it is their total weight only if each has the weight 1.
    population = strategy.population if strategy.weighting == "uniform" else None
    total = population or get_awaited_participants(run).compute_total_weight(weight)
    return min(1.0, weight / total) if total else None


def _open_previous_state(
    stores: RoundStores, run: RunRecord, last: ClosedRound | None, names: Sequence[str]
) -> dict[str, ByteSource] | None:
    """Open the verified arrays of the strategy's state after the round `last`, or return None if it has none."""
    if last is None or not names:
        return None
    pointers = {pointer.name: pointer for pointer in last.state}
    if pointers.keys() != set(names):
        record = keys.closed_round(run.run_id, last.round)
        raise DataInvalid(f"{record} names the state {sorted(pointers)}: expected {sorted(names)}")
    return {name: open_verified(stores.runs, pointers[name].key, pointers[name].sha256) for name in names}


def average_train_loss(receipts: Sequence[Receipt]) -> float | None:
    """Return the mean of the clients' own training losses, weighted by examples, or None if no receipt has a loss."""
    return _compute_weighted_mean(
        [(receipt.num_examples, receipt.loss) for receipt in receipts if receipt.loss is not None]
    )


def average_train_metrics(receipts: Sequence[Receipt]) -> dict[str, float | None] | None:
    """Return the mean of each training metric over the clients that sent it, weighted by examples.

    Returns None if no client sent any.
    """
    sent = defaultdict[str, list[tuple[int, float]]](list)
    for receipt in receipts:
        for name, value in (receipt.train_metrics or {}).items():
            sent[name].append((receipt.num_examples, value))
    return {name: _compute_weighted_mean(sent[name]) for name in sorted(sent)} or None


def _compute_weighted_mean(values: Sequence[tuple[int, float]]) -> float | None:
    """Return the weighted mean of pairs of weight and value, or None if there are no pairs."""
    total = sum(count for count, _ in values)
    return math.fsum(count * value for count, value in values) / total if values else None


def build_update_entry(receipt: Receipt) -> UpdateEntry:
    """Return the entry that lists an accepted update in the round's record."""
    return UpdateEntry(
        client=receipt.client,
        key=receipt.key,
        version_id=receipt.version_id,
        sha256=receipt.sha256,
        num_examples=receipt.num_examples,
        kind=receipt.kind,
    )


def _record_device_outcomes(stores: RoundStores, run_id: str, closed: ClosedRound) -> None:
    """Record in the registry row of each device, browser or site whether its update has counted.

    A row's `settled` names the last round that was applied to it, so a retry of this step counts nothing twice. A
    device that sends several invalid updates in a row is suspended.
    """
    # Each remote client -> its refusal, or None if its update has counted.
    outcomes: dict[str, Refusal | None] = {entry.client: None for entry in closed.updates if is_remote(entry.kind)}
    outcomes |= {refusal.client: refusal for refusal in closed.refused if is_remote(refusal.kind)}
    if not outcomes:
        return
    run = read_run_record(stores.runs, run_id)
    round_id = f"{run_id}/{closed.round}"
    # If clients keep state, a row also records the client's last counted update, which identifies that state.
    with_state = closed.updates if run.client.has_state else ()
    updates = {entry.client: {run_id: CountedUpdate(round=closed.round, sha256=entry.sha256)} for entry in with_state}
    closed_at = datetime.fromtimestamp(closed.closed_at, UTC).isoformat(timespec="seconds")

    def remember_run(row: CheckIn) -> CheckIn:
        """Return a device's row with this update added to its counts of recent runs."""
        # A private run does not publish who has taken part.
        if row.kind != "device" or row.settled == round_id or run.input.privacy is not None:
            return row
        is_counted = outcomes[row.client] is None
        return row.with_update(run.run_id, closed_at, is_counted=is_counted, kept_runs=limits.RECENT_DEVICE_RUNS)

    def record_outcome(client: str) -> None:
        if (known := stores.tickets.checked_in(run.task, client)) is not None:
            apply_outcome = partial(
                _apply_round_outcome, round_id, outcomes[client], closed_at, updates.get(client, {})
            )
            # `check_in` passes the stored row to the function, or None if the row has expired since it was read.
            write = partial(stores.tickets.check_in, run.task, client)
            compare = partial(compare_check_ins, run.task, run_id if run.input.privacy is None else None)
            change_and_record(stores.changes, write, lambda row: apply_outcome(remember_run(row or known)), compare)

    map_at_once(record_outcome, outcomes, REQUESTS_AT_ONCE)


def _apply_round_outcome(
    round_id: str, refusal: Refusal | None, at: str, update: dict[str, CountedUpdate], row: CheckIn
) -> CheckIn:
    """Return a remote client's registry row with the outcome of a round applied, unless the row already has it.

    `round_id` is "run_id/round", and `refusal` is None if the update was accepted. `at` becomes the time of suspension
    after too many refusals in a row. `update` has the accepted update by run id, if the run's clients keep state.
    """
    if row.settled == round_id:
        return row
    if refusal is None:
        # This run moves to the end, because only the most recent runs are kept. A late retry of an earlier round
        # must not replace a newer update.
        earlier = [(run_id, last) for run_id, last in row.last_updates.items() if run_id not in update]
        newest = [
            (run_id, max(last, row.last_updates.get(run_id, last), key=lambda one: one.round))
            for run_id, last in update.items()
        ]
        kept = dict([*earlier, *newest][-limits.RUNS_WITH_STATE :])
        return row.model_copy(
            update={"settled": round_id, "counted": row.counted + 1, "refused": 0, "last_updates": kept}
        )
    refused = row.refused + 1
    changed = {"settled": round_id, "refused": refused, "reason": f"{refusal.error}: {refusal.message}"}
    if refused >= limits.REFUSED_IN_ROW and row.set_aside_at is None:
        changed["set_aside_at"] = at
    return row.model_copy(update=changed)
