"""No role or scope causes a promotion, a roll-out or a download by another route or option than the direct one."""

import json
from dataclasses import dataclass
from functools import partial
from itertools import combinations
from types import SimpleNamespace

import pytest

from edgetrain import keys
from edgetrain.contracts import RunInput
from edgetrain.contracts.scopes import SCOPES, written
from edgetrain.contracts.versions import VersionAccess
from edgetrain.server.api.models.download_model import download_model
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.runs.launch_run import launch_run
from tests.helpers.api.console import Console
from tests.helpers.api.gateway import Answer, event_of
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext
from tests.helpers.fakes.schedules import SERVED_SPEC
from tests.helpers.rounds.federation import put_program

#: What the manual gives each group of people, in the terms of scopes.
GROUPS = {"": set(), "reviewers": {"review"}, "admins": {"runs"}, "operators": {"runs", "release", "fleet"}}
OF_PEOPLE = {"detect", "contribute"}
NARROW = sorted(SCOPES.keys() - {"admin"})
SCRIPTS = [{"admin"}, set(NARROW) - {"release"}, *(set(some) for size in (1, 2) for some in combinations(NARROW, size))]


@dataclass(frozen=True)
class Caller:
    name: str
    scopes: set[str]
    rights: set[str]
    group: str = ""

    @property
    def claims(self):
        return {"scope": " ".join(map(written, self.scopes)), "cognito:groups": f"[{self.group}]", "sub": "someone"}


CALLERS = [
    *(Caller(group or "person", OF_PEOPLE, OF_PEOPLE | rights, group) for group, rights in GROUPS.items()),
    *(Caller("+".join(sorted(scopes)), scopes, set(SCOPES) if "admin" in scopes else scopes) for scopes in SCRIPTS),
]
ADMINISTRATOR = CALLERS[2]
OPERATOR = CALLERS[3]


class World(Console):
    """The task `toy` has the closed version 1, and the stopped run `halted`, which would promote."""

    def __init__(self, *, is_live=False):
        super().__init__()
        self.for_golden_events()
        self.cloud.versions.publish("toy", 1, {keys.WEIGHTS_FILE: b"weights"}, {"sites": "north"})
        if is_live:
            self.cloud.versions.promote("toy", 1)
        halted = self.executions.start("halted", json.dumps({"task": "toy", "promote": True}))
        self.executions.stop(halted, "by an operator")

    def named(self):
        stores = self.stores
        access = SimpleNamespace(**vars(stores) | {"executions": self.executions, "devices": self.cloud.devices})
        download = partial(download_model, self.catalogue, stores.models, stores.runs.get, self.cloud.clock)
        return super().named() | {"LaunchRun": partial(launch_run, access), "DownloadModel": download}

    def call(self, caller, method, path, body=None):
        """Send a request through API Gateway, which admits only tokens with one of the route's scopes."""
        sent = b"" if body is None else json.dumps(body).encode()
        event = event_of(method, path, {"content-type": "application/json"}, sent, caller.claims)
        name = next(name for name, route in ROUTES.items() if route.key == event["routeKey"])
        if caller.scopes.isdisjoint(ROUTES[name].scopes):
            return Answer(403, {}, "")
        answer = serve_route(self.named()[name])(event, FakeContext())
        return Answer(answer["statusCode"], answer["headers"], answer.get("body", ""))


def run(**fields):
    return "POST", "/runs", {"task": "toy", **fields}


STAGES = {"percents": [10, 100], "wait_seconds": 3600}
RELEASE = {"release"}
BOTH = {"runs", "release"}
#: A request, and the rights that it needs.
CAUSES = {
    "a promotion": (("POST", "/models/objects/promotions", {"version": 2}), RELEASE),
    "a forced promotion": (("POST", "/models/objects/promotions", {"version": 2, "force": True}), RELEASE),
    "a roll-out": (("POST", "/models/objects/rollout", {"version": 1}), RELEASE),
    "a roll-out in stages": (("POST", "/models/objects/rollout", {"version": 1, "stages": STAGES}), RELEASE),
    "a rollback": (("POST", "/models/objects/rollback", {"sequence": 2}), RELEASE),
    "a closed version's files": (("GET", "/models/toy/1/download"), RELEASE),
    "one file of a closed version": (("GET", f"/models/toy/1/download?file={keys.WEIGHTS_FILE}"), RELEASE),
    "a schedule": (("POST", "/schedules/toy", {"every": "7d", "monthly_dollars": 5}), BOTH),
    "a schedule's stages": (("POST", "/schedules/toy/stages", {"stages": STAGES}), BOTH),
    "the end of a schedule's pause": (("POST", "/schedules/toy/resume", {"name": "retrain"}), BOTH),
    "a run that promotes": (run(promote=True), BOTH),
    "a named run that promotes": (run(promote=True, run_id="new"), BOTH),
    "resuming a run that promotes": (("POST", "/runs", {"run_id": "halted"}), BOTH),
    "resuming it by its input": (run(promote=True, run_id="halted"), BOTH),
    "a closed version for browsers": (run(base_version=1, cohort={"device": 1}), BOTH),
    "the live closed version for browsers": (run(base_version="live", cohort={"lambda": 1, "device": 1}), BOTH),
    "a closed version for the task's default clients": (run(base_version=1), BOTH),
    "a run that releases nothing": (run(), {"runs"}),
    "a closed version for functions": (run(base_version=1, cohort={"lambda": 2}), {"runs"}),
}
#: Runs that send a closed version only to enrolled clients.
FOR_ENROLLED = [
    run(base_version=1, sites=["north"]),
    run(base_version=1, sites=["north"], rounds=0),
    run(base_version=1, cohort={"device": 1}, rounds=0),
]


