"""The API without API Gateway: the handlers' own code answers events, and services are fakes."""

import base64
import json
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cache, partial
from typing import Any
from urllib.parse import unquote

from edgetrain import keys
from edgetrain.aws.telemetry import Measures
from edgetrain.cloud.federation import Federation
from edgetrain.deployment.handlers.route_entry import Route
from edgetrain.server.api.deadline import Deadline
from edgetrain.server.api.images.detect_objects import detect_objects
from edgetrain.server.api.images.get_feedback import get_feedback
from edgetrain.server.api.images.list_feedback import list_feedback
from edgetrain.server.api.images.review_feedback import review_feedback
from edgetrain.server.api.images.send_feedback import send_feedback
from edgetrain.server.api.messages import Labels
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.models.download_model import download_model
from edgetrain.server.api.models.get_labels import get_labels
from edgetrain.server.api.models.get_latest_model import get_latest_model
from edgetrain.server.api.models.list_model_versions import list_model_versions
from edgetrain.server.api.openapi import document, get_openapi
from edgetrain.server.api.predictions.make_predictions import make_predictions
from edgetrain.server.api.predictions.prediction_files import delete_prediction_file, get_file_answers, send_file_piece
from edgetrain.server.api.predictions.served_tasks import get_served_task, list_served_tasks
from edgetrain.server.api.runs.get_run import get_run
from edgetrain.server.api.runs.launch_run import launch_run
from edgetrain.server.api.runs.list_runs import list_runs
from edgetrain.server.api.runs.status import Runs
from edgetrain.server.api.runs.stop_run import stop_run
from edgetrain.server.api.runs.watched_rounds import WatchedRounds
from edgetrain.server.state.central.prediction_files import PredictionFile
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.version_access import is_open
from edgetrain.storage.rows import TableRows
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext, FakeEndpoints, FakeImages, FakeVersions
from tests.helpers.fakes.devices import MemoryTable
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.feedback import FakeFeedback

NOW = datetime(2026, 1, 2, 3, 4, 5, tzinfo=UTC)
#: Two tasks have an endpoint, but only one has an initial model.
FIRST_VERSIONS = {"objects": 1, "detection": None}
FIRST_LABELS = Labels(task="objects", version=1, labels=("first cat", "first cup"), min_score=0.4)
TEXT = ("text/", "application/json", "application/xml", "application/javascript")


@dataclass(frozen=True)
class Answer:
    """A handler's response."""

    status: int
    headers: Mapping[str, str]
    body: str

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def error(self) -> str | None:
        """The code of this project's error."""
        return self.json["error"]["code"] if self.status >= 400 else None


@cache
def routes() -> Mapping[str, Collection[str]]:
    """Return the methods of each path in the API description."""
    return {template: frozenset(methods) for template, methods in document()["paths"].items()}


def template_of(method: str, path: str) -> tuple[str, dict[str, str]]:
    """Return the route that API Gateway would select, and its path parameters."""
    for template, methods in routes().items():
        pattern = re.sub(r"\{(\w+)\}", r"(?P<\1>[^/]+)", template)
        found = re.fullmatch(pattern, path)
        if found and method.lower() in methods:
            return f"{method} {template}", {name: unquote(value) for name, value in found.groupdict().items()}
    raise AssertionError(f"API Gateway has no route for {method} {path}")


def event_of(
    method: str, path: str, headers: Mapping[str, str], body: bytes, claims: Mapping[str, str] | None = None
) -> dict[str, Any]:
    """Build API Gateway's event (payload 2.0): binary bodies are base64, and a token is represented by its claims."""
    bare, _, query = path.partition("?")
    key, parameters = template_of(method, bare)
    kind = headers.get("content-type", "").lower()
    try:
        text = body.decode() if kind.startswith(TEXT) else None
    except UnicodeDecodeError:
        text = None
    event: dict[str, Any] = {
        "version": "2.0",
        "routeKey": key,
        "rawPath": f"/api{bare}",
        "rawQueryString": query,
        "headers": {name.lower(): value for name, value in headers.items()},
        "requestContext": {
            "stage": "api",
            "http": {"method": method, "path": f"/api{bare}"},
            "authorizer": {"jwt": {"claims": dict(claims or {}), "scopes": None}},
        },
        "isBase64Encoded": text is None,
    }
    if parameters:
        event["pathParameters"] = parameters
    if body:
        event["body"] = base64.b64encode(body).decode() if text is None else text
    return event


