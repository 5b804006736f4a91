"""An operator and its sites in this process: the real steps, routes, couriers and workers,
with a network that is a function call.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import boto3
import numpy as np
from botocore.exceptions import ClientError
from sklearn.metrics import accuracy_score, log_loss

from edgetrain import keys
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.site.courier import Courier
from edgetrain.clients.site.places import in_folders
from edgetrain.clients.site.policy_file import policy_of
from edgetrain.clients.site.worker import Worker
from edgetrain.common.http import Reply
from edgetrain.contracts import (
    AuditRecord,
    InviteDevicesRequest,
    InvitedSite,
    RoundRequest,
    RunPosition,
    SiteOutcome,
    SitePolicy,
    SiteStep,
    WakeMessage,
    program_hash,
)
from edgetrain.contracts.sites.answers import Obstacle
from edgetrain.deployment.handlers.route_entry import serve_authoriser
from edgetrain.errors import ApiUnavailable
from edgetrain.server.api.devices.add_site_answer import add_site_answer
from edgetrain.server.api.devices.authorise_device import authorise_device
from edgetrain.server.api.devices.declare_site import declare_site
from edgetrain.server.api.devices.enrol_device import enrol_device
from edgetrain.server.api.devices.get_site_model import get_site_model
from edgetrain.server.api.devices.get_site_work import get_site_program, get_site_work
from edgetrain.server.api.devices.remove_site import remove_site
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.rounds.evaluate_model import evaluate_model
from edgetrain.server.rounds.invite_devices import invite_devices
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.enrolling import add_code
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.server.state.fleet.sites import SiteStore, waking
from edgetrain.storage.rows import TableRows
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext
from tests.helpers.fakes.contributions import MemoryTasks
from tests.helpers.fakes.devices import API, FakeKms, MemoryTable
from tests.helpers.fakes.programs import ToyProgram
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.rounds.federation import RUN, Federation

OPERATOR = "123456789012"
#: Site -> its account, and its number of examples.
SITES = {"north": ("111122223333", 150), "south": ("444455556666", 100), "west": ("777788889999", 75)}


def examples_of(name: str, count: int) -> tuple[np.ndarray, np.ndarray]:
    rng = np.random.default_rng(list(name.encode()))
    x = rng.standard_normal((count, 3)).astype(np.float32)
    return x, (x.sum(1) + rng.standard_normal(count) > 0).astype(np.int32)


@dataclass
class PlayedSite:
    """A site whose state machine is `run`. `reads` counts how often its data were opened:
    before each training, and after it.
    """

    operator: "Operator"
    folder: Path
    policy: SitePolicy
    store: MemoryStore = field(default_factory=MemoryStore)
    program: ToyProgram = field(default_factory=ToyProgram)
    reads: int = 0

    def __post_init__(self) -> None:
        self.restart()

    def restart(self) -> None:
        """Replace the functions by cold ones."""
        self.courier = Courier(self.store, self.operator, self.operator.clock)
        self.worker = Worker(self.store, self._open, self.operator.clock, load=lambda *_: self.program)

    @property
    def arn(self) -> str:
        return f"arn:aws:lambda:eu-west-1:{self.policy.account}:function:edgetrain-site-{self.policy.name}"

    def allow(self, site: Mapping[str, Any] = {}, **task: Any) -> None:
        """Change settings of the policy."""
        settings = json.loads(self.policy.as_deployed())
        self.policy = policy_of({**settings, **site, "tasks": {"toy": settings["tasks"]["toy"] | task}}, "policy")

    def join(self, code: str, wake: str | None = None) -> None:
        self.courier.serve(SiteStep(step="join", policy=self.policy, code=code, wake=wake or self.arn))

    def run(self, run_id: str | None = RUN) -> None:
        asked = self.courier.ask(self.policy, run_id)
        if asked.attempt is not None:
            self.worker.work(self.policy, asked.attempt)
            self.courier.send(self.policy, asked.attempt)
            if asked.compares:
                self.worker.compare(self.policy, asked.attempt)

    def records(self, event: str | None = None) -> list[AuditRecord]:
        """Return the audit log, oldest first."""
        return [record for record in AuditLog(self.store).records() if event in (None, record.event)][::-1]

    def _open(self, task: str, rules: Any) -> tuple[Path, str]:
        self.reads += 1
        return in_folders(self.folder)(task, rules.model_copy(update={"data": "."}))


@dataclass
class Operator(Federation):
    """A deployment without data. `heard` has every request of a site, and `gone` the sites that cannot be woken."""

    now: float = field(default_factory=lambda: datetime.now(UTC).timestamp())
    #: The rows of sites and devices.
    table: MemoryTable = field(default_factory=MemoryTable)
    waiting: MemoryTasks = field(default_factory=MemoryTasks)
    sites: dict[str, PlayedSite] = field(default_factory=dict)
    woken: list[tuple[str, WakeMessage]] = field(default_factory=list)
    gone: set[str] = field(default_factory=set)
    #: Site -> the error with which Lambda answers a wake-up.
    denied: dict[str, str] = field(default_factory=dict)
    heard: list[tuple[str, bytes]] = field(default_factory=list)
    #: Ends of paths whose next request is processed, but whose response is lost.
    lost: set[str] = field(default_factory=set)

    def connect(self, rows: TableRows) -> None:
        self.devices = DeviceStore(rows)
        self.publisher = Publisher(FakeKms(), "publisher")
        self.rows = SiteStore(rows)
        stores = self.stores
        devices = self.devices
        sites = self.rows
        rounds = Rounds(stores.tickets, self.waiting, stores.models, stores.runs, now=self.clock)
        self._authorise = serve_authoriser(partial(authorise_device, devices, self.publisher.key_id, self.clock))
        routes = {
            "POST /device/enrolment": partial(enrol_device, devices, sites, self.wake, self.date),
            "GET /device/site/program": partial(get_site_program, rounds.models),
            "GET /device/site/model": partial(get_site_model, stores.models, stores.runs, stores.state_table, sites),
            "GET /device/site/work": partial(get_site_work, rounds, sites),
            "POST /device/site/answers": partial(add_site_answer, rounds, sites, devices),
            "POST /device/site/declaration": partial(declare_site, sites, devices),
            "POST /device/site/leave": partial(remove_site, sites, devices, self.waiting, self.date),
            "GET /device/tasks/next": partial(get_next_task, rounds),
        }
        self._routes = {key: serve_route(route) for key, route in routes.items()}

    def date(self) -> datetime:
        return datetime.fromtimestamp(self.now, UTC)

    def code(self, name: str, account: str | None, tasks: tuple[str, ...] = ("toy",)) -> str:
        return add_code(
            self.devices,
            self.publisher,
            name,
            self.date() + timedelta(days=14),
            InvitedSite(account=account, tasks=tasks),
        )

    @property
    def program(self) -> str:
        return self.hash_of("p1")

    def hash_of(self, program_id: str) -> str:
        files = (
            self.stores.models.find(keys.program_file("toy", program_id, name))
            for name in (keys.PROGRAM_FILE, keys.SPEC_FILE)
        )
        return program_hash(*(file.sha256 for file in files))

    def new_site(self, name: str, account: str, folder: Path) -> PlayedSite:
        toy = {"data": "s3://ward/toy/", "programs": [self.program], "shares": ["metrics", "statistics"]}
        toy |= {"order": "seed", "read": {"test_by": "position"}}
        settings = {"name": name, "account": account, "operator": OPERATOR, "api": API, "tasks": {"toy": toy}}
        return PlayedSite(self, folder, policy_of(settings, "policy"))

    # --- the steps

    def begin(self, name: str = RUN, **given: Any) -> RunPosition:
        """Start a run of all sites."""
        return self.start(
            name, **{"sites": list(self.sites), "clients_per_round": len(given.get("sites", self.sites)), **given}
        )

    def hand_out(self, number: int = 1, execution: str = "first", *, is_last: bool = False) -> None:
        request = InviteDevicesRequest(run_id=RUN, round=number, task_token=execution, is_last=is_last)
        invite_devices(self.stores, self.waiting, request, clock=self.clock, wake=self.wake)

    def open(self, number: int = 1) -> None:
        self.select(number)
        self.hand_out(number, f"round {number}")

    def finish(self, number: int = 1) -> RunPosition:
        for tile in self.seal(number):
            self.aggregate(tile, number)
        self.close(number)
        return self.evaluate(number)

    def play(self, number: int = 1) -> RunPosition:
        self.open(number)
        self.let_work()
        return self.finish(number)

    def let_work(self, *names: str) -> None:
        for name in names or self.sites:
            self.sites[name].run()

    def collect(self, number: int) -> None:
        """Play the last evaluation."""
        self.hand_out(number, "last", is_last=True)
        self.let_work()
        evaluate_model(
            self.stores,
            self.sessions,
            self.programs,
            RoundRequest(run_id=RUN, round=number, is_last=True),
            clock=self.clock,
        )

    def forget_run(self) -> None:
        """Delete the run and its work, so that its id can be used again."""
        dynamodb = boto3.client("dynamodb", "eu-central-1", aws_access_key_id="x", aws_secret_access_key="x")
        for item in dynamodb.scan(TableName="ledger")["Items"]:
            if RUN in item["PK"]["S"] + item["SK"]["S"]:
                dynamodb.delete_item(TableName="ledger", Key={"PK": item["PK"], "SK": item["SK"]})
        for partition, rows in self.table.rows.items():
            self.table.rows[partition] = {key: row for key, row in rows.items() if RUN not in partition + key}
        self.stores.runs.delete(list(self.stores.runs.versions("runs/")))

    def outcome(self, site: str) -> SiteOutcome:
        return self.rows.job(site, RUN).outcome

    def wake(self, function: str, message: WakeMessage | None) -> Obstacle | None:
        return waking(lambda _: self)(function, message)

    def invoke(self, **request: str) -> None:
        name = request["FunctionName"].rpartition("-")[2]
        if request["InvocationType"] == "Event":
            self.woken.append((name, WakeMessage.model_validate_json(request["Payload"])))
        if code := "ResourceNotFoundException" if name in self.gone else self.denied.get(name):
            raise ClientError({"Error": {"Code": code}}, "Invoke")

    # --- the network

    def request(self, method: str, url: str, headers: Mapping[str, str], body: bytes | None) -> Reply:
        self.heard.append((url, body or b""))
        parts = urlsplit(url)
        if parts.hostname == "put":
            return Reply(200 if self.stores.runs.put_once(parts.path[1:], body or b"").created else 412, {}, b"")
        path = parts.path.removeprefix("/api")
        event = {"routeKey": f"{method} {path}", "rawQueryString": parts.query, "body": (body or b"").decode()}
        event["headers"] = dict(headers)
        if path != "/device/enrolment":
            result = self._authorise({"identitySource": [headers["Authorization"]]}, FakeContext())
            if not result["isAuthorized"]:
                return Reply(403, {}, b'{"message":"Forbidden"}')
            event["requestContext"] = {"authorizer": {"lambda": result["context"]}}
        done = self._routes[event["routeKey"]](event, FakeContext())
        if (end := path.rpartition("/")[2]) in self.lost:
            self.lost.remove(end)
            raise ApiUnavailable("the response was lost")
        return Reply(
            done["statusCode"],
            {name.lower(): value for name, value in done["headers"].items()},
            done.get("body", "").encode(),
        )

    def pieces(self, url: str, start: int = 0) -> Iterator[bytes]:
        key = urlsplit(url).path[1:]
        yield (self.stores.runs if key.startswith("runs/") else self.stores.models).get(key)[start:]


def scores(model, x, y):
    chances = ToyProgram._softmax(x @ model["kernel"] + model["bias"])
    return {"accuracy": accuracy_score(y, chances.argmax(1)), "loss": log_loss(y, chances)}
