"""A federation in memory: ten clients of the toy task, and the steps bound to it."""

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from edgetrain import keys
from edgetrain.contracts import (
    AggregateTileRequest,
    ClientBatch,
    ClientData,
    ClosedRound,
    Cohort,
    Contract,
    DataIndex,
    DatasetPointer,
    FileEntry,
    InviteDevicesRequest,
    Manifest,
    ProgramPointer,
    Receipt,
    RoundRequest,
    RunPosition,
    SealedRound,
    SealRoundRequest,
    SelectedCohort,
    ServedPointer,
    StartRunRequest,
    TaskSpec,
    TileResult,
    TrainClientRequest,
)
from edgetrain.federated import weights
from edgetrain.server.rounds.aggregate_tile import aggregate_tile
from edgetrain.server.rounds.close_round import close_round
from edgetrain.server.rounds.evaluate_model import evaluate_model
from edgetrain.server.rounds.invite_devices import invite_devices
from edgetrain.server.rounds.private_round import OpenSeedStore
from edgetrain.server.rounds.reserve_privacy import reserve_privacy
from edgetrain.server.rounds.seal_round import seal_round
from edgetrain.server.rounds.select_clients import select_clients
from edgetrain.server.rounds.shared import ClientSessions, RoundStores
from edgetrain.server.rounds.start_run import start_run
from edgetrain.server.rounds.train_client import train_client
from edgetrain.server.state.waiting import WaitingTasks
from edgetrain.storage.base import read_record
from tests.helpers.fakes.programs import SPEC, ToyPrograms
from tests.helpers.fakes.stores import MemorySessions, MemoryStateTable, MemoryStore, memory_stores

ARN = "arn:aws:states:eu-west-1:123456789012:execution:FederatedTraining:"
RUN = "run-1"


