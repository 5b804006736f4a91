"""Convert between a round's float32 tensors and the arrays of a user's framework.

Edgetrain imports no such framework here. PyTorch's tensors and modules are recognised by their methods, and everything
else goes through `np.asarray`.

This is for a task with its own *trainer*: Python functions of the user, such as `initial_weights` and `train`, in place
of a compiled Keras model. They exchange weights as a dict of arrays by name, of any numeric type, while a round has
only float32. `named_arrays` and `like` check what they return, and `as_given` prepares what they get. `Misused` reports
a mistake in the user's code.
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array, Float32
from edgetrain.federated.headers import METADATA
from edgetrain.models.runtime.trainers.calls import Misused

#: float32 represents all whole numbers up to this one exactly.
MAX_WHOLE: Final = 2**24
#: Endings of the names that PyTorch and Keras give to moving means and variances.
STATISTICS: Final = ("running_mean", "running_var", "moving_mean", "moving_variance")


def array_of(value: Any) -> Array:
    """Return a NumPy array for an array of any framework, also from a GPU. The two may share their memory."""
    # A tensor of PyTorch. It cannot convert bfloat16 to NumPy, so that is widened first.
    if hasattr(value, "detach"):
        value = value.detach().cpu()
        value = (value.float() if "bfloat16" in str(value.dtype) else value).numpy()
    array = np.asarray(value)
    return array.astype(np.float32) if array.dtype.name == "bfloat16" else array


def by_name(returned: Any) -> Any:
    """Return the parameters and buffers of a module of PyTorch by their names, and anything else as it is."""
    # `keep_vars` keeps the parameters themselves, whose `requires_grad` shows which of them are frozen.
    return returned.state_dict(keep_vars=True) if hasattr(returned, "named_parameters") else returned


def named_arrays(what: str, returned: Any) -> dict[str, Array]:
    """Return the arrays of a dict or a module that the function `what` has returned.

    Raises:
        Misused: it is not a dict of arrays with real numbers, or float32 cannot hold its whole numbers.
    """
    returned = by_name(returned)
    if not isinstance(returned, Mapping) or not returned:
        shown = "no weights" if isinstance(returned, Mapping) else type(returned).__name__
        raise Misused(f"{what} returns {shown}: expected a dict of arrays by name, such as a state_dict")
    arrays = {}
    for name, value in returned.items():
        # `//` marks a strategy's auxiliary tensors, and safetensors reserves the name `METADATA`.
        if not isinstance(name, str) or not name or "//" in name or name == METADATA:
            raise Misused(f"{what} returns a weight with the name {name!r}: expected text, without //")
        try:
            array = arrays[name] = array_of(value)
        except (TypeError, ValueError) as error:
            raise Misused(f"{what} returns {name}, which is not an array ({error})") from error
        # These are NumPy's floats, signed and unsigned integers, and booleans. "O" is an array of arbitrary objects.
        if array.dtype.kind not in "fiub":
            shown = type(value).__name__ if array.dtype.kind == "O" else array.dtype.name
            raise Misused(f"{what} returns {name} as {shown}: expected an array of real numbers")
        if array.dtype.kind in "iu" and array.size and max(int(array.max()), -int(array.min())) > MAX_WHOLE:
            raise Misused(
                f"{what} returns {name} with a whole number beyond {MAX_WHOLE:,}, "
                "which float32 would round: leave it out"
            )
    return arrays


def like(what: str, returned: Any, given: Mapping[str, Array]) -> dict[str, Float32]:
    """Return float32 copies of the weights that the function `what` has returned, in the order of those `given`.

    Raises:
        Misused: their names or shapes differ, or see `named_arrays`.
    """
    arrays = named_arrays(what, returned)
    if missing := [name for name in given if name not in arrays]:
        raise Misused(f"{what} returns no {missing[0]}: expected all weights of initial_weights")
    if extra := [name for name in arrays if name not in given]:
        raise Misused(f"{what} returns {extra[0]}: expected only the weights of initial_weights")
    for name, array in given.items():
        if arrays[name].shape != array.shape:
            raise Misused(
                f"{what} returns {name} with the shape {list(arrays[name].shape)}: expected {list(array.shape)}"
            )
    return as_float32({name: arrays[name] for name in given})


def as_float32(arrays: Mapping[str, Array]) -> dict[str, Float32]:
    """Return copies for a round. Numbers beyond float32 become infinite, which the round refuses."""
    with np.errstate(over="ignore"):
        return {name: np.array(array, np.float32, order="C") for name, array in arrays.items()}


def as_given(weights: Mapping[str, Float32], dtypes: Mapping[str, str]) -> dict[str, Array]:
    """Return copies of a round's weights for the user's code, in the types of its initial weights.

    `dtypes` has the type by the weight's name, and the default is float32. Averaging gives fractions, so weights of
    whole numbers or booleans are rounded.
    """
    types = {name: np.dtype(dtypes.get(name, "float32")) for name in weights}
    return {
        name: np.array(array if types[name].kind == "f" else np.rint(array), types[name])
        for name, array in weights.items()
    }


def is_statistic(name: str, array: Array) -> bool:
    """Return whether a weight is a counter or a moving mean or variance, and so is not learned by gradients."""
    return array.dtype.kind != "f" or name.endswith(STATISTICS)
