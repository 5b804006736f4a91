"""The model of a forecast: fixed features of a window, and one layer that `Linear` solves (ADR 81).

Every channel is measured from its last value, in units of its usual change in the window. So no scale comes from other data.
"""

from itertools import pairwise
from typing import Any, Final

import numpy as np
from keras import Input, Model, layers, ops

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import SECONDS
from edgetrain.federated.learners.linear.relative import MAX_CHANGE, compress_change, compute_forecast
from edgetrain.inputs.logs.spec import WEEK, Windows
from edgetrain.tasks.pretrained.motion import apply_fixed

#: The latest samples that are features one by one, in a window with whole days or weeks, and in any other.
RECENT: Final = 12
RECENT_WITHOUT_SEASONS: Final = 200
#: The earlier days or weeks whose samples at the same time are features.
MAX_SEASONS: Final = 8
#: The share of a channel's mean deviation in its usual change, which would be zero for an exactly periodic one.
DEVIATION_SHARE: Final = 0.02
#: Features that are not compressed are clipped at this many usual changes.
MAX_PLAIN: Final = 9.0
MIN_DIVISOR: Final = 1e-20
#: By this factor, any negative reading in a window moves the bound at zero out of reach.
UNBOUNDED: Final = 1e9
#: The days that differ most from the day before: Monday, Saturday and Sunday.
SPECIAL_DAYS: Final = [0, 5, 6]


