"""A row's answer follows from the row and the version: not from the other rows, and not from the entrance."""

import csv
import io
import json
import random
import re
import warnings
from datetime import datetime
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import DataOptions
from edgetrain.clients.device.sources import StandardInput
from edgetrain.errors import InputInvalid, UsageError
from edgetrain.inputs.tables.dates import START, YEAR
from edgetrain.inputs.tables.reading import Reading
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import read_body
from edgetrain.tables import Category, Columns, Date, Number
from tests.helpers.entrances import ask_device
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_version

NUMBERS = [
    "1.250",
    "1,250",
    "1.300,5",
    "1,300.5",
    "0,982",
    "2.5",
    "100",
    "None",
    "",
    "NA",
    "-999",
    "Y",
    "N",
    "F",
    "warm",
    "-nan",
]
WORDS = ["None", "1", "1.0", "2", "3+", "average", "Total", "007", "7", "07", "NA", "Y", "no", "", "number", "1,250"]
DATES = [
    "2023-02-07",
    "07.02.2023",
    "07/02/2023",
    "13/02/2023",
    "02/13/2023",
    "06:00",
    "2023-02-07 06:00+09:00",
    "1675717200000",
    "",
]
KINDS = {
    "number": (
        NUMBERS,
        [{}, {"mean": 0.5}, {"mean": 1300.0, "deviation": 200.0, "decimal": ","}, {"mean": 9.0, "thousands": "."}],
    ),
    "word": (
        WORDS,
        [{"values": ["1", "2", "3+", "None"]}, {"values": ["007", "7", "average"]}, {"values": ["no", "yes"]}],
    ),
    "date": (DATES, [{}, {"day_first": True, "zone": "+09:00"}, {"day_first": False, "zone": "local"}]),
}


@pytest.fixture(autouse=True)
def matrices(monkeypatch):
    use_matrices(monkeypatch)


def version_with(folder, *columns):
    """Write a regression whose answers are its encoded inputs."""
    encoding = Columns(*columns, missing=["-999"])
    labels = tuple(f"x{at}" for at in range(encoding.width))
    spec = spec_for((encoding.width,), labels, "regression", table_columns=encoding.to_json())
    return write_version(folder, spec, np.eye(encoding.width))


def as_csv(rows, separator):
    csv.writer(text := io.StringIO(), delimiter=separator).writerows([[*KINDS], *rows])
    return text.getvalue().encode()


def ask_api(predictor, rows, form, separator):
    """Return the answers, or the position of the row that the refusal names."""
    instances = json.dumps({"instances": [dict(zip(KINDS, row, strict=True)) for row in rows]}).encode()
    body, kind = (as_csv(rows, separator), "text/csv") if form == "csv" else (instances, "application/json")
    try:
        return predictor.predict(read_body(predictor, body, kind, None, separator)).values.tolist()
    except InputInvalid as error:
        return int(re.search(r"(?:line|row) (\d+)", str(error))[1]) - 2 * (form == "csv")


@pytest.mark.parametrize("seed", range(12))
def test_every_row_gets_the_same_answer_alone_in_any_batch_and_in_any_order(tmp_path, seed):
    draws = random.Random(seed)
    number, word, date = (draws.choice(settings) for _, settings in KINDS.values())
    columns = Number("number", **number), Category("word", gaps=True, **word), Date("date", ["hour", "year"], **date)
    predictor = Predictor(version_with(tmp_path, *columns))
    separator = ",;"[seed % 2]
    rows = [row for _ in range(24) if any(row := tuple(draws.choice(cells) for cells, _ in KINDS.values()))]
    alone = {row: ask_api(predictor, [row], "json", separator) for row in rows}
    good = [row for row in rows if alone[row] != 0]
    assert 1 < len(good) < len(rows)
    for form in ("csv", "json"):
        for size in (1, 2, len(good)):
            batch = draws.sample(good, size)
            assert ask_api(predictor, batch, form, separator) == [alone[row][0] for row in batch]
        mixed = draws.sample(rows, len(rows))
        assert alone[mixed[ask_api(predictor, mixed, form, separator)]] == 0
    lines, messages = ask_device(predictor, StandardInput(io.BytesIO(as_csv(mixed, separator))))
    answered = {line["line"]: [*line["values"].values()] for line in lines}
    for line, row in enumerate(mixed, 2):
        if alone[row] == 0:
            assert line not in answered
            assert any(f", line {line}:" in message for message in messages)
        else:
            assert answered[line] == pytest.approx(alone[row][0], rel=1e-5, abs=1e-6)


