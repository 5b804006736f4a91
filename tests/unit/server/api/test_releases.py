"""Promote and roll out versions through the API."""

import json
from unittest.mock import ANY

import pytest

from edgetrain import keys
from edgetrain.contracts import DeviceReport, Lineage, ReportRow, VersionPromotion
from edgetrain.contracts.metrics import CONSTANT_AP50
from edgetrain.errors import PromotionFailed, RequestRefused
from edgetrain.server.api.http import Request
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.models.list_model_versions import list_model_versions
from edgetrain.server.central.serve_version import serve_version
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.promotions import Promotions
from tests.helpers.api.console import Console
from tests.helpers.api.gateway import Api
from tests.helpers.fakes.federation import ARN
from tests.helpers.fakes.qualities import AQUARIUM
from tests.helpers.fakes.sagemaker import Bucket, SageMaker


@pytest.fixture
def console() -> Console:
    made = Console()
    made.cloud.publish(1)
    made.cloud.publish(2)
    made.cloud.versions.publish("digits", 1, {keys.WEIGHTS_FILE: b"weights"})
    return made


def entry(console: Console, task: str = "objects") -> dict:
    return {model["task"]: model for model in console.ask("GET", "/models").json["models"]}[task]


def rewrite(versions, task: str, version: int, **changes: object) -> None:
    key = keys.model_file(task, version, keys.MANIFEST_FILE)
    versions.put(key, json.dumps(json.loads(versions.objects[key][-1]) | changes).encode())


def execute(console: Console, sagemaker: SageMaker, name: str) -> None:
    """Play the state machine `Promotion`."""
    models = console.cloud.versions
    promotions = Promotions(Bucket(models), "models", sleep=lambda _: None)
    state = VersionPromotion.model_validate(console.executions.inputs[ARN + name])
    try:
        while not state.is_live:
            serve_version(models, promotions, sagemaker.endpoints, state)  # its answer is lost
            state = serve_version(models, promotions, sagemaker.endpoints, state)
    except PromotionFailed as error:
        console.executions.end(ARN + name, "FAILED", "PromotionFailed", json.dumps({"errorMessage": str(error)}))
    else:
        console.executions.end(ARN + name, "SUCCEEDED")


def test_a_schedule_promotes_in_a_deployment_without_endpoints(console: Console) -> None:
    models = console.cloud.versions
    promotions = Promotions(Bucket(models), "models", sleep=lambda _: None)
    state = VersionPromotion(id="attempt", task="objects", version=2, endpoint="", before=None)
    serve_version(models, promotions, SageMakerEndpoints(None, {}, None), state)
    assert json.loads(promotions.standing("objects"))["version"] == 2


def test_the_list_has_each_task_with_what_runs(console: Console) -> None:
    assert entry(console, "digits") == {
        "task": "digits",
        "versions": 1,
        "newest": 1,
        "is_detector": False,
        "endpoint": {"version": None, "is_changing": False, "is_deployed": True},
        "rollout": None,
        "summaries": ANY,  # see test_overview.py
    }
    assert entry(console) == {
        "task": "objects",
        "versions": 2,
        "newest": 2,
        "is_detector": True,
        "endpoint": {"version": 1, "is_changing": False, "is_deployed": True},
        "rollout": None,
        "summaries": ANY,
    }


def test_the_list_says_that_a_deployment_has_no_endpoints(console: Console) -> None:
    console.has_endpoints = False
    assert entry(console)["endpoint"] == {"version": 1, "is_changing": False, "is_deployed": False}


@pytest.mark.parametrize(
    ("lineage", "epsilon"),
    [
        ({"run_id": "r"}, None),
        ({"epsilon": 7.9, "delta": 1e-5}, {"unit": "client", "epsilon": 7.9, "delta": 1e-5}),
        ({"example_epsilon": 2.0, "example_delta": 1e-6}, {"unit": "example", "epsilon": 2.0, "delta": 1e-6}),
    ],
)
def test_a_version_has_its_epsilon(api: Api, lineage: dict, epsilon: dict | None) -> None:
    rewrite(api.versions, "objects", 1, lineage=lineage)
    (version,) = api.get("/models/objects/versions").json["versions"]
    assert (version["epsilon"], version["shown"]["name"]) == (epsilon, "accuracy")


def test_the_epsilon_of_a_trainers_version_is_called_declared(api: Api) -> None:
    api.versions.publish("own", 1, {keys.WEIGHTS_FILE: b"weights", keys.TRAINER_FILE: b"code"})
    for task, is_declared in (("own", True), ("objects", None)):
        lineage = {"example_epsilon": 2.0, "example_delta": 1e-6, "example_uses": {}}
        rewrite(api.versions, task, 1, lineage=lineage)
        (version,) = api.get(f"/models/{task}/versions").json["versions"]
        assert version["epsilon"].get("is_declared") == is_declared


