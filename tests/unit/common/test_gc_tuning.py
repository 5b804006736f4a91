"""The garbage collector is tuned only in a process that belongs to Edgetrain."""

import gc
from contextvars import Context

import pytest

from edgetrain.common.entrances import IS_OWN_PROCESS
from edgetrain.common.gc_tuning import keep_for_good


@pytest.mark.parametrize("is_own", [False, True])
def test_a_large_import_pauses_the_collector_only_in_our_own_process(monkeypatch, is_own):
    calls = []
    for name in ("disable", "freeze", "enable"):
        monkeypatch.setattr(gc, name, lambda name=name: calls.append(name))

    def load():
        IS_OWN_PROCESS.set(is_own)
        with keep_for_good():
            calls.append("import")

    Context().run(load)
    assert calls == (["disable", "import", "freeze", "enable"] if is_own else ["import"])
