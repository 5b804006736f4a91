"""The plan of a model: the steps that the engine in C computes (`edgetrain.models.runtime.native`).

The compiler (`tasks/compiler/planning/`) derives the plan from a Keras model, and it is stored in `task.json`, the
description of a training program. A client without a plan trains with LiteRT instead. Only the types and bounds are
checked here. `native/shapes.py` says which sources, weights and fields each operator takes.
"""

from typing import Annotated, Any, Final, Literal

from pydantic import Field

from edgetrain.contracts.base import Contract

PlannedOperator = Literal[
    "convolution",
    "depthwise",
    "dense",
    # A dense layer that is applied to each pixel.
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
    "recurrent",
    # These two have no source: the result is one of the model's weights, or the step's `values`.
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
    # 1 where the number is not 0, and otherwise 0. It makes masks.
    "nonzero",
]
#: `gru_reset_before` is Keras's GRU with `reset_after=False`.
CellKind = Literal["simple", "lstm", "gru", "gru_reset_before"]
CellActivation = Literal["linear", "relu", PlannedActivation]
#: The most sources of a step, and the most numbers of a constant.
MAX_SOURCES: Final = 8
MAX_VALUES: Final = 65_536
Extent = Annotated[int, Field(ge=1, le=65_536)]
#: Vertical and horizontal. For a series only the second counts, and the first is 1.
Extents = tuple[Extent, Extent]
Index = Annotated[int, Field(ge=0)]
Length = Annotated[int, Field(ge=1, lt=2**31)]
Offset = Annotated[int, Field(gt=-(2**31), lt=2**31)]


def _usually(default: Any, description: str | None = None, **bounds: Any) -> Any:
    """Return a field that JSON has only if it differs from its default."""
    return Field(default=default, exclude_if=lambda value: value == default, description=description, **bounds)


class PlannedCell(Contract):
    """The cell of a recurrent step.

    The step's sources are a series, its mask, and dropout's factors for the inputs and for the state. The factors have
    one row for all gates, or one for each. Where the mask is 0, the state stays as it is.
    """

    kind: CellKind
    activation: CellActivation = _usually("tanh")
    gate_activation: CellActivation = _usually("sigmoid")
    backwards: bool = _usually(False, "The series is read from its end.")
    sequences: bool = _usually(False, "The result has all outputs, and not only the last.")
    flipped: bool = _usually(False, "The result begins with the output that was computed last.")
    zeroed: bool = _usually(False, "Where the mask is 0, the output is 0, and not the state.")


class PlanStep(Contract):
    """One operator, with its inputs among the earlier results. Each result is an image: height, width and channels.

    `sources` are the numbers of results: 0 is the input, and the first step gives 1. `weights` are positions in the
    task's weights, in Keras's order and shapes, which define the rest. `relu` or `activation` is applied last.
    """

    operator: PlannedOperator
    sources: tuple[Index, ...] = Field(max_length=MAX_SOURCES)
    weights: tuple[Index, ...] = _usually((), max_length=4)
    padding: Literal["same", "valid"] = _usually("valid")
    strides: Extents = _usually((1, 1))
    size: Extents = _usually(
        (1, 1), "A pool's window, also directly after a convolution; or the factors of an upsampling."
    )
    relu: bool = _usually(False)
    # A rescaling computes x * scale + offset.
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
    # In attention: a position sees only itself and the earlier ones.
    causal: bool = _usually(False)
    rate: float = _usually(0.0, "Of dropout.", ge=0, lt=1)
    # Of a normalisation: what is added to the variance, and the momentum of batch normalisation's moving statistics.
    epsilon: float = _usually(0.0, ge=0)
    momentum: float = _usually(0.0, ge=0, le=1)
    unscaled: bool = _usually(False, "A normalisation has no gamma.")
    values: tuple[float, ...] = _usually((), "Of a constant: all, or one for all.", max_length=MAX_VALUES)
    penalties: tuple[tuple[float, float], ...] = _usually((), "The L1 and L2 factors of each weight.", max_length=4)
    cell: PlannedCell | None = _usually(None, "Of a recurrent step.")
    gradient_scale: float = _usually(1.0, "Of the last step: the factor of all gradients.", gt=0)
