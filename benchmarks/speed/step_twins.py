"""The networks of `benchmarks.speed.step` in PyTorch. This module runs in the peer's environment.

A twin has the trainable parameters and the shapes of its Keras model.
It pads both sides equally, as is usual in PyTorch. A convolution over time is one over an image of height 1,
because only images can be stored with `channels_last`.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, Final

import torch
from torch import nn

Layer = Any
Norm = Callable[[int], Layer]


class Sum(nn.Module):  # type: ignore[misc]
    """The sum of two branches. Without `skip`, the second branch is the input."""

    def __init__(self, *inner: Layer, skip: Layer = None) -> None:
        super().__init__()
        self.inner = nn.Sequential(*inner)
        self.skip = nn.Identity() if skip is None else skip

    def forward(self, x: Any) -> Any:
        return self.inner(x) + self.skip(x)


class Apply(nn.Module):  # type: ignore[misc]
    """A function without parameters."""

    def __init__(self, function: Callable[[Any], Any]) -> None:
        super().__init__()
        self.forward = function


class Excite(nn.Module):  # type: ignore[misc]
    """Squeeze and excite."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        squeeze = nn.Conv2d(channels, channels // 4, 1)
        excite = nn.Conv2d(channels // 4, channels, 1)
        self.gate = nn.Sequential(nn.AdaptiveAvgPool2d(1), squeeze, relu(), excite, nn.Hardsigmoid())

    def forward(self, x: Any) -> Any:
        return x * self.gate(x)


class Attention(nn.Module):  # type: ignore[misc]
    """Self-attention, with one product for queries, keys and values."""

    def __init__(self, width: int, heads: int, dropout: float = 0.0) -> None:
        super().__init__()
        self.heads = heads
        self.dropout = dropout
        self.project = nn.Linear(width, 3 * width)
        self.join = nn.Linear(width, width)

    def forward(self, x: Any) -> Any:
        query, key, value = self.project(x).unflatten(2, (3, self.heads, -1)).permute(2, 0, 3, 1, 4)
        mixed = nn.functional.scaled_dot_product_attention(query, key, value, dropout_p=self.dropout)
        return self.join(mixed.transpose(1, 2).flatten(2))


class Positions(nn.Module):  # type: ignore[misc]
    """Adds a learned vector to each step."""

    def __init__(self, steps: int, width: int) -> None:
        super().__init__()
        self.table = nn.Parameter(0.05 * torch.randn(steps, width))

    def forward(self, x: Any) -> Any:
        return x + self.table


def relu() -> Layer:
    return nn.ReLU(inplace=True)


def conv(inputs: int, filters: int, size: int = 3, stride: int = 1, *, groups: int = 1, bias: bool = False) -> Layer:
    return nn.Conv2d(inputs, filters, size, stride, size // 2, groups=groups, bias=bias)


def normalised(convolution: Layer, norm: Norm = nn.BatchNorm2d) -> Layer:
    return nn.Sequential(convolution, norm(convolution.out_channels))


def pooled() -> Layer:
    return nn.Sequential(nn.AdaptiveAvgPool2d(1), nn.Flatten())


def mean_of_steps() -> Layer:
    return Apply(lambda x: x.mean(1))


def leaf(first: int, second: int, units: int) -> list[Layer]:
    stack = []
    for inputs, filters in ((1, first), (first, second)):
        stack += [conv(inputs, filters, 5, bias=True), relu(), nn.MaxPool2d(2)]
    return [*stack, nn.Flatten(), nn.Linear(49 * second, units), relu(), nn.Linear(units, 62)]


def last_of_lstm(inputs: int, units: int, depth: int) -> list[Layer]:
    cells = nn.LSTM(inputs, units, num_layers=depth, batch_first=True)
    for layer in range(depth):  # Keras has only one bias
        getattr(cells, f"bias_hh_l{layer}").requires_grad_(False)
    return [cells, Apply(lambda results: results[0][:, -1])]


def lstm() -> list[Layer]:
    return [nn.Embedding(80, 8), *last_of_lstm(8, 256, 2), nn.Linear(256, 80)]


def long_lstm() -> list[Layer]:
    return [*last_of_lstm(9, 64, 1), nn.Linear(64, 6)]


def gru() -> list[Layer]:
    cells = nn.GRU(9, 40, num_layers=2, batch_first=True, bidirectional=True)
    return [cells, Apply(lambda results: torch.cat(tuple(results[1][-2:]), 1)), nn.Linear(80, 6)]


def dropout_cnn() -> list[Layer]:
    stack = [nn.Conv2d(1, 32, 3), relu(), nn.Conv2d(32, 64, 3), relu(), nn.MaxPool2d(2), nn.Dropout(0.25)]
    return [*stack, nn.Flatten(), nn.Linear(9216, 128), relu(), nn.Dropout(0.5), nn.Linear(128, 62)]


def resnet8() -> list[Layer]:
    biased = partial(conv, bias=True)
    stack = [normalised(biased(3, 16)), relu()]
    for inputs, filters, stride in ((16, 16, 1), (16, 32, 2), (32, 64, 2)):
        inner = normalised(biased(inputs, filters, 3, stride)), relu(), normalised(biased(filters, filters))
        stack += [Sum(*inner, skip=None if stride == 1 else biased(inputs, filters, 1, stride)), relu()]
    return [*stack, pooled(), nn.Linear(64, 10)]


def resnet(widths: tuple[int, ...], blocks: int, norm: Norm) -> list[Layer]:
    inputs = widths[0]
    stack = [normalised(conv(3, inputs), norm), relu()]
    for filters in (width for width in widths for _ in range(blocks)):
        stride = filters // inputs
        first = conv(inputs, filters, 3, stride)
        second = conv(filters, filters)
        skip = None if stride == 1 else normalised(conv(inputs, filters, 1, stride), norm)
        stack += [Sum(normalised(first, norm), relu(), normalised(second, norm), skip=skip), relu()]
        inputs = filters
    return [*stack, pooled(), nn.Linear(inputs, 10)]


def separable(inputs: int, filters: int, stride: int, activation: Callable[[], Layer]) -> list[Layer]:
    depthwise = conv(inputs, inputs, 3, stride, groups=inputs, bias=True)
    pointwise = nn.Conv2d(inputs, filters, 1)
    return [normalised(depthwise), activation(), normalised(pointwise), activation()]


def keywords() -> list[Layer]:
    stack = [normalised(nn.Conv2d(1, 64, (10, 4), 2, (5, 1))), relu(), nn.Dropout(0.2)]
    for _ in range(4):
        stack += separable(64, 64, 1, relu)
    return [*stack, nn.Dropout(0.4), pooled(), nn.Linear(64, 12)]


def mobilenet() -> list[Layer]:
    relu6 = partial(nn.ReLU6, inplace=True)
    inputs = 8
    stack = [normalised(conv(3, inputs, 3, 2, bias=True)), relu6()]
    for filters, stride in ((16, 1), (32, 2), (32, 1), (64, 2), (64, 1), (128, 2), *[(128, 1)] * 5, (256, 2), (256, 1)):
        stack += separable(inputs, filters, stride, relu6)
        inputs = filters
    return [*stack, pooled(), nn.Linear(inputs, 2)]


def vgg() -> list[Layer]:
    stack = []
    for first, filters, rate in ((3, 32, 0.2), (32, 64, 0.3), (64, 128, 0.4)):
        for inputs in (first, filters):
            stack += [conv(inputs, filters, bias=True), relu(), nn.BatchNorm2d(filters)]
        stack += [nn.MaxPool2d(2), nn.Dropout(rate)]
    return [*stack, nn.Flatten(), nn.Linear(2048, 128), relu(), nn.BatchNorm1d(128), nn.Dropout(), nn.Linear(128, 10)]


def mobilenet_v3() -> list[Layer]:
    swish = partial(nn.Hardswish, inplace=True)
    inputs = 16
    stack = [Apply(lambda x: 2 * x - 1), normalised(conv(3, inputs, 3, 2)), swish()]
    blocks: tuple[tuple[int, int, int, int, Callable[[], Layer], bool], ...] = (
        (3, 16, 16, 2, relu, True),
        (3, 72, 24, 2, relu, False),
        (3, 88, 24, 1, relu, False),
        (5, 96, 40, 2, swish, True),
        (5, 240, 40, 1, swish, True),
        (5, 120, 48, 1, swish, True),
        (5, 144, 48, 1, swish, True),
    )
    for size, expanded, filters, stride, activation, excites in blocks:
        inner = [] if expanded == inputs else [normalised(conv(inputs, expanded, 1)), activation()]
        inner += [normalised(conv(expanded, expanded, size, stride, groups=expanded)), activation()]
        inner += [*([Excite(expanded)] if excites else []), normalised(conv(expanded, filters, 1))]
        stack += [Sum(*inner)] if stride == 1 and filters == inputs else inner
        inputs = filters
    stack += [normalised(conv(inputs, 288, 1)), swish(), pooled()]
    return [*stack, nn.Linear(288, 256), swish(), nn.Dropout(0.2), nn.Linear(256, 10)]


def tc_resnet() -> list[Layer]:
    def over_time(inputs: int, filters: int, size: int, stride: int = 1) -> Layer:
        return nn.Conv2d(inputs, filters, (1, size), (1, stride), (0, size // 2), bias=False)

    stack = [over_time(40, 16, 3)]
    for inputs, filters in ((16, 24), (24, 32), (32, 48)):
        inner = normalised(over_time(inputs, filters, 9, 2)), relu(), normalised(over_time(filters, filters, 9))
        stack += [Sum(*inner, skip=nn.Sequential(normalised(over_time(inputs, filters, 1, 2)), relu())), relu()]
    return [*stack, pooled(), nn.Dropout(), nn.Linear(48, 12)]


def xception() -> list[Layer]:
    stack = []
    for inputs in (1, 16):
        stack += [normalised(nn.Conv2d(inputs, 16, 3, bias=False)), relu()]
    for inputs, filters in ((16, 24), (24, 32), (32, 64), (64, 128)):
        first, second = ((conv(n, n, groups=n), normalised(conv(n, filters, 1))) for n in (inputs, filters))
        stack += [Sum(*first, relu(), *second, nn.MaxPool2d(3, 2, 1), skip=normalised(conv(inputs, filters, 1, 2)))]
    return [*stack, conv(128, 7, bias=True), pooled()]


def transformer() -> list[Layer]:
    stack = [nn.Linear(9, 64)]
    for _ in range(2):
        stack += [Sum(nn.LayerNorm(64), Attention(64, 4))]
        stack += [Sum(nn.LayerNorm(64), nn.Linear(64, 256), nn.GELU(), nn.Linear(256, 64))]
    return [*stack, mean_of_steps(), nn.Linear(64, 6)]


def text_transformer() -> list[Layer]:
    stack = [nn.Embedding(10_000, 64, sparse=True), Positions(80, 64)]
    for _ in range(2):
        stack += [Sum(Attention(64, 2), nn.Dropout(0.1)), nn.LayerNorm(64)]
        stack += [Sum(nn.Linear(64, 128), nn.ReLU(), nn.Linear(128, 64), nn.Dropout(0.1)), nn.LayerNorm(64)]
    return [*stack, mean_of_steps(), nn.Dropout(0.1), nn.Linear(64, 32), relu(), nn.Dropout(0.1), nn.Linear(32, 2)]


def vit() -> list[Layer]:
    stack = [nn.Conv2d(3, 96, 4, 4), Apply(lambda x: x.flatten(2).transpose(1, 2)), Positions(64, 96)]
    for _ in range(4):
        dense = nn.Linear(96, 192), nn.GELU(), nn.Dropout(0.1), nn.Linear(192, 96), nn.Dropout(0.1)
        stack += [Sum(nn.LayerNorm(96), Attention(96, 3, 0.1)), Sum(nn.LayerNorm(96), *dense)]
    return [*stack, nn.LayerNorm(96), mean_of_steps(), nn.Linear(96, 10)]


#: Network -> the function that returns its layers, in order.
TWINS: Final[dict[str, Callable[[], list[Layer]]]] = {
    "118k": partial(leaf, 16, 32, 64),
    "1.7M": partial(leaf, 32, 64, 512),
    "6.6M": partial(leaf, 32, 64, 2048),
    "dropout_cnn": dropout_cnn,
    "resnet8": resnet8,
    "keywords": keywords,
    "mobilenet": mobilenet,
    "transformer": transformer,
    "resnet20_gn": partial(resnet, (16, 32, 64), 3, partial(nn.GroupNorm, 2)),
    "resnet18": partial(resnet, (64, 128, 256, 512), 2, nn.BatchNorm2d),
    "vgg": vgg,
    "mobilenet_v3": mobilenet_v3,
    "tc_resnet": tc_resnet,
    "xception": xception,
    "text_transformer": text_transformer,
    "vit": vit,
    "gru": gru,
    "long_lstm": long_lstm,
    "lstm": lstm,
}
