"""Differential privacy for single examples, by DP-SGD at each client (docs/privacy.md#privacy-for-single-examples).

A user gives `ExamplePrivacySettings`, usually with an epsilon. The run derives the noise from them, and clients get
`ExamplePrivacy`. `ExampleUses` lists all steps that a model depends on, because their privacy losses add up.

A *use* is one run's steps of DP-SGD, or one release of a task's noisy statistics. `optional` declares a field that
defaults to None, and is then left out of the JSON.
"""

from typing import Final, Self

from pydantic import Field, model_validator

from edgetrain.contracts.base import Contract, Identifier, optional
from edgetrain.contracts.privacy.clients import MAX_CLIP_NORM
from edgetrain.contracts.privacy.uses import DEFAULT_DELTA

MIN_EXAMPLE_NOISE: Final = 0.3
MAX_EXAMPLE_NOISE: Final = 1000.0
MAX_EXAMPLE_EPSILON: Final = 50
#: The smallest budget (`max_example_epsilon`) that a new site gets. Below it, even the largest noise does not suffice
#: for a usual run.
MIN_BUDGET: Final = 0.1
#: The default probability that an example is in a step's batch.
SAMPLING_RATE: Final = 0.1
#: The smallest clip norm and sampling rate.
MIN_NORM_OR_RATE: Final = 1e-6


class ExamplePrivacy(Contract):
    """DP-SGD at a client. With the number of steps, it determines what an update reveals about one example."""

    clip_norm: float = Field(
        ge=MIN_NORM_OR_RATE,
        le=MAX_CLIP_NORM,
        description="An example's gradient is scaled down to this norm if it is longer.",
    )
    noise_multiplier: float = Field(
        ge=MIN_EXAMPLE_NOISE,
        le=MAX_EXAMPLE_NOISE,
        description="Standard deviation of the noise in each step's sum of gradients, as a multiple of the clip norm.",
    )
    sampling_rate: float = Field(
        ge=MIN_NORM_OR_RATE,
        le=1,
        description="Probability that an example is in a step's batch. It replaces `batch_size`.",
    )


class ExamplePrivacySettings(Contract):
    """The settings of a run that protects single examples: either the noise, or the epsilon to reach."""

    epsilon: float | None = Field(
        default=None,
        gt=0,
        le=MAX_EXAMPLE_EPSILON,
        description="Maximum privacy loss per example over all rounds. Determines the noise.",
    )
    noise_multiplier: float | None = Field(
        default=None,
        ge=MIN_EXAMPLE_NOISE,
        le=MAX_EXAMPLE_NOISE,
        description="Standard deviation of each step's noise, as a multiple of the clip norm.",
    )
    # The delta of the (epsilon, delta) guarantee.
    delta: float = Field(default=DEFAULT_DELTA, gt=0, le=0.01)
    clip_norm: float = Field(
        default=1.0, ge=MIN_NORM_OR_RATE, le=MAX_CLIP_NORM, description="Maximum norm of one example's gradient."
    )
    sampling_rate: float = Field(
        default=SAMPLING_RATE,
        ge=MIN_NORM_OR_RATE,
        le=1,
        description="Probability that an example is in a step's batch.",
    )
    scaling_rounds: int | None = optional(
        "The first rounds, which measure how to centre and scale the inputs and labels. "
        "By default the task's `dp_sgd` decides.",
        ge=0,
    )
    label_free_from: int | None = optional(
        "From this round on, clipping does not depend on an example's label, which keeps probabilities true. "
        "By default the task's `dp_sgd` decides.",
        ge=1,
    )

    @model_validator(mode="after")
    def _is_whole(self) -> Self:
        if (self.noise_multiplier is None) == (self.epsilon is None):
            raise ValueError("expected either epsilon (--example-epsilon) or noise_multiplier")
        return self


class ExampleUse(Contract):
    """Steps that an example may have been in. `id` is that of their run, or of the release of a task's statistics."""

    id: Identifier
    privacy: ExamplePrivacy
    steps: int = Field(ge=0)


class ExampleUses(Contract):
    """The uses of the examples that a model depends on.

    If the model has no epsilon per example, `unprotected` says why.
    """

    uses: tuple[ExampleUse, ...] = ()
    # For example, the model may depend on earlier training without this protection.
    unprotected: str | None = optional()

    def including(self, use: ExampleUse) -> Self:
        """Return the uses with this one."""
        return self.model_copy(update={"uses": (*self.uses, use)})
