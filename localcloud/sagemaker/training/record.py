"""The record of a training job: its request and its progress, as returned by DescribeTrainingJob.

This is the embedded cloud's SageMaker. `job.py` holds a job's current `Record`, and replaces it with each change.
`jobs.py` saves it as JSON, so that the job survives a restart of the cloud, and `api.py` answers with it. All times are
seconds since 1970.

SageMaker gives a job two statuses. The *status* is InProgress, Stopping, Completed, Failed or Stopped. The *secondary
status* is finer, such as Starting, Downloading or Training. A record stores only the sequence of secondary statuses,
its *transitions*, and derives the status.
"""

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from typing import Any, Final

from localcloud.iam.needs import arn_of
from localcloud.sagemaker.training.plan import DAY_SECONDS, Place

#: Ways in which a job ends: last secondary status -> status and message.
ENDS: Final = {
    "Completed": ("Completed", "Training job completed"),
    "Failed": ("Failed", "Training job failed"),
    "Stopped": ("Stopped", "Training job stopped"),
    "MaxRuntimeExceeded": ("Stopped", "Training job runtime exceeded MaxRuntimeInSeconds provided"),
    "MaxWaitTimeExceeded": ("Stopped", "Training job wait time exceeded MaxWaitTimeInSeconds provided"),
}
#: Secondary statuses in which an instance is running. Only their time is billed.
AT_WORK: Final = frozenset({"Downloading", "Training", "Stopping", "Uploading"})
# The maximum length of FailureReason in SageMaker's API.
REASON_CHARACTERS: Final = 1024


@dataclass(frozen=True)
class Transition:
    """A secondary status with its start, its end (epoch seconds) and a message."""

    status: str
    message: str
    started: float
    ended: float | None = None

    def described(self) -> dict[str, Any]:
        shown = {"Status": self.status, "StartTime": self.started, "StatusMessage": self.message}
        return shown if self.ended is None else {**shown, "EndTime": self.ended}


@dataclass(frozen=True)
class Metric:
    """The last value of a metric, and its time (epoch seconds)."""

    name: str
    value: float
    at: float


