"""`edgetrain.connect`, `up` and `down`: find a deployment, or start and stop an embedded cloud."""

import os
from collections.abc import Collection
from functools import partial
from pathlib import Path
from typing import Literal

from edgetrain.arguments.calls import word_for_python
from edgetrain.cloud.clouds import (
    CLOUD_VARIABLE,
    choose_data_dir,
    deploy_embedded,
    find_connection,
)
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import connect as connect_federation
from edgetrain.common.reporter import Reporter, choose_reporter
from edgetrain.deployment.naming import STACK_VARIABLE
from edgetrain.errors import UsageError
from edgetrain.sdk.deployment import Deployment


@word_for_python()
def connect(
    cloud: Literal["local", "aws"] | None = None,
    *,
    data_dir: str | Path | None = None,
    stack: str | None = None,
    progress: bool | Reporter = True,
) -> Deployment:
    """Find a deployment as the commands do, with the same environment variables.

    Args:
        cloud: `local`, the default, is the running embedded cloud. `aws` uses your AWS credentials and region.
        data_dir: The embedded cloud's data directory. Default: `.edgetrain` in the project.
        stack: The name of your own stack with `edgetrain.cdk.FederatedTraining`. Default: Edgetrain's application.
        progress: Whether notes and progress bars are shown on standard error.

    Raises:
        CloudNotRunning: No embedded cloud runs. `edgetrain.up()` or the command `edgetrain up` starts one.
        NotDeployed: The cloud has no federation.
    """
    name = cloud or os.environ.get(CLOUD_VARIABLE) or "local"
    if name not in ("local", "aws"):
        raise UsageError(
            f'cloud is {name!r}: expected edgetrain.connect() for the embedded cloud, or edgetrain.connect(cloud="aws")'
        )
    connection = find_connection(name, choose_data_dir(data_dir), stack or os.environ.get(STACK_VARIABLE) or None)
    connect_federation(connection)  # only to raise now if nothing is deployed
    return Deployment(lambda: connection, choose_reporter(progress))


@word_for_python()
def up(
    data_dir: str | Path | None = None,
    *,
    port: int = 0,
    stacks: Collection[str] | None = None,
    progress: bool | Reporter = True,
) -> Deployment:
    """Start an embedded cloud in the background unless one uses the data directory, and deploy the application.

    It runs until `down`.

    Unlike the command `edgetrain up`, this does not build the web app.

    Args:
        data_dir: Its data directory. Default: `.edgetrain` in the project.
        port: Its port on 127.0.0.1. Default: that of its last start if it is free, or else another.
        stacks: Deploy only these stacks and those that they need, such as `["EdgetrainFederated"]`. Default: all.
        progress: Whether notes and progress bars are shown on standard error.
    """
    from edgetrain.cloud.keeper_account import keeper_context
    from edgetrain.cloud.ports import start_on_port
    from edgetrain.deployment import process
    from edgetrain.deployment.restored_copies import warn_if_restored
    from edgetrain.operating.schedules.acting import pause_schedules
    from edgetrain.operating.setup.first_detectors import serve_small_detector
    from edgetrain.operating.setup.pretrained import register_first_detector

    folder = choose_data_dir(data_dir)
    reporter = choose_reporter(progress)
    already_running = process.status(folder)
    start = partial(process.start, folder, note=reporter.note)
    running = already_running or start_on_port(start, folder, port, reporter.note)
    connection = Connection.embedded(running.endpoint)
    try:
        # A data directory that was restored from a copy has outdated state, so its first start pauses the schedules.
        if (
            already_running is None
            and (warning := warn_if_restored(folder, lambda: pause_schedules(connection))) is not None
        ):
            reporter.note(warning)
        only = [stacks] if isinstance(stacks, str) else stacks
        # None keeps the mask keeper in the account that was chosen last, if any.
        context = keeper_context(folder, None, reporter.note)
        deploy_embedded(running.endpoint, reporter.note, only, context=context)
        # A complete deployment gets a small pretrained detector, unless that task already has a version.
        if stacks is None:
            federation = connect_federation(connection)
            register_first_detector(federation, reporter.note)
            serve_small_detector(connection, federation, reporter.note)
    except BaseException:
        # Stop only a cloud that this call has started.
        if already_running is None:
            process.stop(folder)
        raise
    return Deployment(lambda: connection, reporter)


@word_for_python()
def down(data_dir: str | Path | None = None) -> None:
    """Stop the embedded cloud of a data directory, if one runs. Its data stay.

    Args:
        data_dir: Its data directory. Default: `.edgetrain` in the project.
    """
    from edgetrain.deployment import process

    process.stop(choose_data_dir(data_dir))
