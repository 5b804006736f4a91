"""Round the output of frozen layers inside the model, so that hosts store it in bytes without loss (ADR 27)."""

from typing import Any, Final

from edgetrain.contracts.tasks import FEATURE_STEP

#: The end of the name of a layer whose output is rounded. Unlike an attribute, a name survives every copy of the model.
SUFFIX: Final = "_rounded_to_bytes"


def round_features(x: Any, name: str = "features") -> Any:
    """Round a Keras tensor of about unit variance to one of 256 multiples of `FEATURE_STEP`, from -8 to just below 8.

    The layers that learn must take only results of this function.
    Gradients pass the rounding, so the backbone can be tuned.
    """
    from keras import layers, ops

    levels = ops.clip(layers.Rescaling(1 / FEATURE_STEP, name=f"{name}_levels")(x), -128.0, 127.0)
    whole = levels + ops.stop_gradient(ops.round(levels) - levels)  # both sums are exact
    return layers.Rescaling(FEATURE_STEP, name=name + SUFFIX)(whole)
