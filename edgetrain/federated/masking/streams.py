"""A client's mask: numbers derived from its seed, from any position on. AES-256 in counter mode encrypts zeros with the seed as its key."""

from typing import Final

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from edgetrain.contracts import MaskedBytes
from edgetrain.federated.masking.ring import SPARE, UInt64, numbers_in

SEED_BYTES: Final = 32
AES_BLOCK: Final = 16


def mask_of(seed: bytes, first: int, count: int, size: MaskedBytes) -> UInt64:
    """Return `count` numbers of the mask, from number `first` on, like `numbers_in`. The cipher's counter is the block's number."""
    block, skipped = divmod(first * size, AES_BLOCK)
    cipher = Cipher(algorithms.AES(seed), modes.CTR(block.to_bytes(AES_BLOCK)))
    stream = cipher.encryptor().update(bytes(skipped + count * size + SPARE))
    return numbers_in(memoryview(stream)[skipped:], count, size)
