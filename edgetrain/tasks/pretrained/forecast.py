"""The model of a forecast: fixed features of a window, and one layer that `Linear` solves (ADR 81).

Every channel is measured from its last value, in units of its usual change in the window, so no scale comes from other
data. Most features are *filters*: fixed weighted sums of the window's samples, such as the reading at the same time a
day before. The layer predicts the change since the last reading in the same unit. For steps of a week or more, it
corrects the forecast of `smoothing` instead.

`backbones.forecast` calls `build_network`. Only the last layer is learned: `Linear` fits it by ridge regression from
the clients' sums. All else is fixed arithmetic, written with Keras so that it is compiled into the model.

A *window* has `length` evenly spaced samples of each *channel*, and channel 0 is forecast `ahead` samples after the
window's last one. That distance is the *horizon*. A channel's *usual change* is about its mean absolute change over the
horizon. With `is_total`, channel 0 is a *running total*, such as a meter's, and the model forecasts its rise. Shapes in
the helpers' docstrings leave out the batch.
"""

from itertools import pairwise
from typing import Any, Final

import numpy as np
from keras import Input, Model, layers, ops

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import SECONDS, WEEK
from edgetrain.federated.learners.linear.relative import MAX_CHANGE, compress_change, compute_forecast
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.steps import MONTHS_IN_YEAR
from edgetrain.tasks.pretrained.motion import apply_fixed
from edgetrain.tasks.pretrained.smoothing import MIN_DIVISOR, apply_filters, smooth_series

#: How many of the latest samples are features one by one: if a day or a week fits into the window, and otherwise.
RECENT: Final = 12
RECENT_WITHOUT_SEASONS: Final = 200
#: The most earlier days or weeks whose samples at the time of the forecast are features.
MAX_SEASONS: Final = 8
#: This fraction of a channel's mean absolute deviation is added to its usual change, which could otherwise be zero for
#: an exactly periodic channel.
DEVIATION_SHARE: Final = 0.02
#: Features that are not compressed are clipped at this many usual changes.
MAX_PLAIN: Final = 9.0
#: With `non_negative`, a forecast is at least this factor times the window's lowest reading, if that is negative, and
#: otherwise at least 0. So any negative reading in effect removes the bound.
UNBOUNDED: Final = 1e9
#: The days that differ most from the day before: Monday, Saturday and Sunday.
SPECIAL_DAYS: Final = [0, 5, 6]
#: The number of samples on each side of the same time a year before that are averaged with it.
AROUND_YEAR: Final = 3
#: `_mark_falls` gives a full 1 for a fall of at least this size. It is tiny, so that any real fall counts.
MIN_FALL: Final = 2.0**-40
#: The size of the month's waves. The penalty of `Linear` then trusts them less than the other features.
MONTH_WEIGHT: Final = 0.3
#: The most means of recent samples from which intermittent readings are forecast.
MEANS: Final = 6


