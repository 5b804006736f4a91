"""Connect to the store of devices and to the publisher: the KMS key that signs what devices install."""

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs, require, require_format
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.storage.rows import TableRows


def connect_publisher(connection: Connection) -> tuple[Publisher, DeviceStore]:
    """Connect to a deployment's publisher and device store.

    Raises:
        CloudNotRunning: the endpoint does not respond.
        NotDeployed: the storage stack is not deployed, or the data are not migrated.
    """
    flat = read_outputs(connection)
    require(flat, ("PublisherKeyId", "LedgerTable"), "the storage is", connection)
    require_format(flat)
    devices = DeviceStore(TableRows(connection.client("dynamodb"), flat["LedgerTable"]))
    return Publisher(connection.client("kms"), flat["PublisherKeyId"]), devices
