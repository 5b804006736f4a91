"""The shape of each operator's result, and what the operator needs of its sources, its weights and its settings.

The engine in C trusts these shapes, so `layout.py` checks every step of a plan with its operator's entry in `KINDS`.
Each rule takes the step, the shapes of its sources, and the shapes of its weights. It returns `Shapes`, or raises
`Misfit`. In C, every result is an `Image`, with a height, a width and channels.

A *plan* describes a model for that engine as a list of *steps*, each of which applies one operator. A step's *sources*
are its inputs. All shapes are those of one example, without the batch's axis.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from math import prod
from typing import Final, NamedTuple

from edgetrain.contracts import PlannedOperator, PlanStep
from edgetrain.contracts.plans import MAX_SOURCES, CellKind

Dimensions = tuple[int, ...]
RANK_OF_IMAGE = 3
RANK_OF_KERNEL = 4
GATES: Final[Mapping[CellKind, int]] = {"simple": 1, "lstm": 4, "gru": 3, "gru_reset_before": 3}
#: Of `recurrent.c`: the most numbers that it keeps for a unit and a step, and the most by which it lengthens a row.
KEPT_OF_UNIT = 6
ROW_PADDING = 32


class Misfit(Exception):
    """A step does not fit its sources or its weights."""


class Image(NamedTuple):
    """The shape of a result. A vector is an image of one pixel, a series one of height 1."""

    height: int
    width: int
    channels: int

    @property
    def size(self) -> int:
        """Return the number of elements."""
        return prod(self)

    def __str__(self) -> str:
        return f"an image of {self.height} x {self.width} x {self.channels}"


class Window(NamedTuple):
    """The struct `Window` of `network.h`: how a kernel or a pool moves over an image.

    `down` and `right` are the strides, `top` and `left` the zeros of padding, and `apart_...` the dilation.
    """

    height: int = 1
    width: int = 1
    down: int = 1
    right: int = 1
    top: int = 0
    left: int = 0
    apart_down: int = 1
    apart_right: int = 1


ONE_PIXEL: Final = Window()


@dataclass(frozen=True)
class Shapes:
    """The computed shapes and sizes of a step."""

    result: Image
    #: The result before the pooling that directly follows a convolution.
    computed: Image | None = None
    window: Window = ONE_PIXEL
    #: How many numbers of one example the largest array of the step has, if that is not its result.
    largest: int = 0
    #: How many random numbers one example needs.
    noise: int = 0


@dataclass(frozen=True)
class Kind:
    """An operator: the rule for its shapes, its least and most sources and weights, and the settings that it uses."""

    shapes: Callable[[PlanStep, Sequence[Image], Sequence[Dimensions]], Shapes]
    sources: tuple[int, int] = (1, 1)
    weights: tuple[int, int] = (0, 0)
    settings: tuple[str, ...] = ()


def image_of(shape: Dimensions) -> Image:
    """Convert an example's shape into height, width and channels."""
    return Image(*(1, 1, 1, *shape)[-RANK_OF_IMAGE:]) if len(shape) <= RANK_OF_IMAGE else Image(1, 1, prod(shape))


def _expect(found: Sequence[Dimensions], *wanted: Sequence[float]) -> None:
    """Raise `Misfit` unless the weights have the `wanted` shapes. The last ones, such as a bias, may be absent."""
    if list(found) != list(wanted[: len(found)]):
        raise Misfit(f"its weights are {[*map(list, found)]}: expected {[*map(list, wanted[: len(found)])]}")


