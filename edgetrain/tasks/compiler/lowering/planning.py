"""Convert a lowered model into a plan for the engine in C, from the same blocks as LiteRT's program."""

from dataclasses import dataclass, field
from typing import Any

from edgetrain.contracts import PlanStep
from edgetrain.runtime.native.layout import MOST_POOLED
from edgetrain.runtime.native.library import MOST_SOURCES
from edgetrain.tasks.compiler.lowering.blocks import Block, RowsBlock
from edgetrain.tasks.compiler.lowering.convolution import ConvBlock, Kernel
from edgetrain.tasks.compiler.lowering.dense import (
    DenseBlock,
    FlattenBlock,
    FlattenDenseBlock,
    FlattenInputBlock,
    ReluBlock,
    SigmoidBlock,
)
from edgetrain.tasks.compiler.lowering.depthwise import DepthwiseBlock
from edgetrain.tasks.compiler.lowering.merge import Meeting, SumMeeting
from edgetrain.tasks.compiler.lowering.network import Network
from edgetrain.tasks.compiler.lowering.pooling import AverageBlock, PoolBlock
from edgetrain.tasks.compiler.lowering.rescaling import RescaleBlock
from edgetrain.tasks.compiler.lowering.rows import INPUT
from edgetrain.tasks.compiler.lowering.series import SeriesBlock, SeriesConvBlock
from edgetrain.tasks.compiler.lowering.upsampling import UpsampleBlock


class NoPlan(Exception):
    """The engine in C does not support the model."""


def plan_of(network: Network) -> tuple[PlanStep, ...]:
    """Return the plan of a network; it is empty if the engine in C cannot train the network."""
    if network.image is not None:
        return ()
    planner = _Planner()
    ends: list[int] = []
    try:
        for part in network.parts:
            sources = tuple(0 if source == INPUT else ends[source] for source in part.sources)
            ends.append(planner.row(sources, part.meeting, part.chain.blocks))
    except NoPlan:
        return ()
    return tuple(planner.steps)


@dataclass
class _Planner:
    """The steps so far. Weights are numbered in the order of the program."""

    steps: list[PlanStep] = field(default_factory=list)
    weights: int = 0

    def row(self, sources: tuple[int, ...], meeting: Meeting | None, blocks: list[Block]) -> int:
        """Plan a row; return the number of its result."""
        if meeting is not None:
            if len(sources) > MOST_SOURCES:
                raise NoPlan
            self._add("add" if isinstance(meeting, SumMeeting) else "concatenate", sources)
            sources = (len(self.steps),)
        for block in blocks:
            count = len(self.steps)
            self._block(block, sources)
            sources = (len(self.steps),) if len(self.steps) > count else sources
        return sources[0]

    def _block(self, block: Block, sources: tuple[int, ...]) -> None:
        match block:
            case RowsBlock() | SeriesBlock():
                pass  # only changes the layout of images in LiteRT's program
            case SeriesConvBlock():
                self._block(block.inner, sources)
            case ConvBlock():
                self._convolution(block, sources)
            case DepthwiseBlock():
                self._add("depthwise", sources, own=block, relu=block.relu, padding=_padding(block.kernel, (1, 1)))
            case FlattenDenseBlock():
                self._add("dense", sources, own=block, relu=block.dense.relu)
            case DenseBlock():
                self._add("dense", sources, own=block, relu=block.relu)
            case FlattenBlock() | FlattenInputBlock():
                self._add("flatten", sources)
            case ReluBlock():
                self._add("relu", sources)
            case SigmoidBlock():
                self._add("sigmoid", sources)
            case RescaleBlock():
                self._add("rescaling", sources, scale=block.scale, offset=block.offset)
            case UpsampleBlock():
                self._add("upsampling", sources, size=(block.height, block.width))
            case PoolBlock():
                self._add("max_pooling", sources, size=(block.pool.height, block.pool.width))
            case AverageBlock():
                self._add("average_pooling", sources, size=(block.pool.height, block.pool.width))
            case _:
                raise NoPlan

    def _convolution(self, block: ConvBlock, sources: tuple[int, ...]) -> None:
        strides = getattr(block, "strides", (1, 1))
        pool = (1, 1) if block.pool is None else (block.pool.height, block.pool.width)
        settings = {"relu": block.relu, "strides": strides, "padding": _padding(block.kernel, strides)}
        if pool[0] * pool[1] <= MOST_POOLED:
            self._add("convolution", sources, own=block, size=pool, **settings)
            return
        self._add("convolution", sources, own=block, **settings)
        self._add("max_pooling", (len(self.steps),), size=pool)

    def _add(self, operator: Any, sources: tuple[int, ...], *, own: Block | None = None, **settings: Any) -> None:
        count = 0 if own is None else len(own.weight_names)
        weights = tuple(range(self.weights, self.weights + count))
        self.weights += count
        self.steps.append(PlanStep(operator=operator, sources=sources, weights=weights, **settings))


def _padding(kernel: Kernel, strides: tuple[int, int]) -> str:
    """Return a convolution's padding. If both kinds give the same output size, neither adds zeros, and the result does not matter."""
    source, out = kernel.source, kernel.out
    same = (-(-source.height // strides[0]), -(-source.width // strides[1]))
    return "same" if (out.height, out.width) == same else "valid"
