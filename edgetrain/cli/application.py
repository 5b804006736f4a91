"""The outermost group of commands, which turns every error into one sentence and an exit code."""

import copy
import sys
import traceback
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

import typer
from typer.core import TyperCommand

from edgetrain.cli import advice, console, failures
from edgetrain.cli.groups import Group
from edgetrain.cli.layout import print_paragraph
from edgetrain.common.entrances import enter_command
from edgetrain.errors import Interrupted

VERBOSE = "--verbose"
JSON = "--json"


class Application(Group):
    """Commands that end with exit code 0 (success), 2 (a user error) or 1 (any other failure)."""

    #: The table of contents: panel -> a command's name -> the command, and its line in the help.
    contents: ClassVar[Mapping[str, Mapping[str, tuple[Any, str]]]] = {}

    def format_help(self, ctx: Any, formatter: Any) -> None:
        """Print the table of contents, which may also name a command of a group,
        and leave the options to the epilogue.
        """
        shown = copy.copy(self)
        shown.params = []
        shown.add_help_option = False
        shown.commands = {
            name: TyperCommand(name, help=line, rich_help_panel=panel)
            for panel, commands in self.contents.items()
            for name, (_, line) in commands.items()
        }
        shown.epilog = None  # Typer's empty lines around it would not fit on two screens
        Group.format_help(shown, ctx, formatter)
        print_paragraph(self.epilog or "")

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Find a command. For a slip of the keyboard, no hidden name is suggested."""
        known = copy.copy(self)
        known.commands = {name: one for name, one in self.commands.items() if not one.hidden or name == args[0]}
        return Group.resolve_command(known, ctx, args)

    def main(
        self,
        args: Sequence[str] | None = None,
        prog_name: str | None = None,
        complete_var: str | None = None,
        standalone_mode: bool = True,
        windows_expand_args: bool = True,
        **extra: Any,
    ) -> Any:
        """Run a command line, with `--verbose` at any position."""
        words = list(sys.argv[1:] if args is None else args)
        own = words[: words.index("--")] if "--" in words else words
        verbose = VERBOSE in own
        as_json = JSON in own
        words = [word for word in own if word != VERBOSE] + words[len(own) :]
        before = advice.RUNNING.set(None)
        was_verbose = console.IS_VERBOSE.set(verbose)
        try:
            with enter_command():
                returned = super().main(words, prog_name, complete_var, False, windows_expand_args, **extra)
        except Exception as error:
            code = report(error, verbose=verbose, as_json=as_json)
        else:
            code = returned if isinstance(returned, int) else failures.DONE
        finally:
            advice.RUNNING.reset(before)
            console.IS_VERBOSE.reset(was_verbose)
        if not standalone_mode:
            return code
        sys.exit(code)

    def invoke(self, ctx: Any) -> Any:
        """Run the command, and turn Ctrl-C into an error."""
        try:
            return super().invoke(ctx)
        except KeyboardInterrupt as error:
            raise Interrupted("interrupted") from error


def report(error: Exception, *, verbose: bool, as_json: bool) -> int:
    """Print what went wrong, and return the exit code."""
    if verbose:
        console.note("".join(traceback.format_exception(error)).rstrip())
    error = failures.explained(error)
    sentence = failures.sentence_of(error)
    if as_json:
        console.emit({"error": {"code": failures.code_of(error), "message": advice.completed(sentence)}})
    console.error(sentence if verbose or failures.expected(error) else f"{sentence} (--verbose shows a traceback)")
    return failures.exit_code(error)


def give_up(error: Exception) -> typer.Exit:
    """Print the error and return an exit for the command to raise, which has printed its JSON document already."""
    console.error(failures.sentence_of(error))
    return typer.Exit(failures.exit_code(error))