@dataclass(frozen=True, kw_only=True)
class Record:
    """An immutable snapshot of a job. `asked` has the parameters of CreateTrainingJob without the tags.

    `ending` is the way in which the job will end (a key of `ENDS`), after a request to stop it or a time limit.

    `failure` is the reason of a job that has failed. `jobs.py` enters the status Starting at once, so the methods
    assume that there is a transition.
    """

    asked: Mapping[str, Any]
    created: float
    transitions: tuple[Transition, ...] = ()
    ending: str | None = None
    failure: str | None = None
    metrics: tuple[Metric, ...] = ()
    tags: tuple[Mapping[str, str], ...] = ()

    # --- reading

    @property
    def name(self) -> str:
        return str(self.asked["TrainingJobName"])

    @property
    def arn(self) -> str:
        return job_arn(self.name)

    @property
    def secondary_status(self) -> str:
        return self.transitions[-1].status

    @property
    def status(self) -> str:
        if self.secondary_status in ENDS:
            return ENDS[self.secondary_status][0]
        return "InProgress" if self.ending is None else "Stopping"

    @property
    def has_ended(self) -> bool:
        return self.secondary_status in ENDS

    def seconds_at_work(self, now: float) -> float:
        """Return the total running time of the job's instances in seconds."""
        worked = (transition for transition in self.transitions if transition.status in AT_WORK)
        return sum(
            (now if transition.ended is None else transition.ended) - transition.started for transition in worked
        )

    # --- changing

    def entering(self, status: str, message: str, now: float) -> "Record":
        """Return the record in another secondary status, or with a new message if it is in that status already."""
        if self.transitions and self.transitions[-1].status == status:
            return replace(self, transitions=(*self.transitions[:-1], replace(self.transitions[-1], message=message)))
        before = tuple(
            replace(transition, ended=now) if transition.ended is None else transition
            for transition in self.transitions
        )
        return replace(self, transitions=(*before, Transition(status, message, now)))

    def cut_off(self, now: float) -> "Record":
        """Return the record of a job that was running when the cloud ended, at an unknown time.

        `jobs.py` calls this after a restart. The current status gets the duration 0, so that the time without a cloud
        is not counted as work.
        """
        last = self.transitions[-1]
        # After an orderly end of the cloud, the job's thread has already closed the status at the right time.
        if last.status == "Interrupted":
            return self
        closed = replace(self, transitions=(*self.transitions[:-1], replace(last, ended=last.started)))
        # A job that was being stopped gets no further instance, and so does not become Interrupted.
        return closed if self.ending else closed.entering("Interrupted", "Training job interrupted", now)

    def measured(self, metrics: tuple[Metric, ...]) -> "Record":
        """Return a record with new metrics."""
        return replace(self, metrics=metrics)

    def asked_to_end(self, ending: str, now: float) -> "Record":
        """Return the record as Stopping, with `ending` as the way in which it will end. The first request counts."""
        if self.ending is not None or self.has_ended:
            return self
        return replace(self.entering("Stopping", "Stopping the training job", now), ending=ending)

    def at_its_end(self, failure: str | None, now: float) -> "Record":
        """Return the record of the ended job: Failed with a `failure`, or else as its `ending` says, or Completed."""
        last = "Failed" if failure is not None else self.ending or "Completed"
        ended = self.entering(last, ENDS[last][1], now)
        # The last status has no duration: it ends when it begins.
        transitions = (*ended.transitions[:-1], replace(ended.transitions[-1], ended=now))
        return replace(ended, transitions=transitions, failure=None if failure is None else failure[:REASON_CHARACTERS])

    # --- formatting

    def described(self) -> dict[str, Any]:
        """Format the job for DescribeTrainingJob; times are epoch seconds."""
        # A `Place` is a bucket and a prefix in S3.
        output = Place.of(self.asked["OutputDataConfig"]["S3OutputPath"])
        shown = {
            **self.asked,
            **self.summary(),
            "ModelArtifacts": {"S3ModelArtifacts": str(output.below(f"{self.name}/output/model.tar.gz"))},
            "StoppingCondition": self.asked.get("StoppingCondition") or {"MaxRuntimeInSeconds": DAY_SECONDS},
            "SecondaryStatusTransitions": [transition.described() for transition in self.transitions],
        }
        for switch in ("NetworkIsolation", "InterContainerTrafficEncryption", "ManagedSpotTraining"):
            shown.setdefault(f"Enable{switch}", False)
        if self.metrics:
            shown["FinalMetricDataList"] = [
                {"MetricName": metric.name, "Value": metric.value, "Timestamp": metric.at} for metric in self.metrics
            ]
        if self.failure is not None:
            shown["FailureReason"] = self.failure
        return shown | self._times()

    def summary(self) -> dict[str, Any]:
        """Format the job for ListTrainingJobs."""
        last = self.transitions[-1]
        shown = {
            "TrainingJobName": self.name,
            "TrainingJobArn": self.arn,
            "CreationTime": self.created,
            "LastModifiedTime": last.started,
            "TrainingJobStatus": self.status,
            "SecondaryStatus": self.secondary_status,
        }
        return {**shown, "TrainingEndTime": last.started} if self.has_ended else shown

    def _times(self) -> dict[str, Any]:
        """Return start, end and duration of the instances' work; empty if there was none."""
        began = next((transition.started for transition in self.transitions if transition.status in AT_WORK), None)
        if began is None:
            return {}
        if not self.has_ended:
            return {"TrainingStartTime": began}
        seconds = max(1, round(self.seconds_at_work(self.transitions[-1].started)))
        return {"TrainingStartTime": began, "TrainingTimeInSeconds": seconds, "BillableTimeInSeconds": seconds}

    # --- saving

    def to_json(self) -> str:
        return json.dumps(asdict(self))

    @classmethod
    def of_json(cls, text: str) -> "Record":
        kept = json.loads(text)
        transitions = tuple(Transition(**transition) for transition in kept.pop("transitions"))
        metrics = tuple(Metric(**metric) for metric in kept.pop("metrics"))
        return cls(**{**kept, "tags": tuple(kept["tags"])}, transitions=transitions, metrics=metrics)


def job_arn(name: str) -> str:
    return arn_of("sagemaker", f"training-job/{name}")
