"""Golden vectors of masked and of rounded updates: a browser's bytes are Python's."""

import base64
from typing import Any, Final

import numpy as np

from edgetrain.contracts import ClientSettings, MaskedBytes, Masks, NumberFormat, TaskSpec, TensorSpec
from edgetrain.federated.masking.seeds import encode_context
from edgetrain.federated.masking.streams import Mask
from edgetrain.federated.masking.updates import quantize_and_mask
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.federated.protocol.formats import Int8
from tools.golden_training import golden_terms

SEED: Final = bytes(range(32))
WEIGHTS: Final = (
    TensorSpec(name="kernel", shape=(2, 3)),
    TensorSpec(name="mean", shape=(3,)),
    TensorSpec(name="bias", shape=(1,)),
)
#: Numbers that are rounded half to even, that are at the bound, and means that are far beyond it.
DELTA: Final = {"kernel": [0.0, 0.25, -0.25, 8.0, -8.0, 2.0**-28], "mean": [-1.5, 1e5, -8.0], "bias": [-(2.0**-29) * 3]}
SIZES: Final[tuple[tuple[MaskedBytes, int, bool], ...]] = ((6, 27, False), (8, 28, True))


SPEC: Final = TaskSpec(
    task="golden",
    title="Golden",
    model="none",
    program_batch=1,
    x=WEIGHTS[0],
    y=(),
    weights=WEIGHTS,
    loss="own",
    client=ClientSettings(),
)


def masks_cases() -> list[dict[str, Any]]:
    """Return masked updates as bytes, for both sizes of numbers, with and without weights and statistics."""
    delta = {name: np.array(values, np.float32) for name, values in DELTA.items()}
    cases = []
    for size, bits, uniform in SIZES:
        for statistics in ((), ("mean",)):
            shown = delta if statistics else {**delta, "mean": np.zeros(3, np.float32)}
            form = NumberFormat(
                cohort_size=5, max_abs_delta=8.0, max_examples=1024, fraction_bits=bits, masked_bytes=size
            )
            found = quantize_and_mask(
                shown, SPEC.model_copy(update={"statistics": statistics}), form, 1 if uniform else 37, Mask((SEED,))
            )
            cases.append(
                {
                    "number_format": form.model_dump(),
                    "weighting": "uniform" if uniform else "examples",
                    "examples": 37,
                    "statistics": list(statistics),
                    "tensors": [
                        {"name": tensor.name, "shape": list(tensor.shape), "values": shown[tensor.name].tolist()}
                        for tensor in WEIGHTS
                    ],
                    "seed": base64.b64encode(SEED).decode(),
                    "expected": base64.b64encode(found.tobytes()).decode(),
                }
            )
    return cases


def context_cases() -> list[dict[str, Any]]:
    """Return the contexts of seeds in both versions, for both sizes of numbers, with and without noise."""
    keeper = base64.b64encode(bytes(65)).decode()
    cases = []
    for version in (1, 2):
        masks = Masks(keeper=keeper, nonce="ab" * 16, fewest=5, weighting="uniform", version=version)
        for size, noise in ((6, None), (8, None), (8, 2**52)):
            form = NumberFormat(
                cohort_size=5,
                max_abs_delta=8.0,
                max_examples=1024,
                fraction_bits=28,
                masked_bytes=size,
                masked_noise=noise,
            )
            cases.append(
                {
                    "masks": masks.model_dump(),
                    "number_format": form.model_dump(),
                    "ticket": {"run_id": "digits-1", "round": 3, "client": "porch"},
                    "expected": encode_context(masks, "digits-1", 3, "porch", size, noise).decode(),
                }
            )
    return cases


def int8_cases() -> list[dict[str, Any]]:
    """Return whole files in the format int8, with and without statistics."""
    rng = np.random.default_rng(0)
    delta = {
        tensor.name: (rng.normal(size=tensor.shape).astype(np.float32) / 50).astype(np.float32) for tensor in WEIGHTS
    }
    delta["bias"][:] = 0
    terms = golden_terms(3, ClientSettings(), 7).model_copy(update={"run_id": "digits-1"})
    tensors = [
        {"name": name, "shape": list(part.shape), "values": part.ravel().tolist()} for name, part in delta.items()
    ]
    cases = []
    for statistics in ((), ("mean",)):
        spec = SPEC.model_copy(update={"statistics": statistics})
        body = bytes(Int8().encode(delta, spec, Assignment(terms, "browser-0f", "ab" * 32), 37))
        cases.append({"statistics": list(statistics), "tensors": tensors, "expected": base64.b64encode(body).decode()})
    return cases
