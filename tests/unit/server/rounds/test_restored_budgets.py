"""After a restore, private runs wait until somebody confirms what was spent."""

from datetime import UTC, datetime, timedelta

import pytest

from edgetrain.contracts import PrivacyBudget, RoundRequest, RunShare
from edgetrain.errors import InvalidRunInput, PrivacyBudgetSpent, SpendingUnconfirmed
from edgetrain.federated.privacy.accounting import compute_epsilon
from edgetrain.runs.privacy.budgets import read_privacy, set_budget, set_lost_epsilon
from edgetrain.server.rounds.reserve_privacy import reserve_privacy
from edgetrain.server.state.budget_copies import change_budget, mark_restore
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.validation.plan import check_plan
from edgetrain.simulation.federation import wrap_as_federation
from tests.helpers.rounds.federation import Federation

#: Four such rounds have epsilon 1.99, and eight 2.94.
GIVEN = {"rounds": 4, "clients_per_round": 10, "privacy": {"clip_norm": 1, "noise_multiplier": 4}}
NOW = datetime(2026, 3, 2, tzinfo=UTC)


def spend(world: Federation, run_id: str, rounds: range = range(1, 5)) -> None:
    world.start(run_id, **GIVEN)
    for number in rounds:
        reserve_privacy(world.stores, RoundRequest(run_id=run_id, round=number))


def restore_row(world: Federation, row: PrivacyBudget) -> None:
    world.state_table.change_privacy_budget("toy", lambda _: row)


@pytest.mark.parametrize("kept_rounds", [0, 2])
def test_a_table_from_an_earlier_time_is_noticed_and_forgets_nothing(federation, kept_rounds):
    deployed = wrap_as_federation(federation.stores)
    set_budget(deployed, "toy", 2.5, None)
    spend(federation, "first", range(1, kept_rounds + 1))
    backup = federation.state_table.privacy_budget("toy")
    spend(federation, "first", range(kept_rounds + 1, 5))
    assert read_privacy(deployed, "toy").proposed_lost_epsilon is None

    restore_row(federation, backup)
    set_budget(deployed, "toy", 2.4, None)  # another change is no confirmation
    with pytest.raises(SpendingUnconfirmed, match=r"epsilon 1\.99.*`edgetrain privacy budget toy --lost-epsilon 0`"):
        spend(federation, "second")
    with pytest.raises(SpendingUnconfirmed):
        check_plan(StoredContext(federation.stores, None), {"task": "toy", **GIVEN})

    confirmed = set_lost_epsilon(deployed, "toy", 0)
    assert (confirmed.epsilon, confirmed.proposed_lost_epsilon) == (pytest.approx(1.99, abs=0.01), None)
    assert confirmed.confirmed_at is not None
    with pytest.raises(PrivacyBudgetSpent, match=r"epsilon 2\.94"):
        spend(federation, "second")


def test_a_limit_that_the_table_has_lost_still_refuses_runs_without_privacy(federation):
    set_budget(wrap_as_federation(federation.stores), "toy", 2.5, None)
    restore_row(federation, PrivacyBudget(task="toy"))
    with pytest.raises(InvalidRunInput, match="have a privacy budget"):
        federation.start("plain")


def test_the_proposal_covers_the_rounds_of_devices_that_the_table_has_lost(federation):
    share = RunShare(run_id="lost", rounds=4, noise_multiplier=4, sampling_probability=1, clients="devices")
    whole = change_budget(federation.stores, "toy", lambda budget: budget.including(share))
    restore_row(federation, PrivacyBudget(task="toy"))
    shown = read_privacy(wrap_as_federation(federation.stores), "toy")
    assert shown.epsilon == 0
    assert 0 <= shown.proposed_lost_epsilon - compute_epsilon(whole, whole.delta) < 0.01


def test_each_restore_of_a_whole_deployment_needs_its_own_confirmation(federation):
    deployed = wrap_as_federation(federation.stores)
    for number, run_id in enumerate(("first", "second")):
        mark_restore(federation.stores.models, NOW + timedelta(days=number))
        with pytest.raises(SpendingUnconfirmed, match=f"--lost-epsilon {3 * number}`"):
            spend(federation, run_id)
        set_lost_epsilon(deployed, "toy", 3)
        spend(federation, run_id)
    assert read_privacy(deployed, "toy").epsilon == pytest.approx(3 + 2.94, abs=0.01)
