"""Run an operator's command in this process."""

from typer.testing import CliRunner

from edgetrain.cli.app import app


def operate(line):
    done = CliRunner().invoke(app, line, catch_exceptions=False)
    assert done.exit_code == 0, done.output
    return done
