"""A training job ends within its time limit, and keeps its best epoch."""

import os
import signal
import time

import pytest

from training_jobs.learner import Learner
from training_jobs.time_limit import TimeIsUp, TimeLimit

pytestmark = pytest.mark.tensorflow


class SlowEpochs:
    """Each epoch takes 40 seconds of the job's clock.
    `ended_in` is the epoch in which SageMaker signals the time limit.
    """

    def __init__(self, monkeypatch, ended_in=None):
        self.now = time.time()
        train = Learner.epoch

        def epoch(job, number):
            self.now += 40
            if number + 1 == ended_in:
                os.kill(os.getpid(), signal.SIGTERM)
            return train(job, number)

        monkeypatch.setattr(Learner, "epoch", epoch)
        monkeypatch.setattr("training_jobs.time_limit.time.time", lambda: self.now)


def test_a_job_ends_before_its_time_is_over(job, capsys, monkeypatch):
    slow = SlowEpochs(monkeypatch)
    job.configure(task="digits", model="mlp", epochs="9", max_seconds="100")
    assert job.run() == 0
    assert "stopping after epoch 2: the next one would not end within 100 seconds" in capsys.readouterr().out
    assert job.metrics["epochs"] == 2
    job.configure(task="digits", model="mlp", epochs="9", max_seconds="200")
    slow.now = job.folders.hyperparameters.stat().st_mtime
    assert job.run() == 0
    assert "continuing after epoch 2" in capsys.readouterr().out
    assert job.metrics["epochs"] == 4, "the time on an earlier instance counts"


def test_a_job_whose_time_is_over_keeps_its_best_epoch(job, capsys, monkeypatch):
    SlowEpochs(monkeypatch, ended_in=2)
    job.configure(task="digits", model="mlp", epochs="9", max_seconds="85")
    assert job.run() == 0
    assert "stopping in epoch 2: 85 seconds are over" in capsys.readouterr().out
    assert job.metrics["epochs"] == 1


def test_a_job_without_a_whole_epoch_has_no_model(job, monkeypatch):
    SlowEpochs(monkeypatch, ended_in=1)
    job.configure(task="digits", model="mlp", max_seconds="40")
    assert job.run() == 1
    assert job.failure.startswith("no epoch ended within 40 seconds: expected a larger max_seconds")


def test_a_signal_before_the_time_is_over_has_its_usual_meaning(job, monkeypatch):
    """The instance is being reclaimed, or a user stops the job."""
    heard = []
    standing = signal.signal(signal.SIGTERM, lambda number, _: heard.append(number))
    try:
        SlowEpochs(monkeypatch, ended_in=1)
        job.configure(task="digits", model="mlp", epochs="2", max_seconds="1000")
        assert job.run() == 0
    finally:
        signal.signal(signal.SIGTERM, standing)
    assert heard == [signal.SIGTERM]
    assert job.metrics["epochs"] == 2


def test_an_epoch_ends_at_the_limit_without_a_signal_from_sagemaker():
    limit = TimeLimit(100, time.time() - 99.95)

    def train_forever():
        with limit.epoch():
            while True:
                time.sleep(0.01)

    with pytest.raises(TimeIsUp):
        train_forever()
