"""All routes of the API, with services in memory."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from typing import Any

from jsonschema import Draft202012Validator

from edgetrain.contracts import SiteAnswer, SiteJob, SiteOutcome, SiteRow, SiteTerms
from edgetrain.deployment.handlers.route_entry import Route
from edgetrain.server.api.devices.add_site_answer import add_site_answer
from edgetrain.server.api.devices.declare_site import declare_site
from edgetrain.server.api.devices.get_site_model import get_site_model
from edgetrain.server.api.devices.get_site_work import get_site_program, get_site_work
from edgetrain.server.api.devices.remove_site import remove_site
from edgetrain.server.api.rounds.add_evaluation import add_evaluation
from edgetrain.server.api.rounds.add_heartbeat import add_heartbeat
from edgetrain.server.api.rounds.add_update import add_update
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.api.rounds.get_outcome import ClosedRounds, get_outcome
from edgetrain.server.api.runs.list_tasks import list_tasks
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.rows import TableRows
from tests.helpers.api.console import Console
from tests.helpers.api.contributing import START, Cloud
from tests.helpers.api.every_route import FOR_DEVICES, GOLDEN, OPERATIONS, SITE, event_of
from tests.helpers.api.gateway import Api
from tests.helpers.api.openapi import schema_of
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext, detector
from tests.helpers.fakes.aws import fake_dynamodb
from tests.helpers.fakes.contributions import Bucket, MemoryTasks, create_state_table
from tests.helpers.fakes.devices import Deployment
from tests.helpers.fakes.feedback import IMAGE, waiting_feedback

#: The routes that take JSON. Any bytes are a valid piece of a file.
WITH_BODY = [
    key for key, one in OPERATIONS.items() if "application/json" in one.get("requestBody", {}).get("content", ())
]


@contextmanager
def open_routes() -> Iterator[dict[str, Route]]:
    """Yield all routes, with in-memory services that have the data for the golden events."""
    people = Api()
    devices = Deployment()
    people.versions.publish("objects", 1, {"model.tflite": b"model", "detector.json": detector("person", "cat")})
    feedback = GOLDEN["GET /feedback/{task}/{id}"]["pathParameters"]["id"]
    people.feedback.store.add(waiting_feedback(feedback), IMAGE, media_type="image/jpeg")
    devices.roll_out(1)
    with fake_dynamodb() as dynamodb:
        create_state_table(dynamodb, "ledger")
        rounds = Rounds(TicketStore(dynamodb, "ledger"), MemoryTasks(), Bucket(), Bucket(), lambda: START)
        state_table = DeviceStore(TableRows(dynamodb, "ledger"))
        Cloud(rounds, state_table, MemoryTasks(), [START]).open()
        contributing: dict[str, Route] = {
            "GET /tasks/next": partial(get_next_task, rounds),
            "POST /rounds/{id}/heartbeat": partial(add_heartbeat, rounds),
            "POST /rounds/{id}/updates": partial(add_update, rounds, state_table),
        }
        by_device = {key.replace(" /", f" {FOR_DEVICES}"): route for key, route in contributing.items()}
        by_device["POST /device/rounds/{id}/evaluation"] = partial(add_evaluation, rounds, state_table)
        tasks: Route = partial(list_tasks, rounds.models)
        found = {**people.routes(), **devices.routes, **contributing, **by_device, "GET /tasks": tasks}
        closed = ClosedRounds(people.federation.runs)
        found["GET /rounds/{id}/outcome"] = partial(get_outcome, rounds.tickets, people.runs, closed)
        found |= Console().for_golden_events().routes()
        sites = SiteStore(TableRows(dynamodb, "ledger"))
        found |= routes_of_sites(rounds, sites, state_table)
        found["GET /device/site/model"] = partial(
            get_site_model, rounds.models, rounds.runs, DynamoStateTable(dynamodb, "ledger"), sites
        )
        assert status_of(found, event_of("GET /tasks/next")) == 200, "there is a ticket for the golden events"
        yield found


def routes_of_sites(rounds: Rounds, sites: SiteStore, devices: DeviceStore) -> dict[str, Route]:
    """Return the routes of a site that has the work of the golden answer."""
    answer = SiteAnswer.model_validate_json(GOLDEN["POST /device/site/answers"]["body"])
    terms = SiteTerms(work="columns", task="sepsis", run_id=answer.run_id, round=1, sites=(SITE,))
    job = SiteJob(
        terms=terms, outcome=SiteOutcome(site=SITE), ticket=answer.ticket, opened_at=START, deadline=START + 60
    )
    sites.change_job(SITE, answer.run_id, lambda _: job)
    row = SiteRow(name=SITE, device="d", account=None, tasks=("sepsis",), wake=None, joined_at="2026-01-01T00:00:00Z")
    sites.change_site(SITE, lambda _: row)
    return {
        "GET /device/site/program": partial(get_site_program, rounds.models),
        "GET /device/site/work": partial(get_site_work, rounds, sites),
        "POST /device/site/answers": partial(add_site_answer, rounds, sites, devices),
        "POST /device/site/declaration": partial(declare_site, sites, devices),
        "POST /device/site/leave": partial(
            remove_site, sites, devices, rounds.waiting, partial(datetime.fromtimestamp, START, UTC)
        ),
    }


def status_of(routes: dict[str, Route], event: dict[str, Any]) -> int:
    """Return the status of a documented response. An unhandled exception would be API Gateway's 500."""
    answer = serve_route(routes[event["routeKey"]])(event, FakeContext())
    status: int = answer["statusCode"]
    if "body" in answer:
        Draft202012Validator(schema_of(event["routeKey"], status)).validate(json.loads(answer["body"]))
    return status


def places(value: Any, at: tuple[Any, ...] = ()) -> Iterator[tuple[Any, ...]]:
    """List the paths (names and indexes) to all values in a JSON document."""
    if at:
        yield at
    for name, inner in (
        value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    ):
        yield from places(inner, (*at, name))
