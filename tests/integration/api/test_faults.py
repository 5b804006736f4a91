"""Responses when a service behind the API fails: a clear 503, no partial data, and a complete recovery."""

import base64
import json
import os
import signal
from contextlib import contextmanager

import psutil
import pytest

from edgetrain import limits
from edgetrain.cli.demos.photographs import photograph
from edgetrain.deployment import process
from edgetrain.errors import ApiUnavailable
from edgetrain.operating.feedback import connect_feedback
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.cloud.devices import enrolled_device
from tests.helpers.cloud.session import throttled_function

IMAGE = photograph("chelsea")


@pytest.fixture
def detect(api):
    """Check that the API works, and return a function that sends the image."""

    def send():
        return api.request("POST", "/detections", json={"name": "cat.jpg", "file": base64.b64encode(IMAGE).decode()})

    assert send().status_code == 200
    return send


def stored(api):
    """Return the stored images by key."""
    s3 = api.cloud.connection.client("s3")
    bucket = api.outputs.data_bucket
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix="incoming/")
    keys = [entry["Key"] for page in pages for entry in page.get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def is_ours(reply, code):
    """Return whether the response is this project's 503 with a Retry-After header."""
    assert reply.status_code == 503, reply.text
    response = reply.json()["error"]
    assert response["code"] == code
    assert response["message"]
    assert int(reply.headers["Retry-After"]) >= 1
    return True


def serving(api):
    """Return the endpoint's processes."""
    cloud = psutil.Process(process.status(api.cloud.data_dir).pid)
    found = [child for child in cloud.children(recursive=True) if child.cmdline()[-2:] == ["training_jobs", "serve"]]
    assert found, "no endpoint serves"
    return found


def whole(before, after):
    """Return whether everything stored in the meantime is the complete image."""
    return all(after[key] == IMAGE for key in after.keys() - before.keys())


def test_the_endpoint_dies(api, detect):
    before = stored(api)
    for server in serving(api):
        server.kill()
    reply = detect()  # the failure is either detected now, or already repaired
    assert reply.status_code == 200 or is_ours(reply, reply.json()["error"]["code"])
    eventually(lambda: detect().status_code == 200, "it has recovered", pause=LONG_PAUSE)
    assert whole(before, stored(api))


def test_the_endpoint_hangs(api, detect):
    """The client receives the error before API Gateway's timeout of 30 seconds."""
    before = stored(api)
    hanging = serving(api)
    for connection in hanging:
        connection.suspend()
    try:
        reply = detect()
    finally:
        for connection in hanging:
            os.kill(connection.pid, signal.SIGCONT)
    assert is_ours(reply, "too_slow")
    assert reply.elapsed.total_seconds() < limits.HTTP_API_TIMEOUT_SECONDS
    eventually(lambda: detect().status_code == 200, "it has recovered", pause=LONG_PAUSE)
    assert whole(before, stored(api))


def test_the_image_cannot_be_stored(api, detect):
    with denied(api, "incoming/*"):
        before = stored(api)
        assert is_ours(detect(), "storage_unavailable")
        assert stored(api) == before
    assert detect().status_code == 200


def test_the_function_is_throttled(api, detect):
    before = stored(api)
    with throttled_function(api, "Predictions"):
        reply = detect()
    assert (reply.status_code, reply.json()) == (503, {"message": "Service Unavailable"})
    assert stored(api) == before
    assert detect().status_code == 200


def test_feedback_cannot_be_kept(api, authorization):
    """Nothing is stored partially, and a repeated request is stored once."""
    image = photograph("coffee")
    store = connect_feedback(api.cloud.connection)
    correction = {"file": base64.b64encode(image).decode(), "task": "objects", "version": "1", "objects": []}

    def send():
        return api.request("POST", "/feedback", json=correction, headers=authorization("contributor"))

    before = [row.id for row in store.rows("objects")]
    with denied(api, "feedback/*"):
        assert is_ours(send(), "storage_unavailable")
    assert [row.id for row in store.rows("objects")] == before
    kept = send()
    assert kept.status_code == 200
    assert [row.id for row in store.rows("objects")].count(kept.json()["id"]) == 1


@pytest.mark.parametrize("function", ["Devices", "AuthoriseDevice"])
def test_a_device_comes_again_later(api, tmp_path, function):
    device = enrolled_device(api.cloud, f"waits-for-{function}", tmp_path)
    with throttled_function(api, function), pytest.raises(ApiUnavailable):
        device.model("nothing-yet", "")
    assert device.model("nothing-yet", "").model is None


@contextmanager
def denied(api, keys):
    """Deny writes below these keys in the bucket's policy."""
    s3 = api.cloud.connection.client("s3")
    bucket = api.outputs.data_bucket
    standing = json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])
    refusal = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:PutObject",
        "Resource": f"arn:aws:s3:::{bucket}/{keys}",
    }
    changed = {**standing, "Statement": [*standing["Statement"], refusal]}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(changed))
    try:
        yield
    finally:
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(standing))
