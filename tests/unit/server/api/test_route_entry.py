"""The handlers of the routes: golden events, log lines, and required environment variables."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import NoCredentialsError
from pydantic.alias_generators import to_snake

from edgetrain import errors
from edgetrain.deployment.handlers import route_entry as entry
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.http import Response
from edgetrain.server.api.refusals import CODES
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.routes.functions import FUNCTIONS, list_routes
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.incoming_images import S3ImageStore
from tests.helpers.api.bad_requests import DETECTIONS, JSON, make_image
from tests.helpers.api.console import NAMES
from tests.helpers.api.gateway import Api, event_of
from tests.helpers.api.handlers import FOLDERS, read_routes
from tests.helpers.fakes.federation import PlayedRun
from tests.helpers.fakes.feedback import IMAGE, waiting_feedback
from tests.helpers.fakes.images import jpeg
from tests.helpers.project import ROOT, find_handler
from tests.helpers.rounds.handlers import Context

EVENTS = sorted((ROOT / "tests" / "events" / "routes").glob("*.json"))
#: test_console.py uses these.
CONSOLE = [path for path in EVENTS if path.stem in map(to_snake, NAMES)]
#: test_devices.py uses these in sequence.
DEVICES = [path for path in EVENTS if "device" in path.stem]
#: test_contributions.py uses these.
CONTRIBUTIONS = [
    path
    for path in EVENTS
    if path.stem in {"list_tasks", "get_next_task", "add_heartbeat", "add_update", "add_evaluation", "get_outcome"}
]
#: test_site_events.py uses these in sequence.
SITES = [path for path in EVENTS if "site" in path.stem]
#: Of the routes that answer without a body.
STATUSES = {"send_file_piece": 204, "get_file_answers": 202, "delete_prediction_file": 204}


def test_every_route_has_its_golden_event_and_its_handler() -> None:
    sources = {name: find_handler(folder).read_text() for name, folder in FOLDERS.items()}
    assert {path.stem for path in EVENTS} == {name for name, text in sources.items() if text.startswith('"""Route')} - {
        "answer_file"
    }


@pytest.mark.parametrize(
    "path",
    [path for path in EVENTS if path not in CONSOLE + DEVICES + CONTRIBUTIONS + SITES],
    ids=lambda path: path.stem,
)
def test_a_golden_event_is_answered(api: Api, path: Path) -> None:
    event = json.loads(path.read_text())
    if "id" in event.get("pathParameters", {}):
        api.feedback.store.add(waiting_feedback(event["pathParameters"]["id"]), IMAGE, media_type="image/jpeg")
    if "run" in event.get("pathParameters", {}):
        arn = api.federation.executions.start(event["pathParameters"]["run"], '{"task": "digits"}')
        PlayedRun.begin(api.federation, str(arn), {"task": "digits"})
    if path.stem == "get_file_answers":
        api.play(json.loads(path.with_stem("send_file_piece").read_text()))
    answer = api.play(event)
    assert answer.status == STATUSES.get(path.stem, 200)
    assert answer.headers["X-Content-Type-Options"] == "nosniff"


@pytest.mark.parametrize("is_base64", [True, False])
def test_a_body_is_the_same_whichever_way_it_comes(is_base64: bool) -> None:
    event = {"body": "Zm9vIMOk" if is_base64 else "foo ä", "isBase64Encoded": is_base64}
    assert entry.request_of(event).body == "foo ä".encode()


def test_what_api_gateway_leaves_out_is_empty() -> None:
    request = entry.request_of({"headers": {"Content-Type": "x"}, "isBase64Encoded": False})
    assert (request.body, request.query, request.path, request.headers) == (b"", "", {}, {"content-type": "x"})


@pytest.mark.parametrize("body", ["!", "é"])
def test_an_event_with_invalid_base64_is_refused(api: Api, body: str) -> None:
    event = event_of("POST", DETECTIONS, JSON, make_image(jpeg())) | {"body": body, "isBase64Encoded": True}
    answer = api.play(event)
    assert (answer.status, answer.error) == (400, "body_invalid")


