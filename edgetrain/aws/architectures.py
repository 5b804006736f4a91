"""Processors, by Lambda's names."""

import platform
from typing import Literal

Architecture = Literal["x86_64", "arm64"]


def this_architecture() -> Architecture:
    """Return the architecture of this machine."""
    return "arm64" if platform.machine() in {"aarch64", "arm64"} else "x86_64"
