"""Turn an origin's full response into the one for a viewer: conditions, ranges, compression.

In CloudFront's terms, a *viewer* is the client, and an *origin* is the bucket or server that has the content.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from typing import Final

from localcloud.cloudfront.compression import accepts_gzip, compressed, is_compressible
from localcloud.wsgi import RANGE, Request

#: Headers that a 304 response keeps.
UNCHANGED: Final = ("cache-control", "date", "etag", "expires", "last-modified", "vary")


@dataclass(frozen=True)
class Answer:
    """A response with its body in memory. Header names are in lower case, and cookies are separate."""

    status: int
    headers: Mapping[str, str]
    body: bytes
    cookies: tuple[str, ...] = ()


def tailored(request: Request, answer: Answer, *, may_compress: bool) -> Answer:
    """Return the response for this viewer, given an origin's response to a GET of the whole object."""
    wants_part = answer.status == 200 and RANGE.fullmatch(request.header("range").strip()) is not None
    compresses = (
        may_compress
        and accepts_gzip(request.header("accept-encoding"))
        and is_compressible(answer.status, answer.headers, len(answer.body))
    )
    if answer.status == 200 and _is_unchanged(request, answer.headers):
        headers = {name: answer.headers[name] for name in UNCHANGED if name in answer.headers}
        tag = headers.get("etag", "")
        # A 304 repeats the ETag that the full response would have, which is weak if that is compressed.
        if compresses and tag and not tag.startswith("W/"):
            headers |= {"etag": f"W/{tag}", "vary": "Accept-Encoding"}
        return Answer(304, headers, b"")
    # A range counts the bytes of the original, so a part is never compressed.
    if wants_part:
        return _part(request, answer)
    if compresses:
        headers, body = compressed(answer.headers, answer.body)
        return Answer(answer.status, headers, body)
    return answer


def _is_unchanged(request: Request, headers: Mapping[str, str]) -> bool:
    """Return whether the viewer already has this content."""
    wanted = request.header("if-none-match")
    if wanted:
        tags = [part.strip().removeprefix("W/") for part in wanted.split(",")]
        return "*" in tags or headers.get("etag", "").removeprefix("W/") in tags
    since = request.header("if-modified-since")
    changed = headers.get("last-modified", "")
    if not since or not changed:
        return False
    try:
        return parsedate_to_datetime(changed) <= parsedate_to_datetime(since)
    except TypeError, ValueError:  # ignore an invalid date
        return False


def _part(request: Request, answer: Answer) -> Answer:
    """Return the requested range of the body, as S3 does, or the whole body if the range is invalid."""
    size = len(answer.body)
    byte_range = request.byte_range(size)
    if byte_range is None or not _range_holds(request, answer):
        return answer
    start, end = byte_range
    if start >= size:
        return Answer(416, {"content-range": f"bytes */{size}", "content-length": "0"}, b"")
    part = answer.body[start : end + 1]
    headers = {**answer.headers, "content-range": f"bytes {start}-{end}/{size}", "content-length": str(len(part))}
    return Answer(206, headers, part)


def _range_holds(request: Request, answer: Answer) -> bool:
    """Return whether the range applies to this version of the content (`If-Range`)."""
    wanted = request.header("if-range")
    return not wanted or wanted in (answer.headers.get("etag"), answer.headers.get("last-modified"))