def read_cell(folder, column, cell, separator=",", **options):
    """Return the inputs for a cell that is alone in a file."""
    version = version_with(folder, column, Number("other"))
    with (file := folder / "new.csv").open("w", newline="") as opened:
        csv.writer(opened, delimiter=separator).writerows([["it", "other"], [cell, 0]])
    return edgetrain.predict(version, DataOptions(csv=file, **options)).values[0, :-1].tolist()


@pytest.mark.parametrize(
    ("column", "cell", "separator", "wanted"),
    [
        (Number("it"), "1.250", ",", 1.25),
        (Number("it"), "1,250", ";", 1.25),
        (Number("it", 1300, 200), "1.250", ",", 1.25),
        (Number("it", 1300, 200), "1.250", ";", 1250),
        (Number("it", 1300, 2000, decimal=",", thousands="."), "1.250", ",", 1250),
        (Number("it", 88, 250, thousands=","), "9,999", ",", 9999),
        (Number("it", 1.2, 0.1, decimal=","), "1.025", ",", 1.025),
        (Number("it", 400, 900, decimal=","), "1,025", ",", 1.025),
        (Number("it", 400, 900, decimal="."), "1.025", ";", 1.025),
        (Number("it", 0.3), "Y", ",", 1),
        (Number("it", 5), "None", ",", 5),
    ],
)
def test_what_decides_a_number(tmp_path, column, cell, separator, wanted):
    assert read_cell(tmp_path, column, cell, separator) == pytest.approx([wanted])


def test_a_number_with_two_readings_needs_the_users_word(tmp_path):
    with pytest.raises(
        UsageError, match=r"line 2: it is '1.250', which may be 1.25 or 1250: .* or decimal_mark=\"point\" or comma"
    ):
        read_cell(tmp_path, Number("it", 400, 900), "1.250", ";")
    for mark, wanted in (("point", 1.25), ("comma", 1250)):
        assert read_cell(tmp_path, Number("it", 400, 900), "1.250", ";", decimal_mark=mark) == [wanted]


def test_other_rows_that_contradict_a_reading_cause_a_note(tmp_path):
    found = edgetrain.predict(version_with(tmp_path, Number("it")), [{"it": "1.300,5"}, {"it": "1.250"}])
    assert found.values.ravel().tolist() == [1300.5, 1.25]
    assert found.notes == (
        "'1.250' in it is read as 1.25, although other rows have the decimal mark ',': the rows, row 1",
    )


def test_codes_stay_apart(tmp_path):
    codes = Category("it", ["007", "7", "250.1", "250.10", "012", "NA"])
    for cell, place in (("007", 0), ("7", 1), ("250.1", 2), ("250.10", 3), ("12.0", 4), ("NA", 5)):
        assert read_cell(tmp_path, codes, cell) == np.eye(6)[place].tolist()
    with pytest.raises(UsageError, match="it is '07': expected one of 007, 7, spelled like this"):
        read_cell(tmp_path, codes, "07")


def years(*moment):
    return pytest.approx([(datetime(*moment) - START).total_seconds() / YEAR], abs=4e-6)


def test_an_order_of_dates_that_training_has_not_shown_is_not_guessed(tmp_path):
    unknown = Date("it", ["year"])
    american = Date("it", ["year"], day_first=False)
    assert read_cell(tmp_path, unknown, "07.02.2023") == years(2023, 2, 7)
    assert read_cell(tmp_path, unknown, "02/13/2023") == years(2023, 2, 13)
    assert read_cell(tmp_path, american, "07/02/2023") == years(2023, 7, 2)
    for column, cell in ((unknown, "07/02/2023"), (american, "07.02.2023")):
        with pytest.raises(
            UsageError, match='expected 2023-02-07 or 2023-07-02, or date_order="day-first" or month-first'
        ):
            read_cell(tmp_path, column, cell)
        assert read_cell(tmp_path, column, cell, date_order="day-first") == years(2023, 2, 7)
    with pytest.raises(UsageError, match="it is '06:00': expected a date with this time"):
        read_cell(tmp_path, unknown, "06:00")
    with pytest.raises(UsageError, match="it is 'Total': remove this row if it is a total"):
        read_cell(tmp_path, unknown, "Total")


