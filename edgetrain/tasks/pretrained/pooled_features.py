"""Turn a backbone's feature maps into one vector for a linear classifier (ADR 52).

Importing this module imports TensorFlow.
"""

from collections.abc import Sequence
from math import sqrt
from typing import Any, Final

import numpy as np
import numpy.typing as npt
from keras import layers, ops

#: The length of every image's vector.
#: It does not depend on the data, so one learning rate and one clip norm suit all of them.
LENGTH: Final = 10.0
#: Added to an average before its logarithm is taken. SiLU is never below -0.28.
OFFSET: Final = 0.5
EPSILON: Final = 1e-6


def pool_features(maps: Sequence[Any], means: Sequence[npt.NDArray[np.float32]], last_weight: float = 1.0) -> Any:
    """Return the concatenated averages of Keras's feature maps, each normalised to a fixed length.

    Early maps describe textures, and late ones objects. A logarithm keeps a few strong channels from dominating.
    `means` are the usual averages of each map's channels, on which the features are centred.
    The last part is `last_weight` times as long as the others.
    """
    weights = [*(1.0 for _ in maps[:-1]), last_weight]
    # The parts' squared lengths add up to LENGTH^2. After the layer normalisation, a part's length is the root of its
    # number of channels, by which the last layer divides.
    unit = LENGTH / sqrt(sum(weight**2 for weight in weights))
    parts = []
    for number, (feature_map, weight) in enumerate(zip(maps, weights, strict=True)):
        part = layers.GlobalAveragePooling2D(name=f"pooled{number}")(feature_map)
        part = ops.log(layers.Rescaling(1.0, OFFSET, name=f"positive{number}")(part))
        mean = np.log(means[number] + OFFSET).tolist()
        part = layers.Normalization(mean=mean, variance=[1.0] * len(mean), name=f"centred{number}")(part)
        part = layers.LayerNormalization(epsilon=EPSILON, center=False, scale=False, name=f"normalised{number}")(part)
        parts.append(layers.Rescaling(unit * weight / sqrt(part.shape[-1]), name=f"scaled{number}")(part))
    return layers.Concatenate(name="features")(parts)
