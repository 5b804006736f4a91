"""A plugin of pytest that measures the processor time of each test, with that of all processes that it starts or calls.

`-p tests.parts.recording --measurements=FOLDER` writes one file of JSON there.
It needs `reaper.py` as the parent process.
"""

import json
import os
import time
from collections import Counter
from collections.abc import Generator
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

#: Listing processes takes milliseconds, so it is not repeated sooner than this.
MIN_SECONDS_BETWEEN_LISTINGS = 0.1


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--measurements", type=Path, required=True, help="the folder for the measured times")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Recorder(config.getoption("measurements")))


class Stopwatch:
    """Reads the processor time of this process, and of all others below its parent."""

    def __init__(self) -> None:
        self._listed_at = 0.0
        self._of_others = 0.0
        self._last_reading = 0.0

    def take_lap(self) -> float:
        """Return the seconds since the last call."""
        if time.monotonic() - self._listed_at >= MIN_SECONDS_BETWEEN_LISTINGS:
            # A process that ends during a listing may be missed once.
            self._of_others = max(self._of_others, _sum_other_processes())
        self._listed_at = time.monotonic()
        reading = time.process_time() + self._of_others
        lap = reading - self._last_reading
        self._last_reading = reading
        return lap


def _sum_other_processes() -> float:
    parent = psutil.Process(os.getppid())
    seconds = 0.0
    for process in (parent, *parent.children(recursive=True)):
        with suppress(psutil.NoSuchProcess, psutil.AccessDenied):
            times = process.cpu_times()
            seconds += times.children_user + times.children_system
            if process.pid != os.getpid():
                seconds += times.user + times.system
    return seconds


class Recorder:
    """Divides a session's time between its shared fixtures and its tests."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._stopwatch = Stopwatch()
        self._fixtures: Counter[str] = Counter()
        self._cases: list[dict[str, Any]] = []
        self._collected: dict[str, list[str]] = {}
        self._own_seconds = 0.0
        self._fixtures_elapsed = 0.0
        self._outcome = "passed"

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        """Note all cases with their marks, also those that this process does not run."""
        self._collected = {item.nodeid: sorted({mark.name for mark in item.iter_markers()}) for item in items}

    def pytest_collection_finish(self) -> None:
        self._stopwatch.take_lap()

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[Any]) -> Generator[None, object, object]:
        if fixturedef.scope == "function":
            return (yield)
        self._own_seconds += self._stopwatch.take_lap()
        started = time.monotonic()
        try:
            return (yield)
        finally:
            self._fixtures_elapsed += time.monotonic() - started
            self._fixtures[_name_fixture(fixturedef)] += self._stopwatch.take_lap()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.passed:
            self._outcome = report.outcome

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Function) -> Generator[None, object, object]:
        self._own_seconds = 0.0
        self._outcome = "passed"
        self._fixtures_elapsed = 0.0
        started = time.monotonic()
        request = item._request  # pytest drops it after the test
        result = yield
        shared = [fixture for fixture in request._fixture_defs.values() if fixture.scope != "function"]
        self._cases.append(
            {
                "test": item.nodeid,
                "seconds": self._own_seconds + self._stopwatch.take_lap(),
                "elapsed": time.monotonic() - started - self._fixtures_elapsed,
                "fixtures": sorted(_name_fixture(fixture) for fixture in shared),
                "outcome": self._outcome,
            }
        )
        return result

    def pytest_sessionfinish(self) -> None:
        measured = {"collected": self._collected, "fixtures": self._fixtures, "cases": self._cases}
        self._folder.mkdir(parents=True, exist_ok=True)
        (self._folder / f"{os.getpid()}.json").write_text(json.dumps(measured))


def _name_fixture(fixture: pytest.FixtureDef[Any]) -> str:
    """Return the fixture's name after the folder or file for which it is defined."""
    return f"{fixture.baseid}::{fixture.argname}"
