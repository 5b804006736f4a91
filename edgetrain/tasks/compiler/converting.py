"""Convert TensorFlow's graphs into LiteRT files. Importing this module imports TensorFlow.

`TFLiteConverter` reads the graph and the finished file several times in Python, which takes longer than the conversion.
So its compiler is called directly, except in `stored_frozen_program_of`.

A *program* is the bytes of a LiteRT file. A *frozen* one is made from a graph whose weights are constants. The
functions named `stored_...` are slower, and give exactly the bytes of `TFLiteConverter`.
"""

import tempfile
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import tensorflow as tf

from edgetrain.contracts import TensorSpec
from edgetrain.tasks.compiler.differentiating.tracing import specs_of
from edgetrain.tasks.tensorflow_internals import (
    SavedModel,
    as_converter_writes,
    convert_graphdef,
    convert_saved_model,
    traced_graph,
    without_call_stacks,
)

Tensor = Any
#: The tag by which the compiler finds the graph in a SavedModel.
TAG: Final = "serve"
#: The attribute with the names of operators that must be on the same device, which means nothing to LiteRT.
COLOCATED: Final = "_class"
#: The settings of `TFLiteConverter`.
SETTINGS: Final[Mapping[str, Any]] = {
    "target_ops": [tf.lite.OpsSet.TFLITE_BUILTINS],
    "enable_composite_direct_lowering": True,
}


@dataclass(frozen=True)
class Signature:
    """One function of a LiteRT file, before it is traced.

    `function` takes the tensors that `arguments` describe, and returns tensors by name. If `results` is given, the
    signature returns only those. Signatures that have the same function share its trace.
    """

    function: Callable[..., Mapping[str, Tensor]]
    arguments: Sequence[TensorSpec]
    results: Sequence[str] | None = None

    def chosen(self, values: Mapping[str, Tensor]) -> Mapping[str, Tensor]:
        """Return the signature's results among those of its function."""
        return values if self.results is None else {name: values[name] for name in self.results}


def program_of(signatures: Mapping[str, Signature]) -> bytes:
    """Return a file with these signatures.

    Each distinct function is traced once, and all graphs are joined into one SavedModel that is written directly.

    Raises:
        ConverterError: LiteRT lacks an operator.
    """
    distinct = {signature.function: specs_of(signature.arguments) for signature in signatures.values()}
    graphs = {function: traced_graph(function, specs) for function, specs in distinct.items()}
    prefixes = {function: f"part{number}/" for number, function in enumerate(graphs)}
    saved = SavedModel(saved_model_schema_version=1)
    # `part` is the SavedModel's only MetaGraph. It gets the operators of all graphs, and the tensors of each signature.
    part = saved.meta_graphs.add()
    part.meta_info_def.tags.append(TAG)
    for function, graph in graphs.items():
        _append(part.graph_def, graph, prefixes[function])
    for name, signature in signatures.items():
        described = part.signature_def[name]
        graph = graphs[signature.function]
        # A graph's inputs end with the values that it has captured, which are not arguments. So the lengths may differ.
        inputs = dict(zip((argument.name for argument in signature.arguments), graph.inputs, strict=False))
        outputs = signature.chosen(graph.structured_outputs)
        for tensors, into in ((inputs, described.inputs), (outputs, described.outputs)):
            for key, tensor in tensors.items():
                into[key].name = prefixes[signature.function] + tensor.name
                into[key].dtype = tensor.dtype.as_datatype_enum
                into[key].tensor_shape.CopyFrom(tensor.shape.as_proto())
    with tempfile.TemporaryDirectory() as folder:
        (Path(folder) / "saved_model.pb").write_bytes(saved.SerializeToString(deterministic=True))
        return _compiled(folder, signatures)


def stored_program_of(signatures: Mapping[str, Signature]) -> bytes:
    """Return a file with these signatures, with exactly the bytes that `TFLiteConverter` would write.

    These bytes are reproducible, so that a task's stored program stays the current one.

    Raises:
        ConverterError: LiteRT lacks an operator.
    """
    with tempfile.TemporaryDirectory() as folder, without_call_stacks():
        functions = {name: _concrete(signature) for name, signature in signatures.items()}
        tf.saved_model.save(tf.Module(), folder, signatures=functions)
        return as_converter_writes(_compiled(folder, signatures))


def _concrete(signature: Signature) -> Any:
    """Trace a signature for a SavedModel. No graph depends on data, so AutoGraph is not needed."""

    def results(*arguments: Tensor) -> Mapping[str, Tensor]:
        return signature.chosen(signature.function(*arguments))

    return tf.function(results, input_signature=specs_of(signature.arguments), autograph=False).get_concrete_function()


def _compiled(folder: str, names: Iterable[str]) -> bytes:
    """Compile the signatures with these names of the SavedModel in a folder."""
    program: bytes = convert_saved_model(
        saved_model_dir=folder,
        saved_model_version=1,
        saved_model_tags={TAG},
        saved_model_exported_names=list(names),
        **SETTINGS,
    )
    return program


def frozen_program_of(graph: Any, inputs: Sequence[str], outputs: Sequence[str]) -> bytes:
    """Return a file that computes the named `outputs` of a graph without variables from its named `inputs`.

    Raises:
        ConverterError: LiteRT lacks an operator.
    """
    # The names are those of operators, and `:0` selects the first output of each.
    begins, ends = ([graph.get_tensor_by_name(f"{name}:0") for name in names] for names in (inputs, outputs))
    program: bytes = convert_graphdef(graph.as_graph_def(), begins, ends, **SETTINGS)
    return program


def stored_frozen_program_of(definition: Any, inputs: Sequence[str], outputs: Sequence[str]) -> bytes:
    """Do what `frozen_program_of` does for a GraphDef, with reproducible bytes (see `stored_program_of`)."""
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "frozen.pb"
        file.write_bytes(definition.SerializeToString(deterministic=True))
        program: bytes = tf.compat.v1.lite.TFLiteConverter.from_frozen_graph(str(file), inputs, outputs).convert()
    return program


def _append(combined: Any, graph: Any, prefix: str) -> None:
    """Add a graph's operators to a GraphDef, with a prefix to their names.

    Values from outside the graph become constants.
    """
    definition = graph.as_graph_def()
    renamed = dict[str, str]()
    # Only these constants have no prefix, and so no slash. Their numbering continues from that of the earlier graphs.
    constants = sum("/" not in node.name for node in combined.node)
    for number, (value, placeholder) in enumerate(graph.captures, constants):
        node = combined.node.add(name=f"Const_{number}" if number else "Const", op="Const")
        node.attr["dtype"].type = value.dtype.as_datatype_enum
        node.attr["value"].tensor.CopyFrom(tf.make_tensor_proto(value.numpy()))
        renamed[placeholder.op.name] = node.name
    for node in definition.node:
        node.name = prefix + node.name
        node.input[:] = [renamed.get(name) or _prefixed(name, prefix) for name in node.input]
        if COLOCATED in node.attr:
            del node.attr[COLOCATED]
    combined.node.extend(definition.node)
    known = {function.signature.name for function in combined.library.function}
    combined.library.function.extend(one for one in definition.library.function if one.signature.name not in known)
    combined.versions.CopyFrom(definition.versions)


def _prefixed(source: str, prefix: str) -> str:
    """Return the name of an operator's input with a prefix. The `^` that marks a control dependency stays in front."""
    return f"^{prefix}{source[1:]}" if source.startswith("^") else prefix + source
