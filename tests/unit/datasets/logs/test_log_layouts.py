"""Logs as loggers write them give a new task the windows of a clean table."""

import io
import re

import numpy as np
import pandas as pd
import pytest

from edgetrain.clients.site.describing import columns_of
from edgetrain.contracts import SiteData
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.kinds import TaskRequest
from edgetrain.datasets.logs.propose import propose_task
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.federated.protocol.features import list_program_features
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.logs.encode import encode_file
from edgetrain.inputs.logs.follow import LogFollower
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.models.inference.counting import Monitor
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.references import build_reference
from edgetrain.predicting.answering import predict_from_files
from tests.helpers.data_kinds import declare
from tests.helpers.fakes.box_sets import write_files
from tests.helpers.fakes.predictors import use_matrices
from tests.helpers.fakes.site_data import spec_of

ROWS = 160
VALUES = np.random.default_rng(0).normal([1, 0, 0, 0], 0.2, (ROWS, 4)).round(3)
WINDOWS = VALUES.reshape(-1, 20, 4).astype(np.float32)
TIMES = 1_700_000_000_000 + 50 * np.arange(ROWS)
LABELS = np.repeat(["sit", "walk"], ROWS // 2)
ACC = pd.DataFrame({"time": TIMES, "x": VALUES[:, 0], "y": VALUES[:, 1], "label": LABELS})
GYRO = ACC.assign(x=VALUES[:, 2], y=VALUES[:, 3])
BARE = ACC.drop(columns="label")
STACKED = pd.concat([ACC.assign(kind="acc"), GYRO.assign(kind="gyro")])
IN_TURNS = STACKED.sort_values("time", kind="stable")


def generate(folder, files, **given):
    """Return the names in the generated task's file, and the source of its examples."""
    for name, frame in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        frame.to_csv(folder / f"{name}.csv", index=False)
    options = DataOptions(csv=folder, window="1s", hop="1s", test_share=0, **given)
    proposal = propose_task(TaskRequest(file=folder, folder=open_named_data(options), options=options, say=print))
    exec(proposal.source, names := {})  # noqa: S102
    task = declare(names["input_kind"]).changed(labels=names["labels"], label_column=names["label_column"])
    return names, options.data(task, 0)


def predict(settings, frame):
    file = io.BytesIO(frame.to_csv(index=False).encode())
    return np.concatenate([batch.x for batch in encode_file(settings, file, InputOrigin("new.csv"))])


@pytest.mark.parametrize(
    ("files", "options"),
    [
        ({"anna/Accelerometer": ACC, "anna/Gyroscope": GYRO, "anna/AccelerometerUncalibrated": GYRO}, {}),
        ({"anna_acc_20Hz": ACC, "anna_gyro_20.0Hz": GYRO.drop(columns="label")}, {}),
        ({"accel/anna": ACC, "gyro/anna": GYRO[::-1].rename(columns={"x": "roll"})}, {}),
        ({"anna/wrist": ACC, "anna/ankle": GYRO}, {"sensors": ["wrist", "ankle"]}),
        ({"anna/acc": ACC.drop(columns="time"), "anna/gyro": GYRO.drop(columns="time")}, {"rate": 20}),
        ({"anna/acc": BARE.rename(columns={"time": "timestamp"}), "anna/gyro": GYRO}, {}),
        ({"anna": STACKED}, {}),
        ({"anna": pd.concat([ACC[:1].assign(kind="cc"), IN_TURNS])}, {}),
        ({"anna": IN_TURNS.assign(time=IN_TURNS.time // 1000)}, {"rate": 20}),
        ({"all": IN_TURNS.assign(who="anna")}, {"client_column": "who"}),
    ],
)
def test_several_sensors_give_the_windows_of_one_table(tmp_path, files, options):
    (part,) = generate(tmp_path, files, **options)[1]
    assert (part.client, part.y.tolist()) == ("anna", [0] * 4 + [1] * 4)
    np.testing.assert_array_equal(part.x[:], WINDOWS)


def test_a_file_a_stream_and_a_kept_example_of_several_sensors_agree(tmp_path):
    settings = generate(tmp_path, {"anna": IN_TURNS})[0]["input_kind"]
    assert "several_sensors" in list_program_features(spec_of(declare(settings)))
    np.testing.assert_array_equal(predict(settings, STACKED), WINDOWS)
    follower = LogFollower(settings)
    table = read_table(tmp_path / "anna.csv", Reading())
    stream = follower.open_cutter(InputOrigin("-"))
    batches = [stream.feed(table.rows(slice(at, at + 1))) for at in range(len(table))]
    np.testing.assert_array_equal(np.concatenate([one.x for one in (*batches, stream.finish())]), WINDOWS)
    kept = pd.read_csv(io.BytesIO(follower.write_example(WINDOWS[0], ("label", "sit"))))
    np.testing.assert_array_equal(predict(settings, kept), WINDOWS[:1])
    with pytest.raises(DataFileInvalid, match="does not have the sensors acc, gyro"):
        predict(settings, ACC)


def test_a_slow_channel_keeps_its_latest_reading_and_is_named_if_it_stops(tmp_path):
    log = ACC.assign(pulse=pd.Series(70.5 + np.arange(ROWS) % 7)[::30])
    names, (part,) = generate(tmp_path, {"anna": log}, keep_column="pulse")  # it has fewer than ten readings
    expected = log[["x", "y", "pulse"]].ffill().to_numpy(np.float32).reshape(-1, 20, 3)
    np.testing.assert_array_equal(part.x[:], expected)
    settings = names["input_kind"]
    np.testing.assert_array_equal(predict(settings, log), expected)
    assert len(predict(settings, log.assign(pulse=log.pulse[:1]))) == 4  # it holds for 4.5 s
    with pytest.raises(DataFileInvalid, match="because pulse has too few readings"):
        predict(settings, log.assign(pulse=np.nan))


@pytest.mark.parametrize("form", ["{}", "{}.a1", "{}/Raw Data", "{}/take1/Raw Data", "anna/{}/1"])
def test_logs_without_a_column_of_labels_keep_all_axes(tmp_path, form):
    log = BARE.assign(size=VALUES[:, 2]).set_axis(["time", "x (g)", "y (g)", "Absolute (g)"], axis=1)
    names, source = generate(tmp_path, {form.format("sit"): log[:60], form.format("walk"): log[60:]})
    assert (names["labels"], len(names["input_kind"].channels)) == (("sit", "walk"), 3)
    assert np.bincount(np.concatenate([part.y for part in source])).tolist() == [3, 5]


@pytest.mark.parametrize("form", ["{}", "anna/{}", "{}/take1", "{}.1"])
def test_a_folder_of_sensors_has_the_class_of_its_path(tmp_path, form):
    folders = [form.format("sit"), form.format("walk"), form.format("walk").replace("1", "2")]
    names, source = generate(tmp_path, {f"{one}/{sensor}": BARE for one in folders for sensor in ("acc", "gyro")})
    assert (names["labels"], source.has_owners) == (("sit", "walk"), "anna" in form)


def test_logs_that_are_named_after_classes_may_name_their_clients_and_have_copies(tmp_path):
    log = BARE.assign(who=np.repeat(["anna", "ben"], 80))
    source = generate(tmp_path, dict.fromkeys(("sit/a", "sit/a (1)", "walk/a"), log), client_column="who")[1]
    assert [(part.client, np.bincount(part.y).tolist()) for part in source] == [("anna", [4, 4]), ("ben", [4, 4])]


def test_logs_without_headers_show_that_an_unclear_first_row_is_none(tmp_path):
    write_files(tmp_path, {"sit/a.txt": "31 40 52\n30 41 50\n" * 20, "walk/b.txt": "31 41 51\n10 20 60\n" * 20})
    assert sum(len(part.y) for part in generate(tmp_path, {}, rate=20)[1]) == 4


def test_a_log_that_two_clients_have_is_named(tmp_path):
    source = generate(tmp_path, {"anna": ACC, "ben/1": GYRO, "ben/2": ACC.assign(time=TIMES + 10**6)})[1]
    list(source)
    assert "Logs of ben that have the same readings as those of anna, and may be copies: 2.csv" in source.notes


def test_a_prediction_adds_up_the_gaps_of_its_logs_and_skips_a_short_one(tmp_path, monkeypatch):
    with_gap = ACC.drop(index=range(40, 60))
    settings = generate(tmp_path, {"a": with_gap, "b": ACC[:9], "c": with_gap})[0]["input_kind"]
    use_matrices(monkeypatch)
    monkeypatch.chdir(tmp_path)
    spec = spec_of(declare(settings)).model_dump_json()
    files = {"task.json": spec.encode(), "model.tflite": str([[0, 0]] * 40).encode()}
    assert predict_from_files(files, ["a.csv", "b.csv", "c.csv"]).notes == (
        "Gaps in time, which no window spans: 2 (a.csv, c.csv)",
        "Skipped, because they have no whole window: b.csv",
    )
    with pytest.raises(DataFileInvalid, match=r"b\.csv has no whole window"):
        predict_from_files(files, ["b.csv", "b.csv"])


def test_logs_in_a_folder_for_testing_are_the_test_set(tmp_path):
    files = {"training/sit.1": BARE[:60], "training/walk.1": BARE[60:140], "testing/walk.2": BARE[140:]}
    (test,) = (part for part in generate(tmp_path, files)[1] if part.held_out)
    np.testing.assert_array_equal(test.x[:], WINDOWS[-1:, :, :2])


@pytest.mark.parametrize(
    ("files", "message"),
    [
        (
            {"anna": BARE},
            (
                "has only measurements, and no column of classes: expected --label-column; "
                "or --ahead 1h, .* without labels$"
            ),
        ),
        (dict.fromkeys(("anna", "ben"), BARE.assign(wear=VALUES[:, 2])), "--label-column, or --labels-from"),
        (dict.fromkeys(("anna", "ben"), ACC.assign(mode=3)[["time", "mode", "x", "y"]]), "labels may be in mode"),
        ({"anna/wrist": ACC, "anna/ankle": GYRO}, "expected --sensors ankle,wrist, or --sensors none"),
        ({"anna": IN_TURNS.replace({"acc": "A", "gyro": "B"})}, "--sensors A,B if .* --client-column kind if"),
    ],
)
def test_two_readings_of_logs_are_refused(tmp_path, files, message):
    with pytest.raises(UsageError, match=message):
        generate(tmp_path, files)


@pytest.mark.parametrize(
    ("factor", "expected"), [(1.1, []), (9.81, ["unit"]), (-1, ["sign"]), (-0.102, ["unit", "sign"])]
)
def test_another_unit_or_sign_is_named_in_training_and_in_predictions(tmp_path, factor, expected):
    other = ACC.assign(x=factor * ACC.x, y=factor * ACC.y)
    names, source = generate(tmp_path, {"anna": ACC, "ben": ACC, "cleo": ACC, "dirk": other})
    list(source)
    notes = " ".join(note for note in source.notes if re.search("of x .* at dirk", note))
    assert re.findall("unit|sign", notes) == expected
    # One in six training windows is of a sensor that lies on its side, so each axis alone has a wide range.
    x = np.random.default_rng(0).normal([1, 0], 0.2, (300, 20, 2))
    x[:50] = x[:50, :, ::-1]
    spec = spec_of(declare(names["input_kind"]))
    monitor = Monitor(describe_interface(spec), None, build_reference(spec, x, None))
    found = monitor.find_outliers(monitor.meter.measure(factor * x[50:]), str)
    advice = [one.remark for one in found if "check" in one.remark and one.rows == 250]
    assert bool(advice) == bool(expected)
    assert all(expected[0] in remark for remark in advice)


@pytest.mark.parametrize("end", ["1700000008000,0.5", "1700000008000,0.5,-"])
def test_a_site_describes_a_log_whose_last_line_is_cut_off(tmp_path, end):
    (tmp_path / "log.csv").write_text(text := BARE.to_csv(index=False))
    whole = columns_of(tmp_path, SiteData(), 10)
    (tmp_path / "log.csv").write_text(text + end)
    assert columns_of(tmp_path, SiteData(), 10) == whole
