"""A deployment with a round for devices: the routes below `/device` for training, with configurable faults."""

import hashlib
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import numpy as np

from edgetrain import limits
from edgetrain.common.http import Reply
from edgetrain.contracts import (
    EvaluationAnswer,
    Heartbeat,
    NumberFormat,
    TaskFile,
    TaskSpec,
    Ticket,
    UpdateOffer,
    UpdateReply,
    Upload,
)
from edgetrain.federated import weights
from tests.helpers.fakes.api import FakeContext
from tests.helpers.fakes.devices import Deployment
from tests.helpers.fakes.programs import SPEC

FILES = "https://files.example/"
UPLOAD = Upload(
    url="https://runs.example/update?signature", headers={"If-None-Match": "*"}, expires_at="2026-01-01T00:15:00+00:00"
)


def refusal(status: int, code: str, message: str = "because") -> Reply:
    """Return an error response of the API."""
    return Reply(status, {}, f'{{"error": {{"code": "{code}", "message": "{message}"}}}}'.encode())


@dataclass
class OpenDeployment(Deployment):
    """Has one round at a time. If `ticket` is None, there is no work, and `idle` has the headers of that response."""

    ticket: Ticket | None = None
    idle: dict[str, str] = field(default_factory=lambda: {"retry-after": "30"})
    files: dict[str, bytes] = field(default_factory=dict)
    stored: bytes | None = None
    handed_back: int = 0
    counted: list[bytes] = field(default_factory=list)
    offers: list[UpdateOffer] = field(default_factory=list)
    evaluations: list[EvaluationAnswer] = field(default_factory=list)
    queries: list[dict[str, str]] = field(default_factory=list)
    #: Method and last part of the path -> what happens instead of the response,
    #: for one request after the other (None: nothing).
    #: With `lost`, the request is processed first.
    faults: dict[str, list[Reply | Exception | None]] = field(default_factory=dict)
    lost: dict[str, list[Exception | None]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        super().__post_init__()
        self.asked_for: Counter[str] = Counter()
        self.tokens: set[str] = set()

    def open_round(self, number: int = 1, **changes: Any) -> Ticket:
        """Open a round of the toy task, and return a ticket for this device."""
        self.stored = None
        rng = np.random.default_rng(number)
        base = weights.encode({weight.name: np.float32(rng.standard_normal(weight.shape)) for weight in SPEC.weights})
        given: dict[str, Any] = {
            "ticket": f"{number:043d}",
            "round_id": f"toy~run~{number}",
            "run_id": "run",
            "round": number,
            "task": "toy",
            "client": "porch",
            "program": self.file(b"program"),
            "spec": self.file(SPEC.model_dump_json().encode()),
            "weights": self.file(base),
            "settings": SPEC.client,
            "number_format": NumberFormat(cohort_size=8, fraction_bits=24, max_abs_delta=8.0, max_examples=1000),
            "max_examples": 1000,
            "max_update_norm": None,
            "seed": 7,
            "deadline": "2026-01-01T00:01:00+00:00",
            "seconds": 60.0,
            "heartbeat_seconds": limits.HEARTBEAT_SECONDS,
        }
        self.ticket = Ticket(**(given | changes))
        return self.ticket

    def file(self, body: bytes) -> TaskFile:
        digest = hashlib.sha256(body).hexdigest()
        self.files[digest] = body
        return TaskFile(url=f"{FILES}{digest}?signature", sha256=digest, size=len(body))

    # --- the network

    def request(self, method: str, url: str, headers: Mapping[str, str], body: bytes | None) -> Reply:
        parts = urlsplit(url)
        if not parts.path.startswith(("/api/device/tasks", "/api/device/rounds", "/update")):
            return super().request(method, url, headers, body)
        self._check_network()
        name = f"{method} {parts.path.rpartition('/')[2]}"
        self.asked_for[name] += 1
        fault = _next(self.faults.get(name))
        if isinstance(fault, Exception):
            raise fault
        answer = fault or self._answer(name, dict(parse_qsl(parts.query)), headers, body or b"")
        if lost := _next(self.lost.get(name)):
            raise lost
        return answer

    def pieces(self, url: str, start: int = 0) -> Iterator[bytes]:
        if not url.startswith(FILES):
            yield from super().pieces(url, start)
            return
        self._check_network()
        digest = url.removeprefix(FILES).partition("?")[0]
        self.asked.append(digest)
        yield self.instead.get(digest, self.files[digest])[start:]

    def _answer(self, name: str, query: dict[str, str], headers: Mapping[str, str], body: bytes) -> Reply:
        if name == "PUT update":
            assert headers == UPLOAD.headers
            if self.stored is not None:
                return Reply(412, {}, b"")
            self.stored = body
            return Reply(200, {}, b"")
        if not self._is_accepted(headers["Authorization"], name):
            return Reply(403, {}, b'{"message":"Forbidden"}')
        if name == "GET next":
            self.queries.append(query)
            is_counted = self.stored is not None and self.stored in self.counted
            return Reply(204, self.idle, b"") if self.ticket is None or is_counted else _json(self.ticket)
        assert self.ticket is not None
        if name == "POST heartbeat":
            beat = Heartbeat.model_validate_json(body)
            assert beat.ticket == self.ticket.ticket
            self.handed_back += beat.has_stopped
            return Reply(200, {}, b'{"seconds": 10}')
        if name == "POST evaluation":
            self.evaluations.append(EvaluationAnswer.model_validate_json(body))
            self.ticket = None
            return Reply(204, {}, b"")
        return self._take(UpdateOffer.model_validate_json(body))

    def _take(self, offer: UpdateOffer) -> Reply:
        assert self.ticket is not None
        assert offer.ticket == self.ticket.ticket
        self.offers.append(offer)
        if self.stored is None:
            return _json(UpdateReply(counted=False, upload=UPLOAD))
        assert (hashlib.sha256(self.stored).hexdigest(), len(self.stored)) == (offer.sha256, offer.size)
        if self.stored not in self.counted:
            self.counted.append(self.stored)
        return _json(UpdateReply(counted=True))

    def _is_accepted(self, token: str, name: str) -> bool:
        """Check that every request that changes something has a new token."""
        assert name.startswith("GET") or token not in self.tokens
        self.tokens.add(token)
        asked = {"identitySource": [token], "routeKey": name}
        return bool(self._authorise(asked, FakeContext())["isAuthorized"])


def _next(queue: list[Any] | None) -> Any:
    return queue.pop(0) if queue else None


def _json(document: Ticket | UpdateReply) -> Reply:
    return Reply(200, {}, document.model_dump_json().encode())


def spec_of(**changes: Any) -> bytes:
    """Return the toy task's `task.json` with other values."""
    return TaskSpec(**(SPEC.model_dump() | changes)).model_dump_json().encode()
