"""The *terms* of a round: everything that a client must know to make its update, which is checked against them.

The *spec* is the task's description in `task.json`.
"""

from typing import Any

from pydantic import Field

from edgetrain.contracts.base import Contract, Identifier, RoundNumber, Sha256, optional
from edgetrain.contracts.learners import LearnerSpec
from edgetrain.contracts.privacy.clients import ClientPrivacy
from edgetrain.contracts.privacy.masks import Masks
from edgetrain.contracts.privacy.peers import PeerMasks
from edgetrain.contracts.rounds import NumberFormat
from edgetrain.contracts.run_input import UpdateFormatName
from edgetrain.contracts.tasks import Thresholds
from edgetrain.contracts.training_settings import ClientSettings, NormStatistics


class RoundTerms(Contract):
    """The terms of a round, which are the same for functions, devices, browsers and simulations.

    `settings` have the round's own learning rate.
    """

    run_id: Identifier
    round: RoundNumber
    task: Identifier
    # How the client trains, such as its epochs and its batch size.
    settings: ClientSettings
    number_format: NumberFormat = Field(
        description="Fixed-point format of the round. No number of an update may exceed `max_abs_delta` in magnitude."
    )
    max_examples: int = Field(ge=1, description="Maximum number of examples that a device or browser may train on.")
    max_update_norm: float | None = Field(
        description="Maximum Euclidean norm of the update; null if there is no limit."
    )
    norm_statistics: NormStatistics = Field(
        default="average",
        exclude_if=lambda kept: kept == "average",
        description="`local`: send zeros for the weights that the spec lists under `statistics`.",
    )
    privacy: ClientPrivacy | None = Field(
        default=None,
        exclude_if=lambda privacy: privacy is None,
        description=(
            "Scale the update down to `clip_norm` if its norm is larger, add noise if `noise_multiplier` is set, "
            "and send no loss."
        ),
    )
    masks: Masks | PeerMasks | None = Field(
        default=None,
        exclude_if=lambda masks: masks is None,
        description=(
            "With secure aggregation: the settings for masking the update (docs/secure_aggregation.md). "
            "Never send it unmasked."
        ),
    )
    update_format: UpdateFormatName = Field(
        default="float32",
        exclude_if=lambda name: name == "float32",
        description="Encoding of an update without masks (docs/reference/protocol.md).",
    )
    seed: int = Field(description="Seed for the order of the examples, and for stochastic rounding.")
    trainer: Sha256 | None = optional("If the program is the task's own Python code: its hash (docs/own_trainer.md).")
    learner: LearnerSpec | None = optional("If set, send this learner's sums, and ignore `settings`.")
    thresholds: Thresholds | None = optional(
        "When a version is measured: its thresholds, in place of those in `task.json`. "
        "Equal ones mean that it has none."
    )

    def terms(self) -> dict[str, Any]:
        """Return the fields of `RoundTerms`, for a message that includes them."""
        # `self` may be a subclass with further fields, which are left out.
        return {name: getattr(self, name) for name in RoundTerms.model_fields}
