"""Check the `model.onnx` that a trainer's `export` has written, and make the files with which the predictor runs it.

Nothing is guessed: the name of the graph's output says what its numbers are.

A *trainer* is a user's own training code, such as one for PyTorch. If it `reads_own_data`, its task declares no shapes,
and they are taken from the graph. The *self-test* is a made-up input with the model's answer, which each machine that
loads the model has to reproduce. *Steps* are the positions of a sequence, or the pixels of an image, if each has its
own class.
"""

import hashlib
import math
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import numpy as np
import onnx

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.contracts import TaskSpec, TensorSpec
from edgetrain.contracts.predictions import ImageFit, ImageInput, OnnxSpec, TextInput
from edgetrain.errors import DataInvalid, ProgramInvalid
from edgetrain.inputs.tables.columns import Columns
from edgetrain.inputs.tables.tokens import Tokenizer
from edgetrain.models.detection.centres import MIN_SCORE
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.made_up_inputs import encode_self_test, find_finite_answer
from edgetrain.models.inference.onnx_detector import OnnxDetector
from edgetrain.models.inference.onnx_model import OnnxModel
from edgetrain.models.runtime.frozen_model import LOGITS
from edgetrain.models.runtime.token_inputs import SENTENCES, read_pad_id

PROBABILITIES = "probabilities"
VALUES = "values"
PIXELS: Final = (0, 255)
#: The ending of an output's name which states that its last axis has the classes.
CLASSES_LAST: Final = "_classes_last"
#: By how much probabilities in float16 may be off.
ROUNDING: Final = 5e-3
#: Operators that only move numbers, and those that make probabilities of logits.
MOVING: Final = frozenset({"Identity", "Cast", "Reshape", "Transpose", "Flatten", "Squeeze", "Unsqueeze"})
SQUASHING: Final = frozenset({"Softmax", "Sigmoid"})


def make_served_files(
    file: Path,
    spec: TaskSpec,
    image: ImageInput | None = None,
    min_score: float | None = None,
    text_input: Columns | None = None,
) -> dict[str, bytes]:
    """Return `model.onnx` with its external data inside, its description and its self-test.

    `image` is the trainer's `image_input`, which says how pixels are resized and scaled for the graph. `min_score` is a
    detector's threshold. `text_input` counts only if the trainer reads its own data, because otherwise the version has
    the columns with which it was trained. The result has each file's bytes by its name.

    Raises:
        ProgramInvalid: it cannot be loaded, does not fit the task, or has no finite answer. The message has the remedy.
    """
    try:
        graph = onnx.load(file)
        body = graph.SerializeToString()
    except Exception as error:  # of protobuf, or of the external data
        raise ProgramInvalid(f"{keys.ONNX_FILE} cannot be read ({error}): expected an ONNX model below 2 GB") from error
    # A model for images takes pixels from 0 to 255. Its range declares that, and so also bounds the self-test's input.
    if image is not None or spec.kind == "detection":
        spec = spec.with_input(range=PIXELS)
    own_columns = text_input.to_json() if text_input is not None and spec.reads_own_data else None
    if own_columns is not None:
        spec = spec.with_input(columns=own_columns)
    tokenizer = Tokenizer.from_json(spec.input_spec.columns or {})
    text = None if tokenizer is None else TextInput(pad_id=read_pad_id(tokenizer), columns=own_columns)
    model: OnnxModel
    if spec.kind == "detection":
        min_score = MIN_SCORE if min_score is None else min_score
        model = OnnxDetector(body, shape=spec.x.shape, image=image, labels=spec.labels, min_score=min_score)
        output = model.tested_output
    else:
        shape = None if spec.reads_own_data else spec.x.shape
        model = OnnxModel(body, shape=shape if tokenizer is None else (tokenizer.length,), image=image, text=text)
        output = _choose_output(model, spec)
    if tokenizer is None:
        self_test = find_finite_answer(model, output, spec.input_spec.range)
    else:
        self_test = _answer_sentences(model, output, tokenizer)
    if self_test is None:
        raise ProgramInvalid(f"{keys.ONNX_FILE} has no finite answer to made-up inputs: check the weights, and x_range")
    # `self_test` is a pair: some numbers, which `np.resize` repeats to fill an example, and the flattened answer. That
    # input is answered a second time, because a graph in training mode may then give another answer.
    answer = model.run(np.resize(self_test[0], model.shape), output)
    is_training = any(one.name == "training_mode" and one.i for node in graph.graph.node for one in node.attribute)
    if is_training or not np.allclose(answer.ravel(), self_test[1], rtol=1e-4, atol=1e-6):
        raise ProgramInvalid(
            f"{keys.ONNX_FILE} has dropout, random numbers or the statistics of a batch, as in training: "
            "export net.eval()"
        )
    classes_first = False
    are_probabilities = spec.kind != "regression" and output.startswith(PROBABILITIES)
    if spec.kind != "detection":
        arranged, classes_first = _by_class(np.atleast_1d(answer), output, spec)
        if spec.kind != "regression":
            _check_meaning(arranged, _last_operator(graph, output), spec, are_probabilities=are_probabilities)
        spec = _with_shapes(spec, model.shape, arranged.shape) if spec.reads_own_data else spec
    # If the trainer has read the images itself, a request's image has to be resized in the way that it declares.
    fit = ImageFit(resize=image.resize, interpolation=image.interpolation) if image and spec.reads_own_data else None
    # The interface leaves out the decision thresholds, which a version has only in its `task.json`.
    described = OnnxSpec(
        interface=describe_interface(spec.with_thresholds(None)).model_copy(update={"fit": fit}),
        image=image,
        text=text,
        min_score=min_score,
        output=output,
        classes_first=classes_first,
        are_probabilities=are_probabilities,
        largest_tensor=max(_largest_tensor(graph), answer.nbytes),
    )
    return {
        keys.ONNX_FILE: body,
        keys.SELF_TEST_FILE: encode_self_test(self_test, output, math.prod(model.shape)),
        keys.ONNX_SPEC_FILE: described.model_dump_json(indent=2).encode(),
    }


