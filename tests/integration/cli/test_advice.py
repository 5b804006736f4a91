"""Run the commands that messages advise. The cloud is chosen by an option, so a command without it finds none."""

import json
import re
import shlex
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from typer.testing import CliRunner

from edgetrain.cli.app import app
from tests.helpers.advice import read_next
from tests.helpers.cloud.shell import Shell


@dataclass(frozen=True)
class User:
    """Types `--data-dir` in their own commands, and copies advised ones as they are."""

    elsewhere: Shell
    data_dir: Path

    def advice(self, *words: str, code: int = 0) -> list[str]:
        """Run a command, and return the words of the last command that it advises."""
        return last_advice(self.elsewhere.run(*words, "--data-dir", str(self.data_dir), code=code))


def last_advice(done) -> list[str]:
    return shlex.split(re.findall(r"`edgetrain ([^`]+)`", done.stdout + done.stderr)[-1])


@pytest.fixture
def user(shell, tmp_path):
    return User(Shell(tmp_path / "no-cloud"), shell.data_dir)


def test_from_setup_to_the_model_of_that_run(user, shell, tmp_path):
    setup = user.elsewhere.run("setup", "--no-coco", "--data-dir", str(user.data_dir))
    (advice,) = re.findall(r"`edgetrain (federate [^`]+)`", setup.stdout + setup.stderr)
    first = user.elsewhere.run(*shlex.split(advice))
    version = int(re.search(r"model digits version (\d+)", first.stdout)[1])
    later = user.advice("federate", "--task", "digits", "--rounds", "1", "--clients-per-round", "2", "--detach")
    assert f"model digits version {version + 1}" in user.elsewhere.run(*later).stdout
    user.elsewhere.run(*last_advice(first), "--out", str(tmp_path / "model"))
    assert json.loads((tmp_path / "model" / "manifest.json").read_text())["version"] == version
    assert first.stdout.split()[1] in user.elsewhere.run(*user.advice("runs", "show", "none", code=2)).stdout


def test_from_a_new_user_to_a_token_and_from_a_taken_name_to_a_free_one(user, shell):
    adding = ("users", "add", "advised", "--scopes", "detect")
    assert user.elsewhere.run(*user.advice(*adding)).stdout.count(".") == 2
    user.elsewhere.run(*user.advice(*adding, code=2))
    assert "advised" not in shell.run("users", "list").stdout


def test_from_a_budget_that_refuses_a_run_to_none(user, shell):
    shell.run("privacy", "budget", "digits", "--epsilon", "1")
    plain = ("federate", "--task", "digits", "--rounds", "1", "--clients-per-round", "2")
    user.elsewhere.run(*user.advice(*plain, code=2))
    shell.run(*plain)


@pytest.fixture
def run(shell, tmp_path, monkeypatch):
    """Return a function that runs a command in this process, next to five meters' logs, and returns what it prints."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EDGETRAIN_DATA_DIR", str(shell.data_dir))
    Path("meters").mkdir()
    for number in range(5):
        kwh = np.sin(np.arange(200) / 4) + np.random.default_rng(number).normal(2, 0.1, 200)
        log = {"time": pd.date_range("2024-03-01", periods=200, freq="h"), "kwh": kwh, "heat": 3 * kwh}
        pd.DataFrame(log).to_csv(f"meters/m{number}.csv", index=False)

    def run_command(line: str | list[str], more: str = "", code: int = 0) -> str:
        words = shlex.split(line) if isinstance(line, str) else line
        done = CliRunner().invoke(app, [*words, *shlex.split(more)], catch_exceptions=False)
        assert done.exit_code == code, f"{words}: {done.output}"
        return done.output

    return run_command


def test_each_next_step_from_an_import_to_an_updated_task(run):
    imported = run("data import --task stepwise --csv meters --label-column kwh --model trees")
    assert "version 1" in run(read_next(imported), "--rounds 1")
    refused = run("data hold-out --task stepwise", code=2)
    assert re.findall("--[a-z-]+", refused) == ["--evaluation-clients", "--test-share"]
    assert "version 2" in run(read_next(imported), "--rounds 1 --base-version 1 --evaluation-clients 2")
    for file in Path("meters").iterdir():
        pd.read_csv(file).assign(tariff=["day", "night"] * 100).to_csv(file, index=False)
    assert "Next:" in run(read_next(run("tasks update stepwise --csv meters")), "--test-share 0.3")


def test_what_verdicts_advise_for_a_network(run):
    run(read_next(run("tasks new tuned")))
    held_out = run("data hold-out --task tuned")
    tuned = run(read_next(held_out), "--rounds 2 --learning-rate 0.01 --keep best --clients-per-round 2")
    assert "the best by its accuracy on the validation examples" in tuned


def test_what_verdicts_advise_for_a_private_model(run):
    imported = run("data import --task bounded --csv meters --label-column kwh --bounds kwh=0:4 --bounds heat=0:12")
    assert "version 1" in run(read_next(imported), "--rounds 1 --example-epsilon 3 --server-learning-rate 0.01")


def test_what_verdicts_advise_for_versions(run):
    run(read_next(run("data import --task hourly --csv meters --label-column kwh --ahead 1h --test-clients 0.2")))
    run("federate --task hourly")
    other = pd.read_csv("meters/m0.csv").assign(kwh=np.random.default_rng(0).uniform(1, 3, 200))
    other.to_csv("other.csv", index=False)
    assert "train on them together with the earlier ones" in run("evaluate hourly --data other.csv")
    for place in ("", "--data meters"):
        compared = run("evaluate hourly --version 1 --version 2", place)
        assert re.findall(r"^hourly version (\d):", compared, re.MULTILINE) == ["1", "2"]
    assert "version 2 is live" in run("models promote hourly --version 2")
