"""A command that the tests fork from a preloaded process behaves as one in a new interpreter."""

import signal
import subprocess
import sys

import psutil
import pytest

from tests.helpers.cloud.shell import Shell, left_over
from tests.helpers.forks.commands import NEW_INTERPRETER, forked_edgetrain

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux forks the commands")

#: Loading this task file shows the process that the command has.
REPORTING = """
import os, sys, tempfile
print(os.getcwd(), os.environ["WORD"], oct(os.umask(0)), tempfile.gettempdir(), sys.path[0], sys.stdin.read())
print("boto3" in sys.modules, file=open("was_preloaded", "w"), flush=True)
sys.stdout.flush()
os._exit(3)
"""
WAITING = "import os, time\nprint(os.getpid(), flush=True)\ntime.sleep(600)"


def run(program, words, folder, **variables):
    environment = Shell(folder / "none").environment() | {"WORD": "wörd", "TMPDIR": str(folder)} | variables
    options = {"cwd": folder, "env": environment, "input": "typed", "umask": 0o027}
    done = subprocess.run([*program, *words], capture_output=True, text=True, check=False, **options)
    return done.returncode, done.stdout, done.stderr


@pytest.mark.parametrize("words", ["tasks list", "nonsense", "runs list --help", "tasks show missing.py --json"])
def test_a_fork_prints_the_same_and_ends_alike(words, tmp_path):
    assert run(forked_edgetrain(), words.split(), tmp_path) == run(NEW_INTERPRETER, words.split(), tmp_path)


@pytest.mark.parametrize(("variables", "is_forked"), [({}, True), ({"TZ": "Asia/Tokyo"}, False)])
def test_a_command_gets_its_callers_surroundings_if_need_be_from_a_new_interpreter(variables, is_forked, tmp_path):
    (tmp_path / "task.py").write_text(REPORTING)
    expected = run(NEW_INTERPRETER, ["tasks", "show", "task.py"], tmp_path, **variables)
    assert expected[0] == 3
    assert f"{tmp_path} wörd 0o27 {tmp_path} " in expected[1] + expected[2]
    assert run(forked_edgetrain(), ["tasks", "show", "task.py"], tmp_path, **variables) == expected
    assert (tmp_path / "was_preloaded").read_text() == f"{is_forked}\n"


@pytest.mark.parametrize(("sent", "code"), [(signal.SIGINT, 1), (signal.SIGKILL, -signal.SIGKILL)])
def test_a_signal_reaches_the_fork(sent, code, tmp_path):
    (tmp_path / "task.py").write_text(WAITING)
    command = [*forked_edgetrain(), "tasks", "show", "task.py"]
    streams = {"stderr": subprocess.STDOUT}
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True, **streams) as client:
        fork = psutil.Process(int(next(line for line in client.stdout if line.strip().isdecimal())))
        assert fork.pid != client.pid
        client.send_signal(sent)
        assert client.wait() == code
    assert left_over([fork]) == []
