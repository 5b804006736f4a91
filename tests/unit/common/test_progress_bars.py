"""The Python API's notes and progress bars in a script, on a terminal and in a notebook."""

import io
import sys
from types import SimpleNamespace

import pytest

from edgetrain.common import progress_bars
from edgetrain.common.reporter import Bars


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.fixture(autouse=True)
def _still_clock(monkeypatch):
    """Stop the time, so that only the first count is drawn before the end."""
    monkeypatch.setattr(progress_bars, "monotonic", lambda: 1.0)


def work():
    with Bars().counting("rounds") as count:
        count(1, 3)
        Bars().note("a [red] note")
        sys.stdout.write("a result\n")
        count(2, 3)
        count(3, 3)


def test_a_script_gets_only_the_notes(capsys, monkeypatch):
    monkeypatch.delitem(sys.modules, "ipykernel", raising=False)
    work()
    assert capsys.readouterr() == ("a result\n", "a [red] note\n")


def test_a_terminal_gets_notes_above_the_bar_and_a_pipe_keeps_its_output(capsys, monkeypatch):
    terminal = Terminal()
    with monkeypatch.context() as patch:
        patch.setenv("TERM", "xterm")
        patch.setattr(sys, "stderr", terminal)
        work()
        assert sys.stderr is terminal
    drawn = terminal.getvalue()
    assert "\r\x1b[2Ka [red] note\nrounds" in drawn
    assert [f"{done}/3" in drawn for done in (1, 2, 3)] == [True, False, True]
    assert capsys.readouterr().out == "a result\n"


def test_a_notebook_gets_one_output_that_is_updated(capsys, monkeypatch):
    shown = []

    def display(_bar, *, display_id):
        assert display_id
        return SimpleNamespace(update=lambda bar: shown.append(bar.tasks[0].completed))

    monkeypatch.setitem(sys.modules, "ipykernel", SimpleNamespace())
    monkeypatch.setitem(sys.modules, "IPython.display", SimpleNamespace(display=display))
    monkeypatch.setattr("rich.console._is_jupyter", lambda: True)
    work()
    assert shown == [1, 3]
    assert capsys.readouterr() == ("a result\n", "a [red] note\n")
