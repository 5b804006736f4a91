"""A device that runs a model of rows: files, folders and standard input, and earlier devices."""

import io
import json
import sys
from datetime import timedelta
from pathlib import Path
from unittest.mock import ANY

import numpy as np
import pytest

from edgetrain import keys, limits
from edgetrain.clients.device.answered import Answered
from edgetrain.clients.device.folders import Files
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.sources import StandardInput
from edgetrain.contracts import Lineage, Manifest
from edgetrain.errors import UsageError
from edgetrain.operating.fleet.devices import list_devices
from edgetrain.tables import Columns, Text
from tests.helpers.devices.features import leave_out
from tests.helpers.fakes.api import detector
from tests.helpers.fakes.disks import full_disk
from tests.helpers.fakes.images import jpeg
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_notes

HEADER = "Heat,Line,Age\n"


@pytest.fixture(autouse=True)
def matrices(monkeypatch):
    use_matrices(monkeypatch)


class Trickle(io.BytesIO):
    """A pipe in which the bytes arrive one at a time."""

    def read1(self, _size=-1):
        return self.read(1)


def runner_of(machine, source, send=None):
    """Return a runner, and the list that gets its lines."""
    lines = []
    device = machine.start(send=send)
    return Runner(device, source, pauses=Pauses(), tell=lines.append, say=machine.messages.append), lines


def heats(lines):
    return [(line.get("line", line.get("row")), line["values"]["heat"]) for line in lines]


@pytest.mark.parametrize(
    "body",
    [
        b"Heat,Line,Age\n1.5,B,\n2,A,3",
        b"\xef\xbb\xbfage;line;HEAT\r\n;B;1,5\r\n3;A;2\r\n;;\r\n",
        'Heat\tLine\tAge\r1.5\t"B"\t-999\r2\tA\t3\r'.encode("utf-16"),
        "Heat,Line,Age,Größe\n1.5,B,,x\n2,A,3,y\n".encode("windows-1252"),
        b'\n{"Heat": 1.5, "Line": "B", "Age": null}\n{"Age": 3, "Heat": 2, "Line": "A"}\n',
    ],
)
@pytest.mark.parametrize("way", ["file", "pipe", "trickle"])
def test_all_forms_of_rows_get_the_same_answers(machine, cloud, tmp_path: Path, body: bytes, way: str):
    cloud.roll_out(1, model="rows")
    file = tmp_path / ("a.jsonl" if b"{" in body else "a.csv")
    file.write_bytes(body)
    pipe = Trickle(body) if way == "trickle" else io.BytesIO(body)
    runner, lines = runner_of(machine, Files(file, is_watched=False) if way == "file" else StandardInput(pipe))
    runner.once()
    origin = {"file": file.name if way == "file" else "-", "time": ANY, "version": 1}
    assert lines == [
        {**origin, "line": 2, "values": {"heat": 1.5, "a": 0, "b": 1, "age": 7, "gap": 1}},
        {**origin, "line": 3, "values": {"heat": 2, "a": 1, "b": 0, "age": 3, "gap": 0}},
    ]
    assert runner.unanswered == 0
    assert "POST /device/feedback" not in cloud.asked


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_line_with_damaged_text_is_not_answered(machine, cloud, encoding: str):
    cloud.roll_out(1, model="rows")
    body = f"{HEADER}1,A,1\n2,A\udcff,1\n3,A,1\n".encode(encoding, "surrogatepass")
    runner, lines = runner_of(machine, StandardInput(Trickle(body)))
    runner.once()
    assert ([line["line"] for line in lines], runner.unanswered) == ([2, 4], 1)


def test_a_guessed_code_page_is_named_once(machine, cloud):
    cloud.roll_out(1, model="rows")
    body = "Heat,Line,Age,Note\n" + "1,A,1,Größe\n" * 3
    runner, lines = runner_of(machine, StandardInput(Trickle(body.encode("windows-1252"))))
    runner.once()
    assert len(lines) == 3
    assert sum("read as windows-1252 (change it with --encoding)" in line for line in machine.messages) == 1


