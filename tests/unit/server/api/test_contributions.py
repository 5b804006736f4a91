"""Clients that train: from a ticket to an accepted update, and all errors."""

import hashlib
import json
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Any

import pytest
from jsonschema import Draft202012Validator

from edgetrain import keys, limits
from edgetrain.contracts import (
    ClientPrivacy,
    ClientSettings,
    CountedUpdate,
    Masks,
    StoredFile,
    Ticket,
)
from edgetrain.contracts.learners import LearnerSpec
from edgetrain.contracts.tickets import RoundsTaken
from edgetrain.deployment.handlers.route_entry import Route
from edgetrain.errors import RequestRefused, TransientError
from edgetrain.federated import weights
from edgetrain.federated.protocol.assignment import make_assignment
from edgetrain.federated.protocol.features import FEATURES
from edgetrain.federated.protocol.formats import Int8
from edgetrain.server.api.http import Request, Response
from edgetrain.server.api.refusals import CODES
from edgetrain.server.api.rounds.add_heartbeat import add_heartbeat
from edgetrain.server.api.rounds.add_update import add_update
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.rounds.get_next_task import NEW_SECONDS, get_next_task
from edgetrain.server.api.runs.list_tasks import list_tasks
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.storage.rows import TableRows, row_key
from tests.helpers.api.contributing import BROWSER, EVENTS, GLOBAL, SPEC, SPECS, START, WAIT, Cloud, update_of
from tests.helpers.api.openapi import schema_of
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext
from tests.helpers.fakes.aws import fake_dynamodb
from tests.helpers.fakes.contributions import Bucket, MemoryTasks, create_state_table
from tests.helpers.fakes.migration import migrate
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.fakes.updates import encode, specs_of


@pytest.fixture(scope="module")
def dynamodb() -> Iterator[Any]:
    """Return moto's DynamoDB, which implements conditions and transactions."""
    with fake_dynamodb() as client:
        yield client


@pytest.fixture
def cloud(dynamodb: Any, request: pytest.FixtureRequest) -> Cloud:
    table = hashlib.sha256(request.node.name.encode()).hexdigest()
    create_state_table(dynamodb, table)
    clock = [START]
    waiting = MemoryTasks()
    rounds = Rounds(
        tickets=TicketStore(dynamodb, table),
        waiting=waiting,
        models=Bucket(),
        runs=Bucket(),
        now=lambda: clock[0],
    )
    return Cloud(rounds, DeviceStore(TableRows(dynamodb, table)), waiting, clock)


def refused(call: Callable[[], object]) -> str:
    """Return the code of an error, and check that the reference documents it."""
    with pytest.raises(RequestRefused) as caught:
        call()
    assert caught.value.code in CODES
    return caught.value.code


# --- tickets
# -----------------------------------------------------------------------------------------------------------


def test_a_ticket_has_all_that_a_client_needs(cloud: Cloud) -> None:
    opened = cloud.open()
    ticket = cloud.ticket("d-1")
    assert (ticket.run_id, ticket.round, ticket.client, ticket.seconds) == ("run", 1, "d-1", WAIT)
    assert ticket.weights.sha256 == hashlib.sha256(GLOBAL).hexdigest()
    assert ticket.weights.url == f"https://get/{keys.global_model('run', 0)}?{limits.DOWNLOAD_SECONDS}"
    assert ticket.program.sha256 == opened.program.sha256
    assert opened.secret not in ticket.model_dump_json()
    assert cloud.waiting.beats == ["token"]


def test_who_asks_again_has_the_same_ticket_and_takes_no_second_seat(cloud: Cloud) -> None:
    cloud.open(seats=2)
    first = cloud.ticket("d-1")
    assert cloud.ticket("d-1").ticket == first.ticket
    assert cloud.ticket("ann").ticket != first.ticket
    assert cloud.ask("d-3").status == 204


def test_a_silent_ticket_frees_its_seat_and_its_update_still_counts_once(cloud: Cloud) -> None:
    cloud.open(goal=2, seats=2, deadline=START + 600)
    silent = cloud.ticket("d-1")
    working = cloud.ticket("d-2")
    for seconds, status in ((29, 204), (2, 200)):
        cloud.clock[0] += seconds
        cloud.beat("d-2", working)
        assert cloud.ask("d-3").status == status
    cloud.clock[0] += 5
    assert cloud.ask("d-4").status == 204, "the seat is freed only once"
    late = cloud.ticket("d-3")
    assert cloud.send("d-1", silent, update_of(silent)).counted
    assert cloud.offer("d-1", silent, update_of(silent)).counted
    assert cloud.send("d-2", working, update_of(working)).counted
    assert refused(lambda: cloud.send("d-3", late, update_of(late))) == "update_late"
    assert cloud.rounds.tickets.close("digits", "run", 1) == 2


