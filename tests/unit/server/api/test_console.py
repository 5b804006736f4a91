"""Who may use the routes for administrators and operators, and their golden events."""

import json

import pytest
from jsonschema import Draft202012Validator
from pydantic.alias_generators import to_snake

from edgetrain.server.api.http import Request
from edgetrain.server.api.routes import ROUTES
from edgetrain.storage.executions import Execution
from tests.helpers.api.console import NAMES, OPERATOR, Console
from tests.helpers.api.contributing import EVENTS
from tests.helpers.api.openapi import schema_of
from tests.helpers.rounds.federation import RUN

WEB = "edgetrain/detect edgetrain/contribute"
#: A caller's claims, and the scopes whose routes it may use.
CALLERS = {
    "a person": ({"scope": WEB}, set()),
    "a reviewer": ({"scope": WEB, "cognito:groups": "[reviewers]"}, set()),
    "an administrator": ({"scope": WEB, "cognito:groups": "[reviewers admins]"}, {"runs"}),
    "an operator": ({"scope": WEB, "cognito:groups": "[operators]"}, {"runs", "release", "fleet"}),
    **{
        f"scope {scope}": ({"scope": f"edgetrain/{scope}"}, {scope}) for scope in ("review", "runs", "release", "fleet")
    },
    "scope admin": ({"scope": "edgetrain/admin"}, {"runs", "release", "fleet"}),
}
FOR_ALL = {"GetRunDetails", "ListModels", "GetState"}
#: A schedule both starts runs and releases versions.
OF_SCHEDULES = {"SetSchedule", "SetScheduleStages", "PauseSchedule", "ResumeSchedule"}


def event_of(name: str) -> dict:
    return json.loads((EVENTS / f"{to_snake(name)}.json").read_text())


@pytest.mark.parametrize("name", NAMES)
def test_a_golden_event_is_answered_as_described(name: str) -> None:
    answer = Console().for_golden_events().play(event_of(name))
    assert (answer.status, answer.headers["Cache-Control"]) == (200, "no-store"), answer.body
    Draft202012Validator(schema_of(ROUTES[name].key, 200)).validate(answer.json)


@pytest.mark.parametrize("caller", CALLERS)
def test_a_route_needs_its_own_scope_or_group(caller: str) -> None:
    console = Console().for_golden_events()
    claims, scopes = CALLERS[caller]
    for name in sorted(set(NAMES) - FOR_ALL):
        event = event_of(name)
        _, own, _ = ROUTES[name].scopes
        event["requestContext"]["authorizer"]["jwt"]["claims"] = claims
        before = str(console.cloud.table.rows), len(console.executions.known)
        answer = console.play(event)
        lacking = [one for one in (("release", "runs") if name in OF_SCHEDULES else (own,)) if one not in scopes]
        if not lacking:
            assert answer.status != 403, name
        else:
            code = "not_an_admin" if lacking[0] == "runs" else "not_an_operator"
            assert (answer.status, answer.error) == (403, code), name
            assert (str(console.cloud.table.rows), len(console.executions.known)) == before


def test_a_report_right_after_a_stop_says_that_the_run_was_stopped() -> None:
    console = Console().for_golden_events()
    arn = console.stores.state_table.run(RUN).execution_arn
    route = console.named()["WriteRunReport"]
    console.executions.known[arn] = Execution(arn, "RUNNING")

    def report() -> str:
        before = set(console.stores.runs.keys(""))
        route(Request(path={"run": RUN}, claims=OPERATOR))
        (key,) = set(console.stores.runs.keys("")) - before
        return console.stores.runs.get(key).decode()

    assert ">running<" in report()
    console.executions.stop(arn, "stopped")
    assert ">aborted<" in report()
