"""Lambda runtimes that this machine supports: the Python that the cloud runs on, and others on the PATH."""

import os
import re
import subprocess
import sys
from functools import cache
from pathlib import Path
from typing import Final

#: Python 3.11 or later, which the functions' main program and boto3 need.
SUPPORTED: Final = re.compile(r"python3\.(1[1-9]|[2-9]\d)")


def name_of_this_python() -> str:
    """Return Lambda's identifier of the running Python: `python3.14`."""
    return f"python{sys.version_info.major}.{sys.version_info.minor}"


def find_python(runtime: str) -> Path | None:
    """Return the interpreter for a runtime, or None if this machine has none."""
    if runtime == name_of_this_python():
        return Path(sys.executable)
    programs = (Path(folder, runtime) for folder in os.get_exec_path()) if SUPPORTED.fullmatch(runtime) else ()
    return next((found for program in programs if os.access(program, os.X_OK) and (found := _locate(program))), None)


@cache
def _locate(program: Path) -> Path | None:
    """Return the interpreter behind a program. A version manager's stand-in fails unless that version is selected."""
    command = [str(program), "-I", "-c", "import sys; print(sys.executable)"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return None if done.returncode else Path(done.stdout.strip())


def why_not_here(runtime: str) -> str | None:
    """Return the reason why functions of this runtime cannot run, with a remedy, or None if they can."""
    if find_python(runtime) is not None:
        return None
    if not runtime.startswith("python"):
        return (
            f"its runtime is {runtime}, but this cloud only runs Python functions: write it in Python, or run it on AWS"
        )
    ours = name_of_this_python()
    install = f", or start the cloud with {runtime} on the PATH" if SUPPORTED.fullmatch(runtime) else ""
    return f"its runtime is {runtime}, and this cloud runs on {ours}: give it the runtime {ours}{install}"
