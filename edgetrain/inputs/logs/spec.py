"""The description of logs."""

from dataclasses import replace
from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal, Self

from pydantic import Field, PositiveFloat, model_validator

from edgetrain import limits
from edgetrain.common.text.durations import TimeUnit
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_groups import READING
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs.base import InputKind, InputSettings
from edgetrain.inputs.tables.spec import CSV, ENDINGS

if TYPE_CHECKING:
    from edgetrain.common.array_types import Array

ONLY_FOR_ROWS: Final = ("public_test", "text_column", "categories", "statistics_epsilon")
SENSOR_COLUMN: Final = "sensor"
#: The feature that clients need for `sensors` and `slow_channels`.
SEVERAL_SENSORS: Final = "several_sensors"


class Windows(InputSettings):
    """Windows of a log. An example is [length, channels], in the log's own units.

    Attributes:
        channels: the names of the columns that the model gets.
        rate: samples in a second. A log with another rate is resampled.
        length: the samples of a window.
        hop: the samples from the start of one window to that of the next.
        time_column: the name of the clock. With None, the rows count as evenly spaced.
        time_unit: the usual unit of times that are numbers.
        max_gap: the longest step between two readings, in samples, that is interpolated. No window spans a longer one.
        missing: further texts that stand for a missing value.
        decimal: the decimal mark of the training data.
        day_first: the order of dates such as `01/02/2024`.
        sensors: the sensors that have a file or rows of their own. Their channels are called `SENSOR.COLUMN`.
        sensor_column: the column that names a row's sensor, if they share a file.
        slow_channels: the seconds for which a reading stays valid, for each channel that is too slow to be interpolated.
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

    @model_validator(mode="after")
    def _check_fields(self) -> Self:
        if self.max_gap >= self.length:
            raise ValueError(f"max_gap is {self.max_gap}: expected less than the length, {self.length}")
        if len({*self.channels} - {self.time_column}) < len(self.channels):
            raise ValueError("expected each of the channels once, and the time_column not among them")
        if unknown := [name for name in self.slow_channels if name not in self.channels]:
            raise ValueError(f"slow_channels has {listed(unknown)}: expected only some of the channels")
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

    def list_features(self) -> tuple[str, ...]:
        """Return the feature for several sensors, if the settings need it."""
        return (SEVERAL_SENSORS,) if self.joins_sensors else ()

    def list_columns(self) -> tuple[str, ...]:
        """Return the columns by which the header of a log is recognised."""
        return (*self.channels, self.sensor_column) if self.sensors else self.channels

    def count_repeats(self) -> float:
        """Return in how many windows a sample is."""
        return max(1, self.length / self.hop)

    @property
    def shape(self) -> tuple[int, int]:
        """The shape of a window."""
        return self.length, len(self.channels)

    def describe_encoding(self) -> dict[str, Any]:
        """Return the settings that decide which windows a log gives."""
        further = self.model_dump(mode="json", include={"hop", "max_gap", "missing", "slow_channels"})
        return self.describe_meaning() | further

    def describe_meaning(self) -> dict[str, Any]:
        """Return the settings that give a window's numbers their meaning."""
        return self.model_dump(mode="json", include={"channels", "rate", "length"})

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
        seconds = f"{self.length / self.rate:g} s every {self.hop / self.rate:g} s"
        return f"windows of {seconds} at {self.rate:g} Hz ({', '.join(self.channels)})"

    def describe_instance(self, _interface: ModelInterface, /) -> str:
        """Describe a log by its columns."""
        return f"the rows of a log with the columns {listed([*self.make_example()])}"

    def make_example(self) -> dict[str, Any]:
        """Return one row of a log."""
        return dict.fromkeys(filter(None, (self.time_column, *self.channels)), 0)

    def convert_examples(self, stored: Self, x: "Array", /) -> "Array | None":
        """Pick its channels by name from stored windows of the same rate and length; None if that is impossible."""
        places = {plain(name): at for at, name in enumerate(stored.channels)}
        if (stored.rate, stored.length) != (self.rate, self.length) or self._list_new_channels(stored):
            return None
        return x if stored.channels == self.channels else x[..., [places[plain(name)] for name in self.channels]]

    def list_refusals(self, old: Self, /) -> list[str]:
        """Return what logs for the old settings may lack now. Another rate is resampled, but a log without times cannot show it."""
        added, seconds = self._list_new_channels(old), self.length / self.rate
        lost = [text for text in old.missing if text not in self.missing]
        needs = {
            f"needs new channels ({listed(added)})": added,
            f"needs at least {seconds:g} s of a log": round(seconds - old.length / old.rate, 9) > 0,
            f"needs times in the column {self.time_column}": self.time_column
            and plain(self.time_column) != plain(old.time_column or ""),
            f"needs the rate of a log that is not at {self.rate:g} Hz": not self.time_column
            and (old.time_column or old.rate != self.rate),
            f"needs readings at most {self.max_gap / self.rate:g} s apart": self.rate > self.max_gap * old.rate,
            f"no longer reads {listed(lost)} as a gap": lost,
        }
        return [phrase for phrase, applies in needs.items() if applies]

    def _list_new_channels(self, old: Self) -> list[str]:
        return [name for name in self.channels if plain(name) not in map(plain, old.channels)]


LOGS: Final = InputKind(
    settings=Windows,
    formats=(
        replace(
            CSV,
            contents="logs",
            options=(
                *(name for name in CSV.options if name not in ONLY_FOR_ROWS),
                "window",
                "hop",
                "rate",
                "time_column",
                "sensors",
                "labels_from",
            ),
            policy_settings=(*CSV.policy_settings, "rate", "time_column", "labels_from"),
        ),
    ),
    chosen_by="window",
    endings=ENDINGS,
    media_types=("text/csv",),
    can_be_followed=True,
    has_summaries=True,
    features=(SEVERAL_SENSORS,),
    noun="logs",
    reading_options=(*READING, "rate", "time_column"),
)
