"""The description of logs."""

import math
import re
from dataclasses import replace
from itertools import accumulate, pairwise
from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal, Self

from pydantic import Field, PositiveFloat, model_validator

from edgetrain import limits
from edgetrain.common.text.durations import SECONDS, TimeUnit, describe_duration
from edgetrain.common.text.figures import counted
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_groups import READING
from edgetrain.contracts.assessment import LAST_VALUE
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs.base import InputKind, InputSettings
from edgetrain.inputs.tables.spec import CSV, ENDINGS

if TYPE_CHECKING:
    from edgetrain.common.array_types import Array

ONLY_FOR_ROWS: Final = ("public_test", "text_column", "categories", "statistics_epsilon")
SENSOR_COLUMN: Final = "sensor"
#: The feature that clients need for `sensors` and `slow_channels`.
SEVERAL_SENSORS: Final = "several_sensors"
#: The features for `ahead`, and for `label_at="end"`.
FORECASTS: Final = "forecasts"
LABEL_AT_END: Final = "label_at_end"
#: The features for a clock in several columns in a task without `ahead`, and for `has_short_dates`.
SPLIT_CLOCKS: Final = "split_clocks"
SHORT_DATES: Final = "short_dates"
#: The plus sign between the columns of a clock. That in `Time (UTC+1)` belongs to one column's name.
BETWEEN_COLUMNS: Final = re.compile(r"(?<!utc)(?<!gmt)\+", re.IGNORECASE)
WEEK: Final = 7 * SECONDS["d"]


