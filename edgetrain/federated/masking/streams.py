"""Expand the seeds of secure aggregation into a client's mask, from any position on.

A *mask* has a pseudorandom number for each number of an update or a tally. The client adds it (`Mask.cover`). Then
either the mask keeper expands the same seed, so that the masks can be removed from the sum (`keeper.py`), or the masks
of peers cancel in the sum (`peers.py`).

AES-256 in counter mode encrypts zeros with the seed as its key. Any range of that stream can be computed by itself, so
a large update is masked piece by piece. `size` is the bytes of a masked number, 6 or 8, and all sums are modulo 2^48 or
2^64 accordingly (`ring.py`).
"""

from dataclasses import dataclass, field
from typing import Final

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from edgetrain.common.array_types import UInt64
from edgetrain.contracts import MaskedBytes
from edgetrain.federated.masking.ring import SPARE_BYTES, view_elements

SEED_BYTES: Final = 32
AES_BLOCK: Final = 16


@dataclass(frozen=True)
class Mask:
    """The sum of the streams of the `added` seeds, minus those of the `subtracted` ones.

    A mask for the keeper has one added seed. Two peers share a seed, which one adds and the other subtracts. The seeds
    are secret, so `repr` leaves them out.
    """

    added: tuple[bytes, ...] = field(repr=False)
    subtracted: tuple[bytes, ...] = field(default=(), repr=False)

    def cover(self, numbers: UInt64, first: int, size: MaskedBytes) -> None:
        """Add the mask, from its position `first` on, to `numbers` in place. Overflow is intended."""
        for seed in self.added:
            numbers += expand_seed(seed, first, len(numbers), size)
        for seed in self.subtracted:
            numbers -= expand_seed(seed, first, len(numbers), size)


def expand_seed(seed: bytes, first: int, count: int, size: MaskedBytes) -> UInt64:
    """Return `count` numbers of a seed's stream, from position `first` on.

    With a `size` of 6, the upper 16 bits of each number belong to the next one, and do not matter modulo 2^48.
    `view_elements` reads eight bytes for the last number too, which is why the stream has `SPARE_BYTES` more.
    """
    # The cipher's counter is the block's number. It starts at the block that has the first wanted byte, and the bytes
    # before that one are skipped.
    block, skipped = divmod(first * size, AES_BLOCK)
    cipher = Cipher(algorithms.AES(seed), modes.CTR(block.to_bytes(AES_BLOCK)))
    stream = cipher.encryptor().update(bytes(skipped + count * size + SPARE_BYTES))
    return view_elements(memoryview(stream)[skipped:], count, size)
