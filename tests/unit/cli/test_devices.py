"""`edgetrain devices`, `edgetrain device` and `edgetrain models rollout`, from an enrolment code to detections."""

import json
import os
import signal
import threading
import time
from datetime import UTC, datetime
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.cli import confirming, console
from edgetrain.clients.device import starting
from edgetrain.clients.device.keeping import KeepOptions
from edgetrain.clients.device.queue import Queue, Sighting
from edgetrain.clients.device.terms import terms_of_options
from edgetrain.common.cores import usable_cores
from edgetrain.common.p256 import public_pem
from edgetrain.contracts import Availability, CheckIn
from edgetrain.contracts.drift import ENDPOINT, ReceivedCounts
from edgetrain.documents import fleet as device_documents
from edgetrain.documents.models import ModelVersion
from edgetrain.errors import DataFileInvalid
from edgetrain.models.inference.made_up_inputs import make_self_test
from edgetrain.server.operations.watch_fleet import watch_fleet
from edgetrain.server.state.fleet.tickets import TicketStore
from tests.helpers.cli.devices import cloud
from tests.helpers.fakes.counts import build_counts, build_part
from tests.helpers.fakes.devices import API, Deployment
from tests.helpers.fakes.images import jpeg
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_version
from tests.helpers.fakes.programs import ToyProgram
from tests.helpers.fakes.rounds import refusal

__all__ = ["cloud"]  # fixtures


def test_from_a_code_to_an_image(edgetrain_, cloud, tmp_path):
    assert "edgetrain devices enrol NAME" in edgetrain_("devices", "list").stderr
    line = edgetrain_("devices", "enrol", "porch").stdout.split()
    assert line[:5] == ["edgetrain", "device", "enrol", "--api", API]
    assert "This machine is enrolled as device porch" in edgetrain_(*line[1:]).stdout
    cloud.publish(1)
    rolled = edgetrain_("models", "rollout", "objects", "1")
    assert rolled.stdout == "objects version 1 is rolled out to 100 % of the devices (currently 1)\n"
    (tmp_path / "a.jpg").write_bytes(jpeg())
    began = datetime.now(UTC).replace(microsecond=0)
    ran = edgetrain_("device", "run", "--once", "--camera", str(tmp_path / "a.jpg"))
    # The API's functions also run in this process, and write their metrics to standard output.
    lines = [json.loads(line) for line in ran.stdout.splitlines()]
    fields = {"picture": "a.jpg", "version": 1, "detections": [[0, 0.9, 0.1, 0.1, 0.5, 0.5]]}
    fields["objects"] = [{"label": "thing", "score": 0.9, "box": [0.1, 0.1, 0.5, 0.5]}]
    (line,) = [line for line in lines if "_aws" not in line]
    assert began <= datetime.fromisoformat(line.pop("time")) <= datetime.now(UTC)
    assert line == fields
    assert "version 1 runs" in ran.stderr
    listed = edgetrain_("devices", "list").stdout
    assert "porch" in listed
    assert " healthy " in listed
    assert "halted" not in listed
    cloud.devices.change_rollout("objects", lambda row: row.model_copy(update={"state": "HALTED"}))
    assert "version 1 of task objects has halted" in edgetrain_("devices", "list").stdout


def test_a_fleet_is_managed_as_one(edgetrain_, cloud, tmp_path):
    assert edgetrain_("devices", "enrol", "pumps", "--task", "nothing").code == 2
    invited = edgetrain_("devices", "enrol", "pumps", "--count", "4", "--task", "digits")
    assert "not limited to digits" in invited.stderr
    assert invited.stderr.endswith("Next: `edgetrain federate --task digits`\n")
    enrol = (*invited.stdout.split()[1:], "--folder")
    for folder in "abc":
        edgetrain_(*enrol, str(tmp_path / folder))
    first = cloud.devices.devices()[0]
    assert edgetrain_("devices", "rename", first.name, "north").stdout == f"{first.name} is now called north.\n"
    assert "The code of its fleet no longer works" in edgetrain_("devices", "revoke", "north").stderr
    assert "was cancelled" in edgetrain_(*enrol, str(tmp_path / "d")).sentence
    assert "add `--fleet`" in edgetrain_("devices", "suspend", "pumps").sentence
    for command, suspended in (("suspend", 2), ("restore", 0)):
        assert edgetrain_("devices", command, "pumps", "--fleet").code == 0
        assert sum(row.suspended_at is not None for row in cloud.devices.devices()) == suspended
    assert "with 2 devices" in edgetrain_("devices", "revoke", "pumps", "--fleet").stdout


