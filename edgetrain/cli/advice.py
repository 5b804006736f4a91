"""Complete the commands that messages advise, so that they reach the same cloud, site or device as the running one.

Messages are written without knowing the command line. If the user has typed `--cloud aws`, the advice `edgetrain runs
list` would go to the embedded cloud, so the console prints `edgetrain runs list --cloud aws`.

`console.py` passes messages through `completed` before it prints them. A `context` is that of Click, on which Typer is
built: it has the running command, the values of its parameters, and the source of each value.
"""

import re
import shlex
from contextvars import ContextVar
from typing import Any, Final

from typer.core import TyperGroup

#: The options that choose where a command works, by the name of the command function's parameter.
#: `--stack` has two parameter names, so that a site's stack is never passed on as the operator's, or the reverse.
PLACES: Final = {
    "cloud": "--cloud",
    "stack": "--stack",
    "site_stack": "--stack",
    "data_dir": "--data-dir",
    "policy": "--policy",
    "folder": "--folder",
}
#: Matches an advised command in backticks, or in a shell's `$(...)`.
ADVICE: Final = re.compile(r"(?<=`)edgetrain [a-z][^`\n]*(?=`)|(?<=\$\()edgetrain [a-z][^()\n]*(?=\))")
#: Click's context of the command that is running, or whose error is being reported.
#: `groups.py` sets it when a command starts, and `application.py` resets it.
RUNNING: ContextVar[Any] = ContextVar("command", default=None)


def completed(text: str) -> str:
    """Return the text with each advised command completed by the options of `PLACES` that the user has typed."""
    context = RUNNING.get()
    return text if context is None else ADVICE.sub(lambda match: _add_places(match[0], context), text)


def _add_places(advice: str, context: Any) -> str:
    """Append to one advised command the typed options that it accepts, and does not have yet."""
    words = advice.split()
    command = context.find_root().command
    for word in words[1:]:  # descend through the groups; arguments and options name no subcommand
        if isinstance(command, TyperGroup):
            command = command.get_command(context, word) or command
    # A parameter must match in both its name and its option, which keeps the two meanings of `--stack` apart.
    accepted = {(parameter.name, parameter.opts[0]) for parameter in command.params}
    added = [
        shlex.join([option, str(context.params[name])])
        for name, option in PLACES.items()
        if (name, option) in accepted and option not in words and is_typed(name, context)
    ]
    return " ".join([advice, *added])


def is_typed(name: str, context: Any) -> bool:
    """Return whether the user has typed an option on the command line.

    A value from the environment, or a default, need not be repeated: it also applies to the next command.
    """
    source = context.get_parameter_source(name)
    return source is not None and source.name == "COMMANDLINE"
