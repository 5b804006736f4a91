"""Start and stop an embedded cloud for a command, and give a command the Python API of the chosen cloud.

The modules for the cloud's process and for the Python API are imported inside the functions, so that commands which do
not need them start faster.
"""

from collections.abc import Callable, Collection, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.cli.interrupts import uninterrupted
from edgetrain.cli.options import CloudName
from edgetrain.cloud.clouds import deploy_embedded, find_connection

if TYPE_CHECKING:
    from edgetrain.deployment.process import RunningCloud
    from edgetrain.sdk.deployment import Deployment


def deploy_application(
    endpoint: str,
    progress: Callable[[str], None] = console.note,
    only: Collection[str] | None = None,
    *,
    context: Mapping[str, str] | None = None,
) -> dict[str, str]:
    """Deploy the application into an embedded cloud, with progress in the console by default.

    `only` names the stacks to deploy with their dependencies; by default all are. `context` has settings, as
    `cdk deploy -c` takes them. Returns the status of each stack.

    `endpoint` is the URL of the running embedded cloud.
    """
    return deploy_embedded(endpoint, progress, only, context=context)


def start_cloud(folder: Path, port: int | None = None, lambda_concurrency: int | None = None) -> "RunningCloud":
    """Start an embedded cloud on this data directory, by default on port 4566.

    With `port` 0, it takes any free one. `lambda_concurrency` limits the functions that run at once.

    Raises:
        CloudAlreadyRunning: a cloud uses this directory; it keeps running.
        PortInUse: another program uses the port.
    """
    from edgetrain.cloud.ports import start_on_port
    from edgetrain.deployment import process

    start = partial(process.start, folder, lambda_concurrency=lambda_concurrency, note=console.note)
    return start_on_port(start, folder, port, console.note)


def stop_cloud(folder: Path) -> None:
    """Stop the cloud, and ignore Ctrl-C until it has stopped."""
    from edgetrain.deployment import process

    with uninterrupted():
        process.stop(folder)


def deployment(cloud: CloudName, data_dir: Path | None, stack: str | None) -> "Deployment":
    """Return the Python API for the cloud of the command line, with notes and progress in the console.

    It connects on first use.
    """
    from edgetrain.sdk.deployment import Deployment

    return Deployment(partial(find_connection, cloud, data_dir, stack), console)