@pytest.mark.parametrize("option", ["--camera", "--input"])
def test_the_exit_code_says_that_nothing_was_answered(edgetrain_, cloud, tmp_path, option):
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    (tmp_path / "a.jpg").write_bytes(b"no picture")
    words = ("device", "run", "--once", option)
    assert "no version of task objects runs" in edgetrain_(*words, str(tmp_path / "a.jpg")).sentence
    cloud.roll_out(1)
    for ran in (edgetrain_(*words, str(tmp_path / "a.jpg")), edgetrain_(*words, "-", stdin="no image\n")):
        assert ran.code == 2
        assert "none of the input was answered" in ran.stderr


def test_doubtful_images_are_kept_and_only_sent_on_request(edgetrain_, cloud, tmp_path, monkeypatch):
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    words = ("device", "run", "--once", "--camera", str(tmp_path / "a.jpg"), "--keep", str(tmp_path / "kept"))
    (tmp_path / "a.jpg").write_bytes(jpeg())
    cloud.roll_out(1)
    assert edgetrain_(*words).code == 0
    assert not [*tmp_path.glob("kept/*.jpg")], "a score of 0.9 is above the default"
    cloud.roll_out(2, lineage={"doubt_score": 0.95})
    for _ in range(2):
        assert edgetrain_(*words).code == 0
    assert len([*tmp_path.glob("kept/*.jpg")]) == 1
    assert "POST /device/feedback" not in cloud.asked
    edgetrain_(*words, "--send", "doubtful")
    assert "POST /device/feedback" in cloud.asked
    use_matrices(monkeypatch)
    cloud.rollouts.roll_out(cloud.publish(1, "rows", "pumps"), 100)
    assert "but task pumps is not one: leave out --keep" in edgetrain_(*words, "--task", "pumps").sentence


def test_no_image_leaves_without_the_option_not_even_one_that_is_queued(edgetrain_, cloud, tmp_path):
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    (tmp_path / "a.jpg").write_bytes(jpeg())
    cloud.roll_out(1, lineage={"doubt_score": 0.95})
    words = ("device", "run", "--once", "--camera", str(tmp_path / "a.jpg"))
    queue = Queue(tmp_path / "device" / "tasks" / "objects" / "queue")
    assert (edgetrain_(*words).code, len(queue)) == (0, 0)
    queue.add(Sighting(id="a" * 32, task="objects", version=1, objects=(), seen_at="2026-01-01T00:00:00+00:00"), jpeg())
    for options in ((), ("--send", "none")):
        assert "stay on this device, 1 in" in edgetrain_(*words, *options).stderr
    assert ("POST /device/feedback" in cloud.asked, len(queue)) == (False, 1)
    edgetrain_(*words, "--send", "doubtful")
    assert (cloud.asked.count("POST /device/feedback"), len(queue)) == (2, 0)


