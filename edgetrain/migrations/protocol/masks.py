"""What secure aggregation needs for clients and keepers of earlier releases.

Version 1 of a seed's context lacks the bytes of a masked number. It is used by runs of release 0.2, by a mask keeper of
that release in another account, and by clients that do not name `masks_2`, which the manual of 0.8 allows.

Sites of 0.8 learn from a mark in the nonce that a tally has to be a noisy one. A field cannot replace the mark while
such sites take part: they would refuse it, and peers derive their masks from a hash of all terms.
"""

from typing import Final

from edgetrain.contracts import MaskedRound, SiteTerms

#: The masks are derived from the nonce, so a tally with the usual layout never enters a sum of noisy ones.
NOISY_TALLY_MARK: Final = "0" * 12


def encode_first_context(parts: list[str], noise: int | None) -> bytes:
    """Return version 1 of a seed's context. `parts` are those that all versions have."""
    return "/".join(["edgetrain mask", *parts, *([] if noise is None else [str(noise)])]).encode()


def list_context_versions(asked: MaskedRound) -> tuple[MaskedRound, ...]:
    """Return a keeper's question with each version of the context to which a client may have bound its seed.

    Version 1 is safe without `masked_bytes`: it names the noise, which the keeper adds only to numbers of 8 bytes.
    """
    return asked, asked.model_copy(update={"version": 1})


def mark_noisy_tally(nonce: str) -> str:
    """Return the nonce for a masked sum to which some sites add noise."""
    return NOISY_TALLY_MARK + nonce[len(NOISY_TALLY_MARK) :]


def wants_noisy_tally(terms: SiteTerms) -> bool:
    """Return whether the masked tallies may have only the counts of a noisy one, because some sites add noise."""
    return terms.masks is not None and terms.masks.nonce.startswith(NOISY_TALLY_MARK)
