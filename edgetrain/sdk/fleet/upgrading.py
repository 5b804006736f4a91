"""Bring the model versions that earlier releases of Edgetrain have stored up to date.

`edgetrain up` and `Deployment.setup` call this after the stacks are deployed. It makes two repairs, and neither changes
a model's weights. Each skips the versions that do not need it, so an interrupted call can be repeated.

1. A version's `reference.json` describes its test data, so that drift and outliers can be noticed. Earlier releases
stored each column's smallest and largest value there. These belong to single examples, so they are removed (ADR 69).

2. Devices get a version's manifest without the names of the sites that trained it, and install it only if it is signed.
Earlier releases signed only the full manifest, so the versions of current roll-outs get the missing signature.
"""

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
    """Remove single examples' values from the stored versions, and add the signatures that devices need.

    Args:
        connection: The deployment. Nothing is done if its storage is not deployed.
        say: Gets a sentence for each version that was changed, or that could not be changed.
    """
    outputs = read_outputs(connection)
    if "ModelsBucket" not in outputs:
        return
    models = S3ObjectStore(connection.client("s3"), outputs["ModelsBucket"])
    for task, version in list_versions_with_references(models):
        try:
            # The manifest lists the reference's checksum, so the publisher has to sign a signed manifest again.
            # The publisher is passed as a function, so that its key has to exist only if there is something to sign.
            if remove_extremes(models, task, version, lambda: connect_publisher(connection)[0]):
                say(
                    f"Version {version} of task {task} no longer shows its smallest and largest test values, "
                    "because they belong to single examples."
                )
        except (DataInvalid, NotDeployed) as error:
            say(f"Version {version} of task {task} may still show its smallest and largest test values: {error}")
    if "PublisherKeyId" in outputs:
        publisher, devices = connect_publisher(connection)
        Rollouts(devices, models, publisher, partial(datetime.now, UTC)).sign_earlier(say)
