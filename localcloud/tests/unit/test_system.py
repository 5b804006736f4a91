"""Both mechanisms give the same answers about processes, and end children alike."""

import os
import resource
import select
import signal
import subprocess
import sys
import time

import psutil
import pytest

from localcloud import children, system
from localcloud.tests.helpers.mechanisms import BOTH
from localcloud.tests.helpers.waiting import eventually

WAITS = [sys.executable, "-c", "import sys; sys.stdin.read()", "a wörd"]
on_linux = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has both mechanisms")


@pytest.fixture(params=BOTH)
def mechanisms(request, monkeypatch):
    monkeypatch.setattr(system, "PORTABLE", request.param)


@on_linux
@pytest.mark.parametrize(("value", "portable"), [("", False), ("0", False), ("1", True)])
def test_the_variable_selects_the_portable_mechanisms(value, portable):
    command = [sys.executable, "-c", "from localcloud import system; print(system.PORTABLE)"]
    assert subprocess.check_output(command, env={**os.environ, system.VARIABLE: value}, text=True) == f"{portable}\n"


@on_linux
def test_both_mechanisms_return_the_same_seconds_after_boot(monkeypatch):
    """Otherwise a command would take the cloud of another version, or with the other mechanisms, for a killed one."""
    before = time.clock_gettime(time.CLOCK_BOOTTIME)
    found = set()
    with subprocess.Popen(WAITS, stdin=subprocess.PIPE) as other:
        for portable in (False, True):
            monkeypatch.setattr(system, "PORTABLE", portable)
            found.add(system.started_at(other.pid))
    (started,) = found
    assert before - 0.1 <= started <= time.clock_gettime(time.CLOCK_BOOTTIME)


@pytest.mark.usefixtures("mechanisms")
def test_a_process_is_known_by_its_start_and_not_by_the_clock(monkeypatch):
    """The clock may change while a cloud runs, by minutes after the machine was suspended."""
    with subprocess.Popen(WAITS, stdin=subprocess.PIPE) as other:
        started = system.started_at(other.pid)
        booted = psutil.boot_time()
        assert started is not None
        monkeypatch.setattr(psutil._psplatform, "boot_time", lambda: booted + 600)
        assert system.started_at(other.pid) == started
        other.stdin.close()
        eventually(lambda: psutil.Process(other.pid).status() == psutil.STATUS_ZOMBIE, "it has ended")
        assert system.started_at(other.pid) is None, "it is no more than its exit code"
    assert system.started_at(other.pid) is None
    assert system.started_at(-1) is None


@pytest.mark.usefixtures("mechanisms")
def test_command_lines_are_found():
    with subprocess.Popen(WAITS, stdin=subprocess.PIPE):
        eventually(lambda: WAITS[1:] in [words[1:4] for words in system.command_lines()], "it is listed")


@pytest.mark.parametrize(("before", "after"), [((256, resource.RLIM_INFINITY), 10_240), ((256, 4096), 4096)])
def test_the_limit_of_open_files_is_raised_as_far_as_allowed(monkeypatch, before, after):
    limits = []
    monkeypatch.setattr(resource, "getrlimit", lambda _: before)
    monkeypatch.setattr(resource, "setrlimit", lambda _, limit: limits.append(limit))
    system.allow_many_files()
    assert limits == [(after, before[1])]


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux shows that the guard has begun to wait")
def test_a_guard_outlasts_signals_to_its_group_and_leaves_nothing(monkeypatch, tmp_path):
    monkeypatch.setattr(system, "PORTABLE", True)
    script = "trap '' TERM; read _ < go; kill -s TERM 0; echo sent; exec sleep 600"
    os.mkfifo(tmp_path / "go")
    child = children.spawn(lambda _: ["/bin/sh", "-c", script], folder=tmp_path, variables={"PATH": os.defpath})
    ending = child.open_ending()
    eventually(lambda: psutil.Process(child.guard.pid).status() == psutil.STATUS_SLEEPING, "the guard waits")
    (tmp_path / "go").write_text("\n")
    assert os.read(child.output, 5) == b"sent\n"
    assert not select.select([ending], [], [], 0)[0]
    os.close(child.lifeline)
    assert os.read(ending, 1) == b""
    assert (child.wait(), child.guard.wait()) == (-signal.SIGKILL, -signal.SIGKILL)
    for descriptor in (ending, child.output):
        os.close(descriptor)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has descriptors of processes")
def test_the_descriptor_of_a_process_tells_its_end():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        ending = children.open_pidfd(child.pid)
        assert not os.get_inheritable(ending)
        assert not select.select([ending], [], [], 0)[0]
    assert select.select([ending], [], [], 0)[0]
    os.close(ending)
    with pytest.raises(ProcessLookupError):
        children.open_pidfd(child.pid)


def test_a_program_that_cannot_start_leaves_no_guard(monkeypatch, tmp_path):
    monkeypatch.setattr(system, "PORTABLE", True)
    before = set(psutil.Process().children())
    with pytest.raises(FileNotFoundError):
        children.spawn(lambda _: [tmp_path / "missing"], folder=tmp_path, variables={})
    assert set(psutil.Process().children()) <= before
