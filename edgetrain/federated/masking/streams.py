"""A client's mask: numbers derived from its seed, from any position on.

AES-256 in counter mode encrypts zeros with the seed as its key.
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
    """The sum of the numbers of some seeds, less those of others. A mask for the keeper has one seed."""

    added: tuple[bytes, ...] = field(repr=False)
    subtracted: tuple[bytes, ...] = field(default=(), repr=False)

    def cover(self, numbers: UInt64, first: int, size: MaskedBytes) -> None:
        """Add the mask from number `first` on to `numbers`, in place."""
        for seed in self.added:
            numbers += expand_seed(seed, first, len(numbers), size)
        for seed in self.subtracted:
            numbers -= expand_seed(seed, first, len(numbers), size)


def expand_seed(seed: bytes, first: int, count: int, size: MaskedBytes) -> UInt64:
    """Return `count` pseudorandom elements from position `first` on, like `view_elements`.

    The cipher's counter is the block's number.
    """
    # The stream starts at the block that has the first wanted byte, and the bytes before that one are skipped.
    block, skipped = divmod(first * size, AES_BLOCK)
    cipher = Cipher(algorithms.AES(seed), modes.CTR(block.to_bytes(AES_BLOCK)))
    stream = cipher.encryptor().update(bytes(skipped + count * size + SPARE_BYTES))
    return view_elements(memoryview(stream)[skipped:], count, size)
