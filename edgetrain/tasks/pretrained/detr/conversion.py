"""Convert DETR's weights into `model.tflite` and the decoder of its `detector.json`.

The model ends with the outputs of a single-shot detector: each of DETR's queries is an anchor that covers the whole
image. So endpoints and devices need no other decoder for it, and those of earlier releases can run it.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from edgetrain.common.array_types import Array
from edgetrain.common.model_writer import Tensor
from edgetrain.contracts import DetectorInput, SsdAnchors, SsdDecoder
from edgetrain.tasks.pretrained.detr.graph import Graph
from edgetrain.tasks.pretrained.detr.network import DetrBuilder

BOXES: Final = "boxes"
LOGITS: Final = "logits"
#: Added before a logarithm, because a probability or a width may be rounded to 0.
TINY: Final = 1e-7


def convert(
    weights: Mapping[str, Array], wanted: DetectorInput, categories: Sequence[int], *, compact: bool = True
) -> bytes:
    """Return DETR as a `model.tflite`.

    Args:
        weights: The published weights, by their names.
        wanted: The size of the input. It must scale pixels to the range 0 to 1.
        categories: DETR's category for each class of the result.
        compact: Whether to store the weights in int8 and float16 (see `Graph`). Otherwise they stay float32, and the
            outputs can be compared with those of other implementations.
    """
    graph = Graph("picture", (1, wanted.height, wanted.width, 3), compact=compact)
    logits, boxes = DetrBuilder(graph, weights).predictions()
    outputs = {BOXES: _encodings(graph, boxes), LOGITS: _log_odds(graph, logits, categories)}
    return graph.model({name: graph.reshape(output, (1, *output.shape)) for name, output in outputs.items()})


def decoder_of(wanted: DetectorInput, queries: int) -> SsdDecoder:
    """Return the decoder of a converted model: a single cell, with one anchor for each query."""
    anchors = SsdAnchors(
        strides=(max(wanted.height, wanted.width),),
        min_scale=1.0,
        max_scale=1.0,
        aspect_ratios=(1.0,) * queries,
        interpolated_aspect_ratio=0.0,
    )
    return SsdDecoder(boxes=BOXES, logits=LOGITS, background=False, centre_scale=1.0, size_scale=1.0, anchors=anchors)


def _encodings(graph: Graph, boxes: Tensor) -> Tensor:
    """Encode boxes relative to the whole image, y before x: the inverse of `detection.boxes.decode_boxes`."""
    # The columns of `boxes` are x, y, width and height. The anchor has its centre at 0.5 and the size 1.
    centre = graph.subtract(graph.columns(boxes, (1, 0)), graph.constant([0.5]))
    return graph.join(centre, _log(graph, graph.columns(boxes, (3, 2))))


def _log_odds(graph: Graph, logits: Tensor, categories: Sequence[int]) -> Tensor:
    """Return the numbers whose sigmoids are DETR's probabilities, the softmax over all categories and "no object"."""
    probabilities = graph.columns(graph.softmax(logits), categories)
    return graph.subtract(_log(graph, probabilities), _log(graph, graph.subtract(graph.constant([1.0]), probabilities)))


def _log(graph: Graph, x: Tensor) -> Tensor:
    return graph.log(graph.add(x, graph.constant([TINY])))