def test_a_ticket_that_is_handed_back_frees_its_seat_at_once(cloud: Cloud) -> None:
    cloud.open(seats=1)
    ticket = cloud.ticket("d-1")
    assert cloud.ask("d-2").status == 204
    for _ in range(2):
        cloud.beat("d-1", ticket, has_stopped=True)
    assert [cloud.ask(who).status for who in ("d-2", "d-3")] == [200, 204]
    cloud.clock[0] += 5
    assert cloud.ask("d-3").status == 204, "a sweep counts the same"
    assert cloud.ticket("d-1").ticket == ticket.ticket, "a restarted device may send what it has stored"


def decline(cloud: Cloud, who: str, ticket: Ticket) -> int:
    cloud.clock[0] += 3
    return cloud.ask(who, declined=f"{ticket.ticket} {ticket.deadline} masks").status


def test_the_wait_ends_when_all_known_devices_and_enough_of_them_have_answered(cloud: Cloud) -> None:
    cloud.open(goal=2)
    first = cloud.ticket("d-1")
    assert (decline(cloud, "d-1", first), cloud.waiting.succeeded) == (204, []), "a second one may still start"
    second = cloud.ticket("d-2")
    third = cloud.ticket("d-3")
    decline(cloud, "d-2", second)
    cloud.send("d-3", third, update_of(third))
    assert not cloud.waiting.succeeded
    decline(cloud, "d-1", first)
    assert cloud.waiting.succeeded == ["token"]

    cloud.open(goal=2, task_token="resumed")
    assert decline(cloud, "d-1", first) == 200, "its owner may have agreed since"
    decline(cloud, "d-1", cloud.ticket("d-1"))
    assert cloud.waiting.succeeded == ["token"], "the other one has not been asked again"
    assert refused(lambda: cloud.ask("d-1", declined="odd")) == "parameter_invalid"


def test_no_round_waits_for_devices_that_have_not_allowed_its_code(cloud: Cloud) -> None:
    cloud.open(goal=1, trainer="a" * 64)
    cloud.ask("d-1", features=",".join(FEATURES))
    assert cloud.rounds.tickets.checked_in("digits", "d-1").declines["run"].cause == "code"
    assert cloud.waiting.succeeded == ["token"]


def test_a_refused_update_frees_its_seat(cloud: Cloud) -> None:
    cloud.open(seats=1)
    ticket = cloud.ticket("d-1")
    refused(lambda: cloud.send("d-1", ticket, update_of(ticket, [9.0] * 5)))
    assert cloud.ask("d-2").status == 200


def test_a_heartbeat_leaves_the_row_as_earlier_versions_read_it(cloud: Cloud) -> None:
    cloud.open()
    ticket = cloud.ticket("d-1")
    tickets = cloud.rounds.tickets
    before = tickets.ticket("run", 1, ticket.ticket)
    cloud.clock[0] += 20
    cloud.beat("d-1", ticket)
    (row,) = tickets.tickets("run", 1)
    assert (tickets.ticket("run", 1, ticket.ticket), row.seen_at) == (before, START + 20)
    assert "seen_at" not in row.model_dump_json()


def test_without_work_a_client_learns_when_to_ask_again(cloud: Cloud) -> None:
    answer = cloud.ask("d-1")
    assert (answer.status, answer.headers["Retry-After"]) == (204, str(limits.IDLE_PAUSE_SECONDS))
    cloud.open()
    cloud.clock[0] += WAIT
    answer = cloud.ask("d-1")
    assert (answer.status, answer.headers["Retry-After"]) == (204, str(limits.LIVE_PAUSE_SECONDS))


def test_who_has_done_its_part_leaves_the_api_to_the_others(cloud: Cloud) -> None:
    cloud.open(seats=1)
    for number in range(148):
        cloud.rounds.pace.count("digits", f"other-{number}", START, pause=1, every=1)
    ticket = cloud.ticket("d-1")
    cloud.send("d-1", ticket, update_of(ticket))
    waits = {who: int(cloud.ask(who).headers["Retry-After"]) for who in ("d-1", "ann")}
    assert waits == {"d-1": 2 * 150 / limits.CHECK_INS_A_SECOND, "ann": 150 / limits.CHECK_INS_A_SECOND}


