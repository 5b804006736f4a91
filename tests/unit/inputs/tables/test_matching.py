"""Classes and inputs of two versions are matched by name."""

import numpy as np
import pandas as pd
import pytest

from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.matching import match_columns, match_names
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.inputs.tables.table import table_of_frame
from edgetrain.tables import Category, Columns, Date, Number

ROWS = {
    "Heat": [70.5, None, 64.0, 81.0],
    "Line": ["A", "B", None, "D"],
    "Day": ["2024-01-31 12:00", "2025-06-01 08:00", "2023-03-05 01:00", None],
}
OLD = Columns(
    Number("Heat", 70, 5, gaps=True), Category("Line", ["A", "B"], gaps=True), Date("Day", ["hour", "year"], 24)
)
HEAT = Number("heat", 75, 9, gaps=True)
LINE = Category("Line", ["D", "b", "A"], gaps=True)
DAY = Date("Day", ["year", "season", "hour"], 25, gaps=True)


@pytest.mark.parametrize(
    ("old", "new", "places"),
    [
        ("a b c", "C d a", (2, None, 0)),
        ("a A", "A a", (1, 0)),
        ("ab AB", "Ab", (None, None)),
        ("1 2", "2.0 3.0 1.0", (2, 0)),
        ("no yes", "TRUE FALSE", (1, 0)),
        ("F M", "no yes", (None, None)),
    ],
)
def test_names_match_in_any_unambiguous_spelling(old: str, new: str, places: tuple[int | None, ...]) -> None:
    assert match_names(old.split(), new.split()).places == places


@pytest.mark.parametrize(
    ("new", "inexact"),
    [
        (Columns(DAY, LINE, HEAT), []),
        (Columns(DAY, Category("Line", ["B", "D"], gaps=True), HEAT), [0]),
        (Columns(DAY, LINE, Number("Heat", 75)), [1]),
        (Columns(Date("Day", ["year", "hour"], 25), LINE, HEAT), [3]),
        (Columns(DAY, LINE), [0, 1, 2, 3]),
        (Columns(DAY, LINE, Category("Heat", ["64"])), [0, 1, 2, 3]),
    ],
)
def test_examples_are_converted_exactly_except_in_the_named_rows(new: Columns, inexact: list[int]) -> None:
    table = table_of_frame("rows", pd.DataFrame(ROWS))
    match = match_columns(OLD, new)
    x = new.encode(table)

    assert np.flatnonzero((match.encode_for_old(x) != OLD.encode(table)).any(1)).tolist() == inexact
    assert sorted({row for one in match.inexact for row in np.flatnonzero(one.find_rows(x))}) == inexact


def test_changes_are_named() -> None:
    match = match_columns(OLD, Columns(Number("Load"), Category("Line", ["B", "D"]), DAY))

    assert match.added == ("column Load", "category D of Line", "the season of Day", "the gaps of Day")
    assert match.removed == ("column Heat", "category A of Line", "the gaps of Line")


def test_only_inputs_that_are_marked_as_added_leave_the_test_rows():
    old = Columns(Category("Line", ["A", "B"]), Number("Heat"))
    grown = Category("Line", ["A", "B", "C"]), Number("Heat"), Number("Noise", mean=0, gaps=True)
    assert match_columns(old, Columns(*grown, added=["Line=C", "Noise"])).keeps_test_rows
    assert not match_columns(old, Columns(*grown, added=["Noise"])).keeps_test_rows
    assert not match_columns(old, Columns(*grown[::-1], added=["Line=C", "Noise"])).keeps_test_rows


def test_a_circled_digit_is_a_name_and_not_a_columns_number(tmp_path) -> None:
    form = Form("classification", ("a", "b"), ("①",), Columns(Number("1")))
    assert form.adapt_reading(Reading()).header is None
    (path := tmp_path / "rows.csv").write_text("5\n6\n")
    assert form.align_new_rows(read_table(path, Reading(header=False))).names == ("1",)
