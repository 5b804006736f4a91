"""Completes the commands that messages advise, so that they reach the cloud,
site or device of the command that is running.
"""

import re
import shlex
from contextvars import ContextVar
from typing import Any, Final

#: Parameter -> option, for those that choose where a command works. A site's stack is not the operator's.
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
RUNNING: ContextVar[Any] = ContextVar("command", default=None)


def completed(text: str) -> str:
    """Add to each advised command the options of `PLACES` that it takes and that the running command's line has."""
    context = RUNNING.get()
    return text if context is None else ADVICE.sub(lambda found: _with_places(found[0], context), text)


def _with_places(advice: str, context: Any) -> str:
    words = advice.split()
    command = context.find_root().command
    for word in words[1:]:
        command = getattr(command, "commands", {}).get(word, command)
    taken = {(parameter.name, parameter.opts[0]) for parameter in command.params}
    added = [
        shlex.join([option, str(context.params[name])])
        for name, option in PLACES.items()
        if (name, option) in taken and option not in words and is_typed(name, context)
    ]
    return " ".join([advice, *added])


def is_typed(name: str, context: Any) -> bool:
    """Return whether an option is on the command line.

    The environment and the defaults also apply to the next command.
    """
    source = context.get_parameter_source(name)
    return source is not None and source.name == "COMMANDLINE"
