"""Track the cost of a run that has a budget, and decide whether it can afford another round."""

from collections.abc import Sequence

from edgetrain import keys
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.contracts import ClosedRound, EvaluatedRound, RoundCost, RunRecord, SealedRound
from edgetrain.contracts.pauses import Pause, skip_pauses
from edgetrain.contracts.rounds import is_remote
from edgetrain.server.history.facts import CountedRound
from edgetrain.server.reports import prices
from edgetrain.server.reports.costs import dollars_of_round
from edgetrain.server.rounds.shared import RoundStores, read_exchanged_spec
from edgetrain.storage.base import read_record


def compute_running_cost(
    stores: RoundStores, run: RunRecord, closed: ClosedRound, evaluated_at: float, pauses: Sequence[Pause] = ()
) -> RoundCost:
    """Return the cost of the round whose model was just evaluated, and the run's total so far."""
    sealed = read_record(stores.runs, keys.sealed_round(run.run_id, closed.round), SealedRound)
    accepted = {entry.client for entry in closed.updates}
    work = CountedRound(
        clients=len(closed.updates) + len(closed.refused),
        accepted=len(closed.updates),
        refused=closed.refused,
        tiles=len(sealed.tiles),
        state_arrays=len(closed.state),
        # Devices and sites train on their own hardware, which costs the operator nothing.
        client_seconds=sum(
            one.seconds or 0.0 for one in sealed.accepted if one.client in accepted and not is_remote(one.kind)
        ),
        update_bytes=None,
        started_at=skip_pauses(closed.started_at, pauses),
        sealed_at=skip_pauses(sealed.sealed_at, pauses),
        closed_at=skip_pauses(closed.closed_at, pauses),
        evaluated_at=evaluated_at,
        # The number of accepted clients that also measure the model.
        tallies=sum(receipt.can_measure for receipt in sealed.accepted),
        architecture=sealed.architecture,
        memory=FunctionMemory(sealed.client_mb, sealed.server_mb),
    )
    spent_before = 0.0
    if closed.round > 1:
        last = read_record(stores.runs, keys.evaluated_round(run.run_id, closed.round - 1), EvaluatedRound)
        spent_before = 0.0 if last.cost is None else last.cost.run_dollars
    dollars = dollars_of_round(work, run.input, read_exchanged_spec(stores, run).model_bytes)
    return RoundCost(
        round_dollars=dollars,
        run_dollars=spent_before + dollars,
        architecture=sealed.architecture,
        client_mb=sealed.client_mb,
        server_mb=sealed.server_mb,
    )


def can_afford_round(stores: RoundStores, run: RunRecord, rounds_done: int) -> bool:
    """Return whether the next round fits into the run's budget with the functions that are deployed now.

    If a deployment has made them more expensive, the last round's cost is assumed to rise as much as the price
    of any of them.
    """
    if run.input.budget_dollars is None or not rounds_done:
        return True
    last = read_record(stores.runs, keys.evaluated_round(run.run_id, rounds_done), EvaluatedRound).cost
    if last is None:
        return True
    memory = stores.memory or FunctionMemory()
    price = prices.LAMBDA_GB_SECOND_ON
    memory_factor = max(1.0, memory.client_mb / last.client_mb, memory.server_mb / last.server_mb)
    factor = memory_factor * price[stores.architecture].dollars / price[last.architecture].dollars
    # Functions that have become cheaper do not lower the estimate.
    return last.leaves_room_in(run.input.budget_dollars, max(1.0, factor))
