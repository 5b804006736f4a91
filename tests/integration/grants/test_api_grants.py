"""Every permission of the API's functions is necessary: without any single statement, its route fails.

`make test-all` checks a sample (`--grant-seed`), `make test-grants` all statements.
"""

import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final
from unittest.mock import patch

import pytest
import requests

from edgetrain import Deployment, __version__, keys, limits
from edgetrain.aws import row_keys
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.enrolling import enrol_key
from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.device.queue import Sighting
from edgetrain.cloud.publisher import connect_publisher
from edgetrain.cloud.ticks import invoke_tick
from edgetrain.common.p256 import new_key
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import (
    WAKE_PREFIX,
    Availability,
    CheckIn,
    DeclaredTask,
    DeviceReport,
    SiteAnswer,
    SiteDeclaration,
    SiteResult,
    VersionFailure,
)
from edgetrain.contracts.scopes import written
from edgetrain.datasets.synthetic.scenes import draw_scene
from edgetrain.errors import ApiRefused, ApiUnavailable, DeviceRefused, TransientError
from edgetrain.server.api.devices.get_site_work import FRESH_SECONDS
from edgetrain.storage.executions import StepFunctionsExecutions
from localcloud.iam.composed import read_observations
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.cloud.devices import bring_update, enrolled_device, next_ticket, read_files
from tests.helpers.cloud.player import TASK as DIGITS
from tests.helpers.cloud.player import Player
from tests.helpers.cloud.roles import KNOWN, Roles, Statement, chosen, is_by_a_service, needed, short
from tests.helpers.cloud.session import DeployedApi, folder_of, say, throttled_function
from tests.helpers.fakes.contributions import offer_of, update_of
from tests.helpers.fakes.counts import build_counts, build_part
from tests.helpers.fakes.schedules import store_schedule
from tests.helpers.reports.trainings import stored_training

SAMPLE: Final = 6
#: After this time, a function that could not even store its failure counts as refused.
FILE_SECONDS: Final = 90
TASK: Final = "objects"
BOX: Final = (3, 0.125, 0.25, 0.5, 0.75)
#: A failing authorizer is detected by the route that calls it; this is the first one for a device.
TOLD_BY: Final = {"AuthoriseDevice": "Devices"}


class Refused(Exception):
    """A route did not succeed; the text is its function's name."""


