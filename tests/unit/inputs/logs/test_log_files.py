"""A log gives the same windows however its times are written, and its clock is found."""

import io
from datetime import datetime, timedelta

import numpy as np
import pytest

from edgetrain.datasets.logs.files import Log, Logs
from edgetrain.datasets.logs.survey import measure_period, survey_clock
from edgetrain.datasets.tables.files import TableOptions
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs import Windows
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.logs import encode
from edgetrain.inputs.logs.cutter import Cut
from edgetrain.inputs.logs.files import WHOLE
from edgetrain.inputs.logs.reader import LogReader, make_reading
from edgetrain.inputs.logs.sensors import Sensors
from edgetrain.inputs.tables.reading import Reading, read_table

SETTINGS = Windows(channels=("a",), rate=10, length=16, hop=12)
ROWS = [*range(64), *range(200, 240)]
EXPECTED = (np.array([0, 12, 24, 36, 48, 200, 212, 224])[:, None] + np.arange(16))[..., None]


def write_date(form):
    return lambda row: (datetime(2026, 3, 14, 9) + timedelta(seconds=row / 10)).strftime(form)


#: The column's name, a row's cell, and the start of the second window.
CLOCKS = [
    ("time", lambda row: row / 10, 1.2),
    ("time", lambda row: 100 * row, 1200),
    ("millis", lambda row: 100 * row + 7, 1207),
    ("timestamp", lambda row: 1.8e9 + row / 10, 1_800_000_001.2),
    ("timestamp", lambda row: 1_800_000_000 + row // 10, 1_800_000_001.2),
    ("timestamp", lambda row: 49 * 10**12 + 10**8 * row, 49_001_200_000_000),
    ("time", lambda row: f"{46095 + row / 864_000:.10f}", 46095.00001388889),
    ("time", write_date("%Y-%m-%d %H:%M:%S.%f"), "2026-03-14T09:00:01.200"),
    ("time", write_date("%Y-%m-%dT%H:%M:%S.%f+09:00"), "2026-03-14T09:00:01.200+09:00"),
    ("time", write_date("%Y-%m-%dT%H:%M:%S.%fZ"), "2026-03-14T09:00:01.200+00:00"),
    ("Zeit", write_date("%d.%m.%Y %H:%M:%S"), "2026-03-14T09:00:01.200"),
    ("time", write_date("%H:%M:%S.%f"), "09:00:01.200"),
    ("time", lambda row: f"00:{row / 10:04.1f}", "00:01.200"),
]


def write_log(name="time", write=lambda row: row / 10, rows=ROWS):
    return "".join([f"{name},a\n", *(f"{write(row)},{row}\n" for row in rows)])


def encode_text(text, **options):
    batches = [*encode.encode_file(SETTINGS, io.BytesIO(text.encode()), InputOrigin("day.csv", options=options))]
    return np.concatenate([batch.x for batch in batches]), [span for batch in batches for span in batch.spans]


@pytest.mark.parametrize(("name", "write", "start"), CLOCKS)
def test_each_notation_gives_the_same_windows_in_the_logs_own_time(tmp_path, name, write, start):
    (path := tmp_path / "day.csv").write_text(write_log(name, write))
    x, spans = encode_text(path.read_text())
    np.testing.assert_array_equal(x, EXPECTED)
    assert spans[1][0] == start
    table = read_table(path, Reading())
    reader = LogReader(SETTINGS)
    streamed = Cut.join([*(reader.feed(table.rows(slice(at, at + 3))) for at in range(0, 104, 3)), reader.finish()])
    np.testing.assert_array_equal(streamed.x, EXPECTED)
    assert reader.format_time(streamed.starts[1]) == start
    clock = survey_clock(Logs([Log("log", {WHOLE: path}, "one", "one")], TableOptions(), Sensors()), 1.6, None, None)
    assert (clock.column, clock.rate) == (name, 10)


@pytest.mark.parametrize("rows", [ROWS[::-1], np.random.default_rng(0).permutation(ROWS)])
def test_a_file_in_another_order_is_sorted(rows):
    np.testing.assert_array_equal(encode_text(write_log(rows=rows))[0], EXPECTED)


def test_a_log_without_times_needs_its_rate():
    text = write_log("b", rows=range(20))
    with pytest.raises(DataFileInvalid, match=r"no column time.*--rate"):
        encode_text(text)
    x, spans = encode_text(text, rate="5Hz")
    assert (spans, x[1, :3, 0].tolist()) == ([(0, 1.6), (1.2, 2.8)], [6, 6.5, 7])


@pytest.mark.parametrize(
    ("text", "options", "message"),
    [
        (write_log(rows=range(15)), {}, r"no whole window \(rows: 15, about 0.1 s apart\): expected 1.6 s"),
        (write_log(rows=[]), {}, "no whole window"),
        (write_log().replace(",5\n", ",err\n"), {}, "line 7: a is 'err'"),
        (write_log().replace(",5\n", ",1e39\n"), {}, "line 7: a is '1e39'"),
        (write_log(), {"rate": "20"}, "--rate only for logs without times"),
    ],
    ids=["short", "empty", "word", "huge", "two rates"],
)
def test_a_refusal_names_its_cause(text, options, message):
    with pytest.raises(DataFileInvalid, match=message):
        encode_text(text, **options)


@pytest.mark.parametrize(
    "write",
    [lambda _: "1.77244E+12", write_date("%m/%d/%Y %H:%M"), lambda row: 1.8e9 + row // 12 * 1.2 + row % 12 / 1000],
)
def test_no_rate_is_taken_from_times_that_are_rounded_away_or_those_of_bursts(tmp_path, write):
    (path := tmp_path / "day.csv").write_text(write_log(write=write, rows=range(1300)))
    with pytest.raises(DataFileInvalid, match="--ignore-column time and --rate"):
        survey_clock(Logs([Log("log", {WHOLE: path}, "one", "one")], TableOptions(), Sensors()), 1.6, None, None)


@pytest.mark.parametrize("writing", ["rounded", "jitter", "packets", "lost rows"])
def test_the_rate_is_found_from_an_uneven_clock(writing):
    draws = np.random.default_rng(0)
    times = np.r_[0:3000, 9000:12000] / 128
    written = {
        "rounded": times.round(3),
        "jitter": times + draws.normal(0, 0.004, 6000),
        "packets": (times[::5, None] + np.arange(5) * 1e-4).ravel(),
        "lost rows": times[draws.random(6000) > 0.05],
    }
    assert 1 / measure_period(written[writing]) == pytest.approx(128, rel=0.01)


def test_times_at_the_end_of_all_numbers_or_dates_do_not_overflow():
    with pytest.raises(DataFileInvalid, match=r"line 7: .* expected a time of at most"):
        encode_text(write_log(write=lambda row: 1e308 if row == 5 else row / 10))
    log = write_log(write=lambda row: f"9999-12-31T23:59:{58.45 + row / 10:.2f}", rows=range(16))
    batch, *_ = encode.encode_file(SETTINGS, io.BytesIO(log.encode()), InputOrigin("a.csv"))
    assert batch.spans[0][1] == "9999-12-31T23:59:59.999999"


@pytest.mark.parametrize("end", ["24", "24.0,-", "24.0,2.4e"])
@pytest.mark.parametrize("characters", [None, 1, 300])
def test_a_last_line_that_is_cut_off_is_left_out_with_a_note(tmp_path, monkeypatch, end, characters):
    if characters:
        monkeypatch.setattr(encode, "WHOLE_FILE_BYTES", 0)
        monkeypatch.setattr("edgetrain.inputs.tables.text_rows.PIECE_CHARACTERS", characters)
    (path := tmp_path / "day.csv").write_text(write_log() + end)
    with path.open("rb") as file:
        batches = [*encode.encode_file(SETTINGS, file, InputOrigin("day.csv"))]
    np.testing.assert_array_equal(np.concatenate([batch.x for batch in batches]), EXPECTED)
    assert "Skipped last lines that are cut off: day.csv, line 106" in [note for one in batches for note in one.notes]


def test_no_other_line_counts_as_cut_off(tmp_path):
    np.testing.assert_array_equal(encode_text(write_log().rstrip())[0], EXPECTED)
    for is_log, end, message in (
        (None, "24", "has 1 cells"),
        (True, "24\n25,1\n", "has 1 cells"),
        (True, '"24,1\n25,1\n', "line 106 has a quote that is not closed"),
    ):
        with pytest.raises(DataFileInvalid, match=message):
            read_table(tmp_path, Reading(is_log=is_log), (write_log() + end).encode())


def test_a_circled_digit_is_a_name_and_not_a_channels_number():
    assert make_reading(Windows(channels=("①",), rate=10, length=16, hop=12), Reading()).header is None