def _moved(source: Image, window: Window, padding: str) -> tuple[Image, Window]:
    """Return the size of the result when a window moves over `source`, and the window with Keras's padding."""
    places = list[int]()
    zeros = list[int]()
    # Once for the height and once for the width. `reach` is the span of the dilated window. With the padding "same",
    # the count is rounded up, and `zeros` is the smaller half of the padding, which comes first.
    for extent, size, stride, apart in zip(source[:2], window[:2], window[2:4], window[6:], strict=True):
        reach = (size - 1) * apart + 1
        places.append((extent - reach) // stride + 1 if padding == "valid" else -(-extent // stride))
        zeros.append(max((places[-1] - 1) * stride + reach - extent, 0) // 2)
    return Image(places[0], places[1], source.channels), window._replace(top=zeros[0], left=zeros[1])


def _convolution(step: PlanStep, sources: Sequence[Image], weights: Sequence[Dimensions]) -> Shapes:
    """Lay out a convolution or a depthwise one, with the pooling that may be fused into it (`step.size`)."""
    (source,) = sources
    kernel = weights[0]
    if len(kernel) not in (RANK_OF_IMAGE, RANK_OF_KERNEL):
        raise Misfit(f"its kernel is {list(kernel)}")
    # A kernel for series has no axis for the height, which is then 1.
    height, width, _, last = (1, *kernel)[-RANK_OF_KERNEL:]
    # A float, so that a division with a remainder matches no shape in `_expect`.
    channels: float
    if step.operator == "convolution":
        filters = last
        channels = source.channels
    else:
        # A depthwise kernel's last axis is its depth multiplier. The source has each channel that many times already.
        filters = source.channels
        channels = source.channels / last
    _expect(weights, (*kernel[:-2], channels, last), (filters,))
    places, window = _moved(source, Window(height, width, *step.strides, 0, 0, *step.dilation), step.padding)
    if step.activation and step.size != (1, 1):
        raise Misfit(f"it has a pool and the activation {step.activation}: expected at most a relu")
    # An upper bound for the size of the source with its padding, which `layout.py` checks against C's offsets.
    bordered = (
        (source.height + height * window.apart_down + window.down)
        * (source.width + width * window.apart_right + window.right)
        * source.channels
    )
    pooled = Image(places[0] // step.size[0], places[1] // step.size[1], filters)
    computed = Image(*places[:2], filters)
    return Shapes(pooled, computed, window, max(bordered, computed.size))


def _dense(_: PlanStep, sources: Sequence[Image], weights: Sequence[Dimensions]) -> Shapes:
    units = weights[0][-1] if weights[0] else 1
    _expect(weights, (sources[0].size, units), (units,))
    return Shapes(Image(1, 1, units))


def _pointwise(_: PlanStep, sources: Sequence[Image], weights: Sequence[Dimensions]) -> Shapes:
    """Lay out a dense layer for each pixel.

    Only the sizes of its weights count, because attention's have an axis for the heads.
    """
    (source,) = sources
    units = max(1, prod(weights[0]) // source.channels)
    _expect([(prod(shape),) for shape in weights], (source.channels * units,), (units,))
    return Shapes(source._replace(channels=units))


def _pooling(step: PlanStep, sources: Sequence[Image], _: Sequence[Dimensions]) -> Shapes:
    places, window = _moved(sources[0], Window(*step.size, *(step.pool_strides or step.size)), step.padding)
    return Shapes(places, window=window, largest=prod(step.size))


def _same(step: PlanStep, sources: Sequence[Image], _: Sequence[Dimensions]) -> Shapes:
    return Shapes(sources[0], noise=sources[0].size if step.operator == "dropout" else 0)


def _upsampling(step: PlanStep, sources: Sequence[Image], _: Sequence[Dimensions]) -> Shapes:
    ((height, width, channels),) = sources
    down, right = step.size
    return Shapes(Image(height * down, width * right, channels), window=Window(down, right))


def _combining(_: PlanStep, sources: Sequence[Image], __: Sequence[Dimensions]) -> Shapes:
    """Lay out a sum or a product. Of two sources, the second may have axes of length 1."""
    first, *others = sources
    is_repeated = len(others) == 1 and all(
        side in (1, first_side) for side, first_side in zip(others[0], first, strict=True)
    )
    if not is_repeated and len(set(sources)) > 1:
        raise Misfit("its sources have different shapes")
    return Shapes(first)


def _concatenate(_: PlanStep, sources: Sequence[Image], __: Sequence[Dimensions]) -> Shapes:
    if len({image[:2] for image in sources}) > 1:
        raise Misfit("it joins images of different sizes")
    return Shapes(sources[0]._replace(channels=sum(image.channels for image in sources)))


def _given(step: PlanStep, sources: Sequence[Image], weights: Sequence[Dimensions]) -> Shapes:
    """Lay out a step whose result has its `shape`, and the size of its source, its weight or its values."""
    if step.shape is None and step.operator != "flatten":
        raise Misfit("it has no shape")
    result = Image(*(step.shape or (1, 1, sources[0].size)))
    if sources:
        size = sources[0].size
    elif weights:
        size = prod(weights[0])
    else:
        size = len(step.values)
    # A constant with a single value fills any shape.
    if size != result.size and len(step.values) != 1:
        raise Misfit(f"it has {size} numbers for {result}")
    return Shapes(result)


def _crop(step: PlanStep, sources: Sequence[Image], _: Sequence[Dimensions]) -> Shapes:
    if step.shape is None or step.start[2] + step.shape[2] > sources[0].channels:
        raise Misfit(f"its shape is {step.shape}, from channel {step.start[2]} of {sources[0]}")
    # The window counts the zeros before the image, so cutting rows and columns off is a negative padding.
    return Shapes(Image(*step.shape), window=Window(top=-step.start[0], left=-step.start[1]))


def _normalization(step: PlanStep, sources: Sequence[Image], weights: Sequence[Dimensions]) -> Shapes:
    """Lay out a normalisation. A second source is added before the activation."""
    source = sources[0]
    # Besides a moving mean and variance, the weights are a scale, unless it is `unscaled`, and an optional offset.
    statistics = 2 * (step.operator == "batch_normalization")
    _expect(weights, *[(source.channels,)] * len(weights))
    if len(weights) - statistics not in ((0, 1) if step.unscaled else (1, 2)):
        raise Misfit(f"it has {len(weights)} weights, and unscaled is {step.unscaled}")
    if source.channels % step.groups or len(set(sources)) > 1:
        raise Misfit(f"it has {step.groups} groups for {' and '.join(map(str, sources))}")
    return Shapes(source)


def _attention(step: PlanStep, sources: Sequence[Image], _: Sequence[Dimensions]) -> Shapes:
    """Lay out attention. Its sources are queries, keys, values and optionally two masks; `groups` are its heads."""
    queries, keys, values, *masks = sources
    if masks and [mask.size for mask in masks] != [queries.width, keys.width]:
        raise Misfit(
            f"its masks are {' and '.join(map(str, masks))}: expected one for the queries and one for the keys"
        )
    is_split = all(image.height == 1 and image.channels % step.groups == 0 for image in (queries, keys, values))
    if not is_split or queries.channels != keys.channels or keys.width != values.width:
        raise Misfit(f"it has {step.groups} heads for {', '.join(map(str, sources))}")
    scores = step.groups * queries.width * keys.width
    return Shapes(queries._replace(channels=values.channels), largest=scores, noise=scores if step.rate else 0)


def _embedding(_: PlanStep, sources: Sequence[Image], weights: Sequence[Dimensions]) -> Shapes:
    # This only requires a matrix [ids, channels]: a shape of any other rank differs from its last two axes.
    _expect(weights, (1, 1, *weights[0])[-2:])
    return Shapes(Image(1, sources[0].size, weights[0][1]))


def _recurrent(step: PlanStep, sources: Sequence[Image], weights: Sequence[Dimensions]) -> Shapes:
    """Lay out a recurrent layer. Its sources are the series, its mask, and factors for the inputs and the state."""
    series, mask, *factors = sources
    cell = step.cell
    if cell is None:
        raise Misfit("it has no cell")
    gates = GATES[cell.kind]
    # The recurrent kernel is [units, gates * units]. The 1 lets a weight without axes reach `_expect`, and fail there.
    units = (*weights[1], 1)[0]
    # Keras's default GRU has two biases: one for the input and one for the state.
    bias = (2, gates * units) if cell.kind == "gru" else (gates * units,)
    _expect(weights, (series.channels, gates * units), (units, gates * units), bias)
    if series.height > 1 or mask.size != series.width:
        raise Misfit(f"its input is {series}, and its mask {mask}: expected a series, and a number for each step")
    for factor_shape, count in zip(factors, (series.channels, units), strict=True):
        if factor_shape not in (Image(1, 1, count), Image(1, gates, count)):
            raise Misfit(f"its factors are {factor_shape}: expected {count} for all gates, or for each of {gates}")
    row = max(KEPT_OF_UNIT * units, factors[0].size) + ROW_PADDING
    return Shapes(Image(1, series.width if cell.sequences else 1, units), largest=(series.width + 1) * row)


# The settings of a step's activation. `_LAST` are those of a step that may end with any activation.
_RELU: Final = ("relu", "leak", "cap")
_LAST: Final = (*_RELU, "activation")
_WINDOWED: Final = Kind(_convolution, weights=(1, 2), settings=("padding", "strides", "dilation", "size", *_LAST))
_POOL: Final = Kind(_pooling, settings=("size", "pool_strides", "padding"))
_NORM: Final = Kind(_normalization, (1, 2), (0, 2), ("epsilon", "unscaled", *_LAST))
KINDS: Final[Mapping[PlannedOperator, Kind]] = {
    "convolution": _WINDOWED,
    "depthwise": _WINDOWED,
    "dense": Kind(_dense, weights=(1, 2), settings=_LAST),
    "pointwise": Kind(_pointwise, weights=(1, 2), settings=_LAST),
    "max_pooling": _POOL,
    "average_pooling": _POOL,
    "relu": Kind(_same, settings=("leak", "cap")),
    "sigmoid": Kind(_same),
    "activation": Kind(_same, settings=("activation",)),
    "rescaling": Kind(_same, settings=("scale", "offset")),
    "upsampling": Kind(_upsampling, settings=("size",)),
    "add": Kind(_combining, (1, MAX_SOURCES), settings=_LAST),
    "multiply": Kind(_combining, (2, 2), settings=_LAST),
    "concatenate": Kind(_concatenate, (1, MAX_SOURCES)),
    "flatten": Kind(_given),
    "reshape": Kind(_given, settings=("shape",)),
    "crop": Kind(_crop, settings=("shape", "start")),
    "dropout": Kind(_same, settings=("rate",)),
    "batch_normalization": replace(_NORM, weights=(2, 4), settings=("momentum", *_NORM.settings)),
    "group_normalization": replace(_NORM, settings=("groups", *_NORM.settings)),
    "layer_normalization": replace(_NORM, sources=(1, 1), settings=("epsilon", "unscaled")),
    "attention": Kind(_attention, (3, 5), settings=("groups", "causal", "rate")),
    "embedding": Kind(_embedding, weights=(1, 1)),
    "parameter": Kind(_given, (0, 0), (1, 1), ("shape",)),
    "constant": Kind(_given, (0, 0), settings=("shape", "values")),
    "recurrent": Kind(_recurrent, (4, 4), (2, 3), ("cell",)),
}
