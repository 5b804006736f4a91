"""A faulty cloud for the session, the cases that run in it, and the table of their results."""

from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import ExitStack
from typing import Any

import pytest

from tests.helpers.cloud.session import say
from tests.helpers.faults import open_cases, training_cases
from tests.helpers.faults.cases import FAIL_RUN, HANDING_OVER, UNSEALED, all_cases, lasting_conflict, least, sample
from tests.helpers.faults.cloud import FaultyCloud, faulty_cloud
from tests.helpers.faults.players import BROKEN, Case, Player, Verdict
from tests.helpers.faults.table import show_table, write_table

#: Numbers of concurrent runs, in a sample and in the full test. Only the full test has cases that wait for long.
#: The others need the processors, and start fewer function processes if few of them run at once.
FEW_RUNS = 3
MANY_RUNS = 12
#: Numbers of concurrent trainings. Each place needs an initial training.
FEW_PLACES = 2
MANY_PLACES = 4
#: Number of undisturbed runs that are observed first.
UNDISTURBED = 3
SAY_EVERY = 20
#: Verdicts by the name of their table: for runs and for central trainings.
VERDICTS = pytest.StashKey[dict[str, list[Verdict]]]()
RUNS = "runs"
OPEN_RUNS = "open runs"
TRAININGS = "trainings"


def pytest_configure(config: pytest.Config) -> None:
    config.stash[VERDICTS] = {RUNS: [], OPEN_RUNS: [], TRAININGS: []}


@pytest.fixture(scope="session")
def cloud(tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config) -> Iterator[FaultyCloud]:
    places = MANY_PLACES if pytestconfig.getoption("all_faults") else FEW_PLACES
    with faulty_cloud(tmp_path_factory.mktemp("faulty-cloud"), places) as running:
        yield running


@pytest.fixture(scope="session")
def all_verdicts(pytestconfig: pytest.Config) -> list[Verdict]:
    """Collect the verdicts for the table of runs. Fixtures add theirs."""
    return pytestconfig.stash[VERDICTS][RUNS]


@pytest.fixture(scope="session")
def verdicts(cloud: FaultyCloud, pytestconfig: pytest.Config, all_verdicts: list[Verdict]) -> list[Verdict]:
    """Run all cases or a sample, many of them concurrently, because most of them wait."""
    player = Player(cloud, cloud.runs, MANY_RUNS if pytestconfig.getoption("all_faults") else FEW_RUNS)
    calm = [player.undisturbed(f"undisturbed-{number}") for number in range(UNDISTURBED)]
    expected = calm[0][0]
    assert all(made == expected for made, _ in calm)
    _, handed = player.undisturbed("handed-over", **HANDING_OVER)
    failing = player.failing("failing", lasting_conflict(UNSEALED))
    cases = all_cases(
        least([seen.requests for _, seen in calm]), handed.requests, {FAIL_RUN: failing.requests[FAIL_RUN]}
    )
    if not pytestconfig.getoption("all_faults"):
        cases = sample(cases, pytestconfig.getoption("fault_seed"))
    verdicts = played({"": (player, expected)}, cases, "fault")
    all_verdicts += verdicts
    return verdicts


@pytest.fixture(scope="session")
def open_verdicts(
    cloud: FaultyCloud, pytestconfig: pytest.Config, tmp_path_factory: pytest.TempPathFactory
) -> list[Verdict]:
    """Run the cases that are open to a device."""
    player = Player(cloud, cloud.open_runs, 1)
    with cloud.open_runs.device(tmp_path_factory.mktemp("device")):
        calm = [player.undisturbed(f"open-undisturbed-{number}") for number in range(UNDISTURBED)]
        expected = calm[0][0]
        assert all(made == expected for made, _ in calm)
        cases = open_cases.open_cases(least([seen.requests for _, seen in calm]))
        if not pytestconfig.getoption("all_faults"):
            cases = sample(cases, pytestconfig.getoption("fault_seed"), open_cases.GROUPS, rows_of_each=1)
        verdicts = played({"": (player, expected)}, cases, "open")
    pytestconfig.stash[VERDICTS][OPEN_RUNS] += verdicts
    return verdicts


@pytest.fixture(scope="session")
def training_verdicts(cloud: FaultyCloud, pytestconfig: pytest.Config) -> list[Verdict]:
    """Run the cases of central trainings. Each place first gets a live version for comparisons."""
    plain, served = (Player(cloud, kind, len(kind.places)) for kind in (cloud.trainings, cloud.served))
    for player, name in ((plain, "first"), (served, "first-served")):
        for number in range(player.at_once):
            player.undisturbed(f"{name}-{number}")
    expected, seen = plain.undisturbed("undisturbed-training")
    expected_served, seen_served = served.undisturbed("undisturbed-served")
    expected_worse, seen_worse = plain.undisturbed("undisturbed-worse", **training_cases.TOO_BAD)
    assert (expected.status, expected_served.status, expected_worse.status) == ("PROMOTED", "PROMOTED", "REJECTED")
    seen_failing = plain.failing("failing-training", training_cases.JOB_LOST, **training_cases.NO_SPOT)
    cases = training_cases.training_cases(
        *(observer.requests for observer in (seen, seen_served, seen_worse, seen_failing)),
    )
    if not pytestconfig.getoption("all_faults"):
        cases = sample(cases, pytestconfig.getoption("fault_seed"), training_cases.GROUPS, rows_of_each=1)
    players = {
        training_cases.PLAIN: (plain, expected),
        training_cases.SERVED: (served, expected_served),
        training_cases.WORSE: (plain, expected_worse),
    }
    verdicts = played(players, cases, "training")
    pytestconfig.stash[VERDICTS][TRAININGS] += verdicts
    return verdicts


def played(players: Mapping[str, tuple[Player[Any], Any]], cases: Sequence[Case], name: str) -> list[Verdict]:
    """Run the cases, those with long waits first, and return the verdicts in the original order.

    `players` maps kinds to players and expected results.
    """
    with ExitStack() as stack:
        pools = {
            player: stack.enter_context(ThreadPoolExecutor(player.at_once))
            for player in dict.fromkeys(player for player, _ in players.values())
        }
        playing = {}
        for number in sorted(range(len(cases)), key=lambda number: not cases[number].waits):
            player, expected = players[cases[number].kind]
            play_id = f"{name}-{number:04d}"
            playing[number] = pools[player].submit(player.play, play_id, cases[number], expected)
        for done, future in enumerate(as_completed(playing.values()), 1):
            verdict = future.result()
            if verdict.how == BROKEN:
                say(f"{verdict.case}: {verdict.explanation[:1000]}")
            if done % SAY_EVERY == 0:
                say(f"{done} of {len(cases)} played")
    return [playing[number].result() for number in range(len(cases))]


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    for name, verdicts in config.stash[VERDICTS].items():
        if verdicts:
            terminalreporter.section("faults")
            terminalreporter.write_line(show_table(verdicts, name))
            if config.getoption("write_table"):
                write_table(verdicts, name)
