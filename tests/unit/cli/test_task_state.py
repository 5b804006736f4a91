"""What `edgetrain tasks state` prints."""

import shlex
from typing import get_args

import pytest
import typer

from edgetrain.cli.app import app
from edgetrain.cli.display.task_state import print_details, print_table, write_command
from edgetrain.server.api.task_state.messages import Gap, NextStep, StepCode, Subject
from tests.helpers.fakes.task_facts import offer, state_of, with_clients, with_versions

ROLLED_BACK = state_of(with_versions(7, None, offer(1), rolled_back=7) | with_clients(3, suspended=3))
KINDS = get_args(Subject.model_fields["kind"].annotation)


@pytest.mark.parametrize(
    ("code", "kind"), [*((code, "version") for code in get_args(StepCode)), *(("solve_problem", one) for one in KINDS)]
)
def test_each_step_has_a_command_that_the_command_line_takes(code, kind):
    step = NextStep(code=code, title="", sentence="", subject=Subject(kind=kind, name="", id="r", version=2), beside=1)
    _, *words = shlex.split(write_command(state_of({}), step).replace(" N ", " 3 "))
    command = typer.main.get_command(app)
    context = None
    while hasattr(command, "list_commands"):
        context = command.context_class(command, parent=context)
        command = command.get_command(context, words.pop(0))
    assert command.make_context("edgetrain", words, parent=context).args == []


def test_the_details_name_the_offered_version_the_suspension_and_the_command(capsys):
    print_details(ROLLED_BACK)
    printed = " ".join(capsys.readouterr().out.split())
    assert "devices get version 1 (accuracy 91.0" in printed
    assert "rolled back version 7 devices 3 devices, 3 suspended, 3 with version 1" in printed
    assert "needs a person nothing" in printed
    assert "edgetrain devices restore NAME --fleet" in printed


def test_what_could_not_be_read_is_unknown(capsys):
    print_details(state_of({"gaps": (Gap(source="runs", sentence=""),)}))
    assert "running unknown schedule none needs a person unknown" in " ".join(capsys.readouterr().out.split())


def test_the_table_does_not_show_a_rejected_version(capsys):
    print_table([ROLLED_BACK])
    printed = capsys.readouterr().out
    assert ("version 1" in printed, "version 7" in printed) == (True, False)
