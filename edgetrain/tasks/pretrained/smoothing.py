"""Forecast weeks, months or years by exponential smoothing within one window (ADR 81).

Such logs are too short to learn a season and a trend from many features. So the forecast is computed by fixed rules,
and the model's trained layer only corrects it from a few features.

The window is scaled to its range and moved above zero, and the season's factors are divided out. The forecast is the
smoothed level, carried forward by a part of the slope, times the factor of the target time. It is then mixed with the
reading a year before. A *filter* here is a vector of weights for the window's samples.

`forecast.py` calls `smooth_series` while it builds a Keras model. So the values of type `Any` are Keras tensors, with
the number of windows n as their first axis. The filters are NumPy arrays, computed once by `_weigh_level`,
`_weigh_slope`, `_weigh_trend` and `_weigh_season`. They become the frozen weights of dense layers.

A *window* has `length` samples of a series, the oldest first. Its *range* is its highest reading minus its lowest. The
*level* is a weighted mean that prefers recent samples, and the *slope* is the change in one step. The *trend* is the
mean of the year around a sample. The *season* is the pattern that repeats each year, and its *factor* is the ratio of a
reading to the trend.
"""

from typing import Any, Final, NamedTuple

import numpy as np
from keras import layers, ops

from edgetrain.common.array_types import Array
from edgetrain.federated.learners.linear.relative import compress_change
from edgetrain.tasks.pretrained.motion import apply_fixed

# Takes the place of a divisor of zero, which a constant window would give.
MIN_DIVISOR: Final = 1e-20
#: The share of its weight that a sample keeps with each step of its age:
#: in the level, and in a quicker and a slower one.
LEVEL_DECAY: Final = 0.5
OTHER_LEVEL_DECAYS: Final = (0.0, 0.85)
#: The same for the slope and for a quicker one, and with each year for the season.
SLOPE_DECAY: Final = 0.9
QUICK_SLOPE_DECAY: Final = 0.5
SEASON_DECAY: Final = 0.8
#: The share of the slope that the forecast continues. The layer learns how much more of it holds.
DAMPING: Final = 0.5
#: The season is multiplicative if the lowest reading is above `POSITIVE` times the window's range. It is additive if
#: that reading is below `POSITIVE - TRANSITION` times the range, and in between it is a mixture.
POSITIVE: Final = 0.03
TRANSITION: Final = 0.01
#: For an additive season, the series is moved this many ranges above zero. There, a factor acts almost as a sum does.
FAR: Final = 10.0
# The smallest factor of a season. Readings are divided by the factors, so these must stay above zero.
MIN_FACTOR: Final = 0.05
#: The least usual change as a share of the range, because a series may repeat exactly.
MIN_CHANGE: Final = 1e-3


class Smoothed(NamedTuple):
    """The result of `smooth_series`.

    Attributes:
        forecast: [n, 1], in the series' own unit.
        usual_change: [n, 1], by how much the series usually changes over the forecast's distance, apart from its
            season.
        features: [n, features], the inputs of the trained layer, in units of `usual_change`, with large values
            compressed.
    """

    forecast: Any
    usual_change: Any
    features: Any


def apply_filters(x: Any, filters: list[Array]) -> Any:
    """Return the weighted sum of the last axis for each filter: [n, length] becomes [n, len(filters)]."""
    return apply_fixed(layers.Dense(len(filters), use_bias=False, trainable=False), x, np.stack(filters, 1))


