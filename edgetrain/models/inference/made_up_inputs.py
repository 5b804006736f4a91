"""Make a version's `self_test.json` from a made-up input.

The file has an input and the model's answer to it. Every machine that loads the version must get the same answer,
within a tolerance (`self_test.py`). Making it needs only the model, not the predictor's input readers.

PublishModel, a central training's job and the conversion to int8 call `make_self_test`. The export to ONNX calls its
two steps, `find_finite_answer` and `encode_self_test`, itself.
"""

import math
from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.predictions import SelfTest
from edgetrain.errors import DataInvalid, ModelDiverged
from edgetrain.models.detection.centres import BOXES
from edgetrain.models.inference.onnx_model import OnnxModel
from edgetrain.models.runtime.frozen_model import LOGITS, FrozenModel

#: The most numbers of its input, and of its answer, that a test stores. The input is repeated to fill an example, and a
#: prime length makes an image's rows differ.
MAX_TEST_NUMBERS: Final = 251
#: The fraction of an answer's largest number by which machines may differ, and the smallest absolute tolerance.
RELATIVE_TOLERANCE = 0.01
MIN_TOLERANCE = 1e-3
#: A made-up input spans the task's whole input range, unless that range is wider than this.
MAX_RANGE_WIDTH: Final = 1e6


def make_self_test(model: bytes, spec: TaskSpec, share: float = RELATIVE_TOLERANCE) -> bytes | None:
    """Return the `self_test.json` of a `model.tflite`.

    Its input is made up, so it reveals nothing about any client's data.

    `share` is the tolerance, as a fraction of the answer's largest absolute value.
    The result is None if the model has no finite answer to any made-up input; it will then fail `load_tested`, too.

    Raises:
        ProgramInvalid: it is not a model.
    """
    # `in_place` saves the memory for a faster copy of the weights, which a few calls do not need.
    loaded = FrozenModel(model, in_place=True)
    # A detector is tested by its boxes. Its logits jump if two neighbouring cells are almost equal, because only the
    # higher one is kept, so machines may disagree on them.
    output = loaded.output(BOXES if spec.kind == "detection" else LOGITS)
    # A detector takes pixel values. Any other task may declare the range of its inputs.
    bounds = (0, 255) if spec.kind == "detection" else spec.input_spec.range
    found = find_finite_answer(loaded, output, bounds)
    return None if found is None else encode_self_test(found, output, spec.x.size, share)


def encode_self_test(found: tuple[Array, Array], output: str, size: int, share: float = RELATIVE_TOLERANCE) -> bytes:
    """Return the bytes of a `self_test.json`.

    Args:
        found: the input and the answer from `find_finite_answer`.
        output: the name of the model's output that gave the answer.
        size: how many numbers an example has.
        share: the tolerance, as a fraction of the answer's largest absolute value.
    """
    numbers, answer = found
    # Only each `every`th number of the answer is stored.
    every = math.ceil(len(answer) / MAX_TEST_NUMBERS)
    test = SelfTest(
        # An example may have fewer numbers than were made up.
        input=numbers[:size].tolist(),
        output=output,
        every=every,
        answer=tuple(float(f"{number:.6g}") for number in answer[::every]),
        tolerance=float(f"{max(share * np.abs(answer).max(), MIN_TOLERANCE):.2g}"),
    )
    return test.model_dump_json().encode()


def find_finite_answer(
    model: FrozenModel | OnnxModel, output: str, bounds: Sequence[float] | None
) -> tuple[Array, Array] | None:
    """Return a made-up input for which the model's `output` is finite, and that output; None if none is found.

    The input has `MAX_TEST_NUMBERS` numbers within `bounds` (low, high), which are repeated to fill an example. Numbers
    that span the bounds are tried first, then fractions of 1, ones, and zeros.
    """
    low, high = bounds or (-math.inf, math.inf)
    # Multiplying by 97 modulo the prime 251 shuffles the numbers 0 to 250, without a random generator; any factor below
    # the prime gives each once. Adding 1 and dividing by 256 gives fractions between 0 and 1 that float32 holds
    # exactly.
    fractions = (np.arange(MAX_TEST_NUMBERS) * 97 % MAX_TEST_NUMBERS + 1) / 256
    spread = [low + (high - low) * fractions] if high - low <= MAX_RANGE_WIDTH else []
    for made_up in (*spread, fractions, np.ones(MAX_TEST_NUMBERS), np.zeros(MAX_TEST_NUMBERS)):
        numbers = made_up.clip(low, high).astype(np.float32)
        try:
            answer = model.run(np.resize(numbers, model.shape), output).ravel()
        except DataInvalid, ModelDiverged:  # they are not ids of its embeddings, or its boxes are not finite
            continue
        if np.isfinite(answer).all():
            return numbers, answer
    return None
