"""Measure how long rounds take when devices drop out: `python -m benchmarks.scale.lost_devices`.

The API's handlers and their DynamoDB store (in moto) answer devices on a simulated clock.
A device needs a log-normal time for its work, with a median of 31 s and 5 to 200 s for 98 % of the devices.
One that drops out does so at a random moment of that time.
"""

import argparse
import hashlib
import heapq
import itertools
import statistics
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, cast

import boto3
import numpy as np
from moto import mock_aws

from benchmarks.scale.fleet import made_up
from benchmarks.tables import Table, add_write_option, say
from edgetrain import keys, limits
from edgetrain.contracts import (
    ClientSettings,
    Heartbeat,
    NumberFormat,
    OpenRound,
    RunInput,
    StoredFile,
    TaskSpec,
    TensorSpec,
    Ticket,
    UpdateOffer,
)
from edgetrain.errors import RequestRefused
from edgetrain.federated import invitations, weights
from edgetrain.server.api.http import Request
from edgetrain.server.api.rounds.add_heartbeat import add_heartbeat
from edgetrain.server.api.rounds.add_update import add_update
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.storage.folder import FolderStore
from edgetrain.storage.rows import TableRows

TASK = "toy"
RUN = "run"
TABLE = "state"
MEDIAN_SECONDS = 31
SIGMA = 0.8
#: What the state machine needs between two rounds, and the shortest pause between a device's requests for work.
SERVER_SECONDS = 15
POLL_SECONDS = 20
TENSOR: Final = TensorSpec(name="kernel", shape=(4,), dtype="float32")
SPEC: Final = TaskSpec(
    task=TASK,
    title="Toy",
    model="tiny",
    program_batch=4,
    x=TENSOR,
    y=(),
    weights=(TENSOR,),
    labels=("0", "1"),
    loss="softmax_cross_entropy",
    client=ClientSettings(),
)
#: The share of tickets whose device drops out, and whether it hands its ticket back.
CASES: Final = {
    "none drop out": (0.0, False),
    "30 % fall silent": (0.3, False),
    "30 % hand their tickets back": (0.3, True),
}


class Bucket(FolderStore):
    """A bucket whose URLs nobody opens."""

    def presigned(self, key: str, *, seconds: int) -> str:
        return f"https://bucket.example/{key}?{seconds}"


