"""The records from which the epsilon of a task's data, and that of a model, are computed (docs/privacy.md).

Privacy loss adds up. So every *use* of the clients' data with noise is recorded: a run (`RunShare`), or the statistics
of a generated task (`StatisticsShare`). `PrivacyBudget` has all uses of a task's data, and a version has those on which
it depends.

An epsilon holds only if nothing else that is published comes from these data. So the task and the metrics each have an
*origin*, which says that they are public or have noise.

This module has only the records. `federated/privacy/accounting.py` computes their epsilon, and `budgets.py` in the same
folder charges them. The epsilon here protects whole clients.

- A *share* is one use. Its *noise multiplier* is the noise's standard deviation, divided by the most that one client
  can contribute.
- *Imported* clients have their data in the operator's bucket, and each round draws a random sample of them.
- A *generated* task is one that Edgetrain has written from the data, with the means and deviations of their columns.
- A version's *lineage* is the part of its manifest that says how it was made.
- A field with `optional` or `exclude_if` is left out of the JSON while it has its default.
"""

from typing import Final, Literal, Self

from pydantic import Field, model_validator

from edgetrain.contracts.base import Contract, Identifier, optional
from edgetrain.migrations.records.runs import read_share

DEFAULT_DELTA: Final = 1e-5
#: Where something comes from: it is known without the clients' data,
#: was computed from them with noise and charged to their budget, or was taken from them as they are.
Origin = Literal["public", "noise", "clients"]


class RunShare(Contract):
    """A run's use of the data: a number of rounds with this noise, and `measurements` of a metric with `metric_noise`.

    Each round has a sample of the imported clients, of this probability. A device is not drawn, and takes
    part in at most `device_rounds`. `clients` says which of the two kinds train.
    `reserved` is the number of rounds for which the budget keeps room while the run is in progress.
    """

    run_id: Identifier
    rounds: int = Field(ge=1)
    noise_multiplier: float = Field(gt=0)
    sampling_probability: float = Field(gt=0, le=1)
    clients: Literal["imported", "devices", "both", "unknown"]
    device_rounds: int | None = optional(ge=0)
    metric_noise: float | None = optional(gt=0)
    measurements: int = Field(default=0, ge=0, exclude_if=lambda count: not count)
    reserved: int | None = optional(ge=1)

    _read = model_validator(mode="before")(read_share)

    @property
    def has_devices(self) -> bool:
        """Return whether the run is known to have devices. Each is charged only for the rounds that it took part in."""
        return self.clients in ("devices", "both")

    @property
    def rounds_of_a_device(self) -> int:
        """Return the most rounds of this run in which one device can have taken part.

        A run with unknown clients is assumed to have had devices if it drew no sample.
        """
        if self.clients == "unknown":
            return self.rounds if self.sampling_probability == 1 else 0
        if self.clients == "imported":
            return 0
        return self.rounds if self.device_rounds is None else min(self.rounds, self.device_rounds)


class StatisticsShare(Contract):
    """The means and deviations of a generated task, computed once from all imported clients with this noise."""

    # The id of this one publication of noisy statistics. Tasks with the same id are charged only once.
    release: Identifier
    noise_multiplier: float = Field(gt=0)


class Uses(Contract):
    """Uses of a task's data with noise. Their epsilon is that of all together."""

    runs: tuple[RunShare, ...] = ()
    statistics: tuple[StatisticsShare, ...] = Field(default=(), exclude_if=lambda shares: not shares)

    def including(self, share: RunShare | StatisticsShare) -> Self:
        """Return these uses with one more. A run's share replaces its earlier one, and equal statistics count once."""
        if isinstance(share, StatisticsShare):
            return self.model_copy(update={"statistics": tuple(dict.fromkeys((*self.statistics, share)))})
        others = tuple(other for other in self.runs if other.run_id != share.run_id)
        return self.model_copy(update={"runs": (*others, share)})


