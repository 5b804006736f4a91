"""A device that does not do its job says why: refused input, a full disk, and a restored backup."""

import io
import json
from copy import deepcopy

import numpy as np
import pytest

from edgetrain import keys, limits
from edgetrain.aws import row_keys
from edgetrain.clients.device.answered import Answered
from edgetrain.clients.device.cameras import PipedCamera
from edgetrain.clients.device.folders import Files
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.sources import StandardInput
from edgetrain.clients.device.state import State, StateFile
from edgetrain.contracts import ReportRow, Rollout
from edgetrain.federated.fleet.health import assess_health
from edgetrain.operating.fleet.devices import list_devices
from edgetrain.tables import Columns, Number
from tests.helpers.fakes.disks import full_disk
from tests.helpers.fakes.images import jpeg
from tests.helpers.fakes.predictors import spec_for, use_matrices


@pytest.fixture(autouse=True)
def matrices(monkeypatch):
    use_matrices(monkeypatch)


class LineByLine(io.BytesIO):
    def read1(self, _size=-1):
        return self.readline()


def roll_out(cloud, version, names):
    """Roll out a version that adds up these columns."""
    spec = spec_for((len(names),), ("sum",), "regression", table_columns=Columns(*map(Number, names)).to_json())
    files = {keys.MODEL_FILE: json.dumps([[1]] * len(names)).encode(), keys.SPEC_FILE: spec.model_dump_json().encode()}
    cloud.rollouts.roll_out(cloud.versions.publish("objects", version, files), 100)


def install(machine, *versions):
    for version, names in enumerate(versions, 1):
        roll_out(machine.cloud, version, names)
        run(machine)


def run(machine, source=None):
    """Start the device with `--once`, and return each answer's version and number."""
    lines = []
    device = machine.start(send=None)
    source = StandardInput(io.BytesIO(source)) if isinstance(source, bytes) else source
    Runner(device, source, pauses=Pauses(), tell=lines.append, say=machine.messages.append).once()
    device.models.close()
    return [(line["version"], line.get("values", {}).get("sum")) for line in lines]


def listed(cloud):
    assert "secret" not in str(cloud.table.rows[row_keys.DYNAMO_REPORTS])
    (task,) = list_devices(cloud.devices, cloud.clock()).devices[0].tasks
    return task.assigned_version, task.version, task.health, *task.reasons


TEXTS = {
    "csv": b"Heat,secret\n1,secret\n2,secret\n",
    "jsonl": b'{"Heat": 1, "secret": 0}\n{"Heat": 2}\n',
    "json": b'[{"Heat": 1, "secret": 0}, {"Heat": 2}]',
}


@pytest.mark.parametrize("names", [["Heat", "Noise"], ["Noise"]])
@pytest.mark.parametrize("way", ["csv", "jsonl", "json", "piped csv", "piped jsonl"])
def test_the_predecessor_answers_what_a_version_refuses(machine, cloud, tmp_path, names, way):
    install(machine, ["Heat"], names)
    (file := tmp_path / f"secret.{way.split()[-1]}").write_bytes(body := TEXTS[way.split()[-1]])
    assert run(machine, StandardInput(LineByLine(body)) if "piped" in way else Files(file)) == [(1, 1), (1, 2)]
    assert cloud.devices.rollout("objects").state == "HALTED"
    assert run(machine, Files(file)) == [(1, 1), (1, 2)]
    reason = "version 2 failed: it refuses input that version 1 answers: missing columns (Noise)"
    assert listed(cloud) == (1, 1, "unhealthy", reason)
    cloud.rollouts.roll_back("objects")
    assert listed(cloud) == (1, 1, "healthy")


@pytest.mark.parametrize("way", ["array", "image", "camera"])
def test_a_version_that_takes_another_shape_or_kind_fails(machine, cloud, tmp_path, way):
    roll_out(cloud, 1, ["Heat"]) if way == "array" else cloud.roll_out(1)
    run(machine)
    roll_out(cloud, 2, ["Heat", "Noise"])
    np.save(tmp_path / "a.npy", [[3]])
    sources = {"array": Files(tmp_path / "a.npy"), "image": jpeg(), "camera": PipedCamera(io.BytesIO(jpeg()), None)}
    assert [version for version, _ in run(machine, sources[way])] == [1]
    assert listed(cloud)[:3] == (1, 1, "unhealthy")


