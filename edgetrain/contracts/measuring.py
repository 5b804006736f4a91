"""The part of a ticket that asks a device to measure a run's model on its own test examples.

The device answers with a *tally*: counts and sums from which the metrics of all devices together follow
(docs/adr/0043-one-client.md).

A *ticket* permits a device to do one piece of work in a round, and names the weights to use. When a device asks for
work, it lists the *features* that its release supports. Metrics need examples that were not trained on, so the device
*holds out* some of its own as test examples.
"""

from typing import Literal

from pydantic import Field

from edgetrain.contracts.base import Contract, Identifier, RoundNumber, optional
from edgetrain.contracts.privacy.masks import Masks


class Measuring(Contract):
    """A run's request for metrics. Only a client that names the feature `metrics` gets it."""

    work: Literal["train", "evaluate"] = Field(
        description="`evaluate`: measure the run's last model, and do not train."
    )
    run_id: Identifier
    round: RoundNumber
    wants_metrics: bool = Field(
        description=(
            "Whether to measure the ticket's weights. Test examples are held out of the training in either case."
        )
    )
    least_examples: int = Field(ge=1, description="Hold out nothing if it would be fewer examples than this.")
    # With secure aggregation, a random mask hides the tally, so that only the sum of all devices can be read. The mask
    # keeper removes masks only once for each nonce and round, which is why tallies need their own nonce. `optional`
    # makes a field that defaults to None, and is then left out of the JSON.
    masks: Masks | None = optional("How to mask the tally. Its nonce differs from that of updates.")
    # The device then waits for that ticket. The JSON has this field only if it is true.
    is_last_round: bool = Field(
        default=False,
        exclude_if=lambda is_last: not is_last,
        description="This is the last round that the run plans, so a ticket for `evaluate` follows.",
    )
