"""The checks that are possible on a masked update: its safetensors header, and its seed or context.

In secure aggregation, a client adds a random *mask* to its update, so that only the sum of all updates can be read. Its
numbers therefore cannot be checked. There are two kinds of masks. A client may expand its mask from a *seed*, which it
encrypts for the *mask keeper*, the function that later supplies the sum of the masks. Or sites derive masks against
each other that cancel in the sum; their updates have a *context* instead of a seed.
"""

import base64
from collections.abc import Mapping
from typing import Final

from edgetrain.contracts import TensorSpec
from edgetrain.errors import UpdateSeedUnreadable
from edgetrain.federated.headers import ByteSource, Header, check_tensors, read_header

#: The name of the only tensor in the update.
MASKED: Final = "masked"
#: The metadata field with the sealed (encrypted) seed, and its size in bytes: 65 of HPKE's one-time public key,
#: 32 of the seed, and 16 of the authentication tag.
SEED: Final = "mask_seed"
SEALED_BYTES: Final = 113
#: The field that takes its place if sites mask against each other.
CONTEXT: Final = "mask_context"


def read_masked_header(source: ByteSource, masked_bytes: int, *, client: str, has_seed: bool = True) -> Header:
    """Check and return the header of a masked update whose numbers take `masked_bytes` together.

    `has_seed` is False if sites mask against each other. `client` is named in errors.

    Raises:
        UpdateRefused: it is invalid.
    """
    header = read_header(source, client=client)
    check_tensors(header, [TensorSpec(name=MASKED, shape=(masked_bytes,), dtype="uint8")], client=client)
    if has_seed:
        # The result is not needed here: the call raises if the seed is malformed.
        read_sealed_seed(header, client=client)
    return header


def find_context_mismatch(contexts: Mapping[str, str | None]) -> str | None:
    """Return why the masks of these sites do not cancel, or None if they do.

    `contexts` has each site's context: a hash of all peers' keys and of the round's terms, from which it has derived
    its masks. They cancel only if all sites have used the same one.
    """
    groups: dict[str | None, list[str]] = {}
    for site, context in contexts.items():
        groups.setdefault(context, []).append(site)
    if None in groups:
        return f"{', '.join(groups[None])} did not mask against the other sites, so the sum would be noise"
    if len(groups) == 1:
        return None
    first, *others = (", ".join(sites) for sites in groups.values())
    return (
        f"the masks of {first} are for other keys or terms than those of {' and of '.join(others)}, "
        "so the sum would be noise"
    )


def read_sealed_seed(header: Header, *, client: str) -> str:
    """Return the seed of an update's mask from its header, in base64 and still encrypted for the mask keeper.

    Raises:
        UpdateSeedUnreadable: it is missing, is not base64, or has the wrong length.
    """
    sealed = header.metadata.get(SEED, "")
    try:
        length = len(base64.b64decode(sealed, validate=True))
    except ValueError:
        length = 0
    if length != SEALED_BYTES:
        raise UpdateSeedUnreadable(
            "the update has no seed for its mask: expected one that is encrypted for the run's mask keeper",
            client=client,
        )
    return sealed
