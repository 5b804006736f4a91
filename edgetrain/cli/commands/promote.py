"""`edgetrain models promote`: deploy a version to a task's endpoint."""

from typing import Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.cloud import connection, federation, poll_interval
from edgetrain.cli.options import Cloud, CloudName, DataDir, Json, TaskArgument, VersionOption
from edgetrain.errors import NotDeployed, UsageError


def promote(
    task: TaskArgument,
    *,
    version: VersionOption = None,
    force: Annotated[
        bool, typer.Option("--force", help="Also deploy a detector that does not beat a constant box.")
    ] = False,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Deploy a version to the task's endpoint, and wait until it is live. The endpoint stays available.

    Choose an earlier version to roll back. A detector that does not beat a constant box is refused.
    """
    from edgetrain.detection.baselines import worse_than_constant
    from edgetrain.sdk import serving
    from edgetrain.sdk.model_documents import PromoteDocument
    from edgetrain.sdk.models import find_model
    from edgetrain.stores.promotions import Promotions

    deployed = federation(cloud, data_dir, task)
    manifest = find_model(deployed, task, version)
    if not force and (worse := worse_than_constant(manifest.metrics)) is not None:
        raise UsageError(f"version {manifest.version} is not deployed without --force: {worse}")
    connected = connection(cloud, data_dir)
    endpoint = deployed.outputs.endpoints.get(task)
    if endpoint is None:
        raise NotDeployed(f"task {task!r} has no endpoint in this cloud: deploy with `-c serve={task}`")
    promotions = Promotions(
        s3=connected.client("s3"),
        bucket=deployed.outputs.models_bucket,
        sagemaker=connected.client("sagemaker"),
    )
    pause = poll_interval(connected.is_local)
    done = serving.promote(promotions, endpoint, manifest, deployed.models, pause, console.note)
    if as_json:
        console.emit(
            PromoteDocument(task=task, version=done.version, previous_version=done.previous, endpoint=endpoint)
        )
        return
    console.result(f"{task} version {done.version} is live on endpoint {endpoint}")
