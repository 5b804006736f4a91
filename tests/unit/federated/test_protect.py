"""A client clips and adds noise in chunks, with the bits that whole tensors in float64 give."""

import numpy as np
import pytest

from edgetrain.contracts import ClientPrivacy, NumberFormat, TensorSpec
from edgetrain.federated.bounds import compute_norm
from edgetrain.federated.privacy import private_sums
from edgetrain.federated.privacy.clipping import CLIPPED_FRACTION
from edgetrain.federated.privacy.noise import discrete_gaussian
from edgetrain.federated.privacy.norm_limits import compute_noise_deviation
from tests.helpers.int8_terms import TERMS

SPECS = (TensorSpec(name="kernel", shape=(5, 7)), TensorSpec(name="bias", shape=(7,)))
FORMAT: NumberFormat = TERMS.number_format
SEED = bytes(range(32))


@pytest.mark.parametrize("clip_norm", [0.01, 5.0])
def test_chunks_change_nothing(clip_norm: float, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(private_sums, "NOISE_CHUNK", 4)
    numbers = np.random.default_rng(0).normal(0, 0.1, 42).astype(np.float32)
    given = numbers.copy()
    delta = {"kernel": given[:35].reshape(5, 7), "bias": given[35:]}
    privacy = ClientPrivacy(clip_norm=clip_norm, noise_multiplier=0.1)
    sent = private_sums.privatize_update(delta, SPECS, (), privacy, FORMAT, SEED)

    scale = min(1.0, CLIPPED_FRACTION * clip_norm / compute_norm(delta.values()))
    step = 2.0**-FORMAT.fraction_bits
    clipped = (numbers.astype(np.float64) * scale).astype(np.float32).astype(np.float64)
    noise = discrete_gaussian(SEED, 0, 42, compute_noise_deviation(clip_norm, 0.1, FORMAT, 42))
    expected = ((np.rint(clipped / step) + noise) * step).astype(np.float32)
    np.testing.assert_array_equal(sent["kernel"], expected[:35].reshape(5, 7), strict=True)
    np.testing.assert_array_equal(sent["bias"], expected[35:], strict=True)
    np.testing.assert_array_equal(given, numbers, "the caller's arrays stay as they are")