def test_a_promotion_is_followed_to_its_end_and_a_failed_one_changes_nothing(console: Console) -> None:
    sagemaker = SageMaker()
    first = console.ask("POST", "/models/objects/promotions", {"version": 2}).json
    assert console.ask("GET", f"/models/objects/promotions/{first['id']}").json == first
    given = console.executions.inputs[ARN + first["id"]]
    assert given.keys() == VersionPromotion.model_fields.keys(), "the state machine reads every field"
    execute(console, sagemaker, first["id"])
    assert console.ask("GET", f"/models/objects/promotions/{first['id']}").json["status"] == "SUCCEEDED"
    assert console.ask("GET", f"/models/digits/promotions/{first['id']}").error == "promotion_not_found"
    sagemaker.reason = "the container did not start"
    second = console.ask("POST", "/models/objects/promotions", {"version": 1}).json
    execute(console, sagemaker, second["id"])
    ended = console.ask("GET", f"/models/objects/promotions/{second['id']}").json
    assert (ended["status"], ended["error"].endswith("previous version: the container did not start")) == (
        "FAILED",
        True,
    )
    assert entry(console)["endpoint"]["version"] == 2


def test_a_promotion_that_ran_out_of_time_says_what_to_do(console: Console) -> None:
    name = console.ask("POST", "/models/objects/promotions", {"version": 2}).json["id"]
    console.executions.end(ARN + name, "TIMED_OUT")
    ended = console.ask("GET", f"/models/objects/promotions/{name}").json
    assert (ended["status"], "promote again" in ended["error"]) == ("FAILED", True)


def test_a_detector_that_does_not_beat_a_constant_box_needs_force(console: Console) -> None:
    rewrite(console.cloud.versions, "objects", 2, metrics={"ap50": 0.1, CONSTANT_AP50: 0.3})
    assert console.ask("POST", "/models/objects/promotions", {"version": 2}).error == "worse_than_constant"
    assert console.executions.known == {}
    assert console.ask("POST", "/models/objects/promotions", {"version": 2, "force": True}).status == 200


def test_a_worse_version_needs_force_except_in_a_rollback(console: Console) -> None:
    versions = console.cloud.versions

    def promote(version: int, **fields: bool) -> str | None:
        """Return the code of the refusal. Without one, the promotion is completed."""
        answer = console.ask("POST", "/models/objects/promotions", {"version": version, **fields})
        if answer.status != 200:
            return answer.error
        pointers = console.promotions
        pointers.point(console.catalogue.manifest("objects", version), versions, pointers.standing("objects"))
        return None

    console.cloud.publish(3)
    for version, score in ((1, 0.7), (2, 0.8), (3, 0.6)):
        rewrite(versions, "objects", version, metrics={"ap50": score})
    assert [promote(1), promote(2), promote(3)] == [None, None, "worse_than_live"]
    assert len(console.executions.known) == 2
    assert [promote(1), promote(3), promote(3, force=True)] == [None, "worse_than_live", None]
    assert [promote(1), promote(3)] == [None, "worse_than_live"], "a rollback is not undone without force"


def test_a_poor_detector_goes_live_with_a_warning_by_every_route(console: Console) -> None:
    rewrite(
        console.cloud.versions,
        "objects",
        2,
        metrics={"ap50": 0.2},
        lineage=Lineage().with_results(AQUARIUM).model_dump(mode="json"),
    )
    begun = console.ask("POST", "/models/objects/promotions", {"version": 2}).json
    rolled = [console.ask("POST", "/models/objects/rollout", {"version": version}).json for version in (2, 1)]
    back = console.ask("POST", "/models/objects/rollback", {"sequence": 2}).json
    for answer in (begun, console.ask("GET", f"/models/objects/promotions/{begun['id']}").json, rolled[0], back):
        assert "a poor detector: it finds 36 % of the objects; 65 % of its boxes are wrong" in answer["warning"]
    assert "warning" not in rolled[1]


def test_an_earlier_version_gets_a_verdict_from_its_metrics(api: Api) -> None:
    rewrite(api.versions, "objects", 1, metrics={"ap50": 0.2})
    (version,) = api.get("/models/objects/versions").json["versions"]
    assert (version["verdict"]["is_poor"], version["verdict"]["quality"]) == (True, None)


@pytest.mark.parametrize(
    ("path", "body", "code"),
    [
        ("digits/promotions", {"version": 1}, "not_a_detector"),
        ("objects/promotions", {"version": 3}, "version_not_found"),
        ("objects/rollout", {"version": 3}, "version_not_found"),
        ("objects/rollout", {"version": 1, "percent": 0}, "body_invalid"),
        ("objects/rollout", {"version": True}, "body_invalid"),
        (
            "objects/rollout",
            {"version": 1, "percent": 9, "stages": {"percents": [9], "wait_seconds": 1}},
            "body_invalid",
        ),
        ("objects/rollout", {"version": 1, "stages": {"percents": [50, 10], "wait_seconds": 1}}, "body_invalid"),
        ("digits/rollout", {"version": 1}, "not_a_detector"),
        ("objects/rollback", {"sequence": 1}, "nothing_to_roll_back"),
    ],
)
def test_what_cannot_be_released(console: Console, path: str, body: dict, code: str) -> None:
    assert console.ask("POST", f"/models/{path}", body).error == code
    assert (console.executions.known, console.cloud.table.rows) == ({}, {})


