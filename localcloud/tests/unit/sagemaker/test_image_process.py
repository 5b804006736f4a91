"""Real processes: their output, their exit status, and the end of their child processes."""

import os
import signal
import threading

import psutil
import pytest

from localcloud.sagemaker.image_process import ImageProcess, Program
from localcloud.tests.helpers.waiting import eventually

#: Starts a child process that would outlive it, and prints the child's process id.
PARENT = """
import os, subprocess, sys, time
child = subprocess.Popen([sys.executable, "-c", "import time; time.sleep(600)"])
print(child.pid, flush=True)
"""


def is_gone(pid: int) -> bool:
    """Return whether a process has ended. It may still be a zombie, until init waits for it."""
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


@pytest.fixture
def start(tmp_path):
    started = []

    def start(code, **more):
        (tmp_path / "program.py").write_text(code)
        printed = []
        ended = threading.Event()
        program = Program(arguments=["program.py", "train"], folder=tmp_path, variables={"PATH": os.defpath}, **more)
        process = ImageProcess(program, lambda events: printed.extend(text for _, text in events), ended.set)
        started.append(process)
        return process, printed, ended

    yield start
    for process in started:
        process.close(0)


def test_all_that_it_prints_is_there_when_it_has_ended(start):
    process, printed, ended = start("import sys; print(sys.argv[1]); print('last', end=''); sys.exit(3)")
    assert process.wait() == 3
    assert ended.is_set()
    assert printed == ["train", "last"]


@pytest.mark.parametrize("more", ["", "time.sleep(600)"])
def test_what_it_has_started_ends_with_it(start, more):
    process, printed, _ = start(PARENT + more)
    eventually(lambda: printed, "it tells")
    child = int(printed[0])
    if more:
        process.kill()
    assert process.wait() == (-signal.SIGKILL if more else 0)
    eventually(lambda: is_gone(child), "the child is gone")


def test_it_may_end_on_request(start):
    code = (
        "import signal, sys, time; signal.signal(15, lambda *_: sys.exit(7)); print('ready', flush=True); "
        "time.sleep(600)"
    )
    process, printed, _ = start(code)
    eventually(lambda: printed, "it tells")
    process.close(60)
    assert process.wait() == 7


def test_it_is_killed_beyond_its_memory(start):
    code = "import time; b'x' * (100 << 20); time.sleep({})"
    small, _, _ = start(code.format(60), memory_mb=64)
    large, _, _ = start(code.format(0.3), memory_mb=256)
    assert (small.wait(), large.wait()) == (-signal.SIGKILL, 0)
    assert "more than its 64 MB" in small.last_words
