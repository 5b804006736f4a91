"""Ask before a version replaces a better one."""

import sys
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.contracts.quality import Comparison

WorseOption = Annotated[bool, typer.Option("--yes", help="Do not ask before replacing a better version.")]


def confirm_worse(comparison: "Comparison") -> None:
    """Ask the person at the terminal. If there is none, or the question would not be seen, the command goes on.

    Raises:
        UsageError: the answer is no.
    """
    if not (sys.stdin.isatty() and sys.stderr.isatty()):
        return
    console.note(comparison.summary)
    if not typer.confirm(f"Replace version {comparison.other_version} all the same?", err=True):
        raise UsageError(f"version {comparison.other_version} stays in use")
