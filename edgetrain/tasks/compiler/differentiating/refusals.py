"""Report layers that TensorFlow can differentiate but a program cannot compute.

A *program* is the `.tflite` file into which TensorFlow's converter compiles a model's training, so it can use only
LiteRT's operators. `model` is a Keras model, and an `Operation` is a node of its TensorFlow graph. `settings.py` runs
each of the model's layers in a name scope such as `layer-3`, so an operator's name leads back to its layer.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from edgetrain.errors import LayerNotSupported
from edgetrain.models.runtime import signatures
from edgetrain.tasks.compiler.differentiating.copying import Operation
from edgetrain.tasks.compiler.lowering import title_of

#: Prefix of the name scope for a layer's operators, followed by the layer's position in the model.
SCOPE: Final = "layer-"
#: The converter's message about an operator that LiteRT lacks. The groups are the operator's name in the graph, which
#: includes its scopes, and its type, such as `Erf`.
LACKING: Final = re.compile(r"""\"([^"]*)"\]?\)+: (?:error: )?'tf\.(\w+)' op is neither""")
# The following texts are the reasons and remedies in the errors for refused layers.
SHAPES: Final = "LiteRT does not support it: use other layers, such as RandomRotation, RandomZoom and RandomShear"
COLOURS: Final = (
    "LiteRT does not support it: use other layers, such as RandomContrast, AutoContrast and RandomColorJitter"
)
WORDS: Final = (
    "LiteRT supports neither lookup tables nor hashes: convert the data before the import, "
    "and start the model with numbers"
)
LABELS: Final = "it also mixes labels, which are not an input of the model: mix the examples before the import"
WEIGHTS: Final = (
    "it divides weights that are trained: expected a kernel_regularizer, or a layer that normalizes activations"
)
DOUBLES: Final = (
    "which LiteRT does not support: expected float32. "
    "A NumPy number such as np.log(10) makes a tensor float64, so convert "
    'numbers with float(...), and arrays with .astype("float32")'
)
#: The class names of Keras's layers that no program supports, each with its reason and remedy. `settings.py` refuses
#: them before any conversion.
REFUSED: Final[Mapping[str, str]] = {
    **dict.fromkeys(("HashedCrossing", "Hashing", "IntegerLookup", "StringLookup", "TextVectorization"), WORDS),
    **dict.fromkeys(("CutMix", "MixUp", "Mosaic"), LABELS),
    **dict.fromkeys(("AugMix", "Equalization", "RandAugment", "RandomPosterization"), COLOURS),
    **dict.fromkeys(("RandomElasticTransform", "RandomPerspective"), SHAPES),
    "SpectralNormalization": WEIGHTS,
}


def unusable(layer: Any, why: str) -> LayerNotSupported:
    """Return the error for a layer that cannot be trained, with the reason."""
    return LayerNotSupported(f"{title_of(layer)} cannot be trained: {why}")


def lacking(model: Any, message: str) -> LayerNotSupported:
    """Return the error for a conversion that failed with `message`. It names the layer at fault, if that is known."""
    refused = LACKING.findall(message)
    # An operator inside a layer's scope is preferred, because the error can then name that layer.
    lacking_operators = [(name, kind) for name, kind in refused if SCOPE in name] or refused
    if lacking_operators:
        # The first in alphabetical order is reported, so the order of the converter's messages does not matter.
        name, kind = min(lacking_operators)
        # The message also lists the operator with the types of its tensors, in which `f64` is float64.
        if re.search(rf"\btf\.{kind}\b.*f64>", message):
            return _of_scope(model, name, f"it computes {kind} in float64, {DOUBLES}")
        # `MEASURE` is the program's entry point that computes the metrics which the task defines as functions.
        # Edgetrain attaches these to the model as `own_metrics`, by name.
        if f"converting: '{signatures.MEASURE}'" in message and SCOPE not in name:
            return LayerNotSupported(
                f"a function among the metrics {', '.join(model.own_metrics)} needs TensorFlow's {kind}, "
                "which LiteRT lacks"
            )
        return _of_scope(model, name, f"LiteRT does not support TensorFlow's {kind}")
    return LayerNotSupported(f"model {model.name!r} cannot be converted for LiteRT: {message.strip().splitlines()[0]}")


def of_operation(model: Any, operation: Operation, why: str) -> LayerNotSupported:
    """Return the error for the layer that an operator, or its gradient, belongs to."""
    return _of_scope(model, operation.name, why)


def _of_scope(model: Any, scope: str, why: str) -> LayerNotSupported:
    """Return the error for the layer whose scope occurs in an operator's name, or else for the whole model."""
    match = re.search(rf"\b{SCOPE}(\d+)", scope)
    if match is None:
        return LayerNotSupported(f"model {model.name!r} cannot be trained: {why}")
    return unusable(model.layers[int(match[1])], why)


def calls_function(operation: Operation) -> bool:
    """Return whether an operator has a function as an attribute."""
    return any(value.HasField("func") for value in operation.node_def.attr.values())


def check_operators(model: Any, operations: Iterable[Operation]) -> None:
    """Check that no operator calls a function, as branches and loops over tensors do.

    A program cannot compute the gradient of such an operator.

    Raises:
        LayerNotSupported: one does; the message names its layer.
    """
    for operation in operations:
        if calls_function(operation):
            raise of_operation(model, operation, f"it branches or loops over tensors ({operation.type})")
