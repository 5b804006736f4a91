"""Compress responses under the same conditions as CloudFront.

In CloudFront's terms, a *viewer* is the client, such as a browser, and the *origin* is the server that has the content.
"""

import gzip
import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Final

#: Sizes in bytes between which CloudFront compresses.
MIN_BYTES = 1_000
MAX_BYTES = 10_000_000
#: The statuses of the responses that CloudFront compresses.
STATUSES: Final = (200, 403, 404)
#: gzip's compression level, from 1 to 9.
LEVEL: Final = 6
#: Types from CloudFront's list that occur on a web site.
TYPES: Final = frozenset(
    {
        *("application/javascript", "application/json", "application/wasm", "application/xhtml+xml"),
        *("application/xml", "font/otf", "font/ttf", "image/svg+xml", "text/css", "text/csv", "text/html"),
        *("text/javascript", "text/plain", "text/xml"),
    }
)
#: The weight of an entry in `Accept-Encoding`, as in `gzip;q=0.5`. A weight of 0 refuses the encoding.
#: One that is not a number is ignored.
WEIGHT: Final = re.compile(r";\s*q=([0-9]*\.?[0-9]+)")


def accepts_gzip(accept_encoding: str) -> bool:
    """Return whether a viewer's header `Accept-Encoding` allows gzip."""
    for part in accept_encoding.split(","):
        name, _, parameters = part.strip().partition(";")
        weight = WEIGHT.search(f";{parameters}")
        if name.strip().lower() in {"gzip", "*"} and (weight is None or float(weight.group(1)) > 0):
            return True
    return False


def is_compressible(status: int, headers: Mapping[str, str], size: int) -> bool:
    """Return whether CloudFront compresses this response of an origin (`headers` in lower case)."""
    kind = headers.get("content-type", "").split(";", 1)[0].strip().lower()
    # CloudFront skips a body that is already encoded, and one whose size the origin does not announce.
    return (
        status in STATUSES
        and kind in TYPES
        and MIN_BYTES <= size <= MAX_BYTES
        and "content-encoding" not in headers
        and "content-length" in headers
    )


@lru_cache(maxsize=16)
def _packed(body: bytes) -> bytes:
    """Compress with gzip. The latest results are kept, so that a file is not compressed again for every request."""
    # Without a time in gzip's header, equal bodies give equal bytes.
    return gzip.compress(body, LEVEL, mtime=0)


def compressed(headers: Mapping[str, str], body: bytes) -> tuple[dict[str, str], bytes]:
    """Return the response compressed with gzip. Its ETag becomes weak, because the bytes differ."""
    packed = _packed(body)
    changed = {**headers, "content-encoding": "gzip", "content-length": str(len(packed)), "vary": "Accept-Encoding"}
    # Ranges count the bytes of the original, so the compressed response does not offer them.
    changed.pop("accept-ranges", None)
    tag = headers.get("etag", "")
    if tag and not tag.startswith("W/"):
        changed["etag"] = f"W/{tag}"
    return changed, packed
