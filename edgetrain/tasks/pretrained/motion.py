"""Fixed features of a window of sensor readings: statistics, spectra and random kernels (ADR 81).

The kernels follow the idea of MiniRocket (Dempster et al. 2021).
Their thresholds come from a seed, and so reveal no example.

Nothing here is trained. The features feed one last layer, usually that of `Linear`, the learner that solves a linear
layer from sums over the examples. A channel's *level* is its mean over the window, and its *change* is what remains
without that mean.
"""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from keras import Input, Model, layers, ops

from edgetrain.common.array_types import Array

#: Readings are clipped at this many standard deviations, so that a logger's glitch stays within the range of `Linear`.
MAX_DEVIATIONS: Final = 50.0
#: Without clipping, readings beyond this many are compressed.
LINEAR_DEVIATIONS: Final = 3.0
#: The most samples of a Fourier transform, and its bands. A longer window also gets spectra of means of `POOL` samples.
FRAME = 128
BANDS = 12
POOL = 8
#: A channel is correlated with this many that follow it.
NEIGHBOURS: Final = 5
KERNELS = 256
TAPS = 9
#: A kernel spans at most half of a window, and needs two taps.
MIN_LENGTH: Final = 4
MAX_MIXED_CHANNELS = 3
#: The share of kernels that see a channel's level, such as gravity, and the range of the other kernels' thresholds.
WITH_LEVEL: Final = 0.25
THRESHOLDS: Final = (0.03, 2.0)
#: The random mixtures of the channels' levels and slopes.
MIXTURES: Final = 256
#: Other features do not show when something happened, so kernels also see this last part of a window,
#: of at least so many samples.
RECENT_PART: Final = 8
MIN_RECENT: Final = 16


