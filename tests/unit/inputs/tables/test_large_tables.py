"""pyarrow reads large files in pieces.

Whatever is asked of such a table, the answer is that of `csv` and Python's `float`.
"""

import errno
import random
import tracemalloc
from dataclasses import replace
from datetime import datetime, timedelta

import numpy as np
import pytest

from edgetrain.common import spool
from edgetrain.common.text import decoding
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.tables import iso_times, quotes, text_rows
from edgetrain.inputs.tables.arrow_text import split_text
from edgetrain.inputs.tables.cells import distinct
from edgetrain.inputs.tables.columns import Columns, Date, Number
from edgetrain.inputs.tables.packed import PackedColumn
from edgetrain.inputs.tables.parsed_files import keep_parsed_files
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.inputs.tables.survey import ColumnSurvey

ODD_CELLS = [
    *("", " ", "NA", "?", ".", "-", "nan", "inf", "1e999", "None", "#DIV/0!", "-999", "true", "Total", "c1", "12:30"),
    *(
        "1_000",
        "0x1F",
        "+5",
        "-0.0",
        "007",
        "1.",
        ".5",
        "1e",
        " 7 ",
        "1 2",
        "1.250",
        "1,250",
        "(4)",
        "\u22123",
        "\u0663",
    ),
    *('"3"', '"1,5"', '"1;5"', '"a ""b"""', '"two\nlines"', '5"', "größer", "\xa0", "x" * 900, "2024-13-01 00:00"),
]
KINDS = [
    lambda rng: str(rng.randint(-20, 2000)),
    lambda rng: f"{rng.gauss(0, 9):.2f}",
    lambda rng: f"{rng.uniform(1, 9):.3f}",
    lambda rng: repr(rng.gauss(0, 1) * 10.0 ** rng.randint(-30, 30)),
    lambda rng: f'"{rng.gauss(0, 9):.2f}"'.replace(".", ","),
    lambda rng: rng.choice(["red", "green", '"dark blue"', "grün"]),
    lambda rng: f"id{rng.randint(0, 99)}",
    lambda rng: (datetime(2020, 1, 1) + timedelta(seconds=rng.uniform(0, 1e8))).isoformat(),
    lambda rng: f"2024-03-{rng.randint(10, 30)}T10:{rng.randint(10, 59)}:00+02:00",
]


def write_file(rng, path):
    kinds = rng.choices(KINDS, k=rng.randint(1, 4))
    separator = rng.choice([",", ",", ", ", ";", "\t", "  "])
    names = separator.join(f"c{at}" for at in range(len(kinds)))
    oddness = rng.choice([0, 0.02, 0.1])
    lines = [names]
    for _ in range(30):
        lines.append(separator.join(rng.choice(ODD_CELLS) if rng.random() < oddness else kind(rng) for kind in kinds))
        if rng.random() < oddness:
            empty = separator * (len(kinds) - 1)
            lines.append(rng.choice(["", "# a remark", names, empty, f"remark{empty}"]))
    ending = rng.choice(["\n", "\r\n", "\r", "\r\r\n"])
    text = ending.join(lines) + ending
    encoding = rng.choice(["utf-8", "utf-8-sig", "utf-16", "windows-1252"])
    path.write_bytes(text[: rng.choice([None, None, -1, -5])].encode(encoding, "replace"))


def attempt(function, *arguments):
    try:
        return function(*arguments)
    except DataFileInvalid as error:
        return str(error)


def encode(table, column, alone):
    table = replace(table, notes=[])
    return Columns(column).encode(table, alone=alone).tobytes(), table.notes


