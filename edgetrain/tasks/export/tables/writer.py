"""Write an ONNX graph, operator by operator.

The other modules of this package use `GraphWriter` to export a model for tables as `model.onnx`, and `graphs.py` puts
their parts together. Each call appends to the graph, and returns the name of its result for further calls.

An ONNX operator belongs to a *domain*, of which "" is the standard one. A model states the version of each domain that
it needs, its *operator set* or opset. The writer begins with `MIN_OPSET`, and raises it only if it has to.
"""

from collections.abc import Collection, Mapping, Sequence
from itertools import count
from typing import Any, Final

import numpy as np
import numpy.typing as npt
import onnx
from onnx import compose, helper, numpy_helper, version_converter

#: The name of a tensor in the graph.
Tensor = str
#: The oldest operator set in which all our operators have their present form, and the first with regular expressions.
MIN_OPSET: Final = 15
REGEX_OPSET: Final = 20
#: The domain of trees and look-up tables, its version, and the operators that we use from it.
ML_DOMAIN: Final = "ai.onnx.ml"
ML_OPSET: Final = 3
ML_OPERATORS: Final = frozenset({"LabelEncoder", "TreeEnsembleRegressor"})
#: The name of the first axis of all inputs and outputs, whose length is open: the number of rows.
ROWS: Final = "rows"


class GraphWriter:
    """Collects the operators and constants of an ONNX graph.

    They get generated names, which differ from all `reserved` ones. Those are for inputs and outputs, which may be
    named after a user's columns.
    """

    def __init__(self, reserved: Collection[str]) -> None:
        self._prefix = "edgetrain/"
        while any(name.startswith(self._prefix) for name in reserved):
            self._prefix = f"_{self._prefix}"
        self._numbers = count()
        self._graph = onnx.GraphProto(name="model")
        # A domain -> the version that the operators so far need.
        self._opsets = {"": MIN_OPSET}

    def add_input(self, name: str, dtype: npt.DTypeLike, shape: Sequence[int] = ()) -> Tensor:
        """Declare an input with this `shape` for each row."""
        self._graph.input.append(_describe_tensor(name, dtype, shape))
        return name

    def add_output(self, name: str, tensor: Tensor, dtype: npt.DTypeLike, shape: Sequence[int] = ()) -> None:
        """Make a tensor an output with this `shape` for each row."""
        self._graph.node.append(helper.make_node("Identity", [tensor], [name]))
        self._graph.output.append(_describe_tensor(name, dtype, shape))

    def store(self, values: Any, dtype: npt.DTypeLike) -> Tensor:
        """Add a constant."""
        name = self._make_name()
        self._graph.initializer.append(numpy_helper.from_array(np.asarray(values, dtype), name))
        return name

    def apply(self, operator: str, *inputs: Tensor, **attributes: Any) -> Tensor:
        """Add an operator, and return its first output."""
        return self.apply_with_outputs(operator, inputs, 1, attributes)[0]

    def apply_with_outputs(
        self, operator: str, inputs: Sequence[Tensor], outputs: int, attributes: Mapping[str, Any]
    ) -> list[Tensor]:
        """Add an operator that has `outputs` outputs, and return their names."""
        names = [self._make_name() for _ in range(outputs)]
        domain = ML_DOMAIN if operator in ML_OPERATORS else ""
        if domain:
            self._opsets[domain] = ML_OPSET
        if operator == "RegexFullMatch":
            self._opsets[""] = max(self._opsets[""], REGEX_OPSET)
        self._graph.node.append(helper.make_node(operator, inputs, names, domain=domain, **attributes))
        return names

    def cast(self, tensor: Tensor, dtype: npt.DTypeLike) -> Tensor:
        """Convert a tensor to another type."""
        return self.apply("Cast", tensor, to=helper.np_dtype_to_tensor_dtype(np.dtype(dtype)))

    def reshape(self, tensor: Tensor, *shape: int) -> Tensor:
        """Give a tensor another shape, in which -1 stands for the rows."""
        return self.apply("Reshape", tensor, self.store(shape, np.int64))

    def look_up(self, table: Any, dtype: npt.DTypeLike, places: Tensor) -> Tensor:
        """Return the entries of a constant `table` at these `places`."""
        return self.apply("Gather", self.store(table, dtype), places)

    def embed(self, model: onnx.ModelProto, x: Tensor) -> Tensor:
        """Copy a model with one input and one output into this graph, apply it to `x`, and return its output.

        If the model's operator set is older than this graph's, the model is converted. That happens only now, so no
        operator that is added later may need a newer operator set.
        """
        version = max(opset.version for opset in model.opset_import if not opset.domain)
        if version < self._opsets[""]:
            model = version_converter.convert_version(model, self._opsets[""])
        for opset in model.opset_import:
            self._opsets[opset.domain] = max(opset.version, self._opsets.get(opset.domain, 0))
        # The prefix keeps the model's names apart from this graph's.
        inner = compose.add_prefix(model, f"{self._make_name()}/").graph
        self._graph.node.append(helper.make_node("Identity", [x], [inner.input[0].name]))
        self._graph.node.extend(inner.node)
        self._graph.initializer.extend(inner.initializer)
        return str(inner.output[0].name)

    def serialise(self, producer: str) -> bytes:
        """Return the bytes of the ONNX file, in the oldest file format (IR version) that has its operator sets.

        `producer` is stored as the name of the program that wrote it.
        """
        opsets = [helper.make_opsetid(domain, version) for domain, version in self._opsets.items()]
        oldest = helper.find_min_ir_version_for(opsets, ignore_unknown=True)
        model = helper.make_model(self._graph, opset_imports=opsets, ir_version=oldest, producer_name=producer)
        return bytes(model.SerializeToString())

    def _make_name(self) -> str:
        return f"{self._prefix}{next(self._numbers)}"


def _describe_tensor(name: str, dtype: npt.DTypeLike, shape: Sequence[int]) -> onnx.ValueInfoProto:
    """Return the declaration of an input or output of the shape [rows, *shape]."""
    return helper.make_tensor_value_info(name, helper.np_dtype_to_tensor_dtype(np.dtype(dtype)), [ROWS, *shape])
