"""Decode a single-shot detector's raw outputs into boxes and scores (Liu et al. 2016, eq. 2, solved for the box)."""

from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float64
from edgetrain.contracts import SsdDecoder

#: An anchor enlarged by e to this power covers every image; larger exponents would overflow.
MAX_EXPONENT = 30.0


def decode_boxes(encodings: npt.NDArray[Any], anchors: Float64, decoder: SsdDecoder) -> Float64:
    """Return boxes [n, 4] (xmin, ymin, xmax, ymax as fractions of the image, clipped at its edges).

    `encodings` and `anchors` are [n, 4]: the centre's y and x, the height and the width. An anchor is a fixed
    reference box, in fractions of the image. Its centre is moved by `encoding / centre_scale` times its size,
    and height and width are the anchor's times exp(encoding / size_scale).
    """
    raw = encodings.astype(np.float64)
    centre = raw[:, :2] / decoder.centre_scale * anchors[:, 2:] + anchors[:, :2]
    size = np.exp(np.minimum(raw[:, 2:] / decoder.size_scale, MAX_EXPONENT)) * anchors[:, 2:]
    low = centre - size / 2
    high = centre + size / 2
    # Turn (y, x) into (x, y).
    corners = np.concatenate([low[:, ::-1], high[:, ::-1]], axis=1)
    boxes: Float64 = np.clip(corners, 0.0, 1.0)
    return boxes


def best_classes(logits: npt.NDArray[Any], *, background: bool) -> tuple[npt.NDArray[np.int64], Float64]:
    """Return the most likely class of each of n anchors, and its score, the sigmoid of the logit.

    Of equal classes the first counts.

    `logits` is [n, classes], or [n, 1 + classes] with the background first.
    """
    of_classes = logits[:, 1:] if background else logits
    labels = of_classes.argmax(axis=1)
    best = np.take_along_axis(of_classes, labels[:, None], axis=1)[:, 0]
    return labels, compute_scores(best)


def compute_scores(logits: npt.NDArray[Any]) -> Float64:
    """Return the sigmoid of each logit."""
    # This form of the sigmoid cannot overflow.
    scores: Float64 = 0.5 * (1.0 + np.tanh(0.5 * logits.astype(np.float64)))
    return scores
