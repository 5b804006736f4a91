"""A training job that fails gives its reason in one sentence."""

import json
import re

import numpy as np
import pytest

from training_jobs import train


@pytest.mark.parametrize(
    ("hyperparameters", "sentence"),
    [
        ({}, "hyperparameter 'task' is missing"),
        ({"task": "letters"}, "there is no task 'letters': expected one of detection, digits"),
        ({"task": "digits", "model": "resnet"}, "task digits has no model 'resnet': expected one of cnn, mlp"),
        ({"task": "digits", "epochs": "many"}, "hyperparameter 'epochs' is 'many': input should be a valid integer"),
        (
            {"task": "digits", "epochs": "0"},
            "hyperparameter 'epochs' is '0': input should be greater than or equal to 1",
        ),
        (
            {"task": "digits", "learning_rate": "nan"},
            "hyperparameter 'learning_rate' is 'nan': input should be a finite number",
        ),
        ({"task": "digits", "momentum": "0.9"}, "hyperparameter 'momentum' is unknown: expected task, model, epochs"),
        ({"task": '"digits'}, "hyperparameter 'task' is"),
        ([], "holds list: expected a map of strings"),
    ],
)
def test_a_wrong_hyperparameter_fails_the_job_with_one_sentence(job, capsys, hyperparameters, sentence):
    job.folders.hyperparameters.write_text(json.dumps(hyperparameters))
    assert job.run() == 1
    assert sentence in job.failure
    assert "\n" not in job.failure
    assert capsys.readouterr().err == f"{job.failure}\n"
    assert not job.folders.model.exists()


def examples(count=3, shape=(8, 8, 1)):
    return np.zeros((count, *shape), np.float32), np.zeros(count, np.int32)


def written(x, y, **more):
    return lambda job: job.write("train", "part-1", x, y, **more)


@pytest.mark.parametrize(
    ("change", "sentence"),
    [
        (lambda job: job.folders.hyperparameters.unlink(), "cannot be read as JSON"),
        (lambda job: job.folders.hyperparameters.write_text("{"), "cannot be read as JSON"),
        (lambda job: job.folders.channels.unlink(), "inputdataconfig.json cannot be read as JSON"),
        (lambda job: job.channels({"train": {}}), "has no channel 'test': expected train and test"),
        (
            lambda job: job.channels({"train": {"TrainingInputMode": "Pipe"}}),
            "channel 'train' comes in mode Pipe: expected File or FastFile",
        ),
        (
            lambda job: (
                job.channels({"train": {}, "test": {}, "more": {}})
                or job.folders.channel("test").rename(job.folders.base / "gone")
            ),
            "channel 'test' has no .safetensors file",
        ),
        (
            lambda job: (job.folders.channel("test") / "all.safetensors").write_bytes(b"no tensors"),
            "all.safetensors is not a safetensors file",
        ),
        (written(*examples(shape=(8, 8))), "part-1.safetensors holds {'x': 'float32 [3, 8, 8]'"),
        (written(examples()[0].astype(np.int32), examples()[1]), "expected x float32 ['n', 8, 8, 1] and y ['n']"),
        (written(examples()[0], examples(4)[1]), "part-1.safetensors holds"),
        (written(examples()[0] + np.inf, examples()[1]), "part-1.safetensors: expected finite x"),
        (written(examples()[0], examples()[1] + 10), "whole numbers from 0 to 9"),
    ],
)
def test_wrong_input_fails_the_job_with_one_sentence(job, change, sentence):
    change(job)
    assert job.run() == 1
    assert sentence in job.failure
    assert not job.folders.model.exists()


def test_channels_without_examples_fail_the_job(job):
    for name in ("part-0", "part-1"):
        job.write("train", name, *examples(0))
    assert job.run() == 1
    assert job.failure == "channel 'train' has no examples"


@pytest.mark.tensorflow
def test_a_model_that_diverges_fails_the_job(job):
    job.configure(task="digits", model="mlp", epochs="5")
    x, y = examples(20)
    x[:] = np.where(np.random.default_rng(1).random(x.shape) < 0.5, -1e30, 1e30)
    job.write("train", "part-1", x, y)
    assert job.run() == 1
    assert re.match(r"the loss is not finite after \d epochs: a smaller learning rate may help", job.failure)
    assert not job.folders.model.exists()


def test_an_unexpected_error_is_reported_with_its_traceback(job, capsys, monkeypatch):
    def fail(*_, **__):
        raise ZeroDivisionError("x" * 2000)

    monkeypatch.setattr(train, "fit", fail)
    assert job.run() == 1
    assert job.failure.startswith("ZeroDivisionError: xxx")
    assert len(job.failure) == 1024
    assert "Traceback" in capsys.readouterr().err
