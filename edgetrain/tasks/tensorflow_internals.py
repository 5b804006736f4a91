"""The only module that uses private names of TensorFlow: those that `import tensorflow` does not offer.

The task compiler and the exports import such names from here, so that a new version of TensorFlow needs changes in only
one file. Names in `__all__` that are not defined here are passed on unchanged. To *trace* a function is to run it on
symbolic tensors, which records its operators in a graph. Several helpers exist only to make that faster.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any, Final
from unittest.mock import patch

from edgetrain.common.installation import OF_TASKS, check_versions

# This raises a clear error before the imports, because another version of TensorFlow may lack their names.
check_versions(OF_TASKS)

import tensorflow as tf
from tensorflow.compiler.tf2xla.ops.gen_xla_ops import xla_dynamic_update_slice
from tensorflow.core.protobuf.saved_model_pb2 import SavedModel
from tensorflow.lite.python import conversion_metadata_schema_py_generated as schema
from tensorflow.lite.python.convert import convert_graphdef, convert_saved_model, deduplicate_readonly_buffers
from tensorflow.lite.python.convert_phase import ConverterError
from tensorflow.lite.python.util import get_model_hash, populate_conversion_metadata
from tensorflow.lite.tools import flatbuffer_utils
from tensorflow.python.eager.record import could_possibly_record
from tensorflow.python.framework.convert_to_constants import convert_variables_to_constants_v2
from tensorflow.python.framework.func_graph import FuncGraph, func_graph_from_py_func
from tensorflow.python.ops import gen_random_ops, gen_stateless_random_ops, gen_stateless_random_ops_v2
from tensorflow.python.util import tf_stack

__all__ = [
    "RANDOM_MODULES",
    "ConverterError",
    "FuncGraph",
    "SavedModel",
    "add_operation",
    "as_converter_writes",
    "convert_graphdef",
    "convert_saved_model",
    "convert_variables_to_constants_v2",
    "traced_graph",
    "unwatched",
    "without_call_stacks",
]

#: The modules with the functions through which TensorFlow creates all random operators.
RANDOM_MODULES: Final = (gen_random_ops, gen_stateless_random_ops, gen_stateless_random_ops_v2)


def traced_graph(function: Callable[..., Any], arguments: Sequence[Any]) -> Any:
    """Trace a function of tensors, and return its graph, which is to be read or converted, and never run.

    `arguments` is the function's input signature. `tf.function` makes the same operators, but takes a third longer: it
    orders those with side effects, and compiles the graph.
    """

    # Each output gets its own Identity operator, even if it is a constant or one of the inputs.
    def marked(*tensors: Any) -> Any:
        return tf.nest.map_structure(lambda value: tf.identity(tf.convert_to_tensor(value)), function(*tensors))

    with without_call_stacks():
        # The two Nones are positional and keyword arguments. `arguments` is passed as the signature in their place.
        return func_graph_from_py_func("traced", marked, None, None, tuple(arguments), add_control_dependencies=False)


@contextmanager
def without_call_stacks() -> Iterator[None]:
    """Give all operators that are created in the block the same Python call stack.

    Recording a separate one for each takes a sixth of the time of a trace, and only debuggers read them.
    """
    stack = tf_stack.extract_stack()
    with patch.object(tf_stack, "extract_stack", lambda *_, **__: stack):
        yield


def add_operation(
    kind: str, inputs: Sequence[Any], dtypes: Sequence[Any], name: str, attributes: Mapping[str, Any]
) -> Any:
    """Add an operator of the type `kind`, such as "MatMul", to the current graph, and return it.

    `dtypes` are the types of its outputs.
    `create_op` does the same, but spends a quarter of its time on inspecting its arguments.
    """
    graph = tf.compat.v1.get_default_graph()
    return graph._create_op_internal(kind, list(inputs), dtypes, name=name, attrs=attributes)


def dynamic_update_slice(whole: Any, part: Any, corner: Any) -> Any:
    """Return a copy of `whole` in which `part` replaces the block that starts at the indices `corner`.

    `corner` may be computed at run time. LiteRT has the same operator.
    """
    return xla_dynamic_update_slice(whole, part, corner)


def is_taping() -> bool:
    """Return whether a `GradientTape` records operators."""
    return bool(could_possibly_record())


@contextmanager
def unwatched(variables: Iterable[Any]) -> Iterator[None]:
    """Keep every `GradientTape` from watching these variables of TensorFlow during the block.

    A tape watches each variable that was trainable when it was created, even if Keras has frozen it since. It then
    stores the frozen layers' activations, and computes gradients that nobody has asked for.
    """
    with ExitStack() as stack:
        for variable in variables:
            stack.enter_context(patch.object(variable, "_trainable", False))
        yield


def as_converter_writes(program: bytes) -> bytes:
    """Finish a result of `convert_saved_model` as `TFLiteConverter` does: share equal constants, and add metadata."""
    model = flatbuffer_utils.convert_bytearray_to_object(deduplicate_readonly_buffers(program))
    origin = schema.EnvironmentT(
        tf.__version__, apiVersion=2, modelType=schema.ModelType.TF_SAVED_MODEL, modelHash=get_model_hash(model)
    )
    described = populate_conversion_metadata(model, schema.ConversionMetadataT(origin, schema.ConversionOptionsT([])))
    stored: bytes = flatbuffer_utils.convert_object_to_bytearray(described)
    return stored
