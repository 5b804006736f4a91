"""Logs and sounds get the same answers from files, Python, the command and the API."""

import base64
import csv
import io
import json
import sys
import tracemalloc
from pathlib import Path

import numpy as np
import pytest
from jsonschema import Draft202012Validator
from typer.testing import CliRunner

import edgetrain
from edgetrain import limits
from edgetrain.cli.app import app
from edgetrain.contracts import DataIndex
from edgetrain.errors import UsageError
from edgetrain.inputs import Arrays, Sound, Windows
from edgetrain.inputs.logs import encode, reader
from edgetrain.inputs.tables import text_rows
from edgetrain.models.evaluation.interface_changes import describe_change
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.raw_inputs import complete_spec
from edgetrain.models.inference.self_test import load_tested
from edgetrain.predicting.answering import predict_in_batches
from edgetrain.predicting.at_endpoint import predict_at_endpoint
from edgetrain.server.comparison.on_test_set import NotComparable, convert_inputs
from tests.helpers.api.bad_requests import sent
from tests.helpers.api.openapi import schema_of
from tests.helpers.fakes.images import jpeg
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_version
from tests.helpers.sounds import save_sound

WINDOWS = Windows(channels=("Höhe", "b"), rate=10, length=10, hop=10)
SOUND = Sound(window=8000, hop=8000)
#: Seconds 100 to 103, of which the second one goes down.
ROWS = [{"time": 100_000 + 100 * at, "Höhe": (0.5, -0.5, 0.25)[at // 10], "b": 0} for at in range(30)]
EXPECTED = [(100_000, 101_000, "up"), (101_000, 102_000, "down"), (102_000, 103_000, "up")]
RECORDING = save_sound(np.repeat([0.25, 0, -0.25], 8000))


def format_log(rows, names=("time", "Höhe", "b")):
    return "".join(
        ",".join(map(str, cells)) + "\n" for cells in [names, *([row[name] for name in names] for row in rows)]
    )


def make_spec(settings, **changes):
    settings = settings.model_copy(update=changes)
    return spec_for(settings.shape, ("down", "up"), input_kind=settings.to_json())


@pytest.fixture
def serve(api, tmp_path, monkeypatch):
    """Return a function that serves the folder `model`, whose logits are minus and plus a window's mean."""
    use_matrices(monkeypatch)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(reader, "BATCH_NUMBERS", 20)
    Path("log.csv").write_text(format_log(ROWS), "utf-8")

    def publish(settings):
        spec = make_spec(settings)
        folder = write_version(tmp_path / "model", spec, np.tile([-1, 1], (spec.x.size, 1)) / spec.x.size)
        api.endpoints.predictors["pumps"] = Predictor(folder)
        api.endpoints.version = "1"
        api.versions.publish("pumps", 1, {path.name: path.read_bytes() for path in folder.iterdir()})
        api.versions.promote("pumps", 1)
        return lambda body, kind="application/json", query="": api.ask(
            "POST", f"/predictions?task=pumps{query}", headers={"content-type": kind}, body=body
        )

    return publish


def list_windows(found):
    if isinstance(found, edgetrain.Predictions):
        return [*zip(found.starts, found.ends, found.classes, strict=True)]
    Draft202012Validator(schema_of("POST /predictions", 200)).validate(found.json)
    return [(one["start"], one["end"], one["label"]) for one in found.json["predictions"]]


def test_a_slow_channel_may_be_in_a_single_row_of_a_request(serve):
    ask = serve(WINDOWS.model_copy(update={"slow_channels": {"b": 3.0}}))
    rows = [ROWS[0], *({"time": row["time"], "Höhe": row["Höhe"]} for row in ROWS[1:])]
    assert list_windows(ask(json.dumps({"instances": rows}).encode())) == EXPECTED


def test_a_log_gets_a_line_for_each_window_by_every_entrance(serve, api):
    ask = serve(WINDOWS)
    body = Path("log.csv").read_bytes()
    for data in ("log.csv", body, ROWS, {name: [row[name] for row in ROWS] for name in ROWS[0]}):
        assert list_windows(edgetrain.predict("model", data)) == EXPECTED
    assert list_windows(predict_at_endpoint(api.versions, api.endpoints, "pumps", "log.csv")) == EXPECTED
    assert list_windows(ask(body, "text/csv")) == list_windows(ask(sent(instances=ROWS))) == EXPECTED
    printed = CliRunner().invoke(app, ["predict", "./model", "log.csv"]).stdout
    names, *rows = csv.reader(io.StringIO(printed))
    assert names == ["start", "end", "prediction", "down", "up"]
    assert [(float(start), float(end), label) for start, end, label, *_ in rows] == EXPECTED
    assert float(rows[0][4]) == pytest.approx(1 / (1 + np.exp(-0.5)))
    both = CliRunner().invoke(app, ["predict", "./model", "log.csv", "--json", "--out", "out.csv"])
    assert (json.loads(both.stdout)["ends"], Path("out.csv").read_text()) == ([101_000, 102_000, 103_000], printed)
    described = api.ask("GET", "/predictions/pumps").json
    assert (described["takes"], described["input"]) == ("logs", WINDOWS.to_json())


def test_the_caller_says_where_the_times_are(serve):
    ask = serve(WINDOWS)
    untimed = format_log(ROWS, ("Höhe", "b")).encode()
    assert "the query rate=" in ask(untimed, "text/csv").json["error"]["message"]
    Path("log.csv").write_bytes(untimed)
    slow = list_windows(edgetrain.predict("model", edgetrain.DataOptions(csv="log.csv", rate="5")))
    assert slow == list_windows(ask(untimed, "text/csv", "&rate=5"))
    assert slow[1:4] == [(1, 2, "up"), (2, 3, "down"), (3, 4, "down")]
    renamed = sent(instances=ROWS).replace(b"time", b"a;b c")
    assert list_windows(ask(renamed, query="&time_column=a%3Bb%20c")) == EXPECTED


@pytest.mark.parametrize(
    ("encoding", "ending", "order"),
    [("utf-8-sig", "\r\n", 1), ("utf-16", "\r", 1), ("cp1252", "\n", 1), ("utf-8", "\n", -1)],
)
def test_a_long_log_is_read_in_pieces_as_a_short_one_is(serve, monkeypatch, encoding, ending, order):
    serve(WINDOWS)
    monkeypatch.setattr(encode, "WHOLE_FILE_BYTES", 0)
    monkeypatch.setattr("edgetrain.inputs.tables.sheets.HEAD_CHARACTERS", 200)
    monkeypatch.setattr(text_rows, "PIECE_CHARACTERS", 100)
    text = (format_log(ROWS[::order][:25]) + format_log(ROWS[::order][25:])).replace(",", ";").replace(".", ",")
    Path("log.csv").write_text(text, encoding, newline=ending)
    found = edgetrain.predict("model", "log.csv")
    assert (list_windows(found), found.lines.tolist()) == (EXPECTED, [0, 1, 2])
    assert "Skipped lines that repeat the names: log.csv, line 27" in found.notes
    Path("log.csv").write_text(text + "103000;high;0\n", encoding, newline=ending)
    refused = CliRunner().invoke(app, ["predict", "./model", "log.csv"])
    assert (refused.stdout, "line 33" in f"{refused.stderr}{refused.exception}") == ("", True)


def test_a_longer_log_needs_no_more_memory(serve, monkeypatch):
    serve(WINDOWS)
    monkeypatch.setattr(reader, "BATCH_NUMBERS", 2000)
    monkeypatch.setattr(encode, "WHOLE_FILE_BYTES", 0)
    monkeypatch.setattr("edgetrain.inputs.tables.sheets.HEAD_CHARACTERS", 2000)
    monkeypatch.setattr("edgetrain.common.text.decoding.READ_BYTES", 2000)
    monkeypatch.setattr(text_rows, "PIECE_CHARACTERS", 12_000)
    peaks = []
    for count in (4_000, 4_000, 24_000):
        Path("log.csv").write_text(format_log({"time": 100 * at, "Höhe": 1, "b": 0} for at in range(count)), "utf-8")
        tracemalloc.start()
        windows = sum(len(batch.lines) for batch in predict_in_batches("model", "log.csv"))
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()
        assert windows == count // 10
    assert peaks[2] < 1.5 * peaks[1]


def test_a_clip_gets_one_answer_a_recording_several_and_silence_no_class(serve):
    ask = serve(SOUND)
    clip = save_sound(np.full(5600, -0.25), 8000, "FLAC")
    windows = [(0, 0.5, "up"), (0.5, 1, None), (1, 1.5, "down")]
    for kind in ("audio/wav", "audio/x-wav", "application/octet-stream"):
        assert list_windows(ask(RECORDING, kind)) == windows
    both = ask(sent(instances=[{"data": base64.b64encode(body).decode()} for body in (clip, RECORDING)]))
    assert list_windows(both) == [(0, 0.7, "down"), *windows]
    assert [one["instance"] for one in both.json["predictions"]] == [0, 1, 1, 1]
    Path("a.flac").write_bytes(clip)
    Path("b.WAV").write_bytes(RECORDING)
    edgetrain.predict("model", ".").write(text := io.StringIO())
    assert [line.rsplit(",", 2)[0] for line in text.getvalue().splitlines()] == [
        *("file,start,end,prediction", "a.flac,0.0,0.7,down"),
        *("b.WAV,0.0,0.5,up", "b.WAV,0.5,1.0,", "b.WAV,1.0,1.5,down"),
    ]


def test_the_self_test_needs_no_decoder_which_the_function_that_promotes_lacks(serve, monkeypatch):
    serve(SOUND)
    monkeypatch.setitem(sys.modules, "edgetrain.inputs.audio.encode", None)
    assert load_tested(Path("model"), None).interface.takes == "audio"


REFUSED = {
    "no whole window": (WINDOWS, sent(instances=ROWS[:5]), "application/json", "", 400),
    "no column b": (WINDOWS, format_log(ROWS, ("time", "Höhe")).encode(), "text/csv", "", 400),
    "does not take images": (WINDOWS, jpeg(), "image/jpeg", "", 415),
    "does not take audio/wav": (WINDOWS, RECORDING, "audio/wav", "", 415),
    "has 60 rows": (WINDOWS, format_log(ROWS * 2).encode(), "text/csv", "", 413),
    "has 90 rows": (WINDOWS, sent(instances=ROWS * 3), "application/json", "", 413),
    "has 601 columns": (WINDOWS, b"a," * 600, "text/csv", "", 413),
    "the query rate": (WINDOWS, sent(instances=ROWS), "application/json", "&rate=1000000000", 400),
    "more than 2 windows": (SOUND, RECORDING, "audio/wav", "", 413),
    "WAV, FLAC": (SOUND, format_log(ROWS).encode(), "text/csv", "", 415),
    "rate is for the rows of a log": (SOUND, RECORDING, "audio/wav", "&rate=50", 400),
    "for the rows of a table": (SOUND, RECORDING, "audio/wav", "&decimal_mark=comma", 400),
}


@pytest.mark.parametrize("words", REFUSED)
def test_a_request_is_refused_with_its_cause(serve, monkeypatch, words):
    monkeypatch.setattr(limits, "PREDICTION_WINDOW_NUMBERS", 16_000)
    monkeypatch.setattr(limits, "PREDICTION_LOG_ROWS", 30)
    settings, *request, status = REFUSED[words]
    answer = serve(settings)(*request)
    assert (answer.status, words in answer.json["error"]["message"]) == (status, True), answer.json


@pytest.mark.parametrize(
    ("shape", "known", "is_imported"),
    [
        ((49, 10, 1), {"input_kind": Arrays().to_json()}, False),
        ((50, 3, 1), {"input_kind": Arrays().to_json(), "x_range": [-2000, 2000]}, False),
        ((50, 3, 1), {"x_range": [-2000, 2000]}, True),
    ],
)
def test_arrays_in_the_shape_of_an_image_refuse_a_photograph(tmp_path, monkeypatch, shape, known, is_imported):
    use_matrices(monkeypatch)
    spec = spec_for(shape, ("no", "yes"), **known)
    if is_imported:
        spec = complete_spec(
            spec, DataIndex.without_data("pumps").model_copy(update={"dataset_id": "d1", "source": {"kind": "npz"}})
        )
    with pytest.raises(UsageError, match="does not take images: expected an array of"):
        edgetrain.predict(write_version(tmp_path, spec, np.ones((spec.x.size, 2))), jpeg())
    assert describe_interface(spec).most_instances == limits.PREDICTION_ROWS


@pytest.mark.parametrize(
    ("new", "old", "refuses", "words"),
    [
        (make_spec(WINDOWS, channels=("Höhe", "c")), WINDOWS, True, "needs new channels (c)"),
        (make_spec(WINDOWS, channels=("b",)), WINDOWS, False, "(b) instead of"),
        (make_spec(WINDOWS, rate=20, length=20, hop=20), WINDOWS, False, "at 20 Hz"),
        (make_spec(WINDOWS, rate=100), WINDOWS, True, "readings at most 0.05 s apart"),
        (make_spec(WINDOWS, length=20), WINDOWS, True, "at least 2 s"),
        (make_spec(WINDOWS, time_column=None), WINDOWS, True, "the rate of a log that is not at 10 Hz"),
        (make_spec(SOUND, window=16_000), SOUND, False, "sound in windows of 1 s"),
        (make_spec(SOUND), WINDOWS, True, "takes sound instead of logs"),
    ],
)
def test_other_settings_are_a_change_of_interface(new, old, refuses, words):
    change = describe_change(describe_interface(new), describe_interface(make_spec(old)), 1)
    assert (change.refuses_input, words in change.summary) == (refuses, True)
    assert describe_change(describe_interface(new), describe_interface(new), 1) is None


def test_stored_windows_serve_another_version_only_if_they_mean_the_same():
    stored = make_spec(WINDOWS)
    x = np.arange(40).reshape(2, 10, 2)
    assert (convert_inputs(make_spec(WINDOWS, channels=("b", "höhe"), hop=5), stored, x, ()) == x[..., ::-1]).all()
    with pytest.raises(NotComparable, match="at 20 Hz"):
        convert_inputs(make_spec(WINDOWS, rate=20), stored, x, ())
    with pytest.raises(NotComparable, match=r"\(Höhe, c\)"):
        convert_inputs(make_spec(WINDOWS, channels=("Höhe", "c")), stored, x, ())
    assert convert_inputs(make_spec(SOUND, copies=2), make_spec(SOUND), x, ()) is x
