"""Contracts are built on first use. Each test defines its own, which nothing has built yet."""

import inspect
import sys
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier
from typing import Any

import pytest

from edgetrain.contracts import Contract
from edgetrain.contracts.base import build_contracts

THREADS = 8


def new_contracts():
    class Point(Contract):
        x: int

    class Line(Contract):
        points: tuple[Point, ...]

    return Point, Line


def test_a_contract_is_built_on_first_use():
    point, line = new_contracts()
    assert not point.__pydantic_complete__
    assert point(x=1).x == 1
    assert (point.__pydantic_complete__, line.__pydantic_complete__) == (True, False)


def test_help_shows_the_fields_of_an_unused_contract():
    point, _ = new_contracts()
    assert list(inspect.signature(point).parameters) == ["x"]

    class Named(point):
        name: str

    assert list(inspect.signature(Named).parameters) == ["x", "name"]


def test_a_part_of_a_contract_can_be_written_as_any_value():
    class Envelope(Contract):
        value: Any

    _, line = new_contracts()
    (part,) = line.model_validate({"points": [{"x": 1}]}).points
    assert Envelope(value=part).model_dump_json() == '{"value":{"x":1}}'


@pytest.fixture
def frequent_switches():
    before = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    yield
    sys.setswitchinterval(before)


def test_threads_may_be_the_first_to_use_a_contract(frequent_switches):
    together = Barrier(THREADS)

    def use(line):
        together.wait()
        return line.model_validate({"points": [{"x": 1}]}).points[0].model_dump_json()

    with ThreadPoolExecutor(THREADS) as threads:
        for _ in range(20):
            assert set(threads.map(use, [new_contracts()[1]] * THREADS)) == {'{"x":1}'}


def test_all_contracts_can_be_built_in_advance():
    point, line = new_contracts()

    class Named(point):
        name: str

    build_contracts()
    assert all(contract.__pydantic_complete__ for contract in (point, line, Named))
