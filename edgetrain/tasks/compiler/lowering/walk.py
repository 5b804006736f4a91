"""Lower a Keras model: choose a block for each of its layers, row by row, from the first layer to the last.

Whatever no block supports raises `NoFastForm`, and TensorFlow then differentiates the model instead.

To *lower* a model is to rewrite it in LiteRT's fast operators. A *block* does that for one layer or a few neighbouring
ones, with a forward pass and a hand-written backward pass. `require` raises `NoFastForm` unless a condition holds.

The word *row* has two meanings here. A `Row` is a sequence of layers without branches, and its `meeting` is the layer
that joins its sources, if it has several. The *layout of rows* is how blocks store a batch of images: as [height,
width * batch, channels]. The model's input arrives as [batch, height, width, channels], and a `RowsBlock` converts it.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from keras import activations, layers

from edgetrain.contracts import LossName
from edgetrain.tasks.compiler.lowering.blocks import Block, ImageShape, RowsBlock
from edgetrain.tasks.compiler.lowering.chain import Chain
from edgetrain.tasks.compiler.lowering.convolution import ConvBlock, FirstConvBlock
from edgetrain.tasks.compiler.lowering.dense import (
    DenseBlock,
    FlattenBlock,
    FlattenDenseBlock,
    FlattenInputBlock,
    ReluBlock,
)
from edgetrain.tasks.compiler.lowering.losses import DETECTOR_LOSSES, FAST_LOSSES, CentreLoss
from edgetrain.tasks.compiler.lowering.network import LoweredNetwork, Part
from edgetrain.tasks.compiler.lowering.pooling import Pool, PoolBlock
from edgetrain.tasks.compiler.lowering.rescaling import RescaleBlock
from edgetrain.tasks.compiler.lowering.rows import INPUT, NoFastForm, Row, layers_in_order, refused, rows_of
from edgetrain.tasks.compiler.lowering.settings import (
    check_common,
    check_kernel,
    extents,
    is_relu,
    kernel_of,
    pool_of,
    require,
    taps_of,
    weight_names,
)
from edgetrain.tasks.compiler.lowering.strided import StridedConvBlock
from edgetrain.tasks.compiler.lowering.upsampling import UpsampleBlock
from edgetrain.tasks.compiler.lowering.winograd import WinogradConvBlock, is_worth_it

SUPPORTED: Final = "Dense, Conv2D, MaxPooling2D, UpSampling2D, Add, Flatten, ReLU, Rescaling"
RANK_OF_IMAGE: Final = 3
#: *Taps* are the elements of a convolution's window, over all channels. `FirstConvBlock` cuts out windows by a constant
#: filter of taps^2 numbers. With more taps than this, a first convolution is lowered like any other.
MAX_TAPS: Final = 256


def lower(model: Any, batch: int, loss: LossName = "softmax_cross_entropy") -> LoweredNetwork:
    """Lower a Keras model for batches of `batch` examples, with a loss by its name in `task.json`.

    Raises:
        NoFastForm: the message names the layer, and the setting that cannot be lowered.
    """
    rows = rows_of(model)
    shape = tuple(model.inputs[0].shape[1:])
    if not shape or None in shape:
        raise refused(
            layers_in_order(model)[0], f"its input is {list(shape)}: expected a shape without unknown dimensions"
        )
    begin = _describe_model_input(shape, batch)
    parts = list[Part]()
    # What each row passes on, by the row's position.
    ends = list[LayerInput]()
    for row in rows:
        before = [begin if source == INPUT else ends[source] for source in row.sources]
        seen = before[0] if row.meeting is None else _sum(row, before)
        walk = _Walk(row.layers, seen, batch, is_last=row is rows[-1])
        parts.append(Part(row.sources, Chain(walk.blocks())))
        ends.append(walk.seen)
    # This is a list, because the last row may have no block: it may consist only of a sum.
    last = parts[-1].chain.blocks[-1:]
    image = ends[-1].image
    if loss in DETECTOR_LOSSES:
        if image is None or not any(isinstance(block, ConvBlock) and not block.relu for block in last):
            raise refused(layers_in_order(model)[-1], "a detector must end in a Conv2D without activation")
        return LoweredNetwork(parts, CentreLoss(image, loss), image)
    if not any(isinstance(block, DenseBlock | FlattenDenseBlock) for block in last):
        raise refused(layers_in_order(model)[-1], "the model must end in a Dense layer, which gives logits")
    if loss not in FAST_LOSSES:
        raise NoFastForm("its loss has no optimised implementation")
    return LoweredNetwork(parts, FAST_LOSSES[loss])


@dataclass(frozen=True)
class LayerInput:
    """What the next layer gets: an `image`, a `flat` vector for each example, or if neither a tensor of another rank.

    `pixel` says that the vector was flattened from an image of one pixel. A `DenseBlock` must then multiply it in
    another form, or the converter would emit an operator that is slow here. `raw` says that the values still have the
    layout of the model's input, with the batch first, and not that of rows.
    """

    image: ImageShape | None
    flat: bool
    pixel: bool = False
    raw: bool = False


def _describe_model_input(shape: tuple[int, ...], batch: int) -> LayerInput:
    if len(shape) != RANK_OF_IMAGE:
        return LayerInput(None, flat=len(shape) == 1, raw=True)
    height, width, channels = shape
    return LayerInput(ImageShape(height, width, channels, batch), flat=False, raw=True)


def _sum(row: Row, before: Sequence[LayerInput]) -> LayerInput:
    """Return the input of a row that begins with the sum of others."""
    layer = row.meeting
    first = before[0]
    require(layer, type(layer) is layers.Add, f"expected one of {SUPPORTED}")
    check_common(layer)
    require(layer, first.image is not None or first.flat, "only images and vectors are added")
    # Vectors have no `image`, so only the `widths` show their lengths.
    same = len({block.image for block in before}) == 1 and len(set(row.widths)) == 1
    require(layer, same, "what it adds has different shapes")
    return replace(first, pixel=False)


class _Walk:
    """Visits the layers from first to last, and combines a layer with a relu and a pool that follow it.

    `position` is that of the next layer, and `image`, `flat` and `pixel` describe its input, as in `LayerInput`. `raw`
    describes the input of the whole row. `result` has the blocks so far. `is_last` is true for the model's last row.
    """

    def __init__(self, row: Sequence[Any], seen: LayerInput, batch: int, *, is_last: bool) -> None:
        self.layers = row
        self.batch = batch
        self.is_last = is_last
        self.result: list[Block] = []
        self.image = seen.image
        self.flat = seen.flat
        self.pixel = seen.pixel
        self.raw = seen.raw
        self.position = 0

    @property
    def seen(self) -> LayerInput:
        """Return the input of a layer after this row."""
        return LayerInput(self.image, self.flat, self.pixel, self._at_input())

    def blocks(self) -> list[Block]:
        """Return the row's blocks. A rule may consume further layers, and may add a `RowsBlock` before its own."""
        rules: dict[Any, Callable[[Any], Block | None]] = {
            layers.Conv2D: self._conv,
            layers.MaxPooling2D: self._pool,
            layers.Flatten: self._flatten,
            layers.Dense: self._dense,
            layers.ReLU: self._relu,
            layers.Activation: self._relu,
            layers.Rescaling: self._rescale,
            layers.UpSampling2D: self._upsample,
        }
        while self.position < len(self.layers):
            layer = self._take()
            rule = rules.get(type(layer))
            if rule is None:
                raise refused(layer, f"expected one of {SUPPORTED}")
            check_common(layer)
            block = rule(layer)
            if block is not None:
                self.result.append(block)
        # Later rows expect images in the layout of rows, also if this one has only passed the input on.
        if not self.is_last and self.image is not None:
            self._rows(self.image)
        return self.result

    # --- a rule for each kind of layer ----------------------------------------------------------------------

    def _conv(self, layer: Any) -> Block:
        image = self._needs_image(layer, "a convolution")
        check_kernel(layer)
        require(layer, layer.groups == 1, f"groups {layer.groups}: expected 1")
        relu = self._activation(layer)
        pool = self._take_pool()
        # A relu and a max pool give the same result in either order, so a relu after the pool joins the block too.
        if pool is not None and not relu:
            relu = self._take_relu()
        kernel = kernel_of(layer, image, int(layer.filters))
        strides = extents(layer.strides)
        has_stride_one = strides == (1, 1)
        # `FirstConvBlock` reads the input in its original layout. It supports strides or a pool, but not both.
        is_first = self._at_input() and (has_stride_one or pool is None) and taps_of(kernel, pool) <= MAX_TAPS
        if not is_first:
            self._rows(image)
        self.image = pool.out(kernel.out) if pool else kernel.out
        block: ConvBlock
        if is_first:
            block = FirstConvBlock(weight_names(layer), kernel, pool, relu, strides=strides)
        # Winograd's method needs fewer multiplications, which pays only for large enough layers.
        elif has_stride_one and is_worth_it(kernel):
            block = WinogradConvBlock(weight_names(layer), kernel, pool, relu)
        elif has_stride_one:
            block = ConvBlock(weight_names(layer), kernel, pool, relu)
        else:
            block = StridedConvBlock(weight_names(layer), kernel, pool, relu, strides=strides)
        return block

    def _upsample(self, layer: Any) -> Block:
        image = self._needs_image(layer, "upsampling")
        require(layer, layer.interpolation == "nearest", f"interpolation {layer.interpolation!r}: expected nearest")
        self._rows(image)
        height, width = extents(layer.size)
        self.image = replace(image, height=image.height * height, width=image.width * width)
        return UpsampleBlock(image, height, width)

    def _pool(self, layer: Any) -> Block:
        image = self._needs_image(layer, "pooling")
        self._rows(image)
        pool = pool_of(layer)
        self.image = pool.out(image)
        return PoolBlock(image, pool)

    def _flatten(self, layer: Any) -> Block | None:  # noqa: ARG002 (rules have one signature)
        image = self.image
        self.image = None
        self.pixel = image is not None and image.height * image.width == 1
        was_flat = self.flat
        self.flat = True
        # A vector needs no block. Only the model's input can be neither a vector nor an image.
        if was_flat:
            return None
        if image is None or self._at_input():
            return FlattenInputBlock(self.batch)
        if self.position < len(self.layers) and type(self.layers[self.position]) is layers.Dense:
            dense = self._take()
            check_common(dense)
            return FlattenDenseBlock(image, self._dense(dense))
        return FlattenBlock(image)

    def _dense(self, layer: Any) -> DenseBlock:
        if not self.flat:
            raise refused(layer, "it is applied to each place of an image: expected a Flatten before it")
        block = DenseBlock(weight_names(layer), self._activation(layer), self.pixel)
        self.pixel = False
        return block

    def _relu(self, layer: Any) -> Block:
        require(layer, is_relu(layer), "expected a plain relu")
        if self.image is not None:
            self._rows(self.image)
        return ReluBlock()

    def _rescale(self, layer: Any) -> Block:
        numbers = (layer.scale, layer.offset)
        require(
            layer,
            all(isinstance(number, int | float) for number in numbers),
            f"scale and offset {numbers}: expected numbers",
        )
        return RescaleBlock(float(layer.scale), float(layer.offset))

    # --- what the rules share -------------------------------------------------------------------------------

    def _at_input(self) -> bool:
        """Return whether the next block gets the input in its original layout."""
        # A rescaling works on each number by itself, so it leaves the layout as it is.
        return self.raw and all(isinstance(block, RescaleBlock) for block in self.result)

    def _needs_image(self, layer: Any, what: str) -> ImageShape:
        """Return the layer's input if it is an image; otherwise raise an error that begins with `what`."""
        if self.image is None:
            raise refused(layer, f"{what} needs an image [height, width, channels] before it")
        return self.image

    def _rows(self, image: ImageShape) -> None:
        """Ensure that the next block gets images as rows."""
        if self._at_input():
            self.result.append(RowsBlock(image))

    def _take(self) -> Any:
        self.position += 1
        return self.layers[self.position - 1]

    def _take_relu(self) -> bool:
        """Consume the next layer if it is a relu, and return whether it was."""
        has_relu = self.position < len(self.layers) and is_relu(self.layers[self.position])
        if has_relu:
            check_common(self._take())
        return has_relu

    def _take_pool(self) -> Pool | None:
        """Consume the next layer if it is a max pool, and return its settings."""
        if self.position == len(self.layers) or type(self.layers[self.position]) is not layers.MaxPooling2D:
            return None
        layer = self._take()
        check_common(layer)
        return pool_of(layer)

    def _activation(self, layer: Any) -> bool:
        """Return whether the layer ends in a relu, its own or the next layer's, which is then consumed."""
        if layer.activation is activations.relu:
            return True
        if layer.activation is not activations.linear:
            name = getattr(layer.activation, "__name__", type(layer.activation).__name__)
            raise refused(layer, f"activation {name!r}: expected relu or none (a model ends in logits)")
        return self._take_relu()
