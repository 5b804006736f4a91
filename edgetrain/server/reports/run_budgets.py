"""Estimate a run's cost without timing it, and refuse a budget that does not pay for one run.

The checks are made where a user asks for a run or a schedule. StartRun does not repeat them, because a schedule's
*attempt*, which is its run at one due time, gets only what is left of the month's budget.
"""

from edgetrain.contracts import RunInput
from edgetrain.contracts.assessment import TestedBy
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.server.history.facts import CountedRound
from edgetrain.server.reports.costs import dollars_of_round, lines_of
from edgetrain.server.reports.numbers import dollars
from edgetrain.server.state.schedules import get_epsilon
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.places import FindSite, choose_place, make_evaluation_input
from edgetrain.server.validation.run import CheckedRun


def estimate_round(run: RunInput, model_bytes: int = 0, *, seconds: float = 1) -> float:
    """Return the dollars of a round with as many updates as the run allows, for a model of `model_bytes`.

    No durations are known yet. It assumes `seconds` for each client that a Lambda function trains (`run.functions` of
    them), for the aggregation, and for the evaluation.
    """
    clients = run.most_updates
    counted = CountedRound(
        clients=clients,
        accepted=clients,
        # This is a division that rounds up.
        tiles=-(-clients // run.updates_per_tile),
        # The estimate leaves out any stored state of the strategy.
        state_arrays=0,
        client_seconds=run.functions * seconds,
        update_bytes=None,
        started_at=0,
        sealed_at=0,
        closed_at=seconds,
        evaluated_at=2 * seconds,
        # Each device is assumed to send its test results, too.
        tallies=run.devices,
    )
    return dollars_of_round(counted, run, model_bytes)


def estimate_overhead(run: RunInput) -> float:
    """Return the dollars of a run's beginning and end: the lines of its bill if it has no rounds."""
    return sum(line.dollars for line in lines_of([], run, 0))


def estimate_evaluation(run: RunInput) -> float:
    """Return the dollars of a run without rounds, which only measures a version. It is counted like a single round.

    Unless the run sets `clients_per_round` itself, one client is assumed for the work in the cloud.
    """
    run = run.fitted_to(1)
    return estimate_overhead(run) + estimate_round(run)


def estimate_fixed_part(run: RunInput, place: TestedBy | None) -> float:
    """Return the dollars of an attempt besides its rounds. `place` is where it compares versions, if it can."""
    if place is None:
        return estimate_overhead(run)
    # The comparison measures the new version and the live one. Any version's number will do for the price.
    return estimate_overhead(run) + 2 * estimate_evaluation(parse_input(make_evaluation_input(run, place, 1)))


def check_run_budget(run: RunInput, planned: float | None = None, model_bytes: int = 0) -> None:
    """Raise `InvalidRunInput` if a new run's budget is below its estimate.

    `planned` is the cost of all rounds in its plan. Without one, only the requests count, which is too little.
    """
    if run.budget_dollars is None or run.is_evaluation:
        return
    if planned is None:
        planned = run.rounds * estimate_round(run, model_bytes, seconds=0)
    rounds = _count_certain_rounds(run)
    if run.budget_dollars < (needed := planned * rounds / run.rounds):
        raise InvalidRunInput(
            f"the budget is {_format(run.budget_dollars, needed)}, but {_name(rounds)} is estimated at "
            f"{_format(needed, run.budget_dollars)}: raise the budget, or train with fewer rounds or clients"
        )


def check_unplanned_budget(given: RunInput) -> None:
    """Check a run's budget as far as its own input shows. What the task's defaults would decide counts as one."""
    run = given.fitted_to(1)
    check_run_budget(run if "rounds" in given.model_fields_set else run.model_copy(update={"rounds": 1}))


def check_schedule_budget(monthly_dollars: float, find_site: FindSite, checked: CheckedRun) -> None:
    """Raise `UsageError` if a month's budget is below one attempt's estimate. Also check the budget of its runs."""
    run = checked.input
    check_run_budget(run, model_bytes=checked.spec.model_bytes)
    if run.is_evaluation:
        needed = estimate_evaluation(run)
    else:
        # A private attempt starts only with the money for all its rounds.
        rounds = run.rounds if get_epsilon(run) else _count_certain_rounds(run)
        needed = estimate_fixed_part(run, choose_place(run, checked.index, checked.spec, find_site))
        needed += rounds * estimate_round(run, checked.spec.model_bytes)
    if monthly_dollars < needed:
        raise UsageError(
            f"the budget is {_format(monthly_dollars, needed)} a month, but one attempt is estimated at "
            f"{_format(needed, monthly_dollars)}: raise the budget, or use fewer rounds or clients"
        )


def _count_certain_rounds(run: RunInput) -> int:
    """Return the rounds that a budget has to pay for. With a target or patience, `rounds` is only a limit."""
    return run.rounds if run.target is None and run.patience is None else 1


def _name(rounds: int) -> str:
    return "one round" if rounds == 1 else f"a run of {rounds:,} rounds"


def _format(amount: float, other: float) -> str:
    """Format dollars, with more digits if they would look like the `other` amount."""
    return dollars(amount) if dollars(amount) != dollars(other) else f"${amount:.8f}".rstrip("0").rstrip(".")