def test_a_classifiers_doubtful_images_are_kept_under_its_answer(edgetrain_, cloud, tmp_path, monkeypatch):
    use_matrices(monkeypatch)
    spec = spec_for((1, 1, 3), ("red", "green"))
    version = write_version(tmp_path / "version", spec, [[0.02, 0], [0, 0.02], [0, 0]])
    files = {file.name: file.read_bytes() for file in version.iterdir()}
    files[keys.SELF_TEST_FILE] = make_self_test(files[keys.MODEL_FILE], spec)
    cloud.rollouts.roll_out(cloud.versions.publish("pumps", 1, files), 100)
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    (tmp_path / "in").mkdir()
    for name, colour in (("clear", (200, 0, 0)), ("doubtful", (100, 120, 0))):
        Image.new("RGB", (20, 20), colour).save(tmp_path / "in" / f"{name}.png")
    words = ("device", "run", "--once", "--task", "pumps", "--input", str(tmp_path / "in"))
    assert edgetrain_(*words, "--keep", str(tmp_path / "kept")).code == 0
    (kept,) = tmp_path.glob("kept/*/*.jpg")
    assert (kept.parent.name, Image.open(kept).getpixel((0, 0))[1]) == ("green", pytest.approx(120, abs=3))
    assert "POST /device/feedback" not in cloud.asked


def test_the_folder_of_keep_is_never_among_the_training_data(edgetrain_, cloud, tmp_path):
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    (data := tmp_path / "data").mkdir()
    np.savez(data / "a.npz", x=np.zeros((2, 3), np.float32), y=np.zeros(2, np.int32))
    cloud.roll_out(1)
    run = ("device", "run", "--once", "--camera", str(tmp_path), "--keep")
    train = ("device", "train", "--once", "--data", str(data))
    assert edgetrain_(*run, str(data / "kept")).code == 0
    assert "the folder of `device run --keep`" in edgetrain_(*train).sentence
    (data / "kept").rename(data / "corrected")
    assert edgetrain_(*train).code == 0
    (tmp_path / "link").symlink_to(data)
    for inside in (data, data / "kept", tmp_path / "link" / "kept"):
        assert "on which this device trains task digits" in edgetrain_(*run, str(inside)).sentence
    assert not (data / "kept").exists()
    assert "from which the images are read" in edgetrain_(*run, str(tmp_path)).sentence
    assert (
        "is not a writable folder" in edgetrain_(*run, str(tmp_path / "device" / "tasks" / "objects" / "lock")).sentence
    )
    keep = KeepOptions(tmp_path / "kept")
    with starting.open_device(tmp_path / "device", "other", send=None, api=None, http=cloud, say=print, keep=keep):
        assert "another process keeps images" in edgetrain_(*run, str(keep.folder)).sentence


def test_rows_on_standard_input(edgetrain_, cloud, monkeypatch):
    use_matrices(monkeypatch)
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    words = ("device", "run", "--task", "pumps", "--input", "-")
    assert "no version of task pumps runs" in edgetrain_(*words, "--once", stdin="").sentence
    cloud.publish(1, "rows", "pumps")
    edgetrain_("models", "rollout", "pumps", "1")
    for rows, code in [("1,A,2\n", 0), ("hot,A,2\n1,A,2\n", 2)]:
        ran = edgetrain_(*words, "--once", stdin="Heat,Line,Age\n" + rows)
        assert (ran.code, ran.stdout.count('"values"')) == (code, 1), ran.stderr
    cloud.publish(2, "rows", "pumps")
    edgetrain_("models", "rollout", "pumps", "2")
    for _ in range(7):
        assert edgetrain_(*words, "--once", "--send", "all").code == 2
    assert " healthy " in edgetrain_("devices", "list").stdout, "a mistake in the command is not a crash of the version"


def test_an_operator_suspends_a_device_and_restores_it(edgetrain_, cloud):
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    assert "porch is suspended until" in edgetrain_("devices", "suspend", "porch").stdout
    assert "suspended" in edgetrain_("devices", "list").stdout
    assert "porch is no longer suspended" in edgetrain_("devices", "restore", "porch").stdout
    assert "suspended" not in edgetrain_("devices", "list").stdout