def test_nothing_that_a_caller_sent_is_logged(api: Api, log: Any) -> None:
    headers = {**JSON, "authorization": "Bearer secret-token"}
    api.ask("POST", DETECTIONS, headers=headers, body=make_image(jpeg(), name="secret-name.jpg"))
    api.ask("POST", f"{DETECTIONS}?task=secret-task", headers=headers, body=make_image(jpeg()))
    api.ask("POST", DETECTIONS, headers=headers, body=b'{"secret-field": 1}')
    lines = log()
    assert [(line["route"], line["status"], line.get("code")) for line in lines] == [
        ("POST /detections", 200, None),
        ("POST /detections", 404, "task_not_found"),
        ("POST /detections", 400, "body_invalid"),
    ]
    assert "secret" not in json.dumps(lines)


def test_an_unavailable_service_is_logged_with_its_message(api: Api, log: Any) -> None:
    try:
        raise errors.ServiceBusy("away", code="endpoint_failed") from NoCredentialsError()
    except errors.ServiceBusy as error:
        api.endpoints.raises = error
    api.ask("POST", DETECTIONS, headers=JSON, body=make_image(jpeg()))
    warning = next(line for line in log() if line["level"] == "WARNING")
    assert "Unable to locate credentials" in warning["exception"]


def test_a_service_that_cannot_be_called_at_all_is_a_503(api: Api) -> None:
    def failing(_key: str) -> Any:
        raise NoCredentialsError

    api.versions.keys = failing  # type: ignore[method-assign]
    assert api.get("/models/objects/latest").status == 503


def test_a_name_that_is_missing_in_the_environment_fails_the_cold_start() -> None:
    for store, name in {
        "endpoints": "ENDPOINTS",
        "models": "MODELS_BUCKET",
        "first_versions": "FIRST_VERSIONS",
        "first_labels": "FIRST_LABELS",
        "feedback": "DATA_BUCKET",
        "devices": "LEDGER_TABLE",
        "rounds": "RUNS_BUCKET",
        "watched_runs": "LEDGER_TABLE",
        "executions": "STATE_MACHINE_ARN",
        "can_roll_out": "API_ROLLOUTS",
    }.items():
        with pytest.raises(RuntimeError, match=f"lacks {name}"):
            getattr(Stores({}), store)
    with pytest.raises(RuntimeError, match="lacks SIGN_IN_URL"):
        Stores({}).variable("SIGN_IN_URL")


def test_stores_are_created_on_first_use_and_share_their_clients(monkeypatch: pytest.MonkeyPatch) -> None:
    created = []
    monkeypatch.setattr("edgetrain.deployment.handlers.stores.client", lambda service, _: created.append(service))
    stores = Stores({"RUNS_BUCKET": "r", "MODELS_BUCKET": "m"})
    assert created == []
    assert (stores.runs.bucket, stores.models.bucket, created) == ("r", "m", ["s3"])


def test_each_handler_serves_the_routes_that_name_its_function() -> None:
    for function in FUNCTIONS:
        routes = {to_snake(name.removesuffix("ByDevice")) for name in list_routes(function)}
        served = read_routes(to_snake(function))
        assert served.keys() == routes
        assert [name for name, source in served.items() if not re.search(rf"\b{name}\b", source)] == []


def serve_names(*names):
    """Return a handler whose routes answer with their names and their path parameters."""
    return entry.serve_routes(
        **{name: lambda request, name=name: Response(200, {name: dict(request.path)}, {}) for name in names}
    )


def test_the_router_leads_every_event_to_its_route() -> None:
    handler = serve_names(*(name for name in ROUTES if not name.endswith("ByDevice")))
    for path in EVENTS:
        event = json.loads(path.read_text())
        answer = handler(event, Context())
        assert json.loads(answer["body"]) == {path.stem.title().replace("_", ""): event.get("pathParameters", {})}
        assert answer["headers"] == {"X-Content-Type-Options": "nosniff", "Content-Type": "application/json"}


@pytest.mark.parametrize("run", ["a/details", "a%2Fdetails", "../state", "", "é <b>\n"])
def test_the_router_follows_the_route_that_api_gateway_has_authorised(run: str) -> None:
    event = event_of("GET", "/runs/a", {}, b"") | {"rawPath": f"/api/runs/{run}", "pathParameters": {"run": run}}
    answer = serve_names("GetRunDetails", "GetState", "GetRun")(event, Context())
    assert json.loads(answer["body"]) == {"GetRun": {"run": run}}


