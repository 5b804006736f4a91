"""SageMaker's endpoints and the bucket of images through boto3: requests, and the conversion of errors."""

import io
import json
import traceback
from typing import Any

import boto3
import pytest
from botocore.exceptions import ConnectTimeoutError, EndpointConnectionError, ReadTimeoutError
from botocore.response import StreamingBody
from botocore.stub import Stubber

from edgetrain.errors import RequestRefused, SelfTestFailed, ServiceBusy
from edgetrain.server.api.refusals import CODES
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.incoming_images import S3ImageStore

KEYS = {"aws_access_key_id": "a", "aws_secret_access_key": "s", "region_name": "eu-central-1"}
ROW = [0, 0.9, 0.1, 0.2, 0.5, 0.75]
CALL = {"EndpointName": "endpoint-1", "Body": b"picture", "ContentType": "image/jpeg", "Accept": "application/json"}


@pytest.fixture
def runtime() -> Any:
    return boto3.client("sagemaker-runtime", **KEYS)


def reply(body: Any, attributes: str = "task=objects;version=3") -> dict[str, Any]:
    raw = body if isinstance(body, bytes) else json.dumps(body).encode()
    return {"Body": StreamingBody(io.BytesIO(raw), len(raw)), "CustomAttributes": attributes}


def repeating(call: dict[str, Any]) -> dict[str, Any]:
    """Return a request whose content type repeats its attributes."""
    return call | {"ContentType": f'{call["ContentType"]}; attributes="{call.get("CustomAttributes", "")}"'}


def detect(client: Any, *, min_score: float | None = None, max_detections: int | None = None) -> Any:
    endpoints = SageMakerEndpoints(client, {"objects": "endpoint-1"})
    return endpoints.detect("objects", b"picture", "image/jpeg", min_score=min_score, max_detections=max_detections)


def test_an_image_goes_to_its_tasks_endpoint_and_rows_come_back(runtime: Any) -> None:
    with Stubber(runtime) as stub:
        stub.add_response("invoke_endpoint", reply({"prediction": [ROW], "notes": ["too dark"]}), repeating(CALL))
        answer = detect(runtime)
    assert (answer.rows, answer.version, answer.notes) == ([ROW], "3", ("too dark",))
    assert isinstance(answer.rows[0][0], int)


@pytest.mark.parametrize(
    ("wishes", "attributes"),
    [
        ({"min_score": 0.25, "max_detections": 7}, "min_score=0.250000;max_detections=7"),
        ({"min_score": 1e-7}, "min_score=0.000000"),
        ({"max_detections": 100}, "max_detections=100"),
    ],
)
def test_wishes_are_attributes(runtime: Any, wishes: Any, attributes: str) -> None:
    with Stubber(runtime) as stub:
        stub.add_response(
            "invoke_endpoint", reply({"prediction": []}), repeating({**CALL, "CustomAttributes": attributes})
        )
        assert detect(runtime, **wishes).rows == []


@pytest.mark.parametrize("attributes", ["", "version=", "version=x", "task=objects", ";;="])
def test_an_endpoint_without_a_version_in_its_answer(runtime: Any, attributes: str) -> None:
    with Stubber(runtime) as stub:
        stub.add_response("invoke_endpoint", reply({"prediction": []}, attributes))
        assert detect(runtime).version is None


@pytest.mark.parametrize(
    ("code", "status", "named"),
    [
        ("ThrottlingException", 429, "endpoint_busy"),
        ("ModelNotReadyException", 429, "endpoint_busy"),
        ("ServiceUnavailable", 503, "endpoint_busy"),
        ("ModelError", 424, "endpoint_failed"),
        ("InternalFailure", 500, "endpoint_unavailable"),
        ("InternalServerError", 500, "endpoint_unavailable"),
        ("ValidationError", 400, "endpoint_unavailable"),  # the endpoint does not exist
        ("AccessDeniedException", 403, "endpoint_unavailable"),
    ],
)
def test_sagemakers_errors_are_converted(runtime: Any, code: str, status: int, named: str) -> None:
    with Stubber(runtime) as stub:
        stub.add_client_error("invoke_endpoint", code, http_status_code=status)
        with pytest.raises(ServiceBusy) as raised:
            detect(runtime)
    assert raised.value.code == named
    assert CODES[named].status == 503
    assert raised.value.retry_after > 0


