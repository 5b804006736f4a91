"""The progress of a slow build."""

import os
import pty
import sys
import termios
import threading

import pytest

from edgetrain.cli import console
from edgetrain.common import phases
from edgetrain.common.phases import BUILDING, CHECKING, CLEAR, CONVERTING, IMPORTING, Display, phase, shown
from edgetrain.common.quiet import quiet
from edgetrain.common.reporter import Bars, Notes


@pytest.fixture
def clock(monkeypatch):
    """Return a list with the time, which passes only if a test says so."""
    now = [0.0]
    monkeypatch.setattr(phases, "monotonic", lambda: now[0])
    monkeypatch.setattr(phases, "QUIET_SECONDS", 5.0)
    monkeypatch.setattr(phases, "_CURRENT", type(phases._CURRENT)())
    return now


def test_a_short_build_shows_nothing(clock):
    notes = []
    with shown(notes.append, "net"):
        for name in phases.PHASES:
            clock[0] += 0.9
            phase(name)
    assert notes == []


def test_a_log_gets_ever_fewer_lines(clock):
    notes = []
    display = Display(notes.append, "net")
    for clock[0], display.phase in ((6, None), (7, CONVERTING), (26, CONVERTING), (27, CONVERTING), (28, CHECKING)):
        display.tick()
    assert notes == [
        "Building net: 7 s, phase 3 of 5, converting it",
        "Building net: 28 s, phase 4 of 5, checking it against Keras",
    ]


def test_the_time_of_executing_the_file_counts_for_one_build(clock):
    notes = []
    with shown(notes.append, "net", is_continued=True):
        phase(IMPORTING)
        clock[0] = 4
        phase(BUILDING)
    for _ in range(2):
        clock[0] += 100
        with shown(notes.append, "net"):
            phase(BUILDING)
            with phases._CURRENT.display._lock:
                clock[0] += 2
                phase(CONVERTING)
    assert notes == ["Building net: 6 s, phase 3 of 5, converting it"]


def test_a_long_phase_is_shown_while_standard_error_is_held_back(clock, capfd):
    seen = threading.Event()

    def note(text):
        os.write(2, f"{text}\n".encode())
        seen.set()

    with shown(note, "net"), quiet():
        phase(IMPORTING)
        os.write(2, b"chatter\n")
        clock[0] = 6
        assert seen.wait(120)
    assert capfd.readouterr() == ("", "Building net: 6 s, phase 1 of 5, importing TensorFlow\n")


@pytest.mark.parametrize("note", [console.note, Notes(console.note).note, Bars().note])
def test_a_terminal_gets_one_line_that_fits_and_is_removed(clock, monkeypatch, note):
    reader, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (24, 32))
    before = os.dup(2)
    os.dup2(terminal, 2)
    try:
        with os.fdopen(terminal, "w") as stream, monkeypatch.context() as patch:
            patch.setattr(sys, "stderr", stream)
            patch.setenv("TERM", "xterm")
            display = Display(note, "net")
            display.phase = CONVERTING
            with quiet():
                for clock[0] in (6, 6.1, 7):
                    display.tick()
            display.note("done")
        written = b""
        while not written.endswith(b"\n"):
            written += os.read(reader, 1000)
    finally:
        os.dup2(before, 2)
        os.close(before)
        os.close(reader)
    assert written.decode().split(CLEAR) == ["", *(f"Building net: {at} s, phase 3 of 5" for at in (6, 7)), "done\r\n"]


def test_a_line_of_progress_does_not_interrupt_the_silence(clock, capfd, monkeypatch):
    monkeypatch.setattr(sys, "stderr", sys.__stderr__)
    display = Display(console.note, "net")
    clock[0] = 6
    display.phase = IMPORTING
    with quiet():
        sys.setprofile(lambda *_: os.write(2, b"!"))  # as TensorFlow may at any moment, in the other thread
        try:
            display.tick()
        finally:
            sys.setprofile(None)
    assert capfd.readouterr().err == "Building net: 6 s, phase 1 of 5, importing TensorFlow\n"


def test_long_reading_shows_its_progress_without_the_time_of_a_build(clock):
    notes = []
    with phases.showing_progress(notes.append):
        with shown(notes.append, "net"):
            clock[0] += 100
        for _ in phases.track("Reading a.csv", range(50), 50):
            clock[0] += 1
    assert notes == ["Reading a.csv: 5 s, 10 %", "Reading a.csv: 20 s, 40 %"]