def test_documents(edgetrain_, cloud):
    enrolled = device_documents.EnrolmentDocument.model_validate(edgetrain_("devices", "enrol", "a", "--json").document)
    edgetrain_("device", "enrol", "--api", enrolled.api, "--code", enrolled.code)
    for version in (1, 2):
        cloud.publish(version)
        rolled = edgetrain_("models", "rollout", "objects", str(version), "--percent", "50", "--json")
        device_documents.RolloutDocument.model_validate(rolled.document)
    assert (
        "the other devices run no model yet"
        in edgetrain_("models", "rollout", "objects", "2", "--percent", "60").stdout
    )
    (device,) = device_documents.DevicesDocument.model_validate(
        edgetrain_("devices", "list", "--json").document
    ).devices
    document = edgetrain_("devices", "revoke", device.device, "--json").document
    assert device_documents.RevokedDocument.model_validate(document).devices == (device.device,)
    assert ModelVersion.model_validate(edgetrain_("models", "show", "objects", "--json").document).version == 2


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("devices", "revoke", "porch"), "no enrolled device is named 'porch'"),
        (("devices", "enrol", "a b"), "the name is 'a b'"),
        (("models", "rollout", "objects", "7"), "task 'objects' has no version 7"),
        (("models", "rollback", "objects"), "task 'objects' has no previous roll-out to return to"),
        (("device", "run"), "has no enrolled device"),
        (("device", "run", "--keep-mb", "5"), "expected --keep DIR, too"),
        (("device", "run", "--keep", "kept"), "expected --camera or --input, too"),
        (("device", "run", "--keep", "kept", "--keep-mb", "nan"), "expected a positive number"),
        (("device", "run", "--camera", "nowhere"), "--camera is 'nowhere'"),
        (("device", "run", "--camera", "ftp://ada:secret@camera/x.jpg"), "--camera is 'ftp://USER:PASSWORD@camera/x"),
        (("device", "run", "--camera", __file__), "expected a folder, an image file"),
        (("device", "run", "--camera", "http://"), "the URL of --camera is malformed"),
        (("device", "run", "--camera", "rtsp://ada:secret@camera/1"), "tcp -i rtsp://USER:PASSWORD@camera/1 -an"),
        (("device", "run", "--input", "a film.mp4"), "-i 'a film.mp4' -an -f mjpeg -q:v 3 - | edgetrain device run"),
        (("device", "run", "--camera", "-", "--fps", "0"), "--fps is 0"),
        (("device", "run", "--camera", "-", "--fps", "nan"), "--fps is nan"),
        (("device", "run", "--input", "-", "--fps", "5"), "--fps is for a live camera"),
        (("device", "run", "--input", "-", "--resume"), "--resume is for a folder"),
        (("device", "run", "--max-epsilon", "0"), "--max-epsilon is for training: expected --train"),
        (("device", "run", "--no-metrics"), "--no-metrics is for training"),
        (("device", "run", "--train", "nowhere"), "nowhere does not exist"),
        (("device", "run", "--train", ".", "--input", __file__), "would end the training at once"),
        (("device", "enrol", "--api", "http://api.example", "--code", "x"), "starts with https"),
        (("device", "enrol", "--api", API, "--code", "x"), "the code is invalid"),
    ],
)
def test_mistakes_that_the_user_can_fix(edgetrain_, cloud, words, message):
    outcome = edgetrain_(*words)
    assert outcome.code == 2
    assert message in outcome.sentence


def test_a_device_is_enrolled_once_and_runs_once(edgetrain_, cloud, tmp_path):
    line = edgetrain_("devices", "enrol", "porch").stdout.split()
    edgetrain_(*line[1:])
    assert "already belongs to an enrolled device" in edgetrain_(*line[1:]).sentence
    with starting.open_device(tmp_path / "device", "objects", send="none", api=None, http=cloud, say=print):
        assert "runs on this device already" in edgetrain_("device", "run", "--once").sentence


def test_an_imitation_of_the_api_is_detected(edgetrain_, cloud):
    """The attacker knows the code's secret, as the API does, and sends a different key."""
    line = edgetrain_("devices", "enrol", "porch").stdout.split()
    other = Deployment().publisher.public_key()
    (item,) = cloud.table.rows["ENROLMENTS"].values()
    row = json.loads(item["body"]["S"]) | {"publisher_key": public_pem(other)}
    item["body"]["S"] = json.dumps(row)
    assert "a publisher key that does not match the code" in edgetrain_(*line[1:]).sentence


