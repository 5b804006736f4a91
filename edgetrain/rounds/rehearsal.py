"""Make the checks of StartRun and ReservePrivacy for a run that has not started. Nothing is written, and the mask keeper is not asked."""

from typing import Any, Final

from edgetrain import keys
from edgetrain.contracts import RunRecord
from edgetrain.contracts.estimates import Rehearsed
from edgetrain.federated.input_checks import check_resumable, parse_input
from edgetrain.federated.privacy.accounting import planned_share
from edgetrain.federated.privacy.budgets import with_run
from edgetrain.federated.privacy.origins import measured_clients
from edgetrain.federated.privacy.planning import plan_example_privacy, plan_privacy
from edgetrain.rounds.mask_seeds import check_maskable
from edgetrain.rounds.shared import RoundStores
from edgetrain.rounds.start_run import new_record
from edgetrain.stores.base import find_record
from edgetrain.stores.privacy_budgets import Describe, charged_devices, running_runs
from edgetrain.stores.trained_tasks import check_trained

#: The id of a run whose input has none.
PLANNED: Final = "planned"


def rehearse(stores: RoundStores, describe: Describe, given: dict[str, Any]) -> Rehearsed:
    """Check a new run's input.

    Raises:
        PermanentError: the run would be refused with this error (see `start_run` and `reserve_privacy`).
    """
    wanted = parse_input(given)
    check_trained(stores.models, wanted.task)
    if wanted.run_id and (earlier := find_record(stores.runs, keys.run_record(wanted.run_id), RunRecord)) is not None:
        check_resumable(f"run {wanted.run_id!r}", earlier.input, wanted.fitted_to(earlier.clients, earlier.defaults))
    run = new_record(stores, "", wanted, wanted.run_id or PLANNED, 0, check_maskable)
    privacy = examples = None
    if run.input.privacy is not None:
        privacy = plan_privacy(run.input, len(run.input.sites) or run.clients or 0, run.origins)
        _check_budget(stores, describe, run)
    if run.input.example_privacy is not None and run.example_uses is not None:
        examples = plan_example_privacy(run.client, run.input.rounds, run.example_uses, run.input.example_privacy.delta)
    return Rehearsed(input=run.input, privacy=privacy, example_privacy=examples)


def _check_budget(stores: RoundStores, describe: Describe, run: RunRecord) -> None:
    budget, clients = stores.ledger.privacy_budget(run.task), run.clients or 0
    if budget.epsilon is not None:
        share = planned_share(run.run_id, run.input, clients, measured_clients(run.origins, clients))
        with_run(budget, share, charged_devices(stores.tickets, budget), running_runs(stores.ledger, budget, describe))
