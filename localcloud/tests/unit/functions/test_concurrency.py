"""The account's quota of concurrent executions."""

from contextlib import ExitStack

import pytest

from localcloud.functions import Concurrency, FunctionConfiguration, InvocationError, Throttled
from localcloud.tests.helpers.fakes.functions import configuration


def refusal(concurrency: Concurrency, function: FunctionConfiguration) -> str | None:
    try:
        with concurrency.one(function):
            return None
    except Throttled as error:
        return error.reason


def test_functions_share_the_quota() -> None:
    concurrency = Concurrency(2)
    with concurrency.one(configuration("a")):
        with concurrency.one(configuration("b")):
            assert refusal(concurrency, configuration("c")) == "ConcurrentInvocationLimitExceeded"
        assert refusal(concurrency, configuration("c")) is None


def test_a_reservation_is_kept_free_and_is_a_limit() -> None:
    concurrency = Concurrency(102, lambda: 2)
    reserving = configuration("reserving", reserved_concurrency=2)
    with ExitStack() as running:
        for _ in range(100):
            running.enter_context(concurrency.one(configuration()))
        assert refusal(concurrency, configuration()) == "ConcurrentInvocationLimitExceeded"
        for _ in range(2):
            running.enter_context(concurrency.one(reserving))
        assert refusal(concurrency, reserving) == "ReservedFunctionConcurrentInvocationLimitExceeded"


def test_a_new_account_can_only_switch_a_function_off() -> None:
    Concurrency(10).check_reservation(0, 0)
    with pytest.raises(InvocationError, match=r"minimum value of \[10\]"):
        Concurrency(10).check_reservation(1, 0)