class PrivacyBudget(Uses):
    """The state table's row of a task's data. Without `epsilon` the budget is unlimited, but its use is still recorded.

    `exposing_programs` have values that were taken from the clients' data. Every client that may train can read them.
    """

    task: Identifier
    epsilon: float | None = Field(default=None, gt=0)
    delta: float = Field(default=DEFAULT_DELTA, gt=0, lt=1)
    #: What an operator has entered for runs whose records a restore has lost.
    #: It is added to the epsilon of the other uses.
    lost_epsilon: float = Field(default=0, ge=0, exclude_if=lambda epsilon: not epsilon)
    exposing_programs: tuple[Identifier, ...] = Field(default=(), exclude_if=lambda programs: not programs)
    #: Counts the changes, so that a row from an earlier time shows (`server/state/budget_copies.py`).
    revision: int = Field(default=0, ge=0, exclude_if=lambda revision: not revision)
    #: Set from the row's recovery out of its copy until somebody confirms it: the runs that the row lacked.
    recovered_runs: tuple[Identifier, ...] | None = optional()
    #: When somebody last confirmed `lost_epsilon`, and the time of the `RestoreMark` that this has answered.
    confirmed_at: str | None = optional()
    confirmed_restore: str | None = optional()


class RestoreMark(Contract):
    """When a deployment was first started from a backup."""

    at: str


class TaskOrigin(Contract):
    """The origin of a task's classes, columns, first weights and settings (docs/privacy.md).

    With `noise`, `release` names the one computation of its statistics.
    `given` is a checksum of the public values from which the task was generated.
    """

    kind: Origin
    release: Identifier | None = optional()
    noise_multiplier: float | None = optional(gt=0)
    given: str | None = optional()

    @model_validator(mode="after")
    def _is_whole(self) -> Self:
        has_noise = self.kind == "noise"
        if (self.release is not None) != has_noise or (self.noise_multiplier is not None) != has_noise:
            raise ValueError("expected release and noise_multiplier with the kind noise, and only with it")
        return self

    @property
    def share(self) -> StatisticsShare | None:
        """Return what the task's statistics have used of the data, if they were computed with noise."""
        if self.release is None or self.noise_multiplier is None:
            return None
        return StatisticsShare(release=self.release, noise_multiplier=self.noise_multiplier)


class RunOrigins(Contract):
    """The origins of all that a private run publishes besides its noisy sums. None of them can be `clients`.

    `metrics` is None if they are left out. `earlier` are the uses that the task and the base versions bring along.
    `unprotected` says why the run's models have no epsilon, if they have none.
    """

    task: Literal["public", "noise"]
    metrics: Literal["public", "noise"] | None
    earlier: Uses = Uses()
    unprotected: str | None = optional()


class PrivacyLoss(Contract):
    """An epsilon for those who do not know which clients were drawn, and `cohort_epsilon` for those who do."""

    epsilon: float = Field(ge=0)
    cohort_epsilon: float = Field(ge=0)
    delta: float


class ModelPrivacy(Contract):
    """What a private run's model reveals.

    `loss` covers its run's `share` so far and all earlier uses. It is null if the model has no epsilon.
    """

    share: RunShare
    loss: PrivacyLoss | None
    #: Whether the model's metric is published with noise.
    is_measured: bool = Field(default=False, exclude_if=lambda is_measured: not is_measured)


class VersionPrivacy(Contract):
    """The entry `privacy` in the lineage of a private run's version.

    Runs that start from the version are charged for all uses that it depends on.
    """

    origins: RunOrigins
    share: RunShare

    @property
    def uses(self) -> Uses:
        """Return all uses that the version depends on."""
        return self.origins.earlier.including(self.share)


class EpsilonLapse(Contract):
    """Stored with a version whose epsilon no longer holds. `why` is worded to follow "because"."""

    why: str


class PrivacyCondition(Contract):
    """One of the things that an epsilon has to cover, and whether it does (docs/privacy.md)."""

    # What it is about: the task's values, the metrics, the base version, the published counts of clients and examples,
    # or the noise that a trainer's own code adds. `federated/privacy/conditions.py` makes the conditions.
    name: Literal["task", "metrics", "base", "counts", "noise"]
    state: Literal["holds", "unknown", "broken"]
    why: str
    is_surprising: bool = Field(
        default=False,
        exclude_if=lambda is_surprising: not is_surprising,
        description="True if it holds, but not in the way that a user would expect.",
    )
