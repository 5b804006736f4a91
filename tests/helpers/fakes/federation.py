"""An in-memory federation with the records of runs, without actual training."""

import hashlib
import json
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from edgetrain import __version__, keys
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.outputs import Outputs
from edgetrain.contracts import (
    ClientData,
    ClientSettings,
    ClosedRound,
    Cohort,
    EvaluatedRound,
    FileEntry,
    Manifest,
    ModelPointer,
    NumberFormat,
    Receipt,
    Refusal,
    ReportedRound,
    RunInput,
    RunRecord,
    RunRow,
    SpentPrivacy,
    UpdateEntry,
)
from edgetrain.storage.base import write_record
from edgetrain.storage.executions import Execution
from tests.helpers.fakes.stores import MemoryStateTable, MemoryStore, MemoryTickets

ARN = "arn:aws:states:us-east-1:123456789012:execution:FederatedTraining:"
OUTPUTS = Outputs(
    "data-bucket",
    "runs-bucket",
    "models-bucket",
    "ledger-table",
    "arn:aws:states:::stateMachine:F",
    release=__version__,
)
CREATED = "2026-01-02T03:04:05.000+00:00"
DIGEST = "0" * 64


@dataclass
class MemoryExecutions:
    """Executions by ARN. `on_start` is called for each start, and `on_look` before each description."""

    known: dict[str, Execution] = field(default_factory=dict)
    inputs: dict[str, dict] = field(default_factory=dict)
    on_start: Callable[[str, dict], None] | None = None
    on_look: Callable[[], None] | None = None

    def start(self, name: str, document: str) -> str | None:
        standing = self.known.get(ARN + name)
        if standing is not None:
            return standing.arn if (standing.status, standing.input) == ("RUNNING", document) else None
        self.known[ARN + name] = Execution(ARN + name, "RUNNING", input=document)
        self.inputs[ARN + name] = json.loads(document)
        if self.on_start is not None:
            self.on_start(ARN + name, self.inputs[ARN + name])
        return ARN + name

    def describe(self, arn: str) -> Execution | None:
        if self.on_look is not None:
            self.on_look()
        return self.known.get(arn)

    def list_running(self) -> list[Execution]:
        return [one for one in self.known.values() if one.status == "RUNNING"]

    def named(self, name: str) -> Execution | None:
        return self.known.get(ARN + name)

    def list_newest(self, count: int) -> list[str]:
        return [arn.removeprefix(ARN) for arn in reversed(self.known)][:count]

    def stop(self, arn: str, cause: str) -> None:
        self.end(arn, "ABORTED", "RunStopped", cause)

    def end(self, arn: str, status: str, error: str | None = None, cause: str | None = None) -> None:
        self.known[arn] = replace(self.known[arn], status=status, error=error, cause=cause)


def memory_federation() -> Federation:
    return Federation(
        outputs=OUTPUTS,
        data=MemoryStore(),
        runs=MemoryStore(),
        models=MemoryStore(),
        state_table=MemoryStateTable(),
        tickets=MemoryTickets(),
        executions=MemoryExecutions(),
        is_local=True,
    )


