"""The table of a workbook is found among its sheets, and its merged cells are filled."""

import pytest

from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.reading import Reading, read_table
from tests.helpers.workbooks import write_open_document, write_workbook

NAMES = ["age", "fee", "left"]
DATA = [NAMES, *([20 + at, 1.5 * at, "no" if at % 3 else "yes"] for at in range(60))]
OTHERS = {
    "a summary": [["left", "customers"], ["no", 40], ["yes", 20]],
    "means": [["left", "age", "fee"], ["no", 50, 45], ["yes", 48.5, 42.75]],
    "the data of a chart": [row[1:] for row in DATA],
    "a list of the columns": [["column", "meaning"], *([name, "text"] for name in NAMES)],
}


@pytest.fixture
def path(tmp_path):
    return tmp_path / "a.xlsx"


def read(path, names=("left",), **reading):
    table = read_table(path, Reading(names=names, **reading))
    return [[*table.names], *map(list, zip(*(cells.tolist() for cells in table.columns), strict=True))]


@pytest.mark.parametrize("names", [(), ("left",), NAMES])
@pytest.mark.parametrize("other", OTHERS)
def test_other_sheets_do_no_harm(path, names, other):
    write_workbook(path, Other=OTHERS[other], Data=DATA)
    assert read(path, names) == DATA
    assert read_table(path, Reading(names=names)).notes == [("Skipped sheets", "a.xlsx, Other")]


@pytest.mark.parametrize("state", ["hidden", "veryHidden"])
def test_a_hidden_sheet_is_read_only_on_request_or_if_it_is_the_only_table(path, state):
    write_workbook(path, {"Earlier": state}, Earlier=DATA, Data=DATA[:9])
    assert read(path) == read(path, ()) == DATA[:9]
    assert read(path, sheet="earlier") == DATA
    write_workbook(path, {"Data": state}, Cover=[["Customers"]], Data=DATA)
    assert read(path) == DATA


@pytest.mark.parametrize("june", [DATA[:3], [row[::-1] for row in DATA[:30]], [[*row, "x"] for row in DATA[:30]]])
def test_a_second_sheet_of_rows_is_refused_by_name(path, june):
    write_workbook(path, May=DATA, June=june)
    with pytest.raises(DataFileInvalid, match=r"the sheets May, June have the table's columns: .* or --sheet"):
        read(path)
    assert read(path, sheet="May") == DATA


def test_a_prediction_does_not_choose_between_old_and_new_rows(path):
    write_workbook(path, Old=DATA, New=[row[:2] for row in DATA])
    assert read(path, NAMES) == DATA
    with pytest.raises(DataFileInvalid, match="the sheets Old, New"):
        read(path, NAMES, measured=NAMES[:2])


def test_an_unknown_sheet_is_refused(path):
    write_workbook(path, May=DATA, June=DATA)
    with pytest.raises(DataFileInvalid, match="has no sheet July: expected --sheet with one of May, June"):
        read(path, sheet="July")


FILLED = [["plan", "age", "fee", "left"], ["a", 1, 7, "no"], ["a", 5, 5, "no"], ["b", 3, 4, "yes"], ["b", 9, 1, "yes"]]
STORED = [["a", 1, 7, "no"], [None, 5, None, None], ["b", 3, 4, "yes"], [None, 9, 1, "yes"]]


@pytest.mark.parametrize("names", [(), ("left",)])
def test_merged_cells_are_filled_except_titles_and_footnotes(path, names):
    rows = [["Customers"], [None], FILLED[0], *STORED, ["All fees in euros"], [None]]
    write_workbook(path, None, ["A1:D2", "A4:A5", "D4:D5", "B5:C5", "A6:A7", "A8:D9"], Data=rows)
    assert read(path, names) == FILLED


def test_a_huge_range_ends_with_the_table(path):
    write_workbook(path, None, ["A2:A3", "D2:D3", "B3:C3", "A4:A1048576", "E1:XFD1048576"], Data=[FILLED[0], *STORED])
    assert read(path) == FILLED


def test_a_row_or_a_column_that_only_widens_a_cell_is_no_copy(path):
    rows = [["fee", "left", None, "age"], [1, "no", None, 5], [None], [2, "yes", None, 6]]
    write_workbook(path, None, ["B1:C1", "A2:A3", "B2:C3", "D2:D3", "B4:C4"], Data=rows)
    assert read(path) == [["fee", "left", "", "age"], [1, "no", "", 5], [2, "yes", "", 6]]


def test_a_merged_total_is_no_example(path):
    rows = [["left", "plan", "fee", "age"], ["no", "a", 1, 7], ["yes", "b", 2, 5], ["no", "b", 4, 1]]
    write_workbook(path, None, ["A5:B5"], Data=[*rows, ["Total", None, 7, 13]])
    assert read(path) == rows


@pytest.mark.parametrize("names", [(), ("left",), ("left", "May.low", "May.high", "June.low", "age")])
def test_a_header_of_two_rows(path, names):
    header = [["May", None, "June", None, "left"], ["low", "high", "low", "age", None]]
    rows = [[1, 2, 3, 4, "no"], [5, 6, 7, 9, "yes"]]
    write_workbook(path, None, ["A1:B1", "C1:D1", "E1:E2"], Data=[*header, *rows])
    assert read(path, names) == [["May.low", "high", "June.low", "age", "left"], *rows]
    assert read_table(path, Reading(names=names)).notes == []


def test_a_task_that_has_the_upper_names_keeps_them(path):
    rows = [["Fees", None, "left"], ["low", "high", None], [1, 2, "no"], [5, 6, "yes"]]
    write_workbook(path, None, ["A1:B1", "C1:C2"], Data=rows)
    assert read(path, ("Fees", "left")) == [["Fees", "", "left"], *rows[2:]]


def test_merged_cells_of_libreoffice(tmp_path):
    """The first range is too large, as those of pandas are."""
    rows = [FILLED[0], [("a", 4), 1, 7, ("no", 2)], [None, 5, 5, None], [("b", 2), 3, 4, "yes"], [None, 9, 1, "yes"]]
    write_open_document(tmp_path / "a.ods", rows)
    assert read(tmp_path / "a.ods") == FILLED


def test_a_note_says_that_text_has_no_sheets(tmp_path):
    (tmp_path / "a.csv").write_text("fee,left\n1,no\n")
    assert read_table(tmp_path / "a.csv", Reading(sheet="May")).notes == [
        ("--sheet applies only to workbooks", "a.csv")
    ]
