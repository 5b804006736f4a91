"""Typed CSV and Parquet are read as they are, and every other file as a spreadsheet."""

import hashlib

import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import read_cell_text
from edgetrain.inputs.tables.pieces import read_pieces
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.inputs.tables.text_rows import MIN_BLOCK_LINES
from edgetrain.inputs.tables.typed_csv import format_header, format_rows, make_tag
from tests.helpers.typed_rows import LOOKALIKES, NAMES

#: For training on tables and on logs, and for predictions.
READINGS = Reading(), Reading(names=NAMES, is_log=True), Reading(names=NAMES, measured=("heat", "age"))
MEAN = LOOKALIKES["a mean"]


def write_csv(folder, rows, names=NAMES, mark="."):
    header = format_header(names, mark)
    path = folder / f"added{make_tag(header)}000001.csv"
    path.write_bytes(header + format_rows(rows, mark))
    return path


def write_parquet(folder, rows, names=NAMES):
    path = folder / "rows.parquet"
    pd.DataFrame(rows, columns=names).to_parquet(path)
    return path


def list_texts(rows):
    return [[*map(read_cell_text, row)] for row in rows]


def list_cells(table):
    return list_texts(zip(*(column.tolist() for column in table.columns), strict=True))


@pytest.mark.parametrize("write", [write_csv, write_parquet])
@pytest.mark.parametrize("case", LOOKALIKES)
def test_no_row_is_left_out(tmp_path, write, case):
    path = write(tmp_path, LOOKALIKES[case])
    for reading in READINGS:
        table = read_table(path, reading)
        assert (table.names, list_cells(table), table.notes) == (NAMES, list_texts(LOOKALIKES[case]), [])


@pytest.mark.parametrize("write", [write_csv, write_parquet])
def test_a_long_file_keeps_rows_like_its_header_and_empty_ones(tmp_path, write):
    rows = [("a", "b", "c"), ("#1", None, None), (None, None, None), ("x", "y", "z")] * MIN_BLOCK_LINES
    path = write(tmp_path, rows, ("a", "b", "c"))
    assert list_cells(read_table(path, Reading())) == list_texts(rows)
    assert [row for piece in read_pieces(path, Reading()) for row in list_cells(piece)] == list_texts(rows)


CELLS = st.sampled_from(["total", "sep=;", "a", "1", "kg"]) | st.text(',;"\t|# \r\n1aé\x01', max_size=5)


@settings(max_examples=60, deadline=None)
@given(
    st.integers(1, 3).flatmap(lambda width: st.lists(st.tuples(*[CELLS] * width), min_size=1, max_size=4)), st.data()
)
def test_any_cells_are_read_as_they_were_written(tmp_path_factory, rows, data):
    names = data.draw(st.sampled_from([None, ("#id", "a;b", "c,d")[: len(rows[0])]]))
    path = write_csv(tmp_path_factory.mktemp("rows"), rows, names, data.draw(st.sampled_from(".,")))
    table = read_table(path, Reading(names=names or ()))
    assert list_cells(table) == list_texts(rows)
    assert table.names == (names or ("1", "2", "3")[: len(rows[0])])


@pytest.mark.parametrize("mark", [".", ","])
@pytest.mark.parametrize("given_mark", [None, ".", ","])
def test_options_for_the_folders_other_files_change_no_row(tmp_path, mark, given_mark):
    path = write_csv(tmp_path, [(1.125, 2), (1.125, 4), (1.125, 3)], ("é", "b"), mark)
    table = read_table(path, Reading(encoding="windows-1252", header=False, decimal=given_mark))
    assert table.require_numbers(table.place("é", "")).values.tolist() == [1.125] * 3


def test_totals_are_skipped_on_request_in_parquet_and_not_in_a_devices_rows(tmp_path):
    skip = Reading(totals="skip")
    assert list_cells(read_table(write_parquet(tmp_path, MEAN), skip)) == list_texts(MEAN[:-1])
    table = read_table(path := write_csv(tmp_path, MEAN), skip)
    assert list_cells(table) == list_texts(MEAN)
    assert table.notes == [("--totals skip does not apply to the rows that a device has stored", path.name)]


def test_the_names_of_parquet_are_never_a_row(tmp_path):
    table = read_table(write_parquet(tmp_path, [(5, 6)], ("0", "1")), Reading(header=False))
    assert (table.names, list_cells(table)) == (("1", "2"), [["5", "6"]])


@pytest.mark.parametrize(
    ("header", "rows", "expected"),
    [
        ("a,b\r\n", "1,x\r\n3,y\r\n2,mean\r\n", [["1", "x"], ["3", "y"], ["2", "mean"]]),
        ("a;b,c\r\n", "1,x\r\n3,y\r\n2,mean\r\n", [["1", "x"], ["3", "y"], ["2", "mean"]]),
        ("", "1,5;x\r\n2;y\r\n3,5;sum\r\n", [["1,5", "x"], ["2", "y"], ["3,5", "sum"]]),
    ],
)
def test_the_rows_that_release_0_7_has_joined_are_typed(tmp_path, header, rows, expected):
    path = tmp_path / f"added{hashlib.sha256(header.encode('utf-8-sig')).hexdigest()[:16]}-000001.csv"
    path.write_bytes((header + rows).encode("utf-8-sig"))
    assert list_cells(read_table(path, Reading())) == expected


def test_a_file_that_a_spreadsheet_has_saved_or_renamed_is_a_spreadsheet(tmp_path):
    path = write_csv(tmp_path, MEAN)
    body = path.read_bytes()
    path.write_bytes(body.replace(b",", b";"))
    (renamed := tmp_path / "own.csv").write_bytes(body)
    for file in (path, renamed):
        assert list_cells(read_table(file, Reading())) == list_texts(MEAN[:-1])


def test_an_owners_edits_are_skipped_or_refused_as_in_any_file(tmp_path):
    path = write_csv(tmp_path, MEAN)
    body = path.read_bytes()
    path.write_bytes(body + b"\r\n# checked\r\n")
    assert list_cells(read_table(path, Reading())) == list_texts(MEAN)
    path.write_bytes(body + b'A,1,2,"low\r\nA,1,2,low\r\nA,1,2,low\r\n')
    with pytest.raises(DataFileInvalid, match="line 8 has a quote that is not closed"):
        read_table(path, Reading())
