"""Private runs in the deployed application: as in a simulation, provable, and within the budget."""

import secrets
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from edgetrain import keys
from edgetrain.importing.imports import import_task
from edgetrain.runs.privacy.budgets import open_seeds, read_privacy, set_budget
from edgetrain.runs.records import stop_run
from edgetrain.sdk.simulation.simulate import simulate
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task
from tests.helpers.cloud.player import MODEL, TASK, Player

PRIVACY = {"clip_norm": "adaptive", "noise_multiplier": 1.0}
GIVEN = {"rounds": 2, "clients_per_round": 3, "seed": 7, "privacy": PRIVACY}
DATA = Split(clients=6, alpha=0.5, seed=1)
SECRET = bytes(range(32))


@pytest.mark.essential
def test_a_private_run_is_played_proven_and_counted(player: Player, monkeypatch: pytest.MonkeyPatch) -> None:
    import_task(player.federation, get_task(TASK), DATA, model=MODEL, progress=lambda _: None)
    seeds = open_seeds(player.cloud.connection)
    key = keys.noise_seed("private")
    seeds.put_once(key, SECRET)  # the run finds it, and uses it
    ended = player.play(run_id="private", **GIVEN)
    assert (ended.status, ended.error) == ("SUCCEEDED", None)

    # The same secret gives a simulation the same clients, the same noise and the same bytes.
    monkeypatch.setattr(secrets, "token_bytes", lambda count=32: SECRET[:count])
    deployed = player.document("private")
    simulated = simulate(TASK, model=MODEL, data=DATA, processes=1, **GIVEN).run
    assert [played.next_global_sha256 for played in deployed.rounds] == [
        played.next_global_sha256 for played in simulated.rounds
    ]

    runs = player.federation.runs
    models = player.federation.models
    with pytest.raises(ClientError, match="AccessDenied"):
        runs.get(key)
    assert all(verdict.recomputed for verdict in verify_run(runs, models, "private", seeds=seeds).rounds)
    assert verify_run(runs, models, "private").verified

    spent = read_privacy(player.federation, TASK)
    assert ("private", 2) in [(run.run_id, run.rounds) for run in spent.runs]  # other tests count, too
    set_budget(player.federation, TASK, spent.epsilon + 0.1, None)
    try:
        ended = player.play(run_id="beyond", **GIVEN)
    finally:
        set_budget(player.federation, TASK, None, None)
    assert (ended.status, ended.error) == ("FAILED", "PrivacyBudgetSpent")


def test_a_run_protects_examples_from_its_input_alone_and_is_proven(player: Player) -> None:
    import_task(player.federation, get_task(TASK), DATA, model=MODEL, progress=lambda _: None)
    given = {"run_id": "examples", "clients_per_round": 3, "client": {"steps": 5}, "example_privacy": {"epsilon": 4}}
    ended = player.play(rounds=2, **given)
    assert (ended.status, ended.error) == ("SUCCEEDED", None)
    last = player.document("examples").rounds[-1]
    assert (len(last.updates), last.train_loss, last.example_epsilon) == (3, None, pytest.approx(4, abs=0.01))
    assert verify_run(player.federation.runs, player.federation.models, "examples").verified

    ended = player.play(rounds=3, **given)
    assert (ended.status, ended.error) == ("FAILED", "PrivacyBudgetSpent")
    assert player.document("examples").status == "SUCCEEDED"


def test_a_run_keeps_room_for_its_rounds_until_it_is_stopped(player: Player, tmp_path: Path) -> None:
    import_task(player.federation, get_task(TASK), DATA, model=MODEL, progress=lambda _: None)
    try:
        with player.held(1, tmp_path) as arrives:
            arn = player.start(run_id="long", **{**GIVEN, "rounds": 9})
            arrives()
            spent = read_privacy(player.federation, TASK)
            assert [(run.rounds, run.reserved_rounds) for run in spent.runs if run.run_id == "long"] == [(1, 8)]
            set_budget(player.federation, TASK, spent.reserved_epsilon + 0.01, None)
            assert player.play(run_id="beside", **GIVEN).error == "PrivacyBudgetSpent"
            stop_run(player.federation, "long")
            player.wait(arn)
        assert player.play(run_id="after", **GIVEN).status == "SUCCEEDED"
    finally:
        set_budget(player.federation, TASK, None, None)
