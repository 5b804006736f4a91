"""SealRound: decide finally which updates count.

Updates can arrive at any time, but the sum must be reproducible. So this step fixes the list of accepted receipts in
the round's *seal*, from which all later steps work. It also divides that list into *tiles*, the parts that
AggregateTile sums in parallel. It checks receipts only; the updates' values are checked when they are summed.

The state machine calls `seal_round` once the clients have trained, or their time is up. The step may run twice, and
then returns the stored seal.

- `stores` has the buckets, the state table, and `measures`, which become CloudWatch metrics.
- A run has one or two *kinds* of clients (`participants/`): Lambda functions, and possibly devices or sites. Each kind
  can `collect` the updates that have arrived, and `close`, after which it accepts no more.
- The `Cohort` lists the imported clients that were drawn for the round, which the functions train.
- The *quorum* is the minimum number of accepted updates. A *refusal* says why a client has no update that counts.
"""

import time
from dataclasses import asdict

from edgetrain import keys, limits
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import (
    Cohort,
    RunRecord,
    SealedReply,
    SealedRound,
    SealRoundRequest,
)
from edgetrain.errors import (
    ObjectNotFound,
)
from edgetrain.federated import invitations, sampling
from edgetrain.federated.batches import choose_concurrency
from edgetrain.federated.fleet.turnout import describe_missing
from edgetrain.server.rounds.mask_seeds import collect_mask_seeds
from edgetrain.server.rounds.participants import list_participants
from edgetrain.server.rounds.participants.base import REQUESTS_AT_ONCE, CollectedUpdates
from edgetrain.server.rounds.shared import Clock, RoundStores, require_quorum
from edgetrain.server.state.run_history import read_run_record
from edgetrain.storage.base import read_record, write_record
from edgetrain.storage.parts import delete_parts


def seal_round(stores: RoundStores, request: SealRoundRequest, *, clock: Clock = time.time) -> SealedReply:
    """Write the accepted list and the plan of tiles, or return the stored ones.

    A round that misses its quorum stays open, so that an execution that resumes the run can train the missing clients
    again.

    Raises:
        QuorumNotReached: fewer than `min_clients` updates can be accepted.
        ColumnsDiffer: the sites read their tables in different orders.
        MasksDiffer: the sites' masks do not cancel.
    """
    key = keys.sealed_round(request.run_id, request.round)
    run = read_run_record(stores.runs, request.run_id)
    try:
        sealed = read_record(stores.runs, key, SealedRound)
    except ObjectNotFound:
        sealed = _close_and_write_seal(stores, run, request, clock())
    # `at_once` is the number of tiles that are summed concurrently. It is the concurrency that the run's clients
    # already use, or what a new account's Lambda quota can spare if that is more, up to the limit of an inline Map.
    in_new_account = choose_concurrency(quota=limits.DEFAULT_MAX_CONCURRENCY)
    at_once = min(max(run.input.max_concurrency, in_new_account), limits.INLINE_MAP_CONCURRENCY)
    tiles = tuple(tile.index for tile in sealed.tiles)
    return SealedReply(run_id=sealed.run_id, round=sealed.round, tiles=tiles, max_concurrency=at_once)


def _close_and_write_seal(stores: RoundStores, run: RunRecord, request: SealRoundRequest, now: float) -> SealedRound:
    """Check the quorum, stop accepting updates, record the refusals, and write and return the round's seal.

    Raises:
        QuorumNotReached: too few updates were accepted. The round then stays open.
    """
    cohort = read_record(stores.runs, keys.cohort(run.run_id, request.round), Cohort)
    kinds = list_participants(run)
    awaited = kinds[-1]  # the sites or devices, if the run has any

    # Look without closing, so that a round that misses its quorum can be resumed.
    before_closing = [kind.collect(stores, cohort, request) for kind in kinds]
    collected = CollectedUpdates.join(before_closing)
    # Later rounds need not wait for devices that have not come. `missing` has those names that may be published.
    missing = awaited.record_missing(stores, before_closing[-1], now)
    # In a private run, the quorum depends on the number of drawn clients, and on the reasons for refusals.
    quorum = run.quorum_of(len(cohort.clients), (refusal.error for refusal in collected.refused))
    # An alarm watches the updates beyond the quorum. If the quorum is the whole cohort, there can be none.
    if quorum < run.input.clients_per_round:
        stores.measures.add("SealRoundSpare", len(collected.accepted) - quorum)
    absence = "; ".join(filter(None, (describe_missing(missing), awaited.describe_absence(before_closing[-1]))))
    require_quorum(len(collected.accepted), collected.refused, quorum, request.round, absence)
    # A kind may also have a separate quorum.
    for kind, of_kind in zip(kinds, before_closing, strict=True):
        kind.require_quorum(of_kind, request.round, missing)

    # From here on, receipts are late. The kinds close in reverse order, so that the functions come last: they seal the
    # round in the state table. The results are reversed again, to keep the order of the updates.
    after_closing = [
        kind.close(stores, cohort, request, of_kind)
        for kind, of_kind in zip(kinds[::-1], before_closing[::-1], strict=True)
    ]
    collected = CollectedUpdates.join(after_closing[::-1])
    if run.input.devices or run.input.sites:
        # Remote clients may upload an update in parts. No update can count from now on, so the remaining parts go.
        delete_parts(stores.runs, keys.update_parts(run.run_id, request.round))
    # With a mask keeper, each update has the encrypted seed of its mask. One whose seed cannot be decrypted is refused,
    # because its mask would spoil the whole sum.
    accepted, without_seeds, seeds = collect_mask_seeds(stores, run, cohort, collected.accepted)
    refused = [*collected.refused, *without_seeds]
    stores.measures.add("SealRoundAccepted", len(accepted))

    # Some refusals are already in the state table, so only the others are written.
    recorded = set(stores.state_table.refusals(run.run_id, request.round, [refusal.client for refusal in refused]))
    new_refusals = [refusal for refusal in refused if refusal not in recorded]
    map_at_once(stores.state_table.put_refusal, new_refusals, REQUESTS_AT_ONCE)
    # A private run does not publish who has taken part.
    unanswered = collected.unanswered if run.input.privacy is None else ()
    # A ticket without an answer is *lost* if it was handed back or its heartbeats have stopped, and otherwise *late*.
    late = tuple(ticket.client for ticket in unanswered if not invitations.is_lost(ticket, now))
    sealed = SealedRound(
        run_id=run.run_id,
        round=request.round,
        accepted=tuple(accepted),
        refused=tuple(refused),
        tiles=sampling.split_into_tiles(len(accepted), run.input.updates_per_tile),
        sealed_at=now,
        tickets=collected.tickets,
        lost=len(unanswered) - len(late),
        late=late,
        missing_devices=missing,
        seeds=seeds,
        sites=collected.outcomes,
        # The deployment's processor architecture and memory sizes are recorded with the round.
        architecture=stores.architecture,
        **({} if stores.memory is None else asdict(stores.memory)),
    )
    return write_record(stores.runs, keys.sealed_round(run.run_id, request.round), sealed)
