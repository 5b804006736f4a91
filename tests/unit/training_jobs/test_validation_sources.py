"""A central training validates on whole sources."""

from unittest.mock import Mock

import numpy as np
import pytest

from edgetrain.datasets.sources import ClientPart
from edgetrain.errors import TrainingJobInvalid
from edgetrain.tasks.registry import get_task
from training_jobs import fitting, local_channels
from training_jobs.channels import read_channel
from training_jobs.fitting import split_off_validation
from training_jobs.folders import TRAIN
from training_jobs.hyperparameters import Hyperparameters


def split(sources, y):
    x = np.random.default_rng(0).random((len(y), 3), np.float32)
    return split_off_validation(x, y, Hyperparameters(task="digits"), sources)


def test_a_tenth_of_the_sources_validates_and_they_stay_the_same_as_the_data_grow():
    sources = np.tile(np.arange(400), 5)
    trained, validated = split(sources, sources % 2)
    assert not np.isin(sources[trained], sources[validated]).any()
    assert 0.07 < len(validated) / len(sources) < 0.13
    fewer = sources[sources < 300]
    assert set(fewer[split(fewer, fewer % 2)[1]]) == {one for one in sources[validated] if one < 300}


def test_each_class_keeps_a_source_to_train_on():
    sources = np.arange(101).repeat(3)
    y = np.minimum(sources, 99)
    trained, validated = split(sources, y)
    assert (len(set(y[trained])), set(y[validated]), len(validated)) == (100, {99}, 3)


def test_a_single_source_is_divided_like_examples_without_any():
    y = np.arange(50) % 2
    np.testing.assert_equal(split(np.zeros(50, np.int64), y), split(None, y))


@pytest.mark.tensorflow
def test_the_sources_of_a_local_training_reach_its_validation(job, monkeypatch):
    task = get_task("digits")
    data = task.load()
    sources = np.arange(120) // 6
    parts = [ClientPart("a", held, data.x[:120], data.y[:120], sources=sources) for held in (False, True)]
    monkeypatch.setattr(local_channels, "_load_task_parts", lambda _: parts)
    local_channels.write_channels(job.folders, task, None)
    monkeypatch.setattr(fitting, "split_off_validation", spy := Mock(wraps=split_off_validation))
    job.configure(task="digits", model="mlp", epochs="1")
    assert job.run() == 0
    np.testing.assert_equal(spy.call_args.args[-1], sources)


@pytest.mark.parametrize(
    ("sources", "words"), [(np.arange(2), "only some files have sources"), (np.arange(3), r"sources int64 \[2\]")]
)
def test_sources_that_do_not_fit_a_channel_are_refused(job, sources, words):
    task = get_task("digits")
    job.write(TRAIN, "part-2", task.load().x[:2], task.load().y[:2], sources=sources)
    with pytest.raises(TrainingJobInvalid, match=words):
        read_channel(job.folders, TRAIN, task)
