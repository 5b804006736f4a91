"""Run the commands that messages advise. The cloud is chosen by an option, so a command without it finds none."""

import json
import re
import shlex
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.helpers.cloud.shell import Shell

pytestmark = pytest.mark.slow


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
    first = user.elsewhere.run(*user.advice("setup"))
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
