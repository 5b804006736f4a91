"""Predictions over HTTP, through gateway, function and both kinds of endpoints."""

import hashlib
import json
import time
from functools import partial

import pytest
import requests

from edgetrain import keys
from edgetrain.cli.demos.photographs import photograph
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import ServedPointer
from edgetrain.sdk.deployment import Deployment
from edgetrain.tables import Category, Columns, Number
from edgetrain.tasks.builtin.objects import pretrained_files
from tests.helpers.fakes.api import FakeVersions
from tests.helpers.fakes.predictors import spec_for

pytestmark = pytest.mark.essential

TABLE = "api-table"
DETECTOR = "api-detector"
WAITING = "api-waiting"
CSV = "Größe;Line\r\n81,5;Süd\r\n-3;Nord\r\n"
ANSWERS = [{"values": {"size": 163, "north": 0, "south": 2}}, {"values": {"size": -6, "north": 2, "south": 0}}]


def table_files():
    """Return a version that answers with twice its encoded input."""
    import tensorflow as tf

    double = tf.function(lambda x: 2 * x, autograph=False)
    graph = double.get_concrete_function(tf.TensorSpec((1, 3), tf.float32))
    columns = Columns(Number("Größe"), Category("Line", ["Nord", "Süd"])).to_json()
    spec = spec_for((3,), ("size", "north", "south"), "regression", table_columns=columns)
    return {
        keys.MODEL_FILE: tf.lite.TFLiteConverter.from_concrete_functions([graph], double).convert(),
        keys.SPEC_FILE: spec.model_copy(update={"task": TABLE}).model_dump_json().encode(),
    }


@pytest.fixture(scope="module")
def served(api):
    """Serve a table's model and a detector on the shared endpoint, and publish a task that is not promoted."""
    staged = FakeVersions()
    table = table_files()
    detector = dict(pretrained_files())
    described = json.loads(detector[keys.DETECTOR_FILE]) | {"task": DETECTOR}
    detector[keys.DETECTOR_FILE] = json.dumps(described).encode()
    staged.publish(WAITING, 1, table)
    for task, files in ((TABLE, table), (DETECTOR, detector)):
        digest = hashlib.sha256(staged.publish(task, 1, files).model_dump_json().encode()).hexdigest()
        pointer = ServedPointer(task=task, version=1, manifest_sha256=digest, promoted_at="2026-01-01T00:00:00Z")
        staged.put(keys.served_pointer(task), pointer.model_dump_json().encode())
    s3 = api.cloud.connection.client("s3")
    bucket = api.outputs.models_bucket
    stored = [*staged.keys("")]
    for key in stored:
        s3.put_object(Bucket=bucket, Key=key, Body=staged.get(key))
    yield {"Authorization": f"Bearer {api.token_of(api.new_client('edgetrain/predict'))}"}
    for key in stored:
        s3.delete_object(Bucket=bucket, Key=key)


def predict(url, headers, query, body, kind="application/json"):
    return requests.post(f"{url}/predictions?{query}", body, headers={**headers, "Content-Type": kind}, timeout=60)


@pytest.mark.parametrize("host", ["api_url", "web_url"])
def test_a_csv_file_as_people_save_it(api, served, host):
    ask = partial(predict, api.outputs.require(host) + "/api" * (host == "web_url"), served, f"task={TABLE}")
    for encoding, kind in (
        ("utf-8-sig", "text/csv"),
        ("cp1252", "text/csv; charset=windows-1252"),
        ("cp1252", "application/octet-stream"),
        ("utf-16", "application/octet-stream"),
    ):
        reply = ask(CSV.encode(encoding), kind)
        assert (reply.json().get("predictions"), reply.headers.get("X-Model-Version")) == (ANSWERS, "1"), reply.text
    damaged = ask(CSV.encode("cp1252"), "text/csv")
    assert (damaged.status_code, "application/octet-stream" in damaged.text) == (400, True)


def test_a_scope_allows_only_its_own_routes(api, served):
    listed = api.request("GET", "/predictions", headers=served).json()["tasks"]
    assert {TABLE, DETECTOR, WAITING, "objects"} & {one["task"] for one in listed} == {TABLE, DETECTOR, "objects"}
    assert api.request("GET", f"/predictions/{TABLE}", headers=served).json()["takes"] == "rows"
    for route in ("GET /predictions", f"GET /predictions/{TABLE}", f"POST /predictions?task={TABLE}"):
        assert api.request(*route.split()).status_code == 403, route
    for route in ("POST /detections", "GET /runs", f"GET /models/{TABLE}/1/download", f"GET /labels/{TABLE}"):
        assert api.request(*route.split(), headers=served).status_code == 403, route


def test_only_a_promoted_version_answers(api, served):
    reply = predict(api.url, served, f"task={WAITING}", CSV.encode(), "text/csv")
    assert (reply.status_code, f"edgetrain models promote {WAITING}" in reply.text) == (404, True)


def test_a_detector_answers_alike_on_every_way(api, served):
    image = photograph("chelsea")
    as_jpeg = {**api.authorization, "Content-Type": "image/jpeg"}
    own, shared = (
        predict(api.url, served, f"task={task}&max_detections=1", image, "image/jpeg").json()
        for task in ("objects", DETECTOR)
    )
    ((best,),) = (one["objects"] for one in shared["predictions"])
    assert (own, best["label"]) == (shared, "Cat")
    row = api.request("POST", f"/detections?task={DETECTOR}", data=image, headers=as_jpeg).json()[0]["prediction"][0]
    assert api.request("GET", f"/labels/{DETECTOR}").json()["labels"][row[0]] == "Cat"
    deployment = Deployment(lambda: api.cloud.connection, SILENT)
    assert deployment.detect(image, DETECTOR)[0].label == "Cat"
    assert deployment.predict("objects", image).objects[0][0].row()[1:] == [best["score"], *best["box"]]
    refused = api.request("POST", f"/detections?task={TABLE}", data=image, headers=as_jpeg)
    assert (refused.status_code, f"/predictions?task={TABLE}" in refused.text) == (409, True)


def test_no_log_has_an_input_although_its_sender_sees_it_in_the_error(api, served):
    secret = "confidential"
    since = int(time.time() * 1000)
    ask = partial(predict, api.url, served, f"task={TABLE}")
    rows = [{"Größe": 1, "Line": secret}, {"Größe": secret, "Line": "Süd"}]
    assert secret in ask(json.dumps({"instances": rows[:1]})).json()["notes"][0]
    refused = ask(json.dumps({"instances": rows}))
    assert refused.status_code == 400
    assert f"row 1: Größe is '{secret}': expected a number" in refused.json()["error"]["message"]
    assert ask(secret, "image/png").status_code == 415
    logs = api.cloud.connection.client("logs")
    groups = [*logs.get_paginator("describe_log_groups").paginate().search("logGroups[].logGroupName")]
    for _ in range(100):  # until the function, the container and the gateway have logged the last request
        pages = (logs.get_paginator("filter_log_events").paginate(logGroupName=one, startTime=since) for one in groups)
        lines = [line for page in pages for line in page.search("events[].message")]
        if sum('"status":415' in line.replace(" ", "").replace('"415"', "415") for line in lines) >= 3:
            break
        time.sleep(0.2)
    else:
        pytest.fail(f"the requests were not logged: {lines}")
    assert [line for line in lines if secret in line] == []