def test_each_row_gets_one_answer_when_the_predecessor_takes_over(machine):
    install(machine, ["Heat"], ["Noise"])
    assert run(machine, b'{"Heat": 1, "Noise": 10}\n{"Noise": 20}\n{"Heat": 3}\n') == [(2, 10), (2, 20), (1, 3)]
    assert machine.messages[-1].startswith("version 1 runs again")


def test_the_predecessor_finds_its_header_in_a_resumed_file(machine, cloud, tmp_path):
    (folder := tmp_path / "in").mkdir()
    for version, name in [(1, "Heat"), (2, "Noise")]:
        roll_out(cloud, version, [name])
        (folder / "a.csv").write_text("Heat\n" + "5\n" * version)
        assert run(machine, Files(folder, answered=Answered(tmp_path, folder, print))) == [(1, 5)]


def test_an_update_in_the_middle_of_a_file_is_not_a_failure(machine, cloud):
    install(machine, ["Heat"])
    device = machine.start(send=None)
    versions = []

    def tell(line):
        versions.append(line["version"])
        roll_out(cloud, 2, ["Heat", "Noise"])
        device.sync()

    source = StandardInput(io.BytesIO(b'{"Heat": 1, "Noise": 2}\n' * 3))
    Runner(device, source, pauses=Pauses(), tell=tell, say=print).once()
    assert (versions, listed(cloud)) == ([1, 2, 2], (2, 2, "healthy"))


def test_rubbish_fails_no_version_and_is_reported_until_good_input_comes(machine, cloud):
    install(machine, ["Heat"], ["Heat", "Noise"])
    good = b'{"Heat": 1, "Noise": 2}\n'
    bad = b'{"secret": 1}\n'
    for body in (bad * 4, None):
        assert run(machine, body) == []
        assert listed(cloud) == (2, 2, "unhealthy", "it refused 4 of 4 recent inputs: missing columns (Heat, Noise)")
    run(machine, good * 10 + b"secret\n")
    assert listed(cloud) == (2, 2, "healthy", "it refused 1 of 11 recent inputs: unreadable files or lines")
    run(machine, good)
    assert listed(cloud) == (2, 2, "healthy")


def test_input_on_which_both_models_err_and_a_dead_camera_fail_no_version(machine, cloud):
    for version in (1, 2):
        cloud.roll_out(version, model="errs")
        run(machine)
    run(machine, jpeg() * 4)
    assert listed(cloud) == (2, 2, "unhealthy", "it refused 4 of 4 recent inputs: errors of the model")
    run(machine, PipedCamera(io.BytesIO(b""), None))
    assert listed(cloud) == (2, 2, "unhealthy", "it refused 1 of 1 recent inputs: no usable image from the camera")


@pytest.mark.parametrize("steps", [[(1, 100), (2, 100)], [(2, 100), (1, 100)], [(1, 100), (2, 99), (3, 100)]])
def test_a_rollback_on_a_full_disk_lasts_and_allows_no_replay(machine, cloud, steps):
    for version, percent in steps:
        cloud.roll_out(version, percent)
        run(machine)
    withdrawn = cloud.devices.rollout("objects")
    first = steps[0][0]
    cloud.rollouts.roll_back("objects")
    for cloud.away in (False, True):
        with full_disk():
            assert run(machine, jpeg()) == [(first, None)]
    assert listed(cloud) == (first, first, "unhealthy", "its disk is full")
    cloud.away = False
    cloud.devices.change_rollout("objects", lambda _: withdrawn)
    assert run(machine, jpeg()) == [(first, None)]
    assert "older than one that it has seen" in listed(cloud)[3]


