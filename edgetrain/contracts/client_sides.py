"""The part of a strategy that clients run, and the pointers to the state that they keep for it (docs/strategies.md).

Some strategies, such as SCAFFOLD, change how a client trains. They may exchange *auxiliary tensors* along with the
weights, and keep state at each client between rounds. A client cannot know by itself whether its update has counted. So
it stores its state under the update's checksum, and is told in its next round which update that was (`CountedUpdate`).

An auxiliary tensor is not a weight of the model, but travels with the weights, as SCAFFOLD's control variates do. A
strategy declares them in named *groups*, and each tensor is called `GROUP//NAME`. An update has *counted* if its round
has accepted it.
"""

from typing import Annotated, Final, Literal

from pydantic import Field

from edgetrain.contracts.base import Contract, Identifier, RoundNumber, Sha256, optional

#: Separates a group's name from a tensor's own name. No weight's name contains it, so it marks an auxiliary tensor.
AUXILIARY: Final = "//"
#: The tensor's own name in a group that is a single tensor, as in `GROUP//value`.
ONLY: Final = "value"
#: The strategies with a client side. `local_layers` is the run's option that keeps some layers at each client, and
#: `own` is a strategy in a user's file.
ClientSideName = Literal["scaffold", "fednova", "ditto", "local_layers", "own"]
GroupName = Annotated[str, Field(pattern=r"^[a-z][a-z0-9_]{0,31}$")]
#: What a group consists of: with "weights", one tensor in the shape of each learned weight; or else a single tensor
#: with this shape.
GroupShape = Literal["weights"] | tuple[Annotated[int, Field(ge=1)], ...]


class ClientHalf(Contract):
    """The client side of a run's strategy, as clients receive it."""

    name: ClientSideName
    code: Sha256 | None = optional("For `own`: SHA-256 of the strategy's file.")
    settings: dict[str, float] = Field(default_factory=dict, description="The strategy's settings by name.")
    local: tuple[str, ...] = Field(
        default=(), description="For `local_layers`: the weights that stay with each client."
    )
    further: dict[GroupName, GroupShape] = Field(
        default_factory=dict,
        max_length=16,
        description="Groups of auxiliary tensors in the global model and in updates.",
    )
    # It is above 1 for a strategy whose clients train more than one model, or one model more than once.
    trainings: int = Field(default=1, ge=1, le=100, description="How often a client trains in a round.")
    has_state: bool = Field(default=True, description="Whether clients keep state between rounds.")
    is_personal: bool = Field(default=False, description="Whether each client has a model of its own.")


class CountedUpdate(Contract):
    """The last update of a client that has counted. Its state is stored under these two values."""

    round: RoundNumber
    sha256: Sha256


class CountedUpdates(Contract):
    """`counted.json`: the last counted update of each client that has trained so far.

    Devices have theirs in the state table.
    """

    clients: dict[Identifier, CountedUpdate] = Field(default_factory=dict)
