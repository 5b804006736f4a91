"""The structures of `source/network.h` that Python fills.

They describe a model to the engine in C: its steps, its weights, and the rule by which training changes these. The
fields, and the tuples whose positions are C's enums, must have the same order as in that header.

A *plan* is a compiled model as a list of *steps*, each of which applies one operator (`contracts/plans.py`). A
`LaidStep` is such a step with its shapes worked out (`layout.py`). `engine.py` converts these with `described`, and
passes the result to C. `library.py` refuses a compiled library whose structures have other sizes (`FORMAT`).
"""

import ctypes
from collections.abc import Sequence
from math import inf, prod
from typing import Any, Final, get_args

from edgetrain.contracts import PlannedOperator, TaskSpec
from edgetrain.contracts.plans import MAX_SOURCES, CellKind, PlannedActivation, PlannedCell
from edgetrain.models.runtime.native.layout import LOSSES, LaidStep

#: These three are in the order of their numbers in C. None is C's `LINEAR` for an activation, `SGD` for an optimiser.
OPERATORS: Final = (
    *("convolution", "depthwise", "dense", "max_pooling", "average_pooling", "activation", "rescaling", "upsampling"),
    *("add", "multiply", "concatenate", "crop", "dropout", "batch_normalization", "group_normalization"),
    *("layer_normalization", "attention", "embedding", "parameter", "constant", "recurrent"),
)
ACTIVATIONS: Final = (None, "relu", *get_args(PlannedActivation))
OPTIMIZERS: Final = (None, "momentum", "rmsprop", "adam")
#: What a pass does with gradients: add them to the weights (with a negative rate), store them, add them to the stored
#: ones, apply them by the rule, or compute only the loss.
DESCEND, STORE, ACCUMULATE, UPDATE, MEASURE = range(5)
#: C's `MOST_THREADS` (`source/threads.h`).
MAX_THREADS: Final = 32
#: Work counts this many times when C decides whether to split it. Tests raise it, so that small networks are split too.
MAGNIFIED: Final = 1


def _fields(kind: Any, names: str) -> list[tuple[str, Any]]:
    """Return ctypes' entries for several fields of one type, whose names are separated by spaces."""
    return [(name, kind) for name in names.split()]


class Step(ctypes.Structure):
    """The struct `Step`: one operator, with its sources, shapes, weights and settings.

    A shape is (height, width, channels). `first` (C's `in`) and `other` are the shapes of the first two sources, and
    `computed` and `out` those of the result before and after a fused pooling. `window` and `pool` are C's `Window`:
    two numbers each for the size, the strides, the padding and the dilation. `weight`, `bias`, `mean`, `variance` and
    `recurrent` are indices into the weights, or -1. `noise` is the index of the step's first random number.
    """

    _fields_ = (
        *_fields(ctypes.c_int32, "operator source_count"),
        ("sources", ctypes.c_int32 * MAX_SOURCES),
        *_fields(ctypes.c_int32 * 3, "first other computed out"),
        *_fields(ctypes.c_int32 * 8, "window pool"),
        *_fields(ctypes.c_int32, "weight bias mean variance activation groups causal first_channel"),
        *_fields(ctypes.c_float, "leak cap scale offset rate epsilon momentum"),
        ("noise", ctypes.c_int64),
        ("recurrent", ctypes.c_int32),
        ("cell", ctypes.c_int32 * len(PlannedCell.model_fields)),
    )


class Weight(ctypes.Structure):
    """The struct `Weight`: one tensor of weights.

    `l1` and `l2` are the factors of its penalties. A statistic is a normalisation's moving mean or variance. C
    sets the pointers `values` and `gradient`. The others point to Python's arrays, or are null: `anchor` and `constant`
    for a strategy's correction of the gradient, and `first` and `second` for the optimiser's moments.
    """

    _fields_ = (
        ("size", ctypes.c_int64),
        *_fields(ctypes.c_float, "l1 l2"),
        ("is_statistic", ctypes.c_int64),
        *_fields(ctypes.c_void_p, "values gradient anchor constant first second"),
    )


class Rule(ctypes.Structure):
    """The struct `Rule`: how a gradient changes a weight.

    `rate` is the learning rate, `shrink` the weight decay times that, `pull` FedProx's mu, and `longest` the clip norm
    or 0. Each share is 1 - beta of a moment. `steps.py` and `optimizers.py` in `models/runtime/` have the equations.
    """

    _fields_ = (
        *_fields(ctypes.c_int32, "optimizer nesterov"),
        *_fields(ctypes.c_float, "rate shrink pull longest momentum first_share second_share epsilon"),
    )


