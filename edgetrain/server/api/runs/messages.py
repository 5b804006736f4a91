"""The API's responses about runs.

These models are the source of the OpenAPI description, so their docstrings and field descriptions are written for the
API's users. The names of clients appear only for administrators, who may also read them in the run's report.

The route functions in this package build them, and `routes.py` says which route returns which. `ResumeRequest` is the
only request here. The descriptions use these terms:

- A *run without rounds* trains nothing, and only measures a version. A *comparison* is such a run, with which another
  run compares its new version with the live one.
- In a *private* run, the real numbers of participants must stay hidden, so fields have expected numbers or are empty.
- *Masked* means with secure aggregation. The masks come from the mask *keeper*, or from the other sites as *peers*.
- A *trainer* is a task's own training code. A *verdict* says in words how good a version is.

A field that is declared with `optional` or `exclude_if` is left out of the JSON while it has its default.
"""

from typing import Annotated, Any, Literal

from pydantic import Field

from edgetrain.contracts import ClientKind, ClientSettings, Contract, Identifier, RoundNumber
from edgetrain.contracts.base import optional
from edgetrain.contracts.executions import Status
from edgetrain.contracts.listed.results import Epsilon, RunResult, ShownMetric
from edgetrain.contracts.listed.runs import BriefRun
from edgetrain.contracts.metrics import ABOUT_MEANS
from edgetrain.contracts.seen import SEEN, SeenRun
from edgetrain.contracts.subgroups import SubgroupTable
from edgetrain.contracts.trainers import TrainerSettings
from edgetrain.contracts.verdicts import Verdict

#: A number for each kind of client: `lambda`, `device`, `browser` or `site`.
ByKind = dict[ClientKind, Annotated[int, Field(ge=0)]]
RoundState = Literal["training", "summing", "testing"]


class RunPrivacy(Epsilon):
    """The privacy loss of a run's latest model."""

    planned_epsilon: float | None = Field(description="That of the input; null if the input sets the noise instead.")


class RunEntry(BriefRun):
    """The status of a run."""

    number: int | None = Field(
        default=None,
        description="Its number among the task's runs, which never changes. "
        "A comparison has that of the run that caused it. "
        "Null while the run is being started, or if it was refused.",
    )
    caused_by: Identifier | None = optional("For a comparison: the run whose version it compares with the live one.")
    measured_version: int | None = optional("The version that a run without rounds measures.")
    stopped_at: str | None = Field(description="null if the run is running, or ended more than 90 days ago.")
    error: str | None = Field(description="Message of the error, if the run failed.")
    has_diverged: bool = Field(
        default=False,
        exclude_if=lambda has_diverged: not has_diverged,
        description=(
            "For administrators, in `GET /runs/{run}`: true if it failed because numbers grew too large. "
            "Otherwise left out."
        ),
    )
    strategy: str | None = Field(default=None, description="Null while the run is being started, or if it was refused.")
    is_masked: bool = Field(default=False, description="True with secure aggregation.")
    has_peers: bool = Field(
        default=False, description="True if the run's sites mask against each other, without a keeper."
    )
    privacy: RunPrivacy | None = None
    result: RunResult | None = None


class Difference(Contract):
    """A setting in which runs differ, as in the report that compares them."""

    setting: str = Field(examples=["client.learning_rate"])
    values: dict[str, str] = Field(description="By run. A run that does not have the setting is left out.")


class RunList(Contract):
    """One page of runs, by default newest first. Send `next` to get the following page; it is null on the last."""

    runs: tuple[RunEntry, ...]
    next: Identifier | None
    total: int = Field(default=0, ge=0, description="Number of runs on all pages.")
    is_complete: bool = Field(
        default=True,
        description=(
            "False if there was no time to look at all runs for `search` or `sort=result`. Ask again for the others."
        ),
    )
    comparisons: tuple[RunEntry, ...] = Field(
        default=(), description="With `view=nested`: the comparisons that these runs have caused, oldest first."
    )
    differences: tuple[Difference, ...] = Field(
        default=(),
        description=(
            "With `ids`, except in the views `nested` and `brief`. "
            "Only administrators get the names of sites and clients."
        ),
    )


class Spread(Contract):
    """A metric over clients, each measured on its own test set."""

    clients: int = Field(ge=1)
    # The 10th, 50th and 90th percentile of the clients' values.
    p10: float
    p50: float
    p90: float


class RefusedUpdates(Contract):
    """Updates that were refused for one reason."""

    reason: str = Field(description="Class name of the error (docs/reference/errors.md).", examples=["UpdateNotFinite"])
    about: str = Field(description="Explanation of the error.")
    count: int = Field(ge=1)


class ReportedMetrics(Contract):
    """The sites or devices that have measured a model on their own test sets."""

    kind: Literal["site", "device"]
    clients: int = Field(ge=0, description="Number of those whose counts and sums were added.")
    examples: int = Field(ge=0, description="Their test examples.")
    why: str | None = Field(description="The reason, if there are no metrics.")