def test_a_roll_out_in_stages_begins_with_the_first(console: Console) -> None:
    plan = {"percents": [20, 100], "wait_seconds": 60, "needs_counts": False}
    begun = console.ask("POST", "/models/objects/rollout", {"version": 1, "stages": plan}).json
    assert (begun["percent"], entry(console)["rollout"]["stages"]["plan"]) == (20, plan)


def test_a_roll_out_is_undone_only_by_its_own_sequence(console: Console) -> None:
    console.ask("POST", "/models/objects/rollout", {"version": 1})
    second = console.ask("POST", "/models/objects/rollout", {"version": 2, "percent": 10}).json
    assert (second["sequence"], second["previous_version"], second["percent"]) == (2, 1, 10)
    assert console.ask("POST", "/models/objects/rollback", {"sequence": 1}).error == "rollout_changed"
    assert (second.pop("comparison")["other_version"], entry(console)["rollout"]) == (1, second)
    back = console.ask("POST", "/models/objects/rollback", {"sequence": 2}).json
    assert (back["version"], back["percent"]) == (1, 100)


@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_damaged_version_is_not_signed(console: Console, is_deleted: bool) -> None:
    key = keys.model_file("objects", 2, keys.MODEL_FILE)
    console.cloud.versions.put(key, b"something else")
    if is_deleted:
        del console.cloud.versions.objects[key]
    assert console.ask("POST", "/models/objects/rollout", {"version": 2}).error == "version_damaged"
    assert keys.model_file("objects", 2, keys.SIGNATURE_FILE) not in console.cloud.versions


def test_a_deployment_may_forbid_the_api_to_sign(console: Console) -> None:
    console.signs = False
    assert console.ask("GET", "/models").json["can_roll_out"] is False
    assert console.ask("POST", "/models/objects/rollout", {"version": 1}).error == "signing_disabled"
    assert console.ask("POST", "/models/objects/rollback", {"sequence": 1}).error == "signing_disabled"


def test_a_roll_out_does_not_count_sites_as_devices(console: Console) -> None:
    console.add_device("porch", "id")
    console.add_site("north")
    assert console.ask("POST", "/models/objects/rollout", {"version": 1, "percent": 100}).json["chosen"] == 1


def test_a_worse_version_is_rolled_out_only_by_force_and_is_listed_beside_the_one_in_use(console: Console) -> None:
    key = keys.model_file("objects", 2, keys.MANIFEST_FILE)
    manifest = json.loads(console.cloud.versions.get(key)) | {"metrics": {"accuracy": 0.125}}
    console.cloud.versions.put(key, json.dumps(manifest).encode())
    assert "warning" not in console.ask("POST", "/models/objects/rollout", {"version": 1}).json
    assert console.ask("POST", "/models/objects/rollout", {"version": 2}).error == "worse_than_live"
    assert entry(console)["rollout"]["version"] == 1
    assert console.ask("POST", "/models/objects/rollout", {"version": 2, "percent": 10, "force": True}).json["percent"]
    # More devices need no second decision.
    done = console.ask("POST", "/models/objects/rollout", {"version": 2}).json
    assert "worse than version 1: its accuracy is 12.5 %, compared with 50.0 %" in done["warning"]
    catalogue = Catalogue(console.cloud.versions)
    listed = list_model_versions(catalogue, Request(path={"task": "objects"}, query="beside=1")).body.versions
    assert [one.comparison and one.comparison.model_dump() for one in listed[-2:]] == [done["comparison"], None]
    with pytest.raises(RequestRefused, match="has no version 9"):
        list_model_versions(catalogue, Request(path={"task": "objects"}, query="beside=9"))


@pytest.mark.parametrize("more", [{}, {"at_least_one": True}, {"at_least_one": False}])
def test_every_share_has_a_device(console: Console, more: dict[str, bool]) -> None:
    report = DeviceReport(task="objects", version=None, pictures=0, errors=0, queued=0, dropped=0, software="1")
    for name in "ab":
        console.add_device(name, name)
        at = console.cloud.clock().isoformat()
        console.cloud.devices.put_report(ReportRow(device=name, report=report, reported_at=at))
    done = console.ask("POST", "/models/objects/rollout", {"version": 1, "percent": 1, **more}).json
    assert (done["percent"], done["chosen"], done["waiting"]["code"]) == (1, 1, "extension")


def test_stages_that_demand_counts_are_refused_without_any(console: Console) -> None:
    console.ask("POST", "/schedules/toy", {"every": "1d", "monthly_dollars": 1})
    plan = {"percents": [50, 100], "wait_seconds": 60}
    for path, body in (("/models/objects/rollout", {"version": 1}), ("/schedules/toy/stages", {})):
        refused = console.ask("POST", path, body | {"stages": plan | {"needs_counts": True}})
        assert (refused.status, refused.error) == (409, "counts_not_shared")
        assert "--share-counts" in refused.json["error"]["message"]
        assert console.ask("POST", path, body | {"stages": plan}).json["stages"] is not None