@dataclass
class PlayedRun:
    """Writes a run's records in the order of the steps."""

    federation: Federation
    run_id: str
    arn: str
    given: RunInput

    @classmethod
    def begin(cls, federation: Federation, arn: str, document: dict) -> "PlayedRun":
        """Simulate StartRun."""
        run_id = document.get("run_id") or arn.rsplit(":", 1)[-1]
        given = RunInput.model_validate({**document, "run_id": run_id})
        run = cls(federation, run_id, arn, given)
        record = RunRecord(
            format=2,
            run_id=run_id,
            task=given.task,
            input=given,
            client=given.client.over(ClientSettings()),
            dataset_id="dataset",
            index_key=keys.dataset_index(given.task, "dataset"),
            program_id="program",
            initial_sha256=DIGEST,
            execution_arn=arn,
            created_at=CREATED,
            code_version="0",
            clients=None,
            count_sensitivity=1,
            counts_device_rounds=True,
            min_group=0,
            client_means=(),
        )
        write_record(federation.runs, keys.run_record(run_id), record)
        federation.state_table.create_run(
            RunRow(
                run_id=run_id,
                task=given.task,
                status="RUNNING",
                execution_arn=arn,
                created_at=CREATED,
                rounds=given.rounds,
            )
        )
        return run

    def cohort(self, number: int, clients: int = 3, *, started_at: float = 1000.0) -> None:
        """Simulate SelectClients."""
        cohort = Cohort(
            run_id=self.run_id,
            round=number,
            clients=tuple(
                ClientData(client=name, key=f"datasets/{name}", num_examples=10, sha256=DIGEST)
                for name in names(clients)
            ),
            base=self.model(number - 1),
            number_format=NumberFormat(cohort_size=clients, max_abs_delta=8.0, max_examples=2**20, fraction_bits=27),
            started_at=started_at,
        )
        write_record(self.federation.runs, keys.cohort(self.run_id, number), cohort)

    def receipt(self, number: int, client: str) -> None:
        """Simulate one client of TrainClients."""
        self.federation.state_table.put_receipt(
            Receipt(
                run_id=self.run_id,
                round=number,
                client=client,
                key=keys.update(self.run_id, number, client),
                version_id="0",
                sha256=DIGEST,
                size=1,
                num_examples=10,
            )
        )

    def refuse(self, number: int, client: str) -> Refusal:
        refusal = Refusal(
            run_id=self.run_id, round=number, client=client, error="UpdateNotFinite", message="w holds NaN"
        )
        self.federation.state_table.put_refusal(refusal)
        return refusal

    def evaluated(
        self, number: int, accuracy: float | None, *, clients: int = 3, refused: int = 0, epsilon: float | None = None
    ) -> None:
        """Simulate a complete round.

        Its last `refused` clients are rejected. Without `accuracy`, clients will report its metrics.
        """
        self.cohort(number, clients)
        accepted = names(clients)[: clients - refused]
        bad = names(clients)[clients - refused :]
        closed = ClosedRound(
            round=number,
            base=self.model(number - 1),
            next=self.model(number),
            updates=tuple(
                UpdateEntry(
                    client=name,
                    key=keys.update(self.run_id, number, name),
                    version_id="0",
                    sha256=DIGEST,
                    num_examples=10,
                )
                for name in accepted
            ),
            refused=tuple(self.refuse(number, name) for name in bad),
            examples=10 * len(accepted),
            previous_sha256=DIGEST,
            cohort_sha256=DIGEST,
            sealed_sha256=DIGEST,
            train_loss=0.5,
            started_at=1000.0,
            closed_at=1001.0,
            privacy=None if epsilon is None else SpentPrivacy(epsilon=epsilon, delta=1e-5, next_clip_norm=0.5),
        )
        record = EvaluatedRound(
            closed=closed, metrics=_metrics(accuracy), evaluated_at=1001.5, is_reported=accuracy is None
        )
        write_record(self.federation.runs, keys.evaluated_round(self.run_id, number), record)
        self._change(rounds_done=number)

    def reported(self, number: int, accuracy: float | None, **fields: object) -> None:
        """Simulate a complete round whose model two devices have measured on 50 examples,
        or none without `accuracy`.
        """
        self.evaluated(number, None)
        who = {"devices": ("porch", "shed"), "examples": 50} if accuracy else {"examples": 0, "why": "nobody came"}
        record = ReportedRound(
            round=number, metrics=_metrics(accuracy), sites=(), clients=(), spread={}, **who, **fields
        )
        write_record(self.federation.runs, keys.reported_round(self.run_id, number), record)

    def publish(self, accuracy: float | None) -> None:
        """Simulate PublishModel and the end of the run."""
        version = self.federation.state_table.claim_version(self.given.task, self.run_id)
        bodies = {keys.WEIGHTS_FILE: b"weights", keys.PROGRAM_FILE: b"program", keys.SPEC_FILE: b"{}"}
        files = []
        for name, body in bodies.items():
            key = keys.model_file(self.given.task, version, name)
            self.federation.models.put_once(key, body)
            files.append(FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body)))
        manifest = Manifest(
            task=self.given.task,
            version=version,
            created_at=CREATED,
            files=tuple(files),
            metrics=_metrics(accuracy),
            lineage={"architecture": "federated", "run_id": self.run_id},
        )
        key = keys.model_file(self.given.task, version, keys.MANIFEST_FILE)
        write_record(self.federation.models, key, manifest)
        self._change(status="SUCCEEDED", model_version=version)
        self.federation.executions.end(self.arn, "SUCCEEDED")

    def fail(self, error: str, cause: str) -> None:
        """Simulate FailRun."""
        self._change(status="FAILED", error=error, cause=cause)
        self.federation.executions.end(self.arn, "FAILED", error, cause)

    def model(self, number: int) -> ModelPointer:
        return ModelPointer(key=keys.global_model(self.run_id, number), sha256=DIGEST)

    def _change(self, **fields: object) -> None:
        self.federation.state_table.change_run(self.run_id, lambda row: row.model_copy(update=fields))


def _metrics(accuracy: float | None) -> dict[str, float]:
    return {} if accuracy is None else {"accuracy": accuracy, "loss": 1 - accuracy}


def names(clients: int) -> list[str]:
    return [f"client-{number:03d}" for number in range(clients)]


def play(
    federation: Federation,
    arn: str,
    document: dict,
    accuracies: tuple[float, ...] = (0.5, 0.9),
    *,
    publishes: bool = True,
) -> PlayedRun:
    """Simulate a complete run. The last client of the first round is rejected."""
    run = PlayedRun.begin(federation, arn, document)
    for number, accuracy in enumerate(accuracies, 1):
        run.evaluated(number, accuracy, refused=1 if number == 1 else 0)
    if publishes:
        run.publish(accuracies[-1])
    return run