@dataclass
class Callers:
    """All clients of the API: a user with an image, a reviewer, an operator, a device, a site,
    and a browser that trains.
    """

    api: DeployedApi
    folder: Path
    contributor: dict[str, str]
    reviewer: dict[str, str]
    operator: dict[str, str]
    administrator: dict[str, str]

    def first_refused(self, number: int) -> str | None:
        """Call each route, and return the function of the first one that fails, or None.

        `number` generates new images.
        """
        self._forget_browsers()
        try:
            self._ask_as_people(number)
            self._ask_about_models()
            with stored_training(self.api.cloud.federation.runs, has_outcome=False):
                self._ask("Control", "GET", "/trainings", headers=self.operator)
                self._ask_for_state()
            self._ask_in_a_round(self._ask_as_device(number), number)
            self._ask_as_site(number)
            self._watch_the_fleet()
            self._ask_about_the_fleet(number)
            self._ask_about_schedules()
        except Refused as refused:
            self._stop_runs()
            return str(refused)
        return None

    def _forget_browsers(self) -> None:
        """Let the contributor add another browser: a person may add only a few in a day."""
        dynamodb = self.api.cloud.connection.client("dynamodb")
        table = self.api.outputs.ledger_table
        pages = dynamodb.get_paginator("scan").paginate(
            TableName=table,
            ProjectionExpression="PK, SK",
            FilterExpression="begins_with(PK, :person)",
            ExpressionAttributeValues={":person": {"S": row_keys.dynamo_person("")}},
        )
        for key in pages.search("Items"):
            dynamodb.delete_item(TableName=table, Key=key)

    def _stop_runs(self) -> None:
        """Stop a run that a refusal has left open, or devices of later tests would get its tickets."""
        operator = Deployment(lambda: self.api.cloud.connection, SILENT)
        for run in operator.runs():
            if run.run_id.startswith("granted-") and run.status == "RUNNING":
                operator.run(run.run_id).stop()

    def _ask_as_people(self, number: int) -> None:
        headers = {**self.api.authorization, "Content-Type": "image/jpeg"}
        seen = self._ask("Predictions", "POST", "/detections", data=make_image(number), headers=headers)
        correction = {"picture": seen.headers.get("X-Picture-Id"), "task": TASK, "version": "1", "objects": [BOX]}
        kept = self._ask("Feedback", "POST", "/feedback", json=correction, headers=self.contributor).json()
        path = f"/feedback/{TASK}/{kept['id']}"
        self._ask("Feedback", "GET", f"/feedback/{TASK}", headers=self.reviewer)
        shown = self._ask("Feedback", "GET", path, headers=self.reviewer).json()
        self._fetch("Feedback", shown["url"])
        self._ask("Feedback", "POST", f"{path}/review", json={"decision": "reject"}, headers=self.reviewer)
        self._ask("Viewing", "GET", f"/labels/{TASK}")
        as_admin = {**self.reviewer, "Content-Type": "image/jpeg"}
        self._ask("Predictions", "POST", f"/predictions?task={TASK}", data=make_image(number), headers=as_admin)
        self._ask("Predictions", "GET", f"/predictions/{TASK}", headers=self.reviewer)
        self._ask_about_a_file(number)
        self._ask("Viewing", "GET", f"/models/{TASK}/latest")
        self._ask("Viewing", "GET", f"/models/{TASK}/versions")
        for file in self._ask("Viewing", "GET", f"/models/{TASK}/1/download").json()["files"]:
            self._fetch("Viewing", file["url"])

    def _ask_about_a_file(self, number: int) -> None:
        image = make_image(number)
        path = f"/prediction-files/{uuid.uuid4()}"
        how = {"headers": {**self.reviewer, "Content-Type": "application/octet-stream"}}
        if self.api.request("GET", path, **how).status_code != 404:
            raise Refused("PredictionFiles")
        self._ask("PredictionFiles", "POST", f"{path}?task={TASK}&name=a.jpg&size={len(image)}", data=image, **how)
        deadline = time.monotonic() + FILE_SECONDS
        while (status := self.api.request("GET", path, **how).status_code) == 202 and time.monotonic() < deadline:
            time.sleep(0.2)
        if status != 200:
            raise Refused("PredictionFiles")
        self._ask("PredictionFiles", "POST", f"{path}/delete", **how)

    def _ask_about_models(self) -> None:
        """An operator rolls out a version that is not signed yet, and starts a promotion,
        which is stopped before it changes anything.
        """
        cloud = self.api.cloud
        signature = keys.model_file(TASK, 1, keys.SIGNATURE_FILE)
        cloud.connection.client("s3").delete_object(Bucket=self.api.outputs.models_bucket, Key=signature)
        self._add_member()
        self._ask("RollOutModel", "POST", f"/models/{TASK}/rollout", json={"version": 1}, headers=self.operator)
        outdated = {"json": {"sequence": 999_999}, "headers": self.operator}
        if self.api.request("POST", f"/models/{TASK}/rollback", **outdated).status_code != 409:
            raise Refused("RollOutModel")
        self._ask("Viewing", "GET", "/models", headers=self.operator)
        states = cloud.connection.client("stepfunctions")
        path = f"/models/{TASK}/promotions"
        with throttled_function(self.api, "ServeVersion"):
            name = self._ask("Control", "POST", path, json={"version": 1}, headers=self.operator).json()["id"]
            self._ask_for_state()
            machines = (one["stateMachineArn"] for one in states.list_state_machines()["stateMachines"])
            executions = StepFunctionsExecutions(states, next(arn for arn in machines if "Promotion" in arn))
            executions.stop(executions.named(name).arn, "the test is over")
        self._ask("Control", "GET", f"{path}/{name}", headers=self.operator)

    def _add_member(self, task: str = TASK) -> None:
        """Give a task a check-in, whose device a roll-out or a plan has to look up."""
        row = CheckIn(client="gone", kind="device", availability=Availability(examples=1), seen_at=time.time())
        self.api.cloud.federation.tickets.check_in(task, row.client, lambda _: row)

    def _watch_the_fleet(self) -> None:
        """The tick judges the two days that the device has reported."""
        data = self.api.cloud.federation.data
        data.put(image := keys.incoming_image("expired", "jpg"), b"image")
        data.client.delete_object(Bucket=data.bucket, Key=image)
        self.api.cloud.federation.runs.put_once(keys.prediction_file("gone", "left") + "begun", b"")
        try:
            invoke_tick(self.api.cloud.connection, "WatchFleet", {"delete_images": "now", "delete_files": "now"})
        except TransientError as error:
            raise Refused("WatchFleet") from error
        assert [one for one in data.versions(image) if one.size] == []
        with store_schedule(self.api.cloud.federation.devices.schedules, "granted"):
            self._ask("Monitoring", "GET", "/monitoring", headers=self.operator)
        chart = self._ask("Monitoring", "GET", f"/models/{TASK}/1/monitoring", headers=self.operator).json()
        assert [one["drift"]["state"] for one in chart["drift"] if one["place"] == "devices"][-1] == "steady"

    def _ask_about_the_fleet(self, number: int) -> None:
        name = f"granted-{number}"
        how = {"headers": self.operator}
        (device,) = self._ask("Monitoring", "GET", f"/devices?prefix={name}&limit=1", **how).json()["devices"]
        assert (device["name"], device["software"], len(device["training"])) == (name, __version__, 1)
        if self.api.request("POST", "/devices", json={"name": name}, **how).status_code != 409:
            raise Refused("Fleet")
        self._ask("Fleet", "POST", "/sites", json={"name": name, "tasks": [DIGITS], "account": None}, **how)
        self._ask("Fleet", "POST", f"/devices/{device['device']}/resume", **how)
        for renamed in (f"{name}-renamed", name):
            self._ask("Fleet", "POST", f"/devices/{device['device']}/rename", json={"name": renamed}, **how)
        code = self._ask("Fleet", "POST", "/devices", json={"name": f"{name}-fleet", "count": 1}, **how).json()
        with refusal_of("Public"):
            enrol_key(UrllibHttp(), code["api"], code["code"], new_key())
        for change in ("suspend", "revoke"):
            path = f"/fleets/{name}-fleet/{change}"
            confirmation = {"confirm": f"{name}-fleet"}
            changed = self._ask("Fleet", "POST", path, json=confirmation if change == "revoke" else None, **how)
            assert changed.json()["devices"] == 1
        for query in (f"fleet={name}-fleet", f"task={TASK}", f"id={device['device']}"):
            self._ask("Monitoring", "GET", f"/devices?{query}", **how)
        self._ask("Fleet", "POST", f"/devices/{device['device']}/revoke", json={"confirm": name}, **how)
        (change,) = self._ask("Monitoring", "GET", "/changes?limit=1", **how).json()["changes"]
        assert (change["action"], change["details"]["name"], change["result"]) == ("RevokeDevice", name, "done")

    def _ask_about_schedules(self) -> None:
        store = self.api.cloud.federation.devices.schedules
        path = f"/schedules/{DIGITS}"
        weekly = {"every": "7d", "monthly_dollars": 1, "input": {"cohort": {"lambda": 1, "device": 2}}}
        stages = {"stages": {"percents": [100], "wait_seconds": 60}}
        try:
            self._ask("Control", "POST", path, json=weekly, headers=self.operator)
            self._ask("RollOutModel", "POST", f"{path}/stages", json=stages, headers=self.operator)
            for change in ("pause", "resume"):
                self._ask("Control", "POST", f"{path}/{change}", json={}, headers=self.operator)
        finally:
            for schedule in store.schedules(DIGITS):
                store.delete(schedule)

    def _ask_as_device(self, number: int) -> DeviceApi:
        standing = connect_publisher(self.api.cloud.connection)[1].rollout(TASK)
        assert standing is not None
        with refusal_of("Public"):
            device = enrolled_device(self.api.cloud, f"granted-{number}", self.folder / str(number))
        with refusal_of("Devices"):
            model = device.model(TASK, "", limits.DEVICE_POLL_SECONDS).model
            assert model is not None
            for url in model.files.values():
                self._fetch("Devices", url)
        failure = VersionFailure(version=1, sequence=standing.ordered.sequence, reason="by a test")
        for result in (None, failure):
            counts = dict.fromkeys(("pictures", "errors", "queued", "dropped"), 0)
            with refusal_of("Devices"):
                device.report(
                    DeviceReport(
                        task=TASK,
                        version=1,
                        failure=result,
                        software="test",
                        counts=build_part(build_counts()),
                        **counts,
                    )
                )
        sighting = Sighting(id="one", task=TASK, version=1, objects=(BOX,), seen_at="2026-01-01T00:00:00+00:00")
        for _ in range(2):  # a device repeats the request if the response was lost
            with refusal_of("Devices"):
                device.feedback(sighting, make_image(-number - 1))
        return device

    def _ask_in_a_round(self, device: DeviceApi, number: int) -> None:
        """An administrator starts, follows and stops a run.

        Meanwhile, a browser joins, and a device sends an update.
        """
        run_id = f"granted-{number}"
        given = {"task": DIGITS, "run_id": run_id, "rounds": 1, "cohort": {"lambda": 1, "device": 2}}
        planned = self._ask("Control", "POST", "/plans", json=given, headers=self.operator).json()
        assert planned["refusal"] is None
        if planned["estimate"]["concurrency_quota"] is None:
            raise Refused("Control")
        self._add_member(DIGITS)
        self._ask("Control", "GET", "/plans/options", headers=self.operator)
        self._ask("Control", "POST", "/runs", json=given, headers=self.reviewer)
        # For an administrator, the function looks up whether the live version is closed. This task has none.
        from_live = {"task": DIGITS, "run_id": f"from-live-{number}", "base_version": "live"}
        self._ask("Control", "POST", "/runs", json=from_live, headers=self.administrator)
        self._ask("Rounds", "GET", "/tasks", headers=self.contributor)
        browser = f"/tasks/next?task={DIGITS}&browser={number:016d}&examples=10&features=task_format_2"
        self._ask("Rounds", "GET", browser, headers=self.contributor)
        with refusal_of("Rounds"):
            ticket = next_ticket(device, DIGITS)
            spec = read_files(device, ticket)
        self._ask("Control", "POST", "/runs", json=given, headers=self.reviewer)
        self._ask("Viewing", "GET", "/runs?view=overview", headers=self.reviewer)
        live = self._ask("Viewing", "GET", f"/runs/{run_id}", headers=self.reviewer).json()["live"]
        assert live["waiting"]["places"] == 2
        self._ask_for_state()
        # The function has to read the ticket to know that it is the device's.
        outcome = f"/rounds/{ticket.round_id}/outcome?ticket={ticket.ticket}"
        if self.api.request("GET", outcome, headers=self.contributor).status_code != 403:
            raise Refused("Rounds")
        self._ask("Viewing", "GET", f"/runs/{run_id}/details", headers=self.operator)
        report = self._ask("Control", "POST", f"/runs/{run_id}/report", headers=self.operator).json()
        self._fetch("Control", report["url"])
        with refusal_of("Rounds"):
            device.heartbeat(ticket)
        with refusal_of("Rounds"):
            bring_update(device, ticket, spec)
        own = self._ask("Rounds", "GET", browser, headers=self.contributor).json()
        outcome = f"/rounds/{ticket.round_id}/outcome?ticket={own['ticket']}"
        assert self._ask("Rounds", "GET", outcome, headers=self.contributor).json()["state"] == "open"
        self._ask("Control", "POST", f"/runs/{run_id}/stop", headers=self.reviewer)

    def _ask_as_site(self, number: int) -> None:
        """A site on a server joins, uploads an update by its URL as if it were large, and leaves.

        Another one never answers.
        """
        name = f"granted-site-{number}"
        key = new_key()
        http = UrllibHttp()
        operator = Deployment(lambda: self.api.cloud.connection, SILENT)
        invitation = operator.sites.invite(name, task=DIGITS, server=True)
        with refusal_of("Public"):
            site = DeviceApi(enrol_key(http, invitation.api, invitation.code, key), key, http)
        with refusal_of("Sites"):
            site.site_declare(SiteDeclaration(tasks={DIGITS: DeclaredTask()}))
            code = operator.sites.invite(silent_name := f"{name}-silent", task=DIGITS, server=True).code
            silent = DeviceApi(enrol_key(http, invitation.api, code, other_key := new_key()), other_key, http)
        operator.sites.suspend(name)
        state = self._ask("Monitoring", "GET", f"/sites?prefix={name}", headers=self.operator).json()["sites"][0][
            "state"
        ]
        assert state == "suspended"
        operator.sites.restore(name)
        run = operator.federate(DIGITS, run_id=name, rounds=1, sites=[name, silent_name])
        try:
            with refusal_of("Sites"):
                invited = invitation.tasks[DIGITS]
                assert site.describe_program(DIGITS, invited.program) == invited.spec
                assert site.describe_program("unbuilt", invited.program) is None
                eventually(lambda: site.site_work(name), "the run has work for the site", pause=LONG_PAUSE)
                time.sleep(FRESH_SECONDS)
                work = site.site_work(name)
                spec = read_files(site, work.training)
            self._ask_for_state()
            update = update_of(work.training, spec.weights)
            answer = SiteAnswer(
                run_id=name, ticket=work.ticket, result=SiteResult(), offer=offer_of(work.training, update)
            )
            operator.sites.suspend(silent_name)
            with refusal_of("Sites"), patch.object(limits, "INLINE_UPDATE_BYTES", 0):
                site.site_answer(answer, update)
        finally:
            self.api.cloud.federation.executions.stop(run.execution_arn, "the test is over")
        # The stopped run has published no model. A missing grant gives another error.
        with refusal_of("Sites"), pytest.raises(ApiRefused, match="has published no model"):
            site.fetch_shared_model(name)
        # Both end the wait once more, because the silent site has not answered its work.
        self._ask("Fleet", "POST", f"/sites/{silent_name}/suspend", headers=self.operator)
        with refusal_of("Sites"):
            silent.site_leave()
            site.site_leave()

    def _ask(self, function: str, method: str, path: str, **how: Any) -> requests.Response:
        if method == "POST" and "headers" in how:
            how["headers"] = how["headers"] | {"Idempotency-Key": str(uuid.uuid4())}  # as the console sends
        reply = self.api.request(method, path, **how)
        if not reply.ok:
            raise Refused(function)
        return reply

    def _ask_for_state(self) -> None:
        """The route turns a refusal into a gap."""
        if self._ask("Viewing", "GET", "/state", headers=self.reviewer).json()["gaps"]:
            raise Refused("Viewing")

    def _fetch(self, function: str, url: str) -> None:
        if not requests.get(url, timeout=60).ok:
            raise Refused(function)