# --- training


@pytest.fixture
def examples(edgetrain_, cloud, tmp_path):
    """Return the folder of an enrolled device with four examples."""
    edgetrain_(*edgetrain_("devices", "enrol", "porch").stdout.split()[1:])
    folder = tmp_path / "examples"
    folder.mkdir()
    np.savez(folder / "a.npz", x=np.eye(4, 3, dtype=np.float32), y=np.array([0, 1, 0, 1]))
    return folder


def test_a_round_is_one_line(edgetrain_, cloud, examples):
    train = ("device", "train", "--task", "toy", "--data", str(examples))
    assert edgetrain_(*train, "--once", "--cores", "3").stderr.splitlines() == [
        "training uses 3 of 4 cores",
        "waiting for work: no round of toy needs this device at the moment",
    ]
    cloud.open_round()
    ended = edgetrain_(*train, "--rounds", "1")
    (update,) = cloud.counted
    (line,) = [line for line in ended.stdout.splitlines() if "_aws" not in line]
    loss = cloud.offers[0].loss
    assert line == f"round 1 of run: 4 examples, loss {loss:.4f}, {len(update)} bytes sent, counted"
    cloud.open_round(2)
    cloud.faults["POST updates"] = [refusal(409, "update_late", "the round is over")]
    late = edgetrain_(*train, "--once")
    assert late.code == 0, "to come late is no error"
    assert "0 bytes sent, late: " in late.stdout
    assert "the round is over" in late.stdout
    cloud.open_round(3, requires=("telepathy",))
    assert "round 3 of run: 0 bytes sent, refused: " in edgetrain_(*train, "--once").stdout, "it has not trained"


def test_a_device_with_a_limit_prints_what_it_has_spent_and_stops(edgetrain_, cloud, examples):
    train = ("device", "train", "--task", "toy", "--data", str(examples))
    cloud.open_round(privacy={"clip_norm": 0.5, "noise_multiplier": 4.0}, norm_statistics="local")
    ended = edgetrain_(*train, "--max-epsilon", "2", "--delta", "1e-4")
    assert (ended.code, len(cloud.counted)) == (0, 1)
    assert ended.stderr.splitlines() == [
        "training uses 4 cores",
        "this device has spent epsilon 0 of 2 at delta 0.0001, in 0 updates",
        "this device has spent epsilon 1.7 of 2 at delta 0.0001, in 1 update",
        "the privacy limit leaves no room for another round of this run: this device stops training",
    ]
    cloud.open_round(number=2)
    for _ in range(2):
        refused = edgetrain_(*train, "--once")
        assert (refused.code, "device confirm --without-limit toy" in refused.stderr) == (2, True)
        counted = len(cloud.counted)
        assert edgetrain_("device", "confirm", "--without-limit", "toy").code == 0
        assert edgetrain_(*train, "--once").code == 0
        edgetrain_(*train, "--max-epsilon", "2", "--delta", "1e-4", "--once")  # this ends the permission
    assert counted == 2


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--max-epsilon", "0"), "--max-epsilon is 0: expected a number above 0"),
        (("--max-epsilon", "nan"), "--max-epsilon is nan"),
        (("--max-epsilon", "1", "--delta", "1"), "--delta is 1: expected"),
        (("--delta", "1e-6"), "expected --max-epsilon, too"),
    ],
)
def test_an_invalid_limit(edgetrain_, cloud, examples, options, message):
    ended = edgetrain_("device", "train", "--task", "toy", "--data", str(examples), *options)
    assert (ended.code, cloud.queries) == (2, [])
    assert message in ended.sentence