def test_expired_rows_of_the_sample_are_not_read(cloud: Cloud) -> None:
    cloud.ask("d-1")
    pollers = cloud.rounds.tickets.pollers
    (row,) = pollers.current(START)
    assert (pollers.current(row.until), pollers.current(row.until + 1)) == ([row], [])


def test_rows_of_earlier_versions_work_and_get_an_expiry(cloud: Cloud, dynamodb: Any) -> None:
    table = cloud.rounds.tickets._table
    check_in = (
        '{"client":"d-1","kind":"device","availability":{"examples":10,"battery":null,"charging":null,"unmetered":null,'
        '"idle":null},"seen_at":5.0,"counted":0,"refused":0,"settled":"","set_aside_at":null,"reason":null}'
    )
    earlier = {("OPEN#digits", "#FLEET"): '{"clients":3000}', ("CHECK-INS#digits", "d-1"): check_in}
    for key, body in earlier.items():
        dynamodb.put_item(TableName=table, Item={**row_key(*key), "body": {"S": body}})
    models = MemoryStore()
    models.put(keys.program_pointer("digits"), b"{}")
    migrate(dynamodb, models, name=table)
    assert cloud.ask("d-1").headers["Retry-After"] == str(limits.IDLE_PAUSE_SECONDS)
    item = TableRows(dynamodb, table).item("CHECK-INS#digits", "d-1")
    assert int(item["expires_at"]["N"]) == START + 30 * 86_400


@pytest.mark.parametrize(
    "history",
    [
        {"settled": "run/1"},
        {"set_aside_at": "2026"},
        {"private_rounds": {"run": RoundsTaken(count=1, last=1)}},
        {"last_updates": {"run": CountedUpdate(round=1, sha256="0" * 64)}},
    ],
)
def test_a_row_with_a_history_never_expires(cloud: Cloud, dynamodb: Any, history: dict[str, Any]) -> None:
    cloud.ask("d-1")
    cloud.rounds.tickets.check_in("digits", "d-1", lambda row: row.model_copy(update=history))
    cloud.clock[0] += limits.CHECK_IN_KEPT_SECONDS + 1
    with suppress(RequestRefused):
        cloud.ask("d-1")
    assert "expires_at" not in TableRows(dynamodb, cloud.rounds.tickets._table).item("CHECK-INS#digits", "d-1")


@pytest.mark.parametrize(
    ("reported", "reason"),
    [
        ({"battery": 0.1}, "power"),
        ({"battery": 0.1, "charging": "true"}, None),
        ({"battery": 0.1, "charging": True, "examples": 20.0}, None),
        ({"unmetered": "false"}, "network"),
        ({"idle": "false"}, "idle"),
    ],
)
def test_a_client_that_should_rest_rests(cloud: Cloud, reported: dict[str, object], reason: str | None) -> None:
    cloud.open()
    answer = cloud.ask("d-1", **reported)
    assert answer.status == (200 if reason is None else 204)
    assert answer.headers.get("X-Waits-For") == reason


def test_a_task_without_a_program_differs_from_one_without_a_round(cloud: Cloud) -> None:
    assert cloud.ask("d-1").headers["X-Waits-For"] == "program"
    cloud.models.put(keys.program_pointer("digits"), b"{}")
    assert "X-Waits-For" not in cloud.ask("d-1").headers


@pytest.mark.parametrize(
    "reported",
    [
        {"examples": 0},
        {"examples": "many"},
        {"battery": "NaN"},
        {"idle": "maybe"},
        {"browser": "x"},
        {"browser": ""},
        {"more": 1},
    ],
)
def test_errors_in_the_request_are_reported(cloud: Cloud, reported: dict[str, object]) -> None:
    assert refused(lambda: cloud.ask("ann", **reported)) == "parameter_invalid"


