"""Devices of 0.8 keep working with the tasks that they have, and earlier devices are told to upgrade."""

import json
from urllib.parse import parse_qsl, urlsplit

import pytest

from edgetrain import keys
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.identity import read_identity
from edgetrain.common.http import Reply
from edgetrain.contracts import Invitation, Rollout, TaskSpec
from edgetrain.contracts.learners import Linear
from edgetrain.federated.learners.registry import add_learner
from edgetrain.federated.protocol.features import list_program_features
from edgetrain.operating.fleet.devices import list_devices
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.validation.private_defaults import find_dp_sgd
from tests.helpers.api.contributing import START, Cloud
from tests.helpers.devices.release_0_8 import CLIENT, STORED, check_fit, replay
from tests.helpers.fakes.aws import fake_dynamodb
from tests.helpers.fakes.contributions import Bucket, MemoryTasks, create_state_table
from tests.helpers.fakes.devices import API, Deployment
from tests.helpers.fakes.programs import SPEC


@pytest.fixture
def cloud() -> Deployment:
    return Deployment()


@pytest.fixture
def device(cloud, tmp_path) -> DeviceApi:
    join(tmp_path, API, cloud.code(), cloud)
    return DeviceApi(*read_identity(tmp_path), cloud, clock=lambda: cloud.now)


@pytest.fixture
def rounds(cloud):
    with fake_dynamodb() as dynamodb:
        create_state_table(dynamodb, "state")
        tickets = TicketStore(dynamodb, "state")
        routes = Rounds(tickets=tickets, waiting=MemoryTasks(), models=Bucket(), runs=Bucket(), now=lambda: START)
        yield Cloud(routes, cloud.devices, routes.waiting, [START])


def roll_out(cloud, version: int, spec: TaskSpec) -> None:
    files = {keys.MODEL_FILE: b"good", keys.SPEC_FILE: spec.model_dump_json().encode(), keys.SELF_TEST_FILE: b"{}"}
    cloud.rollouts.roll_out(cloud.versions.publish("objects", version, files), 100)


def read_message(answer: Reply) -> tuple[int, str]:
    return answer.status, json.loads(answer.body)["error"]["message"]


def test_a_device_gets_versions_of_a_stored_program_and_is_told_why_not_of_a_new_one(cloud, device):
    roll_out(cloud, 1, add_learner(STORED, Linear()))
    offered = replay(device, "model").body
    check_fit("DeviceModel", offered)
    check_fit("RolloutOrder", json.loads(offered)["order"]["body"])
    check_fit("Manifest", json.loads(offered)["manifest"]["body"])
    check_fit("TaskSpec", STORED.model_dump_json())
    assert replay(device, "report").status == 204

    roll_out(cloud, 2, SPEC)
    advice = "upgrade Edgetrain on the device: version 2 has a format that it cannot read"
    assert [read_message(replay(device, name)) for name in ("model", "report")] == [(404, advice), (409, advice)]
    (listed,) = list_devices(cloud.devices).devices[0].tasks
    assert (listed.version, listed.upgrade_for, listed.lacks, listed.reasons) == (1, 2, "task_format_2", (advice,))
    assert device.model("objects", "").model.version == 2


@pytest.mark.parametrize("release", ["0.1.0", "0.7.0"])
@pytest.mark.parametrize("has_rollout", [False, True])
def test_an_earlier_device_and_its_operator_are_told_to_upgrade(cloud, device, release, has_rollout):
    if has_rollout:
        cloud.roll_out(1)
    (_, advice), refusal = (read_message(replay(device, name, release)) for name in ("model", "report"))
    assert advice.startswith("upgrade Edgetrain on the device: its release gets no")
    assert refusal == (409, advice)
    (listed,) = list_devices(cloud.devices).devices[0].tasks
    assert (listed.health, listed.lacks, listed.reasons) == ("unhealthy", "edgetrain", (advice,))
    assert replay(device, "report", "0.10.0").status == 204
    assert list_devices(cloud.devices).devices[0].tasks[0].reasons == ()


@pytest.mark.parametrize(
    ("release", "spec", "has_work"), [("0.8.0", STORED, True), ("0.8.0", SPEC, False), ("0.7.0", STORED, False)]
)
def test_a_device_trains_a_stored_program(rounds: Cloud, release, spec, has_work):
    rounds.open(program_features=list_program_features(spec))
    query = dict(parse_qsl(urlsplit(CLIENT["requests"]["next_task"]["path"]).query))
    answer = rounds.ask("d-1", agent=f"edgetrain/{release}", **query)
    if has_work:
        check_fit("Ticket", answer.body.model_dump_json())
    else:
        assert (answer.status, answer.headers["X-Waits-For"]) == (204, "upgrade")
        assert rounds.rounds.tickets.checked_in("digits", "d-1").declines["run"].cause == "upgrade"


def test_a_stored_linear_task_stays_trainable_with_example_privacy():
    assert find_dp_sgd(add_learner(STORED, Linear())).label_free_from is None
    assert find_dp_sgd(add_learner(SPEC, Linear())).label_free_from is not None


@pytest.mark.parametrize("headers", [{}, {"x-edgetrain": "0.8.0"}])
def test_a_device_that_was_upgraded_before_its_deployment_says_so(cloud, device, monkeypatch, headers):
    assert device.model("objects", "").refusal.startswith("no version of task objects")
    refusal = Reply(404, headers, b'{"error":{"code":"not_rolled_out","message":"upgrade this device"}}')
    monkeypatch.setattr(cloud, "request", lambda *_: refusal)
    assert device.model("objects", "").refusal.endswith("its operator has to upgrade it first")


def test_a_stored_roll_out_keeps_what_its_versions_require():
    rollout = Rollout.model_validate_json(
        '{"order":{"body":"","signature":"AA"},"percent":100,"chosen":1,"halts_at":1,"changed_at":"","ordinal":1,'
        '"not_detectors":[1],"onnx_models":[2],"threshold_models":[1],"input_kinds":[[1,"forecasts"],[1,"logs"]]}'
    )
    assert rollout.requires == {1: ("any_model", "forecasts", "input_logs", "thresholds"), 2: ("onnxruntime",)}
    assert Rollout.model_validate_json(rollout.model_dump_json()) == rollout


@pytest.mark.parametrize(("code", "is_operators"), [("0BC-D", True), ("1BC-D", False), ("ABC-D", None)])
def test_a_stored_invitation_still_says_whose_the_keeper_is(code, is_operators):
    stored = {"name": "east", "account": None, "operator": "1" * 12, "api": API, "code": code, "mask_keeper": None}
    stored |= {"expires_at": "2027-01-01T00:00:00Z", "tasks": {"risk": {}}}
    assert Invitation.model_validate_json(json.dumps(stored)).keeper_is_operators is is_operators