def test_a_device_that_is_asked_to_stop_ends_regularly(edgetrain_, cloud, examples, monkeypatch):
    def stop(*_given, **_options):
        os.kill(os.getpid(), signal.SIGTERM)

    cloud.open_round()
    monkeypatch.setattr(ToyProgram, "train", stop)
    ended = edgetrain_("device", "train", "--task", "toy", "--data", str(examples))
    assert (ended.code, cloud.offers) == (0, [])
    assert signal.getsignal(signal.SIGTERM) is signal.SIG_DFL


def test_one_process_answers_while_it_trains_and_stops_in_a_round(edgetrain_, cloud, examples, tmp_path, monkeypatch):
    cloud.rollouts.roll_out(cloud.publish(1, task="toy"), 100)
    cloud.open_round()
    (camera := tmp_path / "camera").mkdir()
    lines = []

    def train(*_given, **_options):
        (camera / "a.part").write_bytes(jpeg())
        (camera / "a.part").rename(camera / "a.jpg")
        while True:
            time.sleep(0.01)

    def tell(line):
        lines.append(line)
        os.kill(os.getpid(), signal.SIGTERM)

    monkeypatch.setattr(ToyProgram, "train", train)
    monkeypatch.setattr(console, "emit_line", tell)
    ended = edgetrain_("device", "run", "--task", "toy", "--camera", str(camera), "--train", str(examples))
    assert (ended.code, [line["picture"] for line in lines], cloud.offers) == (0, ["a.jpg"], [])
    assert "training" not in [thread.name for thread in threading.enumerate()]


def test_run_trains_within_the_options_of_train(edgetrain_, cloud, examples, monkeypatch):
    run = ("device", "run", "--task", "toy", "--once", "--train", str(examples))
    cloud.open_round()
    assert "refused: " in edgetrain_(*run, "--max-epsilon", "2").stderr
    assert cloud.counted == []
    seen = []
    train = ToyProgram.train
    monkeypatch.setattr(
        ToyProgram, "train", lambda *given, **more: seen.append(usable_cores()) or train(*given, **more)
    )
    ended = edgetrain_(*run, "--cores", "3")
    assert seen == [3]
    assert "round 1 of run: 4 examples" in ended.stderr
    assert "round 1" not in ended.stdout, "it has only lines of JSON"
    assert (ended.code, len(cloud.counted)) == (0, 1)
    assert "on which this device trains" in edgetrain_(*run, "--camera", "-", "--keep", str(examples / "kept")).sentence


def test_training_beside_the_model_begins_when_there_are_examples(cloud, examples, tmp_path):
    (empty := tmp_path / "empty").mkdir()
    cloud.open_round()
    done = []
    options = {"also_answers": True, "http": cloud, "tell": done.append, "say": print}
    with starting.open_training(tmp_path / "device", empty, terms_of_options("toy"), rounds=1, **options) as train:
        with pytest.raises(DataFileInvalid):
            train()
        (examples / "a.npz").rename(empty / "a.npz")
        train()
        cloud.open_round(2)
        train()
    assert [(one.round, one.state) for one in done] == [(1, "counted")], "--rounds counts all attempts together"


def test_fixable_mistakes_are_reported_before_anything_is_sent(edgetrain_, cloud, examples):
    train = ("device", "train", "--task", "toy", "--data")
    (examples / "b.npz").write_bytes(b"torn")
    torn = edgetrain_(*train, str(examples))
    assert torn.code == 2
    assert "b.npz cannot be read" in torn.sentence
    none = edgetrain_(*train, str(examples / "nowhere"))
    assert "nowhere does not exist" in none.sentence
    assert cloud.queries == []


# --- devices that train


def check_in(federation, device: str, **changes) -> None:
    row = CheckIn(
        client=device, kind="device", availability=Availability(examples=9), seen_at=1_800_000_000.0, counted=4
    )
    federation.tickets.check_in("toy", device, lambda _: row.model_copy(update=changes))


def test_clients_shows_an_operators_suspension(edgetrain_, cloud, federation, examples):
    cloud.versions.put(keys.program_pointer("toy"), b"")
    check_in(federation, cloud.devices.devices()[0].device)
    assert "since " not in edgetrain_("devices", "clients").stdout
    edgetrain_("devices", "suspend", "porch")
    assert f"since {cloud.devices.devices()[0].suspended_at}" in edgetrain_("devices", "clients").stdout


