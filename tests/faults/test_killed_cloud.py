"""Kill the whole cloud with SIGKILL at random times, and restart it on the same data directory:
runs continue automatically.
"""

import os
import random
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from edgetrain.cli.cloud import deploy_application
from edgetrain.cloud.connection import Connection
from edgetrain.deployment import process
from edgetrain.deployment.process import RunningCloud
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.session import say
from tests.helpers.faults.faults import Fault, Kind, Where
from tests.helpers.faults.players import BROKEN, FAILED, SAME, Case, Verdict
from tests.helpers.faults.playing import require
from tests.helpers.faults.runs import Bytes, Runs

#: Number of concurrent runs, and of consecutive kills. The second kill may interrupt the recovery.
RUNS_AT_ONCE = 3
KILLS_IN_A_ROW = 2
#: Number of repetitions, in a sample and in the full test.
FEW = 1
MANY = 12
#: Maximum time between a start and the kill in seconds, about the duration of the runs.
LONGEST_SECONDS = 4.0
CASE = Case(
    "the cloud killed",
    "SIGKILL at a random moment, started again on its data directory",
    (Fault(Kind.CLOUD_KILLED, Where("the whole cloud")),),
)


class KilledCloud:
    """A cloud in a separate process, with the federated application."""

    def __init__(self, data_dir: Path) -> None:
        self._data_dir = data_dir
        self._running = self._start()
        deploy_application(self._running.endpoint, say, {"EdgetrainFederated"})
        self.runs = self._connect()
        self.runs.provide()

    def kill(self) -> None:
        """Kill the cloud as a power failure would, and restart it without any repair."""
        os.kill(self._running.pid, signal.SIGKILL)
        eventually(lambda: process.status(self._data_dir) is None, "the cloud is gone")
        self._running = self._start()
        self.runs = self._connect()

    def close(self) -> None:
        process.stop(self._data_dir)

    def _start(self) -> RunningCloud:
        return process.start(self._data_dir, port=0)

    def _connect(self) -> Runs:
        return Runs(Connection.embedded(self._running.endpoint))


@pytest.fixture
def killed_cloud(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KilledCloud]:
    cloud = KilledCloud(tmp_path_factory.mktemp("killed-cloud"))
    yield cloud
    cloud.close()


@pytest.mark.timeout(1800)
def test_runs_go_on_after_the_cloud_was_killed(
    killed_cloud: KilledCloud, pytestconfig: pytest.Config, all_verdicts: list[Verdict]
) -> None:
    chance = random.Random(pytestconfig.getoption("fault_seed"))
    cloud = killed_cloud
    first = cloud.runs.wait(cloud.runs.start("undisturbed", "undisturbed", {}))
    assert first.status == "SUCCEEDED"
    expected = cloud.runs.left_of("undisturbed")
    verdicts = []
    for number in range(MANY if pytestconfig.getoption("all_faults") else FEW):
        names = [f"killed-{number}-{index}" for index in range(RUNS_AT_ONCE)]
        arns = {name: cloud.runs.start(name, name, {}) for name in names}
        for _ in range(KILLS_IN_A_ROW):
            time.sleep(chance.uniform(0, LONGEST_SECONDS))
            cloud.kill()
        verdicts += [_verdict(cloud.runs, name, arn, expected) for name, arn in arns.items()]
    all_verdicts += verdicts
    assert not [verdict for verdict in verdicts if verdict.how == BROKEN]


def _verdict(runs: Runs, run_id: str, arn: str, expected: Bytes) -> Verdict:
    try:
        ended = runs.wait(arn)
        how = SAME
        if ended.status == "FAILED":
            runs.visible_failure(run_id, ended)
            how = FAILED
            ended = runs.wait(runs.start(run_id, f"{run_id}-again", {}))
        require(ended.status == "SUCCEEDED", f"{ended}")
        require(runs.federation.state_table.run(run_id).status == "SUCCEEDED", "the row says something else")
        made = runs.left_of(run_id)
        require(made == expected, f"other bytes: {made}, expected {expected}")
    except Exception as error:
        return Verdict(CASE, BROKEN, f"{type(error).__name__}: {error}")
    return Verdict(CASE, how)