def test_each_entrance_names_its_own_remedy(tmp_path):
    predictor = Predictor(version_with(tmp_path, Date("it", ["year"])))
    row = {"it": "07/02/2023"}
    body = json.dumps({"instances": [row]}).encode()
    with pytest.raises(InputInvalid, match=r"or the query date_order=day-first or month-first$"):
        predictor.predict(read_body(predictor, body, "application/json"))
    with pytest.raises(
        UsageError, match=r"expected 2023-02-07 or 2023-07-02, or date_order=\"day-first\" or month-first$"
    ):
        edgetrain.predict(tmp_path, [row])
    _, (message,) = ask_device(predictor, StandardInput(io.BytesIO(json.dumps(row).encode())))
    assert message.endswith("or --date-order day-first or month-first")
    (line,), _ = ask_device(predictor, StandardInput(io.BytesIO(b"it\n07/02/2023\n"), Reading(day_first=True)))
    assert [line["values"]["x0"]] == pytest.approx([23.1], abs=0.01)


@pytest.mark.parametrize(("trained", "given"), [("+09:00", "Asia/Tokyo"), ("+09:00", "Europe/Berlin"), ("local", None)])
def test_a_frame_and_its_json_mean_the_same_moments(tmp_path, trained, given):
    version = version_with(tmp_path, Date("it", ["hour", "weekday"], zone=trained))
    local = pd.Series(pd.to_datetime(["2023-02-07 06:00", "2023-07-01 23:30", None])).astype("datetime64[ns]")
    frame = pd.DataFrame({"it": local if given is None else local.dt.tz_localize("Asia/Tokyo").dt.tz_convert(given)})
    wanted = edgetrain.predict(version, [{"it": "2023-02-07 06:00"}, {"it": "2023-07-01 23:30"}, {"it": None}]).values
    assert wanted[0, 0] == 1
    with warnings.catch_warnings(action="ignore"):  # pandas 3 deprecates its default
        documents = [json.loads(frame.to_json(orient="records", date_format=form)) for form in ("iso", "epoch")]
    for rows in (frame, frame.to_dict("records"), {"it": local.to_numpy()}, *documents):
        np.testing.assert_allclose(edgetrain.predict(version, rows).values, wanted, atol=1e-6)


def test_a_zone_that_cannot_be_converted(tmp_path):
    with pytest.raises(UsageError, match="the training data had no zone: expected what their clocks would show"):
        read_cell(tmp_path, Date("it", ["hour"], zone="local"), "2023-02-07 06:00+09:00")
    found = edgetrain.predict(version_with(tmp_path, Date("it", ["hour"])), [{"it": "2023-02-07 06:00:00+09"}])
    assert found.values[0, 0] == 1, "an earlier version answers as before"
    assert "with a zone are taken as they are written" in found.notes[0]


def test_earlier_readers_find_no_new_field_in_a_column():
    columns = Columns(Number("a", decimal=",", thousands="."), Date("b", ["hour"], day_first=False, zone="+01:00"))
    stored = json.loads(json.dumps(columns.to_json()))
    assert stored["columns"] == [{"kind": "number", "name": "a"}, {"kind": "date", "name": "b", "parts": ["hour"]}]
    assert Columns.of_json(stored).columns == columns.columns
    assert Columns.of_json({"columns": stored["columns"], "missing": []}).columns[1].day_first is None


def test_no_row_is_tidied_away(tmp_path):
    version = version_with(tmp_path, Number("a", 1), Number("b", 1), Category("c", ["Łódź", "average"]))
    text = "Rooms\na,b,c\nm,kg,\n2,2,Łódź\n,,average\n4,4,Łódź\n# checked\n3,3,average\nSource: the town hall\n"
    (file := Path(tmp_path, "new.csv")).write_text(text, "windows-1250")
    found = edgetrain.predict(version, file)
    assert (found.lines.tolist(), found.values[:, 2:].argmax(1).tolist()) == ([4, 5, 6, 8], [0, 1, 0, 1])
    assert found.values[:, 2:].sum() == 4
    lines, messages = ask_device(Predictor(version), StandardInput(io.BytesIO(file.read_bytes())))
    assert [[*line["values"].values()] for line in lines] == found.values.tolist()
    assert [message for message in messages if "Skipped" in message] == [
        "Skipped lines above the table: -, line 1",
        "Skipped lines that describe the columns: -, line 3",
        "Skipped lines with only a remark: -, lines 7, 9",
    ]


def test_labels_stay_text_in_a_terminal_and_in_any_spreadsheet(tmp_path):
    labels = ("\x1b[2Jwell", "ill;=2+3", "a\t=1\n@b", "-2.5", "=1")
    version = write_version(tmp_path, spec_for((1,), labels), np.ones((1, 5)))
    edgetrain.predict(version, np.ones((1, 1))).write(text := io.StringIO())
    assert text.getvalue().splitlines()[0] == "line,prediction,\\x1b[2Jwell,ill;'=2+3,a\\t=1\\n@b,-2.5,'=1"
