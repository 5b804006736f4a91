"""`edgetrain.Device`: versions, answers and examples in an owner's program, also next to the commands."""

import io
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import numpy as np
import pandas as pd
import pytest
import soundfile
from PIL import Image

import edgetrain
from edgetrain import keys
from edgetrain.clients.device import starting
from edgetrain.clients.device.data import DataFolder, open_undivided
from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.kept_apart import claim_for_training
from edgetrain.common.reporter import Notes
from edgetrain.contracts import SiteData, TaskSpec, TensorSpec
from edgetrain.contracts.heads import Head
from edgetrain.errors import DeviceBusy, InputInvalid, UsageError
from edgetrain.inputs import Sound, Windows
from edgetrain.models.inference.made_up_inputs import make_self_test
from edgetrain.owners.device import adding
from edgetrain.tables import Columns, Number
from edgetrain.tasks.builtin import objects
from tests.helpers import typed_rows
from tests.helpers.fakes.devices import API
from tests.helpers.fakes.predictors import spec_for, use_matrices
from tests.helpers.fakes.programs import ToyProgram
from tests.helpers.fakes.rounds import OpenDeployment
from tests.helpers.meters import FORECAST, make_forecaster, make_meter

CLASSES = ("low", "high")
ROW = {"heat": 1.125, "age": 2}


def describe_table(*names, label="state"):
    columns = Columns(*map(Number, names)).to_json()
    return spec_for((len(names),), CLASSES, table_columns=columns, label_column=label)


def describe_recording(settings):
    return spec_for(settings.shape, CLASSES, input_kind=settings.to_json(), label_column="state")


def make_image(level):
    Image.new("RGB", (9, 7), (level, 9, 9)).save(file := io.BytesIO(), "PNG")
    return file.getvalue()


def make_sound(level):
    soundfile.write(file := io.BytesIO(), 0.3 + np.sin(np.arange(8000) / level) / 4, 16_000, format="WAV")
    return file.getvalue()


TABLE = describe_table("heat", "age")
IMAGE = spec_for((2, 2, 3), CLASSES)
KINDS = {
    "row": (TABLE, lambda level: ROW | {"age": level}),
    "frame": (TABLE, lambda level: pd.DataFrame([ROW | {"age": level}])),
    "no header": (describe_table("2", "3", label="1"), lambda level: {"2": level, "3": 1}),
    "array": (spec_for((3,), CLASSES), lambda level: np.full(3, level)),
    "image": (IMAGE, make_image),
    "pixels": (IMAGE, lambda level: np.full((2, 2, 3), level, np.uint8)),
    "sound": (describe_recording(Sound(window=8000, hop=8000)), make_sound),
    "log": (
        describe_recording(Windows(channels=("ax",), rate=10, length=20, hop=20)),
        lambda level: [{"time": at / 10, "ax": level + at / 8} for at in range(20)],
    ),
}


@pytest.fixture(autouse=True)
def cloud(monkeypatch, tmp_path):
    made = OpenDeployment(now=time.time())
    use_matrices(monkeypatch)
    monkeypatch.setattr("edgetrain.clients.device.http.UrllibHttp", lambda: made)
    monkeypatch.setenv("EDGETRAIN_DEVICE_DIR", str(tmp_path / "device"))
    monkeypatch.chdir(tmp_path)
    join(tmp_path / "device", API, made.code(), made)
    return made


@pytest.fixture
def start():
    with ExitStack() as opened:
        yield lambda task="pumps", **options: opened.enter_context(edgetrain.Device(task, **options))


@pytest.fixture
def data(tmp_path):
    """The empty folder on which a command has trained."""
    for name in ("data", "device/training/pumps"):
        (tmp_path / name).mkdir(parents=True)
    claim_for_training(tmp_path / "data", tmp_path / "device/training/pumps")
    return tmp_path / "data"


