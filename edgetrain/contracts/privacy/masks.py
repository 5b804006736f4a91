"""The messages of secure aggregation with a mask keeper (docs/secure_aggregation.md).

Each client adds a random *mask* to its update, and encrypts the mask's seed to the *keeper*, a separate function. The
aggregator adds the masked updates, asks the keeper for the sum of their masks, and subtracts it. So it learns only the
sum. A seed is bound to a *context*, such as its run and round, so that it opens for no other sum. `peers.py` has the
masks that sites can use without a keeper.
"""

from typing import Annotated, Final, Literal, Self

from pydantic import Field, model_validator

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, RoundNumber, Sha256

#: A public key on the curve P-256 as an uncompressed point: 65 bytes in base64.
KeeperKey = Annotated[str, Field(pattern=r"^[A-Za-z0-9+/]{87}=$")]
#: The seed of a client's mask, encrypted to that key by HPKE: 113 bytes in base64.
SealedSeed = Annotated[str, Field(pattern=r"^[A-Za-z0-9+/]{151}=$")]
#: Bytes of a masked number. Sums are modulo 2^48 or 2^64.
MaskedBytes = Literal[6, 8]
#: The keeper adds noise only to numbers of this many bytes.
NOISY_BYTES: Final = 8
#: It is part of a seed's context, whose parts are separated by slashes.
Nonce = Annotated[str, Field(pattern=r"^[0-9a-f]{32}$")]
#: The version of a seed's context. The first does not name the bytes of a number.
MasksVersion = Literal[1, 2]
MASKS_VERSION: Final = 2


class Masks(Contract):
    """How the clients of a run mask their updates. Each binds its seed to the sum for which the keeper may use it."""

    keeper: KeeperKey = Field(description="The mask keeper's public key: P-256, an uncompressed point in base64.")
    nonce: Nonce = Field(description="Distinguishes the run from others with the same id.")
    fewest: int = Field(
        ge=2, le=limits.MAX_COHORT, description="Minimum number of clients whose masks the keeper sums."
    )
    weighting: Literal["examples", "uniform"] = Field(
        description="Factor of an update: its number of `examples`, or 1 (`uniform`)."
    )
    version: MasksVersion = Field(
        default=1,
        exclude_if=lambda version: version == 1,
        description="The version of the context to which a seed is bound (docs/secure_aggregation.md).",
    )


def too_few_masked(count: int, fewest: int) -> str:
    """Return the reason why this many masked tallies have no sum."""
    return f"a masked sum needs the tallies of at least {fewest} clients, and only {count} can give one"


class KeeperTerms(Contract):
    """A keeper's public key, the smallest cohort that its owner allows, and the newest context that it knows.

    Earlier keepers name only their key.
    """

    key: KeeperKey
    fewest: int = Field(default=2, ge=2)
    version: MasksVersion = 1


class MaskedRound(Contract):
    """The clients of a round with their sealed seeds, and everything to which the seeds are bound."""

    run_id: Identifier
    round: RoundNumber
    nonce: Nonce
    fewest: int = Field(ge=2)
    # In a private run: the standard deviation of the noise that the keeper adds, in steps of the fixed-point sum.
    noise: int | None = Field(default=None, ge=1, le=2**52, exclude_if=lambda noise: noise is None)
    version: MasksVersion = Field(default=1, exclude_if=lambda version: version == 1)
    masked_bytes: MaskedBytes | None = Field(default=None, exclude_if=lambda size: size is None)
    seeds: dict[Identifier, SealedSeed]

    @model_validator(mode="after")
    def _is_whole(self) -> Self:
        if self.version > 1 and self.masked_bytes is None:
            raise ValueError(f"masked_bytes is missing: expected it with version {self.version}")
        return self


class KeyQuestion(Contract):
    """Asks for the `KeeperTerms`, with the public key to which clients encrypt their seeds."""

    question: Literal["key"] = "key"


class SeedsQuestion(MaskedRound):
    """Asks for the clients whose seeds cannot be opened."""

    question: Literal["seeds"] = "seeds"


class SumQuestion(MaskedRound):
    """Asks for the sum of the masks of all these clients: `count` numbers from number `first` on."""

    question: Literal["sum"] = "sum"
    first: int = Field(ge=0)
    count: int = Field(ge=1, le=limits.MASKS_AT_ONCE)
    masked_bytes: MaskedBytes


KeeperQuestion = Annotated[KeyQuestion | SeedsQuestion | SumQuestion, Field(discriminator="question")]


class AnsweredRound(Contract):
    """The keeper's row of a round whose masks it has summed.

    It answers again for the same clients, but for no others: the difference of two sums could reveal a single mask.
    """

    clients: int
    question_sha256: Sha256