def smooth_series(series: Any, ahead: int, year: int) -> Smoothed:
    """Return the forecast for series [n, length], `ahead` samples after their last one.

    `year` is the samples of a year, or 0 if none fits into a window. The features are the differences between this
    forecast and other plausible ones, such as that of a quicker level, so the layer can learn to move towards them.
    """
    length = series.shape[1]
    last = series[:, -1:]
    lowest = ops.min(series, 1, keepdims=True)
    extent = ops.max(series, 1, keepdims=True) - lowest
    divisor = ops.maximum(extent, MIN_DIVISOR)
    floor = _choose_floor(lowest, divisor)
    # [n, length], in units of the window's range, from `floor` to `floor + 1`. A factor needs readings above zero.
    positive = (series - lowest) / divisor + floor

    # A season can be told from noise only if each time of the year occurs at least twice.
    has_season = 0 < 2 * year <= length
    # The index of the latest sample at the same time of the year as the forecast.
    year_before = length - 1 - (-ahead % year if year else 0)
    adjusted = positive
    factor: Any = 1.0
    if has_season:
        factors, residuals = _measure_season(positive, floor, year)
        adjusted = positive / factors
        factor = factors[:, year_before : year_before + 1]

    # Filters are linear, so the difference of two filters gives the difference of their forecasts.
    slope = _weigh_slope(length, SLOPE_DECAY)
    level_filter = _weigh_level(length, LEVEL_DECAY, slope, ahead)
    level = apply_filters(adjusted, [level_filter])
    others = [_weigh_level(length, decay, slope, ahead) - level_filter for decay in OTHER_LEVEL_DECAYS]
    # These two features are the change that the whole slope would bring, and how a quicker slope differs from it.
    slopes = [ahead * slope, ahead * (_weigh_slope(length, QUICK_SLOPE_DECAY) - slope)]
    differences = [apply_filters(adjusted, [*others, *slopes]) * factor]
    forecast = level * factor
    if year:
        to_year_before = positive[:, year_before : year_before + 1] - forecast
        differences.append(to_year_before)
    if has_season:
        # What the forecast would gain without the season, and with the part of `year_before` that the season misses.
        differences += [level * (1.0 - factor), level * residuals[:, year_before : year_before + 1]]
        forecast = forecast + _weigh_year_before(positive, factors, ahead, year) * to_year_before

    # The usual change is the mean change over the forecast's distance, relative to the window's mean, and scaled to the
    # level and season of the forecast. The distance is limited so that half of the window gives pairs.
    distance = min(ahead, length // 2)
    change = ops.mean(ops.abs(adjusted[:, distance:] - adjusted[:, :-distance]), 1, keepdims=True)
    usual_change = change / ops.mean(adjusted, 1, keepdims=True) * ops.maximum(level, floor) * factor + MIN_CHANGE
    # Multiplying by `extent` returns to the series' own unit. `compress_change` takes about the root of large values.
    return Smoothed(
        last + (forecast - positive[:, -1:]) * extent,
        usual_change * extent,
        compress_change(ops.concatenate(differences, 1) / usual_change, ops),
    )


def _choose_floor(lowest: Any, extent: Any) -> Any:
    """Return how many ranges above zero a window's lowest reading is placed.

    `lowest`, the window's range `extent` and the result are [n, 1]. The reading keeps its real distance from zero, up
    to `FAR`. If it is near zero or below, it moves to `FAR`, which makes the season almost additive.
    """
    actual = ops.minimum(ops.maximum(lowest, 0.0), FAR * extent) / extent
    # Rises from 0 to 1 over `TRANSITION`, so the forecast does not jump when a reading crosses the threshold.
    is_additive = ops.minimum(ops.maximum((POSITIVE - actual) / TRANSITION, 0.0), 1.0)
    return actual + is_additive * (FAR - actual)


def _measure_season(positive: Any, floor: Any, year: int) -> tuple[Any, Any]:
    """Return the season's factor at each sample, and the share of the trend that it leaves unexplained there.

    Both are [n, length], as `positive` is. Factors that noise could explain shrink towards 1.
    """
    length = positive.shape[1]
    trend = ops.maximum(apply_filters(positive, [*_weigh_trend(length, year)]), floor)
    shares = positive / trend - 1.0
    season = apply_filters(shares, [*_weigh_season(length, year)])
    residuals = shares - season
    # The season is a mean over k = length / year years. The variance of such a mean is about the residuals' mean square
    # divided by k - 1. `trust` [n, 1] is the share of the season's mean square that exceeds it.
    noise = _measure_mean_square(residuals) / (length / year - 1)
    signal = ops.maximum(_measure_mean_square(season), MIN_DIVISOR)
    trust = ops.maximum(signal - noise, 0.0) / signal
    return ops.maximum(1.0 + trust * season, MIN_FACTOR), residuals


def _weigh_year_before(positive: Any, factors: Any, ahead: int, year: int) -> Any:
    """Return the share [n, 1] that the reading a year before gets in the forecast. Smoothing gets the rest.

    Both methods are tried on the window's last year, and each is weighted by the inverse of its mean squared error.
    """
    length = positive.shape[1]
    distance = min(ahead, length - year)
    # One filter for each sample of the last year: the level that was known `distance` samples before it.
    filters = np.zeros((year, length))
    for row, known in enumerate(range(length - year - distance + 1, length - distance + 1)):
        weights = _decay(known, LEVEL_DECAY)
        filters[row, :known] = weights / weights.sum()
    recent = positive[:, -year:]
    smoothed = apply_filters(positive / factors, [*filters]) * factors[:, -year:]
    # The factors were fitted to these readings, and so flatter smoothing.
    # The correction is (n + p) / (n - p), for p factors fitted to n readings (Akaike's final prediction error).
    flattery = (length + year) / (length - year)
    of_smoothing = flattery * _measure_mean_square(recent - smoothed)
    of_year_before = _measure_mean_square(recent - positive[:, -2 * year : -year])
    return of_smoothing / ops.maximum(of_smoothing + of_year_before, MIN_DIVISOR)


def _measure_mean_square(x: Any) -> Any:
    """Return the mean square of each window: [n, length] becomes [n, 1]."""
    return ops.mean(x * x, 1, keepdims=True)


def _weigh_trend(length: int, year: int) -> Array:
    """Return a filter for the trend at each sample: the mean of the year around it.

    At both ends of the window, the trend is continued in a straight line.
    """
    half = year // 2
    mean = np.ones(2 * half + 1) / year
    # With an even `year`, the two ends are the same time of the year, so each counts half.
    if year % 2 == 0:
        mean[[0, -1]] /= 2
    filters = np.zeros((length, length))
    first = half
    last = length - 1 - half
    for at in range(first, last + 1):
        filters[at, at - half : at + half + 1] = mean
    # Samples nearer than `half` to an end have no year around them. Their line has the slope of the nearest `reach`
    # steps of the trend.
    reach = min(year, last - first)
    for distance in range(1, half + 1):
        filters[first - distance] = filters[first] + distance / reach * (filters[first] - filters[first + reach])
        filters[last + distance] = filters[last] + distance / reach * (filters[last] - filters[last - reach])
    return filters


def _weigh_season(length: int, year: int) -> Array:
    """Return a filter for each sample: the mean at its time of the year, minus the mean of all times."""
    samples = np.arange(length)
    # [year, length]: each row selects the samples at one time of the year, and weighs each by `SEASON_DECAY` to the
    # power of its age in whole years. The result [length, length] repeats that row for each of these samples.
    weights = (samples % year == np.arange(year)[:, None]) * _decay(length, SEASON_DECAY)[-1 - (samples[::-1] // year)]
    weights /= weights.sum(1, keepdims=True)
    return np.asarray((weights - weights.mean(0))[samples % year])


def _weigh_level(length: int, decay: float, slope: Array, ahead: int) -> Array:
    """Return the filter for a weighted mean, which a share of the slope carries to the time that is forecast.

    `slope` is a filter from `_weigh_slope`. With a `decay` of 0, the mean is the last sample.
    """
    weights = _decay(length, decay)
    weights /= weights.sum()
    # A weighted mean describes the series `age` samples ago, so the slope has to cover that time, too.
    age = (weights * np.arange(length)[::-1]).sum()
    return np.asarray(weights + DAMPING * (age + ahead) * slope)


def _weigh_slope(length: int, decay: float) -> Array:
    """Return the filter for the slope of a weighted regression on time."""
    weights = _decay(length, decay)
    times = np.arange(length) - (weights * np.arange(length)).sum() / weights.sum()
    return np.asarray(weights * times / (weights * times * times).sum())


def _decay(length: int, share: float) -> Array:
    """Return `length` weights that end with 1, and of which each is `share` times the next.

    They are computed as products, because powers may differ in their last bits between processors.
    """
    return np.cumprod([1.0, *[share] * (length - 1)])[::-1].copy()
