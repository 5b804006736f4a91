"""The anchors of a single-shot detector.

W. Liu et al.: "SSD: Single Shot MultiBox Detector" (ECCV 2016), section 2.2,
with the scales and the order of MediaPipe's models.
"""

import math

import numpy as np

from edgetrain.common.array_types import Float64
from edgetrain.contracts import SsdAnchors

#: With `fewer_in_first_map`, a cell of the first feature map has only three anchors: a square of this scale, and two
#: with the map's own scale and these aspect ratios. A scale is a fraction of the input's size.
FIRST_SMALL_SCALE = 0.1
FIRST_ASPECT_RATIOS = (2.0, 0.5)


def ssd_anchors(parameters: SsdAnchors, height: int, width: int) -> Float64:
    """Return the anchors [n, 4] for an input of `height` x `width` pixels.

    An anchor is a default box, relative to which the model predicts an object: centre y, centre x, height and width, as
    fractions of the input. They are in the order of the model's outputs: by feature map, row and column, and within a
    cell as in `cell_shapes`.
    """
    maps = []
    for index, stride in enumerate(parameters.strides):
        shapes = np.array(cell_shapes(parameters, index))  # [anchors per cell, 2]
        rows = math.ceil(height / stride)
        columns = math.ceil(width / stride)
        # A cell is `stride` pixels wide and high. `offset` is the position of its anchors' centre in it, from 0 to 1.
        y, x = np.meshgrid(
            (np.arange(rows) + parameters.offset) / rows,
            (np.arange(columns) + parameters.offset) / columns,
            indexing="ij",
        )
        # `centres` [cells, 1, 2] and `shapes` [1, anchors per cell, 2] are broadcast, so that each cell gets each
        # shape.
        centres = np.stack([y, x], axis=-1).reshape(-1, 1, 2)
        both = np.broadcast_arrays(centres, shapes[None])
        maps.append(np.concatenate(both, axis=-1).reshape(-1, 4))
    return np.concatenate(maps)


def cell_shapes(parameters: SsdAnchors, index: int) -> list[tuple[float, float]]:
    """Return (height, width) of each anchor in a cell of feature map `index`.

    With scale s and aspect ratio a an anchor is s / sqrt(a) high and s * sqrt(a) wide. Map k of m has the scale
    s_k = min + (max - min) * k / (m - 1), and an additional anchor of scale sqrt(s_k * s_(k+1)), where s_m is 1.
    That anchor has the `interpolated_aspect_ratio`, and is left out if this is 0.
    """
    scale = _scale(parameters, index)
    if index == 0 and parameters.fewer_in_first_map:
        pairs = [(FIRST_SMALL_SCALE, 1.0), *((scale, ratio) for ratio in FIRST_ASPECT_RATIOS)]
    else:
        pairs = [(scale, ratio) for ratio in parameters.aspect_ratios]
        if parameters.interpolated_aspect_ratio > 0:
            last = index == len(parameters.strides) - 1
            following = 1.0 if last else _scale(parameters, index + 1)
            pairs.append((math.sqrt(scale * following), parameters.interpolated_aspect_ratio))
    return [(scale / math.sqrt(ratio), scale * math.sqrt(ratio)) for scale, ratio in pairs]


def _scale(parameters: SsdAnchors, index: int) -> float:
    """Return the scale s_k of the feature map `index`. A single map gets the middle of the range."""
    count = len(parameters.strides)
    if count == 1:
        return (parameters.min_scale + parameters.max_scale) / 2
    return parameters.min_scale + (parameters.max_scale - parameters.min_scale) * index / (count - 1)