@dataclass
class Federation:
    """Stores, programs and a clock that only moves on request."""

    stores: RoundStores = field(default_factory=memory_stores)
    programs: ToyPrograms = field(default_factory=ToyPrograms)
    now: float = 1_000_000.0
    #: Opens stores on behalf of one client. They access `stores`, unless a test provides others.
    sessions: ClientSessions = None  # type: ignore[assignment]
    #: The store of private runs' secrets, if they are not among the records.
    seeds: OpenSeedStore | None = None

    def __post_init__(self) -> None:
        self.sessions = self.sessions or MemorySessions(self.stores)

    def clock(self) -> float:
        return self.now

    @property
    def runs(self) -> MemoryStore:
        assert isinstance(self.stores.runs, MemoryStore)
        return self.stores.runs

    @property
    def state_table(self) -> MemoryStateTable:
        assert isinstance(self.stores.state_table, MemoryStateTable)
        return self.stores.state_table

    # --- the steps

    def start(self, name: str = RUN, **given: Any) -> RunPosition:
        """Start a run of six clients in a round. With `clients_per_round=None`, it has the default."""
        wanted = {"task": "toy", "clients_per_round": 6, **given}
        if wanted["clients_per_round"] is None:
            del wanted["clients_per_round"]
        request = StartRunRequest(execution_arn=ARN + name, execution_name=name, input=wanted)
        return start_run(self.stores, request, clock=self.clock)

    def reserve(self, number: int = 1, run_id: str = RUN) -> int:
        """Return how many clients were drawn for a private round."""
        return reserve_privacy(self.stores, RoundRequest(run_id=run_id, round=number), seeds=self.seeds)["drawn"]

    def select(self, number: int = 1, run_id: str = RUN) -> SelectedCohort:
        return select_clients(self.stores, RoundRequest(run_id=run_id, round=number), clock=self.clock)

    def train(self, clients: Iterable[str], number: int = 1, deadline: float | None = None) -> dict[str, int]:
        request = TrainClientRequest(
            run_id=RUN,
            round=number,
            batch=ClientBatch(index=0, clients=tuple(clients)),
            deadline=self.now + 60 if deadline is None else deadline,
        )
        return train_client(self.sessions, self.programs, request, clock=self.clock)  # type: ignore[arg-type]

    def invite(self, waiting: WaitingTasks, number: int = 1, execution: str = "first") -> int:
        """Return how many devices were seen recently. The execution waits for a token with its name."""
        request = InviteDevicesRequest(run_id=RUN, round=number, task_token=execution)
        return invite_devices(self.stores, waiting, request, clock=self.clock)["available"]

    def seal(self, number: int = 1, **fields: Any) -> tuple[int, ...]:
        return seal_round(self.stores, SealRoundRequest(run_id=RUN, round=number, **fields), clock=self.clock).tiles

    def aggregate(self, tile: int = 0, number: int = 1) -> dict[str, int]:
        return aggregate_tile(self.stores, AggregateTileRequest(run_id=RUN, round=number, tile=tile))

    def close(self, number: int = 1) -> dict[str, int]:
        request = RoundRequest(run_id=RUN, round=number)
        return close_round(self.stores, request, clock=self.clock, seeds=self.seeds)

    def evaluate(self, number: int = 1) -> RunPosition:
        request = RoundRequest(run_id=RUN, round=number)
        return evaluate_model(self.stores, self.sessions, self.programs, request, clock=self.clock)  # type: ignore[arg-type]

    def play(self, number: int = 1) -> RunPosition:
        self.select(number)
        if cohort := self.cohort(number):  # a private round may draw nobody
            self.train(cohort, number)
        for tile in self.seal(number):
            self.aggregate(tile, number)
        self.close(number)
        return self.evaluate(number)

    # --- the content of the stores

    def record(self, key: str, kind: type[Contract]) -> Any:
        return read_record(self.stores.runs, key, kind)

    def cohort(self, number: int = 1) -> tuple[str, ...]:
        return tuple(member.client for member in self.cohort_record(number).clients)

    def cohort_record(self, number: int = 1) -> Cohort:
        return self.record(keys.cohort(RUN, number), Cohort)

    def sealed(self, number: int = 1) -> SealedRound:
        return self.record(keys.sealed_round(RUN, number), SealedRound)

    def tile(self, tile: int = 0, number: int = 1) -> TileResult:
        return self.record(keys.tile_result(RUN, number, tile), TileResult)

    def closed(self, number: int = 1) -> ClosedRound:
        return self.record(keys.closed_round(RUN, number), ClosedRound)

    def model(self, number: int = 1) -> bytes:
        return self.runs.get(keys.global_model(RUN, number))

    def refusals(self, number: int = 1) -> dict[str, str]:
        """Return client -> error, from the state table."""
        return {
            client: row.error
            for (_, of_round, client), row in self.state_table.refusal_rows.items()
            if of_round == number
        }

    def receipts(self, number: int = 1) -> list[Receipt]:
        """Return all rows of a round, by client."""
        return [row for (_, of_round, _), row in sorted(self.state_table.receipt_rows.items()) if of_round == number]

    # --- updates of foreign clients

    def metadata(self, client: str, number: int = 1, /, **changes: str) -> dict[str, str]:
        cohort = self.cohort_record(number)
        member = cohort.member(client)
        assert member is not None
        fields = weights.make_update_metadata(
            run_id=RUN,
            round_number=number,
            client=client,
            base_sha256=cohort.base.sha256,
            num_examples=member.num_examples,
        )
        return fields | changes

    def send(self, client: str, body: bytes, number: int = 1, **changes: Any) -> Receipt:
        """Store an update and its receipt, as a foreign client would."""
        member = self.cohort_record(number).member(client)
        assert member is not None
        stored = self.runs.put(keys.update(RUN, number, client), body)
        receipt = Receipt(
            run_id=RUN,
            round=number,
            client=client,
            key=stored.key,
            version_id=stored.version_id,
            sha256=stored.sha256,
            size=stored.size,
            num_examples=member.num_examples,
            loss=0.5,
        )
        return self.state_table.put_receipt(receipt.model_copy(update=changes))

    def update(self, client: str, value: float = 0.25, /, **changes: str) -> bytes:
        """Return a valid update: the same delta everywhere."""
        tensors = {spec.name: np.full(spec.shape, value, np.float32) for spec in SPEC.weights}
        return weights.encode(tensors, self.metadata(client, **changes))


