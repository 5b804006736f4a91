"""Run commands in this process, so that TensorFlow is imported once."""

from typer.testing import CliRunner

from edgetrain.cli.app import app
from tests.helpers.cli.outcome import Outcome

USERS_MISTAKE = 2


class Refused(Exception):
    """A command has refused what it was given."""


def run_command(*words: object) -> Outcome:
    """Return the output of a command that succeeds, or raise `Refused` with its message."""
    print("$ edgetrain", *words)  # noqa: T201 (pytest shows it after a failure)
    done = CliRunner().invoke(app, [*map(str, words)], catch_exceptions=False)
    if done.exit_code == USERS_MISTAKE:
        raise Refused(" ".join(done.stderr.rpartition("edgetrain: ")[2].split()))
    assert done.exit_code == 0, done.output
    return Outcome(done.exit_code, done.stdout, done.stderr)