def test_a_full_disk_keeps_only_the_newest_order(tmp_path):
    for sequence in (9, 10):
        with full_disk():
            StateFile(tmp_path).remember(State(sequence=sequence, order_sha256="a" * 64))
    assert [path.name for path in tmp_path.iterdir()] == [f"order-10-{'a' * 64}"]


def test_an_update_waits_for_room_and_for_its_files(machine, cloud):
    install(machine, ["Heat"])
    roll_out(cloud, 2, ["Heat"])
    assert listed(cloud) == (2, 1, "waiting")
    with full_disk():
        run(machine)
    assert listed(cloud) == (2, 1, "unhealthy", "its disk is full")
    cloud.instead[keys.MODEL_FILE] = b"other"
    run(machine)
    assert listed(cloud) == (2, 1, "unhealthy", "the download of its version failed, and is retried")
    cloud.instead.clear()
    run(machine)
    assert listed(cloud) == (2, 2, "healthy")
    cloud.now += limits.DEVICE_SILENT_SECONDS + 1
    assert listed(cloud) == (2, 2, "silent")


@pytest.mark.parametrize(("then", "answer"), [("rollback", (1, 1)), ("the same", (2, 2)), ("other bytes", (3, 8))])
def test_the_first_order_after_a_restore_reaches_the_device(machine, cloud, then, answer):
    install(machine, ["Heat"], ["B"])
    rows = deepcopy(cloud.table.rows)
    objects = deepcopy(cloud.versions.objects)
    row = b"Heat,B,C,D\n1,2,4,8\n"
    for _ in range(3):
        roll_out(cloud, 3, ["C"])
    run(machine)
    lost = cloud.devices.rollout("objects")
    cloud.table.rows = rows
    cloud.versions.objects = objects
    cloud.now = cloud.now + 60
    assert run(machine, row) == [(3, 4)]
    assert listed(cloud)[:3] == (2, 3, "unhealthy")
    if then == "rollback":
        cloud.rollouts.roll_back("objects")
    else:
        roll_out(cloud, answer[0], ["B" if then == "the same" else "D"])
    assert (run(machine, row), listed(cloud)) == ([answer], (answer[0], answer[0], "healthy"))
    cloud.devices.change_rollout("objects", lambda _: lost.model_copy(update={"state": "HALTED"}))
    assert run(machine, row) == [answer]
    assert "may be a replay" in machine.messages[-1]


def test_a_lost_version_does_not_replace_the_one_that_has_its_number_now(machine, cloud):
    cloud.roll_out(1)
    (device := machine.start()).sync()
    lost = cloud.publish(1, "lost").model_copy(update={"created_at": "2025-01-01T00:00:00Z"}).model_dump_json().encode()
    for name, body in {keys.MANIFEST_FILE: lost, keys.SIGNATURE_FILE: cloud.publisher.sign(lost)}.items():
        cloud.versions.objects[keys.model_file("objects", 1, name)] = [body]
    device.models._remember(etag="")  # an attacker's API ignores it
    device.sync()
    assert (device.models.running.predictor.kind, listed(cloud)[2]) == ("good 1", "unhealthy")


def test_earlier_rows_show_a_device_that_stays_behind():
    order = '{"kind":"rollout","task":"a","sequence":2,"version":2,"previous":1,"ordered_at":""}'
    rollout = Rollout(
        order={"body": order, "signature": "AA"},
        ordinal=1,
        percent=100,
        chosen=1,
        halts_at=1,
        changed_at="2026-01-01T00:00:00+00:00",
    )
    row = ReportRow.model_validate_json(
        '{"device":"d","reported_at":"2026-01-01T00:10:00+00:00","report":{"task":"a","version":1,"failure":null,'
        '"pictures":0,"errors":0,"queued":0,"dropped":0,"software":"0.1.0"}}'
    )
    found = assess_health(row, rollout, 0)
    assert (found.health, found.reasons) == ("unhealthy", ("it has not installed version 2: its log has the reason",))
    just_after = row.model_copy(update={"reported_at": "2026-01-01T00:00:05+00:00"})
    assert assess_health(just_after, rollout, 0).health == "waiting"
