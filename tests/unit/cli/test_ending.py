"""The program ends with its own exit code while a background thread is inside a compiled library."""

import subprocess
import sys

import pytest

PROGRAM = """
import atexit, sys, threading, time, types
from typing import Annotated
from pydantic import AfterValidator, TypeAdapter
from edgetrain.cli import main

inside = threading.Event()

def stay(value):
    inside.set()
    while True:
        time.sleep(0.0001)

def command():
    atexit.register(print, "cleaned up")
    threading.Thread(target=TypeAdapter(Annotated[int, AfterValidator(stay)]).validate_python, args=(1,), daemon=True).start()
    inside.wait()
    print("result")
    {ending}

sys.modules["edgetrain.cli.app"] = types.SimpleNamespace(app=command)
main()
"""  # noqa: E501


@pytest.mark.parametrize(
    ("ending", "code", "message"),
    [
        ("return", 0, []),
        ("sys.exit()", 0, []),
        ("sys.exit(2)", 2, []),
        ("sys.exit('a message')", 1, ["a message"]),
        ("raise ValueError('a fault')", 1, ["ValueError: a fault"]),
    ],
)
def test_the_code_and_the_output_arrive_and_exit_handlers_run(ending, code, message):
    done = subprocess.run([sys.executable, "-c", PROGRAM.format(ending=ending)], capture_output=True, text=True)
    assert (done.returncode, done.stdout, done.stderr.splitlines()[-1:]) == (code, "result\ncleaned up\n", message)


INTERRUPTED = """
import sys, types
from edgetrain.cli import main

def command():
    try:
        exec("raise KeyboardInterrupt")  # Ctrl-C while an import creates a dataclass
    except KeyboardInterrupt:
        {ending}

sys.modules["edgetrain.cli.app"] = types.SimpleNamespace(app=command)
main()
"""


@pytest.mark.parametrize(("ending", "code"), [("return", 0), ("sys.exit(1)", 1)])
def test_an_interrupt_that_was_handled_does_not_replace_the_code(tmp_path, ending, code):
    (tmp_path / "program.py").write_text(INTERRUPTED.format(ending=ending))
    assert subprocess.run([sys.executable, "-m", "program"], cwd=tmp_path).returncode == code
