"""Bring the versions and roll-outs of earlier releases up to date after a deployment."""

from collections.abc import Callable
from datetime import UTC, datetime
from functools import partial

from edgetrain.errors import DataInvalid, NotDeployed
from edgetrain.sdk.cloud.connection import Connection
from edgetrain.sdk.cloud.outputs import read_outputs
from edgetrain.sdk.fleet.publisher import connect_publisher
from edgetrain.sdk.models.earlier_references import list_versions_with_references, remove_extremes
from edgetrain.server.state.fleet.rollouts import Rollouts
from edgetrain.storage.s3 import S3ObjectStore


def upgrade_versions(connection: Connection, say: Callable[[str], None]) -> None:
    """Remove single examples' values from earlier references,
    and sign what devices get of earlier versions from sites.
    """
    flat = read_outputs(connection)
    if "ModelsBucket" not in flat:
        return
    models = S3ObjectStore(connection.client("s3"), flat["ModelsBucket"])
    for task, version in list_versions_with_references(models):
        try:
            if remove_extremes(models, task, version, lambda: connect_publisher(connection)[0]):
                say(
                    f"Version {version} of task {task} no longer shows its smallest and largest test values, "
                    "because they belong to single examples."
                )
        except (DataInvalid, NotDeployed) as error:
            say(f"Version {version} of task {task} may still show its smallest and largest test values: {error}")
    if "PublisherKeyId" in flat:
        publisher, devices = connect_publisher(connection)
        Rollouts(devices, models, publisher, partial(datetime.now, UTC)).sign_earlier(say)
