"""Minimal runs with all features of a federation, and their stored results."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from edgetrain import keys
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import connect
from edgetrain.contracts import ClosedRound, Manifest, SealedRound
from edgetrain.errors import RunNotFound
from edgetrain.importing.client_tests import hold_out
from edgetrain.importing.task_data import import_data
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.runs.records import read_run_state
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.base import read_record
from edgetrain.storage.executions import Execution
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task
from tests.helpers.faults.playing import Playing, is_typed, require, sha256

TASK = "digits"
MODEL = "mlp"
CLIENTS = 3
ROUNDS = 2
#: All clients are needed. There are two batches, two tiles, and a strategy with a state.
RUN_INPUT: Mapping[str, Any] = {
    "task": TASK,
    "rounds": ROUNDS,
    "clients_per_round": CLIENTS,
    "min_clients": CLIENTS,
    "max_concurrency": 2,
    "updates_per_tile": 2,
    "strategy": {"name": "fedavgm"},
    "evaluation_clients": 2,
    "client": {"epochs": 1},
    "seed": 11,
}


@dataclass(frozen=True)
class Bytes:
    """The content that must not depend on faults: by key without the run's id.
    `refused` has clients by round, with the error.
    """

    models: Mapping[str, str]
    accepted: Mapping[int, tuple[tuple[str, int, str], ...]]
    refused: Mapping[int, tuple[tuple[str, str], ...]]
    published: str


class Runs(Playing[Bytes]):
    """Federated runs in a cloud."""

    def __init__(self, connection: Connection) -> None:
        self.federation = connect(connection)
        super().__init__(self.federation.executions)

    def provide(self) -> None:
        """Import data and build a program."""
        task = get_task(TASK)
        import_data(self.federation, task, Split(clients=CLIENTS, alpha=0.5, seed=5))
        hold_out(self.federation, TASK, share=0.1, seed=5)
        built = load_or_build(task, MODEL)
        upload_program(self.federation.models, TASK, built.program_id, built.files)

    def start(self, play_id: str, name: str, changes: Mapping[str, Any]) -> str:
        return self._start(name, json.dumps({**RUN_INPUT, **changes, "run_id": play_id}))

    def start_again(self, play_id: str, changes: Mapping[str, Any]) -> tuple[str, str]:
        """Start the same run again, which continues where it was."""
        return play_id, self.start(play_id, f"{play_id}-again", changes)

    def left_of(self, play_id: str) -> Bytes:
        """Return the recomputed hashes of all models and strategy states."""
        runs = self.federation.runs
        models = {"00000": sha256(runs.get(keys.global_model(play_id, 0)))}
        accepted = {}
        refused = {}
        for number in range(1, ROUNDS + 1):
            closed = read_record(runs, keys.closed_round(play_id, number), ClosedRound)
            for pointer in (closed.next, *closed.state):
                models[pointer.key.removeprefix(keys.run_prefix(play_id))] = sha256(runs.get(pointer.key))
            sealed = read_record(runs, keys.sealed_round(play_id, number), SealedRound)
            accepted[number] = tuple(
                (
                    update.client,
                    update.num_examples,
                    _tensors_sha256(runs.get(update.key, version_id=update.version_id)),
                )
                for update in sealed.accepted
            )
            refused[number] = tuple((refusal.client, refusal.error) for refusal in closed.refused)
        return Bytes(models, accepted, refused, self._published(play_id))

    def _published(self, run_id: str) -> str:
        row = self.federation.state_table.run(run_id)
        require(row.model_version is not None, f"nothing was published: {row}")
        key = keys.model_file(row.task, row.model_version or 0, keys.MANIFEST_FILE)
        files = read_record(self.federation.models, key, Manifest).files
        (weights,) = [file for file in files if file.name == keys.WEIGHTS_FILE]
        return sha256(self.federation.models.get(weights.key))

    def everything(self, play_id: str) -> object:
        return self.left_of(play_id), self.federation.state_table.run(play_id)

    def check_records(self, play_id: str) -> None:
        row = self.federation.state_table.run(play_id)
        require((row.status, row.rounds_done) == ("SUCCEEDED", ROUNDS), f"the run's row says {row}")

    def losses(self, play_id: str, at_most: int, made: Bytes, expected: Bytes) -> str:
        """Return the lost clients.

        There must not be too many, each needs a reason, and the others must be aggregated exactly.
        """
        if made.refused == expected.refused:
            return ""
        for number, refused in made.refused.items():
            require(len(refused) <= at_most, f"round {number} refused {refused}")
            require(all(is_typed(error) for _, error in refused), f"round {number} refused {refused}")
        verdict = verify_run(self.federation.runs, self.federation.models, play_id)
        require(not verdict.findings, f"not verified: {verdict.findings}")
        return str(dict(made.refused))

    def visible_failure(self, play_id: str, ended: Execution) -> str:
        require(is_typed(ended.error), f"the execution ended with {ended.error}: {ended.cause}")
        try:
            state = read_run_state(self.federation, play_id)
        except RunNotFound:  # it failed before its row was written, so only the execution has the reason
            return f"{ended.error}: {ended.cause}"
        shown = (state.status, state.error, state.cause)
        require(shown == ("FAILED", ended.error, ended.cause), f"the run shows {shown}, the execution {ended}")
        return f"{ended.error}: {ended.cause}"


def _tensors_sha256(update: bytes) -> str:
    """Hash an update without its header, which names the run."""
    return sha256(update[8 + int.from_bytes(update[:8], "little") :])
