"""The index of private rounds gives the epsilon of all check-ins, or a larger one, and never a smaller one."""

from random import Random

import pytest

from edgetrain import limits
from edgetrain.aws.row_keys import DYNAMO_PRIVACY
from edgetrain.contracts import Availability, CheckIn, PrivacyBudget, RunShare
from edgetrain.contracts.tickets import RoundsTaken
from edgetrain.errors import TransientError
from edgetrain.federated.privacy.budgets import list_charged_uses
from edgetrain.migrations.deployment.running import retire
from edgetrain.server.state.fleet import private_rounds
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.privacy_budgets import charged_devices
from edgetrain.storage.rows import TableRows
from tests.helpers.fakes.devices import Deployment
from tests.helpers.fakes.migration import migrate

NOISE = {"a": 1.0, "b": 2.0, "c": 0.7, "d": 3.0}
SHARES = [
    RunShare(run_id=run, rounds=20, noise_multiplier=noise, sampling_probability=1, clients="devices")
    for run, noise in NOISE.items()
]
BUDGET = PrivacyBudget(task="toy", runs=tuple(SHARES))


@pytest.fixture
def table():
    return Deployment().table


@pytest.fixture
def tickets(table, monkeypatch):
    monkeypatch.setattr(limits, "SAMPLED_DEVICES", 10)
    migrate(table)
    return TicketStore(table, "table")


def charge(tickets, seed, *, is_indexed):
    """Store 60 devices' check-ins. Return the highest sum of rounds / noise², which decides a device's epsilon."""
    random = Random(seed)
    costs = []
    for number in range(60):
        counts = {run: random.randint(1, 9) for run in random.sample([*NOISE], 3)}
        taken = {run: RoundsTaken(count=count, last=20) for run, count in counts.items()}
        row = CheckIn(
            client=f"d{number}", kind="device", availability=Availability(examples=9), seen_at=0, private_rounds=taken
        )
        tickets.check_in("toy", row.client, lambda _, row=row: row)
        if is_indexed:
            tickets.private_rounds.add("toy", [row.rounds_by_run])
        costs.append(sum(count / NOISE[run] ** 2 for run, count in counts.items()))
    return max(costs)


def read_cost(tickets):
    uses = list_charged_uses(BUDGET, charged_devices(tickets, BUDGET))
    return sum(share.rounds_of_a_device / share.noise_multiplier**2 for share in uses.runs)


@pytest.mark.parametrize("seed", range(3))
def test_the_index_finds_the_busiest_device(tickets, seed):
    assert charge(tickets, seed, is_indexed=True) == pytest.approx(read_cost(tickets))


@pytest.mark.parametrize("seed", range(3))
def test_a_full_index_never_understates(tickets, seed, monkeypatch):
    monkeypatch.setattr(private_rounds, "MAX_COUNTS", 8)
    assert charge(tickets, seed, is_indexed=True) <= read_cost(tickets) + 1e-9
    assert sum(map(len, charged_devices(tickets, BUDGET))) <= 8


def test_a_large_fleets_budget_is_refused_until_the_api_is_migrated_and_then_has_all_charges(tickets, table):
    rows = TableRows(table, "table")
    rows.put(DYNAMO_PRIVACY, "toy", BUDGET)
    retire(rows, "api")
    migrate(table, part="rounds")
    cost = charge(tickets, 0, is_indexed=False)  # by an API that is not updated yet
    with pytest.raises(TransientError, match="being migrated"):
        read_cost(tickets)
    migrate(table)
    assert read_cost(tickets) == pytest.approx(cost)


def test_a_small_fleet_needs_no_index(tickets, monkeypatch):
    monkeypatch.setattr(limits, "SAMPLED_DEVICES", 60)
    assert charge(tickets, 0, is_indexed=False) == pytest.approx(read_cost(tickets))