def test_a_person_brings_some_browsers_a_day(cloud: Cloud) -> None:
    cloud.open(seats=100)
    names = [f"{number:032x}" for number in range(limits.NEW_BROWSERS + 1)]
    clients = {cloud.ask("ann", browser=name).body.client for name in names[:-1]}
    assert len(clients) == limits.NEW_BROWSERS
    assert refused(lambda: cloud.ask("ann", browser=names[-1])) == "too_many_browsers"
    assert cloud.ask("ann", browser=names[0]).status == 200
    assert cloud.ask("bob", browser=names[-1]).status == 200
    cloud.clock[0] += NEW_SECONDS
    cloud.open(seats=100)
    assert cloud.ask("ann", browser=names[-1]).status == 200, "DynamoDB may delete expired rows two days late"


def test_a_suspended_client_learns_the_reason(cloud: Cloud) -> None:
    cloud.open()
    cloud.ticket("d-1")
    aside = {"set_aside_at": "2026", "refused": 3, "reason": "UpdateNotFinite: w0"}
    cloud.rounds.tickets.check_in("digits", "d-1", lambda row: row.model_copy(update=aside))  # type: ignore[union-attr]
    assert refused(lambda: cloud.ask("d-1")) == "client_set_aside"


def test_the_tasks_that_clients_can_train(cloud: Cloud) -> None:
    cloud.open()
    pointer = {"task": "digits", "program_id": "p", "files": []}
    cloud.models.put("programs/digits/current.json", json.dumps(pointer).encode())
    [task] = list_tasks(cloud.rounds.models, Request()).body.tasks
    assert (task.task, task.labels, task.x) == ("digits", ("0", "1"), SPECS[0])


def test_a_run_that_was_stopped_gives_no_work(cloud: Cloud) -> None:
    """The round remains open, and continues with the run. Issued tickets remain valid."""
    cloud.open()
    ticket = cloud.ticket("d-1")
    cloud.waiting.gone.add("token")
    assert [cloud.ask(who).status for who in ("d-1", "ann")] == [204, 204]
    cloud.open(task_token="another")
    assert cloud.ticket("d-1").ticket == ticket.ticket


# --- updates
# -------------------------------------------------------------------------------------------------------------


def test_the_goal_wakes_the_state_machine(cloud: Cloud) -> None:
    cloud.open(goal=2)
    for who in ("d-1", "ann"):
        assert cloud.waiting.succeeded == []
        ticket = cloud.ticket(who)
        assert cloud.send(who, ticket, update_of(ticket)).counted
    assert cloud.waiting.succeeded == ["token"]
    rows = cloud.rounds.tickets.tickets("run", 1)
    assert {(row.kind, row.state) for row in rows} == {("device", "COUNTED"), ("browser", "COUNTED")}
    assert cloud.ask("d-1").status == 204


def test_an_answer_that_was_not_heard_is_given_again(cloud: Cloud) -> None:
    cloud.open(goal=1)
    ticket = cloud.ticket("d-1")
    update = update_of(ticket)
    cloud.send("d-1", ticket, update)
    assert cloud.offer("d-1", ticket, update).counted
    opened = cloud.rounds.tickets.opened("digits", "run")
    assert opened is not None
    assert opened.received == 1
    assert refused(lambda: cloud.offer("d-1", ticket, update_of(ticket, [0.0] * 5))) == "ticket_used"


def test_a_token_that_was_used_changes_nothing(cloud: Cloud) -> None:
    cloud.open()
    ticket = cloud.ticket("d-1")
    cloud.offer("d-1", ticket, update_of(ticket))
    cloud.tokens -= 1
    assert refused(lambda: cloud.offer("d-1", ticket, update_of(ticket))) == "token_used"


def test_late_updates_are_reported_as_such(cloud: Cloud) -> None:
    cloud.open(goal=1)
    tickets = {who: cloud.ticket(who) for who in ("d-1", "d-2", "d-3")}
    update = update_of(tickets["d-1"])
    cloud.send("d-1", tickets["d-1"], update)
    assert refused(lambda: cloud.offer("d-2", tickets["d-2"], update_of(tickets["d-2"]))) == "update_late"
    assert refused(lambda: cloud.beat("d-2", tickets["d-2"])) == "update_late"
    cloud.open(number=2)
    assert refused(lambda: cloud.offer("d-3", tickets["d-3"], update_of(tickets["d-3"]))) == "update_late"
    late = cloud.ticket("d-3")
    cloud.clock[0] += WAIT
    assert refused(lambda: cloud.offer("d-3", late, update_of(late))) == "update_late"


