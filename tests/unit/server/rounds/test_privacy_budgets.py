"""A privacy budget: the room that runs reserve in it, what devices are charged, and the uses that it stops."""

from dataclasses import replace
from types import SimpleNamespace

import dp_accounting
import pytest

from edgetrain.contracts import (
    Availability,
    CheckIn,
    FailRunRequest,
    PrivacyBudget,
    PublishModelRequest,
    RoundRequest,
    RunShare,
    TaskOrigin,
)
from edgetrain.errors import InvalidRunInput, PrivacyBudgetSpent
from edgetrain.federated.privacy.accounting import compute_epsilon
from edgetrain.federated.privacy.budgets import charge_program, list_charged_uses
from edgetrain.server.rounds.fail_run import fail_run
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.reserve_privacy import reserve_privacy
from edgetrain.storage.executions import Execution
from tests.helpers.rounds.federation import ARN, RUN
from tests.helpers.rounds.privacy import budget

#: Four such rounds have epsilon 1.99, five 2.26, and eight 2.94.
GIVEN = {"rounds": 4, "clients_per_round": 10, "privacy": {"clip_norm": 1, "noise_multiplier": 4}}


def reserve(world, run_id, number, stopped=()):
    def describe(arn):
        return Execution(arn, "ABORTED" if arn.removeprefix(ARN) in stopped else "RUNNING")

    return reserve_privacy(world.stores, RoundRequest(run_id=run_id, round=number), describe=describe)


@pytest.fixture
def two(federation):
    """Return a federation in which `first` has begun, and `second` is about to."""
    budget(federation, 2.3)
    for run_id in ("first", "second"):
        federation.start(run_id, **GIVEN)
    reserve(federation, "first", 1)
    return federation


def test_a_run_reserves_all_its_rounds(two):
    with pytest.raises(PrivacyBudgetSpent, match=r"epsilon 2\.94.* more is reserved for first"):
        reserve(two, "second", 1)
    for number in (2, 3, 4):
        reserve(two, "first", number)
    assert [(share.run_id, share.rounds) for share in two.state_table.privacy_budget("toy").runs] == [("first", 4)]


def test_a_run_that_failed_returns_the_rounds_that_never_began(two):
    fail_run(two.stores, FailRunRequest(execution_arn=ARN + "first"))
    for number in (1, 2, 3, 4):
        reserve(two, "second", number)
    assert compute_epsilon(list_charged_uses(two.state_table.privacy_budget("toy"), []), 1e-5) == pytest.approx(
        2.26, abs=0.01
    )


@pytest.mark.parametrize("resumed_at", [1, 2])
def test_a_stopped_run_returns_its_rounds_and_cannot_take_them_back(two, resumed_at):
    reserve(two, "second", 1, stopped=["first"])
    reserve(two, "second", 2)  # the first is running again
    with pytest.raises(PrivacyBudgetSpent, match="4 rounds of run 'first'"):
        reserve(two, "first", resumed_at)
    reserve(two, "second", 3)


def test_a_plain_run_ends_before_its_next_round_and_does_not_publish(federation):
    federation.start(rounds=2)
    federation.play(1)
    budget(federation, 1.0)
    with pytest.raises(InvalidRunInput, match="have a privacy budget"):
        federation.select(2)
    with pytest.raises(InvalidRunInput, match="have a privacy budget"):
        publish_model(federation.stores, PublishModelRequest(run_id=RUN))
    assert not list(federation.stores.models.keys("models/"))


def test_a_device_is_charged_for_the_rounds_that_it_took_part_in():
    def device(name, **rounds):
        row = CheckIn(client=name, kind="device", availability=Availability(examples=1), seen_at=0)
        for run_id, count in rounds.items():
            for number in [*range(1, count + 1)] * 2:
                row = row.charged(run_id, number)
        return row.rounds_by_run

    shares = [
        RunShare(
            run_id=name,
            rounds=50,
            noise_multiplier=2,
            sampling_probability=1,
            clients="devices",
            device_rounds=9,
            reserved=50,
        )
        for name in "ab"
    ]
    spent = PrivacyBudget(task="toy", runs=shares)
    devices = [device("one", a=3), device("two", a=1, b=3)]
    for running, rounds in (((), 4), (["b"], 3 + 9)):
        expected = dp_accounting.get_epsilon_gaussian(2 / rounds**0.5, 1e-5)
        assert compute_epsilon(list_charged_uses(spent, devices, running), 1e-5) == pytest.approx(expected)


def test_a_run_has_no_room_that_devices_have_used_in_earlier_runs(federation):
    earlier = RunShare(run_id="a", rounds=4, noise_multiplier=4, sampling_probability=1, clients="devices")
    device = CheckIn(client="one", kind="device", availability=Availability(examples=1), seen_at=0)
    for number in (1, 2, 3, 4):
        device = device.charged("a", number)
    federation.stores = replace(federation.stores, tickets=SimpleNamespace(all_checked_in=lambda task: [device]))
    federation.state_table.change_privacy_budget("toy", lambda row: row.including(earlier))
    budget(federation, 2.3)
    federation.start(**GIVEN, cohort={"device": 10})
    with pytest.raises(PrivacyBudgetSpent, match=r"epsilon 2\.94.* 1\.99 is spent"):
        reserve(federation, RUN, 1)


def test_a_task_is_charged_once_for_its_statistics_and_refused_with_the_clients_values():
    noisy = TaskOrigin(kind="noise", release="a", noise_multiplier=4)
    spent = charge_program(PrivacyBudget(task="toy", epsilon=1), "p1", noisy, [], [])
    assert charge_program(spent, "p2", noisy, [], []).statistics == spent.statistics == (noisy.share,)
    with pytest.raises(PrivacyBudgetSpent, match="statistics would bring"):
        charge_program(spent, "p3", noisy.model_copy(update={"release": "b"}), [], [])
    with pytest.raises(InvalidRunInput, match="expected a task with public classes and columns"):
        charge_program(spent, "p4", TaskOrigin(kind="clients"), [], [])
