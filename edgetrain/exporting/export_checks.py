"""Check that an exported `model.onnx` answers as its trainer does.

A *trainer* is a user's own training code. Its `export` writes the ONNX graph, and its `predict` answers examples, here
with the same weights. `files` are the exported files by name: the graph, its description `onnx.json`, and the
*self-test*, which is a made-up input with the graph's answer. An example has *steps* if each of its positions or pixels
has its own label.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

import numpy as np

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.predictions import OnnxSpec, SelfTest
from edgetrain.errors import ProgramInvalid, TaskInvalid
from edgetrain.inputs.tables.tokens import Tokenizer
from edgetrain.models.detection.output_formats import select_detections
from edgetrain.models.inference.answers import complete_probabilities, logits_to_probabilities
from edgetrain.models.inference.onnx_detector import OnnxDetector
from edgetrain.models.inference.predictor import load_onnx
from edgetrain.models.runtime.token_inputs import SENTENCES, as_inputs
from edgetrain.models.runtime.trainers.answers import pieces_of
from edgetrain.models.runtime.trainers.boxes import read_predictions

#: The number of made-up examples in a comparison.
EXAMPLES: Final = 4
#: The share of the largest answer by which the two may differ, which leaves room for a quantised graph;
#: and the least tolerance.
SHARE = 0.1
MIN_TOLERANCE = 1e-3
#: Smaller probabilities count as this one, because float32 rounds their complement to 1.
MIN_PROBABILITY: Final = 1e-4
#: A graph may have a threshold of its own, so it may find nothing where `predict` has only scores below this.
SURE_SCORE: Final = 0.5
#: The share of an image by which the edges of a box may differ.
BOX_TOLERANCE: Final = 0.05


def compare_with_predict(files: Mapping[str, bytes], spec: TaskSpec, predict: Callable[[Any], Any]) -> str | None:
    """Compare the graph in `files` with the trainer's `predict` on a few made-up examples.

    Returns a sentence about their largest difference, or None if they agree.

    Raises:
        TaskInvalid: `predict` has no finite answer with which to compare.
    """
    described = OnnxSpec.model_validate_json(files[keys.ONNX_SPEC_FILE])
    x = _make_up_examples(files, spec)
    model = load_onnx(files[keys.ONNX_FILE], described)
    # `raw` is [examples, *steps, labels], or has the labels before the steps. It becomes [examples * steps, labels].
    raw = np.stack([model.run(example, described.output) for example in x])
    raw = (np.moveaxis(raw, 1, -1) if described.classes_first else raw).reshape(EXAMPLES * int(np.prod(spec.steps)), -1)
    # `pieces_of` turns what `predict` returns into logits or numbers of that shape. It needs labels, so it gets zeros.
    labels = np.zeros((EXAMPLES, *spec.y[0].shape), np.int64 if spec.kind == "classification" else np.float32)
    pieces = pieces_of(spec, predict(as_inputs(spec, x)), labels, for_loss=False)
    predicted = np.concatenate([answers for answers, _ in pieces])
    exported = raw
    if spec.kind != "regression":
        exported = (complete_probabilities if described.are_probabilities else logits_to_probabilities)(spec.kind, raw)
        predicted = logits_to_probabilities(spec.kind, predicted)
    found, wanted = (one if spec.kind == "regression" else _to_log_odds(one) for one in (exported, predicted))
    # A made-up example may lie outside of what the model can answer, such as a negative number for a logarithm.
    is_answered = np.isfinite(wanted)
    if not is_answered.any():
        raise TaskInvalid("it returns no finite number")
    wanted = np.where(is_answered, wanted, 0)
    differences = np.where(is_answered, np.abs(found - wanted), 0)
    # If the graph gives NaN where `predict` has an answer, the maximum is NaN too, and this test fails.
    if differences.max() <= SHARE * np.abs(wanted).max() + MIN_TOLERANCE:
        return None
    row, label = divmod(int(differences.argmax()), differences.shape[1])
    preparing = "scales its input" if described.text is None else "uses the attention mask"
    return (
        f"{keys.ONNX_FILE} does not answer as predict does: for a made-up example it gives "
        f"{exported[row, label]:.4g} for {spec.labels[label]}, and predict {predicted[row, label]:.4g}. "
        f"Check that export loads its argument `weights`, and that the graph {preparing} as predict does"
    )


def compare_boxes(files: Mapping[str, bytes], spec: TaskSpec, predict: Callable[[Array], Any]) -> str | None:
    """Return a sentence if the graph lacks the best box that the trainer's `predict` finds in a made-up image."""
    model = load_onnx(files[keys.ONNX_FILE], OnnxSpec.model_validate_json(files[keys.ONNX_SPEC_FILE]))
    assert isinstance(model, OnnxDetector), "the task is a detector"  # noqa: S101
    x = _make_up_examples(files, spec).round().astype(np.uint8)
    # The user's `predict` gets a copy, so that it cannot change the images that the graph gets afterwards.
    for example, predicted in zip(x, read_predictions(spec, predict(x.copy())), strict=True):
        exported = model.find_candidates(example)
        # This is the one box with the highest score, or none. `is_same` has an entry for each of the graph's
        # candidates.
        for best in select_detections(predicted, 0.0, 1):
            _, score, *box = best.row()
            is_same = (
                (exported.labels == best.label)
                & (np.abs(exported.scores - score) <= SHARE * score + MIN_TOLERANCE)
                & (np.abs(exported.boxes.clip(0, 1) - box) <= BOX_TOLERANCE).all(axis=1)
            )
            # A missing box is excused only if its score is low and the graph has found nothing at all (see
            # `SURE_SCORE`).
            if not is_same.any() and (score >= SURE_SCORE or exported.scores.any()):
                return (
                    f"{keys.ONNX_FILE} does not answer as predict does: "
                    f"in a made-up image it lacks {spec.labels[best.label]} with the score {score:.3g} at {box}. Check "
                    "that export loads its argument `weights`, and that image_input scales an image as predict does"
                )
    return None