def test_a_function_does_not_answer_the_route_of_another() -> None:
    assert serve_names("ListRuns", "GetRunDetails")(event_of("GET", "/runs/a", {}, b""), Context())["statusCode"] == 404


@pytest.mark.usefixtures("account")
def test_the_environment_names_the_services() -> None:
    found = Stores({"ENDPOINTS": '{"objects": "endpoint-1"}'}).endpoints
    assert isinstance(found, SageMakerEndpoints)
    assert set(found.tasks) == {"objects"}
    assert isinstance(Stores({"PICTURES_BUCKET": "b"}).images, S3ImageStore)
    assert Stores({}).images is None
    assert Stores({"MODELS_BUCKET": "m"}).models.bucket == "m"


@pytest.mark.usefixtures("account")
def test_a_presigned_address_is_signed_whole_and_short_lived() -> None:
    url = Stores({"MODELS_BUCKET": "models"}).models.presigned("models/objects/000001/model.tflite", seconds=900)
    assert re.match(r"https://models\.s3(?:\.eu-central-1)?\.amazonaws\.com/models/objects/000001/model\.tflite\?", url)
    assert "X-Amz-Algorithm=AWS4-HMAC-SHA256" in url
    assert "X-Amz-Expires=900" in url
    assert "response-cache-control=no-store" in url
    assert "eu-central-1%2Fs3%2Faws4_request" in url


def test_every_code_of_an_image_has_its_status() -> None:
    """`PictureInvalid` belongs to another package, but its codes must be in the API's table."""
    words = set(re.findall(r"\bpicture_\w+", errors.PictureInvalid.__doc__ or ""))
    assert words == {code for code in CODES if code.startswith("picture_")}


IMPORT = """
import importlib.util, json, sys
for path in sys.argv[1:]:
    spec = importlib.util.spec_from_file_location("handler", path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
print(json.dumps(sorted(sys.modules)))
"""


def modules_of(names: list[str]) -> set[str]:
    """Return the modules that these handlers import, in a separate process."""
    environment = {
        "PATH": os.environ["PATH"],
        "AWS_DEFAULT_REGION": "eu-central-1",
        "AWS_ACCESS_KEY_ID": "a",
        "AWS_SECRET_ACCESS_KEY": "s",
        "ENDPOINTS": '{"objects": "e"}',
        "FIRST_VERSIONS": '{"objects": 1}',
        "FIRST_LABELS": "[]",
        "PICTURES_BUCKET": "p",
        "MODELS_BUCKET": "m",
        "DATA_BUCKET": "d",
        "RUNS_BUCKET": "r",
        "STATE_MACHINE_ARN": "arn:aws:states:eu-central-1:123456789012:stateMachine:m",
        "LEDGER_TABLE": "l",
        "SIGN_IN_URL": "https://sign-in.example",
        "DEVICE_AUDIENCE": "k",
        "PUBLISHER_KEY": "k",
        "API_ROLLOUTS": "yes",
        "PROMOTION_ARN": "promotion",
        "API_URL": "https://api.example",
        "OPERATOR_ACCOUNT": "123456789012",
        "SHARED_ENDPOINT": "s",
        "AWS_LAMBDA_FUNCTION_NAME": "a",
        "PYTHONPATH": str(ROOT),
    }
    paths = [str(find_handler(name)) for name in names]
    command = [sys.executable, "-c", IMPORT, *paths]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=True)
    return set(json.loads(done.stdout.splitlines()[-1]))


def test_a_cold_start_imports_nothing_heavy() -> None:
    never = {"ai_edge_litert", "tensorflow", "aws_cdk", "typer", "edgetrain.models.runtime"}
    light = modules_of(["viewing", "monitoring", "fleet", "public", "roll_out_model"])
    assert not {"numpy", "PIL", "safetensors", *never} & light
    assert not {"PIL", *never} & modules_of(["rounds", "sites"])
    decoding = modules_of(["predictions", "feedback", "devices"])
    assert {"numpy", "PIL"} <= decoding
    assert not never & decoding
