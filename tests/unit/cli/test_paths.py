"""`~` is expanded in all paths, because shells leave it in `--out=~/x`."""

import inspect
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, get_type_hints

import pytest
import typer

from edgetrain.cli import groups
from edgetrain.cli.app import app


class Taken(Exception):
    """The home folder was used in a path."""


def commands(group: typer.Typer, name: str = "edgetrain") -> Iterator[tuple[str, Callable[..., Any]]]:
    """Yield all commands of a group and its subgroups."""
    for command in group.registered_commands:
        assert command.callback is not None
        yield f"{name} {command.name or command.callback.__name__}", command.callback
    for inner in group.registered_groups:
        assert inner.typer_instance is not None
        yield from commands(inner.typer_instance, f"{name} {inner.name}")


def with_paths() -> dict[str, tuple[Callable[..., Any], str]]:
    """Return all parameters that are paths, with their commands."""
    found = {}
    for name, command in commands(app):
        hints = get_type_hints(command)
        for parameter in inspect.signature(command).parameters:
            if Path in (hints[parameter], *getattr(hints[parameter], "__args__", ())):
                found[f"{name} {parameter}"] = command, parameter
    return found


PATHS = with_paths()


def test_the_walk_finds_the_paths() -> None:
    assert {"edgetrain models download out", "edgetrain app folder", "edgetrain data import csv"} <= PATHS.keys()
    assert len(PATHS) > 60


@pytest.mark.parametrize("name", PATHS)
def test_every_path_of_every_command_may_begin_with_the_home_folder(name, monkeypatch):
    def taken(path: Path) -> Path:
        raise Taken(path)

    monkeypatch.setattr(groups, "from_home", taken)
    command, parameter = PATHS[name]
    with pytest.raises(Taken, match=r"^~/x$"):
        command(**{parameter: Path("~/x")})


def test_an_option_and_a_variable_with_the_home_folder(edgetrain_, process, monkeypatch, tmp_path):
    monkeypatch.setenv("HOME", str(tmp_path))
    assert edgetrain_("status", "--data-dir=~/digits", "--json").document["data_dir"] == f"{tmp_path}/digits"
    monkeypatch.setenv("EDGETRAIN_DATA_DIR", "~/numbers")
    assert edgetrain_("status", "--json").document["data_dir"] == f"{tmp_path}/numbers"


@pytest.mark.tensorflow
def test_a_task_of_ones_own_in_the_home_folder(edgetrain_, monkeypatch, tmp_path):
    monkeypatch.setenv("HOME", str(tmp_path))
    assert edgetrain_("tasks", "new", "porch", "--out=~/porch.py").code == 0
    assert edgetrain_("tasks", "show", "~/porch.py", "--json").document["name"] == "porch"


@pytest.mark.parametrize(("name", "hides"), [("signal", True), ("numpy", True), ("porch", False)])
def test_a_new_task_file_that_hides_a_module_is_pointed_out(edgetrain_, tmp_path, name, hides):
    outcome = edgetrain_("tasks", "new", name, "--out", str(tmp_path / f"{name}.py"))
    assert (outcome.code, f"hides the module {name}" in outcome.stderr) == (0, hides)
