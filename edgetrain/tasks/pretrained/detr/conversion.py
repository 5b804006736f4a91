"""Convert DETR's weights into `model.tflite` and the decoder of its `detector.json`.

The model ends with the outputs of a single-shot detector: each of DETR's queries is an anchor that covers the whole
image. So endpoints and devices need no other decoder for it.

DETR is a pretrained detector that predicts a fixed number of objects, one for each *query*. A single-shot detector
(SSD) gives each box relative to a fixed *anchor* box, and a logit for each class whose sigmoid is the score. The
*decoder* is the record that says how to turn these outputs into boxes.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from edgetrain.common.array_types import Array
from edgetrain.contracts import DetectorInput, SsdAnchors, SsdDecoder
from edgetrain.federated.model_writer import Tensor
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
    # `logits` is [queries, categories + 1], and `boxes` [queries, 4]. The outputs get a batch axis of 1.
    logits, boxes = DetrBuilder(graph, weights).predictions()
    outputs = {BOXES: _encodings(graph, boxes), LOGITS: _log_odds(graph, logits, categories)}
    return graph.model({name: graph.reshape(output, (1, *output.shape)) for name, output in outputs.items()})


def decoder_of(wanted: DetectorInput, queries: int) -> SsdDecoder:
    """Return the decoder of a converted model: a single cell, with one anchor for each query."""
    # A stride as large as the image gives one cell, and the scale and aspect ratio 1 give an anchor of the image's
    # size. A cell has one anchor for each ratio in the list. The interpolated ratio 0 adds no further one.
    anchors = SsdAnchors(
        strides=(max(wanted.height, wanted.width),),
        min_scale=1.0,
        max_scale=1.0,
        aspect_ratios=(1.0,) * queries,
        interpolated_aspect_ratio=0.0,
    )
    # There is no logit for the background, and `_encodings` scales neither centres nor sizes.
    return SsdDecoder(boxes=BOXES, logits=LOGITS, background=False, centre_scale=1.0, size_scale=1.0, anchors=anchors)


def _encodings(graph: Graph, boxes: Tensor) -> Tensor:
    """Return [queries, 4]: the offsets of the centre in y and x, and the logarithms of the height and the width.

    This is the inverse of `detection.boxes.decode_boxes`, for an anchor that covers the image.
    """
    # The columns of `boxes` are the centre's x and y, the width and the height, as fractions of the image. The anchor
    # has its centre at 0.5 and the size 1.
    centre = graph.subtract(graph.columns(boxes, (1, 0)), graph.constant([0.5]))
    return graph.join(centre, _log(graph, graph.columns(boxes, (3, 2))))


def _log_odds(graph: Graph, logits: Tensor, categories: Sequence[int]) -> Tensor:
    """Return the numbers whose sigmoids are DETR's probabilities, the softmax over all categories and "no object".

    The result is [queries, classes], with only the chosen `categories`.
    """
    probabilities = graph.columns(graph.softmax(logits), categories)
    return graph.subtract(_log(graph, probabilities), _log(graph, graph.subtract(graph.constant([1.0]), probabilities)))


def _log(graph: Graph, x: Tensor) -> Tensor:
    return graph.log(graph.add(x, graph.constant([TINY])))
