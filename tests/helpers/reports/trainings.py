"""The records of a detector's central training in memory, as the steps and SageMaker write them."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from edgetrain import keys
from edgetrain.contracts import (
    ClientData,
    ClientSettings,
    Contract,
    DataIndex,
    FileEntry,
    Manifest,
    ScoredModel,
    SeenPicture,
    TaskSpec,
    TensorSpec,
    TrainingInput,
    TrainingOutcome,
    TrainingRecord,
    WriteTrainingReportRequest,
)
from edgetrain.importing.task_data import encode_examples, store_test
from edgetrain.server.central.write_training_report import write_training_report
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.central.jobs import JobUsage
from edgetrain.storage.base import ObjectStore
from tests.helpers.fakes.stores import memory_stores

ID = "detection-1"
TASK = "detection"
LABELS = ("cat", "dog", "owl")
SHA = "a" * 64
SCORES = {"ap50": 0.81, "ap": 0.52}
HISTORY = tuple(
    {
        "train_loss": 3 / epoch,
        "validation_loss": 0.5 + abs(epoch - 5) / 4,
        "validation_ap50": 0.9 - 1 / (epoch + 1),
        "validation_ap": 0.6 - 0.5 / epoch,
    }
    for epoch in range(1, 9)
)


def make_images(count: int = 4) -> np.ndarray:
    """Return images with a gradient to the right, and a square in a different position in each."""
    x = np.zeros((count, 96, 96, 3), np.uint8)
    x[..., 0] = np.arange(96, dtype=np.uint8)[None, None, :] * 2
    x[..., 2] = 90
    for number, image in enumerate(x):
        image[20:50, 10 + 12 * number : 40 + 12 * number] = (230, 200, 40)
    return x


@dataclass
class FakeJobs:
    """SageMaker's jobs by name."""

    known: dict[str, JobUsage] = field(default_factory=dict)

    def usage(self, name: str) -> JobUsage | None:
        return self.known.get(name)


@dataclass
class Trained:
    """The stores of one training. `put` writes its records."""

    stores: RoundStores
    jobs: FakeJobs = field(default_factory=FakeJobs)

    def put(self, name: str, record: Contract) -> None:
        self.stores.runs.put(keys.training_file(ID, name), record.model_dump_json().encode())

    def written(self, name: str = ID, given: Any = None) -> str | None:
        """Return the page that WriteTrainingReport writes, or None."""
        request = WriteTrainingReportRequest(execution_name=name, input=given or {"task": TASK})
        key = write_training_report(self.stores, self.jobs, request).key
        return None if key is None else self.stores.runs.get(key).decode()

    def end(self, status: str, **more: Any) -> None:
        fields = {"why": "endpoint e serves it", "ended_at": "2026-12-01T10:50:00.000+00:00", "status": status}
        self.put(keys.OUTCOME_FILE, TrainingOutcome.model_validate({"training_id": ID, **fields, **more}))


def begun(**given: Any) -> Trained:
    """Return a training with a running job."""
    stores = memory_stores()
    test = store_test(stores.data, TASK, "d1", encode_examples(make_images(), np.zeros((4, 16, 6), np.float32)))
    index = DataIndex(
        task=TASK,
        dataset_id="d1",
        clients=(ClientData(client="c", key="k", num_examples=9, sha256=SHA),),
        test=test,
        test_examples=4,
        labels=LABELS,
        source={"kind": "generated", "scenes": 40, "seed": 3},
    )
    stores.data.put(keys.dataset_index(TASK, "d1"), index.model_dump_json().encode())
    made = Trained(stores)
    record = TrainingRecord(
        training_id=ID,
        task=TASK,
        input=TrainingInput.model_validate({"task": TASK, "training_id": ID, "epochs": 12, **given}),
        dataset_id="d1",
        job_name=ID,
        execution_arn=f"arn:aws:states:us-east-1:123456789012:execution:CentralTraining:{ID}",
        created_at="2026-12-01T10:00:00.000+00:00",
        code_version="0.1.0",
    )
    made.put(keys.TRAINING_FILE, record)
    made.jobs.known[ID] = JobUsage(instance_type="ml.m5.xlarge", instances=1, seconds=None, billed_seconds=None)
    return made


def score(trained: Trained, **more: Any) -> None:
    """Write the result of ScoreModel, with a comparison to the live version."""
    seen = [
        SeenPicture(
            row=row,
            truths=((row % 3, 1.0, (10 + 12 * row) / 96, 20 / 96, (40 + 12 * row) / 96, 50 / 96),),
            found=((row % 3, 0.93, (9 + 12 * row) / 96, 19 / 96, (42 + 12 * row) / 96, 50 / 96),) if row else (),
        )
        for row in range(4)
    ]
    fields = {
        "metrics": SCORES,
        "by_class": {"cat": 0.9, "dog": 0.75, "owl": 0.78},
        "live_version": 1,
        "live_metrics": {"ap50": 0.7, "ap": 0.55},
        "live_by_class": {"cat": 0.8, "dog": 0.7},
        "is_good_enough": True,
        "why": "ap50 is 0.8100, compared with 0.7000 for version 1: within the margin of 0.01",
        "history": HISTORY,
        "pictures": tuple(seen),
    }
    trained.put(keys.SCORED_FILE, ScoredModel.model_validate({"training_id": ID, **fields, **more}))
    usage = JobUsage(instance_type="ml.m5.xlarge", instances=1, seconds=7200, billed_seconds=3600)
    trained.jobs.known[ID] = usage


def promoted() -> Trained:
    """Return a training whose version is live."""
    made = begun()
    score(made)
    weights = TensorSpec(name="w", shape=(10, 10))
    spec = TaskSpec(
        task=TASK,
        title="Things in images",
        model="centrenet",
        program_batch=1,
        x=TensorSpec(name="x", shape=(96, 96, 3)),
        y=(TensorSpec(name="y", shape=(16, 6)),),
        weights=(weights,),
        labels=LABELS,
        loss="centres",
        metrics=("ap50", "ap"),
        client=ClientSettings(epochs=1, batch_size=20, learning_rate=0.001),
    )
    entry = FileEntry(name="model.tflite", key="k", sha256=SHA, size=2**20)
    manifest = Manifest(
        task=TASK,
        version=2,
        created_at="2026-12-01",
        files=(entry,),
        metrics=SCORES,
        lineage={"architecture": "central"},
    )
    for name, record in ((keys.SPEC_FILE, spec), (keys.MANIFEST_FILE, manifest)):
        made.stores.models.put(keys.model_file(TASK, 2, name), record.model_dump_json().encode())
    made.end("PROMOTED", version=2)
    return made


@contextmanager
def stored_training(runs: ObjectStore, *, has_outcome: bool = True) -> Iterator[str]:
    """Put the records of a promoted or an unfinished training into a bucket for a while, and return its id."""
    trained = begun()
    score(trained)
    if has_outcome:
        trained.end("PROMOTED", version=2)
    for key in trained.stores.runs.keys(keys.TRAININGS_PREFIX):
        runs.put_once(key, trained.stores.runs.get(key))
    try:
        yield ID
    finally:
        runs.delete(list(runs.versions(keys.training_file(ID, ""))))
