"""Conditions that a machine's owner may require before it trains."""

from enum import StrEnum


class Condition(StrEnum):
    """A required state of the machine."""

    CHARGING = "charging"
    IDLE = "idle"
