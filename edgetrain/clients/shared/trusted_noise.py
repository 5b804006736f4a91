"""Compute what an update costs under `max_epsilon`, from noise that does not require trust in the service.

That is the client's own noise, or that of a mask keeper whose key the client has pinned.

- Neighbouring relation: with the keeper's noise, the client's update is replaced by zeros;
  with its own, by any other update.
- Sensitivity: that of `edgetrain.federated.privacy.private_sums`, computed from the ticket's terms,
  and twice that with its own noise.
- Sampling: none.
- Accountant: `edgetrain.federated.privacy.gaussian`, as a filter over all updates in the ledger.
- Test: `test_updates_are_charged_until_the_budget_is_spent`.

`max_epsilon` is the privacy budget that a client's owner has set, and the *ledger* is the client's record of what it
has spent. The *service* is the operator's deployment. The *mask keeper* supplies the sum of the masks in secure
aggregation, and can add noise to it. A client *pins* a keeper by naming its public key. Updates are summed as
fixed-point integers, and a *step* of the sum is the value of their last bit.
"""

import hashlib
from typing import Final

from edgetrain.contracts import MASKS_VERSION, NOISY_BYTES, ClientPrivacy, Masks, RoundTerms
from edgetrain.errors import WorkRefused
from edgetrain.federated.privacy.noise import MAX_SIGMA
from edgetrain.federated.privacy.norm_limits import compute_noise_deviation
from edgetrain.federated.sums.number_format import MAX_FRACTION_BITS

#: Both are in steps of the sum. Noise with a smaller deviation is too coarse to match the Gaussian that is accounted,
#: and a larger sensitivity means numbers that are not rounded exactly.
MIN_SIGMA = 16.0
MAX_SENSITIVITY = 2.0**50
REMEDY: Final = (
    'ask the operator for a run with privacy.where "client", '
    "or for one with privacy and secure_aggregation whose keeper you name with "
    "mask_keeper"
)


def check_trusted(ticket: RoundTerms, mask_keeper: str | None) -> ClientPrivacy:
    """Return the ticket's privacy terms if trusted noise covers the whole update.

    `mask_keeper` is the key of the pinned keeper.

    Raises:
        WorkRefused: it does not.
    """
    privacy = ticket.privacy
    if privacy is None:
        raise _make_refusal(f"the run adds no noise that hides a whole client, which max_epsilon requires: {REMEDY}")
    # The ticket has a multiplier only if the client adds the noise itself.
    if privacy.noise_multiplier is None:
        _check_keeper(ticket, mask_keeper)
    fraction_bits = ticket.number_format.fraction_bits
    # The sensitivity holds only for the clipped update. Edgetrain's private runs have none of these terms. The first
    # three would send numbers in addition to that update.
    uncovered = {
        "shared_moments": ticket.settings.shared_moments,
        "auxiliary tensors": ticket.settings.strategy is not None and bool(ticket.settings.strategy.further),
        "norm_statistics average": ticket.norm_statistics != "local",
        "max_update_norm": privacy.noise_multiplier is not None and ticket.max_update_norm is not None,
        f"{fraction_bits} fraction bits": not 1 <= fraction_bits <= MAX_FRACTION_BITS,
    }
    if names := [name for name, applies in uncovered.items() if applies]:
        raise _make_refusal(
            f"the ticket has {' and '.join(names)}, which its noise does not cover: "
            "tell the operator, because Edgetrain's private runs have no such tickets"
        )
    return privacy


def _check_keeper(ticket: RoundTerms, mask_keeper: str | None) -> None:
    """Raise `WorkRefused` unless the noise comes from the pinned mask keeper, and is sure to reach the sum."""
    masks = ticket.masks
    form = ticket.number_format
    # `masked_noise` is the standard deviation of the keeper's noise, in steps of the sum.
    if not isinstance(masks, Masks) or form.masked_noise is None:
        raise _make_refusal(f"the service adds the run's noise, which this client cannot check: {REMEDY}")
    if masks.keeper != mask_keeper:
        raise _make_refusal(
            "a mask keeper adds the run's noise, and this client has not pinned it: "
            "get its public key from the keeper's owner, and give it with mask_keeper"
        )
    # Version 1 of the masks does not bind a seed to the width of the numbers (ADR 26).
    if masks.version != MASKS_VERSION or form.masked_bytes != NOISY_BYTES:
        raise _make_refusal(
            f"the run does not bind its seeds to numbers of {NOISY_BYTES} bytes, "
            "so the keeper's noise could miss the sum: ask the operator for a new run with an upgraded mask keeper"
        )


def compute_update_cost(ticket: RoundTerms, mask_keeper: str | None, parameters: int) -> float:
    """Return the privacy cost of an update for this ticket: (sensitivity / noise deviation)^2.

    The client's own noise counts as half its multiplier, as in `plan_share`.
    The keeper's is that to which the seed is bound.

    Raises:
        WorkRefused: no trusted noise covers the update.
    """
    privacy = check_trusted(ticket, mask_keeper)
    form = ticket.number_format
    own_multiplier = privacy.noise_multiplier
    # With a multiplier of 1, the deviation is the sensitivity itself: the clip norm plus rounding, in steps.
    sensitivity = compute_noise_deviation(privacy.clip_norm, 1.0, form, parameters)
    sigma = (form.masked_noise or 0) if own_multiplier is None else own_multiplier * sensitivity
    if not MIN_SIGMA <= sigma <= MAX_SIGMA or sensitivity > MAX_SENSITIVITY:
        raise _make_refusal(
            f"the noise does not fit the run's number format of {form.fraction_bits} fraction bits: "
            "ask the operator for a run with another clip norm, or with smaller max_abs_delta and max_examples"
        )
    return (sensitivity / sigma if own_multiplier is None else 2 / own_multiplier) ** 2


def hash_keeper_run(nonce: str, run_id: str) -> str:
    """Return the name by which a ledger knows a run whose sums get the keeper's noise."""
    return hashlib.sha256(f"{nonce}/{run_id}".encode()).hexdigest()[:16]


def _make_refusal(reason: str) -> WorkRefused:
    return WorkRefused(reason, code="noise")
