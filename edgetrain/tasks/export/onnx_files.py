"""Export a published version for ONNX runtimes. Importing this module imports TensorFlow.

The package `onnx` is optional, so it is imported inside the functions that need it.
"""

from pathlib import Path
from typing import Any, Final

import keras
import numpy as np
import tensorflow as tf

from edgetrain.common.quiet import quiet
from edgetrain.common.whole_files import stage_file
from edgetrain.contracts import TaskSpec, TensorSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from edgetrain.tasks.export.keras_files import compare_outputs
from edgetrain.tasks.export.packages import require_onnx_packages
from edgetrain.tasks.keras_internals import layers_within
from edgetrain.tasks.pretrained.kernel_grids import fits_half
from edgetrain.tasks.pretrained.table import find_backbones

#: Packages with which Keras converts to ONNX, and the result is checked.
CONVERTERS: Final = ("onnx", "onnxruntime", "tf2onnx")
#: Name of the input in an ONNX file.
INPUT: Final = "input"


def write_onnx_file(path: Path, model: Any, spec: TaskSpec, frozen: bytes | None) -> None:
    """Write a version's Keras model to `path`, an `.onnx` file, for any batch size. `frozen` is its `model.tflite`.

    The file's answers are compared with those of `frozen`, or with the Keras model's if that is None.

    Raises:
        ExtraMissing: the packages for the conversion are not installed.
        ProgramInvalid: the file would not run, or give other results.
    """
    require_onnx_packages(CONVERTERS)
    onnxruntime = load_onnx_runtime()
    # `fresh` is a temporary path, which replaces `path` only if the comparison passes. `quiet` hides the converter's
    # output.
    with quiet(), stage_file(path) as fresh:
        export_graph(model, spec.x, fresh)

        def run(x: Any) -> Any:
            try:
                return onnxruntime.InferenceSession(fresh).run(None, {INPUT: x})[0]
            except Exception as error:  # ONNX Runtime's errors have no common class
                raise ProgramInvalid(f"{path.name} is not written, because it would not run: {error}") from error

        compare_outputs(path.name, run, model, spec, frozen)


def export_graph(model: Any, x: TensorSpec, path: Path) -> None:
    """Convert a Keras model whose examples are `x` into an ONNX file, without checking it."""
    example = keras.InputSpec(shape=(None, *x.shape), dtype=x.dtype, name=INPUT)
    # The converter would turn the tensors that a layer such as Normalization keeps into inputs, so they become arrays.
    for layer in layers_within(model):
        vars(layer).update(
            {
                name: value.numpy()
                for name, value in vars(layer).items()
                if isinstance(value, tf.Tensor) and hasattr(value, "numpy")
            }
        )
    model(np.zeros((1, *x.shape), x.dtype))  # Keras exports only models that were called before
    model.export(path, format="onnx", verbose=False, input_signature=[example])
    _replace_erfc(path)
    if find_backbones(model):
        _halve_constants(path)


def _halve_constants(path: Path) -> None:
    """Store a file's large constants in float16 if that rounds nothing.

    A runtime converts them back when it loads the file.
    """
    import onnx

    model = onnx.load(path)
    for constant in model.graph.initializer:
        if fits_half(values := onnx.numpy_helper.to_array(constant)):
            name = constant.name
            # The constant gets a new name, and a cast to float32 takes over its old one, so that its users need no
            # change.
            constant.CopyFrom(onnx.numpy_helper.from_array(values.astype(np.float16), f"{name}/half"))
            cast = onnx.helper.make_node("Cast", [constant.name], [name], to=onnx.TensorProto.FLOAT)
            model.graph.node.insert(0, cast)
    onnx.save(model, path)


def _replace_erfc(path: Path) -> None:
    """Rewrite each erfc(x) in a file as 1 - erf(x). TensorFlow's GELU uses that operator, and ONNX lacks it."""
    import onnx

    model = onnx.load(path)
    make = onnx.helper.make_node
    nodes = model.graph.node
    # Going backwards keeps the earlier indices valid while nodes are inserted.
    for index in reversed([index for index, node in enumerate(nodes) if node.op_type == "Erfc"]):
        x = nodes[index].input[0]
        y = nodes[index].output[0]
        nodes[index].CopyFrom(make("Sub", [f"{y}/one", f"{y}/erf"], [y]))
        nodes.insert(index, make("Erf", [x], [f"{y}/erf"]))
        nodes.insert(index, make("Constant", [], [f"{y}/one"], value_float=1.0))
    onnx.save(model, path)
