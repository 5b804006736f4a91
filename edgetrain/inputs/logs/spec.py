"""Declare logs as a kind of input: the settings `Windows`, and the registry's entry `LOGS`.

A *log* is a table of readings in time, and each of its measured columns is a *channel*. An example is a *window*:
`length` evenly spaced samples of all channels. Its label is a class or a number from the log, or for a forecast a later
reading of the first channel. `InputSettings` in `inputs/base.py` says who calls each method.

Some constants are *features* of the protocol. A device or site that lacks one cannot read a task that needs it, and is
left out of its runs.

A *clock* is a log's column of times. A forecast's *horizon* is the `ahead` samples up to its label, and a *season* is a
day, a week or a year. *Owners* are the sites and devices that keep their own data. Names of columns are compared by
`plain`, which ignores letter case and extra spaces.
"""

import math
import re
from dataclasses import replace
from datetime import date, timedelta
from itertools import accumulate, pairwise
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Final, Literal, Self

from pydantic import Field, PositiveFloat, model_validator

from edgetrain import limits
from edgetrain.common.text.durations import DAY, SECONDS, WEEK, TimeUnit, describe_duration
from edgetrain.common.text.figures import counted
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_groups import READING
from edgetrain.contracts.assessment import LAST_CHANGE, LAST_VALUE
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs.base import InputKind, InputSettings
from edgetrain.inputs.logs.steps import UNIT_SECONDS, WEEKDAYS, Calendar, StepUnit, Weekday
from edgetrain.inputs.tables.endings import ENDINGS
from edgetrain.inputs.tables.spec import CSV

if TYPE_CHECKING:
    from edgetrain.common.array_types import Array

#: The data options of tables that logs do not take.
ONLY_FOR_ROWS: Final = ("public_test", "event_column", "text_column", "categories", "statistics_epsilon")
#: The default name of the column that says which sensor a row is from.
SENSOR_COLUMN: Final = "sensor"
#: The feature that clients need for `sensors` and `slow_channels`.
SEVERAL_SENSORS: Final = "several_sensors"
#: The features for `ahead`, and for `label_at="end"`.
FORECASTS: Final = "forecasts"
LABEL_AT_END: Final = "label_at_end"
#: The feature for a clock that has several columns or no name. Forecasts do not need it.
SPLIT_CLOCKS: Final = "split_clocks"
#: The feature for `has_short_dates`.
SHORT_DATES: Final = "short_dates"
#: The plus sign between the columns of a clock. That in `Time (UTC+1)` belongs to one column's name.
BETWEEN_COLUMNS: Final = re.compile(r"(?<!utc)(?<!gmt)\+", re.IGNORECASE)
#: The feature for `series_columns`.
SERIES_COLUMNS: Final = "series_columns"
#: The feature for `version=2`, and for the fields that need it.
CALENDAR_FORECASTS: Final = "calendar_forecasts"

Zone = Annotated[str, Field(pattern=r"^(local|[+-]\d\d:\d\d)$")]


