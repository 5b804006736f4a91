"""Make the `self_test.json` of a version. It takes only the frozen model, and none of the predictor's readers."""

import math
from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.contracts import X_RANGE, TaskSpec
from edgetrain.contracts.predictions import SelfTest
from edgetrain.detection.centres import BOXES
from edgetrain.errors import DataInvalid, ModelDiverged
from edgetrain.prediction.onnx_model import OnnxModel
from edgetrain.runtime.frozen_model import LOGITS, Array, FrozenModel

#: The numbers of a test's input, and the most of its answer. It is a prime, so that the rows of an image differ.
NUMBERS: Final = 251
#: The share of an answer's largest number by which machines may differ, and the least tolerance.
SHARE, LEAST = 0.01, 1e-3
#: A task's range of inputs is used in full unless it is wider.
WIDEST: Final = 1e6


def self_test_of(model: bytes, spec: TaskSpec, share: float = SHARE) -> bytes | None:
    """Return the `self_test.json` of a `model.tflite`. Its input is made up, so it says nothing about any client's data.

    `share` is its tolerance, relative to the answer's largest number.
    None: the model has no finite answer to any of the inputs. It will then fail `load_tested`, too.

    Raises:
        ProgramInvalid: it is not a model.
    """
    loaded = FrozenModel(model, in_place=True)
    # A detector's logits jump where two neighbours are almost equal, so machines may disagree on them.
    output = loaded.output(BOXES if spec.kind == "detection" else LOGITS)
    bounds = (0, 255) if spec.kind == "detection" else spec.preprocessing.get(X_RANGE)
    found = first_answer(loaded, output, bounds)
    return None if found is None else self_test_with(found, output, spec.x.size, share)


def self_test_with(found: tuple[Array, Array], output: str, size: int, share: float = SHARE) -> bytes:
    """Return the `self_test.json` for what `first_answer` has found. An example has `size` numbers."""
    numbers, answer = found
    every = math.ceil(len(answer) / NUMBERS)
    test = SelfTest(
        input=numbers[:size].tolist(),
        output=output,
        every=every,
        answer=tuple(float(f"{number:.6g}") for number in answer[::every]),
        tolerance=float(f"{max(share * np.abs(answer).max(), LEAST):.2g}"),
    )
    return test.model_dump_json().encode()


def first_answer(
    model: FrozenModel | OnnxModel, output: str, bounds: Sequence[float] | None
) -> tuple[Array, Array] | None:
    """Return the first of some made-up inputs to which a model has a finite answer, and that answer."""
    low, high = bounds or (-math.inf, math.inf)
    shares = (np.arange(NUMBERS) * 97 % NUMBERS + 1) / 256
    spread = [low + (high - low) * shares] if high - low <= WIDEST else []
    for made_up in (*spread, shares, np.ones(NUMBERS), np.zeros(NUMBERS)):
        numbers = made_up.clip(low, high).astype(np.float32)
        try:
            answer = model.run(np.resize(numbers, model.shape), output).ravel()
        except (DataInvalid, ModelDiverged):  # they are not ids of its embeddings, or its boxes are not finite
            continue
        if np.isfinite(answer).all():
            return numbers, answer
    return None
