"""Run the deployed state machine `CentralTraining` with real jobs,
whose versions replace the live one or are rejected.
"""

import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from edgetrain import keys
from edgetrain.cloud.registry import find_model
from edgetrain.contracts import ServedPointer
from edgetrain.documents.general import TrainingDocument
from edgetrain.errors import DataNotFound, InvalidRunInput, ModelNotFound, RunInputDiffers, TrainingJobFailed
from edgetrain.importing.task_data import import_data
from edgetrain.runs.trainings import Trainings, connect_trainings, ended, follow, parse_epoch, start_training
from edgetrain.storage.base import read_record
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task
from tests.helpers.cloud.live import forget_live_version
from tests.helpers.cloud.served import processes
from tests.helpers.cloud.session import Cloud
from training_jobs.checkpoints import KEPT_CHECKPOINTS

TASK = "digits"
MODEL = "mlp"
#: A learning rate too low to learn anything within an epoch.
HARDLY = {"epochs": 1, "learning_rate": 1e-6}


@pytest.fixture(scope="module")
def trainings(cloud: Cloud) -> Trainings:
    forget_live_version(cloud, TASK)
    import_data(cloud.federation, get_task(TASK), Split(clients=5, alpha=1.0, seed=3))
    return connect_trainings(cloud.connection)


def play(trainings: Trainings, **given: Any) -> tuple[TrainingDocument, list[str]]:
    """Run a training to its end, and return its document and its job's output."""
    started = start_training(trainings, {"task": TASK, "model": MODEL, **given})
    printed = list(follow(trainings, started, pause=0.3))
    return ended(trainings, started), printed


@pytest.fixture(scope="module")
def live(trainings: Trainings) -> tuple[TrainingDocument, list[str]]:
    return play(trainings, training_id="central-live", epochs=6)


def pointer(cloud: Cloud) -> int:
    return read_record(cloud.federation.models, keys.served_pointer(TASK), ServedPointer).version


def test_a_good_model_becomes_the_live_version(cloud, live):
    document, printed = live
    assert document.status == "PROMOTED"
    assert document.metrics["accuracy"] > 0.8
    assert [line.split()[0] for line in printed if line.startswith("epoch=")] == [f"epoch={n}" for n in range(1, 7)]
    assert len(document.history) == 6
    manifest = find_model(cloud.federation, TASK, document.version)
    assert manifest.lineage.training_id == "central-live"
    assert manifest.lineage.dataset_id == document.dataset_id
    assert {"frozen_inference_graph.pb", "model.keras", "model.tar.gz", "model.tflite", "weights.safetensors"} <= {
        entry.name for entry in manifest.files
    }
    assert pointer(cloud) == document.version


def test_a_worse_model_is_registered_and_the_live_one_stays(cloud, trainings, live):
    document, _ = play(trainings, **HARDLY)
    assert document.status == "REJECTED"
    assert document.live_version == live[0].version
    assert document.metrics["accuracy"] < document.live_metrics["accuracy"]
    assert f"for version {live[0].version}: worse. To promote it" in document.why
    assert find_model(cloud.federation, TASK, document.version).lineage.architecture == "central"
    assert pointer(cloud) == live[0].version


def test_a_training_may_begin_with_a_versions_weights(trainings, live):
    """With the weights of a good version, almost no training is enough for a good result."""
    document, _ = play(trainings, base_version=live[0].version, margin=0.01, **HARDLY)
    assert document.status == "PROMOTED"
    assert document.metrics["accuracy"] == pytest.approx(live[0].metrics["accuracy"], abs=0.01)


def test_a_failed_job_ends_the_training_with_its_own_message(trainings, live):
    """The weights do not fit into the other network."""
    with pytest.raises(TrainingJobFailed, match=r"(?i)weights|shape"):
        play(trainings, model="cnn", base_version=live[0].version, **HARDLY)


def test_the_same_id_is_the_same_training(trainings, live):
    with pytest.raises(RunInputDiffers, match="central-live"):
        start_training(trainings, {"task": TASK, "training_id": "central-live", "epochs": 2})


@pytest.mark.parametrize(
    ("given", "error", "sentence"),
    [
        ({"task": "nobody"}, DataNotFound, "nobody"),
        ({"base_version": 999}, ModelNotFound, "999"),
    ],
)
def test_missing_inputs_are_reported_before_anything_costs_money(trainings, given, error, sentence):
    with pytest.raises(error, match=sentence):
        play(trainings, **given)


def test_a_wrong_field_is_named(trainings):
    with pytest.raises(InvalidRunInput, match="epochs"):
        start_training(trainings, {"task": TASK, "epochs": 0})


def pause_jobs(data_dir: Path, seconds: float) -> None:
    """Suspend the training jobs of a cloud for some seconds, while their time runs on."""
    with ExitStack() as stack:
        stack.enter_context(suppress(psutil.NoSuchProcess))
        for job in (one for one in processes(data_dir) if "train" in one.info["cmdline"]):
            job.suspend()
            stack.callback(job.resume)
        time.sleep(seconds)


def test_a_training_that_reaches_its_time_limit_publishes_its_best_epoch(cloud, trainings):
    """The shortest limit is a minute.

    After its first epochs, the job is suspended for most of it, which saves processor time.
    """
    endless = {"epochs": 10_000, "patience": 0, "batch_size": 8, "max_seconds": 60, "margin": 1.0}
    started = start_training(trainings, {"task": TASK, "model": MODEL, **endless})
    printed = []

    def wait(seconds: float) -> None:
        if printed and (parse_epoch(printed[-1]) or 0) > KEPT_CHECKPOINTS + 1:
            pause_jobs(cloud.data_dir, 3)
        time.sleep(seconds)

    for line in follow(trainings, started, pause=0.3, sleep=wait):
        printed.append(line)  # noqa: PERF402 (`wait` reads the lines so far)
    document = ended(trainings, started)
    assert any(line.startswith("stopping ") and "60 seconds" in line for line in printed)
    assert (document.status, pointer(cloud)) == ("PROMOTED", document.version)
    kept = [*cloud.federation.models.keys(keys.job_checkpoints(document.training_id))]
    assert 0 < len(kept) <= KEPT_CHECKPOINTS + 1 < len(document.history), "the job's role deletes earlier checkpoints"
