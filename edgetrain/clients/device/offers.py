"""Verify the version that the API offers a device.

A device trusts the publisher's key, which it got at enrolment, and not the API. Two documents must be signed with it:
the roll-out's *order*, which says which versions may run, and the version's *manifest*, which has the SHA-256 of each
file. Orders are numbered, so that an old one cannot be replayed to bring back a withdrawn version.

`models.py` calls `verify_offered_order` and then `verify_offer`, before it downloads anything. Both take the API's
answer, a `DeviceModel`. Its `order` and `manifest` are `Signed`: JSON text with a signature. Its `version` and the URLs
in `files` are not signed. So the API can only choose between the order's two versions: the new one, and the `previous`
one for devices that the roll-out has not selected, or for all after a halt.
"""

import base64
import hashlib
from dataclasses import dataclass
from pathlib import Path

from pydantic import ValidationError

from edgetrain import keys, limits
from edgetrain.common.p256 import PublicKey, is_signed
from edgetrain.contracts import Contract, DeviceModel, FileEntry, Manifest, RolloutOrder, Signed
from edgetrain.contracts.versions import ON_DEVICE
from edgetrain.errors import ReleaseRefused, RolloutOutdated
from edgetrain.models.inference.versions import explain_unusable, list_needed_files


@dataclass(frozen=True)
class Order:
    """A verified order, with the SHA-256 of its signed text."""

    body: RolloutOrder
    sha256: str


@dataclass(frozen=True)
class Offer:
    """A verified version that this device can run. Its files are not downloaded yet."""

    manifest: Manifest
    #: The manifest's JSON, exactly as it was signed.
    manifest_body: bytes
    #: The files to download, with their URLs.
    files: tuple[tuple[FileEntry, str], ...]

    @property
    def release(self) -> str:
        """Return the name of the version's folder, made of its number and a hash of its manifest."""
        return f"{self.manifest.version:06d}-{hashlib.sha256(self.manifest_body).hexdigest()[:16]}"


def verify_offered_order(offered: DeviceModel, task: str, publisher: PublicKey, seen: tuple[int, str]) -> Order:
    """Verify the order for an offered version.

    Args:
        offered: The API's answer.
        task: The task whose model this device runs.
        publisher: The key with which the order must be signed.
        seen: The number and the SHA-256 of the newest order that this device has followed.

    Raises:
        ReleaseRefused: the order is not signed, is for another task, or does not allow the version.
        RolloutOutdated: the order is older than the one in `seen`. This is a subclass of `ReleaseRefused`.
    """
    order = _read(offered.order, RolloutOrder, publisher, "the order")
    digest = hashlib.sha256(offered.order.body.encode()).hexdigest()
    if order.task != task:
        raise ReleaseRefused(f"the order is for task {order.task}: expected {task}")
    seen_sequence, seen_digest = seen
    # The same order may be offered again, but a different order with the same number is refused.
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
    # The names become files in the version's folder, so a path or a hidden name is refused.
    if any(Path(name).name != name or name.startswith(".") for name in entries):
        raise ReleaseRefused(f"version {manifest.version} has an invalid file name")
    if (size := sum(entry.size for entry in entries.values())) > limits.DEVICE_MODEL_BYTES:
        raise ReleaseRefused(
            f"version {manifest.version} has {size} bytes: expected at most {limits.DEVICE_MODEL_BYTES}"
        )
    return tuple(entries.values())


def _check_memory(manifest: Manifest, memory: int) -> None:
    """Raise `ReleaseRefused` if the version needs more than `memory` bytes."""
    # The memory that the version needs, in MiB. A version that names none is accepted.
    needed = manifest.lineage.device_memory_mb
    if needed is not None and needed * limits.MIB > memory:
        raise ReleaseRefused(
            f"it is too large for this device: it needs {needed:,} MB of memory, and the device has "
            f"{memory // limits.MIB:,} MB; send images to the API instead (`edgetrain detect`)"
        )


def _files(manifest: Manifest, addresses: dict[str, str]) -> tuple[tuple[FileEntry, str], ...]:
    """Pair each file that the device needs with its URL. `addresses` has the API's URLs by the files' names."""
    wanted = select_device_files(manifest)
    if missing := [entry.name for entry in wanted if entry.name not in addresses]:
        raise ReleaseRefused(f"the API returned no URL for {', '.join(missing)}")
    return tuple((entry, addresses[entry.name]) for entry in wanted)


def _read[Document: Contract](signed: Signed, kind: type[Document], publisher: PublicKey, what: str) -> Document:
    """Return a signed document after checking its signature. `what` names it in an error."""
    body = signed.body.encode()
    try:
        signature = base64.b64decode(signed.signature)
    except ValueError:
        # Invalid base64 is refused below, as a wrong signature is.
        signature = b""
    if not is_signed(publisher, signature, body):
        raise ReleaseRefused(f"{what} is not signed by this device's publisher")
    try:
        return kind.model_validate_json(body, context=ON_DEVICE)
    except ValidationError as error:
        raise ReleaseRefused(f"{what} cannot be read: {error.errors()[0]['msg']}") from error