class Fleet:
    """Devices and the state machine, as generators that yield the seconds until their next step."""

    def __init__(self, folder: Path, wanted: RunInput, size: int, drop_out: float, *, hands_back: bool) -> None:
        dynamodb = boto3.client("dynamodb", "eu-central-1")
        dynamodb.create_table(
            TableName=TABLE,
            KeySchema=[{"AttributeName": "PK", "KeyType": "HASH"}, {"AttributeName": "SK", "KeyType": "RANGE"}],
            AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in ("PK", "SK")],
            BillingMode="PAY_PER_REQUEST",
        )
        self._wanted = wanted
        self._size = size
        self._drop_out = drop_out
        self._hands_back = hands_back
        self._bucket = cast("Any", Bucket(folder))
        self._now = 1e9
        self._is_complete = False
        self._tokens = itertools.count()
        self._rounds = Rounds(TicketStore(dynamodb, TABLE), self, self._bucket, self._bucket, lambda: self._now)
        self._devices = DeviceStore(TableRows(dynamodb, TABLE))
        #: Each round's seconds and counted updates.
        self.rounds: list[tuple[float, int]] = []

    def succeed(self, token: str) -> bool:
        self._is_complete = bool(token)
        return True

    def beat(self, token: str) -> bool:
        return bool(token)

    def run(self) -> None:
        """Advance the clock until all rounds have ended."""
        actors = [self._orchestrate(), *map(self._live, range(self._size))]
        due = [(self._now, number) for number in range(len(actors))]
        while len(self.rounds) < self._wanted.rounds:
            self._now, number = heapq.heappop(due)
            heapq.heappush(due, (self._now + next(actors[number]), number))

    def _orchestrate(self) -> Iterator[float]:
        spec = self._store("task.json", SPEC.model_dump_json().encode())
        model = self._store("model", weights.encode({TENSOR.name: np.zeros(TENSOR.shape, np.float32)}))
        seats = invitations.count_seats(self._wanted)
        for number in itertools.count(1):
            began = self._now
            yield SERVER_SECONDS
            row = OpenRound(
                run_id=RUN,
                round=number,
                task=TASK,
                secret="secret",  # noqa: S106 - nobody can call this API
                task_token=str(number),
                goal=self._wanted.devices,
                seats=seats,
                share=invitations.compute_invited_share(seats, self._size),
                opened_at=self._now,
                deadline=self._now + self._wanted.device_wait_seconds,
                program=spec,
                spec=spec,
                weights=model,
                settings=ClientSettings(),
                number_format=NumberFormat(cohort_size=seats, max_abs_delta=8.0, max_examples=1000, fraction_bits=20),
                max_examples=1000,
                max_update_norm=None,
                seed=0,
            )
            self._rounds.tickets.open(row)
            self._is_complete = False
            while not self._is_complete and self._now < row.deadline:
                yield 0.5
            self.rounds.append((self._now - began, self._rounds.tickets.close(TASK, RUN, number)))

    def _live(self, number: int) -> Iterator[float]:
        rng = np.random.default_rng(number)
        name = f"device-{number}"
        seconds = MEDIAN_SECONDS * rng.lognormal(sigma=SIGMA)
        yield rng.uniform(0, POLL_SECONDS)
        while True:
            answer = get_next_task(self._rounds, self._request(name, query=f"task={TASK}&examples=10"))
            if isinstance(answer.body, Ticket):
                drops_out = rng.random() < self._drop_out
                try:
                    yield from self._work(answer.body, seconds * rng.random() if drops_out else seconds)
                    if drops_out:
                        yield from self._stay_away(answer.body)
                    else:
                        self._send(answer.body)
                except RequestRefused as error:
                    if error.code != "update_late":
                        raise
            yield max(POLL_SECONDS, float(answer.headers.get("Retry-After", 0))) * rng.uniform(0.9, 1.1)

    def _work(self, ticket: Ticket, seconds: float) -> Iterator[float]:
        beats, rest = divmod(seconds, limits.HEARTBEAT_SECONDS)
        for _ in range(int(beats)):
            yield limits.HEARTBEAT_SECONDS
            self._heartbeat(ticket, has_stopped=False)
        yield rest

    def _stay_away(self, ticket: Ticket) -> Iterator[float]:
        if self._hands_back:
            self._heartbeat(ticket, has_stopped=True)
        while len(self.rounds) < ticket.round:
            yield 1

    def _heartbeat(self, ticket: Ticket, *, has_stopped: bool) -> None:
        body = Heartbeat(ticket=ticket.ticket, has_stopped=has_stopped).model_dump_json().encode()
        add_heartbeat(self._rounds, self._request(ticket.client, path={"id": ticket.round_id}, body=body))

    def _send(self, ticket: Ticket) -> None:
        update = made_up(ticket, SPEC.weights)
        self._store(keys.update(RUN, ticket.round, ticket.client), update)
        digest = hashlib.sha256(update).hexdigest()
        offer = UpdateOffer(ticket=ticket.ticket, num_examples=10, size=len(update), sha256=digest)
        request = self._request(ticket.client, path={"id": ticket.round_id}, body=offer.model_dump_json().encode())
        add_update(self._rounds, self._devices, request)

    def _store(self, key: str, body: bytes) -> StoredFile:
        return StoredFile(key=key, sha256=self._bucket.put(key, body).sha256, size=len(body))

    def _request(self, device: str, **fields: Any) -> Request:
        caller = {"device": device, "token": str(next(self._tokens)), "until": str(self._now + 300)}
        return Request(caller=caller, **fields)


def main() -> None:
    """Read the arguments, measure, and print."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--devices", type=int, default=120)
    parser.add_argument("--per-round", type=int, default=20)
    parser.add_argument("--rounds", type=int, default=10)
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    cohort = {"lambda": 0, "device": arguments.per_round}
    wanted = RunInput.model_validate({"task": TASK, "rounds": arguments.rounds, "cohort": cohort})
    table = Table("lost_devices", "", "s/round", "ratio", "updates a round")
    means = list[float]()
    for name, (drop_out, hands_back) in CASES.items():
        with mock_aws(), tempfile.TemporaryDirectory() as folder:
            fleet = Fleet(Path(folder), wanted, arguments.devices, drop_out, hands_back=hands_back)
            fleet.run()
        seconds, updates = map(statistics.mean, zip(*fleet.rounds, strict=True))
        means.append(seconds)
        say(f"{name}: {seconds:.0f} s a round")
        table.add_row(name, f"{seconds:.0f}", f"{seconds / means[0]:.2f}", f"{updates:.1f}")
    table.show(arguments.write)


if __name__ == "__main__":
    main()
