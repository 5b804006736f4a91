"""A routine step of `app.py` reaches the parent process as one, and other readers without a mark."""

import os
from pathlib import Path

import pytest

from edgetrain.deployment.assembly import _synthesise
from edgetrain.deployment.step_marks import write_step
from edgetrain.notes import has_code

APP = """
import sys
from edgetrain.deployment.step_marks import write_step

write_step("a step")
sys.stderr.write("edgetrain: a warning\\n")
"""


def test_the_parent_tells_steps_from_warnings(tmp_path: Path) -> None:
    (tmp_path / "app.py").write_text(APP)
    said: list[str] = []
    _synthesise(tmp_path, tmp_path, dict(os.environ), said.append)
    assert [(text, has_code(text, "routine_step")) for text in said] == [("a step", True), ("a warning", False)]


def test_the_cdk_gets_no_mark(capsys: pytest.CaptureFixture[str]) -> None:
    write_step("a step")
    assert capsys.readouterr().err == "edgetrain: a step\n"
