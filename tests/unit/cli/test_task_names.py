"""Every command with a task's name rejects an unknown task before it starts anything."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest
import typer

from edgetrain import keys
from edgetrain.cli.app import app
from edgetrain.cloud.federation import Federation
from tests.helpers.cli.outcome import Outcome

#: Commands that use the API or run on devices or at sites, without permissions in the account.
WITHOUT_RIGHTS = {"detect", "device run", "device train", "site approve", "site withdraw"}
WITHOUT_RIGHTS |= {"device forget-training", "site forget-training"}
#: Sites may be invited for a task that is then generated from their description.
#: A saved simulation brings its task along.
FOR_NEW_TASKS = {"sites invite", "sites describe", "models import-pretrained"}
#: Options of commands that need one of several.
CHOSEN = {"privacy budget": ("--lift",), "prune": ("--keep", "1")}


def command_lines(group: Any, *path: str) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield each command that takes a task, with its shortest command line."""
    for name, command in group.commands.items():
        if hasattr(command, "commands"):
            yield from command_lines(command, *path, name)
        elif any(parameter.name == "task" for parameter in command.params):
            full_name = " ".join((*path, name))
            yield full_name, (*path, name, *words_of(command), *CHOSEN.get(full_name, ()))


def words_of(command: Any) -> Iterator[str]:
    for parameter in command.params:
        if parameter.name == "task" or parameter.required:
            if parameter.param_type_name == "option":
                yield parameter.opts[0]
            yield "Digits" if parameter.name == "task" else "1"


LINES = {
    name: line
    for name, line in command_lines(typer.main.get_command(app))
    if name not in WITHOUT_RIGHTS | FOR_NEW_TASKS
}
# Its argument names the task. The option --task is only for a saved folder.
LINES["models download"] = ("models", "download", "Digits")


def test_the_walk_finds_the_commands() -> None:
    assert {"federate", "models list", "models rollout", "feedback accept", "data import", "tasks show"} <= LINES.keys()
    assert len(LINES) > 18


@pytest.mark.parametrize("name", LINES)
def test_a_task_that_does_not_exist(name: str, edgetrain_: Callable[..., Outcome], federation: Federation) -> None:
    outcome = edgetrain_(*LINES[name])
    assert outcome.code == 2
    assert outcome.sentence.startswith("there is no task 'Digits': expected one of detection, digits, femnist")
    assert federation.executions.known == {}


def test_a_task_from_another_machine(edgetrain_: Callable[..., Outcome], federation: Federation) -> None:
    federation.models.put(keys.program_pointer("weather"), b"{}")
    assert edgetrain_("models", "list", "--task", "weather").code == 0
    assert (
        "expected one of detection, digits, femnist, objects, shakespeare, weather"
        in edgetrain_("models", "list", "--task", "x").stderr
    )
