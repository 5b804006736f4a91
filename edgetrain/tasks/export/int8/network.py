"""Read a detector's `model.tflite` into a graph that is easy to rewrite.

This is the first step of the conversion to int8: `conversion.py` calls `read_network`, `rewriting.py` changes the
graph, and `calibration.py` measures its tensors.

The graph leads from the image to the *map*, a grid with the classes' logits and a box for each cell. In the file, a
search for *peaks* usually follows, which keeps only the cells whose logit no neighbour exceeds. The graph leaves that
search out, and `conversion.py` writes its own. Tensors are known by their numbers, as in the file.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, Final

import numpy as np
from ai_edge_litert import schema_py_generated as schema
from ai_edge_litert.interpreter import Interpreter, OpResolverType

from edgetrain.common.array_types import Array
from edgetrain.errors import UsageError
from edgetrain.federated.model_writer import Operator
from edgetrain.models.detection.centres import BOXES, LOGITS
from edgetrain.tasks.compiler.half_precision import operator_of

#: Only *guards* have a constant below this. `edgetrain.tasks.compiler.freezing` adds them, to keep TensorFlow's
#: converter from merging weights. A guard changes no value: it is a maximum with a very low constant, or for a weight
#: `maximum(weight, minimum(a value of the image, -1e30))`, which seems to depend on the image.
BELOW_ALL: Final = -1e29


@dataclass
class Node:
    """One operator: its `BuiltinOperator` code, the numbers of its tensors, and its options in LiteRT's schema."""

    code: int
    inputs: list[int]
    output: int
    options: Any = None

    @property
    def activation(self) -> int:
        """Return the `ActivationFunctionType` that is fused into it; 0 if none is."""
        return int(getattr(self.options, "fusedActivationFunction", 0))


@dataclass
class DetectorGraph:
    """A detector's operators (`steps`) in the order of their computation.

    `input` and `outputs` are numbers of tensors. `shapes` has the shape of every tensor by its number, and `constants`
    the values of those that do not depend on the image.
    """

    input: int
    outputs: list[int]
    shapes: list[tuple[int, ...]]
    steps: list[Node] = field(default_factory=list)
    constants: dict[int, Array] = field(default_factory=dict)
    #: Whether the file searches the map for peaks.
    only_peaks: bool = True

    def tensor(self, shape: Iterable[int]) -> int:
        """Add a tensor, and return its number."""
        self.shapes.append(tuple(shape))
        return len(self.shapes) - 1

    def constant(self, values: Array) -> int:
        """Add a constant, and return its number."""
        number = self.tensor(values.shape)
        self.constants[number] = values
        return number

    def source(self, tensor: int) -> Node | None:
        """Return the step that computes a tensor, or None for the input or a constant."""
        return next((step for step in self.steps if step.output == tensor), None)

    def readers(self, tensor: int) -> list[Node]:
        """Return the steps that take a tensor."""
        return [step for step in self.steps if tensor in step.inputs]

    def prune(self) -> None:
        """Remove the steps on which no output depends."""
        needed = set(self.outputs)
        kept = []
        for step in reversed(self.steps):
            if step.output in needed:
                needed.update(step.inputs)
                kept.append(step)
        self.steps = kept[::-1]


def read_network(file: bytes) -> DetectorGraph:
    """Return the network of a file that `edgetrain.tasks.compiler.freezing` has made.

    The graph's only output is the map. Whatever does not depend on the image becomes a constant, such as a kernel that
    the file stores as float16 and converts. The values of these come from running the file once.

    Raises:
        UsageError: the model has attention.
    """
    model = schema.ModelT.InitFromPackedBuf(file, 0)
    _refuse_attention(model)
    graph = model.subgraphs[0]
    interpreter = _run_once(file)
    shapes = [() if tensor.shape is None else tuple(map(int, tensor.shape)) for tensor in graph.tensors]
    network = DetectorGraph(int(graph.inputs[0]), [], shapes)
    constants = network.constants
    # The result of a maximum that is left out -> the tensor that it has passed on.
    aliases = dict[int, int]()
    # The first constants are the tensors whose values are stored in the file.
    for number, tensor in enumerate(graph.tensors):
        if 0 in shapes[number]:  # such as the shape of a scalar, which LiteRT does not return
            constants[number] = np.zeros(shapes[number], np.int32)
        elif model.buffers[tensor.buffer].data is not None:
            constants[number] = interpreter.get_tensor(number)
    for operator in graph.operators:
        code = operator_of(model, operator)
        outputs = [*map(int, operator.outputs)]
        # The number -1 stands for an optional input that is missing, such as a bias.
        inputs = [aliases.get(number, number) for number in map(int, operator.inputs) if number >= 0]
        varying = [number for number in inputs if number not in constants]
        # A guard's minimum and maximum (see `BELOW_ALL`) are left out of the graph.
        is_guard = code in (Operator.MAXIMUM, Operator.MINIMUM) and any(
            number in constants and (constants[number] < BELOW_ALL).all() for number in inputs
        )
        # A guard's minimum is always its very low constant, so it does not really depend on the image. A maximum of
        # that and a weight then has only constant inputs, and becomes a constant, too.
        if not varying or (is_guard and code == Operator.MINIMUM):
            constants.update((number, interpreter.get_tensor(number)) for number in outputs)
        elif is_guard:
            aliases[outputs[0]] = varying[0]
        else:
            network.steps += [Node(code, inputs, number, operator.builtinOptions) for number in outputs]
    # `named` has the file's outputs by name. `sources` leads from a step's output back to its first input, so two
    # lookups go back over two steps.
    named = {graph.tensors[number].name.decode(): int(number) for number in graph.outputs}
    sources = {step.output: step.inputs[0] for step in network.steps}
    network.outputs = [sources[sources[named[BOXES]]]]  # the boxes are a reshaped slice of the map
    # Without a search for peaks, the logits are also just a reshaped slice of the map.
    network.only_peaks = sources[sources[named[LOGITS]]] not in network.outputs
    network.prune()
    return network


def _refuse_attention(model: Any) -> None:
    """Refuse a transformer before it is run: holding all its tensors would take gigabytes."""
    codes = {operator_of(model, operator) for operator in model.subgraphs[0].operators}
    # Attention is recognised by having both of these operators.
    if {Operator.SOFTMAX, Operator.BATCH_MATMUL} <= codes:
        raise UsageError(
            "the model cannot be converted to int8, because it has attention: download it without --format int8, "
            "or train a convolutional one, such as --model mobilenet-large"
        )


def _run_once(file: bytes) -> Any:
    """Return an interpreter that holds all tensors of the file, computed for a black image."""
    interpreter = Interpreter(
        model_content=file,
        experimental_op_resolver_type=OpResolverType.BUILTIN_WITHOUT_DEFAULT_DELEGATES,
        experimental_preserve_all_tensors=True,
    )
    interpreter.allocate_tensors()
    (wanted,) = interpreter.get_input_details()
    interpreter.set_tensor(wanted["index"], np.zeros(wanted["shape"], np.float32))
    interpreter.invoke()
    return interpreter
