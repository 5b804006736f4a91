"""Collect the facts about a central training from RunsBucket, DataBucket, ModelsBucket and SageMaker.

The step WriteTrainingReport reads them at the end of a training, and `runs/reports.py` at any time. `page.py`,
`sections.py` and `cost.py` then turn them into the report. `contracts/central.py` describes the records.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Protocol

from edgetrain import keys
from edgetrain.contracts import (
    DataIndex,
    Manifest,
    ScoredModel,
    TaskSpec,
    TrainingOutcome,
    TrainingRecord,
)
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.evaluation.verdicts import judge_training
from edgetrain.server.reports.image_files import read_inputs
from edgetrain.server.reports.seen_images import ShownInput
from edgetrain.server.state.central.jobs import Jobs, JobUsage
from edgetrain.storage.base import ObjectStore, find_record, read_record


class TrainingRecordStores(Protocol):
    """The stores with a training's records, data and version."""

    @property
    def data(self) -> ObjectStore: ...
    @property
    def runs(self) -> ObjectStore: ...
    @property
    def models(self) -> ObjectStore: ...


@dataclass(frozen=True, kw_only=True)
class TrainingFacts:
    """Everything that a report shows about a central training. A field is None until the training has produced it.

    Attributes:
        record: the training's input and identity, from its start.
        data: the index of the data set that it trains on.
        scored: the new model's results next to the live version's, and the metrics of each epoch.
        outcome: how it has ended: promoted, rejected or failed.
        manifest: that of the version which the outcome names.
        spec: that version's `task.json`.
        job: what SageMaker reports about the job's use of instances.
        images: the inputs of the worst examples in `scored`, by their rows in the data set's file.
        was_stopped: whether the execution has ended without writing an outcome. `read_training_facts` leaves it False,
            and a caller that has asked Step Functions sets it.
    """

    record: TrainingRecord
    data: DataIndex
    scored: ScoredModel | None = None
    outcome: TrainingOutcome | None = None
    manifest: Manifest | None = None
    spec: TaskSpec | None = None
    job: JobUsage | None = None
    images: Mapping[int, ShownInput]
    was_stopped: bool = False

    @property
    def status(self) -> str:
        """Return the outcome's status if there is one, otherwise whether the training is running or was stopped."""
        if self.outcome is not None:
            return self.outcome.status
        return "STOPPED" if self.was_stopped else "RUNNING"

    @property
    def is_generated(self) -> bool:
        """Return whether the training data are synthetic ones that Edgetrain has generated."""
        return self.data.source.get("kind") == "generated"

    @property
    def seconds(self) -> float | None:
        """Return the seconds from the training's start to its end, with any wait for instances; None until it ends."""
        if self.outcome is None:
            return None
        begun = datetime.fromisoformat(self.record.created_at)
        ended = datetime.fromisoformat(self.outcome.ended_at)
        return (ended - begun).total_seconds()

    @property
    def kept_epoch(self) -> int | None:
        """Return the epoch whose weights were kept, counted from 1.

        With early stopping (`patience` above 0), that is the first epoch with the lowest validation loss, and otherwise
        the last one. It is None if no history is known.
        """
        if self.scored and not self.record.input.patience:
            return len(self.scored.history) or None
        losses = [epoch.get("validation_loss") for epoch in self.scored.history] if self.scored else []
        known = [loss for loss in losses if loss is not None]
        return losses.index(min(known)) + 1 if known else None

    @property
    def labels(self) -> tuple[str, ...]:
        """Return the names of the classes: the version's, or the data set's while there is no version."""
        return self.spec.labels if self.spec else self.data.labels

    @property
    def verdict(self) -> Verdict | None:
        """Return how good the model is, or None until it is scored."""
        scored = self.scored
        return None if scored is None else judge_training(scored)


def read_training_facts(stores: TrainingRecordStores, jobs: Jobs, training_id: str) -> TrainingFacts:
    """Collect all facts for a report; the training may still be running.

    Raises:
        ObjectNotFound: there is no such training, or its data's index is missing.
    """
    record = read_record(stores.runs, keys.training_file(training_id, keys.TRAINING_FILE), TrainingRecord)
    scored = find_record(stores.runs, keys.training_file(training_id, keys.SCORED_FILE), ScoredModel)
    outcome = find_record(stores.runs, keys.training_file(training_id, keys.OUTCOME_FILE), TrainingOutcome)
    data = read_record(stores.data, keys.dataset_index(record.task, record.dataset_id), DataIndex)
    version = None if outcome is None else outcome.version
    manifest = spec = None
    if version is not None:
        manifest = find_record(stores.models, keys.model_file(record.task, version, keys.MANIFEST_FILE), Manifest)
        spec = find_record(stores.models, keys.model_file(record.task, version, keys.SPEC_FILE), TaskSpec)
    return TrainingFacts(
        record=record,
        data=data,
        scored=scored,
        outcome=outcome,
        manifest=manifest,
        spec=spec,
        job=jobs.usage(record.job_name),
        images={} if scored is None else read_inputs(stores.data, data, spec, scored),
    )
