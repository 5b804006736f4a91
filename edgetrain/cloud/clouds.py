"""Find the cloud that a command or a program means, and deploy the application into an embedded one.

There are three cases: AWS, if the user asks for it; the endpoint in `AWS_ENDPOINT_URL`, if that is set; and otherwise
the embedded cloud that runs on the *data directory*, the folder with all its state.

Every command imports this module for its options, so the modules that need boto3 or the embedded cloud are imported
inside functions, which keeps the start of a command short.
"""

import os
import shlex
from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.common.application.places import application_dir, project_dir
from edgetrain.common.text.paths import from_home
from edgetrain.errors import CloudNotRunning, UsageError

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection

DATA_DIR = ".edgetrain"
#: Synthesised applications by the hash of their source, in the application's folder.
ASSEMBLIES = Path("build", "assembly")
ENDPOINT = "AWS_ENDPOINT_URL"
#: The environment's defaults for `--cloud` and `--data-dir`.
CLOUD_VARIABLE = "EDGETRAIN_CLOUD"
DATA_DIR_VARIABLE = "EDGETRAIN_DATA_DIR"
# Seconds between two polls.
LOCAL_PAUSE = 0.5
AWS_PAUSE = 3.0


def locate_data_dir(option: Path | None) -> Path:
    """Return the absolute path of a command's `--data-dir`, or the default. The environment is not read here."""
    return (option or project_dir() / DATA_DIR).absolute()


def choose_data_dir(data_dir: str | Path | None) -> Path:
    """Return the data directory that a program names, or else the environment's, or the default."""
    chosen = data_dir or os.environ.get(DATA_DIR_VARIABLE)
    return locate_data_dir(from_home(chosen) if chosen else None)


def deploy_embedded(
    endpoint: str,
    progress: Callable[[str], None],
    only: Collection[str] | None = None,
    *,
    context: Mapping[str, str] | None = None,
) -> dict[str, str]:
    """Synthesise the CDK application, unless the cached assembly is current, and deploy it. Returns stack -> status.

    `only`: deploy just these stacks and their dependencies. `context` has settings, as `cdk deploy -c` takes them.
    Deployed protective settings stay, unless it or cdk.json replaces them.

    Raises:
        NodeMissing: the CDK needs Node.js, which is not installed.
        DeploymentFailed: a stack did not deploy.
        UsageError: a later release wrote the deployment.
    """
    from edgetrain.cloud.connection import Connection
    from edgetrain.cloud.deployed_settings import add_protective_settings
    from edgetrain.cloud.releases.upgrades import finish_upgrade, plan_upgrade
    from edgetrain.deployment import embedded

    connection = Connection.embedded(endpoint)
    if (upgrade := plan_upgrade(connection)) is not None:
        progress(f"Upgrading {upgrade}.")
    application = application_dir()
    context = add_protective_settings(connection, context or {}, progress)
    assembly = embedded.assembly(application / ASSEMBLIES, progress, application, context=context)
    stacks = embedded.deploy(endpoint, assembly, progress, only)
    finish_upgrade(connection, progress)
    return stacks


def find_connection(cloud: str, data_dir: Path | None, stack: str | None) -> "Connection":
    """Connect to AWS, to the endpoint in the environment, or to the embedded cloud of a data directory.

    Any `cloud` other than "aws" means a local one. `stack` names a user's own stack with Edgetrain's construct, if that
    is deployed in place of the application.

    Raises:
        CloudNotRunning: no embedded cloud runs there.
        UsageError: `--cloud aws` conflicts with an endpoint in the environment.
    """
    from edgetrain.cloud.connection import EMBEDDED_REGION, Connection, region_of_environment

    endpoint = endpoint_of_environment()
    if cloud == "aws":
        if endpoint:
            raise UsageError(
                f"{ENDPOINT} is set to {endpoint}: unset it and the AWS keys in the environment to use AWS"
            )
        return Connection(region=region_of_environment(), stack=stack)
    if endpoint:
        return Connection(endpoint=endpoint, region=region_of_environment() or EMBEDDED_REGION, stack=stack)
    return replace(connect_to_embedded(locate_data_dir(data_dir)), stack=stack)


def endpoint_of_environment() -> str | None:
    """Return the endpoint that the environment sets for all AWS clients, or None."""
    return os.environ.get(ENDPOINT) or None


def poll_interval(is_local: bool) -> float:
    """Return the polling interval in seconds: short on this machine, longer on AWS, where requests cost money."""
    return LOCAL_PAUSE if is_local else AWS_PAUSE


def connect_to_embedded(data_dir: Path) -> "Connection":
    """Connect to the embedded cloud of `data_dir`, or to the additional account whose data directory this is.

    Raises:
        CloudNotRunning: no cloud uses this directory.
    """
    from edgetrain.cloud.connection import Connection
    from edgetrain.deployment import process

    running = process.status(data_dir)
    if running is None:
        raise CloudNotRunning(no_cloud(data_dir))
    return Connection.embedded(running.endpoint, running.region)


def no_cloud(data_dir: Path, *, should_start: bool = True) -> str:
    """Return a message that no cloud uses a data directory, with the options for clouds that use others.

    With `should_start`, it also says how to start one.
    """
    from edgetrain.deployment import process

    others = [f"`--data-dir {shlex.quote(str(running.data_dir))}`" for running in process.running_clouds()]
    message = f"no embedded cloud runs on {data_dir}"
    if others:
        message += f": a cloud runs with {' and one with '.join(others)}"
    if not should_start:
        return message
    if others:
        return f"{message}; or start another with `edgetrain up --detach --port 0`"
    return f"{message}: start one with `edgetrain up --detach`"
