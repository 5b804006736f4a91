"""Bring the roll-outs of earlier releases up to date after a deployment."""

from collections.abc import Callable
from datetime import UTC, datetime
from functools import partial

from edgetrain.sdk.cloud.connection import Connection
from edgetrain.sdk.cloud.outputs import read_outputs
from edgetrain.sdk.fleet.publisher import connect_publisher
from edgetrain.server.state.fleet.rollouts import Rollouts
from edgetrain.storage.s3 import S3ObjectStore


def sign_earlier_rollouts(connection: Connection, say: Callable[[str], None]) -> None:
    """Let devices get the versions from sites that earlier releases have rolled out. A cloud without a publisher has none."""
    flat = read_outputs(connection)
    if "PublisherKeyId" in flat:
        publisher, devices = connect_publisher(connection)
        models = S3ObjectStore(connection.client("s3"), flat["ModelsBucket"])
        Rollouts(devices, models, publisher, partial(datetime.now, UTC)).sign_earlier(say)
