"""Count the arithmetic and the memory of a training program's frozen layers, without running them.

*Frozen* layers are the first layers of a model, which are not trained. Their parameters are the program's *constants*,
and their output for an example is its *features*. The program is a `.tflite` file, whose signature `INFER_FEATURES`
computes them. That graph is read here with LiteRT's FlatBuffers schema.
"""

from itertools import accumulate
from math import prod
from typing import Any, Final

from edgetrain import keys
from edgetrain.contracts.tasks import FrozenCost
from edgetrain.models.runtime.signatures import INFER_FEATURES
from edgetrain.tasks.compiler.built_programs import BuiltProgram

#: The multiply-adds for one example from which frozen layers count as costly. Below that, a Lambda function computes
#: the features of even the largest client's images in a few minutes.
HEAVY: Final = 2 * 10**9
#: LiteRT holds the constants in float32, and once more in the order in which it multiplies them.
BYTES_PER_CONSTANT: Final = 8


def find_frozen_cost(built: BuiltProgram, least: int = HEAVY) -> FrozenCost | None:
    """Return the cost of a program's frozen layers, or None if they take fewer multiply-adds than `least`.

    The result is also None if the model has no frozen layers. Operators inside loops are not counted, because they are
    in other subgraphs.
    """
    if built.spec.features is None:
        return None
    from ai_edge_litert import schema_py_generated as schema

    file = built.files[keys.PROGRAM_FILE]
    model = schema.Model.GetRootAs(file, 0)
    signatures = map(model.SignatureDefs, range(model.SignatureDefsLength()))
    place = next(item.SubgraphIndex() for item in signatures if item.SignatureKey().decode() == INFER_FEATURES)
    graph = schema.SubGraphT.InitFromObj(model.Subgraphs(place))
    names = {code: name for name, code in vars(schema.BuiltinOperator).items() if name.isupper()}
    shapes: list[list[int]] = [[] if item.shape is None else item.shape.tolist() for item in graph.tensors]
    operators = [(names[model.OperatorCodes(item.opcodeIndex).BuiltinCode()], item) for item in graph.operators]
    total = sum(_count_multiply_adds(name, item, shapes) for name, item in operators)
    # The first axis of the graph's input is the batch.
    if (per_example := total // shapes[graph.inputs[0]][0]) < max(least, 1):
        return None
    # An embedding's table in int8 is read from the file.
    tables = {item.inputs[0] for name, item in operators if name == "GATHER"}
    packed = sum(prod(shapes[table]) for table in tables if graph.tensors[table].type == schema.TensorType.INT8)
    # The memory holds the file, the unpacked constants, and the activations at four bytes a number.
    memory = len(file) + BYTES_PER_CONSTANT * (built.spec.constants - packed) + 4 * _count_peak_numbers(graph, shapes)
    return FrozenCost(multiply_adds=per_example, memory_bytes=memory)


def _count_multiply_adds(name: str, operator: Any, shapes: list[list[int]]) -> int:
    """Return the multiply-adds of a convolution or a product of matrices, and 0 for any other operator."""
    # `terms` is the number of products in one output number. The second input is the kernel: [out, height, width, in]
    # for a convolution, [out, in] for a dense layer, and [1, height, width, channels] for a depthwise one.
    match name:
        case "CONV_2D" | "FULLY_CONNECTED":
            terms = prod(shapes[operator.inputs[1]][1:])
        case "DEPTHWISE_CONV_2D":
            terms = prod(shapes[operator.inputs[1]][:-1])
        case "BATCH_MATMUL":
            terms = shapes[operator.inputs[0]][-2 if operator.builtinOptions.adjX else -1]
        case _:
            return 0
    return int(terms * prod(shapes[operator.outputs[0]]))


def _count_peak_numbers(graph: Any, shapes: list[list[int]]) -> int:
    """Return the largest count of numbers in a graph's activations that are needed at the same time.

    An activation is a tensor that depends on the input. It lives from the operator that writes it to the last one that
    reads it.
    """
    written_at = dict.fromkeys(graph.inputs, 0)
    last_read_at: dict[int, int] = {}
    for step, operator in enumerate(graph.operators):
        if operator.inputs is not None and not written_at.keys().isdisjoint(operator.inputs):
            written_at |= dict.fromkeys(operator.outputs, step)
            last_read_at |= dict.fromkeys(operator.inputs, step)
    # `changes` has the numbers that become live at each step, less those that were last read in the step before. Its
    # running sum is what is live. A tensor that nothing reads, such as the output, lives to the end.
    changes = [0] * (len(graph.operators) + 2)
    for tensor, step in written_at.items():
        changes[step] += prod(shapes[tensor])
        changes[last_read_at.get(tensor, len(graph.operators)) + 1] -= prod(shapes[tensor])
    return max(accumulate(changes))
