"""Delete what the doctor's check has created.

No route of the API can do that, so this uses the caller's AWS permissions. The API's record of changes is not touched.

The *check* is `edgetrain doctor --deployed`. It creates a machine user, enrols a device, sends an image, and trains one
round. Its `Lease` has the name that all of these share, and the device's id. `examination.py` calls `delete_leftovers`
at the end of a check, and for an earlier check that was killed.
"""

from collections.abc import Sequence
from contextlib import ExitStack

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation
from edgetrain.contracts import EnrolmentRow, Poller
from edgetrain.doctor.lease import Lease
from edgetrain.doctor.trial_round import delete_round
from edgetrain.operating.users import accounts
from edgetrain.operating.users.sign_in import connect_sign_in
from edgetrain.storage.rows import TableRows
from edgetrain.storage.s3 import S3ObjectStore


def delete_leftovers(
    connection: Connection, federation: Federation, lease: Lease, images: Sequence[str] | None = None
) -> None:
    """Delete a check's user, device, images and round, each even if another fails.

    `images` are the keys of its stored images. With None they are unknown, and are searched for.
    """
    outputs = federation.outputs
    rows = TableRows(connection.client("dynamodb"), outputs.ledger_table)
    # The callbacks run when the block ends, also after the early return or an error.
    with ExitStack() as steps:
        steps.callback(delete_round, federation, rows, lease.name)
        # Without an API, the check has created only the round.
        if outputs.api_url is None:
            return
        steps.callback(_delete_images, S3ObjectStore(connection.client("s3"), outputs.data_bucket), lease, images)
        steps.callback(_delete_device, rows, lease)
        sign_in = connect_sign_in(connection)
        if sign_in.find_machine(lease.name) is not None:
            accounts.remove(sign_in, lease.name)


def _delete_device(rows: TableRows, lease: Lease) -> None:
    """Delete the device's rows: its record, its name, its request for work, its enrolment codes and its polls."""
    name = lease.name
    device = lease.device
    rows.delete(row_keys.DYNAMO_DEVICES, device)
    rows.delete(row_keys.DYNAMO_DEVICE_NAMES, row_keys.dynamo_device_name(name, device))
    rows.delete(row_keys.dynamo_check_ins(name), device)
    for digest, code in rows.by_key(row_keys.DYNAMO_ENROLMENTS, EnrolmentRow):
        if code.name == name:
            rows.delete(row_keys.DYNAMO_ENROLMENTS, digest)
    rows.delete(row_keys.DYNAMO_NEWEST_CODES, row_keys.dynamo_newest_code(name, is_site=False))
    for sort, poller in rows.by_key(row_keys.DYNAMO_POLLERS, Poller):
        # A poll for a model is counted under the device's id, followed by a slash and possibly a task.
        if poller.client.startswith(device):
            rows.delete(row_keys.DYNAMO_POLLERS, sort)


def _delete_images(data: S3ObjectStore, lease: Lease, images: Sequence[str] | None) -> None:
    """Delete all S3 versions of the check's images. With None, they are found by their size and name."""
    if images is None:
        images = [
            image.key
            for image in data.listing(keys.INCOMING_PREFIX)
            # The size is in the listing, so only the few images that may be the check's cost a request.
            if image.size == lease.image_bytes
            and data.client.head_object(Bucket=data.bucket, Key=image.key)["Metadata"].get("name") == lease.name
        ]
    for key in images:
        data.delete(list(data.versions(key)))
