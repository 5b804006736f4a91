"""Concurrent requests for one run, a run that is stopped and resumed by its id, and two independent clouds."""

from pathlib import Path
from typing import Any

from edgetrain.cloud.clouds import find_connection
from edgetrain.cloud.federation import connect
from tests.helpers.cloud.copies import copy_deployment
from tests.helpers.cloud.player import Player
from tests.helpers.cloud.session import Cloud
from tests.helpers.cloud.shell import PATIENCE_SECONDS, Shell, wait_for

GIVEN = ("--task", "digits", "--rounds", "4", "--clients-per-round", "4", "--seed", "7")
IMPORT = ("data", "import", "--task", "digits", "--clients", "20", "--alpha", "0.3", "--model", "mlp")


def models(run: dict[str, Any]) -> list[str]:
    """Return the SHA-256 of the model after each round."""
    return [round_["next_global_sha256"] for round_ in run["rounds"]]


def test_two_federate_with_one_run_id_at_once_share_its_execution(shell: Shell) -> None:
    both = [shell.start("federate", *GIVEN, "--run-id", "asked-twice") for _ in range(2)]
    response = [process.communicate(timeout=PATIENCE_SECONDS)[0] for process in both]
    assert [process.returncode for process in both] == [0, 0], response
    for text in response:
        assert "round 4/4" in text
        assert "run asked-twice: 4 rounds, model digits version" in text
    (run,) = [run for run in shell.json("runs", "list")["runs"] if run["run_id"] == "asked-twice"]
    assert run["execution_arn"].endswith(":asked-twice")  # the first execution, and the only one
    # Another input, or a repeated request, starts nothing.
    refused = shell.json("federate", *GIVEN, "--run-id", "asked-twice", "--epochs", "3", code=2)
    assert refused["error"]["code"] == "RunInputDiffers"
    assert "client.epochs was None, now 3" in refused["error"]["message"]
    again = shell.run("runs", "resume", "asked-twice")
    assert "is already complete" in again.stderr
    assert shell.json("runs", "show", "asked-twice")["execution_arn"] == run["execution_arn"]


def player_of(shell: Shell) -> Player:
    """Return a player for the cloud of the shell."""
    embedded = find_connection("local", shell.data_dir, None)
    return Player(Cloud(embedded, shell.data_dir, connect(embedded), shell.data_dir / "decisions.jsonl"))


def test_a_run_is_resumed_by_only_its_id(shell: Shell, tmp_path: Path) -> None:
    undisturbed = shell.json("federate", *GIVEN, "--run-id", "undisturbed")
    with player_of(shell).held(2, tmp_path):
        playing = shell.start("federate", *GIVEN, "--run-id", "stopped")
        wait_for(playing, "round 1/4")
        shell.run("runs", "stop", "stopped")
    rest, _ = playing.communicate(timeout=PATIENCE_SECONDS)
    assert playing.returncode == 1, rest
    assert "RunStopped" in rest
    resumed = shell.json("runs", "resume", "stopped")
    assert resumed["status"] == "SUCCEEDED"
    assert resumed["execution_arn"].endswith(":stopped.2")
    assert models(resumed) == models(undisturbed)
    assert resumed["model"]["sha256"] == undisturbed["model"]["sha256"]


def test_two_concurrent_clouds_play_the_same_run(shell: Shell, tmp_path: Path) -> None:
    """The clouds have separate ports, data directories and processes.

    They do not share runs, and produce identical bytes.
    """
    other = Shell(tmp_path / "cloud")
    copy_deployment(other.data_dir)
    try:
        other.run("up", "--detach", "--port", "0")
        other.run(*IMPORT)
        assert other.json("status")["endpoint"] != shell.json("status")["endpoint"]
        both = [command_line.start("federate", *GIVEN, "--run-id", "in-both") for command_line in (shell, other)]
        response = [process.communicate(timeout=PATIENCE_SECONDS)[0] for process in both]
        assert [process.returncode for process in both] == [0, 0], response
        first, second = (command_line.json("runs", "show", "in-both") for command_line in (shell, other))
        assert models(first) == models(second)
        assert [run["run_id"] for run in other.json("runs", "list")["runs"]] == ["in-both"]
    finally:
        other.run("down")