def list_admitted(request):
    """Return the names of the callers whose request succeeds, and check that the others' requests change nothing."""
    admitted = []
    is_live = "live" in str(request)
    world = World(is_live=is_live)
    for caller in CALLERS:
        before = set(world.executions.known), set(world.stores.models.keys(""))
        answer = world.call(caller, *request)
        if answer.status == 200:
            admitted.append(caller.name)
            world = World(is_live=is_live)
        else:
            assert answer.status == 403, (caller.name, answer.body)
            assert (set(world.executions.known), set(world.stores.models.keys(""))) == before
    return admitted


@pytest.mark.parametrize("cause", CAUSES)
def test_only_those_with_the_direct_right_cause_it(cause):
    request, needed = CAUSES[cause]
    assert list_admitted(request) == [caller.name for caller in CALLERS if needed <= caller.rights]


@pytest.mark.parametrize("sent", FOR_ENROLLED)
def test_a_script_that_enrols_clients_cannot_send_them_a_closed_version(sent):
    starters = [caller for caller in CALLERS if "runs" in caller.rights]
    allowed = [caller.name for caller in starters if "release" in caller.rights or "fleet" not in caller.rights]
    assert list_admitted(sent) == allowed


def test_an_opened_version_is_anybodys_base():
    world = World()
    request = run(base_version=1, cohort={"device": 1})
    assert world.call(ADMINISTRATOR, *request).error == "version_closed"
    opened = VersionAccess(is_open=True, decided_at="2026-01-01")
    world.stores.models.put(keys.model_file("toy", 1, keys.ACCESS_FILE), opened.model_dump_json().encode())
    assert world.call(ADMINISTRATOR, *request).status == 200


def test_a_plan_shows_the_refusal_that_its_caller_would_get():
    world = World()
    put_program(world.stores, "p2", made=SERVED_SPEC)
    given = {"task": "toy", "promote": True}
    refusal = world.call(ADMINISTRATOR, "POST", "/plans", given).json["refusal"]
    assert refusal == world.call(ADMINISTRATOR, "POST", "/runs", given).json["error"]["message"]
    assert world.call(OPERATOR, "POST", "/plans", given).json["refusal"] is None


def test_every_route_that_could_release_a_version_is_tried():
    """Those are the routes that start an execution, or change a task's models or schedules."""
    tried = {event_of(method, path, {}, b"")["routeKey"] for (method, path, *_), _ in CAUSES.values()}
    starting = {route.key for route in ROUTES.values() if "StartExecution" in route.needs.executions}
    changing = {key for route in ROUTES.values() if (key := route.key).startswith(("POST /models", "POST /schedules"))}
    assert {key for key in starting | changing if key.startswith("POST")} - tried == {
        "POST /models/{task}/comparisons",  # it only names the evaluations, which the caller has to start
        "POST /schedules/{task}/pause",
    }


def test_every_option_of_a_run_is_known_to_release_a_version_or_not():
    """A new option needs a row in `CAUSES` if it promotes, rolls out, or chooses who gets which version."""
    tried = {name for (_, path, *body), _ in CAUSES.values() if path == "/runs" for name in body[0]}
    tried |= {name for _, _, body in FOR_ENROLLED for name in body}
    assert RunInput.model_fields.keys() - tried == {
        # They act only together with `promote`, or publish a version, which inherits its parent's access.
        *("accept_interface_change", "publish", "thresholds", "keep", "patience"),
        # Only enough noise opens a version (test_downloads.py), and `force` can only take its epsilon away.
        *("privacy", "example_privacy", "force"),
        # They choose among the clients that `cohort` admits, or among imported ones.
        *("clients_per_round", "cohorts", "min_devices", "device_goal", "over_select", "same_devices_as"),
        *("min_clients", "evaluation_clients", "device_metrics", "device_wait_seconds", "round_timeout_seconds"),
        # They choose among test examples.
        *("compared_with", "by"),
        # They say how to train.
        *("strategy", "client", "local_layers", "personal", "norm_statistics", "secure_aggregation", "update_format"),
        *("target", "budget_dollars", "seed", "initial_seed", "max_concurrency", "updates_per_tile", "max_abs_delta"),
        *("max_examples", "max_update_norm", "max_device_examples", "rounds_per_execution"),
    }
