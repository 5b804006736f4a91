"""Compute a checksum of what a Keras model computes, by which the cache finds the program of a user's model.

A checksum of the source text would miss the files and variables that the model depends on (ADR 29). So the model is
traced, and the operators of its graph are hashed.

`building.py` calls `fingerprint` for every task that is not built in, and the result becomes part of the cache's key.

Importing this module imports TensorFlow.
"""

import hashlib
from typing import Any, Final

import numpy as np
import tensorflow as tf

from edgetrain.contracts import TaskSpec, TensorSpec
from edgetrain.models.runtime.signatures import batched
from edgetrain.tasks.compiler.differentiating.settings import for_programs
from edgetrain.tasks.compiler.differentiating.tracing import Traced

#: Examples in the traced batch.
BATCH: Final = 2


def fingerprint(model: Any, spec: TaskSpec) -> str:
    """Return the SHA-256 of `spec`, the model's variables, and its traced graph.

    The graph covers training and inference, and includes the loss, the metrics and the constraints.

    `model` is the Keras model as the compiler has prepared it: its `loss` is a `KerasLoss`, and `own_metrics` are the
    task's metric functions. `spec` is its `task.json`.
    """
    trained = model.trainable_variables
    others = model.non_trainable_variables

    def everything(x: Any, y: Any, *weights: Any) -> list[Any]:
        """Return all that training computes from a batch and the trainable weights, so that the graph has it all."""
        # The graph is never run, so zeros will do. The variables' real values are hashed separately, below.
        fixed = [tf.zeros(variable.shape, variable.dtype) for variable in others]
        results = [
            variable.constraint(weight)
            for variable, weight in zip(trained, weights, strict=True)
            if variable.constraint
        ]
        # `for_programs` patches the layers as for the real program. `after` are the non-trainable variables after the
        # call, and `penalties` the losses of regularizers.
        with for_programs(model):
            for training in (False, True):
                answer, after, penalties = model.stateless_call(
                    weights, fixed, x, training=training, return_losses=True
                )
                results += [answer, *after, *penalties]
        functions = [*model.own_metrics.values()]
        if not isinstance(model.loss.given, str):  # a loss's name is in `spec`
            functions.append(model.loss)
        return [*results, *(function(y, answer) for function in functions)]

    arguments = [batched(spec.x, "x", BATCH), batched(spec.y[0], "y", BATCH)]
    arguments += [
        TensorSpec(name=f"w{position}", shape=tuple(variable.shape)) for position, variable in enumerate(trained)
    ]
    traced = Traced.of(everything, arguments)
    # `ending` is the final softmax or sigmoid that was removed from the model, so the graph may not show it.
    digest = hashlib.sha256(f"{spec.model_dump_json()} {model.loss.ending}".encode())
    for operation in traced.outputs[0].graph.get_operations():
        digest.update(operation.node_def.SerializeToString(deterministic=True))
    # `constants` are the tensors from outside that the trace has captured, whose values are not in its operators.
    for value in (*trained, *others, *traced.constants.values()):
        digest.update(np.asarray(value.numpy()).tobytes())
    return digest.hexdigest()