def roll_out(cloud, version, spec=TABLE, task="pumps"):
    """Roll out a model that answers `high` for positive input if the version is odd, and otherwise `low`."""
    model = str([[0, (1 if version % 2 else -1) / spec.x.size]] * spec.x.size).encode()
    files = {keys.SPEC_FILE: spec.model_dump_json().encode(), keys.MODEL_FILE: model}
    files[keys.SELF_TEST_FILE] = make_self_test(model, spec)
    cloud.rollouts.roll_out(cloud.versions.publish(task, version, files), 100)


def read_examples(data, spec=TABLE, settings=None):
    return DataFolder(data, print, settings).examples(spec)


@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_of_input_is_answered_and_trained_on(cloud, start, data, kind):
    spec, make = KINDS[kind]
    roll_out(cloud, 1, spec)
    device = start()
    found = device.predict(make(3))
    assert (found.version, found.classes) == (1, ("high",))
    assert found.values == pytest.approx(edgetrain.predict("device", make(3)).values)
    files = {*device.add(make(3), "high"), *device.add(make(5), "low"), *device.add(make(7), "high")}
    with pytest.raises(InputInvalid, match="hihg"):
        device.add(make(9), "hihg")
    read = read_examples(data, spec)
    assert {*read.files} == files == {file for file in data.rglob("*") if file.is_file()}
    assert read.y["y"].mean() == pytest.approx(2 / 3)


@pytest.mark.parametrize("kind", ["row", "array", "image", "sound"])
def test_examples_are_collected_before_the_first_version(start, data, kind):
    spec, make = KINDS[kind]
    device = start()
    with pytest.raises(UsageError, match="has no version yet"):
        device.predict(make(3))
    for level, label in enumerate(CLASSES, 3):
        if kind == "row":
            device.add(make(level) | {"state": label})
        else:
            device.add(make(level), label)
    assert read_examples(data, spec).y["y"].mean() == 0.5


def test_a_forecast_takes_a_log_without_labels(cloud, start, data):
    files = make_forecaster(FORECAST)
    cloud.rollouts.roll_out(cloud.versions.publish("pumps", 1, files), 100)
    device = start()
    meter = make_meter(40)
    device.add(meter[:20])
    meter[20:].to_csv("later.csv", index=False)
    device.add("later.csv")
    meter.to_csv(whole := data.with_name("whole.csv"), index=False)
    spec = TaskSpec.model_validate_json(files[keys.SPEC_FILE])
    assert np.array_equal(read_examples(data, spec).x, read_examples(whole, spec).x)
    assert device.predict(meter).at == edgetrain.predict("device", meter).at


def test_a_detector_finds_objects_takes_corrections_and_uploads_nothing(cloud, start, data):
    files = objects.pretrained_files()
    files[keys.DETECTOR_FILE] = json.dumps(json.loads(files[keys.DETECTOR_FILE]) | {"task": "pumps"}).encode()
    cloud.rollouts.roll_out(cloud.versions.publish("pumps", 1, files, {"doubt_score": 1}), 100)
    device = start()
    image = objects.golden_image()
    found = device.predict(image)
    assert found.objects == edgetrain.predict("device", image).objects
    best = found.objects[0][0]
    _, labels, _ = device.add(image, [(found.labels[best.label], *best.row()[2:])])
    assert np.loadtxt(labels)[0] == objects.GOLDEN.detections[0][0]
    with pytest.raises(InputInvalid, match="unicorn"):
        device.add(image, [("unicorn", 0, 0, 1, 1)])
    device.update()
    assert "POST /device/feedback" not in cloud.asked


def test_boxes_keep_the_numbers_of_the_folders_classes(start, data):
    device = start()
    device.add(make_image(0), [])
    device.add(make_image(100), [("cup", 0, 0, 0.5, 1)])
    _, labels, _ = device.add(make_image(200), [("cat", 0.5, 0, 1, 0.5), ("cup", 0, 0, 0.5, 1)])
    assert np.loadtxt(labels).tolist() == [[1, 0.75, 0.25, 0.5, 0.5], [0, 0.25, 0.5, 0.5, 1]]
    assert open_undivided(data, SiteData()).open_annotated("yolo", ()).objects_by_class == {"cup": 2, "cat": 1}
    with pytest.raises(InputInvalid, match="in fractions"):
        device.add(make_image(1), [("cup", 0, 0, 5, 7)])