def test_the_list_knows_when_a_device_asked_for_work_and_that_it_is_absent(edgetrain_, cloud, tmp_path):
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    cloud.publish(1)
    edgetrain_("models", "rollout", "objects", "1")
    (tmp_path / "a.jpg").write_bytes(jpeg())
    edgetrain_("device", "run", "--once", "--camera", str(tmp_path / "a.jpg"))
    device = cloud.devices.devices()[0].device
    later = datetime(2100, 1, 2, tzinfo=UTC)
    row = CheckIn(client=device, kind="device", availability=Availability(examples=9), seen_at=later.timestamp())
    tickets = TicketStore(cloud.table, "table")
    tickets.check_in("objects", device, lambda _: row)
    assert {"healthy", later.isoformat()} <= {*edgetrain_("devices", "list").stdout.split()}
    tickets.check_in("objects", device, lambda _: row.model_copy(update={"is_absent": True}))
    listed = edgetrain_("devices", "list").stdout
    assert (" absent " in listed, "healthy" in listed) == (True, False)
    assert "porch, task objects: it has missed a round" in listed


def test_a_suspended_client_is_listed_and_restored(edgetrain_, cloud, federation, examples):
    assert "has asked for work yet" in edgetrain_("devices", "clients").stderr
    cloud.versions.put(keys.program_pointer("toy"), b"")
    (row,) = cloud.devices.devices()
    aside = {"refused": 3, "set_aside_at": "2026-01-02T03:04:05+00:00", "reason": "UpdateNotFinite: bias holds NaN"}
    check_in(federation, row.device, **aside)
    check_in(federation, "b-person-browser", kind="browser")
    shown = edgetrain_("devices", "clients").stdout
    for text in ("porch", "browser", "since 2026-01-02T03:04:05+00:00", "UpdateNotFinite: bias holds NaN"):
        assert text in shown
    listed = device_documents.ClientsDocument.model_validate(edgetrain_("devices", "clients", "--json").document)
    assert {(client.name, client.counted, client.refused) for client in listed.clients} == {
        (None, 4, 0),
        ("porch", 4, 3),
    }
    assert (
        edgetrain_("devices", "restore", "porch").stdout
        == "porch is no longer suspended: it receives work for toy again.\n"
    )
    kept = federation.tickets.checked_in("toy", row.device)
    assert (kept.set_aside_at, kept.refused, kept.reason, kept.counted) == (None, 0, None, 4)
    check_in(federation, row.device, **aside)
    done = edgetrain_("devices", "restore", row.device, "--task", "toy", "--json").document
    assert device_documents.RestoredDocument.model_validate(done).tasks == ("toy",)
    again = edgetrain_("devices", "restore", "porch")
    assert (again.code, "porch is not suspended" in again.sentence) == (2, True)
    assert "no client is named 'cellar'" in edgetrain_("devices", "restore", "cellar").sentence


@pytest.mark.parametrize(
    ("is_terminal", "answer", "options", "in_use"),
    [
        (True, False, (), 1),
        (True, True, (), 2),
        (True, None, ("--yes",), 2),
        (True, None, ("--force",), 2),
        (False, None, (), 1),
        (False, None, ("--force",), 2),
    ],
)
def test_a_worse_version_needs_a_confirmation_in_a_terminal_and_force_in_a_script(
    edgetrain_, cloud, monkeypatch, is_terminal, answer, options, in_use
):
    for version, ap50 in ((1, 0.9), (2, 0.7)):
        cloud.publish(version)
        key = keys.model_file("objects", version, keys.MANIFEST_FILE)
        manifest = json.loads(cloud.versions.get(key)) | {"metrics": {"ap50": ap50}}
        cloud.versions.put(key, json.dumps(manifest).encode())
    edgetrain_("models", "rollout", "objects", "1")
    stream = SimpleNamespace(isatty=lambda: is_terminal)
    monkeypatch.setattr(confirming, "sys", SimpleNamespace(stdin=stream, stderr=stream))
    asked = []
    monkeypatch.setattr(confirming.typer, "confirm", lambda question, err: asked.append(question) or answer)
    done = edgetrain_("models", "rollout", "objects", "2", *options)
    assert (len(asked), done.code) == (answer is not None, 2 if in_use == 1 else 0)
    assert cloud.devices.rollout("objects").ordered.version == in_use
    assert "worse than version 1: its average precision (AP50) is 70.0 %, compared with 90.0 %" in " ".join(
        done.stderr.split()
    )