@pytest.mark.parametrize(
    ("failure", "named"),
    [
        (ReadTimeoutError(endpoint_url="x"), "too_slow"),
        (ConnectTimeoutError(endpoint_url="x"), "endpoint_unavailable"),
        (EndpointConnectionError(endpoint_url="x"), "endpoint_unavailable"),
    ],
)
def test_a_failed_connection_is_converted(
    runtime: Any, monkeypatch: pytest.MonkeyPatch, failure: Exception, named: str
) -> None:
    def fail(**_words: Any) -> Any:
        raise failure

    monkeypatch.setattr(runtime, "invoke_endpoint", fail)
    with pytest.raises(ServiceBusy) as raised:
        detect(runtime)
    assert raised.value.code == named


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"<html>",
        b"[]",
        {"predictions": []},
        {"prediction": [[0, 0.5]]},
        {"prediction": [[0, 0.5, 0, 0, 1, 1, 1]]},
        {"prediction": [[0, 1.5, 0, 0, 1, 1]]},
        {"prediction": [[-1, 0.5, 0, 0, 1, 1]]},
        {"prediction": [[0.5, 0.5, 0, 0, 1, 1]]},
        b'{"prediction": [[0, NaN, 0, 0, 1, 1]]}',
    ],
)
def test_what_is_no_answer_is_not_handed_on(runtime: Any, body: Any) -> None:
    with Stubber(runtime) as stub:
        stub.add_response("invoke_endpoint", reply(body))
        with pytest.raises(ServiceBusy) as raised:
            detect(runtime)
    assert raised.value.code == "endpoint_failed"


# --- predictions, and the shared endpoint

ROWS = {"Body": b"a;b\n\xe4;2", "ContentType": "text/csv", "Accept": "application/json"}


def with_shared(client: Any) -> SageMakerEndpoints:
    return SageMakerEndpoints(client, {"objects": "endpoint-1"}, "shared-1")


def container_says(stub: Stubber, status: int, code: str, message: str, *, cut: int = 2048) -> None:
    text = json.dumps({"error": {"code": code, "message": message}})[:cut]
    fields = {"OriginalStatusCode": status, "OriginalMessage": text}
    stub.add_client_error("invoke_endpoint", "ModelError", text, 424, modeled_fields=fields)


@pytest.mark.parametrize(("task", "endpoint"), [("objects", "endpoint-1"), ("pumps", "shared-1")])
def test_predictions_come_from_the_tasks_endpoint_or_the_shared_one(runtime: Any, task: str, endpoint: str) -> None:
    call = {**ROWS, "EndpointName": endpoint, "CustomAttributes": f"task={task};max_detections=2"}
    with Stubber(runtime) as stub:
        stub.add_response("invoke_endpoint", reply(b"not parsed", f"task={task};version=4"), repeating(call))
        answer = with_shared(runtime).predict(task, b"a;b\n\xe4;2", "text/csv", max_detections=2)
    assert (answer.body, answer.version) == (b"not parsed", "4")


def test_a_detector_on_the_shared_endpoint_is_asked_for_rows(runtime: Any) -> None:
    call = {**CALL, "EndpointName": "shared-1", "CustomAttributes": "task=cats;format=detections"}
    with Stubber(runtime) as stub:
        stub.add_response("invoke_endpoint", reply({"prediction": [ROW]}), repeating(call))
        answer = with_shared(runtime).detect("cats", b"picture", "image/jpeg", min_score=None, max_detections=None)
    assert answer.rows == [ROW]


def test_detections_of_another_kind_of_task_name_the_route_for_it(runtime: Any) -> None:
    with Stubber(runtime) as stub:
        container_says(stub, 400, "not_a_detector", "no")
        with pytest.raises(RequestRefused, match=r"POST /predictions\?task=pumps") as raised:
            with_shared(runtime).detect("pumps", b"picture", "image/jpeg", min_score=None, max_detections=None)
    assert raised.value.code == "not_a_detector"


@pytest.mark.parametrize(("task", "shared"), [("pumps;test=2", "shared-1"), ("", "shared-1"), ("pumps", None)])
def test_no_request_is_sent_for_an_invalid_name_or_without_an_endpoint(runtime: Any, task: str, shared: Any) -> None:
    with Stubber(runtime), pytest.raises(RequestRefused) as raised:
        SageMakerEndpoints(runtime, {}, shared).predict(task, b"{}", "application/json")
    assert raised.value.code == "task_not_found"


