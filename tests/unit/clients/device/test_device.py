"""A device after its enrolment: it follows roll-outs, and detects objects even without a network."""

from dataclasses import replace

import pytest

from edgetrain import keys, limits
from edgetrain.clients.device.enrolling import join
from edgetrain.contracts import RolloutOrder
from edgetrain.errors import ApiUnavailable, DeviceRefused, ModelDiverged, UsageError
from edgetrain.inputs.images.decoding import read_image
from tests.helpers.devices.machines import Machine
from tests.helpers.fakes.devices import API, FOUND, START, Deployment
from tests.helpers.fakes.images import jpeg


def version_of(device) -> int | None:
    return device.models.running.version if device.models.running else None


def updated(machine: Machine, version: int, model: str = "good"):
    machine.cloud.roll_out(version, model=model)
    device = machine.start()
    device.sync()
    return device


def test_a_folder_that_cannot_be_written_is_named(cloud: Deployment, tmp_path):
    (tmp_path / "file").touch()
    with pytest.raises(
        UsageError, match=r"file/device is not writable \(Not a directory\): choose another folder with --folder"
    ):
        join(tmp_path / "file" / "device", API, cloud.code(), cloud)
    assert cloud.asked == []


def test_it_runs_the_rolled_out_version(machine, cloud: Deployment):
    device = machine.start()
    device.sync()
    assert device.look(jpeg()) is None, "nothing was rolled out yet"
    cloud.roll_out(1)
    device.sync()
    seen = device.look(jpeg())
    assert (seen.version, seen.detections) == (1, (FOUND,))
    assert machine.messages == ["version 1 runs"]
    (row,) = cloud.devices.reports()
    assert (row.report.version, row.report.failure) == (1, None)


def test_it_asks_again_without_downloading_and_reports_now_and_then(machine, cloud: Deployment):
    device = updated(machine, 1)
    del cloud.asked[:]
    device.sync()
    assert cloud.asked == ["GET /device/models/objects"]
    cloud.now += limits.DEVICE_REPORT_SECONDS
    device.sync()
    assert cloud.asked[1:] == ["GET /device/models/objects", "POST /device/reports"]


def test_without_the_network_it_runs_the_installed_version(machine, cloud: Deployment):
    updated(machine, 1)
    cloud.away = True
    device = machine.start()
    with pytest.raises(ApiUnavailable):
        device.sync()
    assert device.look(jpeg()).version == 1
    assert len(device.queue) == 1


def test_a_version_that_fails_its_test_never_runs_and_halts_the_roll_out(machine, cloud: Deployment):
    device = updated(machine, 1)
    cloud.roll_out(2, model="bad")
    device.sync()
    assert version_of(device) == 1
    assert cloud.devices.rollout("objects").state == "HALTED"
    del cloud.asked[:]
    device.sync()
    device.sync()
    assert not [request for request in cloud.asked if request.startswith("file")], "it is not fetched again"
    (row,) = cloud.devices.reports()
    assert (row.report.version, row.report.failure.version) == (1, 2)
    cloud.roll_out(3)
    device.sync()
    (row,) = cloud.devices.reports()
    assert (row.report.version, row.report.failure) == (3, None)


def test_a_version_that_errs_at_work_is_taken_back(machine, cloud: Deployment):
    updated(machine, 1)
    device = updated(machine, 2, "errs")
    assert version_of(device) == 2
    for _ in range(limits.DEVICE_ERRORS_IN_ROW):
        with pytest.raises(ModelDiverged, match="version 2 failed"):
            device.look(jpeg())
    assert device.look(jpeg()).version == 1
    device.sync()
    assert cloud.devices.rollout("objects").state == "HALTED"
    assert version_of(machine.start()) == 1


def test_the_only_version_continues_despite_errors(machine, cloud: Deployment):
    device = updated(machine, 1, "errs")
    for _ in range(limits.DEVICE_ERRORS_IN_ROW * 2):
        with pytest.raises(ModelDiverged):
            device.look(jpeg())
    assert version_of(device) == 1
    device.sync()
    assert cloud.devices.rollout("objects").state == "HALTED"


