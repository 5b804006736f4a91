"""The CloudWatch metrics of the Lambda functions: their names, their units, and the collector of their values.

A function's code adds values to `Measures`, and `edgetrain.deployment.handlers` sends them after each invocation.

A metric's name begins with what emits it: a state of a state machine, a route of the API, or a *tick*, which is a
function that runs each minute. A state may be retried. Only the attempt that did the work emits its metrics:
an attempt that finds the work done emits nothing, so that sums over a run are correct.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Final, Literal

Unit = Literal["Count", "Seconds", "Bytes", "Percent"]


@dataclass(frozen=True)
class Kind:
    """One metric.

    `about`: its description in the generated reference.
    `by_reason`: there is a total and one value for each reason (the class name of an error).
    `by_task`: there is one value for each task and no total.
    """

    unit: Unit
    about: str
    by_reason: bool = False
    by_task: bool = False


#: All metrics but those of cold starts, by name. A round's *cohort* is its selected clients, and its *quorum* is the
#: fewest accepted updates that it needs. A *roll-out* brings a version to devices in stages. *Counts* are the
#: histograms of inputs and answers that devices and endpoints send. *Needs attention* is the operator's list of
#: problems.
KINDS: Final[Mapping[str, Kind]] = MappingProxyType(
    {
        "StartRunStarted": Kind("Count", "New runs; resumed ones are not counted."),
        "TrainClientTrained": Kind("Count", "Clients whose update was stored with its receipt."),
        "TrainClientRefused": Kind("Count", "Clients whose update was refused during training.", by_reason=True),
        "TrainClientFailed": Kind("Count", "Failed attempts of a client that are retried.", by_reason=True),
        "TrainClientSeconds": Kind(
            "Seconds", "Time that a client takes to read its data and train, without storing its update."
        ),
        "TrainClientBytes": Kind("Bytes", "Size of a client's update."),
        "SealRoundAccepted": Kind("Count", "Accepted updates when the round is sealed."),
        "SealRoundSpare": Kind(
            "Count",
            "Accepted updates beyond the quorum; negative if the quorum is missed. "
            "Not measured if the quorum is the whole cohort.",
        ),
        "AggregateTileBytes": Kind("Bytes", "Size of all updates in a tile."),
        "AggregateTileRefused": Kind("Count", "Updates that were refused during aggregation.", by_reason=True),
        "CloseRoundUpdates": Kind("Count", "Updates in the next global model."),
        "CloseRoundExamples": Kind("Count", "Training examples of these updates."),
        "CloseRoundRefused": Kind("Count", "Clients whose update does not count in a closed round.", by_reason=True),
        "EvaluateModelRoundSeconds": Kind(
            "Seconds", "Duration of a round, from the selection of its clients to the evaluated model."
        ),
        "EvaluateModelWorsening": Kind(
            "Percent", "How much worse than expected a version is in a run without rounds.", by_task=True
        ),
        "PublishModelPublished": Kind("Count", "Published versions."),
        "FailRunFailed": Kind("Count", "Failed runs.", by_reason=True),
        "FailRunRefused": Kind("Count", "Those of them that were refused at their start, and so raise no alarm."),
        "RegisterModelRegistered": Kind("Count", "Versions from central training."),
        "PromoteModelPromoted": Kind("Count", "Versions that were promoted after a central training."),
        "RejectModelRejected": Kind(
            "Count", "Versions that were not promoted after a central training.", by_reason=True
        ),
        "FailTrainingFailed": Kind("Count", "Failed central trainings.", by_reason=True),
        "DetectObjectsBestScore": Kind(
            "Percent",
            "Highest score in an image; 0 if nothing was found.",
            by_task=True,
        ),
        "AddDeviceReportStalled": Kind(
            "Percent",
            "100 for a device's report of a stalled roll-out, else 0. The average is the percentage of such reports.",
        ),
        "AddDeviceReportFailed": Kind("Count", "Devices on which the rolled-out version failed."),
        "AddDeviceReportHalted": Kind("Count", "Roll-outs that halted because their version failed on devices."),
        "WatchFleetBacklog": Kind("Seconds", "Age of the oldest counts that a tick has left waiting."),
        "WatchFleetHalted": Kind("Count", "Roll-outs that halted because a stage did not pass."),
        "WatchFleetDistance": Kind(
            "Percent", "Share of a day's values that have moved since the first days, when it is judged.", by_task=True
        ),
        "WatchFleetReferenceDistance": Kind("Percent", "The same, from the version's test data.", by_task=True),
        "WatchFleetAlarming": Kind("Count", "Alarming entries of *Needs attention*, each minute while there are any."),
        "WatchFleetNewFindings": Kind("Count", "Alarming causes that are new, also within an entry that stands."),
    }
)
#: Functions that run each minute. They count no cold starts, because each metric has a monthly price.
TICKS: Final = ("WatchFleet", "RunSchedules")
#: The functions of states and routes have this metric, with the state's or route's name before it.
COLD_START: Final = "ColdStart"
#: Dimensions: the function's folder (`train_client`), the reason, and the task.
SERVICE: Final = "service"
REASON: Final = "reason"
TASK: Final = "task"


@dataclass(frozen=True)
class Measure:
    """One value of a metric."""

    name: str
    value: float
    reason: str | None = None
    task: str | None = None

    @property
    def kind(self) -> Kind:
        """Return the metric's unit, description and dimensions."""
        return KINDS[self.name]


class Measures:
    """Collects the metrics that the steps of one function emit."""

    def __init__(self) -> None:
        self._found: list[Measure] = []

    def add(self, name: str, value: float = 1, *, reason: str | None = None, task: str | None = None) -> None:
        """Record one value; `name` is one of `KINDS`, and needs a reason and a task if its kind has them.

        Raises:
            KeyError: there is no such metric.
            ValueError: a reason or a task is missing, or is not allowed.
        """
        kind = KINDS[name]
        for what, wanted, passed in ((REASON, kind.by_reason, reason), (TASK, kind.by_task, task)):
            if wanted != (passed is not None):
                raise ValueError(f"{name}: expected {'a' if wanted else 'no'} {what}")
        self._found.append(Measure(name, value, reason, task))

    def take(self) -> tuple[Measure, ...]:
        """Return all values recorded since the last call, in order, and forget them."""
        taken = tuple(self._found)
        self._found = []
        return taken
