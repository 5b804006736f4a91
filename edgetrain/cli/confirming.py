"""Ask the person at the terminal before a step that is easy to regret.

Such steps are replacing a version by a worse one, or by one with another *interface* (other inputs or outputs), and
letting a site's policy share more. The Python API decides when to ask, and gets these functions as callbacks. A script
cannot answer, so each function says what happens without a terminal.
"""

import sys
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.contracts.verdicts import Comparison, InterfaceChange

#: The option `--yes` of the commands that start or schedule a training whose result may be promoted.
InterfaceOption = Annotated[
    bool, typer.Option("--yes", help="Confirm a change of interface, if the result is promoted.")
]


def confirm_worse(comparison: "Comparison", *, is_forced: bool = False) -> bool:
    """Ask whether to replace the version in use, although the new one is worse or has another interface.

    `comparison.other_version` is the version in use. The Python API has already printed a change of interface.
    If the command `is_forced`, only such a change needs an answer.

    Returns:
        True for a yes, and False if nothing was asked, as without a terminal.

    Raises:
        UsageError: the answer is no.
    """
    if not _has_terminal() or (is_forced and comparison.interface_change is None):
        return False
    if comparison.is_worse:
        console.note(comparison.summary)
    if not typer.confirm(f"Replace version {comparison.other_version} all the same?", err=True):
        raise UsageError(f"version {comparison.other_version} stays in use")
    return True


def confirm_change(change: "InterfaceChange", *, yes: bool) -> bool | None:
    """Ask whether the result of a run or a training may go live with another interface.

    Returns:
        The answer, or True for `--yes`. None if there is no terminal to ask in, which leaves the run's input as it is.
    """
    if yes:
        return True
    if not _has_terminal():
        return None
    return typer.confirm(f"Replace version {change.other_version} if the result is good enough?", err=True)


def confirm_share(share: str) -> bool:
    """Ask a site's owner whether to add `share` to the site's policy. Without a terminal, the answer is no.

    A *share* names a kind of information that may leave the site. `edgetrain site approve` asks for each one that the
    program needs and the policy lacks.
    """
    return _has_terminal() and typer.confirm(f'Add "{share}" to the shares of your policy?', err=True)


def _has_terminal() -> bool:
    # Questions go to standard error (`err=True`), so they also work while standard output is redirected.
    return sys.stdin.isatty() and sys.stderr.isatty()