@pytest.mark.parametrize(
    ("rows", "labels", "words"),
    [
        (None, "low", "NoneType"),
        ([], "low", "no examples"),
        (ROW, None, "state"),
        ({"heat": 1}, "low", "age"),
        (ROW | {"heat": "hot"}, "low", "hot"),
        ([ROW, ROW], ["low", "hihg"], "hihg"),
        ([ROW, ROW], ["low", ""], "would skip"),
        ([ROW, ROW], ["low"], r"expected \[2\]"),
        (ROW | {"state": "low"}, "low", "leave out"),
        (b"rubbish", "low", "neither a sound nor"),
        ("absent.csv", None, "cannot be read"),
        (np.ones(2), "low", "format csv"),
    ],
)
def test_rubbish_changes_no_file(cloud, start, data, rows, labels, words):
    roll_out(cloud, 1)
    device = start()
    (file,) = device.add(ROW, "low")
    before = file.read_bytes()
    with pytest.raises(InputInvalid, match=words) as refused:
        device.add(rows, labels)
    assert "/edgetrain-" not in str(refused.value)
    assert ([*data.iterdir()], file.read_bytes()) == ([file], before)


def test_rows_follow_the_owners_layout_and_notation(cloud, start, data):
    roll_out(cloud, 1)
    settings = SiteData(decimal_mark="comma", label_column="zustand")
    claim_for_training(data, data.parent / "device/training/pumps", settings)
    (data / "train").mkdir()
    (data / "train/own.csv").write_text("zustand;age;note;heat\nlow;1;a;0,5\n")
    assert start().add(ROW, "high")[0].parent == data / "train"
    assert start().predict({"heat": "-1,500", "age": 2}, decimal_mark="comma").classes == ("high",)
    assert sorted(read_examples(data, TABLE, settings).x.tolist()) == [[0.5, 1], [1.125, 2]]


LOOKALIKE_TASK = spec_for(
    (typed_rows.COLUMNS.width,),
    typed_rows.CLASSES,
    table_columns=typed_rows.COLUMNS.to_json(),
    label_column="state",
)


def roll_out_zeros(cloud, spec):
    model = str([[0] * len(spec.labels)] * spec.x.size).encode()
    files = {keys.SPEC_FILE: spec.model_dump_json().encode(), keys.MODEL_FILE: model}
    files[keys.SELF_TEST_FILE] = make_self_test(model, spec)
    cloud.rollouts.roll_out(cloud.versions.publish("pumps", 1, files), 100)


def assert_trains_on(data, rows, settings=None):
    read = read_examples(data, LOOKALIKE_TASK, settings)
    assert read.x.tolist() == typed_rows.encode_rows(rows)
    assert [typed_rows.CLASSES[label] for label in read.y["y"]] == [row[-1] for row in rows]


@pytest.mark.parametrize("way", ["row by row", "before the first version"])
@pytest.mark.parametrize("case", typed_rows.LOOKALIKES)
def test_added_rows_are_not_taken_for_totals_titles_or_units(cloud, start, data, case, way):
    rows = typed_rows.LOOKALIKES[case]
    records = typed_rows.list_records(rows)
    if way == "row by row":
        roll_out_zeros(cloud, LOOKALIKE_TASK)
        device = start()
        for record in records:
            device.add(record)
    else:
        start().add(records)
    assert_trains_on(data, rows)


def test_a_policy_skips_the_totals_of_the_owners_files_and_no_added_row(cloud, start, data):
    roll_out_zeros(cloud, LOOKALIKE_TASK)
    settings = SiteData(totals="skip")
    claim_for_training(data, data.parent / "device/training/pumps", settings)
    rows = typed_rows.LOOKALIKES["a total by its word"]
    frame = pd.DataFrame(rows, columns=typed_rows.NAMES)
    frame.to_csv(data / "own.csv", index=False, encoding="utf-8-sig", lineterminator="\r\n")
    start().add(frame)
    assert_trains_on(data, [*rows, *rows[:-1]], settings)