def test_a_version_at_which_the_program_ends_again_and_again_is_taken_back(machine):
    updated(machine, 1)
    updated(machine, 2)
    for _ in range(limits.DEVICE_TRIAL_STARTS - 1):
        assert version_of(machine.start()) == 2
    device = machine.start()
    assert version_of(device) == 1
    assert "crashed" in device.models.state.failure.reason


def test_a_regular_end_does_not_count_against_the_version(machine):
    """For example, a timer may start the program every minute for one detection."""
    updated(machine, 1)
    updated(machine, 2).models.close()
    for _ in range(limits.DEVICE_TRIAL_STARTS + 2):
        device = machine.start()
        assert version_of(device) == 2
        device.models.close()


def test_one_doubtful_image_a_minute(machine, cloud: Deployment):
    updated(machine, 1)
    device = machine.start(send="doubtful")
    device.models.running.predictor.found = (replace(FOUND, score=0.45),)
    for _ in range(5):
        device.look(jpeg())
        cloud.now += limits.DEVICE_DOUBT_SECONDS / 2
    assert len(device.queue) == 3


@pytest.mark.parametrize(("lineage", "doubtful"), [({}, [0.55, 0.34]), ({"doubt_score": 0.35}, [0.34, 0.26])])
def test_doubtful_scores_are_on_both_sides_of_the_threshold(machine, cloud: Deployment, lineage, doubtful):
    cloud.roll_out(1, lineage=lineage)
    machine.start().sync()
    device = machine.start()
    predictor = device.models.running.predictor
    assert predictor.detector.spec.min_score == 0.3
    predictor.found = tuple(replace(FOUND, score=score) for score in (0.9, 0.55, 0.34, 0.26, 0.24))
    seen = device.look(jpeg())
    assert [one.score for one in seen.detections] == [0.9, 0.55, 0.34]
    assert [one.score for one in seen.doubtful] == doubtful


def test_a_version_that_has_proved_itself_may_be_started_as_often_as_one_likes(machine):
    updated(machine, 1)
    device = updated(machine, 2)
    for _ in range(limits.DEVICE_TRIAL_IMAGES):
        device.look(jpeg())
    for _ in range(limits.DEVICE_TRIAL_STARTS + 1):
        assert version_of(machine.start()) == 2


def test_a_test_at_which_the_program_ends_again_and_again_is_given_up(machine, cloud: Deployment, monkeypatch):
    device = updated(machine, 1)
    cloud.roll_out(2)

    class Killed(BaseException):
        pass

    def killed(*_):
        raise Killed

    for _ in range(limits.DEVICE_TRIAL_STARTS):
        device = machine.start()
        monkeypatch.setattr(device.models, "_load", killed)
        with pytest.raises(Killed):
            device.sync()
    device = machine.start()
    device.sync()
    assert version_of(device) == 1
    assert "crashed" in machine.messages[-1]


def test_back_and_forth(machine, cloud: Deployment):
    device = updated(machine, 1)
    cloud.roll_out(2)
    device.sync()
    del cloud.asked[:]
    cloud.rollouts.roll_back("objects")
    device.sync()
    assert version_of(device) == 1
    assert not [request for request in cloud.asked if request.startswith("file")], "it had that one still"
    assert device.models.state.fallback is None, "nobody falls back to what was taken back"


# --- attacks on updates


def test_an_old_order_is_refused(machine, cloud: Deployment):
    """The attacker imitates the API, and repeats an order that the publisher signed for version 1."""
    cloud.roll_out(1)
    old = cloud.devices.rollout("objects")
    device = updated(machine, 2)
    cloud.devices.change_rollout("objects", lambda _: old)
    device.sync()
    assert version_of(device) == 2
    assert "the offer is out of date and may be a replay" in machine.messages[-1]
    assert cloud.devices.rollout("objects").state == "ROLLING", "an attacker halts nothing by it"


def forged(cloud: Deployment, **changed):
    """Return an order without a valid signature."""
    standing = cloud.devices.rollout("objects")
    order = standing.ordered.model_copy(update=changed)
    signed = standing.order.model_copy(update={"body": order.model_dump_json()})
    cloud.devices.change_rollout("objects", lambda _: standing.model_copy(update={"order": signed}))


