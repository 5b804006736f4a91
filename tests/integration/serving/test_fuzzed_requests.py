"""The shared endpoint answers one task's requests while other tasks get every input on which a reader once failed."""

import json
from copy import copy

import pytest
from botocore.exceptions import ClientError

from edgetrain import keys, limits
from edgetrain.cloud.outputs import read_outputs
from tests.fuzz.registry import FINDINGS
from tests.helpers.cloud.served import processes, under_load
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.large_requests import VERSIONS
from tests.helpers.served_versions import point, publish

#: They take a table, a log, a forecast's log, arrays, images and sound.
TASKS = ("pumps", "moves", "usage", "prices", "surfaces", "tones")
BYSTANDER = "activity"


@pytest.fixture
def shared(served):
    """Return the cloud with the shared endpoint in place of the detector's. It serves the golden versions."""
    staged = MemoryStore()
    for task in (*TASKS, BYSTANDER):
        files = {name: (VERSIONS / task / name).read_bytes() for name in (keys.MODEL_FILE, keys.SPEC_FILE)}
        point(staged, 1, publish(staged, 1, files, task), task)
    s3 = served.connection.client("s3")
    stored = [*staged.keys("")]
    for key in stored:
        s3.put_object(Bucket=served.bucket, Key=key, Body=staged.get(key))
    shared = copy(served)
    shared.endpoint = read_outputs(served.connection)["SharedEndpoint"]
    yield shared
    for key in stored:
        s3.delete_object(Bucket=served.bucket, Key=key)


def send(shared, task, body, media_type):
    """Return the status and the text of the container's answer."""
    try:
        return 200, json.dumps(shared.invoke(body, media_type, CustomAttributes=f"task={task}"))
    except ClientError as error:
        return error.response.get("OriginalStatusCode", 500), error.response.get("OriginalMessage", str(error))


def test_no_finding_disturbs_another_task(shared):
    example = json.dumps({"instances": [[[0.5, 1.5]] * 12]}).encode()
    answers = {}
    with under_load(
        shared, example, callers=1, content_type="application/json", CustomAttributes=f"task={BYSTANDER}"
    ) as load:
        containers = {process.pid for process in processes(shared.data_dir)}
        for name, finding in FINDINGS.items():
            body = finding.make()[: limits.PREDICTION_BYTES]  # a longer one would not reach the container
            for task in TASKS:
                answers[name, task] = send(shared, task, body, finding.media_type)
    assert load.errors == []
    assert containers <= {process.pid for process in processes(shared.data_dir)}, "a container has ended"
    assert {case: answer for case, answer in answers.items() if answer[0] not in (200, 400, 413, 415)} == {}
    status, text = answers["impossible_time_after_500_rows", "pumps"]
    assert (status, "line 602: Serviced is '2024-02-30 10:00:00'" in text) == (400, True), text
