"""Only administrators and operators learn which sites a version came from.

The stored manifests have their names, as ever.
"""

import json

import pytest

from edgetrain import keys
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.enrolling import enrol_key
from edgetrain.clients.device.offers import verify_offer, verify_offered_order
from edgetrain.common.p256 import is_signed, new_key
from edgetrain.contracts import DeviceModel, Lineage
from edgetrain.contracts.records import RunPromotion
from edgetrain.contracts.versions import VersionAccess
from edgetrain.federated.privacy.audience import describe_api_audience
from edgetrain.federated.privacy.site_names import anonymize_manifest, anonymize_promotion
from edgetrain.migrations.deployment.catalogue import STEPS
from edgetrain.migrations.deployment.running import retry_warnings
from tests.helpers.api.gateway import Api
from tests.helpers.fakes.api import detector
from tests.helpers.fakes.devices import API, Deployment
from tests.helpers.fakes.federation import PlayedRun
from tests.helpers.fakes.migration import make_stores, migrate

LINEAGE = {"run_id": "monday", "sites": "cleveland,zurich"}
WEB = "edgetrain/detect edgetrain/contribute"
PUBLIC_SIGNATURE = keys.model_file("objects", 1, keys.PUBLIC_SIGNATURE_FILE)


@pytest.mark.parametrize(
    ("claims", "sees"),
    [
        ({"scope": WEB}, False),
        ({"scope": WEB, "cognito:groups": "[reviewers]"}, False),
        ({"scope": "edgetrain/predict"}, False),
        ({"scope": WEB, "cognito:groups": "[admins]"}, True),
        ({"scope": WEB, "cognito:groups": "[operators]"}, True),
        ({"scope": "edgetrain/admin"}, True),
    ],
)
def test_which_routes_name_the_sites(api: Api, claims: dict[str, str], sees: bool) -> None:
    manifest = api.versions.publish("objects", 1, {"model.tflite": b"m", "detector.json": detector("cat")}, LINEAGE)
    opened = VersionAccess(is_open=True, decided_at="2026-01-01")
    api.versions.put(keys.model_file("objects", 1, keys.ACCESS_FILE), opened.model_dump_json().encode())
    arn = api.federation.executions.start("monday", '{"task": "digits"}')
    PlayedRun.begin(api.federation, str(arn), {"task": "digits"})
    promotion = RunPromotion(is_promoted=True, why="it is the first", audience=describe_api_audience(manifest))
    api.federation.state_table.change_run("monday", lambda row: row.model_copy(update={"promotion": promotion}))
    naming = ["/models/objects/latest", "/models/objects/versions", "/runs", "/runs/monday"]
    others = ["/models/objects/1/download", "/labels/objects", "/predictions", "/predictions/objects"]
    answers = {path: api.ask("GET", path, claims=claims) for path in naming + others}
    assert {answer.status for answer in answers.values()} == {200}
    named = [path for path, answer in answers.items() if "cleveland" in answer.body or "zurich" in answer.body]
    assert named == (naming if sees else [])
    assert answers[naming[0]].json["lineage"] == (LINEAGE if sees else {"run_id": "monday", "site_count": 2}) | {
        "client_means": []
    }
    assert api.ask("GET", "/models/objects/1/download?file=manifest.json", claims=claims).status == 404


@pytest.mark.parametrize(
    ("stored", "shown"),
    [
        (  # as release 0.7 has stored it
            {"audience": "Version 1 was trained at the sites cleveland, zurich. While it is live, all can query it."},
            "Version 1 was trained at sites. While it is live, all can query it.",
        ),
        ({"audience": "It comes from zurich.", "anonymous_audience": "It comes from sites."}, "It comes from sites."),
    ],
)
def test_a_stored_audience_loses_its_sites_whatever_its_wording(stored: dict[str, str], shown: str) -> None:
    promotion = anonymize_promotion(RunPromotion(is_promoted=True, why="it is the first", **stored))
    assert promotion.model_dump() == {"is_promoted": True, "why": "it is the first", "audience": shown}


def test_the_signed_bytes_never_change() -> None:
    stored = json.dumps({"task": "t", "metrics": {"loss": 1e-05}, "lineage": {"sites": "a,b", "é": 1}}, indent=2)
    public = b'{"task":"t","metrics":{"loss":1e-05},"lineage":{"\\u00e9":1,"site_count":2}}'
    assert anonymize_manifest(stored.encode()) == public
    assert anonymize_manifest(b'{"lineage":  {}}') == b'{"lineage":  {}}'


def offered(cloud: Deployment, name: str) -> DeviceModel | None:
    key = new_key()
    device = DeviceApi(enrol_key(cloud, API, cloud.code(name), key), key, cloud, clock=lambda: cloud.now)
    return device.model("objects", "", 60).model


def check_offer(cloud: Deployment, name: str) -> None:
    model = offered(cloud, name)
    publisher = cloud.publisher.public_key()
    offer = verify_offer(model, verify_offered_order(model, "objects", publisher, (0, "")), publisher, 2**30)
    assert offer.manifest.lineage == Lineage(run_id="monday", site_count=2)
    assert "cleveland" not in model.model_dump_json()


def test_a_device_gets_a_signed_manifest_without_them() -> None:
    cloud = Deployment()
    cloud.roll_out(1, lineage=LINEAGE)
    check_offer(cloud, "porch")
    stored, signature = (
        cloud.versions.get(keys.model_file("objects", 1, name)) for name in ("manifest.json", "manifest.sig")
    )
    assert b"cleveland" in stored
    assert is_signed(cloud.publisher.public_key(), signature, stored)


@pytest.mark.parametrize("is_previous", [False, True])
def test_a_roll_out_of_an_earlier_release_is_signed_again(is_previous: bool) -> None:
    cloud = Deployment()
    cloud.roll_out(1, lineage=LINEAGE)
    del cloud.versions.objects[PUBLIC_SIGNATURE]
    assert offered(cloud, "porch") is None
    if is_previous:
        cloud.roll_out(2)
    for _ in range(2):
        assert migrate(cloud.table, cloud.versions, cloud.publisher) == ()
    if is_previous:
        cloud.rollouts.roll_back("objects")
    check_offer(cloud, "gate")


def test_if_no_function_may_sign_the_signature_is_left_to_the_operator() -> None:
    cloud = Deployment()
    cloud.roll_out(1, lineage=LINEAGE)
    del cloud.versions.objects[PUBLIC_SIGNATURE]
    (warning,) = migrate(cloud.table, cloud.versions)
    assert ("run `edgetrain setup`" in warning, offered(cloud, "porch")) == (True, None)
    assert retry_warnings(make_stores(cloud.table, cloud.versions, cloud.publisher), ["api"], STEPS) == []
    assert "setup" not in str(cloud.table.rows["MIGRATION"])
    check_offer(cloud, "gate")


def test_a_manifest_that_was_changed_since_is_not_signed_again() -> None:
    cloud = Deployment()
    cloud.roll_out(1, lineage=LINEAGE)
    del cloud.versions.objects[PUBLIC_SIGNATURE]
    key = keys.model_file("objects", 1, keys.MANIFEST_FILE)
    cloud.versions.objects[key] = [cloud.versions.get(key).replace(b"monday", b"friday")]
    said = migrate(cloud.table, cloud.versions, cloud.publisher)
    assert "was changed after it was signed" in said[0]
    assert PUBLIC_SIGNATURE not in cloud.versions