@pytest.mark.parametrize("way", ["file", "pipe"])
def test_bad_rows_are_reported_and_never_count_against_the_version(machine, cloud, tmp_path: Path, way: str):
    cloud.roll_out(1, model="rows")
    machine.start().sync()
    cloud.roll_out(2, model="rows")
    bad = limits.DEVICE_ERRORS_IN_ROW + 1
    body = HEADER + "1,A,1\n" + "hot,A,1\n" * bad + "1,A,2,3\n" + "77,A,1\n" + "2,A,1\n"
    (tmp_path / "a.csv").write_text(body)
    source = Files(tmp_path / "a.csv") if way == "file" else StandardInput(io.BytesIO(body.encode()))
    runner, lines = runner_of(machine, source)
    runner.once()
    assert heats(lines) == [(2, 1), (bad + 5, 2)], machine.messages
    assert {line["version"] for line in lines} == {2}
    assert runner.unanswered == bad + 2
    assert any("line 3" in message and "Heat" in message for message in machine.messages)
    assert any(f"line {bad + 3} has 4 cells: expected 3" in message for message in machine.messages)
    cloud.now += limits.DEVICE_REPORT_SECONDS
    runner.turn()
    (report,) = list_devices(cloud.devices).devices[0].tasks
    assert (report.version, report.failure, report.errors, report.pictures) == (2, None, 0, 2)


def test_a_missing_column_is_reported_once(machine, cloud):
    cloud.roll_out(1, model="rows")
    runner, lines = runner_of(machine, StandardInput(io.BytesIO(b"Heat,Line\n" + b"1,A\n" * 9)))
    runner.once()
    assert (lines, runner.unanswered) == ([], 9)
    assert len([message for message in machine.messages if "Age" in message]) == 1


def test_a_file_that_grows(machine, cloud, tmp_path: Path):
    cloud.roll_out(1, model="rows")
    device = machine.start()
    file = tmp_path / "log.csv"
    device.sync()
    source = Files(tmp_path, excluded=[machine.folder])
    predictor = device.models.running.predictor

    def after(text: str, mode: str = "a") -> list[tuple[int, float]]:
        with file.open(mode) as opened:
            opened.write(text)
        parts = [part for chunk in source.read(predictor) for part in chunk.parts]
        return [
            pair
            for part in parts
            for pair in zip(part.numbers, predictor.predict(part.inputs).values[:, 0], strict=True)
        ]

    assert after("Heat,Li") == []
    assert after("ne,Age\n1,A,1\n2") == [(2, 1)]
    assert after("") == []
    assert after("5,A,1\n3,B,1\n") == [(3, 25), (4, 3)]
    assert after(HEADER + "9,A,1\n" * 4, "w") == [(line, 9) for line in range(2, 6)], "it was written again"


def test_a_folder_of_arrays_with_bad_files(machine, cloud, tmp_path: Path):
    files = {
        keys.MODEL_FILE: b"[[1], [0]]",
        keys.SPEC_FILE: spec_for((2,), ("heat",), "regression").model_dump_json().encode(),
    }
    cloud.rollouts.roll_out(cloud.versions.publish("objects", 1, files), 100)
    (folder := tmp_path / "in").mkdir()
    (folder / "a.npy").write_bytes(b"damaged")
    np.save(folder / "b.npy", [[1, 0], [np.nan, 0], [3, 0]])
    (folder / "c.json").write_text(json.dumps({"instances": [[4, 0], [1], [6, 0]]}))
    (folder / "d.jpg").write_bytes(jpeg())
    (folder / "e.npy.part").write_bytes(b"unfinished")
    runner, lines = runner_of(machine, Files(folder))
    runner.once()
    assert heats(lines) == [(0, 1), (2, 3), (0, 4), (2, 6)]
    damaged, not_finite, short, image = machine.messages[1:]
    assert "a.npy cannot be read" in damaged
    assert not_finite.startswith("b.npy, row 1")
    assert short.startswith("c.json, row 1 has the shape [1]")
    assert image.startswith("d.jpg: task pumps does not take images")


def test_an_image_on_standard_input(machine, cloud):
    cloud.roll_out(1)
    runner, lines = runner_of(machine, StandardInput(Trickle(jpeg())))
    runner.once()
    assert [(line["picture"], line["objects"][0]["label"]) for line in lines] == [("-", "thing")]


def test_standard_input_waits_for_the_first_version_and_then_ends(machine, cloud):
    runner, lines = runner_of(machine, StandardInput(io.BytesIO(f"{HEADER}1,A,1\n".encode())))
    runner.once()
    assert lines == []
    cloud.roll_out(1, model="rows")
    runner.turn()
    runner.run()
    assert heats(lines) == [(2, 1)]


