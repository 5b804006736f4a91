"""Replace Edgetrain's layers in a model by Keras's own operations, so that its file loads without Edgetrain.

This is for models that leave Edgetrain, such as `model.keras` and `Result.keras_model`. *Our* layers are those whose
class is defined in the package `edgetrain`. Training keeps them, because they are part of programs whose hashes sites
have approved.

Importing this module imports TensorFlow.
"""

import inspect
from typing import Any

import keras

from edgetrain.tasks.keras_internals import Functional, layers_within


def inline_our_layers(model: Any) -> Any:
    """Return a model with the same results and the same variables, which has no layer of Edgetrain.

    The model itself is returned if it has none, or if it is of a user's own class,
    which its reader has to provide anyway.
    """
    # As `clone_function`, this also gets each layer. Returning a layer itself shares it, and its variables, with the
    # clone. A nested model is inlined in turn.
    if not isinstance(model, keras.Model) or not any(map(_is_ours, layers_within(model))):
        return model
    if type(model) is keras.Sequential:
        return keras.models.clone_model(model, clone_function=inline_our_layers)
    if type(model) is Functional:
        return keras.models.clone_model(model, clone_function=inline_our_layers, call_function=_apply_layer)
    return model


def _is_ours(layer: Any) -> bool:
    return type(layer).__module__.startswith("edgetrain.")


def _apply_layer(layer: Any, *args: Any, **kwargs: Any) -> Any:
    """Call a layer in the cloned model.

    One of our layers is replaced by a nested model of the Keras operations in its `call`. That works because such a
    layer takes only tensors, and has no weights.
    """
    if not _is_ours(layer):
        return layer(*args, **kwargs)
    # Binding puts arguments that were passed by keyword into their positions.
    tensors = list(inspect.signature(layer.call).bind(*args, **kwargs).args)
    inputs = [keras.Input(tensor.shape[1:], dtype=tensor.dtype) for tensor in tensors]
    return keras.Model(inputs, layer.call(*inputs), name=layer.name)(tensors)