class Windows(InputSettings):
    """Windows of a log. An example is [length, channels], in the log's own units.

    Attributes:
        channels: the names of the columns that the model gets.
        rate: samples in a second. A log with another rate is resampled.
        length: the samples of a window.
        hop: the samples from the start of one window to that of the next. A forecast uses it only to train and test.
        time_column: the name of the clock, or of its columns as in `Date+Time`. With None, the rows count as evenly spaced.
        time_unit: the usual unit of times that are numbers.
        max_gap: the longest step between two readings, in samples, that is filled. No window spans a longer one.
        missing: further texts that stand for a missing value.
        decimal: the decimal mark of the training data.
        day_first: the order of dates such as `01/02/2024`.
        sensors: the sensors that have a file or rows of their own. Their channels are called `SENSOR.COLUMN`.
        sensor_column: the column that names a row's sensor, if they share a file.
        slow_channels: the seconds for which a reading stays valid, for each channel that is too slow to be interpolated.
        label_at: which of a window's numbers is its label: their mean, or the one at its end.
        ahead: for a forecast, the samples from a window's last one to the reading of the first channel that is its label.
        has_calendar: whether a forecast's windows have a further, last channel with the hours since Monday began.
        has_short_dates: whether the clock has periods such as `1949-01`, or digits such as `20210101`, which otherwise are numbers.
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
    # Earlier devices refuse unknown fields, so JSON has these only if they are used.
    sensors: tuple[str, ...] = Field(default=(), exclude_if=lambda sensors: not sensors)
    sensor_column: str = Field(default=SENSOR_COLUMN, exclude_if=lambda name: name == SENSOR_COLUMN)
    slow_channels: dict[str, PositiveFloat] = Field(default={}, exclude_if=lambda channels: not channels)
    label_at: Literal["mean", "end"] = Field(default="mean", exclude_if=lambda place: place == "mean")
    ahead: int = Field(default=0, ge=0, le=limits.MAX_WINDOW_SAMPLES, exclude_if=lambda ahead: not ahead)
    has_calendar: bool = Field(default=False, exclude_if=lambda has_calendar: not has_calendar)
    has_short_dates: bool = Field(default=False, exclude_if=lambda has_short_dates: not has_short_dates)

    @model_validator(mode="after")
    def _check_fields(self) -> Self:
        if self.max_gap >= self.length:
            raise ValueError(f"max_gap is {self.max_gap}: expected less than the length, {self.length}")
        if len({*self.channels} - {self.time_column}) < len(self.channels):
            raise ValueError("expected each of the channels once, and the time_column not among them")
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

    def count_samples(self, season: float) -> int:
        """Return the samples in a season of so many seconds; 0 unless it has several, and fits into a window."""
        samples = round(season * self.rate)
        return samples if 1 < samples <= self.length else 0

    def describe_samples(self, samples: int) -> str:
        """Return the time that samples take, or their rows if these have neither a clock nor a rate."""
        if self.time_column is None and self.rate == 1:
            return counted(samples, "row")
        return describe_duration(samples / self.rate)

    def compute_naive_answers(self, x: "Array", /) -> "dict[str, Array]":
        """Return each channel's last value; for a forecast that of the first, and its latest at the same time of a day and a week."""
        if not self.is_forecast:
            return {f"the column {name}": x[:, -1, at] for at, name in enumerate(self.channels)}
        answers = {LAST_VALUE: x[:, -1, 0]}
        for noun, season in (("day", SECONDS["d"]), ("week", WEEK)):
            if samples := self.count_samples(season):
                seasons = math.ceil(self.ahead / samples)
                distance = f"a {noun}" if seasons == 1 else f"{seasons} {noun}s"
                answers[f"the same time {distance} before"] = x[:, self.ahead - seasons * samples - 1, 0]
        return answers

    def estimate_times(self, x: "Array", /) -> list[float] | None:
        """Return the seconds from a forecast's first window to each. Only a calendar shows gaps, and only their part of a week."""
        if not self.is_forecast:
            return None
        if not self.has_calendar or self.hop / self.rate >= WEEK:
            return [at * self.hop / self.rate for at in range(len(x))]
        steps = ((later - earlier) * SECONDS["h"] % WEEK for earlier, later in pairwise(x[:, -1, -1].tolist()))
        return [*accumulate(steps, initial=0.0)]

    def list_features(self) -> tuple[str, ...]:
        """Return the features of those settings that the first clients for logs lack."""
        needed = {
            SEVERAL_SENSORS: self.joins_sensors,
            FORECASTS: self.is_forecast,
            LABEL_AT_END: self.label_at == "end",
            SPLIT_CLOCKS: not self.is_forecast and BETWEEN_COLUMNS.search(self.time_column or "") is not None,
            SHORT_DATES: self.has_short_dates,
        }
        return tuple(name for name, is_needed in needed.items() if is_needed)

    def list_columns(self) -> tuple[str, ...]:
        """Return the columns by which the header of a log is recognised."""
        return (*self.channels, self.sensor_column) if self.sensors else self.channels

    def count_repeats(self) -> float:
        """Return in how many windows a sample is. Each of a forecast's has a label of its own, and only their horizons overlap."""
        if self.is_forecast:
            return 1 + math.sqrt(self.ahead / self.hop) / 2
        return max(1, self.length / self.hop)

    @property
    def shape(self) -> tuple[int, int]:
        """The shape of a window."""
        return self.length, len(self.channels) + self.has_calendar

    def describe_encoding(self) -> dict[str, Any]:
        """Return the settings that decide which windows a log gives."""
        further = self.model_dump(mode="json", include={"hop", "max_gap", "missing", "slow_channels", "label_at"})
        return self.describe_meaning() | further

    def describe_meaning(self) -> dict[str, Any]:
        """Return the settings that give a window's numbers their meaning."""
        return self.model_dump(mode="json", include={"channels", "rate", "length", "ahead", "has_calendar"})

    def name_protected(self) -> str:
        """Return the noun for an example."""
        return "window"

    def explain_shared_data(self, *, by_owners: bool) -> str | None:  # noqa: ARG002 (owners count windows, too)
        """Say that windows overlap, if they do."""
        if self.hop >= self.length:
            return None
        return (
            f"its windows overlap, so a reading is in up to {-(-self.length // self.hop)} of them, and the noise hides only one: "
            f"set hop={self.length}"
        )

    def describe_protection(self, *, by_owners: bool) -> str:
        """Say that an epsilon per example is that of one window."""
        remedy = " An owner's person_column makes it cover the person." if by_owners else ""
        return (
            f"One protected example is one window of {self.length / self.rate:g} s, not a person or a recording: for k windows, "
            f"epsilon is k times as large, and an hour has {3600 * self.rate / self.length:,.0f}.{remedy}"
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
        if self.has_calendar and self.time_column:
            row[self.time_column] = "2024-12-31 14:00"
        return row

    def convert_examples(self, stored: Self, x: "Array", /) -> "Array | None":
        """Pick its channels by name from stored windows of the same rate and length; None if that is impossible."""
        places = {plain(name): at for at, name in enumerate(stored.channels)}
        if (stored.rate, stored.length) != (self.rate, self.length) or self._list_new_channels(stored):
            return None
        if (stored.ahead, stored.has_calendar) != (self.ahead, self.has_calendar):
            return None
        chosen = [places[plain(name)] for name in self.channels]
        if self.has_calendar:
            chosen.append(-1)
        return x if stored.channels == self.channels else x[..., chosen]

    def list_refusals(self, old: Self, /) -> list[str]:
        """Return what logs for the old settings may lack now. Another rate is resampled, but a log without times cannot show it."""
        added, seconds = self._list_new_channels(old), self.length / self.rate
        lost = [text for text in old.missing if text not in self.missing]
        needs = {
            f"needs new channels ({listed(added)})": added,
            f"needs at least {describe_duration(seconds)} of a log": round(seconds - old.length / old.rate, 9) > 0,
            f"needs times in the column {self.time_column}": self.time_column
            and plain(self.time_column) != plain(old.time_column or ""),
            f"needs the rate of a log that is not at {self.rate:g} Hz": not self.time_column
            and (old.time_column or old.rate != self.rate),
            f"needs readings at most {self.max_gap / self.rate:g} s apart": self.rate > self.max_gap * old.rate,
            "needs times that are dates": self.has_calendar and not old.has_calendar,
            "no longer reads digits such as 20210101 as dates": old.has_short_dates and not self.has_short_dates,
            f"no longer reads {listed(lost)} as a gap": lost,
        }
        return [phrase for phrase, applies in needs.items() if applies]

    def _list_new_channels(self, old: Self) -> list[str]:
        return [name for name in self.channels if plain(name) not in map(plain, old.channels)]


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
    features=(SEVERAL_SENSORS, FORECASTS, LABEL_AT_END, SPLIT_CLOCKS, SHORT_DATES),
    noun="logs",
    reading_options=(*READING, "rate", "time_column"),
)
