"""Tell a client where to upload what is missing of its update, and join an update that has arrived in parts."""

from datetime import UTC, datetime

from edgetrain import keys, limits
from edgetrain.contracts import OpenRound, UpdateOffer, Upload
from edgetrain.contracts.tickets import UploadPart
from edgetrain.errors import DataInvalid, ObjectNotFound, RequestRefused, TransientError
from edgetrain.server.api.http import Request, shown
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.storage.base import StoredObject
from edgetrain.storage.parts import StoredParts, delete_parts, part_key


def continue_upload(
    rounds: Rounds, opened: OpenRound, client: str, offer: UpdateOffer, request: Request
) -> StoredObject | Upload:
    """Return the URLs for what is missing of an update that is not stored yet; or if all its parts are there,
    the joined update.

    URLs are valid until the round's deadline, but not longer than other presigned URLs.
    """
    key, prefix = (name(opened.run_id, opened.round, client) for name in (keys.update, keys.update_parts))
    part_bytes = _part_bytes(request)
    offsets = range(0)
    now = rounds.now()
    if part_bytes is not None and offer.size > part_bytes:
        parts = StoredParts(rounds.runs, prefix)
        if len(parts) >= offer.size and (joined := _join(rounds, key, prefix, parts, offer)) is not None:
            return joined
        offsets = range(len(parts) if len(parts) < offer.size else 0, offer.size, part_bytes)
    seconds = max(1, int(min(limits.DOWNLOAD_SECONDS, opened.deadline - now)))

    def presign(offset: int) -> UploadPart:
        size = min(offsets.step, offer.size - offset)
        url, headers = rounds.runs.presigned_put(part_key(prefix, offset), size=size, sha256=None, seconds=seconds)
        return UploadPart(offset=offset, size=size, url=url, headers=headers)

    url, headers = rounds.runs.presigned_put(key, size=offer.size, sha256=offer.sha256, seconds=seconds)
    until = datetime.fromtimestamp(now + seconds, UTC).isoformat(timespec="seconds")
    return Upload(
        url=url, headers=headers, expires_at=until, parts=tuple(map(presign, offsets[: limits.PARTS_PER_OFFER]))
    )


def _join(rounds: Rounds, key: str, prefix: str, parts: StoredParts, offer: UpdateOffer) -> StoredObject | None:
    """Store the parts as the update, and delete them. None:
    they had other content, such as that of an earlier training.
    """
    try:
        stored = rounds.runs.put_hashed_once(key, parts, bytes.fromhex(offer.sha256)).stored
    except DataInvalid:
        stored = None
    except ObjectNotFound as error:
        raise TransientError("another request has joined the update's parts") from error
    delete_parts(rounds.runs, prefix)
    return stored


def _part_bytes(request: Request) -> int | None:
    """Return the size of the parts that the client asks for, as a multiple of the smallest.
    That bounds what it can store.
    """
    text = request.headers.get("x-part-bytes")
    if text is None:
        return None
    least = limits.MIN_PART_BYTES
    most = limits.TRANSFER_PART_BYTES
    if not (text.isascii() and text.isdecimal() and len(text) <= len(str(most)) and least <= int(text) <= most):
        raise RequestRefused(f"X-Part-Bytes is {shown(text)}: expected {least} to {most}", code="parameter_invalid")
    return int(text) // least * least
