"""`edgetrain outputs`: print the stack outputs of the deployed application.

An *output* is a named value that a CloudFormation stack publishes, such as a bucket's name. `cli/groups.py` fills the
parameters `deployment` (the Python API) and `as_json` (`--json`).
"""

from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment


def outputs(
    name: Annotated[
        str | None, typer.Argument(metavar="[NAME]", help="Print only this value, such as ApiUrl.", show_default=False)
    ] = None,
    *,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Print the stack outputs: names and URLs of the buckets, the table, the state machine and the API."""
    # These are the outputs of all stacks together. `check` raises `NotDeployed` if the storage or the federation is
    # missing.
    flat = dict(deployment.outputs(check=True))
    if name is not None and name not in flat:
        raise UsageError(f"there is no output {name!r}: expected one of {', '.join(sorted(flat))}")
    if as_json:
        console.emit(flat if name is None else {name: flat[name]})
    elif name is None:
        console.table(("output", "value"), sorted(flat.items()))
    else:
        console.result(flat[name])
