"""Manage a fleet as an administrator: codes, devices, roll-outs."""

import base64

import pytest

from edgetrain import keys
from edgetrain.common.p256 import is_signed
from edgetrain.errors import DataInvalid, DeviceNotFound, ModelNotFound, UsageError
from edgetrain.operating.fleet import devices as fleet
from edgetrain.server.state.fleet.enrolling import enrol
from tests.helpers.fakes.devices import API, Deployment


@pytest.fixture
def cloud() -> Deployment:
    return Deployment()


def test_a_code_is_kept_nowhere(cloud: Deployment):
    made = enrol(cloud.devices, cloud.publisher, "porch", API, cloud.clock())
    assert (made.name, made.api) == ("porch", API)
    assert made.code.partition("-")[0] not in str(cloud.table.rows)


@pytest.mark.parametrize("name", ["", "a b", "-x", "é", "x" * 65])
def test_a_name_that_cannot_be(cloud: Deployment, name: str):
    with pytest.raises(UsageError, match="the name is"):
        cloud.code(name)


def test_there_is_no_user_with_this_name(cloud: Deployment):
    with pytest.raises(DeviceNotFound, match="'porch'"):
        fleet.revoke(cloud.devices, "porch", cloud.clock())


def of(cloud: Deployment) -> tuple[int, int, int | None, int, str]:
    rollout = cloud.devices.rollout("objects")
    order = rollout.ordered
    assert is_signed(
        cloud.publisher.public_key(), base64.b64decode(rollout.order.signature), rollout.order.body.encode()
    )
    return rollout.number, order.version, order.previous, rollout.percent, rollout.state


def test_orders_follow_one_another(cloud: Deployment):
    manifests = {version: cloud.publish(version) for version in (1, 2, 3)}
    rollouts = cloud.rollouts
    rollouts.roll_out(manifests[1], 100)
    assert of(cloud) == (1, 1, None, 100, "ROLLING")
    rollouts.roll_out(manifests[2], 10)
    assert of(cloud) == (2, 2, 1, 10, "ROLLING")
    rollouts.roll_out(manifests[2], 50)
    assert of(cloud) == (2, 2, 1, 50, "ROLLING"), "more of the same is the same roll-out"
    rollouts.roll_out(manifests[3], 10)
    assert of(cloud) == (3, 3, 1, 10, "ROLLING"), "version 2 never reached all"
    cloud.devices.change_rollout("objects", lambda row: row.model_copy(update={"state": "HALTED"}))
    rollouts.roll_out(manifests[3], 10)
    assert of(cloud) == (4, 3, 1, 10, "ROLLING"), "what halted begins anew"
    rollouts.roll_out(manifests[3], 100)
    rollouts.roll_out(manifests[2], 100)
    assert of(cloud) == (5, 2, 3, 100, "ROLLING")
    rollouts.roll_back("objects")
    assert of(cloud) == (6, 3, None, 100, "ROLLING")
    with pytest.raises(UsageError, match="task 'objects' has no previous roll-out to return to"):
        rollouts.roll_back("objects")


def test_a_signature_is_written_once_and_is_of_the_manifest(cloud: Deployment):
    cloud.roll_out(1)
    key = keys.model_file("objects", 1, keys.SIGNATURE_FILE)
    assert len(cloud.versions.objects[key]) == 1
    with pytest.raises(DataInvalid, match="was changed after it was signed"):
        cloud.rollouts.roll_out(cloud.publish(1, "another"), 100)


def test_a_version_that_cannot_be_run_is_not_rolled_out(cloud: Deployment):
    manifest = cloud.versions.publish("digits", 1, {keys.MODEL_FILE: b"x"})
    with pytest.raises(ModelNotFound, match=r"has no task\.json"):
        cloud.rollouts.roll_out(manifest, 100)