def test_an_added_file_stays_a_spreadsheet_or_a_programs_rows(cloud, start, data):
    roll_out_zeros(cloud, LOOKALIKE_TASK)
    device = start()
    rows = typed_rows.LOOKALIKES["a mean"]
    pd.DataFrame(rows, columns=typed_rows.NAMES).to_csv(
        "own.csv", index=False, encoding="utf-8-sig", lineterminator="\r\n"
    )
    (copy,) = device.add("own.csv")
    assert_trains_on(data, rows[:-1])
    copy.unlink()
    (file,) = device.add(typed_rows.list_records(rows))
    device.add(file.rename(file.name))
    assert_trains_on(data, rows)


def test_labels_are_added_by_head(cloud, start, data):
    team = Head(name="team", kind="classification", shape=(1,), labels=("a", "b"))
    heads = (team, Head(name="hours", kind="regression", shape=(1,), labels=("hours",)))
    spec = spec_for((2,), ("team", "hours"))
    spec = spec.model_copy(update={"kind": "regression", "y": (TensorSpec(name="y", shape=(2,)),), "heads": heads})
    roll_out(cloud, 1, spec)
    device = start()
    assert device.predict(np.array([1.0, 2.0]))["hours"].tolist() == [1.5]
    device.add(np.array([1.0, 2.0]), {"team": "b", "hours": 7})
    device.add(np.array([[3.0, 4.0], [5.0, 6.0]]), [np.array([0, 1]), np.array([8, 9])])
    assert sorted(read_examples(data, spec).y["y"].tolist()) == [[0, 8], [1, 7], [1, 9]]
    with pytest.raises(InputInvalid, match="y has team: expected labels for each of the model's outputs"):
        device.add(np.array([1.0, 2.0]), {"team": "b"})


def test_a_number_is_not_read_with_the_marks_of_the_tasks_tables(cloud, start, data):
    columns = Columns(Number("heat", decimal=",", thousands="."), Number("age"))
    spec = spec_for((2,), CLASSES, table_columns=columns.to_json(), label_column="state")
    roll_out(cloud, 1, spec)
    start().add(ROW, "low")
    assert read_examples(data, spec).x.tolist() == [[1.125, 2]]


@pytest.mark.parametrize("last_remark", ["total", "ok"])
def test_an_added_log_keeps_its_last_row(cloud, start, data, last_remark):
    log = Windows(channels=("ax",), rate=10, length=20, hop=20)
    spec = describe_recording(log)
    roll_out(cloud, 1, spec)
    remarks = [*["okay"] * 19, last_remark]
    start().add(pd.DataFrame({"time": np.arange(20) / 10, "ax": range(20), "state": "low", "remark": remarks}))
    assert read_examples(data, spec).x.ravel().tolist() == [*range(20)]


def test_an_image_is_refused_if_a_table_has_the_labels_of_the_others(cloud, start, data):
    roll_out(cloud, 1, IMAGE)
    for at in range(4):
        (data / f"{at}.png").write_bytes(make_image(40 * at))
    (data / "labels.csv").write_text("file,label\n0.png,low\n1.png,high\n2.png,low\n3.png,high\n")
    with pytest.raises(InputInvalid, match="nothing was added"):
        start().add(make_image(200), "high")
    assert len(read_examples(data, IMAGE).x) == 4


def test_threads_and_programs_lose_no_row(cloud, start, data, monkeypatch):
    monkeypatch.setattr(adding, "MAX_JOINED_BYTES", 100)
    roll_out(cloud, 1)
    devices = [start(), start(updates=False)]

    def work(age):
        device = devices[age % 2]
        row = ROW | {"age": age}
        device.add(row, device.predict(row).classes[0])

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(16)))
    assert sorted(read_examples(data).x[:, 1]) == [*range(16)]
    assert len([*data.iterdir()]) == 3


