"""Describe in words which devices were missing from a round, or which ones it is still waiting for."""

from collections.abc import Sequence

from edgetrain.common.text.names import listed


def describe_missing(names: Sequence[str]) -> str:
    """Return a clause such as "device west was missing", or "" without names."""
    if not names:
        return ""
    return f"devices {listed(names)} were missing" if names[1:] else f"device {listed(names)} was missing"


def describe_wait(names: Sequence[str]) -> str:
    """Return the end of a sentence about a round that waits, with the devices that have not come."""
    wait = "waits for the others (at most --device-wait)"
    if not names:
        return f"{wait}."
    if len(names) > 1:
        return f"{wait}: devices {listed(names)} have not come."
    return f"{wait}: device {listed(names)} has not come."
