"""The mask keeper, which decrypts the clients' seeds and returns the sum of their masks. It never sees an update.

The aggregator has the masked updates, so any single mask would reveal one. The keeper therefore does not trust the
aggregator's questions (docs/adr/0026):

- It sums the masks of at least `fewest` clients.
- It answers for only one set of clients in each round, because two sums could be subtracted.
- It gives the same noise for the same question, because fresh noise could be averaged away.

Each client expands a random *seed* into its *mask*, adds that to its update, and encrypts the seed to the keeper. The
encryption binds the seed to a *context*: the run with its random `nonce`, the round, the client, `fewest` and the
noise. If a *question* of the aggregator changes any of these, the seed cannot be decrypted. Masked numbers have
`masked_bytes` bytes, 6 or 8, and their sums wrap around.
"""

import hashlib
import hmac
from typing import Protocol

import numpy as np
import numpy.typing as npt

from edgetrain.common.p256 import PrivateKey, private_pem
from edgetrain.contracts import (
    MASKS_VERSION,
    MIN_MASKED,
    NOISY_BYTES,
    AnsweredRound,
    KeeperTerms,
    MaskedRound,
    SeedsQuestion,
    SumQuestion,
)
from edgetrain.errors import MasksRefused
from edgetrain.federated.bounds import BLOCK
from edgetrain.federated.masking.ring import pack_elements
from edgetrain.federated.masking.seeds import encode_context, encode_public_key, open_seed
from edgetrain.federated.masking.streams import expand_seed
from edgetrain.federated.privacy.noise import discrete_gaussian
from edgetrain.federated.weights import split_into_chunks
from edgetrain.migrations.protocol.masks import list_context_versions


class AnsweredRounds(Protocol):
    """The keeper's memory of the rounds that it answered."""

    def claim(self, question: MaskedRound, row: AnsweredRound) -> bool:
        """Record the question for which a round is answered.

        Returns False if the round was answered for a different one.
        """
        ...


class Keeper:
    """An implementation of `MaskKeeper` that holds the private key. It sums the masks of at least `fewest` clients."""

    def __init__(self, key: PrivateKey, answered: AnsweredRounds, fewest: int = MIN_MASKED) -> None:
        self._key = key
        self._answered = answered
        self._fewest = fewest
        #: The seeds of the last question, because a sum is requested in parts.
        self._opened: tuple[MaskedRound | None, dict[str, bytes | None]] = (None, {})

    def key(self) -> str:
        """Return the public key."""
        return encode_public_key(self._key)

    def terms(self) -> KeeperTerms:
        """Return the public key, and the fewest clients of a sum."""
        return KeeperTerms(key=self.key(), fewest=self._fewest, version=MASKS_VERSION)

    def unreadable(self, question: SeedsQuestion) -> tuple[str, ...]:
        """Return the clients whose seeds cannot be decrypted in this round's context."""
        return tuple(client for client, seed in self._decrypt_seeds(question).items() if seed is None)

    def masks(self, question: SumQuestion) -> bytes:
        """Return a part of the sum of the clients' masks, less the round's noise. Raises as `MaskKeeper.masks` does.

        The part has `question.count` numbers, from position `question.first` of the update.
        """
        if question.noise is not None and question.masked_bytes != NOISY_BYTES:
            raise MasksRefused(
                f"round {question.round} of {question.run_id}: "
                f"noise was requested for numbers of {question.masked_bytes} bytes: expected {NOISY_BYTES}"
            )
        # The keeper's owner and the run each set a minimum, and both have to hold.
        fewest = max(self._fewest, question.fewest)
        if len(question.seeds) < fewest:
            raise MasksRefused(
                f"round {question.round} of {question.run_id}: "
                f"the masks of {len(question.seeds)} clients were requested: expected at least {fewest}"
            )
        opened = self._decrypt_seeds(question)
        seeds = [seed for seed in opened.values() if seed is not None]
        if len(seeds) < len(opened):
            raise MasksRefused(
                f"round {question.round} of {question.run_id}: {len(opened) - len(seeds)} seeds cannot be decrypted: "
                "expected seeds for this keeper and this round"
            )
        # The round is claimed only after all checks, so that a refused question does not use it up.
        row = _summarize_question(question)
        if not self._answered.claim(question, row):
            raise MasksRefused(
                f"round {question.round} of {question.run_id} was already summed for other clients: "
                "expected the same clients"
            )
        # Overflow is intended: the sum is modulo 2^64, and `pack_elements` drops the bits beyond `masked_bytes`.
        total = np.zeros(question.count, np.uint64)
        for start, stop in split_into_chunks(question.count, BLOCK):
            for seed in seeds:
                total[start:stop] += expand_seed(seed, question.first + start, stop - start, question.masked_bytes)
        if question.noise is not None:
            total -= self._draw_noise(question, row).view(np.uint64)  # it stays in the sum when the masks are removed
        return pack_elements(total, question.masked_bytes).tobytes()

    def _draw_noise(self, question: SumQuestion, row: AnsweredRound) -> npt.NDArray[np.int64]:
        """Draw the noise of a private round.

        It follows from the keeper's key, so that the same question gets the same answer. `question.noise` is its
        standard deviation, in units of the fixed-point sum.
        """
        secret = private_pem(self._key)
        seed = hmac.digest(secret, f"noise/{question.nonce}/{row.question_sha256}".encode(), "sha256")
        return discrete_gaussian(seed, question.first, question.count, float(question.noise or 0))

    def _decrypt_seeds(self, question: MaskedRound) -> dict[str, bytes | None]:
        """Return each client's decrypted seed, or None for one that cannot be decrypted.

        The last question's result is cached.
        """
        # Only the fields of `MaskedRound` are kept, so that questions for different parts of a sum compare as equal.
        asked = MaskedRound(**{name: getattr(question, name) for name in MaskedRound.model_fields})
        if self._opened[0] != asked:
            versions = list_context_versions(asked)
            opened = {}
            for client, sealed in asked.seeds.items():
                contexts = (
                    encode_context(terms, terms.run_id, terms.round, client, terms.masked_bytes, terms.noise)
                    for terms in versions
                )
                opened[client] = next(
                    filter(None, (open_seed(sealed, self._key, context) for context in contexts)), None
                )
            self._opened = asked, opened
        return self._opened[1]


def _summarize_question(question: SumQuestion) -> AnsweredRound:
    """Return what the keeper remembers of a question: its number of clients, and a hash of what it asks for.

    The range of elements is left out, because one sum is requested in several parts.
    """
    # The hash is stored, and seeds the noise. If its form changed, a round that was already answered would be refused.
    fields = [question.fewest, question.masked_bytes, *sorted(question.seeds.items())]
    if question.noise is not None:
        fields.append(question.noise)
    return AnsweredRound(clients=len(question.seeds), question_sha256=hashlib.sha256(repr(fields).encode()).hexdigest())


class MemoryAnswers:
    """`AnsweredRounds` in memory, for a keeper that exists for one run."""

    def __init__(self) -> None:
        self._rows: dict[tuple[str, str, int], AnsweredRound] = {}

    def claim(self, question: MaskedRound, row: AnsweredRound) -> bool:
        """Record the question of a round, and return False if the round has another."""
        return self._rows.setdefault((question.nonce, question.run_id, question.round), row) == row
