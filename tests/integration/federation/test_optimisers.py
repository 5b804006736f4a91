"""A strategy with a state, FedProx and a schedule in the deployed state machine:
stopped, resumed, and recomputed from stored objects.
"""

import hashlib
import json
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.documents.runs import RunDocument, VerifiedRunDocument
from edgetrain.runs.strategies import upload_strategy
from tests.helpers.cloud.player import PATIENCE_SECONDS, TASK, Player
from tests.helpers.forks.commands import forked_edgetrain
from tests.helpers.project import ROOT

ROUNDS = 4
GIVEN = {
    "rounds": ROUNDS,
    "clients_per_round": 4,
    "seed": 5,
    "strategy": {"name": "fedyogi", "server_learning_rate": 0.02, "schedule": {"name": "cosine", "final": 0.1}},
    "client": {
        "steps": 6,
        "proximal_mu": 0.05,
        "clip_norm": 5.0,
        "schedule": {"name": "step", "gamma": 0.5, "every": 2},
    },
    "max_update_norm": 50.0,
}

#: Adds half of this round's mean update to half of the previous one's.
CUSTOM_STRATEGY = """
from dataclasses import dataclass

@dataclass(frozen=True)
class Halves:
    share: float = 0.5

    def init(self, params):
        return {"last": params * 0.0}

    def apply(self, params, state, sums):
        mean = sums.mean()
        return (params + self.share * (mean + state["last"])).astype("float32"), {"last": mean}
"""


@pytest.fixture(scope="module")
def undisturbed(player: Player) -> RunDocument:
    player.data(clients=6, seed=1)
    ended = player.play(run_id="yogi", **GIVEN)
    assert (ended.status, ended.error) == ("SUCCEEDED", None)
    return player.document("yogi")


def made(run: RunDocument) -> list[tuple[str, list[tuple[str, str]]]]:
    """Return the SHA-256 of the model and of each array of the state after each round."""
    return [
        (round_.next_global_sha256, [(array.name, array.sha256) for array in round_.state]) for round_ in run.rounds
    ]


def test_a_run_that_was_stopped_and_resumed_has_the_same_bytes(
    player: Player, undisturbed: RunDocument, tmp_path: Path
) -> None:
    player.data(clients=6, seed=1)
    with player.held(3, tmp_path) as wait_until_held:
        arn = player.start(run_id="yogi-stopped", **GIVEN)
        wait_until_held()
        player.steps.stop_execution(executionArn=arn, error="Stopped", cause="by the test")
    assert player.wait(arn).status == "ABORTED"
    assert player.play(run_id="yogi-stopped", **GIVEN).status == "SUCCEEDED"
    resumed = player.document("yogi-stopped")
    assert len(resumed.rounds) == ROUNDS
    assert made(resumed) == made(undisturbed)


def test_a_closing_that_is_lost_before_its_answer_leaves_the_same_bytes(
    player: Player, undisturbed: RunDocument, once
) -> None:
    """The function ends after its last write. The retry finds the existing objects."""
    player.data(clients=6, seed=1)
    lost = once(
        "import real_handler; real_handler.handler(event, __import__('types').SimpleNamespace("
        "function_name='f', memory_limit_in_mb=1, invoked_function_arn='arn', aws_request_id='id')); os._exit(1)"
    )
    with player.faulty("CloseRound", lost):
        assert player.play(run_id="yogi-lost", **GIVEN).status == "SUCCEEDED"
    assert made(player.document("yogi-lost")) == made(undisturbed)


@pytest.mark.account("A run: a strategy with a state")
def test_the_state_lies_in_the_bucket_as_it_is_recorded(player: Player, undisturbed: RunDocument) -> None:
    store = player.federation.runs
    for round_ in undisturbed.rounds:
        assert [array.name for array in round_.state] == ["m", "v"]
        for array in round_.state:
            body = store.get(array.key)
            assert hashlib.sha256(body).hexdigest() == array.sha256
            assert np.isfinite(np.frombuffer(body, "<f8")).all()
            assert array.name == "m" or np.frombuffer(body, "<f8").min() > 0


def test_the_rates_follow_their_schedules(undisturbed: RunDocument) -> None:
    first = undisturbed.client.learning_rate
    assert [round_.client_learning_rate for round_ in undisturbed.rounds] == [first, first, first / 2, first / 2]
    rates = [round_.server_learning_rate for round_ in undisturbed.rounds]
    assert rates[0] == 0.02
    assert rates == sorted(set(rates), reverse=True)


@pytest.mark.account("A run: FedYogi, FedProx, clipping, schedules")
def test_the_model_learns(undisturbed: RunDocument) -> None:
    losses = [round_.loss for round_ in undisturbed.rounds]
    assert losses[-1] < losses[0]  # type: ignore[operator]
    assert not any(round_.refused for round_ in undisturbed.rounds)