def test_only_a_detector_sends(machine, cloud):
    cloud.roll_out(1, model="rows")
    with pytest.raises(UsageError, match="--send is 'all', but task objects is not a detector"):
        runner_of(machine, None, send="all")[0].once()
    runner_of(machine, None, send="none")[0].once()


def test_a_device_without_any_model_gets_detectors_and_otherwise_advice(machine, cloud, monkeypatch):
    cloud.roll_out(1)
    device = machine.start()
    with monkeypatch.context() as earlier:
        leave_out(earlier, "any_model")
        device.sync()
        cloud.roll_out(2, model="rows")
        cloud.roll_out(3, model="rows")
        cloud.rollouts.roll_back("objects")
        cloud.now += timedelta(days=2).total_seconds()
        device.sync()
        assert "upgrade Edgetrain on the device: version 2 requires the feature any_model" in machine.messages[-1]
    (report,) = list_devices(cloud.devices).devices[0].tasks
    assert (report.version, report.failure, report.upgrade_for) == (1, None, 2)
    assert not [asked for asked in cloud.asked if asked.startswith("file") and "/000001/" not in asked]
    device.sync()
    (report,) = list_devices(cloud.devices).devices[0].tasks
    assert (report.version, report.upgrade_for) == (2, None)


@pytest.mark.parametrize("lack", ["learner_linear", "text_columns", "thresholds"])
def test_a_device_that_cannot_read_a_task_keeps_its_version_and_halts_nothing(machine, cloud, monkeypatch, lack):
    cloud.roll_out(1, model="rows")
    device = machine.start()
    models = cloud.rollouts.models
    first = Manifest.model_validate_json(models.get(keys.model_file("objects", 1, keys.MANIFEST_FILE)))
    files = {entry.name: models.get(entry.key) for entry in first.files}
    spec = json.loads(files[keys.SPEC_FILE])
    if lack == "learner_linear":
        spec["learner"] = {"name": "linear", "sums": 1, "max_term": 1, "rounds": 1}
    elif lack == "thresholds":
        spec["kind"] = "classification"
        spec["y"][0]["shape"] = []
        spec["thresholds"] = [1 / (2 + at) for at in range(len(spec["labels"]))]
    else:
        spec["input_spec"]["columns"] = Columns(Text("note", *spec["x"]["shape"])).to_json()
    files[keys.SPEC_FILE] = json.dumps(spec).encode()
    with monkeypatch.context() as earlier:
        leave_out(earlier, lack)
        device.sync()
        for version in (2, 3):
            cloud.rollouts.roll_out(cloud.versions.publish("objects", version, files), 100)
        cloud.rollouts.roll_back("objects")
        cloud.now += timedelta(days=2).total_seconds()
        device.sync()
    (report,) = list_devices(cloud.devices).devices[0].tasks
    assert (report.version, report.failure, report.lacks) == (1, None, lack)
    device.sync()
    assert device.models.running.version == 2


def test_a_device_without_the_package_gets_no_version_with_a_tokenizer(machine, cloud, monkeypatch, tmp_path):
    cloud.roll_out(1, model="rows")
    device = machine.start()
    files = {path.name: path.read_bytes() for path in write_notes(tmp_path / "notes").iterdir()}
    monkeypatch.setitem(sys.modules, "tokenizers", None)
    device.sync()
    for version in (2, 3):
        cloud.rollouts.roll_out(cloud.versions.publish("objects", version, files), 100)
    cloud.rollouts.roll_back("objects")
    cloud.now += timedelta(days=2).total_seconds()
    device.sync()
    (report,) = list_devices(cloud.devices).devices[0].tasks
    assert (report.version, report.failure, report.lacks) == (1, None, "tokens")
    assert "run `pip install tokenizers`" in machine.messages[-1]


