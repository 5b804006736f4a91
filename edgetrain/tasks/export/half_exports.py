"""Write TensorFlow's and Keras's formats with a backbone's weights in float16, which holds them exactly.

A *backbone* is a pretrained network that comes with Edgetrain. To *halve* an array is to store it in float16, which
makes the files smaller. That happens only if `fits_half` finds the array large and its numbers exact in float16, so
the files lose nothing, and still compute in float32. Exports (`keras_files.py`), the archives for training jobs
(`tasks/files/job_archive.py`) and these jobs' outputs (`training_jobs/outputs.py`) use this.

A model without a backbone is written in float32 throughout.

Importing this module imports TensorFlow.
"""

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import patch

import keras
import numpy as np
import tensorflow as tf

from edgetrain.common.array_types import Array
from edgetrain.tasks.keras_internals import layers_within
from edgetrain.tasks.pretrained.kernel_grids import fits_half
from edgetrain.tasks.pretrained.table import MARK, find_backbones


def save_keras_model(model: Any, path: Path) -> None:
    """Write a `.keras` file. Keras converts the weights back when it loads them."""

    def save_halved(save: Callable[[Any], None], store: Any) -> None:
        # The layer first saves into a plain dict, from which its variables are converted into the file's store.
        save(variables := dict[str, Any]())
        for name, variable in variables.items():
            store[name] = _halve(variable)

    with ExitStack() as stack:
        for layer in layers_within(model):
            # The attribute `MARK` identifies the layers of a backbone. Keras saves each layer by calling its
            # `save_own_variables`, which is replaced on these objects until the file is written.
            if hasattr(layer, MARK):
                replacement = partial(save_halved, layer.save_own_variables)
                stack.enter_context(patch.dict(vars(layer), save_own_variables=replacement))
        model.save(path)


def export_saved_model(model: Any, folder: Path) -> None:
    """Write a SavedModel with Keras's endpoint `serve`."""
    if not find_backbones(model):
        model.export(folder, verbose=False)
        return
    # The SavedModel gets separate variables, in float16 if that is exact, and casts them back in each call.
    stored = {id(variable): tf.Variable(_halve(variable), trainable=variable.trainable) for variable in model.variables}

    def restore(variables: Sequence[Any]) -> list[Any]:
        return [tf.cast(stored[id(variable)].value(), variable.dtype) for variable in variables]

    def serve(x: Any) -> Any:
        trained = restore(model.trainable_variables)
        others = restore(model.non_trainable_variables)
        return model.stateless_call(trained, others, x, training=False)[0]

    archive = keras.export.ExportArchive()
    (example,) = model.inputs
    archive.add_endpoint("serve", serve, [tf.TensorSpec((None, *example.shape[1:]), example.dtype, example.name)])
    archive.write_out(str(folder), verbose=False)


def halve_frozen_graph(model: Any, body: bytes) -> bytes:
    """Return `body`, the model's `frozen_inference_graph.pb`, with each constant that `fits_half` stored in float16.

    A Cast node restores float32.
    """
    if not find_backbones(model):
        return body
    graph = tf.compat.v1.GraphDef.FromString(body)
    for node in [node for node in graph.node if node.op == "Const"]:
        if fits_half(values := tf.make_ndarray(node.attr["value"].tensor)):
            half = graph.node.add(name=f"{node.name}/half", op="Const")
            half.attr["value"].tensor.CopyFrom(tf.make_tensor_proto(values.astype(np.float16)))
            # The constant's node becomes the cast and keeps its name, so the nodes that read it need no change.
            node.op = "Cast"
            node.input.insert(0, half.name)
            node.attr.clear()
            node.attr["SrcT"].type = half.attr["dtype"].type = tf.float16.as_datatype_enum
            node.attr["DstT"].type = tf.float32.as_datatype_enum
    return bytes(graph.SerializeToString(deterministic=True))


def _halve(variable: Any) -> Array:
    """Return a variable's values, in float16 if they are many and that is exact."""
    values = np.asarray(variable.numpy())
    return values.astype(np.float16) if fits_half(values) else values
