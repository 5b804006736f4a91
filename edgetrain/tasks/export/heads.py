"""Give a model whose outputs were concatenated for training its own outputs again.

A *head* describes one of these outputs. Importing this module imports TensorFlow.
"""

from collections.abc import Sequence
from typing import Any

from keras import Model, layers

from edgetrain.contracts.heads import Head
from edgetrain.tasks.keras_internals import source_of


def separate_outputs(model: Any, heads: Sequence[Head]) -> Any:
    """Return a model with the same layers and one output for each head, in a list or a dict as the user's model has.

    `model` is a result of `edgetrain.tasks.models.adapt_to_examples`, perhaps with an appended activation. If there are
    no heads, it is returned unchanged.
    """
    if not heads:
        return model
    # `source_of` returns the layer that computes a tensor, and the record of that call with its inputs.
    last, call = source_of(model.outputs[0])
    activation = None
    if isinstance(last, layers.Activation):
        activation = last.activation
        _, call = source_of(call.input_tensors[0])
    # Each input of the concatenation is a flattened output.
    outputs = [source_of(row)[1].input_tensors[0] for row in call.input_tensors]
    if activation is not None:
        outputs = [layers.Activation(activation)(output) for output in outputs]
    by_name = {head.name: output for head, output in zip(heads, outputs, strict=True)}
    return Model(model.inputs[0], by_name if heads[0].is_in_dict else outputs, name=model.name)