def ask_everything(path, reading):
    table = read_table(path, reading)
    answers = [table.names, table.lines.tolist(), sorted(table.notes)]
    rows = np.arange(len(table))
    for part in (table.rows(rows[::-2]), *table.rows(slice(1, None)).split([rows[:-1:2], rows[1:-1:2]])):
        answers += [(cells.tolist(), repr(part.numbers(at).values.tolist())) for at, cells in enumerate(part.columns)]
    for at, name in enumerate(table.names):
        numbers = table.numbers(at)
        survey = ColumnSurvey(name)
        different, codes = distinct(table.columns[at])
        survey.add(table, at)
        proposal = attempt(survey.proposal)
        answers += [
            different,
            codes.tolist(),
            repr(numbers.values.tolist()),
            numbers.gaps.tolist(),
            numbers.doubt,
            proposal,
        ]
        for column in (proposal, Number(name, 2.0, decimal=","), Date(name, ["hour"], zone="+01:00")):
            if not isinstance(column, str):
                answers += [attempt(encode, table, column, alone) for alone in (False, True)]
    return answers


@pytest.fixture
def small_pieces(monkeypatch):
    def use(characters, memory=spool.MEMORY_BYTES):
        monkeypatch.setattr(text_rows, "MIN_BLOCK_LINES", 1)
        monkeypatch.setattr(text_rows, "MIN_ARROW_CHARACTERS", 0)
        monkeypatch.setattr(text_rows, "PIECE_CHARACTERS", characters)
        monkeypatch.setattr(spool, "MEMORY_BYTES", memory)

    return use


@pytest.mark.parametrize("seed", range(60))
def test_the_fast_path_equals_the_careful_one(seed, tmp_path, monkeypatch, small_pieces):
    rng = random.Random(seed)
    path = tmp_path / "table.csv"
    write_file(rng, path)
    reading = Reading(
        names=["c0"],
        missing=rng.choice([(), (), ("-999", "id7")]),
        decimal=rng.choice([None, None, ".", ","]),
        is_log=rng.choice([None, True]),
        measured=rng.choice([None, None, ["c0"]]),
    )
    with monkeypatch.context() as careful:
        careful.setattr(iso_times, "MIN_CELLS", 10**9)
        expected = attempt(ask_everything, path, reading)
    small_pieces(rng.choice([60, 300, 10**6]), memory=rng.choice([0, 10**6]))
    monkeypatch.setattr(decoding, "READ_BYTES", 51)
    assert attempt(ask_everything, path, reading) == expected


def test_a_block_has_the_cells_that_csv_finds():
    rng = random.Random(0)
    blocks = 0
    for _ in range(3000):
        text = "".join(rng.choices(["a", "é", ",", " ", '"', '"b,"', "\n", "\r", "\ufeff"], k=rng.randint(1, 9)))
        separator = rng.choice(", ")
        if (block := split_text(text, separator, 1)) is not None:
            reader = quotes.split_cells(text.splitlines(keepends=True), separator)
            assert block.list_rows() == [(reader.line_num, tuple(cells)) for cells in reader if cells], text
            blocks += 1
    assert blocks > 300


@pytest.mark.parametrize(("separator", "mark"), [(",", "."), (";", ","), ("\t", "."), ("   ", ".")])
def test_plain_numbers_never_become_strings(separator, mark, tmp_path, monkeypatch):
    lines = (f'"r{at}"{separator}{at}{mark}25{separator}{at if at % 9 else "NA"}\r\n' for at in range(400))
    (path := tmp_path / "table.csv").write_text(separator.join("abc") + "\r\n" + "".join(lines))
    monkeypatch.setattr(text_rows, "MIN_ARROW_CHARACTERS", 0)
    monkeypatch.setattr("edgetrain.inputs.tables.cells._index_pieces", None)
    monkeypatch.setattr("edgetrain.inputs.tables.reading.select_rows", None)
    x = Columns(Number("b"), Number("c", mean=-1)).encode(read_table(path, Reading()))
    assert x.tolist() == [[at + 0.25, at if at % 9 else -1] for at in range(400)]


