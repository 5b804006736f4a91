"""Find the layers whose `training` does not follow their model's. Importing this module imports TensorFlow.

Which layers a call such as `base(x, training=False)` affects differs between versions of Keras,
so the model is run to find out.
"""

import inspect
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any
from unittest.mock import patch

import numpy as np
from keras import StatelessScope

from edgetrain.tasks.keras_internals import has_own_mode, layers_within


def fixed_modes(model: Any) -> dict[int, bool]:
    """Return the value of `training` for the layers that get the same one in training and in inference, by their `id`.

    A layer that contains others counts only if all of them get that value too.
    """
    # The first entry is the model itself.
    members = layers_within(model)[1:]
    # `has_own_mode` is true of a layer that a functional model calls with a fixed `training`.
    if not any(map(has_own_mode, members)):
        return {}
    received = defaultdict[int, set[bool]](set)
    example = np.zeros((1, *model.inputs[0].shape[1:]), model.inputs[0].dtype)
    # `StatelessScope` keeps the call in training mode from changing variables, such as moving means.
    with ExitStack() as stack, StatelessScope():
        for layer in members:
            if "training" in inspect.signature(layer.call).parameters:
                stack.enter_context(patch.dict(vars(layer), call=_recording(layer.call, received[id(layer)])))
        for training in (True, False):
            model(example, training=training)
    modes = {id(layer): {mode for inner in layers_within(layer) for mode in received[id(inner)]} for layer in members}
    # The model was called in both modes, so a layer that saw only one value does not follow it.
    return {layer: values.pop() for layer, values in modes.items() if len(values) == 1}


def _recording(call: Callable[..., Any], modes: set[bool]) -> Callable[..., Any]:
    """Return a layer's `call`, which also adds its `training` to `modes`."""

    def recorded(*args: Any, **kwargs: Any) -> Any:
        modes.add(bool(inspect.signature(call).bind(*args, **kwargs).arguments.get("training")))
        return call(*args, **kwargs)

    return recorded
