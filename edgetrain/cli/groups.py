"""Extend Typer with what all of Edgetrain's commands have in common.

Typer builds a command's options from its function's signature. `Commands` rewrites that signature, so that a command
declares `as_json: bool` and gets `--json`, or declares `deployment` and gets the Python API for `--cloud`, `--stack`
and `--data-dir`. The classes of groups and commands print their parameters with `edgetrain.cli.layout`.

A `Layout` is an optional decorator of a command's function, which orders its options by topic in the help.
"""

import copy
import inspect
import sys
from collections.abc import Callable
from contextlib import closing
from functools import wraps
from pathlib import Path
from typing import Any, Final, Self

import typer
from typer.core import TyperCommand, TyperGroup

from edgetrain.arguments.addresses import takes_address, with_copies
from edgetrain.cli import advice, console
from edgetrain.cli.cloud import deployment
from edgetrain.cli.layout import layout_of, print_parameters
from edgetrain.cli.options import Cloud, CloudName, DataDir, Json, Stack
from edgetrain.cli.typed_options import list_typed, refuse_replaced, restore_addresses
from edgetrain.cloud.s3_copies import S3Copies
from edgetrain.common.options import list_types
from edgetrain.common.text.paths import from_home

CONTEXT = {"help_option_names": ["-h", "--help"]}

#: Name of a command's parameter -> the option that fills it, and its default.
SHARED: Final[dict[str, tuple[Any, Any]]] = {
    "cloud": (Cloud, CloudName.LOCAL),
    "stack": (Stack, None),
    "data_dir": (DataDir, None),
    "as_json": (Json, False),
}
#: The options that choose the parameter `deployment`.
OF_DEPLOYMENT: Final = ("cloud", "stack", "data_dir")


class _PlainHelp:
    """Prints the parameters in our own form, in which flags have no type.

    It is a mixin for Typer's classes of groups and commands, whose methods `super` reaches.
    """

    def get_params(self, ctx: Any) -> Any:
        parameters = super().get_params(ctx)  # type: ignore[misc]
        for parameter in parameters:
            if getattr(parameter, "is_flag", False):
                parameter.metavar = ""
        return parameters

    def format_help(self: Any, ctx: Any, formatter: Any) -> None:
        """Let Typer print the usage, the description and any subcommands, and then print the parameters ourselves."""
        # Typer prints a copy of the command whose parameters are hidden, so that it does not list them.
        head = copy.copy(self)
        head.params = [_hide(parameter) for parameter in self.params]  # the line of usage still needs the arguments
        head.add_help_option = False
        super(_PlainHelp, head).format_help(ctx, formatter)  # type: ignore[misc]
        print_parameters(self.get_params(ctx), ctx, layout_of(self.callback))


def _hide(parameter: Any) -> Any:
    hidden = copy.copy(parameter)
    hidden.hidden = True
    return hidden


class _AsTyped:
    """A mixin like `_PlainHelp`, which lets nothing that the user has typed get lost in the parser."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        words = [*args]  # the parser consumes its list
        rest: list[str] = super().parse_args(ctx, args)  # type: ignore[misc]
        if not ctx.resilient_parsing:  # the completion in a shell parses unfinished lines
            typed = list_typed(ctx, words)
            refuse_replaced(ctx, typed)
            restore_addresses(ctx, typed)
        return rest


class Group(_AsTyped, _PlainHelp, TyperGroup):
    """A group of commands."""


class _Command(_AsTyped, _PlainHelp, TyperCommand):
    """A command, whose help follows the `Layout` of its function if that has one."""

    def __init__(self, *arguments: Any, **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        if (layout := layout_of(self.callback)) is not None:
            self.params = layout.arranged(self.params)

    def invoke(self, ctx: Any) -> Any:
        # The advice after an error needs the context of the running command. `Application.main` resets the variable
        # after it has reported any error.
        advice.RUNNING.set(ctx)
        return super().invoke(ctx)


class Commands(typer.Typer):
    """Commands that get the options of `SHARED` by the names of their parameters.

    A parameter `deployment` receives the Python API of the cloud that `--cloud`, `--stack` and `--data-dir` choose.
    `~` is expanded in all paths, because a shell does not in `--out=~/x`. Data at `s3://` addresses are copied first.
    """

    def command[Command: Callable[..., Any]](
        self, name: str | None = None, **settings: Any
    ) -> Callable[[Command], Command]:
        """Register a command like Typer."""
        register = super().command(name, cls=_Command, **settings)

        def registered(command: Command) -> Command:
            # Typer gets the wrapper, and the module keeps the original function with its own signature.
            register(_add_shared_options(command))
            return command

        return registered

    def __call__(self, *arguments: Any, **settings: Any) -> Any:
        """Run a command line, by default that of this process.

        Typer builds all its commands first, which takes longer than many of them run. So if the process's line begins
        with a command, Typer gets only that one.
        """
        selected = self.select(sys.argv[1]) if len(sys.argv) > 1 and not (arguments or settings) else None
        return typer.Typer.__call__(selected or self, *arguments, **settings)

    def select(self, name: str) -> Self | None:
        """Return a copy with only the command or the group of this name, or None if there is none."""
        selected = copy.copy(self)
        selected.registered_commands = [one for one in self.registered_commands if one.name == name]
        selected.registered_groups = [one for one in self.registered_groups if one.name == name]
        return selected if selected.registered_commands or selected.registered_groups else None


def _add_shared_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Return a command as Typer has to see it, with the shared options in place of the parameters that they fill."""
    signature = inspect.signature(command)

    @wraps(command)
    def run(**options: Any) -> Any:
        values: dict[str, Any] = {
            name: from_home(value) if isinstance(value, Path) else value for name, value in options.items()
        }
        if "deployment" in signature.parameters:
            values["deployment"] = deployment(**{name: values[name] for name in OF_DEPLOYMENT})
        with closing(S3Copies(console)) as copies:
            values |= with_copies({name: values[name] for name in options if _is_copied(command, shown[name])}, copies)
            # The options that only chose the deployment are left out, unless the command declares them too.
            return command(**{name: values[name] for name in signature.parameters})

    shown: dict[str, inspect.Parameter] = {}
    for declared in signature.parameters.values():
        names = OF_DEPLOYMENT if declared.name == "deployment" else (declared.name,)
        for name in names:
            shown[name] = _make_shared_parameter(name) if name in SHARED else declared
    run.__signature__ = signature.replace(parameters=list(shown.values()))  # type: ignore[attr-defined]  # Typer reads it
    # `wraps` has copied the original's annotations, which must match the new signature.
    run.__annotations__ = {name: parameter.annotation for name, parameter in shown.items()}
    return run


def _is_copied(command: Callable[..., Any], parameter: inspect.Parameter) -> bool:
    """Return whether a command gets a copy in place of an address.

    The commands of sites and devices declare `data` as text, and get the address itself.
    """
    is_owners = parameter.name == "data" and Path not in list_types(parameter.annotation)
    return takes_address(command.__name__, parameter.name) and not is_owners


def _make_shared_parameter(name: str) -> inspect.Parameter:
    annotation, default = SHARED[name]
    return inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=default, annotation=annotation)


def new_group(about: str) -> typer.Typer:
    """Create a group of commands with this help."""
    group = Commands(cls=Group, help=about, context_settings=CONTEXT, add_completion=False)
    group.callback(invoke_without_command=True)(print_help_without_command)
    return group


def print_help_without_command(context: typer.Context) -> None:
    """Print a group's help if no command is given."""
    if context.invoked_subcommand is None:
        typer.echo(context.get_help())