def test_an_order_that_was_changed_is_refused(machine, cloud: Deployment):
    device = updated(machine, 1)
    cloud.publish(2)
    cloud.rollouts._sign_manifest("objects", cloud.publish(2).version)
    forged(cloud, version=2, sequence=9)
    device.sync()
    assert version_of(device) == 1
    assert "not signed" in machine.messages[-1]


def test_a_manifest_that_was_changed_after_it_was_signed_is_refused(machine, cloud: Deployment):
    device = updated(machine, 1)
    cloud.roll_out(2)
    cloud.publish(2, "worse")
    device.sync()
    assert version_of(device) == 1
    assert "the manifest is not signed" in machine.messages[-1]


def test_a_signed_manifest_is_no_order(machine, cloud: Deployment):
    manifest = cloud.publish(1).model_dump_json()
    with pytest.raises(ValueError, match="sequence"):
        RolloutOrder.model_validate_json(manifest)


@pytest.mark.parametrize("body", [b"", b"good 3", b"good 2 and more", b"goo"])
def test_other_bytes_than_the_manifest_names_do_not_run(machine, cloud: Deployment, body: bytes):
    device = updated(machine, 1)
    cloud.roll_out(2)
    cloud.now += limits.DEVICE_REPORT_SECONDS
    cloud.instead[keys.MODEL_FILE] = body
    with pytest.raises(ApiUnavailable, match="does not match its SHA-256"):
        device.sync()
    assert version_of(device) == 1
    assert cloud.asked[-1] == "POST /device/reports", "it reports all the same"
    assert version_of(machine.start()) == 1
    cloud.instead.clear()
    device.sync()
    assert version_of(device) == 2


# --- identity


def test_a_revoked_device_is_refused_and_keeps_its_models(machine, cloud: Deployment):
    device = updated(machine, 1)
    (row,) = cloud.devices.devices()
    cloud.devices.revoke(row.device, "2026-01-01")
    with pytest.raises(DeviceRefused):
        device.sync()
    assert device.look(jpeg()).version == 1


@pytest.mark.parametrize("wrong", [-1_700_000_000, -3600, 3600])
def test_a_device_whose_clock_is_wrong_goes_by_the_apis(machine, cloud: Deployment, wrong: float):
    cloud.roll_out(1)
    device = machine.start(clock=lambda: cloud.now + wrong)
    device.sync()
    assert version_of(device) == 1


# --- the disk


def test_a_damaged_file_gives_way_to_the_version_before_and_is_fetched_again(machine, cloud: Deployment):
    updated(machine, 1)
    device = updated(machine, 2)
    folder = machine.folder / "objects" / "versions" / device.models.running.release
    (folder / keys.MODEL_FILE).write_bytes(b"good ?")
    device = machine.start()
    assert version_of(device) == 1
    assert device.models.state.failure is None, "the version is not to blame"
    device.sync()
    assert version_of(device) == 2


def test_a_damaged_only_version_is_fetched_again(machine, cloud: Deployment):
    device = updated(machine, 1)
    folder = machine.folder / "objects" / "versions" / device.models.running.release
    (folder / keys.MODEL_FILE).unlink()
    device = machine.start()
    assert version_of(device) is None
    device.sync()
    assert version_of(device) == 1


def test_a_damaged_state_is_read_from_its_copy(machine):
    updated(machine, 1)
    (machine.folder / "objects" / "state.json").write_bytes(b"\0" * 50)
    device = machine.start()
    assert version_of(device) == 1
    assert device.models.state.sequence == START


def test_a_still_beyond_the_limits_of_the_api_is_answered_and_sent_scaled(machine, cloud: Deployment):
    cloud.roll_out(1)
    device = machine.start()
    device.sync()
    assert device.look(jpeg(limits.IMAGE_SIDE + 512, 288) + bytes(limits.IMAGE_BYTES)).detections
    ((_, _, queued),) = device.queue.read_images()
    assert read_image(queued).rgb.shape == (64, limits.DETECTION_SIDE, 3)
    device.sync()
    assert (cloud.asked[-1], machine.messages[1:]) == ("POST /device/feedback", [])