@pytest.mark.parametrize("has_pyarrow", [True, False])
def test_long_columns_are_read_as_pandas_reads_them(has_pyarrow, tmp_path, monkeypatch):
    import pandas as pd

    rng = np.random.default_rng(0)
    count = 30_000
    frame = pd.DataFrame(
        {
            "shop": [*rng.choice(["north", 'the "old" one', "Łódź, centre"], count - 1), "last"],
            "sorted": np.maximum(np.arange(count) - 5000, 0),
            "age": rng.integers(18, 80, count),
            "fee": rng.normal(size=count),
            "rare": np.where(rng.random(count) < 0.01, np.nan, rng.normal(size=count).round(3)),
        }
    )
    frame.to_csv(path := tmp_path / "table.csv", index=False)
    monkeypatch.setattr(text_rows, "MIN_ARROW_CHARACTERS", 0)
    monkeypatch.setattr(text_rows, "PIECE_CHARACTERS", 500_000)
    if has_pyarrow:
        monkeypatch.setattr("edgetrain.inputs.tables.reading.select_rows", None)
    else:
        monkeypatch.setattr(text_rows, "find_spec", lambda _: None)
        monkeypatch.setattr("edgetrain.inputs.tables.arrow_text.split_text", None)
    table = read_table(path, Reading())
    for rows in (slice(None), np.arange(7, count, 3)):
        part = table.rows(rows)
        for place, name in enumerate(frame):
            expected = frame[name].to_numpy()[rows]
            different, codes = distinct(part.columns[place])
            if name == "shop":
                assert different == [*pd.unique(expected)]
            else:
                np.testing.assert_array_equal(part.numbers(place).values, expected)
            assert [different[code] for code in codes] == part.columns[place].tolist()


def test_a_large_parquet_file_is_read_as_a_small_one(tmp_path, small_pieces):
    import pyarrow as pa
    from pyarrow import parquet

    columns = {
        "x": [None if at == 3 else at / 7 for at in range(30)],
        "id": [2**60 + at % 4 for at in range(30)],
        "when": [datetime(2020, 1, 1) + timedelta(hours=at * 7919 % 9000) for at in range(30)],
        "flag": [at % 2 == 0 for at in range(30)],
        "kind": [["a", "b", None][at % 3] for at in range(30)],
    }
    parquet.write_table(pa.table(columns), path := tmp_path / "table.parquet")

    def read():
        table = read_table(path, Reading())
        surveys = [ColumnSurvey(name, is_kept=True) for name in columns]
        for at, survey in enumerate(surveys):
            survey.add(table, at)
        proposals = [survey.proposal() for survey in surveys]
        return proposals, Columns(*proposals).encode(table).tolist(), table.columns[1].tolist(), table.lines.tolist()

    expected = read()
    small_pieces(400, memory=0)
    assert isinstance(read_table(path, Reading()).columns[0], PackedColumn)
    assert read() == expected


def test_a_table_that_does_not_fit_waits_on_the_disk(tmp_path, small_pieces):
    (path := tmp_path / "table.csv").write_text("a,b,c,d,e\n" + "1.5,2.5,3.5,4.5,5.5\n" * 20_000)
    small_pieces(40_000, memory=10_000)
    tracemalloc.start()
    try:
        table = read_table(path, Reading(totals="keep"))
        held = tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert held < 20 * len(table)  # a line's number has 8 bytes, and its cells would have 55
    assert table.numbers(3).values.sum() == 4.5 * 20_000


def test_a_full_disk_names_its_remedy(tmp_path, small_pieces, monkeypatch):
    def refuse(**_):
        raise OSError(errno.ENOSPC, "No space left on device")

    (path := tmp_path / "table.csv").write_text("a,b\n1,2\n")
    small_pieces(100, memory=0)
    monkeypatch.setattr("tempfile.TemporaryFile", refuse)
    with pytest.raises(UsageError, match=r"No space left on device.*set TMPDIR"):
        read_table(path, Reading())


def test_a_file_is_parsed_again_only_if_it_or_its_layout_changes(tmp_path):
    (path := tmp_path / "table.csv").write_text("a,b\n1,2\n")
    with keep_parsed_files():
        first = read_table(path, Reading())
        first.notes.append(("a remark", "of the first reader"))
        second = read_table(path, Reading(names=["a"], missing=["2"]))
        assert second.columns[0] is first.columns[0]
        assert (second.notes, second.numbers(1).gaps.tolist()) == ([], [True])
        assert read_table(path, Reading(header=False)).names == ("1", "2")
        path.write_text("a,b\n1,2\n5,7\n")
        assert len(read_table(path, Reading())) == 2
