"""The deployed endpoint: its responses, and its recovery from failures."""

import base64
import hashlib
import json
import os
import signal

import psutil
import pytest
from botocore.exceptions import ClientError

from edgetrain import keys
from edgetrain.cloud.outputs import read_outputs
from edgetrain.contracts import ServedPointer
from edgetrain.contracts.drift import ENDPOINT
from edgetrain.deployment import embedded, process
from edgetrain.errors import DeploymentFailed, RequestRefused
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.storage.rows import TableRows
from localcloud.cloud import IMAGES
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.cloud.served import INFERENCE, LABEL_PERSON, Served, processes, under_load
from training_jobs.serve.counts import MIN_ANSWERS


def labels(served: Served) -> list[str]:
    return json.loads(served.models.get(keys.model_file("objects", 1, keys.DETECTOR_FILE)))["labels"]


def test_it_is_in_service_with_the_first_model(served, photograph):
    assert served.sagemaker.describe_endpoint(EndpointName=served.endpoint)["EndpointStatus"] == "InService"
    response = served.invoke(photograph)
    best = response["prediction"][0]
    assert (response["version"], labels(served)[int(best[0])]) == ("1", LABEL_PERSON)
    assert best[1] > 0.5
    assert all(0 <= edge <= 1 for edge in best[2:])


def test_it_writes_the_counts_of_its_detections_with_its_own_role(served, photograph):
    for _ in range(MIN_ANSWERS):
        served.invoke(photograph)
    store = MonitoringStore(
        TableRows(served.connection.client("dynamodb"), read_outputs(served.connection)["LedgerTable"])
    )
    counts = [row.part.counts for _, row in store.read_received() if row.source == ENDPOINT]
    for row in store.read_watches("objects", 1, ENDPOINT):  # WatchFleet may have added them
        counts += [row.watch.today, row.watch.last_day]
    assert any(histogram.name == "objects" for one in counts if one for histogram in one.histograms)


def test_a_batch(served, photograph):
    data = base64.b64encode(photograph).decode()
    response = served.invoke(json.dumps({"instances": [{"data": data}] * 3}).encode(), "application/json")
    (one,) = {json.dumps(prediction) for prediction in response["predictions"]}
    assert json.loads(one) == {"prediction": served.invoke(photograph)["prediction"]}


def test_wishes(served, photograph):
    many = served.invoke(photograph, CustomAttributes="min_score=0.1")["prediction"]
    few = served.invoke(photograph, CustomAttributes="min_score=0.1;max_detections=2")["prediction"]
    assert len(many) > 2
    assert few == many[:2]
    assert [row[1] for row in many] == sorted((row[1] for row in many), reverse=True)


@pytest.mark.parametrize(
    ("body", "kind", "status"),
    [(b"hello", "image/jpeg", 400), (b"hello", "text/plain", 415), (b"{", "application/json", 400)],
)
def test_what_the_container_refuses(served, body, kind, status):
    with pytest.raises(ClientError) as raised:
        served.invoke(body, kind)
    result = raised.value.response
    assert (result["Error"]["Code"], result["OriginalStatusCode"]) == ("ModelError", status)
    assert json.loads(result["OriginalMessage"])["error"]["message"]


def test_the_shared_endpoint_tests_and_serves_a_version_with_its_own_role(served, photograph):
    endpoints = SageMakerEndpoints(served.runtime, {}, read_outputs(served.connection)["SharedEndpoint"])
    with pytest.raises(RequestRefused, match="no version of task unknown has been promoted"):
        endpoints.predict("unknown", photograph, "image/jpeg")
    endpoints.test("objects", 1)
    digest = hashlib.sha256(served.models.get(keys.model_file("objects", 1, keys.MANIFEST_FILE))).hexdigest()
    pointer = ServedPointer(task="objects", version=1, manifest_sha256=digest, promoted_at="2026-01-01T00:00:00+00:00")
    served.models.put(keys.served_pointer("objects"), pointer.model_dump_json().encode())
    try:
        reply = endpoints.predict("objects", photograph, "image/jpeg")
        rows = endpoints.detect("objects", photograph, "image/jpeg", min_score=None, max_detections=None).rows
    finally:
        served.forget_promotions()
    assert (reply.version, json.loads(reply.body)["predictions"][0]["objects"][0]["label"]) == ("1", LABEL_PERSON)
    assert rows == served.invoke(photograph)["prediction"]


def test_its_log_is_in_cloudwatch(served, photograph):
    served.invoke(photograph)
    logs = served.connection.client("logs")
    group = f"/aws/sagemaker/Endpoints/{served.endpoint}"

    def lines() -> list[dict]:
        found = logs.filter_log_events(logGroupName=group)["events"]
        return [json.loads(event["message"]) for event in found if event["message"].startswith("{")]

    eventually(
        lambda: {"ready", "invocation"} <= {line["event"] for line in lines()}, "both are logged", pause=LONG_PAUSE
    )


def test_a_killed_container_is_replaced(served, photograph):
    """Current requests are repeated, and new ones wait for the replacement."""
    (before,) = processes(served.data_dir, "objects")
    with under_load(served, photograph) as load:
        before.send_signal(signal.SIGKILL)
    assert load.errors == []
    (after,) = processes(served.data_dir, "objects")
    assert after.pid != before.pid


def test_it_runs_the_images_program(served):
    """The program comes from the stored build context, not from the checkout."""
    (running,) = processes(served.data_dir, "objects")
    assert running.cwd().startswith(str(served.data_dir / IMAGES))
    assert running.environ()["PYTHONPATH"] == running.cwd()
    assert running.environ()["AWS_SESSION_TOKEN"]


def test_one_that_cannot_come_up_fails_its_stack_with_the_reason(served, photograph):
    def broken(resources):
        (model,) = (resource for name, resource in resources.items() if name.startswith("ObjectsModel"))
        model["Properties"]["PrimaryContainer"]["ModelDataUrl"] = served.store_asset("broken.tar.gz", {"a": b"b"})
        # The role may read only its model asset. Here, it may also read the broken one.
        reads = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::*/broken.tar.gz"}
        (role,) = (resource for name, resource in resources.items() if name.startswith("ObjectsContainerRole"))
        role["Properties"]["Policies"][0]["PolicyDocument"]["Statement"].append(reads)

    template = served.assembly / f"{INFERENCE}.template.json"
    before = template.read_text()
    try:
        with pytest.raises(DeploymentFailed, match=r"did not pass the ping health check.*detector\.json"):
            served.deploy(broken)
    finally:
        template.write_text(before)
    assert served.invoke(photograph)["version"] == "1"
    eventually(lambda: len(processes(served.data_dir, "objects")) == 1, "one process serves")


def test_a_killed_cloud_takes_its_containers_with_it(tmp_path, served):
    """(The fixture checks that a normal stop also leaves no processes.)"""
    running = process.start(tmp_path, port=0)
    embedded.deploy(running.endpoint, served.assembly, lambda _: None)
    serving = processes(tmp_path)
    assert len(serving) == 3
    os.kill(running.pid, signal.SIGKILL)
    _, alive = psutil.wait_procs(serving, timeout=20)
    assert alive == []