class Description(ctypes.Structure):
    """The struct `Description`: a whole network, from which C creates its own state.

    The first three sizes count the floats of one example, and `noise_size` the random numbers of a batch.
    """

    _fields_ = (
        ("steps", ctypes.POINTER(Step)),
        ("weights", ctypes.POINTER(Weight)),
        ("rule", ctypes.POINTER(Rule)),
        *_fields(ctypes.c_int64, "input_size label_size factor_size noise_size"),
        *_fields(ctypes.c_int32, "step_count weight_count batch loss threads magnified"),
    )


#: What C's `network_format` returns if the library has the same structures: their four sizes, as digits of base 1000.
FORMAT: Final = sum(1000**i * ctypes.sizeof(one) for i, one in enumerate((Description, Rule, Weight, Step)))


def described(steps: Sequence[LaidStep], spec: TaskSpec, batch: int, threads: int = 1) -> Description:
    """Return the description of a plan's steps, for `batch` examples. `spec` is the task's `task.json`.

    The result keeps the arrays to which it points alive, so the caller has to keep it for as long as C uses them.
    """
    weights = (Weight * len(spec.weights))(
        *(Weight(one.size, 0, 0, one.name in spec.statistics) for one in spec.weights)
    )
    for laid in steps:
        for weight, factors in zip(laid.step.weights, laid.step.penalties, strict=False):
            weights[weight].l1, weights[weight].l2 = factors
    # Both tuples follow the order of `Description._fields_`. The third size counts the weights of an example's labels
    # in the loss, and is 0 if the program takes none.
    sizes = spec.seen.size, spec.y[0].size, prod(spec.steps) * spec.weighted, spec.noise
    counts = len(steps), len(weights), batch, LOSSES.index(spec.loss), min(threads, MAX_THREADS), MAGNIFIED
    return Description((Step * len(steps))(*map(_in_c, steps)), weights, ctypes.pointer(Rule()), *sizes, *counts)


def _in_c(laid: LaidStep) -> Step:
    """Return a step as C's struct. A weight that the step lacks has the index -1."""
    step = laid.step
    shapes = laid.shapes
    # The plan has operators `relu` and `sigmoid`. C has one operator `activation`, with the function in a field.
    is_activation = step.operator in ("relu", "sigmoid")
    activation: str | None = step.activation
    if is_activation:
        activation = step.operator
    elif step.relu:
        activation = "relu"
    # The shapes of the first two sources. The result's shape stands in for those that the step lacks.
    first, other, *_ = (*laid.images, shapes.result, shapes.result)
    learned = step.weights
    statistics = (-1, -1)
    if step.operator == "batch_normalization":
        # Its last two weights are the moving mean and variance.
        learned = step.weights[:-2]
        statistics = (step.weights[-2], step.weights[-1])
    recurrent = -1
    if step.operator == "recurrent":
        # Its weights are the kernel, the recurrent kernel and perhaps a bias.
        learned = step.weights[::2]
        recurrent = step.weights[1]
    # A normalisation without a scale has only an offset, which must land in `bias`.
    missing_scale = [-1] if step.unscaled else []
    weight, bias, *_ = (*missing_scale, *learned, -1, -1)
    # Only a convolution has `computed`, and its `size` is that of a fused pooling. Below, the pool becomes a `Window`
    # whose strides equal its size, without padding or dilation.
    pool = (1, 1) if shapes.computed is None else step.size
    # The arguments follow the order of `Step._fields_`.
    return Step(
        OPERATORS.index("activation" if is_activation else _operator(laid)),
        len(laid.sources),
        laid.sources,
        *map(tuple, (first, other, shapes.computed or shapes.result, shapes.result, shapes.window)),
        (*pool, *pool, 0, 0, 1, 1),
        *(weight, bias, *statistics, ACTIVATIONS.index(activation), step.groups, step.causal, step.start[2]),
        *(step.leak, step.cap or inf, step.scale, step.offset, step.rate, step.epsilon, step.momentum, laid.noise),
        *(recurrent, () if step.cell is None else _cell_in_c(step.cell)),
    )


def _cell_in_c(cell: PlannedCell) -> tuple[int, ...]:
    """Return the fields of C's `Cell`, which describes a recurrent layer such as an LSTM."""
    curves = (ACTIVATIONS.index(None if name == "linear" else name) for name in (cell.activation, cell.gate_activation))
    return get_args(CellKind).index(cell.kind), *curves, cell.backwards, cell.sequences, cell.flipped, cell.zeroed


def _operator(laid: LaidStep) -> PlannedOperator:
    """Return the operator that C uses for a step.

    A convolution of a one-pixel image with a one-pixel kernel is a dense layer. C has no operator `pointwise`, which is
    a convolution with such a kernel.
    """
    if laid.step.operator not in ("pointwise", "convolution"):
        return laid.step.operator
    return "dense" if laid.images[0][:2] == laid.shapes.window[:2] == (1, 1) else "convolution"
