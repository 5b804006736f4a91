"""The routes for clients that train, with real stores, and the requests of such a client."""

import hashlib
import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

from edgetrain import keys
from edgetrain.contracts import ClientSettings, NumberFormat, OpenRound, StoredFile, TaskSpec, Ticket
from edgetrain.federated import weights
from edgetrain.server.api.http import Request, Response
from edgetrain.server.api.rounds.add_heartbeat import add_heartbeat
from edgetrain.server.api.rounds.add_update import add_update
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.state.fleet.devices import DeviceStore
from tests.helpers.fakes.contributions import Bucket, MemoryTasks
from tests.helpers.fakes.updates import encode, specs_of

SPECS = specs_of(3, 2)
GLOBAL = encode([0.0] * 5, SPECS)
SPEC = TaskSpec(
    task="digits",
    title="Digits",
    model="tiny",
    program_batch=4,
    x=SPECS[0],
    y=(),
    weights=SPECS,
    labels=("0", "1"),
    loss="softmax_cross_entropy",
    client=ClientSettings(),
)
EVENTS = Path(__file__).parents[2] / "events" / "routes"
START = 1_000_000.0
WAIT = 100.0
BROWSER = "0123456789abcdef0123456789abcdef"


@dataclass
class Cloud:
    """The routes with real stores, and a clock that tests set."""

    rounds: Rounds
    devices: DeviceStore
    waiting: MemoryTasks
    clock: list[float]
    tokens: int = 0

    @property
    def models(self) -> Bucket:
        return cast("Bucket", self.rounds.models)

    @property
    def runs(self) -> Bucket:
        return cast("Bucket", self.rounds.runs)

    def open(self, *, goal: int = 2, seats: int = 3, number: int = 1, **changed: Any) -> OpenRound:
        """Open a round for devices."""
        body = SPEC.model_dump_json().encode()
        spec = self.models.put("programs/digits/p/task.json", body)
        base = self.runs.put_once(keys.global_model("run", number - 1), GLOBAL).stored
        row = OpenRound(
            run_id="run",
            round=number,
            task="digits",
            secret="secret",
            task_token="token",
            goal=goal,
            seats=seats,
            share=1.0,
            opened_at=self.clock[0],
            deadline=self.clock[0] + WAIT,
            program=StoredFile(key="programs/digits/p/program.tflite", sha256="1" * 64, size=9),
            spec=StoredFile(key=spec.key, sha256=spec.sha256, size=spec.size),
            weights=StoredFile(key=base.key, sha256=base.sha256, size=base.size),
            settings=ClientSettings(),
            number_format=NumberFormat(cohort_size=8, max_abs_delta=8.0, max_examples=1000, fraction_bits=20),
            max_examples=50,
            max_update_norm=3.0,
            seed=0,
        ).model_copy(update=changed)
        return self.rounds.tickets.open(row).round

    def ask(self, who: str, agent: str = "", declined: str = "", **reported: object) -> Response:
        """Call `GET /tasks/next` as a device (`d-...`) or as a user with one browser."""
        asked = {"task": "digits", "examples": 10, **reported}
        if not who.startswith("d-"):
            asked.setdefault("browser", BROWSER)
        query = "&".join(f"{name}={value}" for name, value in asked.items())
        return get_next_task(
            self.rounds,
            Request(headers={"user-agent": agent, "x-declined": declined}, query=query, **self._caller(who)),
        )

    def ticket(self, who: str) -> Ticket:
        answer = self.ask(who)
        assert isinstance(answer.body, Ticket)
        return answer.body

    def beat(self, who: str, ticket: Ticket, *, has_stopped: bool = False, **path: str) -> Response:
        body = json.dumps({"ticket": ticket.ticket, **({"has_stopped": True} if has_stopped else {})}).encode()
        return add_heartbeat(self.rounds, Request(path={"id": ticket.round_id, **path}, body=body, **self._caller(who)))

    def offer(self, who: str, ticket: Ticket, update: bytes, **changed: object) -> Any:
        """Call `POST /rounds/{id}/updates`."""
        fields = {
            "ticket": ticket.ticket,
            "num_examples": 10,
            "size": len(update),
            "sha256": hashlib.sha256(update).hexdigest(),
        }
        request = Request(
            path={"id": ticket.round_id}, body=json.dumps({**fields, **changed}).encode(), **self._caller(who)
        )
        return add_update(self.rounds, self.devices, request).body

    def put(self, ticket: Ticket, update: bytes) -> None:
        """Simulate an upload to the presigned URL."""
        self.runs.put_once(keys.update("run", ticket.round, ticket.client), update)

    def send(self, who: str, ticket: Ticket, update: bytes) -> Any:
        """Offer an update, upload it, and offer it again."""
        assert self.offer(who, ticket, update).upload is not None
        self.put(ticket, update)
        return self.offer(who, ticket, update)

    def _caller(self, who: str) -> Any:
        self.tokens += 1
        if who.startswith("d-"):
            return {"caller": {"device": who, "token": str(self.tokens), "until": str(self.clock[0] + 300)}}
        return {"claims": {"sub": who}}


def update_of(ticket: Ticket, values: list[float] | None = None, **changed: str) -> bytes:
    """Return the bytes of a client's update."""
    metadata = weights.make_update_metadata(
        run_id=ticket.run_id,
        round_number=ticket.round,
        client=ticket.client,
        base_sha256=ticket.weights.sha256,
        num_examples=10,
    )
    return encode(values or [0.1, 0.2, 0.3, 0.4, 0.5], SPECS, {**metadata, **changed})
