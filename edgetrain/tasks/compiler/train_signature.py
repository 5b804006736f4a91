"""Add the signature `train` to a LiteRT file that has `gradients`, without converting the step a second time.

A FlatBuffer's tables refer to others by their distance, and only to later ones. So the file stays as it is, and gets a
new beginning whose subgraph `train` lists the tensors and operators of `gradients`, and a subtraction for each weight.

`gradients` returns the loss, and each weight's gradient already multiplied by the learning rate. `train` takes the same
arguments, and returns the loss and the weights minus those gradients (`edgetrain.models.runtime.signatures`). In the
generated `schema`, a class such as `TensorT` is a changeable copy of a table, and its `Pack` writes it.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

import flatbuffers
import numpy as np
from ai_edge_litert import schema_py_generated as schema

from edgetrain.models.runtime import signatures

#: The file moves by a multiple of this many bytes, so that its constants stay aligned.
ALIGNMENT: Final = 16
OFFSET_BYTES: Final = 4


def with_train(file: bytes) -> bytes:
    """Return the file with the signature `train`.

    The file must have no loops, such as those of recurrent layers, because both subgraphs would share a loop's body.
    """
    old = schema.Model.GetRootAs(file, 0)
    front = _Front(file)
    defined = _all(old.SignatureDefs, old.SignatureDefsLength())
    step = next(signature for signature in defined if signature.SignatureKey().decode() == signatures.GRADIENTS)
    train = schema.SignatureDefT.InitFromObj(step)
    # `train` begins as a copy of the signature `gradients`, and this call changes its results in place.
    graph = _subtracting(front, old, train)
    train.signatureKey = signatures.TRAIN
    train.subgraphIndex = old.SubgraphsLength()
    by_name = {signature.SignatureKey().decode(): front.refer_to(signature) for signature in defined}
    by_name[signatures.TRAIN] = train.Pack(front.builder)
    code = schema.OperatorCodeT()
    # The schema has an older 8-bit field for the code as well, and readers may use either.
    code.builtinCode = code.deprecatedBuiltinCode = schema.BuiltinOperator.SUB
    fields = {
        schema.ModelAddVersion: old.Version(),
        schema.ModelAddOperatorCodes: front.extend_vector(
            old.OperatorCodes, old.OperatorCodesLength(), [code.Pack(front.builder)]
        ),
        schema.ModelAddSubgraphs: front.extend_vector(old.Subgraphs, old.SubgraphsLength(), [graph]),
        schema.ModelAddBuffers: front.extend_vector(old.Buffers, old.BuffersLength()),
        schema.ModelAddMetadata: front.extend_vector(old.Metadata, old.MetadataLength()),
        schema.ModelAddSignatureDefs: front.vector([by_name[name] for name in sorted(by_name)]),
    }
    front.builder.Finish(front.table(schema.ModelStart, fields), file_identifier=b"TFL3")
    return bytes(front.builder.Output())


def _subtracting(front: "_Front", old: Any, signature: Any) -> int:
    """Write a copy of the subgraph of `gradients` with a subtraction for each weight, and return its distance.

    `old` is the file's model. `signature` is changed in place, so that it returns the new weights instead of gradients.
    """
    graph = old.Subgraphs(signature.subgraphIndex)
    arguments = {entry.name.decode(): entry.tensorIndex for entry in signature.inputs}
    results = {entry.name.decode(): entry for entry in signature.outputs}
    tensors = list[int]()
    operators = list[int]()
    for place in range(len(results) - 1):  # all but the loss
        result = results[signatures.gradient(place)]
        weight = arguments[signatures.weight(place)]
        tensor = schema.TensorT.InitFromObj(graph.Tensors(weight))
        operator = schema.OperatorT()
        tensor.name = f"after{place}"
        tensor.buffer = 0  # by convention the empty buffer
        # `with_train` appends the code of SUB, so it gets this index. The new tensors follow the old ones likewise.
        operator.opcodeIndex = old.OperatorCodesLength()
        operator.builtinOptionsType = schema.BuiltinOptions.SubOptions
        operator.builtinOptions = schema.SubOptionsT()
        operator.inputs = [weight, result.tensorIndex]
        operator.outputs = [graph.TensorsLength() + place]
        result.name = signatures.weight(place)
        result.tensorIndex = operator.outputs[0]
        tensors.append(tensor.Pack(front.builder))
        operators.append(operator.Pack(front.builder))
    fields = {
        schema.SubGraphAddTensors: front.extend_vector(graph.Tensors, graph.TensorsLength(), tensors),
        schema.SubGraphAddOperators: front.extend_vector(graph.Operators, graph.OperatorsLength(), operators),
        schema.SubGraphAddInputs: front.places(graph.InputsAsNumpy()),
        schema.SubGraphAddOutputs: front.places(entry.tensorIndex for entry in signature.outputs),
        schema.SubGraphAddName: front.builder.CreateString(signatures.TRAIN),
    }
    return front.table(schema.SubGraphStart, fields)


class _Front:
    """Writes tables in front of a file. Its methods return the distance of what they wrote from the end."""

    def __init__(self, file: bytes) -> None:
        self.builder = flatbuffers.Builder(len(file))
        # This pads the end, so that the old file will begin at an aligned position.
        self.builder.Prep(ALIGNMENT, len(file))
        # A builder writes from the end towards the front, so the old file is written first, as a vector of bytes. The
        # file itself begins behind that vector's length, which takes four bytes.
        self._begin = self.builder.CreateByteVector(file) - OFFSET_BYTES

    def refer_to(self, table: Any) -> int:
        """Return the distance of one of the file's tables."""
        # `_tab.Pos` is the table's position from the beginning of the old file.
        return int(self._begin - table._tab.Pos)

    def extend_vector(self, table_at: Callable[[int], Any], count: int, more: Sequence[int] = ()) -> int:
        """Write a vector of `count` tables of the file, and `more` new ones."""
        return self.vector([*map(self.refer_to, _all(table_at, count)), *more])

    def vector(self, tables: Sequence[int]) -> int:
        """Write a vector of tables."""
        self.builder.StartVector(OFFSET_BYTES, len(tables), OFFSET_BYTES)
        for table in reversed(tables):
            self.builder.PrependUOffsetTRelative(table)
        return int(self.builder.EndVector())

    def places(self, tensors: Iterable[int]) -> int:
        """Write a vector of the numbers of tensors."""
        return int(self.builder.CreateNumpyVector(np.fromiter(tensors, "<i4")))

    def table(self, start: Callable[[Any], None], fields: Mapping[Callable[[Any, int], None], int]) -> int:
        """Write a table. `fields` has each value by the schema's function that adds it."""
        start(self.builder)
        for add, value in fields.items():
            add(self.builder, value)
        return int(self.builder.EndObject())


def _all(table_at: Callable[[int], Any], count: int) -> list[Any]:
    return [*map(table_at, range(count))]