def test_it_trains_in_the_background(cloud, start, monkeypatch):
    monkeypatch.setattr(starting, "load_program", lambda _body, spec, *_: ToyProgram(spec))
    with start("toy", train="new") as device:
        device.add(np.eye(3), [0, 1, 0])
        with pytest.raises(DeviceBusy, match="leave out train"):
            start("toy", train="new")
    cloud.open_round()
    trained = threading.Event()
    start("toy", train="new", progress=Notes(lambda text: "run: 3 examples" in text and trained.set()))
    assert trained.wait(60)
    assert len(cloud.counted) == 1


def test_a_policy_binds_the_training(cloud, start, data):
    np.savez(data / "a.npz", x=np.eye(3), y=[0, 1, 0])
    policy = data.with_name("site.toml")
    policy.write_text('name = "porch"\n[tasks.toy]\ndata = "data"\n')
    cloud.open_round()
    refused = threading.Event()
    start("toy", policy=policy, progress=Notes(lambda text: "refused: program" in text and refused.set()))
    assert refused.wait(60)
    assert cloud.counted == []


def test_it_updates_reports_and_works_offline(cloud, start):
    roll_out(cloud, 1)
    with start(share_counts=True) as device:
        roll_out(cloud, 2)
        assert device.update() == 2
        device.predict([ROW] * 3)
        with pytest.raises(InputInvalid, match="no column age"):
            device.predict({"heat": 1})
        device.update()
    report = cloud.devices.reports()[0].report
    assert (report.version, report.answered, report.refused.total, report.refused.columns) == (2, 3, 4, ("age",))
    with pytest.raises(UsageError, match="closed"):
        device.predict(ROW)
    cloud.away = True
    for _ in range(5):  # a regular end does not count against a version on trial
        with start() as device:
            assert (device.update(), device.predict(ROW).classes) == (2, ("low",))


def test_a_version_that_refuses_what_its_predecessor_answers_fails(cloud, start):
    roll_out(cloud, 1)
    device = start()
    roll_out(cloud, 2, describe_table("heat", "age", "noise"))
    assert (device.update(), device.predict(ROW).version, device.update()) == (2, 1, 1)
    assert cloud.devices.rollout("pumps").state == "HALTED"


def test_it_follows_a_command_and_takes_over_when_that_stays_away(cloud, start, tmp_path):
    reader = start(updates=False)
    with starting.open_device(tmp_path / "device", "pumps", send=None, api=None, http=cloud, say=print) as command:
        device = start()
        for version in (1, 2):
            roll_out(cloud, version)
            command.sync()
            assert device.update() == reader.predict(ROW).version == version
        with pytest.raises(DeviceBusy, match="leave out share_counts"):
            start(share_counts=True)
    roll_out(cloud, 3)
    for version in (2, 3):
        device._versions.poll()
        assert reader.update() == device.version == version


def test_predict_asks_which_of_a_devices_tasks_is_meant(cloud, start):
    with pytest.raises(UsageError, match="has no version yet"):
        edgetrain.predict("device", ROW)
    for version, task in enumerate(("pumps", "fans"), 1):
        roll_out(cloud, version, TABLE.model_copy(update={"task": task}), task)
        start(task)
    with pytest.raises(UsageError, match="one of device/tasks/fans, device/tasks/pumps"):
        edgetrain.predict("device", ROW)
    found = edgetrain.predict("device/tasks/fans", ROW)
    assert (found.version, found.classes) == (2, ("low",))


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"folder": "absent"}, "no enrolled device"),
        ({"every": 0}, "every is 0"),
        ({"train": True}, "expected a path"),
        ({"task": None}, "the task is None"),
        ({"updates": False, "share_counts": True}, "leave out share_counts"),
    ],
)
def test_invalid_arguments_are_named(start, options, words):
    with pytest.raises(UsageError, match=words):
        start(**options)


def test_a_device_names_another_way_to_an_explanation(cloud, start):
    roll_out(cloud, 1)
    device = start()
    with pytest.raises(UsageError, match=r"explain.* needs a model's weights.*downloaded version"):
        device.predict(ROW, explain=True)
    with pytest.raises(UsageError, match=r"explain.* needs a model's weights.*download"):
        edgetrain.predict("device", ROW, explain=True)
