"""How a simulation shares its cores."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import numpy as np
import pytest
from keras import Input, Sequential, layers

import edgetrain
from edgetrain.common.cores import usable_cores
from edgetrain.errors import UsageError
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.server.rounds import train_client
from edgetrain.simulation.processes import Processes, shares
from tests.helpers.fakes.cores import has_cores, shares_short_calls

pytestmark = pytest.mark.tensorflow


@pytest.mark.parametrize(
    ("cores", "processes", "expected"),
    [(4, 4, [4]), (4, 4, [2, 1, 1]), (4, 4, [1] * 5), (4, 2, [2] * 3), (4, 3, [1] * 4), (2, 3, [1] * 3), (4, 4, [])],
)
def test_jobs_that_run_at_once_share_the_cores(cores, processes, expected):
    assert shares(cores, processes, len(expected)) == expected


def test_processes_are_started_as_the_jobs_need_them(monkeypatch):
    has_cores(monkeypatch, 8)
    started = []
    monkeypatch.setattr("loky.ProcessPoolExecutor", lambda count, **_: started.append(count) or ThreadPoolExecutor(1))
    with closing(Processes(6, 6, {})) as pool:
        found = [list(pool.map(lambda _: usable_cores(), range(jobs))) for jobs in (0, 2, 1, 3, 4, 7, 1)]
    assert found == [[], [3, 3], [6], [2, 2, 2], [2, 2, 1, 1], [1] * 7, [6]]
    assert started == [2, 4, 6]


def test_one_client_gets_all_cores_and_the_same_bytes(monkeypatch, caplog):
    caplog.set_level("ERROR", train_client.__name__)  # as the workers do; this restores it
    has_cores(monkeypatch, 3)
    shares_short_calls(monkeypatch)
    monkeypatch.setattr("loky.ProcessPoolExecutor", lambda *_, **__: ThreadPoolExecutor(1))  # which can be watched
    used = set()
    results = []
    for name in ("train", "infer"):

        def watched(self, *arguments, name=name, method=getattr(TrainingProgram, name), **more):  # noqa: B008
            used.add((name, self.threads))
            return method(self, *arguments, **more)

        monkeypatch.setattr(TrainingProgram, name, watched)

    def forget_the_build(done):
        if done.round == 1:
            used.clear()

    x = np.random.default_rng(0).standard_normal((300, 6), np.float32)
    examples = (x, (x.sum(1) > 0).astype(np.int64))
    model = Sequential([Input((6,)), layers.Dense(9, trainable=False), layers.Dense(2)])
    for cores, threads in ((1, 1), (2, 2), (None, 3)):
        result = edgetrain.simulate(
            model, data=[examples], test=examples, rounds=2, cores=cores, on_round=forget_the_build, progress=False
        )
        assert used == {("train", threads), ("infer", threads)}
        results.append(([one.tobytes() for one in result.weights.values()], result.history["loss"].tolist()))
    assert results == [results[0]] * 3


@pytest.mark.parametrize(
    ("given", "message"),
    [({"cores": 0}, "cores is 0: expected"), ({"cores": 1, "processes": 2}, "processes is 2, and cores is 1")],
)
def test_a_bad_limit_is_refused(given, message):
    with pytest.raises(UsageError, match=message):
        edgetrain.simulate("digits", **given)