class WatchedRound(Contract):
    """A finished round. It never changes."""

    round: RoundNumber
    updates: ByKind = Field(
        description="Number of accepted updates by kind of client.", examples=[{"lambda": 8, "browser": 2}]
    )
    missing_devices: int | None = Field(
        default=None,
        exclude_if=lambda count: count is None,
        description=(
            "How many fewer devices and browsers have answered than the round wanted. "
            "Left out if none, or in a private run."
        ),
    )
    missing_names: tuple[str, ...] = Field(
        default=(),
        exclude_if=lambda names: not names,
        description="The names of up to 20 of these devices, in a small fleet. Only administrators get them.",
    )
    refused: tuple[RefusedUpdates, ...]
    metrics: dict[str, float] = Field(description="Metrics of the round's model on the test set, or as `reported`.")
    client_means: tuple[str, ...] = Field(default=(), description=ABOUT_MEANS)
    reported: ReportedMetrics | None = Field(
        default=None, description="Null unless `metrics` come from sites or devices."
    )
    shown: ShownMetric = Field(description="The metric to show.")
    spread: dict[str, Spread] = Field(
        description="Metrics over the clients' own test sets; empty if no client evaluates."
    )
    train_metrics: dict[str, float] | None = Field(
        default=None,
        description="The figures that a trainer's `train` reports, as means over the clients that share them.",
    )
    seconds: float = Field(description="Duration from the selection of clients to the evaluation.")
    is_private: bool = Field(
        default=False,
        description=(
            "True in a private run: `updates` are the expected numbers, `refused` is empty, and `seconds` is 0."
        ),
    )
    epsilon: float | None = Field(default=None, description="In a private run: that of the round's model, per client.")


class Waiting(Contract):
    """The clients for which a round waits."""

    kind: Literal["device", "site"] = Field(description="Browsers count as devices.")
    places: int = Field(ge=1, description="Number of their updates with which the round ends.")
    received: int | None = Field(ge=0, description="Null in a private run.")
    until: str = Field(description="The deadline, at which the round continues without the others. UTC, ISO 8601.")
    sites: tuple[Identifier, ...] = Field(
        default=(), description="The sites that have not answered. Only for administrators, and not in a private run."
    )


class LiveRound(Contract):
    """The round in progress."""

    round: RoundNumber
    state: RoundState = Field(
        description="The step of the round: clients train, their updates are summed, or the new model is evaluated."
    )
    started_at: str = Field(description="UTC, ISO 8601.")
    clients: ByKind = Field(
        description="Number of participants by kind. Devices and browsers may join during the round."
    )
    updates: ByKind = Field(description="Number of received updates by kind of client.")
    refused: tuple[RefusedUpdates, ...]
    is_private: bool = Field(
        default=False,
        description="True in a private run: `clients` are the expected numbers, and `updates` and `refused` are empty.",
    )
    waiting: Waiting | None = Field(default=None, description="Null unless it waits for devices, browsers or sites.")


class RunRounds(Contract):
    """A run with its finished rounds."""

    run: RunEntry
    rounds: tuple[WatchedRound, ...] = Field(description="Rounds after `after`, one page at a time.")
    after: int = Field(ge=0, description="Send it with the next request to receive only new rounds.")
    more: bool = Field(description="True if there are more finished rounds, which can be requested at once.")


class WatchedRun(RunRounds):
    """A run with its finished rounds and the round in progress."""

    live: LiveRound | None
    measuring: Waiting | None = optional("Set while a run without rounds waits for devices or sites.")
    comparisons: tuple[RunEntry, ...] = Field(default=(), description="Those that it has caused, oldest first.")
    beside: tuple[RunRounds, ...] = Field(default=(), description="Those of the runs of `beside` that exist.")
    differences: tuple[Difference, ...] = Field(
        default=(), description="With `beside`: the settings in which the runs differ."
    )


class RunCost(Contract):
    """A run's cost on AWS by list prices, as in its report."""

    dollars: float
    rounds: int = Field(description="Number of rounds that it covers. If more are done, ask again for the rest.")
    prices_of: str = Field(description="Date of the prices.")


class ReportLink(Contract):
    """The HTML report of a run."""

    url: str = Field(description="Readable by a plain GET until `expires_at`, without a token. Do not log it.")
    expires_at: str = Field(description="UTC, ISO 8601.")


class RunDetails(Contract):
    """A run's settings, cost and report."""

    run_id: Identifier
    task: Identifier
    title: str = Field(description="The task's title.")
    input: dict[str, Any] = Field(
        description=(
            "The input with its defaults (docs/reference/run-input.md), without `cohorts`. "
            "`sites` is only for administrators."
        )
    )
    client: ClientSettings
    trainer_settings: TrainerSettings = None
    site_count: int = Field(ge=0)
    cost: RunCost | None = Field(
        description=(
            "That of a private run is only for administrators, and counts an update for each client that was drawn."
        )
    )
    report: ReportLink | None = Field(description="Only for administrators, after the run has succeeded or failed.")
    verdict: Verdict | None = Field(
        default=None,
        description="How good the published version is, or the one that a run without rounds has measured.",
    )
    subgroups: SubgroupTable | None = optional("Of a run without rounds that has `by`. Only for administrators.")


class LaunchedRun(Contract):
    """A started run.

    `how` is `started` if this request has started it, `attached` if an earlier request did, and `complete` if the run
    has already succeeded.
    """

    run_id: Identifier
    how: Literal["started", "attached", "complete"]


class StoppedRun(Contract):
    """The final status of a run: `ABORTED`, unless it had ended before."""

    run_id: Identifier
    status: Status


class ResumeRequest(Contract):
    """Id of a stopped or failed run, to resume it with its input."""

    run_id: Identifier
    seen: SeenRun | None = optional(SEEN)


class StopRequest(Contract):
    """The request to stop a run. The body may be empty."""

    seen: SeenRun | None = optional(SEEN)