@dataclass
class Api:
    """The routes with their services."""

    endpoints: FakeEndpoints = field(default_factory=FakeEndpoints)
    images: FakeImages | None = field(default_factory=FakeImages)
    versions: FakeVersions = field(default_factory=FakeVersions)
    feedback: FakeFeedback = field(default_factory=FakeFeedback)
    federation: Federation = field(default_factory=memory_federation)
    measures: Measures = field(default_factory=Measures)
    #: The files for which a job was started.
    started: list[PredictionFile] = field(default_factory=list)
    seconds: float = 30
    #: Seconds since 1970, for routes about runs.
    clock: float = 2000.0

    def __post_init__(self) -> None:
        self.catalogue = Catalogue(self.versions)
        of = self.federation
        of.models.put(keys.program_pointer("digits"), b"{}")
        self.runs = Runs(of.state_table, of.executions, clock=lambda: self.clock)
        self.sites = SiteStore(TableRows(MemoryTable(), "table"))
        self.rounds = WatchedRounds(of.runs, of.state_table, of.tickets, self.sites, clock=lambda: self.clock)

    def routes(self) -> dict[str, Route]:
        deadline = Deadline(self.seconds)
        of = self.federation
        is_open_here = partial(is_open, get_model=self.versions.get, get_run=of.runs.get)
        return {
            "POST /detections": partial(
                deadline.call, partial(detect_objects, self.images, self.endpoints, self.measures)
            ),
            "POST /predictions": partial(deadline.call, partial(make_predictions, self.endpoints)),
            "GET /predictions": partial(list_served_tasks, self.catalogue, FIRST_VERSIONS),
            "GET /predictions/{task}": partial(get_served_task, self.catalogue, FIRST_VERSIONS, is_open_here),
            "POST /prediction-files/{file}": partial(send_file_piece, of.runs, self.started.append, lambda: self.clock),
            "GET /prediction-files/{file}": partial(get_file_answers, of.runs, lambda: self.clock),
            "POST /prediction-files/{file}/delete": partial(delete_prediction_file, of.runs),
            "POST /feedback": partial(send_feedback, self.feedback.store, self.catalogue, lambda: NOW),
            "GET /feedback/{task}": partial(list_feedback, self.feedback.store),
            "GET /feedback/{task}/{id}": partial(get_feedback, self.feedback.store, lambda: NOW),
            "POST /feedback/{task}/{id}/review": partial(review_feedback, self.feedback.store, lambda: NOW),
            "GET /runs": partial(list_runs, self.runs, self.rounds),
            "GET /runs/{run}": partial(get_run, self.runs, self.rounds),
            "POST /runs": partial(launch_run, of),
            "POST /runs/{run}/stop": partial(stop_run, self.runs),
            "GET /labels/{task}": partial(get_labels, self.catalogue, FIRST_VERSIONS, first_labels=[FIRST_LABELS]),
            "GET /models/{task}/latest": partial(get_latest_model, self.catalogue),
            "GET /models/{task}/versions": partial(list_model_versions, self.catalogue),
            "GET /models/{task}/{version}/download": partial(
                download_model, self.catalogue, self.versions, self.federation.runs.get, lambda: NOW
            ),
            "GET /openapi.json": partial(get_openapi, "https://sign-in.example"),
        }

    def play(self, event: dict[str, Any]) -> Answer:
        """Handle an event."""
        answer = serve_route(self.routes()[event["routeKey"]])(json.loads(json.dumps(event)), FakeContext())
        return Answer(answer["statusCode"], answer["headers"], answer.get("body", ""))

    def ask(
        self,
        method: str,
        path: str,
        *,
        headers: Mapping[str, str] | None = None,
        body: bytes = b"",
        claims: Mapping[str, str] | None = None,
    ) -> Answer:
        """Handle a request."""
        return self.play(event_of(method, path, headers or {}, body, claims))

    def get(self, path: str, **headers: str) -> Answer:
        return self.ask("GET", path, headers={name.replace("_", "-"): value for name, value in headers.items()})
