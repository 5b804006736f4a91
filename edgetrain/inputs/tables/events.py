"""Read the labels of a survival task: each row's time, and whether it has ended with the event.

A row is *censored* if its observation has ended without the event. Both columns become one *signed time*: the time of
an event, or minus the time of censoring. The sign bit decides, so a row that is censored at once has -0.0.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.values import BOOLEANS, number_of
from edgetrain.contracts.tasks import InputSpec
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.answers import EVERY
from edgetrain.inputs.tables.cells import TOO_LARGE_NUMBER, find_too_large, spell_number
from edgetrain.inputs.tables.labels import WITHOUT_LABEL
from edgetrain.inputs.tables.table import Table, index_words

#: The usual values of a column of events, in their plain form -> whether they mean the event.
USUAL_CODES: Final = {
    **EVERY,
    **dict.fromkeys(("event", "dead", "death", "died", "deceased", "failed", "failure"), True),
    **dict.fromkeys(("no event", "alive", "living", "survived", "censored", "censor"), False),
}
#: The other convention of R's package `survival`.
CODES_OF_R: Final = {"1": False, "2": True}
#: In a column with such a name, yes or 1 may mean the opposite of an event. CDISC's `CNSR` is 0 for an event.
OPPOSITE_NAMES: Final = ("censor", "cnsr", "alive", "survived")


@dataclass(frozen=True)
class EventColumn:
    """The column that says whether a row's time has ended with the event.

    `codes` says of each value whether it means the event. If it names only events, all other values are censored.
    Without any, `USUAL_CODES` apply.
    """

    name: str
    codes: Mapping[str, bool] = field(default_factory=dict)

    @classmethod
    def parse(cls, given: str, table: Table | None = None) -> Self:
        """Return the value of `--event-column`: `status`, or `status=2,3` with the values that mean the event.

        Raises:
            UsageError: a name or a value is empty.
        """
        name, equals, values = given.rpartition("=")
        if not equals or (table is not None and table.find(given) is not None):
            name = given
            codes = {}
        else:
            codes = dict.fromkeys((value.strip() for value in values.split(",")), True)
        if not name.strip() or "" in codes:
            raise UsageError(f"{option('event_column')} is {given!r}: expected a column, as in death or status=2")
        return cls(name.strip(), codes)

    @classmethod
    def find(cls, spec: InputSpec) -> Self | None:
        """Return a task's column of events, if it has one."""
        return None if spec.event_column is None else cls(spec.event_column, spec.event_codes or {})

    def locate(self, table: Table) -> int:
        """Return its position in a table, or raise `DataFileInvalid`."""
        return table.place(self.name, "one that says whether each row's time has ended with the event")

    def interpret(self, value: str) -> bool | None:
        """Return whether a value means the event, or None if that is unknown."""
        codes = {_simplify(code): is_event for code, is_event in self.codes.items()} or USUAL_CODES
        return codes.get(_simplify(value), False if all(codes.values()) else None)

    def settle(self, values: Collection[str]) -> Self:
        """Return the column of a new task whose tables have these values.

        Raises:
            DataFileInvalid: they do not show which rows have the event, or none has.
        """
        found = f"{self.name} has {listed(sorted(values))}"
        keys = {*map(_simplify, values)}
        if self.codes:
            if keys.isdisjoint(map(_simplify, self.codes)):
                raise DataFileInvalid(f"{found}: expected rows with {listed([*self.codes])}, which is the event")
            return self
        may_be_opposite = any(word in plain(self.name) for word in OPPOSITE_NAMES) and not keys.isdisjoint(EVERY)
        if keys == CODES_OF_R.keys() and not may_be_opposite:
            return replace(self, codes=CODES_OF_R)
        if may_be_opposite or not keys <= USUAL_CODES.keys():
            doubt = "by its name, it may mark the rows without the event" if may_be_opposite else "the event is unclear"
            raise DataFileInvalid(
                f"{found}, and {doubt}: expected {option('event_column')} with {self.name}=VALUE, "
                "where VALUE means the event. All other values then count as censored"
            )
        if not any(map(self.interpret, values)):
            raise DataFileInvalid(f"{found}: expected rows with the event, such as 1 or yes")
        return self

    def describe(self, values: Collection[str] = ()) -> str:
        """Return a sentence on how it is read. `values` are those that its tables have, if they are known."""
        known = sorted({_simplify(value): value for value in (*values, *self.codes)}.values()) or [
            "1",
            "yes",
            "0",
            "no",
        ]
        events = [value for value in known if self.interpret(value)]
        others = [value for value in known if not self.interpret(value)]
        censored = " or ".join(others) or "any other value"
        return f"In {self.name}, {' or '.join(events)} is the event, and {censored} means censored."

    def read(self, table: Table, place: int) -> Array:
        """Return 1 for each row with the event, 0 for a censored one, and NaN for a gap.

        Raises:
            DataFileInvalid: a value is unknown.
        """
        texts, codes = index_words(table, place)
        events = np.array([*map(self.interpret, texts)], np.float64)[codes]
        gaps = table.numbers(place).gaps
        if (unknown := np.isnan(events) & ~gaps).any():
            raise DataFileInvalid(
                f"{table.cell(int(unknown.argmax()), place)}: expected the task's codes. {self.describe()} "
                f"Recode the column, or name the event's value with --event-column {self.name}=VALUE; "
                "a site or a device can use `rename_values`"
            )
        return np.where(gaps, np.nan, events)


def _simplify(value: str) -> str:
    """Return the form in which values are compared. A table reads `TRUE` as 1, and `2.0` as 2."""
    number = BOOLEANS.get(plain(value), number_of(value))
    return plain(value) if number is None else spell_number(float(number))


def list_event_values(table: Table, place: int) -> set[str]:
    """Return the different values of a column, without its gaps."""
    texts, codes = index_words(table, place)
    return {texts[code] for code in np.unique(codes[~table.numbers(place).gaps])}


def sign_times(times: Array, is_event: Array) -> Array:
    """Return the signed times."""
    return np.asarray(np.copysign(times, np.where(is_event, 1.0, -1.0)))


def read_times(table: Table, place: int) -> Array:
    """Return each row's time, or NaN for a gap.

    Raises:
        DataFileInvalid: one is no number, or is negative.
    """
    times = table.require_numbers(place, ": the time from the start to the event or to the last contact").values
    if (wrong := find_too_large(times)).any():
        raise DataFileInvalid(f"{table.cell(int(wrong.argmax()), place)}: {TOO_LARGE_NUMBER}")
    if (wrong := times < 0).any():
        raise DataFileInvalid(f"{table.cell(int(wrong.argmax()), place)}: expected a time from 0")
    return times


def with_signed_times(table: Table, time_place: int, event: EventColumn) -> tuple[Table, Array]:
    """Return the rows that have both a time and an event's value, and their signed times, [rows, 1]."""
    times = read_times(table, time_place)
    events = event.read(table, event.locate(table))
    unlabelled = np.isnan(times) | np.isnan(events)
    return table.drop_rows(unlabelled, WITHOUT_LABEL), sign_times(times, events == 1)[~unlabelled, None]
