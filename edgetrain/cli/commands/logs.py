"""`edgetrain logs`: show the logs of the Lambda functions."""

import time
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.cloud import connection
from edgetrain.cli.options import Cloud, CloudName, DataDir, Json
from edgetrain.errors import UsageError
from edgetrain.sdk.clouds import poll_interval

if TYPE_CHECKING:
    from edgetrain.sdk.documents import LogLine

DEFAULT_MINUTES = 60


def logs(
    function: Annotated[
        str | None,
        typer.Argument(
            metavar="[FUNCTION]", help="Name of the function's state, such as TrainClient (default: all functions)."
        ),
    ] = None,
    *,
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Show new lines until Ctrl-C.")] = False,
    minutes: Annotated[int, typer.Option(min=1, help="Show the last N minutes.")] = DEFAULT_MINUTES,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Show the logs of the Lambda functions."""
    from edgetrain.sdk.documents import LogsDocument
    from edgetrain.sdk.logs import LogReader, choose, follow_logs, log_groups

    if follow and as_json:
        raise UsageError("--follow and --json cannot be combined: --json prints one complete document")
    connected = connection(cloud, data_dir)
    groups = choose(log_groups(connected), function)
    reader = LogReader(connected.client("logs"), groups, since=time.time() - 60 * minutes)
    if as_json:
        console.emit(LogsDocument(lines=tuple(reader.read())))
        return
    try:
        for line in follow_logs(reader, interval=poll_interval(connected.is_local)) if follow else reader.read():
            _print(line, named=len(groups) > 1)
    except KeyboardInterrupt:
        if not follow:
            raise


def _print(line: "LogLine", *, named: bool) -> None:
    console.result(" ".join(part for part in (line.timestamp, line.function if named else "", line.message) if part))
