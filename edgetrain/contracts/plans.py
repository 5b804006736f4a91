"""The plan of a model: the steps that the engine in C computes (`edgetrain.runtime.native`)."""

from typing import Annotated, Any, Final, Literal

from pydantic import Field

from edgetrain.contracts.base import Contract

PlannedOperator = Literal[
    "convolution",
    "depthwise",
    "dense",
    "pointwise",
    "max_pooling",
    "average_pooling",
    "relu",
    "sigmoid",
    "activation",
    "rescaling",
    "upsampling",
    "add",
    "multiply",
    "concatenate",
    "flatten",
    "reshape",
    "crop",
    "dropout",
    "batch_normalization",
    "group_normalization",
    "layer_normalization",
    "attention",
    "embedding",
    "parameter",
    "constant",
]
PlannedActivation = Literal[
    "sigmoid",
    "tanh",
    "gelu",
    "gelu_tanh",
    "silu",
    "hard_sigmoid",
    "hard_silu",
    "elu",
    "selu",
    "softplus",
    "softsign",
    "mish",
    "reciprocal",
    "nonzero",
]
MOST_SOURCES: Final = 8
MOST_VALUES: Final = 65_536
Extent = Annotated[int, Field(ge=1, le=65_536)]
#: Vertical and horizontal. For a series only the second counts, and the first is 1.
Extents = tuple[Extent, Extent]
Index = Annotated[int, Field(ge=0)]
Length = Annotated[int, Field(ge=1, lt=2**31)]
Offset = Annotated[int, Field(gt=-(2**31), lt=2**31)]


def _usually(default: Any, description: str | None = None, **bounds: Any) -> Any:
    """Return a field that JSON has only if it differs from its default."""
    return Field(default=default, exclude_if=lambda value: value == default, description=description, **bounds)


class PlanStep(Contract):
    """One operator, with its inputs among the earlier results. Each result is an image: height, width and channels.

    `sources` are the numbers of results: 0 is the input, and the first step gives 1. `weights` are positions in the task's weights, in
    Keras's order and shapes, which define the rest. `relu` or `activation` is applied last.
    """

    operator: PlannedOperator
    sources: tuple[Index, ...] = Field(max_length=MOST_SOURCES)
    weights: tuple[Index, ...] = _usually((), max_length=4)
    padding: Literal["same", "valid"] = _usually("valid")
    strides: Extents = _usually((1, 1))
    size: Extents = _usually(
        (1, 1), "A pool's window, also directly after a convolution; or the factors of an upsampling."
    )
    relu: bool = _usually(False)
    scale: float = _usually(1.0)
    offset: float = _usually(0.0)
    leak: float = _usually(0.0, "A ReLU's slope below 0.", ge=0)
    cap: float | None = _usually(None, "A ReLU's highest value.", gt=0)
    activation: PlannedActivation | None = _usually(None)
    dilation: Extents = _usually((1, 1))
    pool_strides: Extents | None = _usually(None, "By default the pool's size.")
    shape: tuple[Length, Length, Length] | None = _usually(None, "Of the result, if nothing else defines it.")
    start: tuple[Offset, Offset, Index] = _usually((0, 0, 0), "Of a crop. Outside its source, it is zero.")
    groups: Extent = _usually(1, "Of a group normalisation; or the heads of attention.")
    causal: bool = _usually(False)
    rate: float = _usually(0.0, "Of dropout.", ge=0, lt=1)
    epsilon: float = _usually(0.0, ge=0)
    momentum: float = _usually(0.0, ge=0, le=1)
    unscaled: bool = _usually(False, "A normalisation has no gamma.")
    values: tuple[float, ...] = _usually((), "Of a constant: all, or one for all.", max_length=MOST_VALUES)
    penalties: tuple[tuple[float, float], ...] = _usually((), "The L1 and L2 factors of each weight.", max_length=4)
