"""Make the *template* of a frozen model: its LiteRT file with the bytes of the weights cut out.

Publishing a version copies trained weights into the template, and so needs no TensorFlow (ADR 2). The converter does
not say where it puts a weight, and may transpose it. So the model is frozen with random weights, whose bytes are then
searched for in the file. A second set of random weights checks the result against Keras.

To *freeze* a Keras model is to convert it into a `.tflite` file that only predicts, with its weights as constants. A
*block* is the bytes of one such constant. `building.py` calls `template_of` when it builds a task's program, and
`federated/templates.py` fills the template. *Statistics* are the weights that a model updates itself, such as the
moving variances of a normalisation.

Importing this module imports TensorFlow.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from itertools import permutations
from math import prod, sqrt
from typing import Any, Final

import numpy as np
import numpy.typing as npt
from ai_edge_litert.interpreter import Interpreter
from ai_edge_litert.schema_py_generated import Model

from edgetrain.contracts import FrozenWeight, TaskSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.federated.templates import fill_template
from edgetrain.models.detection.centres import BOX_NUMBERS, LOGITS, NO_CENTRE
from edgetrain.tasks.compiler.checking import compare
from edgetrain.tasks.compiler.differentiating.network import Differentiated
from edgetrain.tasks.compiler.differentiating.normalizing import fused_layers
from edgetrain.tasks.compiler.examples import centred_uniform, random_examples
from edgetrain.tasks.compiler.exporting import slow_because
from edgetrain.tasks.compiler.freezing import freeze, freeze_general, outputs_of
from edgetrain.tasks.compiler.variables import program_variables, program_weights

Weights = Mapping[str, npt.NDArray[np.float32]]
#: Any fixed seed will do. It makes the random weights the same in every build.
SEED: Final = 13
#: The place of a buffer's first field, its bytes, in the FlatBuffer's table of field offsets.
DATA_FIELD: Final = 4
#: The number of axes of a matrix. Weights with fewer, such as biases, are short.
MATRIX: Final = 2
#: This many numbers of a block are compared first, which rules out most wrong orders of axes quickly.
GLANCE: Final = 1024


@dataclass(frozen=True)
class Template:
    """`body` is a frozen model without the bytes of its weights.

    `places` has each weight's offset in the complete file, and the order of its axes there.
    """

    body: bytes
    places: tuple[FrozenWeight, ...]


def template_of(model: Any, spec: TaskSpec) -> Template:
    """Return the template from which `fill_template` makes a frozen model with any weights.

    It is checked against Keras; the model keeps its weights.

    Raises:
        ProgramInvalid: the converter did not store a weight as a block of bytes; the message names it.
    """
    rng = np.random.default_rng(SEED)
    original_weights = program_weights(model)
    try:
        # The weights are random so that no two of them have the same bytes.
        drawn = _assign(model, _random(original_weights, rng, spec.statistics))
        # A fast form is Edgetrain's own implementation of a layer. If all layers have one, `apart` makes the converter
        # keep each weight in a separate constant. Any other model needs the search in `_cut_general`.
        has_fast_form = slow_because(model, spec) is None
        template = (
            _cut(freeze(model, spec, apart=True).program, drawn) if has_fast_form else _cut_general(model, spec, drawn)
        )
        _check(template, model, spec, _assign(model, _random(original_weights, rng, spec.statistics)))
    finally:
        _assign(model, original_weights)
    return template


def _random(weights: Weights, rng: np.random.Generator, statistics: Collection[str]) -> Weights:
    """Return random weights, scaled so that a deep network's output stays finite.

    Statistics are positive, because they include variances.
    """
    drawn = {
        # All axes but the last are a kernel's inputs, so this deviation keeps the variance from layer to layer.
        name: centred_uniform(rng, values.shape, 1 / sqrt(prod(values.shape[:-1])))
        for name, values in weights.items()
    }
    return {name: np.abs(values) + np.float32(0.5) if name in statistics else values for name, values in drawn.items()}


def _assign(model: Any, weights: Weights) -> Weights:
    """Give the model these weights, and return them."""
    for name, variable in program_variables(model).items():
        variable.assign(weights[name])
    return weights


def _cut_general(model: Any, spec: TaskSpec, weights: Weights) -> Template:
    """Return the template of any model, by freezing it repeatedly until each weight is a separate constant.

    The converter may fold a weight into other numbers, as it folds a normalisation into a convolution. Such a weight is
    *lost*: its bytes are not in exactly one block. The next pass prevents the folding, which costs an operator in each
    prediction. So this is first done only for lost weights with fewer than two axes, which are short, and often the
    only obstacle for the others. For the batch normalisations of a deep network it is done from the start.
    """
    normalizing = {id(variable) for layer in fused_layers(model) for variable in layer.variables}
    computed = {name for name, variable in program_variables(model).items() if id(variable) in normalizing}
    # This is the model as a function of its weights. All passes share it, so that it is traced only once.
    network = Differentiated(model, spec)
    while True:
        program = freeze_general(model, spec, computed, network=network).program
        blocks = _blocks(program)
        # `computed` names the weights that are made to depend on the input, so that the converter leaves them as they
        # are. It grows in each pass, so the loop ends. `_cut` raises if such a weight is still not found.
        lost = {name for name, weight in weights.items() if len(_places(weight, blocks)) != 1} - computed
        if not lost:
            return _cut(program, weights)
        computed |= {name for name in lost if weights[name].ndim < MATRIX} or lost


def _cut(program: bytes, weights: Weights) -> Template:
    """Return the program without the weights' bytes, and their positions."""
    blocks = _blocks(program)
    places = sorted((_place(name, array, blocks) for name, array in weights.items()), key=lambda place: place.offset)
    pieces = []
    end = 0
    for place in places:
        pieces.append(program[end : place.offset])
        end = place.offset + weights[place.name].nbytes
    return Template(b"".join([*pieces, program[end:]]), tuple(places))


