"""Compute a checksum of what a Keras model computes, however it came about.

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
    """Return the SHA-256 of `spec`, all variables, and the operators and constants of the model, its loss,
    metrics and constraints.
    """
    trained = model.trainable_variables
    others = model.non_trainable_variables

    def everything(x: Any, y: Any, *weights: Any) -> list[Any]:
        fixed = [tf.zeros(variable.shape, variable.dtype) for variable in others]
        results = [
            variable.constraint(weight)
            for variable, weight in zip(trained, weights, strict=True)
            if variable.constraint
        ]
        with for_programs(model):
            for training in (False, True):
                answer, after, penalties = model.stateless_call(
                    weights, fixed, x, training=training, return_losses=True
                )
                results += [answer, *after, *penalties]
        functions = [*model.own_metrics.values(), *([] if isinstance(model.loss.given, str) else [model.loss])]
        return [*results, *(function(y, answer) for function in functions)]

    arguments = [batched(spec.x, "x", BATCH), batched(spec.y[0], "y", BATCH)]
    arguments += [TensorSpec(name=f"w{at}", shape=tuple(variable.shape)) for at, variable in enumerate(trained)]
    traced = Traced.of(everything, arguments)
    total = hashlib.sha256(f"{spec.model_dump_json()} {model.loss.ending}".encode())
    for operation in traced.outputs[0].graph.get_operations():
        total.update(operation.node_def.SerializeToString(deterministic=True))
    for value in (*trained, *others, *traced.constants.values()):
        total.update(np.asarray(value.numpy()).tobytes())
    return total.hexdigest()