@contextmanager
def refusal_of(function: str) -> Iterator[None]:
    try:
        yield
    except (ApiRefused, ApiUnavailable, DeviceRefused) as error:
        raise Refused(function) from error


def make_image(number: int) -> bytes:
    return draw_scene(abs(number), int(number < 0), 0, held_out=False)[0]


def function_of(statement: Statement) -> str:
    return short(statement.role).removesuffix("FunctionRole")


def asked_anew(callers: Callers, function: str, number: int) -> str | None:
    """Call `first_refused` after restarting a function, so that it has no cached data."""
    real = (folder_of(function) / "handler.py").read_text()
    callers.api.cloud.put_code(function, {"handler.py": real, "mark.txt": str(number)})
    return callers.first_refused(number)


@pytest.fixture(scope="module")
def callers(api: DeployedApi, tmp_path_factory: pytest.TempPathFactory) -> Callers:
    def token(*scopes: str) -> dict[str, str]:
        return {"Authorization": f"Bearer {api.token_of(api.new_client(*map(written, scopes)))}"}

    Player.with_program(api.cloud).data(clients=2, seed=1)
    return Callers(
        api,
        tmp_path_factory.mktemp("devices"),
        token("contribute"),
        token("admin"),
        token("runs", "release", "fleet"),
        token("runs"),
    )


