"""Timestamps of the States Language: RFC 3339 with a capital T and a time zone."""

import re
from datetime import UTC, datetime
from typing import Final

_SHAPE: Final = re.compile(r"(\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2})(\.\d{1,9})?(Z|[+-]\d{2}:\d{2})", re.ASCII)


def parse_timestamp(text: object) -> float | None:
    """Return epoch seconds, or None if the timestamp is invalid."""
    match = _SHAPE.fullmatch(text) if isinstance(text, str) else None
    if not match:
        return None
    zone = "+00:00" if match[3] == "Z" else match[3]
    try:
        return datetime.fromisoformat(match[1] + zone).timestamp() + float(match[2] or 0)
    except ValueError, OverflowError:
        return None


def show_timestamp(seconds: float) -> str:
    """Format a time as in the context object: UTC, with milliseconds."""
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