class Windows(InputSettings):
    """Windows of a log. An example is [length, channels], in the log's own units.

    Attributes:
        channels: the names of the columns that the model gets.
        rate: samples in a second. A log with another rate is resampled.
        length: the samples of a window.
        hop: the samples from the start of one window to that of the next. A forecast uses it only to train and test.
        time_column: the name of the clock, or of its columns as in `Date+Time`.
            With None, the rows count as evenly spaced.
        time_unit: the usual unit of times that are numbers.
        max_gap: the longest step between two readings, in samples, that is filled. No window spans a longer one.
        missing: further texts that stand for a missing value.
        decimal: the decimal mark of the training data.
        day_first: the order of dates such as `01/02/2024`.
        sensors: the sensors that have a file or rows of their own. Their channels are called `SENSOR.COLUMN`.
        sensor_column: the column that names a row's sensor, if they share a file.
        slow_channels: the seconds for which a reading stays valid,
            for each channel that is too slow to be interpolated.
        label_at: which of a window's numbers is its label: the one at its end, or their mean. Not for forecasts.
        ahead: for a forecast, the samples from a window's last one to the reading of the first channel
            that is its label.
        has_calendar: whether a forecast's windows have a further, last channel with the hours since Monday began,
            or in steps of months with the month, from 0 for January.
        version: for a forecast. With 2 the model knows the seasons of a year,
            and owners measure all naive answers.
        steps: with "days" or "months", a forecast's step is a whole number of these on the log's own clock.
            `rate` says how many.
        working_days: the weekdays, such as "Mon", from one of which a forecast's step leads to the next.
            By default all.
        is_total: whether a forecast's first channel is a running total, which falls only when it is reset.
        series_columns: the columns that name a row's series in a long table. A log without them is one series.
        zones: those in which a forecast has learned its hours, such as "+01:00" or "local". Other times get a note.
            With `steps`, those in which the days begin: a row at midnight there is read as that day,
            in whichever zone it is written.
        has_short_dates: whether the clock has periods such as `1949-01`, or digits such as `20210101`,
            which otherwise are numbers. By default only with `has_calendar` or steps of at least a day,
            and without a `time_unit`.
    """

    kind: ClassVar[str] = "logs"
    is_series: ClassVar[bool] = True
    tests_new_clients: ClassVar[bool] = True

    channels: tuple[str, ...] = Field(min_length=1, max_length=limits.MAX_LOG_CHANNELS)
    rate: float = Field(gt=0, le=limits.MAX_LOG_RATE)
    length: int = Field(ge=limits.MIN_WINDOW_SAMPLES, le=limits.MAX_WINDOW_SAMPLES)
    hop: int = Field(ge=1)
    time_column: str | None = "time"
    time_unit: TimeUnit | None = None
    max_gap: int = Field(default=5, ge=1)
    missing: tuple[str, ...] = ()
    decimal: Literal[".", ","] | None = None
    day_first: bool | None = None
    sensors: tuple[str, ...] = ()
    sensor_column: str = SENSOR_COLUMN
    slow_channels: dict[str, PositiveFloat] = Field(default={})
    label_at: Literal["mean", "end"] = "end"
    ahead: int = Field(default=0, ge=0, le=limits.MAX_WINDOW_SAMPLES)
    has_calendar: bool = False
    has_short_dates: bool = True
    series_columns: tuple[str, ...] = ()
    zones: tuple[Zone, ...] = ()
    version: Literal[1, 2] = 2
    steps: StepUnit | None = None
    working_days: tuple[Weekday, ...] = ()
    is_total: bool = False

    @model_validator(mode="before")
    @classmethod
    def _switch_off_unsuitable_defaults(cls, given: Any) -> Any:
        """Give the settings that do not apply to these windows the values that have no effect."""
        if not isinstance(given, dict):
            return given
        unsuitable: dict[str, Any] = {"label_at": "mean"} if given.get("ahead") else {"version": 1}
        # A sensor's clock that counts from 2021 or 150101 must not be taken for dates.
        is_slow = isinstance(rate := given.get("rate"), int | float) and rate <= 1 / DAY
        if given.get("time_unit") or not (is_slow or given.get("has_calendar")):
            unsuitable["has_short_dates"] = False
        return unsuitable | given

    @model_validator(mode="after")
    def _check_calendar(self) -> Self:
        if self.version == 1 and (self.steps or self.working_days or self.is_total or self.zones):
            remedy = "remove version=1" if self.ahead else "expected ahead, too"
            raise ValueError(f"steps, working_days, is_total and zones need version=2: {remedy}")
        if self.version > 1 and not self.ahead:
            raise ValueError("version is for forecasts: expected ahead, too")
        if self.steps and not self.time_column:
            raise ValueError("steps are for logs with dates: expected a time_column, too")
        # `from_rate` rounds the rate to whole days or months, so this accepts only an exact rate of that unit.
        if self.steps and Calendar.from_rate(self.rate) != Calendar(self.rate, self.steps):
            raise ValueError(
                f"steps are {self.steps}: "
                f"expected a rate of 1 / ({UNIT_SECONDS[self.steps]:.0f} * n) for a step of n {self.steps}"
            )
        if self.working_days and (self.steps != "days" or self.rate != 1 / DAY):
            raise ValueError(f'working_days are for daily logs: expected steps="days" and rate=1 / {DAY}')
        return self

    @model_validator(mode="after")
    def _check_fields(self) -> Self:
        if self.max_gap >= self.length:
            raise ValueError(f"max_gap is {self.max_gap}: expected less than the length, {self.length}")
        if len({*self.channels} - {self.time_column}) < len(self.channels):
            raise ValueError("expected each of the channels once, and the time_column not among them")
        if {*map(plain, self.series_columns)} & {*map(plain, (*self.channels, self.time_column or ""))}:
            raise ValueError("expected series_columns that are neither channels nor the time_column")
        if unknown := [name for name in self.slow_channels if name not in self.channels]:
            raise ValueError(f"slow_channels has {listed(unknown)}: expected only some of the channels")
        if self.has_calendar and not (self.ahead and self.time_column):
            raise ValueError("has_calendar is for forecasts from dates: expected ahead and a time_column, too")
        if self.ahead and (self.slow_channels or self.label_at != "mean"):
            raise ValueError("slow_channels and label_at have no effect on a forecast: remove them, or ahead")
        for sensor in self.sensors:
            if not any(name.startswith(f"{sensor}.") for name in self.channels):
                raise ValueError(f"the sensor {sensor} has no channel: expected one such as {sensor}.x, or remove it")
        return self

    def __hash__(self) -> int:
        # The default hash would fail on the dict `slow_channels`.
        return hash((self.channels, self.rate, self.length, self.hop))

    @property
    def joins_sensors(self) -> bool:
        """Whether a row may have only some of the channels, because several sensors make the log."""
        return bool(self.sensors or self.slow_channels)

    @property
    def is_forecast(self) -> bool:
        """Whether a window's label is a later reading of its first channel."""
        return self.ahead > 0

    @property
    def answer_hop(self) -> int:
        """The samples from one prediction to the next."""
        return 1 if self.is_forecast else self.hop

    @property
    def calendar(self) -> Calendar:
        """The steps from one sample to the next."""
        return Calendar(self.rate, self.steps, tuple(sorted({*map(WEEKDAYS.index, self.working_days)})))

    @property
    def needs_dates(self) -> bool:
        """Whether a log's times have to be dates or Unix times."""
        return self.has_calendar or self.steps is not None

    def count_samples(self, season: float) -> int:
        """Return the number of samples in a season, or 0 unless it has several and fits into a window.

        Args:
            season: The season's length in seconds.
        """
        return self._fit_season(self.calendar.count_steps(season))

    def count_year(self) -> int:
        """Return the samples in a year. It is 0 unless a year has several and fits into a window."""
        return self._fit_season(self.calendar.count_year())

    def _fit_season(self, samples: int) -> int:
        return samples if 1 < samples <= self.length else 0

    def describe_samples(self, samples: int) -> str:
        """Return the time that samples take, or their rows if these have neither a clock nor a rate.

        Args:
            samples: The number of samples.
        """
        if self.time_column is None and self.rate == 1:
            return counted(samples, "row")
        return self.calendar.describe(samples)

    def describe_seasons(self) -> str:
        """Return what the calendar's channel shows."""
        if self.steps == "months":
            return "the month"
        return "the weekday" if self.steps else "the hour and the weekday"

    def compute_naive_answers(self, x: "Array", /) -> "dict[str, Array]":
        """Return answers that need no model, by name. A regression has to beat them.

        They are each channel's last value. A forecast gets the last value of the first channel, its last change, and
        its value one season before.

        Args:
            x: Windows [examples, length, channels].
        """
        if not self.is_forecast:
            return {f"the column {name}": x[:, -1, at] for at, name in enumerate(self.channels)}
        series = x[..., 0]
        answers = {LAST_VALUE: series[:, -1]}
        for distance, lag in self._list_seasonal_lags(has_year=True).items():
            # A running total never returns to an earlier value, so its change a season before is repeated, if the
            # window has it.
            if not self.is_total:
                answers[f"the same time {distance} before"] = series[:, -1 - lag]
            elif lag + self.ahead < self.length:
                answers[f"the change {distance} before"] = self._repeat_change(series, lag, self.ahead)
        answers[LAST_CHANGE] = self._repeat_change(series, 0, min(self.ahead, self.length - 1))
        return answers

    def name_summed_answers(self) -> list[str] | None:
        """Return the names of the naive answers whose errors owners add up, or None for all of them.

        These sums have a fixed size under secure aggregation, so a forecast of version 1 has only the last value
        and the seasons of a day and a week (ADR 81).
        """
        if self.version > 1:
            return None
        return [LAST_VALUE, *(f"the same time {one} before" for one in self._list_seasonal_lags(has_year=False))]

    def _list_seasonal_lags(self, *, has_year: bool) -> dict[str, int]:
        """Return, for each season, the sample of a window that lies whole seasons before the time that is forecast.

        The key is that distance in words, such as "a week". The value counts samples back from the window's last one.
        With hourly samples and `ahead=1`, "a day" has the lag 23.
        """
        seasons = {"day": self.count_samples(DAY), "week": self.count_samples(WEEK)}
        if has_year:
            seasons["year"] = self.count_year()
        lags = {}
        for noun, samples in seasons.items():
            if samples:
                count = math.ceil(self.ahead / samples)
                lags[f"a {noun}" if count == 1 else f"{count} {noun}s"] = count * samples - self.ahead
        return lags

    def _repeat_change(self, series: "Array", lag: int, samples: int) -> "Array":
        """Return a naive forecast for each window of `series`: its last value, continued at an earlier pace.

        That pace is the change over `samples` samples that ended `lag` samples before the last one. The reset of a
        running total counts as no change.
        """
        change = series[:, -1 - lag].astype(float) - series[:, -1 - lag - samples]
        if self.is_total:
            change = change.clip(min=0)
        repeated: Array = series[:, -1] + change * (self.ahead / samples)
        return repeated

    def estimate_times(self, x: "Array", /) -> list[float] | None:
        """Return the seconds from the first of a forecast's consecutive windows to each one; None for other tasks.

        Stored windows have no times, so they are taken to be one hop apart. The calendar's channel, if there is one,
        also shows gaps, but not the whole weeks in them.

        Args:
            x: One client's consecutive windows.
        """
        if not self.is_forecast:
            return None
        # The calendar's channel repeats every week, so it cannot measure a hop of a week or more. With working days, a
        # week has only as many steps as it has such days.
        if not self.has_calendar or self.hop / self.rate >= WEEK or 0 < len(self.working_days) <= self.hop:
            # A step between working days is longer on average, such as 7 / 5 days, because it skips the days off.
            days_per_step = len(WEEKDAYS) / len(self.working_days or WEEKDAYS)
            return [at * self.hop / self.rate * days_per_step for at in range(len(x))]
        # `x[:, -1, -1]` is the calendar's channel at the end of each window: the hours since Monday began.
        steps = ((later - earlier) * SECONDS["h"] % WEEK for earlier, later in pairwise(x[:, -1, -1].tolist()))
        return [*accumulate(steps, initial=0.0)]

    def list_features(self) -> tuple[str, ...]:
        """Return the features of the protocol that a device or site needs for these settings."""
        clock = self.time_column or ""
        has_parts = BETWEEN_COLUMNS.search(clock) is not None
        # A column without a name is called by its number. If the channels are numbers, too, the log simply has no
        # header.
        is_unnamed = clock.isdigit() and not all(map(str.isdigit, self.channels))
        needed = {
            SEVERAL_SENSORS: self.joins_sensors,
            FORECASTS: self.is_forecast,
            SERIES_COLUMNS: bool(self.series_columns),
            LABEL_AT_END: self.label_at == "end",
            CALENDAR_FORECASTS: self.version > 1,
            SPLIT_CLOCKS: not self.is_forecast and (has_parts or is_unnamed),
            SHORT_DATES: self.has_short_dates,
        }
        return tuple(name for name, is_needed in needed.items() if is_needed)

    def list_columns(self) -> tuple[str, ...]:
        """Return the columns by which the header of a log is recognised."""
        return (*self.channels, self.sensor_column) if self.sensors else self.channels

    def count_repeats(self) -> float:
        """Return how many windows count as one independent example, because they overlap.

        That is the number of windows in which a sample is. A forecast's number is smaller: each of its windows has a
        label of its own, and only their horizons overlap.
        """
        if self.is_forecast:
            # `ahead / hop` horizons overlap, but the count grows only with the root of that. This is a rule of thumb.
            return 1 + math.sqrt(self.ahead / self.hop) / 2
        return max(1, self.length / self.hop)

    @property
    def shape(self) -> tuple[int, int]:
        """The shape of a window."""
        return self.length, len(self.channels) + self.has_calendar

    def describe_encoding(self) -> dict[str, Any]:
        """Return the settings that decide which windows a log gives."""
        # A change of any of these settings makes stored examples unusable. One of those in `describe_meaning` makes
        # trained weights unusable, too.
        further = self.model_dump(mode="json", include={"hop", "max_gap", "missing"})
        if self.slow_channels:
            further["slow_channels"] = dict(self.slow_channels)
        if self.label_at != "mean":
            further["label_at"] = self.label_at
        return self.describe_meaning() | further

    def describe_meaning(self) -> dict[str, Any]:
        """Return the settings that give a window's numbers their meaning, without those that are off."""
        fields = {"channels", "rate", "length", "ahead", "has_calendar", "steps", "working_days"}
        return {name: value for name, value in self.model_dump(mode="json", include=fields).items() if value}

    def name_protected(self) -> str:
        """Return the noun for an example."""
        # It names what an owner's epsilon per example protects.
        return "window"

    def explain_shared_data(self, *, by_owners: bool) -> str | None:  # noqa: ARG002 (owners count windows, too)
        """Say that windows overlap, if they do.

        Args:
            by_owners: Whether the data are at sites or on devices. For windows, that makes no difference.
        """
        if self.hop >= self.length:
            return None
        return (
            f"its windows overlap, so a reading is in up to {-(-self.length // self.hop)} of them, "
            f"and the noise hides only one: set hop={self.length}"
        )

    def describe_protection(self, *, by_owners: bool) -> str:
        """Say that an epsilon per example is that of one window.

        Args:
            by_owners: Whether the data are at sites or on devices, and not imported.
        """
        remedy = " An owner's person_column makes it cover the person." if by_owners else ""
        return (
            f"One protected example is one window of {self.length / self.rate:g} s, not a person or a recording: for k "
            f"windows, epsilon is k times as large, and an hour has {3600 * self.rate / self.length:,.0f}.{remedy}"
        )

    def describe(self) -> str:
        """Describe the windows, to follow "takes"."""
        window, hop, ahead = map(self.describe_samples, (self.length, self.answer_hop, self.ahead))
        channels = ", ".join(self.channels)
        if self.is_forecast:
            return f"the last {window} of a log in steps of {hop} ({channels}), to forecast {ahead} ahead"
        return f"windows of {window} every {hop} at {self.rate:g} Hz ({channels})"

    def describe_instance(self, _interface: ModelInterface, /) -> str:
        """Describe a log by its columns."""
        return f"the rows of a log with the columns {listed([*self.make_example()])}"

    def make_example(self) -> dict[str, Any]:
        """Return one row of a log."""
        row: dict[str, Any] = dict.fromkeys(filter(None, (self.time_column, *self.channels)), 0)
        if self.needs_dates and self.time_column:
            # 30 December 2024 was a Monday.
            # The example takes the working day that is nearest to Tuesday (1), which is 31 December.
            weekday = min(self.calendar.working_days, key=lambda day: abs(day - 1), default=1)
            row[self.time_column] = f"{date(2024, 12, 30) + timedelta(days=weekday)} 14:00"
        return row

    def convert_examples(self, stored: Self, x: "Array", /) -> "Array | None":
        """Return windows `x` with the `stored` settings as windows with these settings, or None if that is impossible.

        Only channels can be left out or reordered, by their names.

        Args:
            stored: The settings with which the examples were made.
            x: The examples.
        """
        places = {plain(name): at for at, name in enumerate(stored.channels)}
        if (stored.rate, stored.length) != (self.rate, self.length) or self._list_new_channels(stored):
            return None
        if (stored.ahead, stored.has_calendar, stored.working_days) != (
            self.ahead,
            self.has_calendar,
            self.working_days,
        ):
            return None
        chosen = [places[plain(name)] for name in self.channels]
        if self.has_calendar:
            # The calendar's channel has no name, and is always the last.
            chosen.append(-1)
        return x if stored.channels == self.channels else x[..., chosen]

    def list_refusals(self, old: Self, /) -> list[str]:
        """Return phrases that say why a log that a model with the `old` settings accepted may be refused now.

        A new rate alone is no reason, because logs are resampled. Only a log without times then needs its rate.

        Args:
            old: The earlier settings.
        """
        added = self._list_new_channels(old)
        seconds = self.length / self.rate
        lost = [text for text in old.missing if text not in self.missing]
        # Each phrase applies if its value is true, or is a list that is not empty.
        needs = {
            f"needs new channels ({listed(added)})": added,
            f"needs at least {describe_duration(seconds)} of a log": round(seconds - old.length / old.rate, 9) > 0,
            f"needs times in the column {self.time_column}": self.time_column
            and plain(self.time_column) != plain(old.time_column or ""),
            f"needs the rate of a log that is not at {self.rate:g} Hz": not self.time_column
            and (old.time_column or old.rate != self.rate),
            # A log at the old rate would now have steps of more than `max_gap` samples, which are not filled.
            f"needs readings at most {self.max_gap / self.rate:g} s apart": self.rate > self.max_gap * old.rate,
            "needs times that are dates": self.needs_dates and not old.needs_dates,
            "no longer reads digits such as 20210101 as dates": old.has_short_dates and not self.has_short_dates,
            f"no longer reads {listed(lost)} as a gap": lost,
        }
        return [phrase for phrase, applies in needs.items() if applies]

    def _list_new_channels(self, old: Self) -> list[str]:
        return [name for name in self.channels if plain(name) not in map(plain, old.channels)]


# `InputKind` in `inputs/base.py` describes the fields. Logs are read from the same files as tables, so a new task is
# one of logs only if the user gives one of the options in `chosen_by`.
LOGS: Final = InputKind(
    settings=Windows,
    counted="rows",
    formats=(
        replace(
            CSV,
            contents="logs",
            options=(
                *(name for name in CSV.options if name not in ONLY_FOR_ROWS),
                "window",
                "hop",
                "ahead",
                "rate",
                "time_column",
                "sensors",
                "labels_from",
            ),
            policy_settings=(*CSV.policy_settings, "rate", "time_column", "labels_from"),
        ),
    ),
    chosen_by=("window", "ahead"),
    endings=ENDINGS,
    media_types=("text/csv",),
    can_be_followed=True,
    has_summaries=True,
    features=(SEVERAL_SENSORS, FORECASTS, CALENDAR_FORECASTS, LABEL_AT_END, SPLIT_CLOCKS, SHORT_DATES, SERIES_COLUMNS),
    noun="logs",
    reading_options=(*READING, "rate", "time_column"),
)