def hash_export(files: Mapping[str, bytes]) -> str:
    """Return a hash of what an export computes.

    It leaves out the graph's metadata, which have the code's paths and line numbers. An export with the same hash need
    not be measured again.
    """
    described = OnnxSpec.model_validate_json(files[keys.ONNX_SPEC_FILE])
    digest = hashlib.sha256(described.model_dump_json(exclude={"files", "largest_tensor"}).encode())
    graph = onnx.load_model_from_string(files[keys.ONNX_FILE]).graph
    for node in graph.node:
        digest.update(repr((node.op_type, [*node.input], [*node.output])).encode())
        digest.update(b"".join(one.SerializeToString() for one in node.attribute))
    for tensor in sorted(graph.initializer, key=lambda one: one.name):
        digest.update(onnx.numpy_helper.to_array(tensor).tobytes())
    return digest.hexdigest()


def _answer_sentences(model: OnnxModel, output: str, tokenizer: Tokenizer) -> tuple[Array, Array] | None:
    """Return a made-up text's tokens and the graph's answer, or None if an answer is not finite.

    Texts of several lengths are tried, because a traced graph may work only with the length of its example.
    """
    x = tokenizer.encode(SENTENCES)
    try:
        answers = [model.run(example, output) for example in x]
    except DataInvalid as error:
        raise ProgramInvalid(
            f"{keys.ONNX_FILE} has no embedding for a token or its position: "
            "expected the model's own tokenizer in text_input, and a length that the model takes"
        ) from error
    if answers[0].ndim > 1 or any(answer.shape != answers[0].shape for answer in answers):
        raise ProgramInvalid(
            f"{keys.ONNX_FILE} answers a text with {[*answers[0].shape]} numbers: "
            "with text_input, expected one answer for the whole text, and none for each token"
        )
    return (x[0], answers[0].ravel()) if np.isfinite(answers).all() else None


def _choose_output(model: OnnxModel, spec: TaskSpec) -> str:
    """Return the name of the output that has the answer. Only a regression's single output may have any name."""
    if spec.kind == "regression" and len(model.outputs) == 1:
        return model.outputs[0]
    names = (VALUES,) if spec.kind == "regression" else (LOGITS, PROBABILITIES)
    for name in (name + ending for name in names for ending in ("", CLASSES_LAST)):
        if name in model.outputs:
            return name
    raise ProgramInvalid(
        f"{keys.ONNX_FILE} has the output {listed(model.outputs)}: expected one named {' or '.join(names)}, "
        "which says what its "
        f'numbers are, as by torch.onnx.export(..., output_names=["{names[0]}"])'
    )


