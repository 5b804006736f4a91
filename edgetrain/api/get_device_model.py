"""`GET /device/models/{task}`: return the version that the task's roll-out assigns to this device."""

import base64
import hashlib
from collections.abc import Callable
from datetime import datetime, timedelta

from edgetrain import keys, limits
from edgetrain.api.catalogue import Catalogue, checked_task
from edgetrain.api.get_latest_model import names
from edgetrain.api.http import NO_STORE, Request, Response, parameters
from edgetrain.api.ports import VersionStore
from edgetrain.contracts import DeviceModel, Signed
from edgetrain.errors import RequestRefused
from edgetrain.fleet.rollouts import version_for
from edgetrain.stores.devices import DeviceStore


def get_device_model(
    devices: DeviceStore, catalogue: Catalogue, store: VersionStore, now: Callable[[], datetime], request: Request
) -> Response:
    """Return the version with its signed manifest and the URLs of its files; 304 if the caller has this answer already.

    The ETag depends on the roll-out's order and the version, so it changes only if something changes for this device.

    Raises:
        RequestRefused: no version of the task was rolled out to this device.
    """
    parameters(request)
    task = checked_task(request.path["task"])
    rollout = devices.rollout(task)
    version = None if rollout is None else version_for(rollout, request.caller["device"])
    if rollout is None or version is None:
        raise RequestRefused(f"no version of task {task} has been rolled out to this device yet", code="not_rolled_out")
    digest = hashlib.sha256(f"{version} {rollout.order.model_dump_json()}".encode()).hexdigest()
    headers = {"ETag": f'"{digest}"', "Cache-Control": NO_STORE}
    if names(request.headers.get("if-none-match", ""), headers["ETag"]):
        return Response(304, None, headers)
    expires_at = now() + timedelta(seconds=limits.DOWNLOAD_SECONDS)
    reply = DeviceModel(
        version=version,
        order=rollout.order,
        manifest=_signed_manifest(catalogue, store, task, version),
        files={
            entry.name: store.presigned(entry.key, seconds=limits.DOWNLOAD_SECONDS)
            for entry in catalogue.manifest(task, version).files
        },
        expires_at=expires_at.isoformat(timespec="seconds"),
    )
    return Response(200, reply, headers)


def _signed_manifest(catalogue: Catalogue, store: VersionStore, task: str, version: int) -> Signed:
    """Return the stored manifest, with the signature that the roll-out stored next to it."""
    signature = store.get(keys.model_file(task, version, keys.SIGNATURE_FILE))
    return Signed(body=catalogue.manifest_bytes(task, version).decode(), signature=base64.b64encode(signature).decode())
