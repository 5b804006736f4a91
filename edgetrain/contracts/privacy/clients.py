"""Differential privacy for whole clients: the settings of a run, and the parameters of each round (docs/privacy.md).

Each update is clipped to a norm, and Gaussian noise is added, so that the model reveals little about any one client.
`examples.py` has the weaker guarantee for single examples, and `uses.py` the accounting over several runs.

The models here follow a round. `PrivacySettings` is the field `privacy` of a run's input. From it, the step
ReservePrivacy makes each round's `RoundPrivacy`, charges the task's budget, and stores a `ReservedRound`. Clients get
only `ClientPrivacy`, in the round's terms. CloseRound records `SpentPrivacy`. The *service* is the operator's side.
"""

from typing import Annotated, Any, Final, Literal, Self

from pydantic import BeforeValidator, Field, model_validator

from edgetrain.contracts.base import Contract, Identifier, Sha256, optional
from edgetrain.contracts.privacy.uses import DEFAULT_DELTA, ModelPrivacy

#: The value of `clip_norm` with which the norm follows the median norm of the updates, from round to round.
ADAPTIVE: Final = "adaptive"
MAX_CLIP_NORM: Final = 10_000.0
#: Where noise is added: by `CloseRound` to a round's sum, or by each client to its own update.
NoisePlace = Literal["server", "client"]


def _check_clip_norm(given: Any) -> Any:
    """Check the value before pydantic does, whose message would list every type that the value may have."""
    is_number = isinstance(given, int | float) and not isinstance(given, bool)
    if given != ADAPTIVE and not (is_number and 0 < given <= MAX_CLIP_NORM):
        raise ValueError(f"expected a number above 0 and at most {MAX_CLIP_NORM:,.0f}, or {ADAPTIVE!r}")
    return given


class PrivacySettings(Contract):
    """Privacy settings of a run: the maximum norm of an update, and either the noise or the epsilon to reach."""

    clip_norm: Annotated[float | Literal["adaptive"], BeforeValidator(_check_clip_norm)] = Field(
        default=ADAPTIVE, description="Larger updates are scaled down to this norm; `adaptive` uses their median norm."
    )
    noise_multiplier: float | None = Field(
        default=None, ge=0.3, le=1000, description="Standard deviation of the noise, as a multiple of the clip norm."
    )
    epsilon: float | None = Field(
        default=None, gt=0, le=50, description="Maximum privacy loss per client over all rounds. Determines the noise."
    )
    # The delta of (epsilon, delta)-differential privacy: roughly, the probability that the bound epsilon fails.
    delta: float = Field(default=DEFAULT_DELTA, gt=0, lt=1)
    where: NoisePlace = Field(default="server", description="Whether the service or each client adds the noise.")
    device_rounds: int | None = optional("The most rounds of the run that one device takes part in.", ge=1)
    max_error: float | None = optional(
        "For an error that is measured with noise: a client's larger error counts as this one.", gt=0
    )

    @model_validator(mode="after")
    def _is_whole(self) -> Self:
        """Check the settings that depend on one another."""
        if (self.noise_multiplier is None) == (self.epsilon is None):
            raise ValueError("expected either epsilon or noise_multiplier")
        if self.where == "client" and self.clip_norm == ADAPTIVE:
            raise ValueError(
                "privacy.clip_norm is 'adaptive': expected a number if clients add the noise, "
                "because the service cannot see which updates were clipped"
            )
        return self


class ClientPrivacy(Contract):
    """A client's protection of its update: it limits the norm, and adds noise if there is a `noise_multiplier`."""

    clip_norm: float = Field(gt=0)
    noise_multiplier: float | None = Field(default=None, gt=0, description="Null if the service adds the noise.")


class RoundPrivacy(Contract):
    """The privacy parameters of a round, fixed before the training.

    `epsilon` and `delta` bound the privacy loss of a client over the run's rounds until this one.
    The sum is divided by `expected_clients`, not by the actual number of clients. The noise is derived from a secret
    whose SHA-256 is `seed_sha256`. `model` is what the round's model reveals with all that it depends on.
    """

    clip_norm: float = Field(gt=0)
    noise_multiplier: float = Field(gt=0)
    where: NoisePlace
    # The chance of each imported client to be drawn for the round. It is 1 if the run has no imported clients.
    sampling_probability: float = Field(gt=0, le=1)
    # The run's `clients_per_round`. The actual number varies, because each client is drawn independently.
    expected_clients: int = Field(ge=1)
    epsilon: float = Field(ge=0)
    delta: float
    seed_sha256: Sha256
    model: ModelPrivacy | None = optional()

    @property
    def of_clients(self) -> ClientPrivacy:
        """Return the parameters that clients need."""
        return ClientPrivacy(
            clip_norm=self.clip_norm, noise_multiplier=self.noise_multiplier if self.where == "client" else None
        )


class ReservedRound(Contract):
    """`privacy.json`: a round whose share of the budget is reserved, and the clients that were drawn for it."""

    privacy: RoundPrivacy
    # Only imported clients, which Lambda functions train, are drawn.
    clients: tuple[Identifier, ...]


class SpentPrivacy(Contract):
    """The privacy part of a closed round's record: the run's privacy loss so far, and the next round's clip norm."""

    epsilon: float = Field(ge=0)
    delta: float
    next_clip_norm: float
    # A copy of `RoundPrivacy.model`: the loss together with all earlier uses of the budget.
    model: ModelPrivacy | None = optional()
