"""The outermost group of commands, which turns every error into one sentence and an exit code.

`cli/app.py` makes `Application` the class of the program's Typer group, so every command line passes through
`Application.main`. `failures` chooses an error's sentence and exit code. `advice` completes the commands that a message
recommends with options that the user has typed, such as `--cloud`.
"""

import copy
import sys
import traceback
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

import typer
from typer.core import TyperCommand

from edgetrain.cli import advice, console, failures
from edgetrain.cli.groups import Commands, Group
from edgetrain.cli.layout import print_paragraph
from edgetrain.common.entrances import enter_command
from edgetrain.errors import Interrupted

VERBOSE = "--verbose"
JSON = "--json"


class Application(Group):
    """Commands that end with exit code 0 (success), 2 (a user error) or 1 (any other failure)."""

    #: The table of contents: a panel's title -> a command's name -> (the command, its line in the help).
    #: `cli/app.py` sets it.
    contents: ClassVar[Mapping[str, Mapping[str, tuple[Any, str]]]] = {}
    #: All commands, which `cli/app.py` sets, too. An instance may begin with only the one that runs.
    program: ClassVar[Commands] = Commands()

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Return a command, or None. One that has not been built yet, such as one that advice names, is built now."""
        if cmd_name not in self.commands and (selected := self.program.select(cmd_name)) is not None:
            self.commands.update(typer.main.get_group(selected).commands)
        return super().get_command(ctx, cmd_name)

    def format_help(self, ctx: Any, formatter: Any) -> None:
        """Print the table of contents, and below it the epilogue, which names the options.

        Typer lists only a group's own commands, but the contents also have entries such as `tasks new`. So Typer gets a
        copy of this group with a placeholder for each entry.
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
        """Find a command. Hidden commands are left out unless one is named, so that none is suggested for a typo."""
        known = copy.copy(self)
        known.commands = {
            name: command for name, command in self.commands.items() if not command.hidden or name == args[0]
        }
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
        """Run a command line, with `--verbose` at any position, and exit with the command's code.

        The parameters are those of Click's `main`. If `standalone_mode` is false, the code is returned instead.
        """
        # Both flags are read before Typer parses the line, because they also apply to the parser's own errors.
        words = list(sys.argv[1:] if args is None else args)
        # Words after `--` are arguments, even if they look like options.
        before_separator = words[: words.index("--")] if "--" in words else words
        verbose = VERBOSE in before_separator
        as_json = JSON in before_separator
        # `--json` stays in the line, because the commands declare it themselves.
        words = [word for word in before_separator if word != VERBOSE] + words[len(before_separator) :]
        # A command sets `RUNNING` to its Click context when it starts. The variable is reset only after an error was
        # reported, because the error's advice takes the typed options from that context.
        running_token = advice.RUNNING.set(None)
        verbose_token = console.IS_VERBOSE.set(verbose)
        try:
            # Within `enter_command`, the Python API's messages name options, and not Python's keywords.
            with enter_command():  # with `standalone_mode` false, Typer leaves errors and the exit to us
                returned = super().main(words, prog_name, complete_var, False, windows_expand_args, **extra)
        except Exception as error:
            code = report(error, verbose=verbose, as_json=as_json)
        else:
            # Typer returns the code of a `typer.Exit`, and otherwise the command's own result, which is None.
            code = returned if isinstance(returned, int) else failures.DONE
        finally:
            advice.RUNNING.reset(running_token)
            console.IS_VERBOSE.reset(verbose_token)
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
    """Print what went wrong, and return the exit code.

    With `as_json`, the error is also printed as the command's JSON document.
    """
    if verbose:
        console.note("".join(traceback.format_exception(error)).rstrip())
    # A missing package or a throttled request to AWS is replaced by a clearer error.
    error = failures.explained(error)
    sentence = failures.sentence_of(error)
    if as_json:
        console.emit({"error": {"code": failures.code_of(error), "message": advice.completed(sentence)}})
    # An error that is not `expected` may be a bug, so its sentence points to the traceback.
    console.error(sentence if verbose or failures.expected(error) else f"{sentence} (--verbose shows a traceback)")
    return failures.exit_code(error)


def give_up(error: Exception) -> typer.Exit:
    """Print an error as text only, and return the `Exit` that the command should raise.

    This is for a command that has already printed its JSON document. If it raised the error itself, `report` would
    print a second document.
    """
    console.error(failures.sentence_of(error))
    return typer.Exit(failures.exit_code(error))