def test_an_update_that_another_request_has_counted_is_not_called_late(cloud: Cloud) -> None:
    """Its own first request has filled the round."""
    opened = cloud.open(goal=1)
    ticket = cloud.ticket("d-1")
    tickets = cloud.rounds.tickets
    (before,) = tickets.tickets("run", 1)
    assert cloud.send("d-1", ticket, update_of(ticket)).counted
    (after,) = tickets.tickets("run", 1)
    assert after.receipt is not None
    with pytest.raises(TransientError, match="changed by another request"):
        tickets.count(opened, ticket.ticket, before, after.receipt)


def test_a_round_that_fills_up_between_two_requests_takes_no_more(cloud: Cloud) -> None:
    opened = cloud.open(goal=1)
    ticket = cloud.ticket("d-1")
    update = update_of(ticket)
    cloud.offer("d-1", ticket, update)
    cloud.put(ticket, update)
    standing = cloud.rounds.tickets.opened

    def seen_before(task: str, run_id: str) -> Any:
        found = standing(task, run_id)
        cloud.rounds.tickets.opened = standing  # type: ignore[method-assign]
        cloud.rounds.tickets.close("digits", "run", opened.round)
        return found

    cloud.rounds.tickets.opened = seen_before  # type: ignore[method-assign]
    assert refused(lambda: cloud.offer("d-1", ticket, update)) == "update_late"


def test_a_ticket_belongs_to_one_client(cloud: Cloud) -> None:
    cloud.open()
    ticket = cloud.ticket("d-1")
    browsers = cloud.ticket("ann")
    assert refused(lambda: cloud.beat("d-2", ticket)) == "ticket_of_another"
    assert refused(lambda: cloud.offer("d-2", browsers, b"x")) == "ticket_of_another"
    assert refused(lambda: cloud.offer("bob", browsers, b"x")) == "ticket_of_another"
    assert cloud.beat("ann", browsers).body.seconds == WAIT


@pytest.mark.parametrize("path", ["digits~run~2", "digits~run~0", "digits~run", "../run~1", "digits~run~1~1"])
def test_a_forged_ticket_is_invalid(cloud: Cloud, path: str) -> None:
    cloud.open()
    ticket = cloud.ticket("d-1")
    assert refused(lambda: cloud.beat("d-1", ticket, id=path)) == "ticket_unknown"
    forged = ticket.model_copy(update={"ticket": ticket.ticket[::-1]})
    assert refused(lambda: cloud.beat("d-1", forged)) == "ticket_unknown"


def test_an_update_that_is_too_large_is_never_uploaded(cloud: Cloud) -> None:
    cloud.open()
    ticket = cloud.ticket("d-1")
    size = len(GLOBAL) + limits.UPDATE_HEADER_BYTES + 1
    assert refused(lambda: cloud.offer("d-1", ticket, b"", size=size)) == "update_too_large"
    assert refused(lambda: cloud.offer("d-1", ticket, b"x", num_examples=51)) == "update_out_of_bounds"


WRONG: dict[str, Callable[[Ticket], bytes]] = {
    "update_truncated": lambda ticket: update_of(ticket)[:-1],
    "update_malformed": lambda ticket: b"\x10" + bytes(64),
    "update_names_differ": lambda ticket: encode([0.0] * 6, specs_of(3, 2, 1)),
    "update_shape_differs": lambda ticket: encode([0.0] * 5, specs_of(2, 3)),
    "update_not_finite": lambda ticket: update_of(ticket, [float("nan"), 0, 0, 0, 0]),
    "update_out_of_bounds": lambda ticket: update_of(ticket, [9.0, 0, 0, 0, 0]),
    "update_norm_exceeded": lambda ticket: update_of(ticket, [3.0, 3.0, 0, 0, 0]),
    "update_for_another_round": lambda ticket: update_of(ticket, round="2"),
    "wrong_num_examples": lambda ticket: update_of(ticket, num_examples="11"),
}


@pytest.mark.parametrize("code", WRONG)
def test_a_wrong_update_uses_its_ticket_and_does_not_count(cloud: Cloud, code: str) -> None:
    cloud.open(goal=1)
    ticket = cloud.ticket("d-1")
    update = WRONG[code](ticket)
    assert refused(lambda: cloud.send("d-1", ticket, update)) == code
    assert refused(lambda: cloud.offer("d-1", ticket, update)) == code
    [row] = cloud.rounds.tickets.tickets("run", 1)
    assert (row.state, row.receipt, cloud.waiting.succeeded) == ("REFUSED", None, [])
    good = cloud.ticket("d-2")
    assert cloud.send("d-2", good, update_of(good)).counted