def _make_up_examples(files: Mapping[str, bytes], spec: TaskSpec) -> Array:
    """Return [`EXAMPLES`, *shape]: the self-test's numbers, rotated by one more place for each, and repeated to fit.

    A model for text gets the tokens of sentences.
    """
    if (tokenizer := Tokenizer.from_json(spec.input_spec.columns or {})) is not None:
        return np.resize(tokenizer.encode(SENTENCES), (EXAMPLES, tokenizer.length))
    numbers = np.array(SelfTest.model_validate_json(files[keys.SELF_TEST_FILE]).input, np.float32)
    return np.stack([np.resize(np.roll(numbers, shift), spec.x.shape) for shift in range(EXAMPLES)])


def check_uses_weights(files: Mapping[str, bytes], with_other_weights: Mapping[str, bytes]) -> None:
    """Check that two exports of different weights answer differently.

    This is the weaker check for a trainer whose `predict` cannot be compared with the graph.

    Raises:
        ProgramInvalid: they do not.
    """
    one, other = (SelfTest.model_validate_json(own[keys.SELF_TEST_FILE]) for own in (files, with_other_weights))
    described = OnnxSpec.model_validate_json(files[keys.ONNX_SPEC_FILE])
    # Probabilities can be stuck at 0 or 1, and a detector (which has a `min_score`) can find nothing, with either
    # weights. Equal answers then show nothing.
    may_be_saturated = described.are_probabilities or described.min_score is not None
    is_same_graph = files[keys.ONNX_FILE] == with_other_weights[keys.ONNX_FILE]
    if is_same_graph or (one.answer == other.answer and not may_be_saturated):
        raise ProgramInvalid(
            f"{keys.ONNX_FILE} gives the same answers whatever weights export gets: "
            "expected export to load its argument `weights`, as by net.load_state_dict(...)"
        )


def _to_log_odds(shares: Array) -> Array:
    """Return probabilities on a scale on which near-equal ones and near-certain ones can be told apart.

    Equal ones are 0.
    """
    clipped = shares.clip(MIN_PROBABILITY, 1 - MIN_PROBABILITY)
    odds = np.log(clipped / (1 - clipped))
    # With n classes, equal probabilities have the odds 1 / (n - 1). Adding log(n - 1) moves them to 0.
    return np.asarray(odds + np.log(max(shares.shape[-1] - 1, 1)))
