"""Conditional requests: evaluate `If-Match` and similar headers of reads and writes.

The objects here are moto's, of which only `etag` and `last_modified` are read. `Request.header` returns an empty string
for a missing header.
"""

from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from typing import Any

from localcloud.s3.errors import no_such_key, not_implemented, precondition_failed
from localcloud.wsgi import Request


def check_write(request: Request, current: Any) -> None:
    """Check the conditions of a write against the current object (None if there is none).

    Raises:
        S3Error: PreconditionFailed; NoSuchKey for `If-Match` without an object;
            NotImplemented for `If-None-Match` with an ETag.
    """
    unless = request.header("if-none-match")
    if unless and unless != "*":
        raise not_implemented("If-None-Match")
    if unless and current is not None:
        raise precondition_failed()
    if wanted := request.header("if-match"):
        if current is None:
            raise no_such_key()
        if not _lists_etag(wanted, current.etag):
            raise precondition_failed()


def is_not_modified(request: Request, version: Any) -> bool:
    """Return whether a read of this `version` of an object is answered with 304 Not Modified.

    Raises:
        S3Error: PreconditionFailed.
    """
    etag = version.etag
    modified = _utc(version.last_modified)
    # As HTTP prescribes, a condition on the ETag takes precedence over the corresponding one on the date.
    if wanted := request.header("if-match"):
        if not _lists_etag(wanted, etag):
            raise precondition_failed()
    elif (until := _moment(request.header("if-unmodified-since"))) and modified > until:
        raise precondition_failed()
    if known := request.header("if-none-match"):
        return _lists_etag(known, etag)
    since = _moment(request.header("if-modified-since"))
    return since is not None and modified <= since


def _lists_etag(header: str, etag: str) -> bool:
    """Return whether a list of ETags, quoted or not, contains this one or is `*`.

    The prefix `W/` of a weak ETag is ignored.
    """
    listed = {part.strip().removeprefix("W/").strip('"') for part in header.split(",")}
    return "*" in listed or etag.strip('"') in listed


def _moment(header: str) -> datetime | None:
    """Parse an HTTP date. Returns None if it is missing or invalid, because S3 ignores invalid dates."""
    try:
        moment = parsedate_to_datetime(header)
    except ValueError:
        return None
    # HTTP's oldest format names no zone, and means UTC.
    return moment if moment.tzinfo else moment.replace(tzinfo=UTC)


def _utc(moment: datetime) -> datetime:
    # moto's times are in UTC without a time zone, and HTTP dates have only whole seconds.
    return moment.replace(tzinfo=UTC, microsecond=0)
