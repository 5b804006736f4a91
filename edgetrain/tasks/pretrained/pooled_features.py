"""Turn a backbone's feature maps into one vector for a linear classifier (ADR 52).

A *backbone* is a pretrained network with frozen weights. A *feature map* is the output of one of its stages:
[n, height, width, channels]. `efficientnet.py` and `mobilenet.py` end their backbones with `pool_features`.

Importing this module imports TensorFlow.
"""

from collections.abc import Sequence
from math import sqrt
from typing import Any, Final

import numpy as np
import numpy.typing as npt
from keras import layers, ops

#: The Euclidean length of every image's vector. It does not depend on the data, so one learning rate and one clip norm
#: suit all data sets.
LENGTH: Final = 10.0
#: Added to an average, so that it is positive when its logarithm is taken. The activation SiLU is never below -0.28.
OFFSET: Final = 0.5
#: The layer normalisation adds this to the variance. It has nothing to do with privacy.
EPSILON: Final = 1e-6


def pool_features(maps: Sequence[Any], means: Sequence[npt.NDArray[np.float32]], last_weight: float = 1.0) -> Any:
    """Add the Keras layers that turn feature maps into one vector, and return it: [n, the channels of all maps].

    Each map gives one *part* of the vector: its average over the image for each channel, normalised to a fixed length.
    Early maps describe textures, and late ones objects. A logarithm keeps a few strong channels from dominating.

    Args:
        maps: The feature maps, as Keras tensors.
        means: For each map, the usual averages of its channels, on which the features are centred.
        last_weight: The last part is this many times as long as each of the others.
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