@pytest.mark.parametrize(
    ("setting", "lack", "reason"),
    [
        ({"average_iou": 0.6}, "average_boxes", "requires the feature average_boxes, which it lacks"),
        ({"max_detections": 128}, "many_objects", "reports more than 100 objects in an image, which it cannot do"),
    ],
)
def test_a_device_that_cannot_run_a_detector_keeps_its_version_and_is_told_why(
    machine, cloud, monkeypatch, setting, lack, reason
):
    newer = json.dumps(json.loads(detector("thing")) | setting).encode()
    with monkeypatch.context() as earlier:
        leave_out(earlier, lack)
        cloud.roll_out(1)
        device = machine.start()
        device.sync()
        for version in (2, 3):
            files = {keys.MODEL_FILE: b"good", keys.DETECTOR_FILE: newer}
            cloud.rollouts.roll_out(cloud.versions.publish("objects", version, files), 100)
        cloud.rollouts.roll_back("objects")
        cloud.now += timedelta(days=2).total_seconds()
        device.sync()
    (report,) = list_devices(cloud.devices).devices[0].tasks
    assert (report.version, report.failure, report.lacks) == (1, None, lack)
    assert f"version 2 {reason}" in report.reasons[0]
    device.sync()
    assert device.models.running.version == 2


def test_a_release_that_an_earlier_device_stored_without_its_self_test_runs(machine, cloud):
    files = {keys.MODEL_FILE: b"good", keys.DETECTOR_FILE: detector("thing"), keys.SELF_TEST_FILE: b"{}"}
    cloud.rollouts.roll_out(cloud.versions.publish("objects", 1, files), 100)
    machine.start().sync()
    (stored,) = machine.folder.rglob(keys.SELF_TEST_FILE)
    stored.unlink()
    assert machine.start().models.running.version == 1
    stored.write_text("damaged")
    assert machine.start().models.running is None


def test_a_roll_out_says_what_it_discloses(cloud):
    manifest = cloud.publish(1)
    assert cloud.rollouts.roll_out(manifest, 100).notice is None
    for lineage, words in [({"sites": "a,b"}, "no epsilon"), ({"epsilon": 2.5, "delta": 1e-5}, "epsilon 2.5")]:
        notice = cloud.rollouts.roll_out(manifest.model_copy(update={"lineage": Lineage(**lineage)}), 100).notice
        assert "the whole model" in notice
        assert words in notice


def resumed(machine, folder: Path, *, stop_after: int = 0) -> list[dict]:
    """Start the device with `--once --resume`, and return its lines."""
    lines = []

    def tell(line: dict) -> None:
        lines.append(line)
        if len(lines) == stop_after:
            runner.stop()

    answered = Answered(machine.folder, folder, machine.messages.append)
    source = Files(folder, answered=answered, excluded=[machine.folder])
    runner = Runner(machine.start(send=None), source, pauses=Pauses(), tell=tell, say=machine.messages.append)
    runner.once()
    return lines


def test_a_start_that_resumes_answers_each_image_once(machine, cloud, tmp_path: Path):
    cloud.roll_out(1)
    (folder := tmp_path / "in").mkdir()
    for name in "abc":
        (folder / f"{name}.jpg").write_bytes(jpeg())
    assert [line["picture"] for line in resumed(machine, folder, stop_after=1)] == ["a.jpg"]
    (stored,) = machine.folder.glob("answered-*")
    stored.write_bytes(stored.read_bytes() + b'["b.jpg", 1')  # a power failure
    assert [line["picture"] for line in resumed(machine, folder)] == ["b.jpg", "c.jpg"]
    (folder / "a.jpg").write_bytes(jpeg(50))
    assert [line["picture"] for line in resumed(machine, folder)] == ["a.jpg"]
    assert resumed(machine, folder) == []


def test_a_start_that_resumes_continues_a_file_that_has_grown(machine, cloud, tmp_path: Path):
    cloud.roll_out(1, model="rows")
    (file := tmp_path / "log.csv").write_text(HEADER + "1,A,1\n2")
    assert heats(resumed(machine, tmp_path)) == [(2, 1)]
    file.write_text(file.read_text() + "5,A,1\n")
    assert heats(resumed(machine, tmp_path)) == [(3, 25)]
    file.write_text(HEADER + "9,A,1\n" * 3)
    assert heats(resumed(machine, tmp_path)) == [(2, 9), (3, 9), (4, 9)], "it was written again"


def test_a_full_disk_does_not_stop_a_start_that_resumes(machine, cloud, tmp_path: Path):
    cloud.roll_out(1)
    for name in "ab":
        (tmp_path / f"{name}.jpg").write_bytes(jpeg())
    machine.start(send=None).sync()
    with full_disk():
        assert len(resumed(machine, tmp_path)) == 2
    assert len([message for message in machine.messages if "cannot store which files" in message]) == 1
