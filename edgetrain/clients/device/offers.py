"""Verify the version that the API offers a device.

A device trusts the publisher's key, which it got at enrolment, and not the API. Two documents must be signed with it:
the roll-out's *order*, which says which versions may run, and the version's *manifest*, which has the SHA-256 of each
file. Orders are numbered, so that an old one cannot be replayed to bring back a withdrawn version.
"""

import base64
import hashlib
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from pydantic import ValidationError

from edgetrain import keys, limits
from edgetrain.common.p256 import PublicKey, is_signed
from edgetrain.contracts import Contract, DeviceModel, FileEntry, Manifest, RolloutOrder, Signed
from edgetrain.contracts.detectors import DEVICE_MEMORY
from edgetrain.errors import ReleaseRefused, RolloutOutdated
from edgetrain.models.inference.versions import explain_unusable, list_needed_files

Document = TypeVar("Document", bound=Contract)


@dataclass(frozen=True)
class Order:
    """A verified order."""

    body: RolloutOrder
    sha256: str


@dataclass(frozen=True)
class Offer:
    """A version that may run here."""

    manifest: Manifest
    manifest_body: bytes
    #: The files to download, with their URLs.
    files: tuple[tuple[FileEntry, str], ...]

    @property
    def release(self) -> str:
        """Return the name of the version's folder, made of its number and a hash of its manifest."""
        return f"{self.manifest.version:06d}-{hashlib.sha256(self.manifest_body).hexdigest()[:16]}"


def verify_offered_order(offered: DeviceModel, task: str, publisher: PublicKey, seen: tuple[int, str]) -> Order:
    """Verify the order for an offered version.

    `seen`: number and SHA-256 of the newest order that this device has followed.

    Raises:
        ReleaseRefused: it is not signed, is for another task, is older than the newest one,
            or does not allow the version.
    """
    order = _read(offered.order, RolloutOrder, publisher, "the order")
    digest = hashlib.sha256(offered.order.body.encode()).hexdigest()
    if order.task != task:
        raise ReleaseRefused(f"the order is for task {order.task}: expected {task}")
    seen_sequence, seen_digest = seen
    if order.sequence < seen_sequence or (order.sequence == seen_sequence and digest != seen_digest):
        raise RolloutOutdated(
            f"version {offered.version} comes from order {order.sequence} of {order.ordered_at}, "
            f"but this device has already seen order {seen_sequence}: the offer is out of date and may be a replay"
        )
    if offered.version not in {order.version, order.previous}:
        raise ReleaseRefused(f"order {order.sequence} does not allow version {offered.version}")
    return Order(order, digest)


def verify_offer(offered: DeviceModel, order: Order, publisher: PublicKey, memory: int) -> Offer:
    """Verify the version that a verified order offers to a device with `memory` bytes of memory.

    Raises:
        ReleaseRefused: its manifest is not signed, belongs to another version,
            or describes something that does not run here.
    """
    manifest = _read(offered.manifest, Manifest, publisher, "the manifest")
    if (manifest.task, manifest.version) != (order.body.task, offered.version):
        raise ReleaseRefused(
            f"the manifest is of {manifest.task} version {manifest.version}: expected {offered.version}"
        )
    _check_memory(manifest, memory)
    return Offer(manifest, offered.manifest.body.encode(), _files(manifest, offered.files))


def select_device_files(manifest: Manifest) -> tuple[FileEntry, ...]:
    """Return the files that a device needs: the model, its licence and its tests, but not the training program.

    Raises:
        ReleaseRefused: the version cannot be run, is too large, or has an invalid file name.
    """
    if (why := explain_unusable(manifest, on_devices=True)) is not None:
        raise ReleaseRefused(why)
    wanted = {*list_needed_files(manifest), keys.LICENSE_FILE}
    entries = {entry.name: entry for entry in manifest.files if entry.name in wanted}
    if any(Path(name).name != name or name.startswith(".") for name in entries):
        raise ReleaseRefused(f"version {manifest.version} has an invalid file name")
    if (size := sum(entry.size for entry in entries.values())) > limits.DEVICE_MODEL_BYTES:
        raise ReleaseRefused(
            f"version {manifest.version} has {size} bytes: expected at most {limits.DEVICE_MODEL_BYTES}"
        )
    return tuple(entries.values())


def _check_memory(manifest: Manifest, memory: int) -> None:
    # The memory that the version needs, in MiB. A version that names none is accepted.
    needed = manifest.lineage.get(DEVICE_MEMORY)
    if isinstance(needed, int) and needed * limits.MIB > memory:
        raise ReleaseRefused(
            f"it is too large for this device: it needs {needed:,} MB of memory, and the device has "
            f"{memory // limits.MIB:,} MB; send images to the API instead (`edgetrain detect`)"
        )


def _files(manifest: Manifest, addresses: dict[str, str]) -> tuple[tuple[FileEntry, str], ...]:
    wanted = select_device_files(manifest)
    if missing := [entry.name for entry in wanted if entry.name not in addresses]:
        raise ReleaseRefused(f"the API returned no URL for {', '.join(missing)}")
    return tuple((entry, addresses[entry.name]) for entry in wanted)


def _read(signed: Signed, kind: type[Document], publisher: PublicKey, what: str) -> Document:
    """Return a signed document after checking its signature. `what` names it in an error."""
    body = signed.body.encode()
    try:
        signature = base64.b64decode(signed.signature)
    except ValueError:
        signature = b""
    if not is_signed(publisher, signature, body):
        raise ReleaseRefused(f"{what} is not signed by this device's publisher")
    try:
        return kind.model_validate_json(body)
    except ValidationError as error:
        raise ReleaseRefused(f"{what} cannot be read: {error.errors()[0]['msg']}") from error