def build_network(
    length: int, means: Sequence[float], deviations: Sequence[float], *, trends: float = 0, clip: bool = True
) -> Model:
    """Return the frozen network from [length, channels] to features, most of which are about as large as 1.

    `means` and `deviations` standardise each channel. Unless `trends` is 0, features of the window's end are added, and
    features of its slopes, which are multiplied by `trends`. `clip` chooses between clipping and compressing large
    readings.
    """
    window = Input((length, len(means)))
    # Keras's Normalization layer is not used, because it would raise any deviation below 1e-7 to 1e-7.
    x = (window - np.array(means, np.float32)) / np.array(deviations, np.float32)
    x = _clip(x, MAX_DEVIATIONS) if clip else _compress(x)
    level = ops.mean(x, 1, keepdims=True)
    # `level` is [batch, 1, channels], and `change` [batch, channels, length].
    change = ops.transpose(x - level, (0, 2, 1))
    parts = [level, *_compute_statistics(change), *_compute_spectra(change), *_apply_kernels(x)]
    if trends:
        parts += [x[:, -1], *(float(trends) * part for part in _compute_trends(level, change))]
        if (recent := max(length // RECENT_PART, MIN_RECENT)) <= length // 4:
            parts += _apply_kernels(x[:, -recent:])
    model = Model(window, layers.Concatenate()([layers.Flatten()(part) for part in parts]), name="motion")
    model.trainable = False
    return model


def _clip(x: Any, bound: float) -> Any:
    return ops.minimum(ops.maximum(x, -bound), bound)


def _compress(x: Any) -> Any:
    """Return standardised readings as they are up to `LINEAR_DEVIATIONS`, and on a logarithmic scale beyond."""
    above = ops.log(ops.maximum(x / LINEAR_DEVIATIONS, 1.0))
    below = ops.log(ops.maximum(x / -LINEAR_DEVIATIONS, 1.0))
    # Keras would turn a sum of sequences with one channel into a bias, which LiteRT's converter refuses.
    return _clip(x, LINEAR_DEVIATIONS) - LINEAR_DEVIATIONS * (below - above)


def _compute_statistics(change: Any) -> list[Any]:
    """Return the spread, skewness and kurtosis of centred [channels, length], and correlations between the channels."""
    variance = ops.mean(change * change, 2, keepdims=True) + 1e-4
    unit = change * ops.rsqrt(variance)
    square = unit * unit
    # The factors and offsets bring the features to a size of about 1. A Gaussian's kurtosis is 3, and log(3 + 1) is
    # about 1.4, so that feature is 0 for it.
    moments = [ops.log(variance) / 4 + 0.5, ops.mean(square * unit, 2), ops.log(ops.mean(square * square, 2) + 1) - 1.4]
    distances = range(1, min(NEIGHBOURS + 1, change.shape[1]))
    return [*moments, *(ops.mean(unit[:, apart:] * unit[:, :-apart], 2) for apart in distances)]


def _compute_trends(level: Any, change: Any) -> list[Any]:
    """Return the rise of a line fitted to each channel, and saturating random mixtures of levels and rises."""
    ramp = np.linspace(-0.5, 0.5, change.shape[2], dtype=np.float32)
    # This is the least-squares slope. The ramp spans 1, so it is the rise over the whole window.
    rise = ops.mean(change * (ramp / np.square(ramp).mean()), 2)
    lines = layers.Concatenate()([layers.Flatten()(level), rise])
    draws = np.random.RandomState(np.random.MT19937(1))
    kernel = draws.randn(lines.shape[1], MIXTURES) / np.sqrt(lines.shape[1])
    return [rise, apply_fixed(layers.Dense(MIXTURES, activation="tanh"), lines, kernel, draws.randn(MIXTURES) / 2)]


def _compute_spectra(change: Any) -> list[Any]:
    """Return the logarithm of each channel's energy in some bands, averaged over overlapping frames.

    This is Welch's method.
    """
    x = layers.Reshape((*change.shape[1:], 1))(change)
    spectra = []
    while True:
        # `x` is [batch, channels, samples, 1], so a convolution along its width transforms each channel's frames.
        # `fourier` [size, 2 * bins] has the cosines and sines under a Hann window. `bands` [2 * bins, bands] adds their
        # squares up in bands whose widths grow geometrically.
        size = min(FRAME, x.shape[2])
        bins = np.arange(1, size // 2 + 1)
        angles = 2 * np.pi * np.outer(np.arange(size), bins) / size
        fourier = np.hanning(size + 1)[:-1, None] * np.hstack([np.cos(angles), np.sin(angles)]) / size
        edges = np.unique(np.geomspace(1, len(bins) + 1, BANDS + 1).round())
        bands = np.tile((bins[:, None] >= edges[:-1]) & (bins[:, None] < edges[1:]), (2, 1))
        # The divisor is the least number of hops for which frames overlap by at least half.
        rest = x.shape[2] - size
        stride = rest // -(-2 * rest // size) if rest else 1  # so that the frames reach the window's end
        waves = apply_fixed(
            layers.Conv2D(2 * len(bins), (1, size), (1, stride), use_bias=False), x, fourier[None, :, None]
        )
        power = ops.mean(waves * waves, 2, keepdims=True)  # without the axis, the converter to ONNX confuses the others
        energy = apply_fixed(layers.Dense(len(edges) - 1, use_bias=False), power, bands)
        spectra.append(ops.log(energy + 1e-5) / 4 + 2)
        if x.shape[2] < 2 * FRAME:
            return spectra
        x = layers.AveragePooling2D((1, POOL))(x)


def _apply_kernels(x: Any) -> list[Any]:
    """Return for each of some random dilated kernels the share of the samples at which it exceeds its threshold.

    The shares are scaled, and centred on about 0.
    """
    _, length, channels = x.shape
    shares = []
    draws = np.random.RandomState(np.random.MT19937(0))  # unlike a Generator, the same in every version of NumPy
    taps = min(TAPS, length // 2)
    dilations = np.unique(np.geomspace(1, max(1, length // (2 * (taps - 1))), 4).round()).astype(int).tolist()
    count = KERNELS // len(dilations)
    low, high = np.log(THRESHOLDS)
    for dilation in dilations:
        # Each kernel reads a random choice of one to `MAX_MIXED_CHANNELS` channels. `kernel` is [taps, channels,
        # count], with the norm 1. Without `has_level`, its taps add up to 0, so it ignores a channel's constant level.
        is_used = draws.rand(channels, count).argsort(0) <= draws.randint(min(channels, MAX_MIXED_CHANNELS), size=count)
        kernel = draws.randn(taps, channels, count)
        has_level = draws.rand(count) < WITH_LEVEL
        kernel = np.where(has_level, kernel, kernel - kernel.mean(0)) * is_used
        kernel /= np.sqrt(np.square(kernel).sum((0, 1)))
        threshold = np.where(has_level, draws.randn(count), np.exp(draws.uniform(low, high, count)))
        slope = 2 / np.where(has_level, 1, threshold)  # a ramp in place of a step, so that rounding flips nothing
        above = apply_fixed(
            layers.Conv1D(count, taps, dilation_rate=dilation), x, kernel * slope, 0.5 - threshold * slope
        )
        shares.append(2 * layers.GlobalAveragePooling1D()(layers.ReLU(max_value=1.0)(above)) - 0.5)
    return shares


def apply_fixed(layer: Any, x: Any, *weights: Array) -> Any:
    """Call a new layer, and give it these weights."""
    output = layer(x)
    layer.set_weights([one.astype(np.float32) for one in weights])
    return output
