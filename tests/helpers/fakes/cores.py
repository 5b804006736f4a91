"""A machine with any number of cores."""

import pytest

from edgetrain.common import cores
from edgetrain.models.runtime import interpreters


def has_cores(monkeypatch: pytest.MonkeyPatch, count: int) -> None:
    """Let this process see so many cores, without a quota."""
    monkeypatch.setattr("os.process_cpu_count", lambda: count)
    monkeypatch.setattr(cores, "quota_cores", lambda: None)
    monkeypatch.delenv(cores.FUNCTION_MEMORY, raising=False)


def shares_short_calls(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let LiteRT use all its threads from a signature's second call on, whatever the times and the memory are."""
    monkeypatch.setattr(interpreters, "SHORT_SECONDS", 0)
    monkeypatch.setattr(interpreters, "TRIAL_SECONDS", 0)
    monkeypatch.setattr(interpreters, "usable_memory", lambda: 2**60)
