"""Groups of commands, which print their help if no command is given."""

from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any, TypeVar

import typer

from edgetrain.text.paths import from_home

CONTEXT = {"help_option_names": ["-h", "--help"]}

Command = TypeVar("Command", bound=Callable[..., Any])


class Commands(typer.Typer):
    """Commands that expand `~` in paths, because a shell does not in `--out=~/x`."""

    def command(self, name: str | None = None, **settings: Any) -> Callable[[Command], Command]:
        """Register a command like Typer, with expanded paths."""
        register = super().command(name, **settings)

        def registered(command: Command) -> Command:
            register(_with_home(command))
            return command

        return registered


def _with_home(command: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(command)
    def run(**options: Any) -> Any:
        return command(
            **{name: from_home(value) if isinstance(value, Path) else value for name, value in options.items()}
        )

    return run


def new_group(about: str) -> typer.Typer:
    """Create a group of commands with this help."""
    group = Commands(help=about, context_settings=CONTEXT, add_completion=False)
    group.callback(invoke_without_command=True)(print_help_without_command)
    return group


def print_help_without_command(context: typer.Context) -> None:
    """Print a group's help if no command is given."""
    if context.invoked_subcommand is None:
        typer.echo(context.get_help())
