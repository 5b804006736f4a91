"""When Keras gets its optional libraries. Two small modules stand in for it and for one of them."""

import gc
import sys
from contextlib import nullcontext
from contextvars import copy_context

import pytest

from edgetrain.common.entrances import IS_OWN_PROCESS
from edgetrain.tasks.files import keras_import

KERAS = "try:\n    import an_extra\nexcept ImportError:\n    an_extra = None\n"


@pytest.mark.parametrize("is_own_task", [False, True])
@pytest.mark.parametrize("is_own_process", [False, True])
def test_only_a_command_hides_them_for_its_own_task(tmp_path, monkeypatch, is_own_task, is_own_process):
    (tmp_path / "keras.py").write_text(KERAS)
    (tmp_path / "an_extra.py").write_text("")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(keras_import, "OPTIONAL_LIBRARIES", ("an_extra", "pytest"))
    monkeypatch.setattr(gc, "freeze", lambda: None)
    monkeypatch.delitem(sys.modules, "keras", raising=False)
    context = copy_context()
    context.run(IS_OWN_PROCESS.set, is_own_process)

    def load():
        with keras_import.loading_own_task() if is_own_task else nullcontext():
            keras_import.import_keras()

    context.run(load)
    keras = sys.modules.pop("keras")
    __import__("an_extra")  # others can still have it
    del sys.modules["an_extra"]
    assert (keras.an_extra is None) == (is_own_task and is_own_process)
    assert sys.modules["pytest"] is pytest
    assert gc.isenabled()
