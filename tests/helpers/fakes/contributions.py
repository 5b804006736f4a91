"""Devices in a run, through the functions of the API's routes: a ticket, an update, a receipt."""

import hashlib
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from edgetrain import keys
from edgetrain.common.pieces import Parted
from edgetrain.contracts import EvaluationAnswer, Tally, TaskSpec, TensorSpec, Ticket, UpdateOffer, UpdateReply
from edgetrain.errors import DataInvalid
from edgetrain.federated import weights
from edgetrain.federated.masking.updates import mask_update
from edgetrain.federated.protocol.assignment import make_assignment
from edgetrain.federated.protocol.features import FEATURES
from edgetrain.server.api.http import Request
from edgetrain.server.api.rounds.add_evaluation import add_evaluation
from edgetrain.server.api.rounds.add_update import add_update
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.storage.base import Written
from tests.helpers.fakes.stores import MemoryStore

TABLE_KEY = [{"AttributeName": "PK", "KeyType": "HASH"}, {"AttributeName": "SK", "KeyType": "RANGE"}]


def create_state_table(dynamodb: Any, table: str) -> None:
    """Create LedgerTable with its key."""
    dynamodb.create_table(
        TableName=table,
        KeySchema=TABLE_KEY,
        AttributeDefinitions=[
            {"AttributeName": attribute["AttributeName"], "AttributeType": "S"} for attribute in TABLE_KEY
        ],
        BillingMode="PAY_PER_REQUEST",
    )


@dataclass
class MemoryTasks:
    """An in-memory `WaitingTasks`. `gone` has the tasks whose execution has ended."""

    succeeded: list[str] = field(default_factory=list)
    beats: list[str] = field(default_factory=list)
    gone: set[str] = field(default_factory=set)

    def succeed(self, token: str) -> bool:
        self.succeeded.append(token)
        return token not in self.gone

    def beat(self, token: str) -> bool:
        self.beats.append(token)
        return token not in self.gone


@dataclass
class Bucket(MemoryStore):
    """A bucket with URLs for clients without AWS permissions."""

    def presigned(self, key: str, *, seconds: int) -> str:
        return f"https://get/{key}?{seconds}"

    def presigned_put(self, key: str, *, size: int, sha256: str | None, seconds: int) -> tuple[str, dict[str, str]]:
        return f"https://put/{key}?{seconds}", {"size": str(size), "sha256": sha256 or ""}

    def put_hashed_once(self, key: str, body: Parted, sha256: bytes) -> Written:
        whole = body.part(0, len(body))
        if hashlib.sha256(whole).digest() != sha256:
            raise DataInvalid(key)
        return self.put_once(key, whole)


def update_of(ticket: Ticket, specs: Sequence[TensorSpec], num_examples: int = 10, kept: Collection[str] = ()) -> bytes:
    """Return an update with arbitrary values, and with zeros in the tensors that remain on the client."""
    rng = np.random.default_rng(list(ticket.client.encode()))
    delta = {spec.name: np.float32(0.1 * rng.standard_normal(spec.shape)) for spec in specs}
    delta |= {name: np.zeros_like(delta[name]) for name in kept}
    return weights.encode(delta, make_assignment(ticket).metadata(num_examples))


def masked_of(ticket: Ticket, spec: TaskSpec, num_examples: int = 10) -> bytes:
    """The same update with a mask on it."""
    assert ticket.masks is not None
    delta = weights.decode(update_of(ticket, spec.weights, num_examples))
    metadata = make_assignment(ticket).metadata(num_examples)
    return bytes(mask_update(delta, spec, ticket.number_format, ticket.masks, metadata))


def offer_of(ticket: Ticket, update: bytes, num_examples: int = 10) -> UpdateOffer:
    """Return the offer that is sent before and after the upload."""
    digest = hashlib.sha256(update).hexdigest()
    return UpdateOffer(ticket=ticket.ticket, num_examples=num_examples, size=len(update), sha256=digest)


@dataclass
class Contributors:
    """Devices that poll for work, and send updates that a test creates."""

    rounds: Rounds
    devices: DeviceStore
    tokens: int = 0

    def ticket(self, device: str, task: str, *more: str) -> Ticket | None:
        """Poll for work with this version's features and `more`, and return the ticket or None."""
        query = f"task={task}&examples=10&features={','.join([*FEATURES, *more])}"
        answer = get_next_task(self.rounds, Request(query=query, caller=self._caller(device)))
        assert answer.body is None or isinstance(answer.body, Ticket)
        return answer.body

    def offer(self, ticket: Ticket, update: bytes, num_examples: int, **more: Any) -> UpdateReply:
        """Call `POST /rounds/{id}/updates`. `more` are further fields of the offer."""
        body = offer_of(ticket, update, num_examples).model_copy(update=more).model_dump_json().encode()
        request = Request(path={"id": ticket.round_id}, body=body, caller=self._caller(ticket.client))
        reply = add_update(self.rounds, self.devices, request).body
        assert isinstance(reply, UpdateReply)
        return reply

    def contribute(self, ticket: Ticket, train: Callable[[Ticket], bytes], num_examples: int = 10, **more: Any) -> None:
        """Offer an update, upload it to the returned URL, and offer it again, without its tally."""
        update = train(ticket)
        assert self.offer(ticket, update, num_examples, **more).upload is not None
        self.rounds.runs.put_once(keys.update(ticket.run_id, ticket.round, ticket.client), update)  # type: ignore[attr-defined]
        assert self.offer(ticket, update, num_examples, **{**more, "tally": None}).counted

    def evaluate(self, ticket: Ticket, tally: Tally | None) -> None:
        """Call `POST /device/rounds/{id}/evaluation`."""
        body = EvaluationAnswer(ticket=ticket.ticket, tally=tally).model_dump_json().encode()
        add_evaluation(
            self.rounds,
            self.devices,
            Request(path={"id": ticket.round_id}, body=body, caller=self._caller(ticket.client)),
        )

    def _caller(self, device: str) -> dict[str, str]:
        self.tokens += 1
        return {"device": device, "token": str(self.tokens), "until": str(self.rounds.now() + 300)}