def _blocks(program: bytes) -> dict[int, npt.NDArray[np.uint8]]:
    """Return the constants of a .tflite file, by their offset."""
    model = Model.GetRootAs(program, 0)
    buffers = [model.Buffers(i) for i in range(model.BuffersLength())]
    return {
        # The generated reader has no method for a vector's position in the file, so its table is asked directly.
        buffer._tab.Vector(buffer._tab.Offset(DATA_FIELD)): buffer.DataAsNumpy()
        for buffer in buffers
        if buffer.DataLength()
    }


def _place(name: str, weight: npt.NDArray[np.float32], blocks: Mapping[int, npt.NDArray[np.uint8]]) -> FrozenWeight:
    """Return the only block that contains a weight."""
    places = _places(weight, blocks)
    if len(places) != 1:
        raise ProgramInvalid(f"weight {name} is in {len(places)} constants of the frozen model: expected one")
    ((offset, axes),) = places.items()
    return FrozenWeight(name=name, offset=offset, axes=axes)


def _places(weight: npt.NDArray[np.float32], blocks: Mapping[int, npt.NDArray[np.uint8]]) -> dict[int, tuple[int, ...]]:
    """Return the offsets of blocks that contain a weight, with the order of its axes there."""
    places: dict[int, tuple[int, ...]] = {}
    first = weight.flat[:1].tobytes()  # no order of axes moves it
    alike = {
        begin: block.view(np.uint32)
        for begin, block in blocks.items()
        if len(block) == weight.nbytes and block[: len(first)].tobytes() == first
    }
    # With axes of length 1, several orders fit. The last of them in the order of `permutations` counts. Numbers are
    # compared as uint32, and so bit by bit.
    for axes in reversed([*permutations(range(weight.ndim))]):
        turned = weight.transpose(axes).view(np.uint32)
        for begin, block in alike.items():
            is_likely = begin not in places and np.array_equal(block[:GLANCE], turned.flat[:GLANCE])
            if is_likely and np.array_equal(block.reshape(turned.shape), turned):
                places[begin] = axes
    return places


def _check(template: Template, model: Any, spec: TaskSpec, weights: Weights) -> None:
    """Check that the template, filled with these weights, gives Keras's results.

    This shows that nothing else in the file depends on the weights that were cut out.
    """
    x = random_examples(np.random.default_rng(SEED), model, spec, 1)
    program = fill_template(template.body, spec.model_copy(update={"frozen": template.places}), weights)
    interpreter = Interpreter(model_content=program, num_threads=1)
    interpreter.allocate_tensors()
    interpreter.set_tensor(interpreter.get_input_details()[0]["index"], x)
    interpreter.invoke()
    answers = {detail["name"]: interpreter.get_tensor(detail["index"]) for detail in interpreter.get_output_details()}
    answer = model(x, training=False)
    wanted = {name: np.asarray(value) for name, value in outputs_of(model, spec)(answer).items()}
    if spec.kind == "detection":
        # A detector's file keeps the logits only at the cells that are centres of objects, and has `NO_CENTRE`
        # elsewhere. Rounding decides between nearly equal neighbours, so Keras's logits are compared at the file's own
        # centres. The last `BOX_NUMBERS` of a cell's output are its box.
        logits = np.asarray(answer)[..., :-BOX_NUMBERS].reshape(wanted[LOGITS].shape)
        wanted[LOGITS] = np.where(answers[LOGITS] == NO_CENTRE, np.float32(NO_CENTRE), logits)
    compare("the frozen model", answers, wanted)
