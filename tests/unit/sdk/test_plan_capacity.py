"""A plan compares a round with its deadline and with the account's quota, and its advice works."""

import re
from collections.abc import Callable
from dataclasses import replace
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError

from edgetrain.cli.commands.plan import show
from edgetrain.contracts.estimates import PlanDocument
from edgetrain.errors import TransientError
from edgetrain.runs.planning import plan
from edgetrain.server.reports import planning
from edgetrain.server.state.current_task import read_index
from edgetrain.server.state.quotas import concurrency_quota
from tests.helpers.api.console import Console
from tests.helpers.rounds.federation import Federation, put_data, put_program
from tests.helpers.rounds.planning import deployed

Planner = Callable[..., PlanDocument]


@pytest.fixture(scope="module")
def world() -> Federation:
    made = Federation()
    put_data(made.stores, clients=1_000)
    put_program(made.stores)
    return made


@pytest.fixture
def planned(world: Federation, monkeypatch: pytest.MonkeyPatch) -> Planner:
    """Plan a round of 1,000 clients. The average one trains for `seconds`, and the largest for twice as long."""
    average = sum(client.num_examples for client in read_index(world.stores.data, "toy").clients) / 1_000

    def make(seconds: float, quota: int | None = 1_000, *, is_local: bool = False, **given: object) -> PlanDocument:
        monkeypatch.setattr(planning, "_measured", lambda *_: seconds / average)
        monkeypatch.setattr(planning, "usable_cores", lambda: 2)
        federation = replace(deployed(world), is_local=is_local, concurrency_quota=lambda: quota)
        return plan(federation, {"task": "toy", "clients_per_round": 1_000, "client": {"epochs": 1}, **given})

    return make


def advised(pattern: str, found: PlanDocument) -> int:
    (warning,) = found.warnings
    match = re.search(pattern, warning)
    assert match is not None, warning
    return int(match[1])


def test_a_thousand_clients_of_ten_seconds_need_no_setting_in_a_new_account(planned: Planner) -> None:
    found = planned(10, quota=10)
    assert (found.warnings, found.round_timeout_seconds) == ((), 3_000)
    assert found.round_timeout_seconds > found.seconds_per_round > 1_000
    assert found.concurrency_quota == 10


@pytest.mark.parametrize(("seconds", "given"), [(10, {"round_timeout_seconds": 600}), (40, {})])
def test_the_advice_for_a_late_round_works(planned: Planner, seconds: int, given: dict) -> None:
    late = planned(seconds, quota=10, **given)
    functions = advised(r"likely to miss its deadline.*It needs max_concurrency (\d+)", late)
    quota = advised(r"a quota of (\d+) concurrent Lambda executions \(the account's is 10\)", late)
    assert 1_000 * seconds / 600 <= functions == quota
    assert planned(seconds, quota, **given, max_concurrency=functions).warnings == ()
    assert "miss its deadline" in planned(seconds, quota, **given, max_concurrency=functions // 2).warnings[0]
    longer = advised(r"use round_timeout_seconds (\d+)", late)
    assert planned(seconds, quota=10, round_timeout_seconds=longer).warnings == ()


def test_functions_beyond_the_quota_do_not_train(planned: Planner) -> None:
    assert planned(10, max_concurrency=100).warnings == ()
    (warning,) = planned(10, quota=10, max_concurrency=100).warnings
    assert re.search(r"miss its deadline.*the account's is 10\)", warning)


def test_a_round_that_is_on_time_may_still_exceed_the_quota(planned: Planner) -> None:
    assert planned(1, quota=20, max_concurrency=20).warnings == ()
    assert advised(r"will throttle.*use max_concurrency (\d+)", planned(1, 19, max_concurrency=20)) == 19


def test_an_unknown_quota_is_named_if_it_matters(planned: Planner) -> None:
    assert planned(1, quota=None).warnings == ()
    unknown = planned(1, quota=None, max_concurrency=20)
    assert advised(r"a quota of (\d+) .* unknown without the permission lambda:GetAccountSettings", unknown) == 20


def test_the_embedded_cloud_has_only_its_processors(planned: Planner) -> None:
    (warning,) = planned(10, is_local=True, max_concurrency=100).warnings
    assert "That helps only on AWS: the embedded cloud computes at most 2 at a time" in warning


def test_no_concurrency_helps_a_client_that_is_slower_than_the_deadline(planned: Planner) -> None:
    late = planned(10, round_timeout_seconds=2)
    assert "No max_concurrency is enough" in late.warnings[0]
    assert planned(10, round_timeout_seconds=advised(r"use round_timeout_seconds (\d+)", late)).warnings == ()


def test_the_largest_client_counts(planned: Planner) -> None:
    few = {"clients_per_round": 2}
    late = planned(300, **few, round_timeout_seconds=590)
    assert late.warnings[0].startswith("The largest client is likely to miss the deadline: it needs about 598 s")
    assert planned(300, **few, round_timeout_seconds=advised(r"use round_timeout_seconds (\d+)", late)).warnings == ()
    (warning,) = planned(500, **few, round_timeout_seconds=5_000).warnings
    assert "Lambda ends it after 900 s" in warning
    assert "A longer deadline is not enough" in planned(500, **few).warnings[0]


def test_the_command_prints_the_warning(planned: Planner, capsys: pytest.CaptureFixture[str]) -> None:
    found = planned(10, round_timeout_seconds=600)
    show(found, is_on_aws=True)
    assert found.warnings[0] in capsys.readouterr().err


def test_the_api_returns_the_warning(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(planning, "_measured", lambda *_: 1.0)
    given = {"task": "toy", "max_concurrency": 1, "round_timeout_seconds": 100, "client": {"epochs": 1}}
    estimate = Console().ask("POST", "/plans", given).json["estimate"]
    assert re.search(r"miss its deadline.*needs max_concurrency \d.*the account's is 1,000", estimate["warnings"][0])


def lambda_that(code: str) -> SimpleNamespace:
    def refuse() -> None:
        raise ClientError({"Error": {"Code": code}}, "GetAccountSettings")

    return SimpleNamespace(get_account_settings=refuse)


def test_the_quota_is_what_is_not_reserved() -> None:
    limit = {"ConcurrentExecutions": 1_000, "UnreservedConcurrentExecutions": 900}
    assert concurrency_quota(SimpleNamespace(get_account_settings=lambda: {"AccountLimit": limit})) == 900
    assert concurrency_quota(lambda_that("AccessDeniedException")) is None
    with pytest.raises(TransientError):
        concurrency_quota(lambda_that("TooManyRequestsException"))
    with pytest.raises(ClientError):
        concurrency_quota(lambda_that("ExpiredTokenException"))
