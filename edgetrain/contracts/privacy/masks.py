"""The messages of secure aggregation with a mask keeper (docs/secure_aggregation.md).

Each client adds a random *mask* to its update, and encrypts the mask's seed to the *keeper*, a separate function. The
aggregator adds the masked updates, asks the keeper for the sum of their masks, and subtracts it. So it learns only the
sum. A seed is bound to a *context*, such as its run and round, so that it opens for no other sum. `peers.py` has the
masks that sites can use without a keeper.

The messages are used in this order. The server asks for the keeper's key (`KeyQuestion`), and gives `Masks` to the
run's clients. In each round, it asks which of their *sealed* (encrypted) seeds cannot be opened (`SeedsQuestion`), and
then for the sum of the other clients' masks (`SumQuestion`). `edgetrain/federated/masking/keeper.py` answers.
"""

from typing import Annotated, Final, Literal, Self

from pydantic import Field, model_validator

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, RoundNumber, Sha256

#: A public key on the curve P-256 as an uncompressed point: 65 bytes in base64.
KeeperKey = Annotated[str, Field(pattern=r"^[A-Za-z0-9+/]{87}=$")]
#: The seed of a client's mask, encrypted to that key by HPKE (hybrid public key encryption): 113 bytes in base64.
SealedSeed = Annotated[str, Field(pattern=r"^[A-Za-z0-9+/]{151}=$")]
#: Bytes of a masked number. Sums are modulo 2^48 or 2^64.
MaskedBytes = Literal[6, 8]
#: In a private run the keeper may add the noise, but only if the masked numbers have this many bytes.
NOISY_BYTES: Final = 8
#: A run's random id. It is part of a seed's context, whose parts are separated by slashes, so it has only hex digits.
Nonce = Annotated[str, Field(pattern=r"^[0-9a-f]{32}$")]
#: The version of a seed's context. Version 1 does not include the bytes of a masked number.
MasksVersion = Literal[1, 2]
#: The newest version, which the keeper reports in its `KeeperTerms`.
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
    # Here and below, `exclude_if` leaves a field out of the JSON while it has its default.
    version: MasksVersion = Field(
        default=1,
        exclude_if=lambda version: version == 1,
        description="The version of the context to which a seed is bound (docs/secure_aggregation.md).",
    )


def too_few_masked(count: int, fewest: int) -> str:
    """Return the reason why clients' masked tallies have no sum: there are only `count`, and `fewest` are needed."""
    return f"a masked sum needs the tallies of at least {fewest} clients, and only {count} can give one"


class KeeperTerms(Contract):
    """A keeper's public key, the smallest cohort that its owner allows, and the newest context that it knows."""

    key: KeeperKey
    fewest: int = Field(default=2, ge=2)
    version: MasksVersion = 1


class MaskedRound(Contract):
    """The clients of a round with their sealed seeds, and everything to which the seeds are bound."""

    run_id: Identifier
    round: RoundNumber
    nonce: Nonce
    # The run's `Masks.fewest`. It is part of the context, so the seeds do not open if the aggregator lowers it.
    fewest: int = Field(ge=2)
    # In a private run: the standard deviation of the noise that the keeper adds, in steps of the fixed-point sum.
    noise: int | None = Field(default=None, ge=1, le=2**52, exclude_if=lambda noise: noise is None)
    version: MasksVersion = Field(default=1, exclude_if=lambda version: version == 1)
    masked_bytes: MaskedBytes | None = Field(default=None, exclude_if=lambda size: size is None)
    # The sealed seed of each client, by its id.
    seeds: dict[Identifier, SealedSeed]

    @model_validator(mode="after")
    def _is_whole(self) -> Self:
        """Require `masked_bytes` from version 2 on, whose context includes it."""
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
    # A large model's sum is requested in parts. `first` is a position among the numbers of an update.
    first: int = Field(ge=0)
    count: int = Field(ge=1, le=limits.MASKS_AT_ONCE)
    masked_bytes: MaskedBytes


KeeperQuestion = Annotated[KeyQuestion | SeedsQuestion | SumQuestion, Field(discriminator="question")]


class AnsweredRound(Contract):
    """The keeper's row of a round whose masks it has summed.

    It answers again for the same clients, but for no others: the difference of two sums could reveal a single mask.
    """

    # The number of clients in the sum, and a hash of the question without its `first` and `count`.
    clients: int
    question_sha256: Sha256