@pytest.mark.parametrize("name", ["fedavgm", "fedadagrad", "fedadam"])
def test_the_other_strategies_are_played_and_an_outsider_recomputes_them(player: Player, name: str) -> None:
    player.data(clients=6, seed=1)
    given = {"rounds": 3, "clients_per_round": 3, "client": {"full_batch": True}, "strategy": {"name": name}}
    assert player.play(run_id=name, **given).status == "SUCCEEDED"
    assert recomputed(player, player.document(name)) == 3


def test_an_outsider_recomputes_every_round(player: Player, undisturbed: RunDocument) -> None:
    assert recomputed(player, undisturbed) == ROUNDS


def verify(player: Player, run_id: str, *options: str) -> tuple[int, VerifiedRunDocument]:
    """Run `edgetrain verify --json`, and return its exit code and its output."""
    done = subprocess.run(
        [*forked_edgetrain(), "verify", run_id, "--json", *options],
        env={**os.environ, **player.cloud.connection.environment()},
        capture_output=True,
        text=True,
        cwd=ROOT,
        timeout=PATIENCE_SECONDS,
    )
    return done.returncode, VerifiedRunDocument.model_validate_json(done.stdout)


@pytest.mark.account("Proof: `edgetrain verify`")
def test_a_run_is_verified_from_its_objects(player: Player, undisturbed: RunDocument) -> None:
    code, result = verify(player, "yogi")
    assert (code, result.verified, result.chained, result.findings) == (0, True, True, ())
    assert [round_.recomputed for round_ in result.rounds] == [True] * ROUNDS
    head = player.federation.runs.get(keys.closed_round("yogi", ROUNDS))
    assert result.head_sha256 == hashlib.sha256(head).hexdigest()


def test_a_users_own_strategy_closes_the_rounds(player: Player, tmp_path: Path) -> None:
    player.data(clients=6, seed=1)
    file = tmp_path / "halves.py"
    given = {"task": TASK, "rounds": 2, "clients_per_round": 3, "strategy": {}}
    file.write_text(CUSTOM_STRATEGY)
    upload_strategy(player.federation.models, file, given)
    assert player.play(run_id="own", **given).status == "SUCCEEDED"
    assert [[array.name for array in round_.state] for round_ in player.document("own").rounds] == [["last"], ["last"]]
    code, result = verify(player, "own", "--allow-code", str(file))
    assert (code, [round_.recomputed for round_ in result.rounds]) == (0, [True, True])


def test_clients_keep_their_state_when_a_run_is_stopped_and_resumed(player: Player, tmp_path: Path) -> None:
    player.data(clients=6, seed=1)
    given = {"rounds": ROUNDS, "clients_per_round": 5, "strategy": {"name": "scaffold"}, "client": {"steps": 3}}
    assert player.play(run_id="scaffold", **given).status == "SUCCEEDED"
    assert len(list(player.federation.data.keys(keys.client_states("client-000", "scaffold")))) == 2
    with player.held(3, tmp_path) as wait_until_held:
        arn = player.start(run_id="scaffold-stopped", **given)
        wait_until_held()
        player.steps.stop_execution(executionArn=arn, error="Stopped", cause="by the test")
    assert player.wait(arn).status == "ABORTED"
    assert player.play(run_id="scaffold-stopped", **given).status == "SUCCEEDED"
    assert made(player.document("scaffold-stopped")) == made(player.document("scaffold"))
    code, result = verify(player, "scaffold-stopped")
    assert (code, [round_.recomputed for round_ in result.rounds]) == (0, [True] * ROUNDS)


@pytest.mark.account("Proof: a turned bit is named")
def test_a_bit_that_was_turned_is_named(player: Player, undisturbed: RunDocument) -> None:
    """Only a user who may delete objects can do this, because the bucket prevents overwriting."""
    store = player.federation.runs
    key = keys.global_model("yogi", 2)
    s3 = player.cloud.connection.client("s3")
    where = {"Bucket": player.federation.outputs.runs_bucket, "Key": key}
    body = store.get(key)
    turned = bytearray(body)
    turned[len(body) // 2] ^= 1
    over = [s3.delete_object(**where)["VersionId"]]
    try:
        over.append(store.put_once(key, bytes(turned)).stored.version_id)
        code, result = verify(player, "yogi")
    finally:
        for version in reversed(over):
            s3.delete_object(**where, VersionId=version)
    assert store.get(key) == body
    assert (code, result.verified) == (1, False)
    assert [(finding.code, finding.round, finding.key, finding.byte) for finding in result.findings] == [
        ("altered", 2, key, len(body) // 2)
    ]
    assert [round_.recomputed for round_ in result.rounds] == [True, False, True, True]


def recomputed(player: Player, run: RunDocument) -> int:
    """Return the number of rounds that examples/recompute_round.py reproduces exactly."""
    done = subprocess.run(
        [sys.executable, str(ROOT / "examples" / "recompute_round.py")],
        input=json.dumps(run.model_dump(mode="json")),
        env={**os.environ, **player.cloud.connection.environment()},
        capture_output=True,
        text=True,
        timeout=PATIENCE_SECONDS,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.count("the same bits")
