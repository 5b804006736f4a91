"""Connections from commands to the chosen cloud."""

import os
import shlex
import threading
from collections.abc import Callable, Collection
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.cli.interrupts import uninterrupted
from edgetrain.cli.options import CloudName
from edgetrain.deployment.places import application_dir, project_dir
from edgetrain.errors import CloudNotRunning, UsageError

if TYPE_CHECKING:
    from edgetrain.deployment.process import RunningCloud
    from edgetrain.sdk.connection import Connection
    from edgetrain.sdk.federation import Federation

DATA_DIR = ".edgetrain"
#: Synthesised applications by the hash of their source, in the application's folder.
ASSEMBLIES = Path("build", "assembly")
ENDPOINT = "AWS_ENDPOINT_URL"
#: See `load_ahead`.
LOADED_AHEAD = (
    "boto3.session",
    "edgetrain.sdk.federation",
    "edgetrain.sdk.pretrained",
    "edgetrain.sdk.web_site",
)
LOCAL_PAUSE, AWS_PAUSE = 0.5, 3.0


def data_dir_of(option: Path | None) -> Path:
    """Return the data directory of the embedded cloud."""
    return (option or project_dir() / DATA_DIR).absolute()


def deploy_application(
    endpoint: str, progress: Callable[[str], None] = console.note, only: Collection[str] | None = None
) -> dict[str, str]:
    """Synthesise the CDK application, unless the cached assembly is current, and deploy it. Returns stack -> status.

    `only`: deploy just these stacks and their dependencies.

    Raises:
        NodeMissing: the CDK needs Node.js, which is not installed.
        DeploymentFailed: a stack did not deploy.
    """
    from edgetrain.deployment import embedded

    application = application_dir()
    assembly = embedded.assembly(application / ASSEMBLIES, progress, application)
    return embedded.deploy(endpoint, assembly, progress, only)


def load_ahead() -> None:
    """Import the modules for deploying and publishing in a thread, while the cloud starts."""
    threading.Thread(target=_import_all, name="load-ahead", daemon=True).start()


def _import_all() -> None:
    for module in LOADED_AHEAD:
        import_module(module)


def start_cloud(folder: Path, port: int | None = None) -> "RunningCloud":
    """Start an embedded cloud on this data directory, by default on port 4566.

    Raises:
        CloudAlreadyRunning: a cloud uses this directory; it keeps running.
        PortInUse: another program uses the port.
    """
    from edgetrain.deployment import process

    return process.start(folder) if port is None else process.start(folder, port=port)


def stop_cloud(folder: Path) -> None:
    """Stop the cloud, and ignore Ctrl-C until it has stopped."""
    from edgetrain.deployment import process

    with uninterrupted():
        process.stop(folder)


def connection(cloud: CloudName, data_dir: Path | None) -> "Connection":
    """Connect to AWS, to the endpoint in the environment, or to the embedded cloud of a data directory.

    Raises:
        CloudNotRunning: no embedded cloud runs there.
        UsageError: `--cloud aws` conflicts with an endpoint in the environment.
    """
    from edgetrain.sdk.connection import EMBEDDED_REGION, Connection

    endpoint = endpoint_of_environment()
    if cloud is CloudName.AWS:
        if endpoint:
            raise UsageError(
                f"{ENDPOINT} is set to {endpoint}: unset it and the AWS keys in the environment to use AWS"
            )
        return Connection()
    if endpoint:
        region = os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION")
        return Connection(endpoint=endpoint, region=region or EMBEDDED_REGION)
    return Connection.embedded(running_endpoint(data_dir_of(data_dir)))


def endpoint_of_environment() -> str | None:
    """Return the endpoint that the environment sets for all AWS clients, or None."""
    return os.environ.get(ENDPOINT) or None


def poll_interval(is_local: bool) -> float:
    """Return the polling interval in seconds: short on this machine, longer on AWS, where requests cost money."""
    return LOCAL_PAUSE if is_local else AWS_PAUSE


def running_endpoint(data_dir: Path) -> str:
    """Return the endpoint of the embedded cloud of `data_dir`.

    Raises:
        CloudNotRunning: no cloud uses this directory.
    """
    from edgetrain.deployment import process

    running = process.status(data_dir)
    if running is None:
        raise CloudNotRunning(no_cloud(data_dir))
    return running.endpoint


def no_cloud(data_dir: Path) -> str:
    """Return a message that no cloud uses a data directory, with the options for clouds that use others."""
    from edgetrain.deployment import process

    others = [f"`--data-dir {shlex.quote(str(running.data_dir))}`" for running in process.running_clouds()]
    hint = f"a cloud runs with {' and one with '.join(others)}" if others else "start one with `edgetrain up --detach`"
    return f"no embedded cloud runs on {data_dir}: {hint}"


def federation(cloud: CloudName, data_dir: Path | None, task: str | None = None) -> "Federation":
    """Connect to the deployed federation, and check `task`, a name or a file, if it is given.

    Raises:
        CloudNotRunning: no cloud answers.
        NotDeployed: the application is not deployed there.
        TaskNotFound: the task does not exist.
    """
    from edgetrain.sdk.federation import connect

    deployed = connect(connection(cloud, data_dir))
    if task is not None:
        from edgetrain.sdk.task_names import check_deployed, is_installed

        if not is_installed(task):
            check_deployed(deployed.models, task)
    return deployed


def check_task(task: str, cloud: CloudName, data_dir: Path | None) -> None:
    """Check the name or file of a task, for commands that need no federation.

    Raises:
        TaskNotFound: the task does not exist.
    """
    from edgetrain.sdk.task_names import is_installed

    if not is_installed(task):
        federation(cloud, data_dir, task)