def test_the_upload_is_for_these_bytes_and_for_as_long_as_the_round_waits(cloud: Cloud) -> None:
    cloud.open()
    ticket = cloud.ticket("d-1")
    cloud.clock[0] += 10
    update = update_of(ticket)
    upload = cloud.offer("d-1", ticket, update).upload
    assert upload.url == f"https://put/{keys.update('run', 1, 'd-1')}?{WAIT - 10:.0f}"
    assert upload.headers == {"size": str(len(update)), "sha256": hashlib.sha256(update).hexdigest()}


def test_the_golden_events_lead_from_a_task_to_an_upload(cloud: Cloud) -> None:
    cloud.open()
    routes: dict[str, Route] = {
        "get_next_task": partial(get_next_task, cloud.rounds),
        "add_heartbeat": partial(add_heartbeat, cloud.rounds),
        "add_update": partial(add_update, cloud.rounds, cloud.devices),
        "list_tasks": partial(list_tasks, cloud.rounds.models),
    }
    for name, route in routes.items():
        event = json.loads((EVENTS / f"{name}.json").read_text())
        answer = serve_route(route)(event, FakeContext())
        assert answer["statusCode"] == 200, (name, answer["body"])
        schema = schema_of(event["routeKey"], 200)
        Draft202012Validator(schema).validate(json.loads(answer["body"]))


# --- features
# ----------------------------------------------------------------------------------------------------------

MASKS = Masks(keeper="A" * 87 + "=", nonce="ab" * 16, fewest=2, weighting="examples")


@pytest.mark.parametrize(
    ("terms", "feature"),
    [
        ({"update_format": "int8"}, "int8"),
        ({"program_features": ("trainer_2",)}, "trainer_2"),
        ({"settings": ClientSettings(optimizer="adam", shared_moments=True)}, "shared_moments"),
        ({"settings": ClientSettings(mirror=True)}, "mirror"),
        ({"settings": ClientSettings(views=True)}, "views"),
        (
            {
                "settings": ClientSettings(
                    steps=1, example_privacy={"clip_norm": 1, "noise_multiplier": 1, "sampling_rate": 0.1}
                )
            },
            "example_privacy",
        ),
    ],
)
def test_a_client_without_a_feature_gets_no_ticket_and_no_seat(cloud: Cloud, terms: dict, feature: str) -> None:
    cloud.open(seats=1, **terms)
    for answer in (cloud.ask("d-1"), cloud.ask("ada"), cloud.ask("d-1", features="masks,privacy")):
        assert (answer.status, answer.headers["X-Waits-For"]) == (204, "upgrade")
    assert cloud.ask("d-2", features=f"later,{feature}").body.requires == (feature,)


def test_a_private_run_gives_a_device_tickets_for_its_most_rounds_only(cloud: Cloud, dynamodb: Any) -> None:
    migrate(dynamodb, name=cloud.rounds.tickets._table)
    answers = []
    for number in (1, 2, 3):
        cloud.open(number=number, privacy=ClientPrivacy(clip_norm=1), device_rounds=2)
        answers += [cloud.ask("d-1").status, cloud.ask("d-1").status]
    assert answers == [200, 200, 200, 200, 204, 204]
    assert cloud.ask("d-2").status == 200
    charged = {row.client: row.private_rounds["run"].count for row in cloud.rounds.tickets.all_checked_in("digits")}
    assert charged == {"d-1": 2, "d-2": 1}
    assert cloud.rounds.tickets.private_rounds.read("digits") == [{"run": 2}]


def test_earlier_programs_keep_their_tickets_but_an_earlier_page_gets_no_masks(cloud: Cloud) -> None:
    cloud.open(masks=MASKS)
    assert "requires" not in cloud.ticket("d-1").model_dump(), "it would refuse an unknown field"
    assert cloud.ticket("ada").masks == MASKS
    page = Request(
        headers={"origin": "https://page"}, query=f"task=digits&examples=1&browser={BROWSER}", claims={"sub": "bo"}
    )
    assert get_next_task(cloud.rounds, page).headers["X-Waits-For"] == "upgrade"


def test_a_client_that_knows_only_the_first_context_of_seeds_gets_a_ticket_for_that(cloud: Cloud) -> None:
    cloud.open(masks=MASKS.model_copy(update={"version": 2}))
    for answer in (cloud.ask("d-1"), cloud.ask("d-1", features="masks,privacy")):
        assert answer.body.masks.model_dump() == MASKS.model_dump()
    assert cloud.ask("d-2", features="masks,masks_2").body.masks.version == 2