COUNTING = '[tasks.objects]\nshares = ["counts"]\n'


@pytest.mark.parametrize(
    ("words", "policy", "message"),
    [
        ("run --share-counts --train . --max-epsilon 3", "", "--max-epsilon does not cover"),
        ("run --share-counts --train . --no-metrics", "", "--no-metrics forbids"),
        ("run --share-counts", "[tasks.objects]", 'add "counts" to tasks.objects.shares'),
        ("run --share-counts", f"max_example_epsilon = 3\n{COUNTING}", "no privacy budget covers"),
        ("run --share-counts", f'name = "north"\n{COUNTING}', "north is a site"),
        ("run --share-counts --input .", "", "add --resume"),
        ("run --count-every 5", "", "--count-every is '5'"),
        ("run --test-recent 50", "", "--test-recent is for training"),
        ("run --sources none", "", "--sources is for training"),
        ("train --sources none", COUNTING, "person_column in the policy"),
        ("train --test-recent 4", "", "at least 5"),
        ("train --test-recent 50 --no-metrics", "", "shares no metrics"),
        ("train --test-recent 50", COUNTING, "test_recent in the policy"),
        ("train", f"{COUNTING}test_recent = 9", "at least min_group (10)"),
    ],
)
def test_choices_that_contradict_each_other_are_refused(edgetrain_, cloud, tmp_path, words, policy, message):
    (file := tmp_path / "site.toml").write_text(policy)
    assert message in edgetrain_("device", *words.split(), *(["--policy", str(file)] if policy else [])).sentence


def test_counts_leave_with_the_option_and_are_in_the_policys_log(edgetrain_, cloud, tmp_path, monkeypatch):
    use_matrices(monkeypatch)
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    cloud.roll_out(1, model="rows")
    (policy := tmp_path / "site.toml").write_text(COUNTING)
    for options, parts in (((), 0), (("--share-counts", "--policy", str(policy)), 1)):
        ran = edgetrain_("device", "run", "--input", "-", "--once", *options, stdin="Heat,Line,Age\n" + "1,A,3\n" * 500)
        assert (ran.code, len(cloud.table.rows.get(row_keys.DYNAMO_COUNTS, ()))) == (0, parts)
    assert (
        "sent: counts of 500 answers of objects, version 1" in edgetrain_("site", "log", "--policy", str(policy)).stdout
    )


def test_the_endpoints_drift_is_shown_as_plain_text_until_it_is_accepted(edgetrain_, cloud):
    cloud.publish(1)
    for index in (0, 20):
        part = build_part(build_counts(index, name="\x1b[2J[bold]"))
        at = cloud.clock().isoformat()
        cloud.devices.monitoring.receive(ReceivedCounts(task="objects", source=ENDPOINT, received_at=at, part=part))
    watch_fleet(cloud.devices, cloud.versions, cloud.measures, cloud.clock())
    listed = edgetrain_("devices", "list")
    shown = edgetrain_("models", "show", "objects")
    for text in (listed.stdout, shown.stdout):
        assert "The endpoint gets input far outside that of its first days: " in text
        assert "[bold] is not between -8 and 18 in 100 %" in text
        assert "\x1b" not in text
    assert "labels that change their meaning" in shown.stderr
    edgetrain_("models", "accept-drift", "objects")
    assert edgetrain_("devices", "list").stdout == ""
