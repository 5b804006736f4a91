"""Terms of rounds for devices: privacy, secure aggregation, and a strategy's client side."""

import hashlib
from typing import Any

from edgetrain.common.p256 import new_key
from edgetrain.contracts import ClientPrivacy, Masks, NumberFormat
from edgetrain.federated.masking.seeds import encode_public_key
from edgetrain.federated.privacy.norm_limits import compute_noise_deviation

#: Sends the number of its rounds that have counted.
CODE = b"""
class Counting:
    def client(self, work):
        work.state = {"rounds": work.state.get("rounds", 0) + 1}
        return {name: 0 * values + work.state["rounds"] for name, values in work.weights.items()}
"""
SHA256 = hashlib.sha256(CODE).hexdigest()


KEEPER = encode_public_key(new_key())
FORMAT = NumberFormat(cohort_size=8, fraction_bits=24, max_abs_delta=64.0, max_examples=1024)
MASKS = Masks(keeper=KEEPER, nonce="ab" * 16, fewest=2, weighting="uniform", version=2)
#: Each costs 1 / 4: one round has epsilon 1.99, two have 2.94, and three 3.71.
OWN: dict[str, Any] = {
    "privacy": ClientPrivacy(clip_norm=0.5, noise_multiplier=4.0),
    "norm_statistics": "local",
    "number_format": FORMAT,
}
NOISY = FORMAT.model_copy(
    update={"masked_bytes": 8, "masked_noise": round(compute_noise_deviation(0.5, 2.0, FORMAT, 8))}
)
KEPT = OWN | {"privacy": ClientPrivacy(clip_norm=0.5), "masks": MASKS, "number_format": NOISY}


MASKED = {"masks": KEPT["masks"], "number_format": KEPT["number_format"].model_copy(update={"masked_noise": None})}
