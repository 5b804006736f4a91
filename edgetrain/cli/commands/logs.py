"""`edgetrain logs`: show the logs of the Lambda functions."""

from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.documents.general import LogLine
    from edgetrain.sdk.deployment import Deployment

DEFAULT_MINUTES = 60


# `edgetrain.cli.groups` supplies `deployment` and `as_json` from the options that commands share.
def logs(
    function: Annotated[
        str | None,
        typer.Argument(
            metavar="[FUNCTION]", help="A function, such as TrainClient or Predictions (default: all functions)."
        ),
    ] = None,
    *,
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Show new lines until Ctrl-C.")] = False,
    minutes: Annotated[int, typer.Option(min=1, help="Show the last N minutes.")] = DEFAULT_MINUTES,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Show the logs of the Lambda functions."""
    from edgetrain.documents.general import LogsDocument

    if follow and as_json:
        raise UsageError("--follow and --json cannot be combined: --json prints one complete document")
    lines = deployment.logs(function, minutes=minutes, follow=follow)
    if as_json:
        console.emit(LogsDocument(lines=tuple(lines)))
        return
    try:
        for line in lines:
            _print(line, named=function is None)
    except KeyboardInterrupt:
        # Ctrl-C is the normal way to end `--follow`, and is then not an error.
        if not follow:
            raise


def _print(line: "LogLine", *, named: bool) -> None:
    console.result(" ".join(part for part in (line.timestamp, line.function if named else "", line.message) if part))
