"""A client learns whether its update is in the round's model, and asking changes nothing."""

import hashlib
import json
import math
import struct
from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest
from jsonschema import Draft202012Validator

from edgetrain import keys
from edgetrain.contracts import Ticket
from edgetrain.deployment.handlers.route_entry import Route
from edgetrain.errors import RequestRefused
from edgetrain.federated import weights
from edgetrain.federated.protocol.assignment import make_assignment
from edgetrain.server.api.http import Request
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.api.rounds.get_outcome import ClosedRounds, get_outcome
from edgetrain.server.api.runs.status import Runs
from tests.helpers.api.contributing import EVENTS
from tests.helpers.api.openapi import schema_of
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext
from tests.helpers.fakes.aws import fake_dynamodb
from tests.helpers.fakes.contributions import update_of
from tests.helpers.fakes.federation import MemoryExecutions
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.mixed import Mixed, make_mixed

trained = partial(update_of, specs=SPEC.weights)


@pytest.fixture
def mixed() -> Iterator[Mixed]:
    with fake_dynamodb() as dynamodb:
        made = make_mixed(dynamodb, "ledger")
        made.begin(min_clients=4)
        made.train(made.cohort())
        yield made


@pytest.fixture
def route(mixed: Mixed) -> Route:
    runs = Runs(mixed.stores.state_table, MemoryExecutions(), clock=mixed.clock)
    return partial(get_outcome, mixed.stores.tickets, runs, ClosedRounds(mixed.runs))


def ask(route: Route, ticket: Ticket, device: str | None = None) -> Any:
    caller = {"device": device or ticket.client}
    return route(Request(path={"id": ticket.round_id}, query=f"ticket={ticket.ticket}", caller=caller)).body


def close(mixed: Mixed) -> None:
    for tile in mixed.seal():
        mixed.aggregate(tile)
    mixed.close()


def test_an_update_counts_only_when_its_round_is_complete(mixed: Mixed, route: Route) -> None:
    ticket = mixed.ticket("d-a")
    digest = hashlib.sha256(trained(ticket)).hexdigest()
    assert ask(route, ticket).model_dump() == {"state": "open", "run_status": "RUNNING"}
    mixed.contributors.contribute(ticket, trained)
    assert ask(route, ticket).model_dump() == {"state": "accepted", "sha256": digest, "run_status": "RUNNING"}
    close(mixed)
    assert ask(route, ticket).model_dump() == {"state": "counted", "sha256": digest, "run_status": "RUNNING"}


def test_asking_does_not_count_an_uploaded_update(mixed: Mixed, route: Route) -> None:
    ticket = mixed.ticket("d-a")
    mixed.runs.put_once(keys.update(ticket.run_id, ticket.round, ticket.client), trained(ticket))
    assert ask(route, ticket).state == "open"
    close(mixed)
    assert ask(route, ticket).state == "missed"
    assert len(mixed.closed().updates) == 4


def test_an_accepted_update_can_be_refused_when_it_is_summed(mixed: Mixed, route: Route) -> None:
    ticket = mixed.ticket("d-a")
    mixed.contributors.contribute(ticket, trained)
    tiles = mixed.seal()
    key = keys.update(ticket.run_id, ticket.round, ticket.client)
    mixed.runs.objects[key][0] = trained(ticket)[:-4] + struct.pack("<f", math.nan)
    for tile in tiles:
        mixed.aggregate(tile)
    mixed.close()
    (refusal,) = mixed.closed().refused
    assert (ask(route, ticket).state, ask(route, ticket).reason) == ("refused", refusal.message)


def test_a_refusal_is_known_at_once_and_stays(mixed: Mixed, route: Route) -> None:
    ticket = mixed.ticket("d-a")
    with pytest.raises(RequestRefused) as refused:
        mixed.contributors.contribute(ticket, lambda _: weights.encode({}, make_assignment(ticket).metadata(10)))
    before = ask(route, ticket)
    close(mixed)
    assert (before.state, before.reason) == ("refused", str(refused.value))
    assert ask(route, ticket) == before


def test_only_its_holder_learns_the_outcome_of_a_ticket(mixed: Mixed, route: Route) -> None:
    with pytest.raises(RequestRefused) as refused:
        ask(route, mixed.ticket("d-a"), "d-b")
    assert refused.value.code == "ticket_of_another"


def test_the_golden_event_is_answered(mixed: Mixed, route: Route) -> None:
    event = json.loads((EVENTS / "get_outcome.json").read_text())
    claims = event["requestContext"]["authorizer"]["jwt"]["claims"]
    asked = Request(query=f"task=toy&examples=10&features=task_format_2&browser={'0' * 16}", claims=claims)
    ticket = get_next_task(mixed.contributors.rounds, asked).body
    assert isinstance(ticket, Ticket)
    event |= {"pathParameters": {"id": ticket.round_id}, "rawQueryString": f"ticket={ticket.ticket}"}
    answer = serve_route(route)(event, FakeContext())
    assert answer["statusCode"] == 200
    Draft202012Validator(schema_of(event["routeKey"], 200)).validate(json.loads(answer["body"]))
