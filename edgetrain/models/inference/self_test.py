"""A version's self-test, which it has to pass on each machine before it answers there.

A version has a made-up input with its answer (`self_test.json`).
A detector may also have an image, and its manifest then lists what it must find in it.
"""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
from pydantic import ValidationError

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.contracts import GoldenTest
from edgetrain.contracts.predictions import SelfTest
from edgetrain.errors import DataInvalid, InputInvalid, ModelDiverged, PictureInvalid, ProgramInvalid, SelfTestFailed
from edgetrain.models.inference.made_up_inputs import find_finite_answer
from edgetrain.models.inference.onnx_model import OnnxModel
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.runtime.detector import Detector
from edgetrain.models.runtime.frozen_model import FrozenModel

Row = Sequence[int | float]


def load_tested(folder: Path, golden: GoldenTest | None, threads: int = 1, delegate: str | None = None) -> Predictor:
    """Load the version in `folder`, run its self-tests, and return its predictor.

    `golden` has the detections that are expected in a detector's test image. `threads` and `delegate`, LiteRT's library
    for an accelerator, go to `Predictor`.
    A version without tests must at least return finite numbers.

    Raises:
        SelfTestFailed: it cannot be loaded, or its answers differ; the message says how.
    """
    try:
        predictor = Predictor(folder, threads, delegate)
        model = predictor.model
        file = folder / keys.SELF_TEST_FILE
        if file.exists():
            _check_answer(model, SelfTest.model_validate_json(file.read_bytes()))
        # Then the whole predictor is tried once: a detector on its test image, or else on a grey one, and any other
        # model on a made-up input. Only errors matter in the last two cases, so their results are discarded.
        if golden is not None and isinstance(predictor.detector, Detector):
            _check_detections(predictor.detector, _read_image(folder / golden.picture), golden)
        elif predictor.detector is not None:
            predictor.detector.detect(np.full(predictor.interface.shape, 127, np.uint8))
        elif (found := find_finite_answer(model, predictor.output, predictor.interface.x_range)) is None:
            raise SelfTestFailed("the self-test failed: the model's answers are not finite")
        else:
            # `found[0]` is the made-up input: a few numbers, which `np.resize` repeats to fill one example.
            predictor.predict(np.resize(found[0], (1, *predictor.interface.shape)))
    except ValidationError as error:
        raise SelfTestFailed(f"the self-test failed: {keys.SELF_TEST_FILE} is damaged") from error
    except (OSError, ProgramInvalid, ModelDiverged, PictureInvalid, DataInvalid, InputInvalid) as error:
        raise SelfTestFailed(f"the self-test failed: {error}") from error
    return predictor


def _check_answer(model: FrozenModel | OnnxModel, test: SelfTest) -> None:
    """Raise `SelfTestFailed` unless the model gives the test's recorded answer, within its tolerance."""
    if test.output not in model.outputs:
        raise SelfTestFailed(f"the self-test failed: the model has no output {test.output!r}")
    # The test stores only a few input numbers, which `np.resize` repeats, and only every n-th number of the output.
    answer = model.run(np.resize(np.array(test.input), model.shape), test.output).ravel()[:: test.every]
    if len(answer) != len(test.answer):
        raise SelfTestFailed(f"the self-test failed: the answer has {len(answer)} numbers: expected {len(test.answer)}")
    if not (is_close := np.abs(answer - test.answer) <= test.tolerance).all():
        position = int(is_close.argmin())
        raise SelfTestFailed(
            f"the self-test failed: number {position * test.every} of the answer is {answer[position]:.6g}: "
            f"expected {test.answer[position]:g}"
        )


def _read_image(file: Path) -> Array:
    """Return an image file's RGB pixels."""
    from edgetrain.inputs.images.decoding import read_image  # imports Pillow, which functions that only publish lack

    return read_image(file.read_bytes()).rgb


def _check_detections(detector: Detector, rgb: Array, golden: GoldenTest) -> None:
    """Fail if an expected object is not found in the test image, or an unexpected one is found with a clear score."""
    # A row is [class, score, xmin, ymin, xmax, ymax].
    rows = [detection.row() for detection in detector.detect(rgb)]
    # An object whose score is just above the threshold here may have been just below it on another machine.
    certain = [row for row in rows if row[1] >= detector.spec.min_score + golden.score_tolerance]
    missing = [
        row for row in golden.detections if not any(_is_same_object(row, detection, golden) for detection in rows)
    ]
    surplus = [
        row for row in certain if not any(_is_same_object(detection, row, golden) for detection in golden.detections)
    ]
    if missing or surplus:
        raise SelfTestFailed(
            f"the detections in {golden.picture} are {rows}: expected {[list(row) for row in golden.detections]}"
        )


def _is_same_object(expected: Row, actual: Row, golden: GoldenTest) -> bool:
    """Return whether two rows describe the same object, within the differences between machines."""
    edges = zip(expected[2:], actual[2:], strict=True)
    return (
        expected[0] == actual[0]
        and abs(expected[1] - actual[1]) <= golden.score_tolerance
        and all(abs(one - other) <= golden.box_tolerance for one, other in edges)
    )
