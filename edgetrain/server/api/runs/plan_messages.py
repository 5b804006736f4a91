"""The API's responses about runs that have not started: what a new run can use, and what it would take.

They answer `GET /plans/options` and `POST /plans`, from which the console builds its form for a new run. Their
docstrings and field descriptions become part of the OpenAPI description.
"""

from typing import Any

from pydantic import Field

from edgetrain.contracts import Contract, Identifier
from edgetrain.contracts.base import optional
from edgetrain.contracts.estimates import CONCURRENCY_QUOTA, ExamplePrivacyPlan, PrivacyPlan
from edgetrain.contracts.tasks import Carried
from edgetrain.contracts.verdicts import InterfaceChange


class TaskBudget(Contract):
    """The privacy budget of a task's data. Runs without `privacy` are refused."""

    epsilon: float
    spent: float = Field(description="Epsilon of all uses so far.")
    delta: float


class PrivateDefaults(Contract):
    """The defaults of a run that protects single examples, where they differ from the task's usual ones."""

    rounds: int
    clients_per_round: int = Field(description="Fewer if its data have fewer.")
    clip_norm: float


class TaskDefaults(Contract):
    """The settings that a run of a task gets unless its input has them."""

    rounds: int
    clients_per_round: int | None = optional("Set if the task has its own default. Fewer if its data have fewer.")
    seed: int
    client: dict[str, float | None] = Field(
        description=(
            "`learning_rate`, `epochs` and `batch_size`, if the task takes them. Null if another setting replaces it."
        )
    )
    dp_sgd: PrivateDefaults | None = optional("Set if the task has a `dp_sgd`, or the learner `Linear`.")


class OwnSetting(Contract):
    """A setting that a task's trainer declares. A run gives its value in `client.tunable`, also as text."""

    name: str
    allowed: str = Field(description="The values that it may have, in words.")
    default: str


class StartableTask(Contract):
    """A task with a training program, and who can train it."""

    task: Identifier
    title: str
    clients: int = Field(ge=0, description="Number of clients in its imported data.")
    devices: int = Field(default=0, ge=0, description="Number of its devices that may train; estimated above 1,000.")
    devices_per_round: int = Field(default=0, ge=0, description="How many of them train by default, without an import.")
    has_trainer: bool = Field(description="True if it has its own training code, which only devices and sites run.")
    has_learner: bool = Field(default=False, description="True if its clients send sums, which are masked by default.")
    budget: TaskBudget | None
    sites: tuple[Identifier, ...] = Field(description="Those that have joined for it, and are not suspended.")
    sites_with_budget: tuple[Identifier, ...] = Field(
        default=(), description="Those of them that train only by DP-SGD."
    )
    defaults: TaskDefaults
    tunable: tuple[OwnSetting, ...] = ()


class DataClient(Contract):
    """One client's imported examples."""

    client: Identifier
    examples: int = Field(description="For training.")
    test_examples: int
    class_count: int | None = Field(
        description="The classes that it trains on. Null if the import has not counted them."
    )
    by_class: tuple[int, ...] = Field(
        description="Its training examples of each of the `classes`, if they are counted."
    )


class DataCounts(Contract):
    """The sizes and classes of a data set. `smallest`, `median` and `largest` are training examples of a client."""

    examples: int = Field(description="For training.")
    test_examples: int = Field(description="In the test set on which every model is measured.")
    test_only_clients: int
    smallest: int
    median: float
    largest: int
    counts_objects: bool = Field(description="True for a detector, whose `by_class` counts objects.")
    class_count: int
    classes: tuple[str, ...] = Field(description="At most 100, the most frequent first.")
    by_class: tuple[int, ...] = Field(description="The training examples of each.")
    caveats: tuple[str, ...] = Field(description="Why figures on this test set may not hold for new examples.")
    clients: tuple[DataClient, ...] = Field(description="One page, the largest first.")
    # The cursor for the next page of `clients`; None on the last page.
    next: Identifier | None


class TaskData(Contract):
    """A task's current data set."""

    stored_at: str | None = Field(description="When it was imported or changed. UTC, ISO 8601.")
    is_changed: bool = Field(description="True if an erasure, `data hold-out` or feedback has made it from an import.")
    is_private: bool = Field(description="True if a privacy budget or a private run withholds counts.")
    counts: DataCounts | None = Field(
        description=(
            "Null with privacy for clients, or if only its trainer counts. With privacy for examples it has no classes."
        )
    )


# In the descriptions, "with `like`" and "with `data`" refer to the request's query parameters.
class PlanOptions(Contract):
    """The tasks and strategies that a run can use."""

    tasks: tuple[StartableTask, ...]
    strategies: tuple[str, ...]
    like: dict[str, Any] | None = Field(
        default=None, description="With `like`: the input of a new run with all settings of that run."
    )
    data: TaskData | None = optional("With `data`, if that task has an import.")


class Estimate(Contract):
    """Time, data transfer and cost of a run, as `edgetrain plan` estimates them."""

    seconds: float
    seconds_per_round: float
    update_bytes: int = Field(description="Size of all updates that clients send.")
    kept_bytes: int = Field(description="Size of the data that the run stores.")
    dollars: float = Field(description="Cost on AWS, by list prices.")
    prices_of: str = Field(description="Date of the prices.")
    is_rough: bool = Field(
        description="True if there are no finished rounds to go by. The time is then a guess for AWS."
    )
    concurrency_quota: int | None = Field(description=CONCURRENCY_QUOTA)
    warnings: tuple[str, ...]


class RunPlan(Contract):
    """The estimate for a run that starts now, or the reason why it would be refused."""

    refusal: str | None = Field(default=None, description="Why it would be refused. All other fields are then null.")
    is_name_taken: bool = Field(
        default=False,
        exclude_if=lambda is_taken: not is_taken,
        description=(
            "True, also with a refusal, if a run has this `run_id`, so that no new one would start. Otherwise left out."
        ),
    )
    rounds: int | None = None
    clients_per_round: int | None = None
    is_masked: bool = Field(
        default=False, description="True if it would have secure aggregation, also by default or for its sites."
    )
    estimate: Estimate | None = None
    no_estimate: str | None = Field(default=None, description="Why there is no estimate.")
    too_few_devices: str | None = Field(
        default=None,
        description=(
            "Why no round could count with the devices that are enrolled now. The run would start, and wait for more."
        ),
    )
    privacy: PrivacyPlan | None = None
    example_privacy: ExamplePrivacyPlan | None = None
    interface_change: InterfaceChange | None = optional("With `promote`: compared with the live version.")
    notes: tuple[str, ...] = Field(
        default=(),
        exclude_if=lambda notes: not notes,
        description="Sentences about which of the task's defaults the run gets.",
    )
    carried: Carried = ()
    site_needs: tuple[str, ...] = Field(
        default=(),
        description=(
            "Sentences about what the run gets because of its sites or its learner, and what it takes of their budgets."
        ),
    )