def test_an_update_is_checked_in_the_rounds_format(cloud: Cloud) -> None:
    cloud.open(update_format="int8")
    first, second = (cloud.ask(who, features="int8").body for who in ("d-1", "d-2"))
    delta = weights.decode(encode([0.5, -0.25, 0.1, 0, 0.01], SPECS))
    assert cloud.send("d-1", first, bytes(Int8().encode(delta, SPEC, make_assignment(first), 10))).counted
    assert refused(lambda: cloud.send("d-2", second, update_of(second))) == "update_names_differ"


def test_no_user_gets_a_learners_round_by_claiming_its_feature(cloud: Cloud) -> None:
    cloud.open(learner=LearnerSpec(name="trees", sums=1, max_term=1, rounds=1))
    asked = (cloud.ask("ada", features="learner_trees"), cloud.ask("d-1"))
    assert [answer.headers["X-Waits-For"] for answer in asked] == ["learner", "upgrade"]
    assert cloud.ask("d-1", features="learner_trees").body.learner.name == "trees"


def test_a_fleets_round_is_only_for_its_devices_and_for_users_who_could_enrol_one(cloud: Cloud) -> None:
    cloud.open(is_for_fleet=True)

    def ask(**claims: str) -> Response:
        query = f"task=digits&examples=10&browser={BROWSER}"
        return get_next_task(cloud.rounds, Request(query=query, claims={"sub": str(claims), **claims}))

    for outsider in ({}, {"cognito:groups": "[admins reviewers]"}, {"scope": "edgetrain/contribute edgetrain/runs"}):
        answer = ask(**outsider)
        assert (answer.status, answer.headers["X-Waits-For"]) == (204, "enrolment")
    admitted = [cloud.ask("d-1"), ask(**{"cognito:groups": "[operators]"}), ask(scope="edgetrain/fleet")]
    assert [answer.status for answer in admitted] == [200] * 3


def test_only_a_device_that_allows_its_code_gets_a_trainers_round(cloud: Cloud) -> None:
    cloud.open(trainer=(code := "a" * 64))
    asked = (cloud.ask("ada"), cloud.ask("d-1"), cloud.ask("d-1", features="trainer"))
    assert [answer.headers["X-Waits-For"] for answer in asked] == ["trainer", "upgrade", "code"]
    assert cloud.ask("d-1", features=f"trainer,code_{code}").body.trainer == code


def test_a_ticket_has_the_files_that_a_trainer_names(cloud: Cloud) -> None:
    file = StoredFile(key=f"programs/toy/files/{'b' * 64}", sha256="b" * 64, size=7)
    cloud.open(trainer=(code := "a" * 64), files=(file,))
    (named,) = cloud.ask("d-1", features=f"trainer,code_{code}").body.files
    assert (named.sha256, named.size, file.key in named.url) == (file.sha256, 7, True)


@pytest.mark.parametrize(
    ("agent", "software"),
    [
        ("edgetrain/1.2rc1+own.3", "1.2rc1+own.3"),
        ("edgetrain/1.2 proxy/3", "1.2"),
        ("python-urllib3/2.5.0", None),
        ("edgetrain/", None),
        ("edgetrain/1<b>", None),
        ("edgetrain/1\n", None),
        ("edgetrain/" + "1" * (limits.SOFTWARE_CHARACTERS + 1), None),
    ],
)
def test_a_device_gets_work_with_any_user_agent_and_only_a_version_is_stored(
    cloud: Cloud, agent: str, software: str | None
) -> None:
    cloud.open()
    assert cloud.ask("d-1", agent).status == 200
    assert cloud.rounds.tickets.checked_in("digits", "d-1").software == software


def test_another_version_waits_for_the_next_write_of_the_row(cloud: Cloud) -> None:
    stored = partial(cloud.rounds.tickets.checked_in, "digits", "d-1")
    cloud.ask("d-1")
    cloud.ask("d-1", "edgetrain/2")
    assert "software" not in stored().model_dump(), "the row is that of an earlier version"
    cloud.clock[0] += limits.CHECK_IN_KEPT_SECONDS + 1
    cloud.ask("d-1", "edgetrain/2")
    assert stored().software == "2"
