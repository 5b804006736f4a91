"""Requests to the endpoint's container, and to each route of the API that has a body."""

import base64
import copy
import io
import json
import logging
from contextlib import ExitStack, redirect_stdout
from functools import cache
from random import Random
from types import SimpleNamespace
from typing import Any

import numpy as np
from werkzeug.test import Client

from edgetrain.errors import RequestRefused
from edgetrain.inputs.images.structure import media_type
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import JSON, NPY
from edgetrain.server.api.routes import ROUTES
from tests.fuzz.documents import NUMBERS, TEXTS, add_fields, write_spoiled
from tests.fuzz.files import seldom_damaged
from tests.fuzz.target import Target
from tests.fuzz.targets.arrays import make_npy
from tests.fuzz.targets.images import make_image
from tests.fuzz.targets.settings import make_schema
from tests.fuzz.targets.sounds import make_sound
from tests.helpers.api.all_routes import WITH_BODY, open_routes, status_of
from tests.helpers.api.every_route import event_of, find_valid_body
from tests.helpers.large_requests import CELLS, VERSIONS
from training_jobs.serve.app import ServingApplication
from training_jobs.serve.pool import PredictorPool
from training_jobs.serve.reading import ATTRIBUTE_CHOICES, ATTRIBUTE_NAMES, ATTRIBUTES_HEADER
from training_jobs.serve.versions import Version

#: Models of arrays, rows, images, sound and logs.
TASKS = ("prices", "activity", "pumps", "surfaces", "tones", "moves")
#: The services of the routes stay open until the process ends.
SERVICES = ExitStack()


@cache
def open_endpoint() -> tuple[Client, list[dict[str, Any]]]:
    """Return a client of a shared endpoint, and the latest lines of its log."""
    pools = {task: PredictorPool(Version(task, 1), [Predictor(VERSIONS / task)], 0) for task in TASKS}
    log = []
    application = ServingApplication(
        SimpleNamespace(live=lambda task, _: pools.get(task), test=lambda *_: None),
        task=None,
        log=lambda _, **facts: log.append(facts),
        counts=SimpleNamespace(add=lambda *_: None),
    )
    return Client(application), log


def invoke(body: bytes, content_type: str, attributes: str) -> int:
    """Return the status of the endpoint's answer, which has to be strict JSON and no error of the server."""
    client, log = open_endpoint()
    log.clear()
    answer = client.post("/invocations", data=body, content_type=content_type, headers={ATTRIBUTES_HEADER: attributes})
    assert answer.status_code < 500, log
    json.dumps(answer.json, allow_nan=False)
    return answer.status_code


def check_answered(statuses: list[int]) -> None:
    """Let an input count as refused unless one of its requests was answered."""
    if min(statuses) >= 400:
        raise RequestRefused("all requests were refused", code="body_invalid")


def make_instances(random: Random) -> bytes:
    """Return JSON for one of the `TASKS`."""
    match random.choice(("numbers", "rows", "file")):
        case "numbers":
            instance = np.ones(random.choice(((3,), (12, 2), (8, 12, 3), (20, 3)))).tolist()
        case "rows":
            instance = dict(CELLS)
        case _:
            instance = {"data": base64.b64encode(random.choice((make_image, make_sound))(random)).decode()}
    return write_spoiled({"instances": [instance] * random.choice((1, 2))}, random)


def make_body(random: Random) -> bytes:
    return random.choice((make_instances, make_instances, make_instances, make_npy, make_npy, make_image, make_sound))(
        random
    )


def guess_media_type(body: bytes) -> str:
    if body.startswith(b"\x93"):
        return NPY
    if b"{" in body[:4]:
        return JSON
    return media_type(body) or "audio/wav"


def ask_all_tasks(body: bytes) -> None:
    check_answered([invoke(body, guess_media_type(body), f"task={task}") for task in TASKS])


def make_headers(random: Random) -> bytes:
    """Return a request's content type and attributes, each on a line."""
    words = (*map(str, NUMBERS), *TEXTS, "%ff", "%00", "utf-16", "idna", "hex", "utf-7", "punycode", "unicode_escape")
    parameter = random.choice(("", "", "; charset=", "; charset*=", "; charset*0*=a'b'", "; charset*=a; charset*1="))
    content_type = random.choice((JSON, JSON, "text/csv", "")) + parameter + random.choice(words) * bool(parameter)
    names = random.sample(ATTRIBUTE_NAMES[1:], random.randrange(3))
    attributes = [f"{name}={random.choice(ATTRIBUTE_CHOICES.get(name, words))}" for name in names]
    return "\n".join([content_type, ";".join([f"task={random.choice(TASKS)}", *attributes])]).encode(errors="replace")


def ask_with_headers(headers: bytes) -> None:
    content_type, attributes, *_ = (*headers.decode("latin-1").replace("\r", "").split("\n"), "")
    bodies = (json.dumps({"instances": [instance]}).encode() for instance in (CELLS, [1, 2, 3]))
    check_answered([invoke(body, content_type, attributes) for body in bodies])


def make_api_request(random: Random) -> bytes:
    """Return the key of a route on the first line, and then a body for it."""
    key = random.choice(WITH_BODY)
    document = copy.deepcopy(find_valid_body(key))
    kind = next(route.body for route in ROUTES.values() if route.key == key)
    kind = random.choice(getattr(kind, "__args__", [kind]))
    if hasattr(kind, "model_json_schema") and random.random() < 0.7:
        document = add_fields(document, make_schema(kind), random)
    if "file" in document and random.random() < 0.5:
        document["file"] = base64.b64encode(make_image(random)).decode()
    return key.encode() + b"\n" + write_spoiled(document, random)


@cache
def open_api() -> dict[str, Any]:
    logging.disable(logging.INFO)  # a line for each request
    return SERVICES.enter_context(open_routes())


def ask_api(request: bytes) -> None:
    """Send a body to its route. If the route's key is damaged, its length chooses another."""
    line, _, body = request.partition(b"\n")
    key = line.decode("latin-1")
    if key not in WITH_BODY:
        key = WITH_BODY[len(key) % len(WITH_BODY)]
    with redirect_stdout(io.StringIO()):  # the functions' metrics
        status = status_of(open_api(), event_of(key, body))
    assert status < 500, key
    check_answered([status])


TARGETS = [
    Target("endpoint-body", seldom_damaged(make_body), ask_all_tasks, 200),
    Target("endpoint-headers", seldom_damaged(make_headers), ask_with_headers, 80),
    Target("api-body", seldom_damaged(make_api_request), ask_api, 400),
]
