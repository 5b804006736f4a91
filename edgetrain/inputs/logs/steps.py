"""`Calendar`: what one step of a log is. It may be fixed seconds, local days, working days or months (ADR 81).

A day may have 23 hours and a month 28 days, so such steps cannot be counted in seconds. `timetable.py` places their
dates on an axis on which they can.

A *log* is a table of readings over time, and a *step* is the interval from one reading to the next. A *season* is a
period with which readings may repeat, such as a day, a week or a year.
"""

from dataclasses import dataclass
from typing import Final, Literal, get_args

from edgetrain.common.text.durations import DAY, MONTH, WEEK, describe_duration
from edgetrain.common.text.figures import counted

StepUnit = Literal["days", "months"]
Weekday = Literal["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"]
WEEKDAYS: Final[tuple[Weekday, ...]] = get_args(Weekday)
UNIT_SECONDS: Final[dict[StepUnit, float]] = {"days": DAY, "months": MONTH}
MONTHS_IN_YEAR: Final = 12
#: A year of shorter steps than months has whole weeks, so that the same time a year before is on the same weekday.
WEEKS_IN_YEAR: Final = 52
#: The fraction by which a rate that was measured on months differs from that of mean months.
MONTH_TOLERANCE: Final = 0.01
#: The relative error within which a step counts as a whole number of days.
EXACT: Final = 1e-9


@dataclass(frozen=True)
class Calendar:
    """The steps from one sample of a log to the next.

    Attributes:
        rate: The steps in a second. For months, it is based on their mean length.
        unit: If set, each step is a whole number of days or months on the log's own clock, whatever seconds that takes.
        working_days: If set, a step leads to the next of these weekdays. They count from 0 for Monday.
            `rate` is then still that of one step a day.
    """

    rate: float
    unit: StepUnit | None = None
    working_days: tuple[int, ...] = ()

    @classmethod
    def from_rate(cls, rate: float) -> "Calendar":
        """Return a calendar of whole days or months if the rate fits one, and otherwise one without a unit."""
        days = 1 / rate / DAY
        if abs(round(days) / days - 1) < EXACT:
            return cls(1 / (round(days) * DAY), "days")
        months = 1 / rate / MONTH
        if abs(round(months) / months - 1) < MONTH_TOLERANCE:
            return cls(1 / (round(months) * MONTH), "months")
        return cls(rate)

    @property
    def size(self) -> int:
        """The days or months of a step; 0 without a unit."""
        return 0 if self.unit is None else round(1 / self.rate / UNIT_SECONDS[self.unit])

    @property
    def has_long_steps(self) -> bool:
        """Whether a step is a week or more in the calendar, so that a year is the only season."""
        return self.unit == "months" or self.size >= len(WEEKDAYS)

    def count_steps(self, seconds: float) -> int:
        """Return the number of steps in a duration.

        With working days, `3d` means three of them, but a week has only as many steps as it has working days.
        """
        steps = seconds * self.rate
        if self.working_days and seconds >= WEEK:
            steps *= len(self.working_days) / len(WEEKDAYS)
        return round(steps)

    def count_year(self) -> int:
        """Return the steps from a time to the same one a year later; 0 for months that do not divide a year."""
        # The rate decides, and not `unit`, so that steps of about a month count as months even without a unit.
        usual = Calendar.from_rate(self.rate)
        if usual.unit != "months":
            return self.count_steps(WEEKS_IN_YEAR * WEEK)
        return 0 if MONTHS_IN_YEAR % usual.size else MONTHS_IN_YEAR // usual.size

    def shift_weekday(self, weekday: int, steps: int) -> int:
        """Return the working day that is some steps after a weekday, or after the last working day before it."""
        # `passed - 1` is the position of the weekday, or of the last working day before it, among the working days.
        passed = sum(day <= weekday for day in self.working_days)
        return self.working_days[(passed - 1 + steps) % len(self.working_days)]

    def describe(self, steps: int) -> str:
        """Return the time that steps take, such as `15 min`, `3 months` or `1 working day`."""
        if self.working_days:
            return counted(steps, "working day")
        if self.unit == "days" and self.size % len(WEEKDAYS) == 0:
            return counted(steps * self.size // len(WEEKDAYS), "week")
        if self.unit != "months":
            return describe_duration(steps / self.rate)
        years, months = divmod(steps * self.size, MONTHS_IN_YEAR)
        return counted(steps * self.size, "month") if months else counted(years, "year")