@pytest.fixture(scope="module")
def needed_ones(callers: Callers) -> list[Statement]:
    """Return the statements that the API's functions needed."""
    assert callers.first_refused(0) is None
    statements = needed(
        Roles(callers.api.cloud.connection).statements(), read_observations(callers.api.cloud.decisions)
    )
    return [statement for statement in statements if of_the_api(statement)]


def of_the_api(statement: Statement) -> bool:
    """Return whether the API's own code needs the statement in normal operation."""
    asked_for = not is_by_a_service(statement) and not set(statement.actions) <= KNOWN
    # The state machine `Promotion` has the steps of a central training's promotion (tests/integration/serving).
    of_a_route = short(statement.role) not in ("ServeVersionFunctionRole", "PromotionRole")
    # It serves no route (tests/integration/federation/test_scheduled_runs.py).
    of_a_route &= short(statement.role) != "RunSchedulesFunctionRole"
    # The site here is a server. One in an account gets a trial wake-up when it joins (tests/integration/sites).
    is_used = asked_for and WAKE_PREFIX not in statement.text
    # Updates in parts and rounds that are full are in tests/integration/devices/test_bad_links.py,
    # and in sites/test_large_model.py.
    is_used &= keys.UPLOADS_PREFIX not in statement.text or "updates/" in statement.text
    is_used &= not (
        statement.actions == ("dynamodb:Query",) and "Rounds" in statement.role and "TICKETS" in statement.text
    )
    # Only a fleet that is large enough to sleep reads appointments (tests/unit/server/api/test_pace.py).
    is_used &= not (statement.actions == ("dynamodb:Query",) and row_keys.DYNAMO_APPOINTMENTS in statement.text)
    # A function asks for the migration's progress only when it starts (tests/unit/migrations/test_deployment.py).
    is_used &= row_keys.DYNAMO_MIGRATION not in statement.text
    # Only a large fleet has a stored summary (tests/unit/server/state/test_fleet_load.py).
    is_used &= row_keys.DYNAMO_FLEET_SUMMARIES not in statement.text
    # Only a schedule with ended attempts has any to show (tests/unit/server/operations/test_schedule_history.py).
    is_used &= not (function_of(statement) == "Control" and row_keys.dynamo_attempts("*") in statement.text)
    # Only a rollback that pauses a schedule asks for attention (tests/e2e/test_task_life.py).
    is_used &= not (function_of(statement) == "RollOutModel" and row_keys.DYNAMO_ATTENTION in statement.text)
    # Only a device with counted updates has runs to name (tests/e2e/test_task_life.py).
    is_used &= not (function_of(statement) == "Monitoring" and row_keys.DYNAMO_RUN_INDEX in statement.text)
    # Only stages on devices that have reported look for shared counts.
    is_used &= not (function_of(statement) == "RollOutModel" and row_keys.DYNAMO_SOURCES in statement.text)
    # Only two finished evaluations give a comparison to store (tests/e2e/test_fleet_loop.py).
    is_used &= not ("Control" in statement.role and statement.actions == ("s3:PutObject",))
    # Only the description of a federated version reads its run (tests/integration/serving/test_main_path.py).
    is_used &= not (function_of(statement) == "Predictions" and "run.json" in statement.text)
    # Only a file that its sender deletes during the work has a missing object (tests/e2e/test_predict_files.py).
    is_used &= not (
        function_of(statement) == "PredictionFiles"
        and keys.PREDICTIONS_PREFIX in statement.text
        and statement.actions == ("s3:ListBucket",)
    )
    # A device's image is read only if a request has stored it, and has failed before storing its row.
    is_used &= not (
        "Devices" in statement.role and "feedback/" in statement.text and statement.actions == ("s3:GetObject",)
    )
    return statement.role.startswith("EdgetrainEdge") and of_a_route and is_used


def test_what_no_request_needs_is_known(callers: Callers, needed_ones: list[Statement]) -> None:
    statements = Roles(callers.api.cloud.connection).statements()
    assert [statement.label for statement in statements if of_the_api(statement) and statement not in needed_ones] == []


def test_each_route_needs_its_grants(
    callers: Callers, needed_ones: list[Statement], pytestconfig: pytest.Config
) -> None:
    taken = chosen(needed_ones, SAMPLE, pytestconfig)
    roles = Roles(callers.api.cloud.connection)
    in_vain = []
    for number, statement in enumerate(taken, 1):
        function = function_of(statement)
        with roles.without(statement):
            refused = asked_anew(callers, function, number)
        say(f"{number} of {len(taken)}: without {statement.label}: {refused}")
        if refused != TOLD_BY.get(function, function):
            in_vain.append((statement.label, refused))
    assert in_vain == []
    assert callers.first_refused(len(taken) + 1) is None