def build_network(settings: Windows, *, non_negative: bool) -> Model:
    """Return the model from a window to the first channel's later reading.

    Untrained, it repeats the last reading, or the last rise of a running total.
    In steps of a week or more, it smooths these. With `non_negative`, a window without a negative reading gets no
    negative forecast.
    """
    # The window is [batch, length, channels], perhaps with the calendar as a further, last channel. The readings are
    # made relative, the features are collected in `parts`, and the layer's output is turned back into a reading.
    window = Input(settings.shape)
    channels = window[:, :, : len(settings.channels)]
    if settings.is_total:
        rises = _measure_rises(channels[:, :, :1], settings.ahead)
        channels = ops.concatenate([rises, channels[:, :, 1:]], 2) if len(settings.channels) > 1 else rises
    # `last` and `usual_change` are [batch, 1, channels]. `relative` has the shape of `channels`.
    last = channels[:, -1:]
    usual_change = _measure_usual_change(channels - last, min(settings.ahead, settings.length // 2))
    relative = (channels - last) / ops.maximum(usual_change, MIN_DIVISOR)

    filters = _Filters(settings)
    # `main` are the features that `_apply_calendar` also multiplies by the time of day and the weekday. In steps of a
    # week or more, the smoothed forecast takes the place of the last reading.
    if settings.calendar.has_long_steps:
        smoothed = smooth_series(layers.Flatten()(channels[:, :, :1]), settings.ahead, settings.count_year())
        last = ops.expand_dims(smoothed.forecast, 1)
        usual_change = ops.expand_dims(smoothed.usual_change, 1)
        main = smoothed.features
        parts = [main]
    else:
        parts, main = _apply_lags(layers.Flatten()(relative[:, :, :1]), filters)
    if len(settings.channels) > 1:
        parts.append(compress_change(_filter_channels(relative[:, :, 1:], filters.list_for_others()), ops))
    if settings.has_calendar:
        # This is the calendar at the last sample: the hours since Monday began, or in steps of months the month.
        season = layers.Flatten()(window[:, -1:, -1:])
        parts += [_apply_month(season)] if settings.steps == "months" else _apply_calendar(season, main, settings)

    features = layers.Concatenate()([layers.Flatten()(part) for part in parts]) if len(parts) > 1 else main
    output = layers.Dense(1, kernel_initializer="zeros", name="change")(features)
    if settings.is_total:
        # `lowest` bounds the forecast from below. Here it is the last total, to which the forecast rise is added.
        lowest = window[:, -1:, :1]
        last = last + lowest
    else:
        lowest = last - MAX_CHANGE * usual_change
        if non_negative:
            lowest = ops.maximum(lowest, UNBOUNDED * ops.minimum(ops.min(channels, 1, keepdims=True), 0.0))
    # This undoes the compression of the output, multiplies it by the usual change, adds `last`, and applies `lowest`.
    forecast = compute_forecast(output, usual_change[:, 0, :1], last[:, 0, :1], lowest[:, 0, :1], ops)
    return Model(window, forecast, name="forecast")


def build_network_of_means(settings: Windows) -> Model:
    """Return the model for intermittent readings, whose layer forecasts their mean.

    The compressed change of `build_network` aims at about the median, which is 0 here. So this layer answers in the
    readings' own unit. All its features grow with the readings, so series of any level still learn together.
    """
    window = Input(settings.shape)
    series = layers.Flatten()(window[:, :, :1])
    filters = _Filters(settings)
    level = ops.mean(series, 1, keepdims=True)
    # Each of these features raises or lowers the forecast by a share of the window's level.
    effects = []
    if len(settings.channels) > 1:
        others = window[:, :, 1 : len(settings.channels)]
        others = others - ops.mean(others, 1, keepdims=True)
        relative = others / ops.maximum(ops.mean(ops.abs(others), 1, keepdims=True), MIN_DIVISOR)
        effects += [relative[:, -1:], _filter_channels(relative, filters.list_for_others())]
    if settings.has_calendar:
        season = layers.Flatten()(window[:, -1:, -1:])
        effects.append(
            _apply_month(season) if settings.steps == "months" else _apply_calendar(season, level, settings)[0]
        )
    parts = [apply_filters(series, filters.list_means()), *(layers.Flatten()(one) * level for one in effects)]
    features = layers.Concatenate()(parts) if effects else parts[0]
    return Model(window, layers.Dense(1, kernel_initializer="zeros", name="expected")(features), name="forecast")


def _apply_lags(series: Any, filters: "_Filters") -> tuple[list[Any], Any]:
    """Return the groups of features of the channel that is forecast, and its main features, each [batch, n]."""
    # `series` is [batch, length], and each filter gives one number. `compress_change` takes about the signed root of
    # large numbers. The magnitudes of the main features let a linear layer treat rises and falls differently.
    lags = apply_filters(series, filters.list_lags())
    main = compress_change(apply_filters(series, filters.list_main()), ops)
    main = ops.concatenate([main, compress_change(ops.min(series, 1, keepdims=True), ops)], 1)
    parts = [compress_change(lags, ops), ops.minimum(ops.maximum(lags, -MAX_PLAIN), MAX_PLAIN), main, ops.abs(main)]
    return parts, main


def _measure_rises(total: Any, ahead: int) -> Any:
    """Return for each sample of a running total [length, 1] how much it has risen over the horizon before it.

    A *step* is the difference between two neighbouring samples. The step of a reset is unknown, and is replaced by the
    one before it. So is the step back up from a single reading that was too low.
    """
    # The flags below are floats, 0 or 1, so a product means "and", and a maximum "or".
    steps = total[:, 1:] - total[:, :-1]
    falls = _mark_falls(steps)
    # A step recovers if it follows a fall, and returns at least to the level before it.
    recovers = _delay(falls) * (1.0 - _mark_falls(steps + _delay(steps)))
    is_unknown = ops.maximum(falls, recovers)
    known = steps * (1.0 - is_unknown)
    # Filling twice covers two unknown steps in a row: a fall and its recovery.
    once = known + is_unknown * _delay(known)
    filled = known + is_unknown * _delay(once)

    length = total.shape[1]
    # A rise is the sum of `span` steps, scaled up if the horizon is longer than half of the window.
    span = min(ahead, length // 2)
    layer = layers.Conv2D(1, (span, 1), use_bias=False, trainable=False)
    sums = apply_fixed(layer, layers.Reshape((length - 1, 1, 1))(filled), np.full((span, 1, 1, 1), ahead / span))
    sums = layers.Reshape((length - span, 1))(sums)
    # The first `span` samples have no such sum, and repeat the first one. Adding zeros broadcasts it to that length.
    return ops.concatenate([sums[:, :1] + 0.0 * total[:, :span], sums], 1)


def _mark_falls(steps: Any) -> Any:
    """Return 1 for each negative step, and 0 for the others."""
    return ops.minimum(ops.maximum(-steps, 0.0), MIN_FALL) / MIN_FALL


def _delay(samples: Any) -> Any:
    """Shift samples [length, 1] by one: each gets the value before it, and the first gets 0."""
    return ops.concatenate([0.0 * samples[:, :1], samples[:, :-1]], 1)


def _measure_usual_change(channels: Any, distance: int) -> Any:
    """Return the usual change [1, channels] of samples [length, channels].

    It is the mean absolute difference between samples that are `distance` apart, plus a little of their deviation.
    """
    change = ops.mean(ops.abs(channels[:, distance:] - channels[:, :-distance]), 1, keepdims=True)
    deviation = ops.mean(ops.abs(channels - ops.mean(channels, 1, keepdims=True)), 1, keepdims=True)
    return change + DEVIATION_SHARE * deviation


def _filter_channels(x: Any, filters: list[Array]) -> Any:
    """Apply each filter to each channel: [length, channels] becomes [1, channels, filters].

    It uses a convolution, because LiteRT's converter fails on a Dense layer behind a transposition.
    """
    layer = layers.Conv2D(len(filters), (x.shape[1], 1), use_bias=False, trainable=False)
    return apply_fixed(layer, layers.Reshape((*x.shape[1:], 1))(x), np.stack(filters, 1)[:, None, None])


class _Filters:
    """Makes filters, which have a weight for each sample of a window.

    A *lag* counts samples back from the window's last one. A *season* is a day, or else a week.
    """

    def __init__(self, settings: Windows) -> None:
        self._length = settings.length
        self._ahead = settings.ahead
        #: The samples in a year and in a season, or 0 if that does not fit into the window. Version 1 of the settings
        #: has no features for the year.
        self._year = settings.count_year() if settings.version > 1 else 0
        self._season = settings.count_samples(SECONDS["d"]) or settings.count_samples(WEEK)
        #: The lags at which earlier seasons were at the time that is forecast, the latest first.
        self._same_times: list[int] = []
        if self._season:
            # The forecast time has the lag -ahead, so the same time in earlier seasons has the lags -ahead + k *
            # season.
            self._same_times = [*range(-self._ahead % self._season, self._length, self._season)][:MAX_SEASONS]
        #: Those of them for which the window also has the whole horizon before, and one more sample.
        self._whole = [lag for lag in self._same_times if lag + self._ahead + 1 < self._length]

    def _average(self, *lags: int) -> Array:
        """Return the filter for the mean of those lags that are in the window."""
        inside = [lag for lag in lags if 0 <= lag < self._length]
        weights = np.zeros(self._length)
        weights[inside] = 1 / max(len(inside), 1)
        # Lag 0 is the window's last sample.
        return weights[::-1]

    def _average_blocks(self, count: int) -> list[Array]:
        """Return the filters for the means of at most `count` consecutive blocks of lags. Older blocks are longer."""
        edges = np.unique(np.geomspace(1, self._length, count + 1).round()).astype(int)
        return [self._average(*range(begin, end)) for begin, end in pairwise(edges)]

    def list_lags(self) -> list[Array]:
        """Return the filters for recent samples, for the same times of earlier seasons, and for the changes there."""
        lags = {*range(1, 1 + (RECENT if self._same_times else RECENT_WITHOUT_SEASONS))}
        # Each earlier season adds the samples around the forecast time, and the two that correspond to the window's
        # end.
        for lag in self._same_times:
            lags.update(range(lag - 1, lag + 3), (lag + self._ahead, lag + self._ahead + 1))
        single = [self._average(lag) for lag in sorted(lags) if 0 < lag < self._length]
        changes = [self._average(lag) - self._average(lag + self._ahead) for lag in self._whole]
        # A block of a single sample has the weight 1, and is left out.
        blocks = [one for one in self._average_blocks(8) if one.max() < 1]
        return [*single, *changes, *blocks]

    def list_main(self) -> list[Array]:
        """Return the few filters whose effect may depend on their sign, the hour and the weekday."""
        average = self._average
        # The series is relative to its last sample, so lag 0 is always 0, and `average(1)` is minus the last step.
        main = [average(1), average(2), average(4), average(2) - 3 * average(1), average(*range(self._length))]
        if self._season:
            main += [average(self._season), average(*range(self._season))]
            main += [average(self._same_times[0]), average(self._same_times[-1]), average(*self._same_times)]
        # For the latest earlier season, and for the mean of all: `origin` is the time that corresponds to the last
        # sample, `change` what followed over the horizon, and `step` the step that led to the origin.
        for lags in (self._whole[:1], self._whole) if self._whole else ():
            origin = average(*(lag + self._ahead for lag in lags))
            change = average(*lags) - origin
            step = origin - average(*(lag + self._ahead + 1 for lag in lags))
            # The third is that change, corrected by how much the latest step exceeds the step of that season.
            main += [change, step, change - step - average(1)]
        if self._year:
            # The forecast time a year before: its sample, the mean around it, and that mean's rise from the samples
            # that correspond to the window's end.
            lag = -self._ahead % self._year
            around = average(*range(lag - AROUND_YEAR, lag + AROUND_YEAR + 1))
            origin = average(*range(lag + self._ahead, lag + self._ahead + 2 * AROUND_YEAR + 1))
            main += [average(lag), around, around - origin]
        return main

    def list_means(self) -> list[Array]:
        """Return the filters for the means of ever more recent samples, and of earlier seasons at the same time."""
        lengths = np.unique(np.geomspace(1, self._length, MEANS).round()).astype(int)
        means = [self._average(*range(length)) for length in lengths]
        if self._same_times:
            means.append(self._average(*self._same_times))
        if self._year:
            lag = -self._ahead % self._year
            means += [self._average(lag), self._average(*range(lag - AROUND_YEAR, lag + AROUND_YEAR + 1))]
        return means

    def list_for_others(self) -> list[Array]:
        """Return the filters that are applied to each channel other than the one that is forecast."""
        lags = {1, 2, *self._same_times[:1], *(lag + self._ahead for lag in self._whole[:1])} - {0}
        return [*map(self._average, sorted(lags)), *(one for one in self._average_blocks(6) if one.max() < 1)]


def _apply_calendar(week_hour: Any, main: Any, settings: Windows) -> list[Any]:
    """Return the hour and the weekday of the time that is forecast, and their products with the main features.

    `week_hour` [1] is the hours from the beginning of Monday to the window's last sample.
    """
    knots = np.arange(7 * 24 + 1, dtype=np.float32)
    # Each knot is an hour of the week. The two next to the window's time share a weight of 1.
    shares = ops.maximum(1.0 - ops.abs(week_hour - knots), 0.0)
    # This is the horizon in seconds. `days` and `hours` are those of the forecast time, for each knot.
    ahead = settings.ahead / settings.rate
    days, hours = np.divmod((knots + ahead / SECONDS["h"]).round().astype(int), 24)
    # A step then leads to the next working day, so the weekday does not follow from the hours.
    if settings.working_days:
        days = np.array([settings.calendar.shift_weekday(int(knot) // 24 % 7, settings.ahead) for knot in knots])
    weekdays = np.eye(7)[days % 7].T
    waves = [wave(2 * np.pi * hours / period) for period in (24, 12) for wave in (np.sin, np.cos)]
    # Each filter is a table with a value for each knot, which `shares` interpolates: the hour and the weekday as
    # one-hot features, and daily waves for each weekday.
    alone = apply_filters(shares, [*np.eye(24)[hours].T, *weekdays, *(day * one for day in weekdays for one in waves)])
    factors = apply_filters(shares, [*waves, *weekdays[SPECIAL_DAYS]])
    # The second part is [batch, main features, factors]: all products of the two.
    return [alone, ops.expand_dims(main, 2) * ops.expand_dims(factors, 1)]


def _apply_month(month: Any) -> Any:
    """Return the sine and the cosine of the time of year for a month [1], which is 0 for January."""
    knots = np.arange(MONTHS_IN_YEAR, dtype=np.float32)
    # This is the month as a one-hot row, so each filter acts as a table with a value for each month.
    shares = ops.maximum(1.0 - ops.abs(month - knots), 0.0)
    return apply_filters(shares, [MONTH_WEIGHT * wave(2 * np.pi * knots / MONTHS_IN_YEAR) for wave in (np.sin, np.cos)])