@pytest.mark.parametrize(
    ("status", "sent", "cut", "code", "message"),
    [
        (400, "input_invalid", 2048, "input_invalid", "row 2, column Größe: expected a number"),
        (413, "input_too_large", 2048, "input_too_large", "row 2, column Größe: expected a number"),
        (415, "input_type", 2048, "input_type", "row 2, column Größe: expected a number"),
        (400, "unheard_of", 2048, "input_invalid", "row 2, column Größe: expected a number"),
        (400, "input_invalid", 53, "input_invalid", "row 2"),
        (413, "input_too_large", 0, "input_too_large", "the input is too large"),
    ],
)
def test_a_callers_mistake_keeps_the_containers_message(
    runtime: Any, status: int, sent: str, cut: int, code: str, message: str
) -> None:
    with Stubber(runtime) as stub:
        container_says(stub, status, sent, "row 2, column Größe: expected a number", cut=cut)
        with pytest.raises(RequestRefused) as raised:
            with_shared(runtime).predict("pumps", b"{}", "application/json")
    assert (raised.value.code, str(raised.value)) == (code, message)


@pytest.mark.parametrize(("status", "code"), [(500, "endpoint_failed"), (503, "endpoint_busy")])
def test_the_traceback_of_a_failed_prediction_does_not_quote_the_container(
    runtime: Any, status: int, code: str
) -> None:
    secret = "diagnosis"
    with Stubber(runtime) as stub:
        container_says(stub, status, "internal", secret)
        with pytest.raises(ServiceBusy) as raised:
            with_shared(runtime).predict("pumps", b"{}", "application/json")
    assert raised.value.code == code
    assert ("send fewer instances" in str(raised.value)) == (status == 503)
    assert secret not in "".join(traceback.format_exception(raised.value))


@pytest.mark.parametrize("status", [400, 404, 413, 415])
def test_the_traceback_of_a_refused_prediction_does_not_quote_sagemaker(runtime: Any, status: int) -> None:
    secret = "diagnosis"
    with Stubber(runtime) as stub:
        container_says(stub, status, "input_invalid", secret)
        with pytest.raises(RequestRefused) as raised:
            with_shared(runtime).predict("pumps", b"{}", "application/json")
    *causes_and_frames, _message_for_the_caller = traceback.format_exception(raised.value)
    assert secret not in "".join(causes_and_frames)


def test_a_task_without_a_promoted_version_names_the_remedy(runtime: Any) -> None:
    with Stubber(runtime) as stub:
        container_says(stub, 404, "no_model", "none")
        with pytest.raises(RequestRefused, match="edgetrain models promote pumps") as raised:
            with_shared(runtime).predict("pumps", b"{}", "application/json")
    assert raised.value.code == "task_not_found"


def test_a_self_test_passes_fails_or_has_to_wait(runtime: Any) -> None:
    call = {"EndpointName": "shared-1", "Body": b"{}", "ContentType": "application/json", "Accept": "application/json"}
    endpoints = with_shared(runtime)
    with Stubber(runtime) as stub:
        stub.add_response("invoke_endpoint", reply({}), repeating({**call, "CustomAttributes": "task=pumps;test=2"}))
        container_says(stub, 422, "self_test_failed", "the answer differs by 0.3")
        container_says(stub, 503, "busy", "still loading")
        endpoints.test("pumps", 2)
        with pytest.raises(SelfTestFailed, match=r"^the answer differs by 0\.3$"):
            endpoints.test("pumps", 3)
        with pytest.raises(ServiceBusy, match="busy"):
            endpoints.test("pumps", 4)


# --- images


@pytest.mark.parametrize(("name", "metadata"), [("x.jpg", {"Metadata": {"name": "x.jpg"}}), ("", {})])
def test_an_image_is_stored_with_its_name_as_metadata(name: str, metadata: Any) -> None:
    client = boto3.client("s3", **KEYS)
    call = {"Bucket": "data", "Key": "incoming/1.jpg", "Body": b"p", "ContentType": "image/jpeg", **metadata}
    with Stubber(client) as stub:
        stub.add_response("put_object", {}, call)
        S3ImageStore(client, "data").keep("incoming/1.jpg", b"p", content_type="image/jpeg", name=name)


@pytest.mark.parametrize("code", ["AccessDenied", "SlowDown", "NoSuchBucket", "InternalError"])
def test_a_bucket_that_refuses_is_busy(code: str) -> None:
    client = boto3.client("s3", **KEYS)
    with Stubber(client) as stub:
        stub.add_client_error("put_object", code)
        with pytest.raises(ServiceBusy) as raised:
            S3ImageStore(client, "data").keep("incoming/1.jpg", b"p", content_type="image/jpeg", name="")
    assert raised.value.code == "storage_unavailable"


def test_the_version_may_come_in_the_content_type(runtime: Any) -> None:
    with Stubber(runtime) as stub:
        named = {"ContentType": 'application/json; attributes="task=objects;version=12"'}
        stub.add_response("invoke_endpoint", reply({"prediction": []}, "") | named)
        assert detect(runtime).version == "12"
