"""`edgetrain models promote`: deploy a version to a task's endpoint.

This module only passes the options to the Python API (`Deployment.models.promote`), and prints the result. `models.py`
registers the command. `cli/groups.py` fills in the parameters `deployment` and `as_json`, from options such as
`--cloud` and `--json`. The function's docstring is the help text.

A version's *interface* is the form of its input and its answers. The *constant box* is a baseline for detectors: it
answers every image with the same boxes (docs/central.md#the-constant-box).
"""

from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.confirming import confirm_worse
from edgetrain.cli.options import TaskArgument, VersionOption

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment


def promote(
    task: TaskArgument,
    *,
    version: VersionOption = None,
    force: Annotated[
        bool,
        typer.Option("--force", help="Also deploy a version that is worse than the live one, or than a constant box."),
    ] = False,
    yes: Annotated[bool, typer.Option("--yes", help="Do not ask before a change of interface or a rollback.")] = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Change what the endpoint serves: test a version there, and make it the live one. Devices keep their version.

    The endpoint stays available. To undo a promotion, promote the previous version with --version:
    `edgetrain models rollback` changes only the devices.

    Any other version that is worse than the live one needs --force, or a confirmation in a terminal.
    Another interface needs a confirmation in a terminal; scripts get a warning.

    A detector that does not beat a constant box needs --force. For a task with its own trainer, give its file:
    the model.onnx that its export writes is attached to the version, and served.
    """
    # `confirm_worse` is called if the version is worse than the live one or has another interface. It asks the user if
    # there is a terminal, and raises if the answer is no.
    confirm = None if yes else partial(confirm_worse, is_forced=force)
    promotion = deployment.models.promote(task, version, force=force, confirm=confirm)
    if as_json:
        console.emit(promotion)
        return
    console.result(f"{promotion.task} version {promotion.version} is live on endpoint {promotion.endpoint}")
    # `curl` is an example request to the API, which takes its token from `$TOKEN`.
    if promotion.curl is not None:
        console.note("To ask it: `edgetrain users add NAME --scopes predict`, TOKEN=$(edgetrain token NAME), and")
        console.note(promotion.curl)
