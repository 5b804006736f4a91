"""A training job's folders in SageMaker's layout."""

import contextlib
import io
import json

import numpy as np
import pytest

from edgetrain.contracts import TrainedModel
from edgetrain.federated import weights
from edgetrain.tasks.registry import get_task
from training_jobs import outputs
from training_jobs.folders import BASE_VARIABLE, JobFolders


class Job:
    """Prepares the input. `run` is the container's entry point."""

    def __init__(self, folders: JobFolders) -> None:
        self.folders = folders
        self.folders.hyperparameters.parent.mkdir(parents=True)
        data = get_task("digits").load()
        self.write("train", "part-0", data.x[:60], data.y[:60])
        self.write("train", "part-1", data.x[60:120], data.y[60:120])
        self.write("test", "all", data.test_x[:50], data.test_y[:50])
        self.configure(task="digits", model="mlp", epochs="3")
        self.channels({"train": {"TrainingInputMode": "File"}, "test": {"TrainingInputMode": "FastFile"}})

    def configure(self, **hyperparameters):
        self.folders.hyperparameters.write_text(json.dumps(hyperparameters))

    def channels(self, document):
        self.folders.channels.write_text(json.dumps(document))

    def write(self, channel, name, x, y, **more):
        folder = self.folders.channel(channel)
        folder.mkdir(parents=True, exist_ok=True)
        (folder / f"{name}.safetensors").write_bytes(weights.encode({"x": np.asarray(x), "y": np.asarray(y), **more}))

    def run(self) -> int:
        from training_jobs.train import main

        return main()

    @property
    def failure(self) -> str | None:
        return self.folders.failure.read_text() if self.folders.failure.exists() else None

    @property
    def metrics(self) -> dict:
        return self.trained.metrics

    @property
    def trained(self) -> TrainedModel:
        return TrainedModel.model_validate_json((self.folders.model / "manifest.json").read_text())


@pytest.fixture
def job(tmp_path, monkeypatch) -> Job:
    """Return a job that saves its weights, but not the model in other formats,
    which would take longer than the training.
    """
    monkeypatch.setenv(BASE_VARIABLE, str(tmp_path))
    monkeypatch.setattr(outputs, "write_model_formats", lambda folder, fitted, say: None)
    return Job(JobFolders.from_environment())


@pytest.fixture(scope="module")
def done_job(tmp_path_factory) -> Job:
    """Return a job that has completed, with its output in `printed`."""
    with pytest.MonkeyPatch.context() as patches, contextlib.redirect_stdout(io.StringIO()) as printed:
        patches.setenv(BASE_VARIABLE, str(tmp_path_factory.mktemp("job")))
        job = Job(JobFolders.from_environment())
        assert job.run() == 0
    job.printed = printed.getvalue()
    return job
