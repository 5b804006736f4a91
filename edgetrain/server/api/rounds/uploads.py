"""Give a client the URLs for what is missing of its update, and join an update that has arrived in parts.

A client first sends an *offer*: the size and the SHA-256 of its update. It uploads the bytes to presigned URLs of
RunsBucket (`rounds.runs`), and then repeats the offer. `offered_updates.py` calls `continue_upload` for each offer
whose update is not stored yet.

A client can send the header `X-Part-Bytes` to upload a large update in parts, so that an interrupted upload continues
where it stopped (ADR 55). Each part is a separate object, named by its offset, until all have arrived.
"""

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
    """Return the URLs for the missing bytes of an update, or the joined update if all its parts have arrived.

    `opened` is the state table's row of the open round. The URLs are valid until the round's deadline, but at most for
    `limits.DOWNLOAD_SECONDS`.
    """
    key = keys.update(opened.run_id, opened.round, client)
    prefix = keys.update_parts(opened.run_id, opened.round, client)
    part_bytes = _part_bytes(request)
    # The offsets of the parts that are still missing; none if the update is uploaded in one piece.
    offsets = range(0)
    now = rounds.now()
    if part_bytes is not None and offer.size > part_bytes:
        # These are the stored parts that follow each other without a gap from the first byte. `len` counts their bytes.
        parts = StoredParts(rounds.runs, prefix)
        if len(parts) >= offer.size and (joined := _join(rounds, key, prefix, parts, offer)) is not None:
            return joined
        # If the parts were complete, `_join` has found other content and deleted them, so the upload starts again.
        first_missing = len(parts) if len(parts) < offer.size else 0
        offsets = range(first_missing, offer.size, part_bytes)
    seconds = max(1, int(min(limits.DOWNLOAD_SECONDS, opened.deadline - now)))

    def presign(offset: int) -> UploadPart:
        size = min(offsets.step, offer.size - offset)
        url, headers = rounds.runs.presigned_put(part_key(prefix, offset), size=size, sha256=None, seconds=seconds)
        return UploadPart(offset=offset, size=size, url=url, headers=headers)

    # The URL for the whole update is always included. An answer lists only the next few parts, and the client repeats
    # its offer for the others.
    url, headers = rounds.runs.presigned_put(key, size=offer.size, sha256=offer.sha256, seconds=seconds)
    until = datetime.fromtimestamp(now + seconds, UTC).isoformat(timespec="seconds")
    return Upload(
        url=url, headers=headers, expires_at=until, parts=tuple(map(presign, offsets[: limits.PARTS_PER_OFFER]))
    )


def _join(rounds: Rounds, key: str, prefix: str, parts: StoredParts, offer: UpdateOffer) -> StoredObject | None:
    """Store the parts as the update, and delete them.

    If they do not have the offered SHA-256, for example because they are from an earlier training, only delete them,
    and return None.

    Raises:
        TransientError: a concurrent request has deleted the parts while they were read. A retry finds its update.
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
    """Return the size of the parts that the client asks for, or None if it uploads in one piece.

    The size is rounded down to a multiple of the smallest one. That limits the offsets at which parts can begin, and so
    the amount that a client can store.
    """
    text = request.headers.get("x-part-bytes")
    if text is None:
        return None
    least = limits.MIN_PART_BYTES
    most = limits.TRANSFER_PART_BYTES
    # The length is checked before `int`, which raises for a text with thousands of digits.
    if not (text.isascii() and text.isdecimal() and len(text) <= len(str(most)) and least <= int(text) <= most):
        raise RequestRefused(f"X-Part-Bytes is {shown(text)}: expected {least} to {most}", code="parameter_invalid")
    return int(text) // least * least