def put_program(stores: RoundStores, program_id: str = "p1", scale: float = 0.125, made: TaskSpec = SPEC) -> None:
    rng = np.random.default_rng(1)
    initial = {spec.name: np.float32(scale * rng.standard_normal(spec.shape)) for spec in made.weights}
    bodies = {
        keys.WEIGHTS_FILE: weights.encode(initial),
        keys.PROGRAM_FILE: b"program",
        keys.SPEC_FILE: made.model_dump_json().encode(),
    }
    files = []
    for name, body in bodies.items():
        key = keys.program_file("toy", program_id, name)
        stores.models.put_once(key, body)
        files.append(FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body)))
    pointer = ProgramPointer(task="toy", program_id=program_id, files=tuple(files))
    stores.models.put(keys.program_pointer("toy"), pointer.model_dump_json().encode())


def put_version(stores: RoundStores, program_id: str = "p1") -> None:
    """Publish the program's initial weights as version 1."""
    files = []
    for name in (keys.WEIGHTS_FILE, keys.SPEC_FILE):
        body = stores.models.get(keys.program_file("toy", program_id, name))
        key = keys.model_file("toy", 1, name)
        stores.models.put_once(key, body)
        files.append(FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body)))
    manifest = Manifest(task="toy", version=1, created_at="now", files=tuple(files), metrics={}, lineage={})
    stores.models.put_once(keys.model_file("toy", 1, keys.MANIFEST_FILE), manifest.model_dump_json().encode())


def put_data(stores: RoundStores, clients: int, source: dict | None = None, test_examples: int = 40) -> None:
    rng = np.random.default_rng(2)

    def examples(count: int) -> bytes:
        x = rng.standard_normal((count, 3)).astype(np.float32)
        return weights.encode({"x": x, "label": (x.sum(1) > 0).astype(np.int32)})

    def put_test(client: str, number: int) -> ClientData:
        """They come from a separate generator, so that the training data do not change."""
        x = np.random.default_rng([2, number]).standard_normal((number, 3)).astype(np.float32)
        body = weights.encode({"x": x, "label": (x.sum(1) > 0).astype(np.int32)})
        key = keys.client_test_data("toy", "d1", client)
        stores.data.put(key, body)
        return ClientData(client=client, key=key, num_examples=number, sha256=hashlib.sha256(body).hexdigest())

    members = []
    for i in range(clients):
        name = f"client-{i:02d}"
        count = 3 + i
        body = examples(count)
        key = keys.client_data("toy", "d1", name)
        stores.data.put(key, body)
        sha256 = hashlib.sha256(body).hexdigest()
        members.append(ClientData(client=name, key=key, num_examples=count, sha256=sha256))
    test = examples(test_examples)
    key = keys.test_data("toy", "d1")
    stores.data.put(key, test)
    index = DataIndex(
        task="toy",
        dataset_id="d1",
        clients=tuple(members),
        # The first client has none.
        client_tests=tuple(put_test(member.client, number) for number, member in enumerate(members) if number),
        test=FileEntry(name="test", key=key, sha256=hashlib.sha256(test).hexdigest(), size=len(test)),
        test_examples=test_examples,
        source=source or {"split": "dirichlet"},
    )
    stores.data.put(keys.dataset_index("toy", "d1"), index.model_dump_json().encode())
    pointer = DatasetPointer(task="toy", dataset_id="d1", index_key=keys.dataset_index("toy", "d1"))
    stores.data.put(keys.dataset_pointer("toy"), pointer.model_dump_json().encode())


def put_live_pointer(stores: RoundStores, task: str, version: int) -> None:
    pointer = ServedPointer(task=task, version=version, manifest_sha256="0" * 64, promoted_at="2026-01-01T00:00:00Z")
    stores.models.put(keys.served_pointer(task), pointer.model_dump_json().encode())
