"""JSON Lines and a list of objects are tables, whichever keys each of their rows has."""

import gzip
import json
import math

import numpy as np
import pandas as pd
import pytest

from edgetrain import limits
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables import json_rows, line_limits, text_rows
from edgetrain.inputs.tables.cells import read_cell_text
from edgetrain.inputs.tables.nested_json import MIXED, OTHER_LISTS, UNEVEN_LISTS
from edgetrain.inputs.tables.reading import Reading, read_table

ROWS = [
    {"kind": "Total", "home": None, "usage": []},
    {"kind": "a", "fee": 1.125, "home": {"town": "Köln", "at": {"x": 1}}, "usage": [1, 2], "tags": ["p", "q"]},
    {"fee": "NaN", "home": {"town": "Bonn"}, "usage": [3, None], "tags": [], "late": True, "id": 2**60 + 1},
]
COLUMNS = {
    "kind": ["Total", "a", ""],
    "fee": ["", "1.125", "NaN"],
    "home.town": ["", "Köln", "Bonn"],
    "home.at.x": ["", "1", ""],
    "usage.0": ["", "1", "3"],
    "usage.1": ["", "2", ""],
    "tags": ["", "p;q", ""],
    "late": ["", "", "True"],
    "id": ["", "", str(2**60 + 1)],
}


def write_lines(rows):
    return "".join(f"{json.dumps(row, ensure_ascii=False)}\n" for row in rows)


def read(tmp_path, text, name="a.jsonl", **reading):
    (tmp_path / name).write_bytes(text.encode() if isinstance(text, str) else text)
    return read_table(tmp_path / name, Reading(**reading))


def list_texts(table):
    return {name: [*map(read_cell_text, cells)] for name, cells in zip(table.names, table.columns, strict=True)}


@pytest.fixture(params=["one piece", "a piece for each row"], autouse=True)
def _pieces(request, monkeypatch):
    if request.param != "one piece":
        monkeypatch.setattr(text_rows, "PIECE_CHARACTERS", 4)
        monkeypatch.setattr(json_rows, "LISTED_ROWS", 1)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("a.jsonl", write_lines(ROWS)),
        ("a.ndjson", write_lines(ROWS).replace("\n", "\r\n\r\n").encode("utf-16")),
        ("part-00000.json", write_lines(ROWS).encode("utf-8-sig")),
        ("20240301_101500_00042_abcde_1f2a.gz", gzip.compress(write_lines(ROWS).encode(), mtime=0)),
        ("a.json", json.dumps(ROWS, indent=2)),
        ("a.json.gz", gzip.compress(json.dumps(ROWS).encode(), mtime=0)),
    ],
    ids=lambda value: value if value[:1] in ("a", "p", "2") else "",
)
def test_every_key_of_any_row_is_a_column(tmp_path, name, text):
    table = read(tmp_path, text, name)
    assert (list_texts(table), table.notes) == (COLUMNS, [])
    np.testing.assert_array_equal(table.require_numbers(table.find("fee")).values, [math.nan, 1.125, math.nan])


@pytest.mark.parametrize(
    ("cells", "reason"),
    [
        ([[1, 2], [3, 4], [5]], UNEVEN_LISTS),
        ([[], [{"a": 1}]], OTHER_LISTS),
        ([[1, "a"], None], OTHER_LISTS),
        ([{"a": 1}, 2], MIXED),
    ],
)
def test_other_lists_are_left_out_for_their_reason(tmp_path, cells, reason):
    table = read(tmp_path, write_lines({"n": 1, "odd": cell} for cell in cells))
    assert (table.names, table.left_out) == (("n",), {"odd": reason})
    assert table.notes == [(f"Skipped the column odd, because {reason}", "a.jsonl")]


def test_the_milliseconds_of_pandas_are_dates_unless_the_task_knows_their_column(tmp_path):
    rows = [{"born": -86_400_000, "paid_at": 1_709_303_400_123, "bytes": 1_709_303_400_123}, {"bytes": 1e12}]
    born, paid = (pd.Timestamp(rows[0][name], unit="ms").isoformat("T", "milliseconds") for name in ("born", "paid_at"))
    assert list_texts(read(tmp_path, write_lines(rows))) == {
        "born": [born, ""],
        "paid_at": [paid, ""],
        "bytes": ["1709303400123", "1000000000000"],
    }
    assert list_texts(read(tmp_path, write_lines(rows), names=("paid_at",)))["paid_at"] == ["1709303400123", ""]


def test_an_import_counts_lines_and_a_prediction_positions(tmp_path):
    text = '\n{"a": 1}\n\n{"a": 2}\n'
    assert read(tmp_path, text).lines.tolist() == [2, 4]
    assert read(tmp_path, text, measured=("a",)).lines.tolist() == [0, 1]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('{"a": 1}\n{"a": 2', r"line 2 is not JSON \(EOF"),
        ('{"a": 1}\n[2]\n', "line 2 is not an object"),
        ('[{"a": 1}, 2]', "row 1 is not an object"),
        ('[{"a": 1},', "is not JSON"),
        ('{"a": ' * 1_000, "line 1 is not JSON"),
        (pd.DataFrame({"a": [1, 2], "b": [3, 4]}).to_json(), "orient='records'"),
        (pd.DataFrame({"a": [1, 2], "b": [3, 4]}).to_json(orient="split"), "orient='records'"),
        ("\n", "has no rows"),
    ],
    ids=range(8),
)
def test_other_json_is_refused(tmp_path, text, message):
    with pytest.raises(DataFileInvalid, match=message):
        read(tmp_path, text, "a.json")


def test_rows_with_keys_of_their_own_are_refused(tmp_path, monkeypatch):
    monkeypatch.setattr(json_rows, "FREE_CELLS", 0)
    with pytest.raises(DataFileInvalid, match="which most of its rows lack"):
        read(tmp_path, write_lines({f"user{at}": 1} for at in range(200)))


def test_a_list_has_a_limit_on_its_size_and_none_on_its_line(tmp_path, monkeypatch):
    text = gzip.compress(json.dumps([{"a": "x" * 10_000}] * 20).encode())
    monkeypatch.setattr(limits, "MAX_LINE_CHARACTERS", 100_000)
    assert len(read(tmp_path, text, "a.json.gz")) == 20
    monkeypatch.setattr(line_limits, "MAX_PIPE_BYTES", 100_000)
    with pytest.raises(DataFileInvalid, match="save it as JSON Lines"):
        read(tmp_path, text, "b.json.gz")


@pytest.mark.parametrize("row", ['{"a": 1, "b": 2, "a": 3}', '{"b": {"a": 1, "a": 2}, "c": "12:30"}'])
@pytest.mark.parametrize("form", ['{{"b": 0}}\n{}\n', '[{{"b": 0}}, {}]'])
def test_a_key_that_a_row_has_twice_is_refused(row, form, tmp_path):
    (path := tmp_path / "table.json").write_text(form.format(row))
    with pytest.raises(DataFileInvalid, match="'a' is given twice"):
        read_table(path, Reading())