def _by_class(answer: Array, output: str, spec: TaskSpec) -> tuple[Array, bool]:
    """Return an example's answer as [*steps, labels], and whether the graph has the classes before the steps.

    PyTorch puts the classes first. Both orders are tried, and exactly one of them has to fit.
    """
    # `count` is 0 if the task names no labels, and then any number of classes fits.
    count = len(spec.labels)
    shown = f"{keys.ONNX_FILE} answers an example with {[*answer.shape]} numbers"
    if spec.kind != "classification":
        if spec.y:
            wanted = spec.y[0].size
        elif spec.kind == "multilabel" or count > 1:
            wanted = count
        else:
            wanted = 0  # any number is accepted
        if wanted and answer.size != wanted:
            raise ProgramInvalid(f"{shown}: expected {wanted}, one for each of the labels")
        return answer.ravel(), False
    # One number is enough for two classes.
    counts = (1, 2) if count == 2 else (count,)
    ways = [(answer, False)]
    if answer.ndim > 1 and not output.endswith(CLASSES_LAST):
        ways.append((np.moveaxis(answer, 0, -1), True))
    fitting = [
        (way, first)
        for way, first in ways
        if (not count or way.shape[-1] in counts) and (spec.reads_own_data or way.shape[:-1] == spec.steps)
    ]
    # With one number for two classes, the graph may leave out the axis of the classes.
    if not fitting and 1 in counts and answer.shape == spec.steps:
        return answer[..., None], False
    if not fitting:
        raise ProgramInvalid(f"{shown}: expected {[*spec.steps, count]}, with a number for each of the labels")
    if len(fitting) > 1:
        raise ProgramInvalid(
            f"{shown}, of which the first or the last axis may be the classes: move them to the last, as by movedim(1, "
            f"-1), and name the output {output}{CLASSES_LAST}"
        )
    return fitting[0]


def _check_meaning(answer: Array, operator: str, spec: TaskSpec, *, are_probabilities: bool) -> None:
    """Check that an output has what its name says: logits, or probabilities.

    `answer` is one answer as [*steps, labels], and `operator` the last one that has computed it.
    """
    are_exclusive = spec.kind == "classification" and answer.shape[-1] > 1
    in_range = answer.min() >= -ROUNDING and answer.max() <= 1 + ROUNDING
    add_up = in_range and np.abs(answer.sum(-1) - 1).max() <= ROUNDING
    if are_probabilities and not (add_up if are_exclusive else in_range):
        raise ProgramInvalid(
            f"{keys.ONNX_FILE} has {PROBABILITIES} that {'do not add up to 1' if in_range else 'are not from 0 to 1'}: "
            f"end the model with a {'softmax' if are_exclusive else 'sigmoid'}, or name its output {LOGITS}"
        )
    if not are_probabilities and operator in SQUASHING:
        raise ProgramInvalid(
            f"{keys.ONNX_FILE} has {LOGITS} that come from a {operator}: "
            f"leave that out, or name the output {PROBABILITIES}"
        )


def _last_operator(model: onnx.ModelProto, output: str) -> str:
    """Return the type of the last operator that changes an output's numbers."""
    makers = {name: node for node in model.graph.node for name in node.output}
    node = makers.get(output)
    while node is not None and node.op_type in MOVING:
        node = makers.get(node.input[0])
    return "" if node is None else str(node.op_type)


def _with_shapes(spec: TaskSpec, example: tuple[int, ...], answer: tuple[int, ...]) -> TaskSpec:
    """Return the description of a task that reads its own data, with what only its graph says.

    `example` and `answer` are the shapes of the graph's input and output. `from_arrays` says that an input with the
    shape of an image need not be pixels; only an `x_range` shows that it is.
    """
    # A classifier with a single output has two classes.
    count = max(answer[-1], 2) if spec.kind == "classification" else answer[-1]
    return spec.model_copy(
        update={
            "x": TensorSpec(name="x", shape=example),
            "y": (TensorSpec(name="y", shape=answer[:-1]),),
            "labels": spec.labels if len(spec.labels) == count else tuple(map(str, range(count))),
            "input_spec": spec.input_spec.changed(from_arrays=True),
        }
    )


def _largest_tensor(model: onnx.ModelProto) -> int:
    """Return an estimate of the bytes of the largest intermediate result for one example."""
    results = onnx.shape_inference.infer_shapes(model).graph.value_info
    # Each number is taken to have the 4 bytes of float32. An axis of unknown length is 0, and counts as 1.
    return 4 * max(
        (math.prod(max(side.dim_value, 1) for side in one.type.tensor_type.shape.dim) for one in results), default=0
    )
