"""Estimates for a run that has not started: its time, cost and privacy loss.

A run's differential privacy protects either whole clients (`PrivacyPlan`) or single examples by DP-SGD
(`ExamplePrivacyPlan`). In both, `epsilon` and `delta` are the two parameters of the guarantee, and the *clip norm*
bounds what one client or one example contributes.
"""

from typing import Final

from pydantic import Field

from edgetrain.contracts.base import Document
from edgetrain.contracts.sites.run_needs import SiteNeeds
from edgetrain.contracts.tasks import Carried
from edgetrain.contracts.trainers import TrainerSettings

#: The description of the field `concurrency_quota`, for every document that has one.
CONCURRENCY_QUOTA: Final = "The account's unreserved concurrent Lambda executions; null if they may not be read."


class PrivacyPlan(Document):
    """The maximum privacy loss of a private run per client, and its noise."""

    clients: int = Field(
        description="Number of clients in the data, of which each is selected for a round independently."
    )
    clients_per_round: int = Field(description="Expected number of clients in each round.")
    rounds: int
    noise_multiplier: float = Field(description="Standard deviation of the noise, as a multiple of the clip norm.")
    # The random selection of clients strengthens the guarantee, but only against observers who do not know its result.
    # That is why there are two epsilons.
    epsilon: float = Field(description="For those who do not know who was drawn.")
    cohort_epsilon: float = Field(
        description="For those who know who was drawn: the operator, and readers of the report."
    )
    delta: float
    metric_deviation: float | None = Field(
        default=None,
        description=(
            "Largest standard deviation of the noise on the last round's metric, as a share of its range; "
            "null without one."
        ),
    )


class ExamplePrivacyPlan(Document):
    """The maximum privacy loss of a run per example, and its noise."""

    steps: int = Field(description="Number of a client's steps in each round.")
    # The probability that an example is in a step's batch.
    sampling_rate: float
    noise_multiplier: float = Field(
        description="Standard deviation of each step's noise, as a multiple of the clip norm."
    )
    epsilon: float | None = Field(
        description="Of the model, including its task and base versions; null if it has none."
    )
    delta: float
    unprotected: str | None = Field(default=None, description="Why the model has no epsilon.")


class PlanDocument(Document):
    """`edgetrain plan --json`: estimates for a run."""

    task: str
    rounds: int
    clients_per_round: int
    seconds: float = Field(description="Estimated duration of all rounds in this cloud.")
    seconds_per_round: float
    update_bytes: int = Field(description="Size of all updates that clients send.")
    kept_bytes: int = Field(description="Size of the data that the run stores in RunsBucket.")
    dollars: float = Field(description="Cost on AWS, by list prices; the embedded cloud is free.")
    prices_of: str = Field(description="Date of the prices.")
    recorded_runs: tuple[str, ...] = Field(
        description="Finished runs in this cloud that the estimates are based on, newest first."
    )
    is_measured: bool = Field(
        description=(
            "True if the training time was measured on this machine, because no run of the task's program is available."
        )
    )
    sent: int = Field(default=0, description="Number of parameters in a client's update.")
    frozen: int = Field(default=0, description="Number of parameters in frozen layers, which are not sent.")
    privacy: PrivacyPlan | None = Field(default=None, description="Null if the run is not private.")
    example_privacy: ExamplePrivacyPlan | None = Field(default=None, description="Null if the run has none.")
    # If the task has changed since the base version: sentences on which weights are carried over, and which start
    # afresh.
    carried: Carried = ()
    site_needs: SiteNeeds | None = Field(
        default=None, description="What its sites require, and what it takes of their budgets."
    )
    # For a task with its own training code, or with a learner such as trees: the settings that have an effect on it.
    trainer_settings: TrainerSettings = None
    round_timeout_seconds: int | None = Field(default=None, description="The deadline of each round.")
    concurrency_quota: int | None = Field(default=None, description=CONCURRENCY_QUOTA)
    warnings: tuple[str, ...] = Field(
        default=(),
        description=(
            "What the estimate leaves out, a deadline that rounds may miss, and quotas of AWS that the run may exceed."
        ),
    )