def build_network(settings: Windows, *, non_negative: bool) -> Model:
    """Return the model from a window to the first channel's later reading. Untrained, it repeats the last one."""
    window = Input(settings.shape)
    channels = window[:, :, : len(settings.channels)]
    last = channels[:, -1:]
    usual_change = _measure_usual_change(channels - last, min(settings.ahead, settings.length // 2))
    relative = (channels - last) / ops.maximum(usual_change, MIN_DIVISOR)

    filters = _Filters(settings)
    series = layers.Flatten()(relative[:, :, :1])
    lags = _apply_filters(series, filters.list_lags())
    main = compress_change(_apply_filters(series, filters.list_main()), ops)
    main = ops.concatenate([main, compress_change(ops.min(series, 1, keepdims=True), ops)], 1)
    parts = [compress_change(lags, ops), ops.minimum(ops.maximum(lags, -MAX_PLAIN), MAX_PLAIN), main, ops.abs(main)]
    if len(settings.channels) > 1:
        parts.append(compress_change(_filter_channels(relative[:, :, 1:], filters.list_for_others()), ops))
    if settings.has_calendar:
        parts += _apply_calendar(layers.Flatten()(window[:, -1:, -1:]), main, settings.ahead / settings.rate)

    features = layers.Concatenate()([layers.Flatten()(part) for part in parts])
    output = layers.Dense(1, kernel_initializer="zeros", name="change")(features)
    lowest = last - MAX_CHANGE * usual_change
    if non_negative:
        lowest = ops.maximum(lowest, UNBOUNDED * ops.minimum(ops.min(channels, 1, keepdims=True), 0.0))
    forecast = compute_forecast(output, usual_change[:, 0, :1], last[:, 0, :1], lowest[:, 0, :1], ops)
    return Model(window, forecast, name="forecast")


def _measure_usual_change(channels: Any, distance: int) -> Any:
    """Return the mean change of [length, channels] between samples that are a distance apart."""
    change = ops.mean(ops.abs(channels[:, distance:] - channels[:, :-distance]), 1, keepdims=True)
    deviation = ops.mean(ops.abs(channels - ops.mean(channels, 1, keepdims=True)), 1, keepdims=True)
    return change + DEVIATION_SHARE * deviation


def _apply_filters(x: Any, filters: list[Array]) -> Any:
    """Return the weighted sum of the last axis for each filter."""
    return apply_fixed(layers.Dense(len(filters), use_bias=False, trainable=False), x, np.stack(filters, 1))


def _filter_channels(x: Any, filters: list[Array]) -> Any:
    """Apply the filters to each of [length, channels]. LiteRT's converter fails on a Dense layer behind a transposition."""
    layer = layers.Conv2D(len(filters), (x.shape[1], 1), use_bias=False, trainable=False)
    return apply_fixed(layer, layers.Reshape((*x.shape[1:], 1))(x), np.stack(filters, 1)[:, None, None])


class _Filters:
    """Weights for the samples of a window. A lag counts back from its last sample, and a season is a day or else a week."""

    def __init__(self, settings: Windows) -> None:
        self._length = settings.length
        self._ahead = settings.ahead
        self._season = settings.count_samples(SECONDS["d"]) or settings.count_samples(WEEK)
        #: The lags of the time that is forecast in earlier seasons, and those of them whose whole horizon is in the window.
        self._same_times: list[int] = []
        if self._season:
            self._same_times = [*range(-self._ahead % self._season, self._length, self._season)][:MAX_SEASONS]
        self._whole = [lag for lag in self._same_times if lag + self._ahead + 1 < self._length]

    def _average(self, *lags: int) -> Array:
        """Return the filter for the mean of those lags that are in the window."""
        inside = [lag for lag in lags if 0 <= lag < self._length]
        weights = np.zeros(self._length)
        weights[inside] = 1 / max(len(inside), 1)
        return weights[::-1]

    def _average_blocks(self, count: int) -> list[Array]:
        """Return the filters for the means of about so many blocks, which grow with their age."""
        edges = np.unique(np.geomspace(1, self._length, count + 1).round()).astype(int)
        return [self._average(*range(begin, end)) for begin, end in pairwise(edges)]

    def list_lags(self) -> list[Array]:
        """Return the filters for recent samples, for those around the same times of earlier seasons, and for the changes there."""
        lags = {*range(1, 1 + (RECENT if self._same_times else RECENT_WITHOUT_SEASONS))}
        for lag in self._same_times:
            lags.update(range(lag - 1, lag + 3), (lag + self._ahead, lag + self._ahead + 1))
        single = [self._average(lag) for lag in sorted(lags) if 0 < lag < self._length]
        changes = [self._average(lag) - self._average(lag + self._ahead) for lag in self._whole]
        blocks = [one for one in self._average_blocks(8) if one.max() < 1]
        return [*single, *changes, *blocks]

    def list_main(self) -> list[Array]:
        """Return the few filters whose effect may depend on their sign, the hour and the weekday."""
        average = self._average
        main = [average(1), average(2), average(4), average(2) - 3 * average(1), average(*range(self._length))]
        if self._season:
            main += [average(self._season), average(*range(self._season))]
            main += [average(self._same_times[0]), average(self._same_times[-1]), average(*self._same_times)]
        for lags in (self._whole[:1], self._whole) if self._whole else ():
            origin = average(*(lag + self._ahead for lag in lags))
            change = average(*lags) - origin
            step = origin - average(*(lag + self._ahead + 1 for lag in lags))
            main += [change, step, change - step - average(1)]
        return main

    def list_for_others(self) -> list[Array]:
        """Return the filters for each further channel."""
        lags = {1, 2, *self._same_times[:1], *(lag + self._ahead for lag in self._whole[:1])} - {0}
        return [*map(self._average, sorted(lags)), *(one for one in self._average_blocks(6) if one.max() < 1)]


def _apply_calendar(week_hour: Any, main: Any, ahead: float) -> list[Any]:
    """Return the hour and the weekday of the time that is `ahead` seconds later, and their products with the main features."""
    knots = np.arange(7 * 24 + 1, dtype=np.float32)
    shares = ops.maximum(1.0 - ops.abs(week_hour - knots), 0.0)
    days, hours = np.divmod((knots + ahead / SECONDS["h"]).round().astype(int), 24)
    weekdays = np.eye(7)[days % 7].T
    waves = [wave(2 * np.pi * hours / period) for period in (24, 12) for wave in (np.sin, np.cos)]
    alone = _apply_filters(shares, [*np.eye(24)[hours].T, *weekdays, *(day * one for day in weekdays for one in waves)])
    factors = _apply_filters(shares, [*waves, *weekdays[SPECIAL_DAYS]])
    return [alone, ops.expand_dims(main, 2) * ops.expand_dims(factors, 1)]
