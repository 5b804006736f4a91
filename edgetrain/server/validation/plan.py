"""Check a run without starting it, and compute how much of a privacy budget it would take.

A *plan* says in advance whether a run would be accepted. `runs/planning.py` and the API's route for the console
(`plan_run.py`) call `check_plan`, and add the estimates of time and cost. ReservePrivacy also uses `share_of_run`.

A run's input has two kinds of differential privacy: `privacy` protects whole clients, and `example_privacy` single
examples, by DP-SGD. A run's *share* is its use of the clients' data: its rounds, noise and sampling. Its *origins* say
whether its task and its metrics come from public values or have noise, and which earlier uses its model depends on.
"""

from dataclasses import dataclass, replace
from typing import Any, Final

from edgetrain.contracts import (
    RunInput,
    RunOrigins,
    RunShare,
)
from edgetrain.contracts.estimates import ExamplePrivacyPlan, PrivacyPlan
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.privacy.accounting import plan_share
from edgetrain.federated.privacy.budgets import charge_run
from edgetrain.federated.privacy.example_origins import check_example_epsilon
from edgetrain.federated.privacy.origins import count_measured_clients
from edgetrain.federated.privacy.planning import make_privacy_plan, plan_example_privacy
from edgetrain.server.validation.context import RunContext
from edgetrain.server.validation.default_masks import check_resumed_masks
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.resuming import check_resumable
from edgetrain.server.validation.run import CheckedRun, check_run

#: The id of a planned run whose input has none.
PLANNED: Final = "planned"


@dataclass(frozen=True)
class PlannedRun:
    """A run that may start, and its privacy loss for clients and for examples. A kind that it lacks is None."""

    run: CheckedRun
    privacy: PrivacyPlan | None
    example_privacy: ExamplePrivacyPlan | None


def check_plan(context: RunContext, given: Any) -> PlannedRun:
    """Make every check that a run meets before a client trains, and compute its privacy loss. Nothing is written.

    A real run meets these checks in two states: StartRun, and ReservePrivacy, which has the privacy accounting.

    `context` supplies all facts about the deployment, and `given` is the run's input as JSON.

    Raises:
        PermanentError: see `check_run`, `check_resumable` and `share_of_run`.
        PrivacyBudgetSpent: the data's budget has no room for the run.
    """
    parsed = parse_input(given)
    run_id = parsed.run_id
    # An id that exists already means that the run is resumed, possibly with more rounds than it began with.
    if run_id is not None and (stored := context.stored_run(run_id)) is not None:
        check_example_epsilon(stored, check_resumable(stored, given).rounds)
        check_resumed_masks(stored, parsed)
    run = check_run(context, given)
    # This adds a note if the run would have to wait for sleeping devices.
    run = replace(run, notes=(*run.notes, *context.describe_sleep(run.input)))
    wanted = run.input
    privacy = None
    examples = None
    # Only a run with `privacy` has `origins`.
    if run.origins is not None:
        imported = len(run.index.clients)
        share = share_of_run(run_id or PLANNED, wanted, imported, run.origins)
        budget = context.budget(wanted.task)
        context.require_confirmed(budget)
        if budget.epsilon is not None:
            # The result is dropped: the call only raises if the budget has no room.
            charge_run(budget, share, *context.charges(budget))
        # `measured` is the number of clients that measure a metric with noise, which also takes from the budget.
        measured = count_measured_clients(run.origins, imported)
        # The third argument is the number of clients: the sites, or else the imported clients, or else a round's
        # devices.
        privacy = make_privacy_plan(
            wanted, share, len(wanted.sites) or imported or wanted.devices, run.origins.earlier, measured
        )
    if wanted.example_privacy is not None and run.example_uses is not None:
        examples = plan_example_privacy(run.client, wanted.rounds, run.example_uses, wanted.example_privacy.delta)
    return PlannedRun(run, privacy, examples)


def share_of_run(run_id: str, run_input: RunInput, clients: int, origins: RunOrigins | None) -> RunShare:
    """Return the share of a private run: what all its rounds use of the data. `clients` counts the imported clients.

    Raises:
        InvalidRunInput: no amount of noise gives the run its epsilon.
    """
    try:
        return plan_share(run_id, run_input, clients, count_measured_clients(origins, clients))
    except ValueError as error:
        # The error's text begins with the name of a field of `privacy`.
        raise InvalidRunInput(f"privacy.{error}; expected a larger one, or fewer rounds") from error
