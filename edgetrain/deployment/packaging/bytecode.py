"""Compile the modules of a Lambda layer with the functions' version of Python.

Lambda's folders are read-only, so a module without bytecode is compiled again in every cold start. The bytecode is not
checked against its source (PEP 552): a layer never changes, and the dates in its zip file would invalidate bytecode
with timestamps.

`layers.py` calls `with_bytecode` before it writes a layer's zip file. `edgetrain doctor` warns if `find_compiler` finds
nothing. A *compiler* is simply a Python interpreter of the right version.
"""

import contextlib
import functools
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from edgetrain.common.whole_files import write_files
from edgetrain.deployment import uv
from edgetrain.deployment.packaging.wheels import LayerBuildFailed

#: Where Lambda unpacks layers.
#: Bytecode contains its source's path, which must not depend on the machine that builds it.
OPT: Final = "/opt"
#: Prints the implementation and the version, such as `cpython 3.14.1 final`, and the interpreter's path.
DESCRIBE: Final = (
    "import sys; print(sys.implementation.name, '%d.%d.%d %s' % sys.version_info[:4]); print(sys.executable)"
)
#: The interpreter's arguments. `-I -S` keep the user's environment and installed packages out of the compilation.
#: `no_debug_ranges` makes the bytecode smaller: a traceback still shows its lines, but marks no columns in them.
COMPILE: Final = (
    *("-I", "-S", "-W", "ignore", "-X", "no_debug_ranges"),
    *("-m", "compileall", "-q", "--invalidation-mode", "unchecked-hash"),
)


@dataclass(frozen=True)
class Compiler:
    """An interpreter, and its full version."""

    python: str
    version: str


@functools.cache
def find_compiler(version: str) -> Compiler | None:
    """Return a CPython of a version such as `3.14`, or None if this machine has none.

    It tries this interpreter, then one on the PATH or of pyenv, and then one that uv has installed. The version has to
    be the functions' own, because Python ignores the bytecode of other versions.
    """
    environment = {**os.environ, "PYENV_VERSION": version}  # pyenv's programs on the PATH run only the selected version
    for python in _candidates(version):
        with contextlib.suppress(OSError):  # it cannot be run, so the next one is tried
            command = [python, "-I", "-S", "-c", DESCRIBE]
            done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
            described, _, path = done.stdout.strip().partition("\n")
            if described.startswith(f"cpython {version}.") and described.endswith(" final"):
                return Compiler(path, described.split()[1])
    return None


def _candidates(version: str) -> Iterator[str]:
    """Yield the paths of interpreters that may have this version. Later ones are searched for only if needed."""
    yield sys.executable
    if found := shutil.which(f"python{version}"):
        yield found
    if uv.is_installed():
        command = uv.uv_command("python", "find", "--no-project", "--no-python-downloads", version)
        done = subprocess.run(command, env=uv.uv_environment(), capture_output=True, text=True, check=False)
        if not done.returncode:
            yield done.stdout.strip()


def missing_compiler(version: str) -> tuple[str, str]:
    """Return the consequence of having no Python of this version, and the remedy."""
    return (
        (
            f"Python {version} was not found, so the functions' layers get no bytecode, "
            "and cold starts take up to twice as long"
        ),
        f"install it, for example with `python -m uv python install {version}`",
    )


def with_bytecode(entries: Mapping[str, bytes], compiler: Compiler | None) -> dict[str, bytes]:
    """Return the entries of a layer (path -> content), and the bytecode of its modules if there is a compiler.

    Raises:
        LayerBuildFailed: a module does not compile.
    """
    if compiler is None:
        return dict(entries)
    with tempfile.TemporaryDirectory(prefix="edgetrain-bytecode-") as scratch:
        folder = Path(scratch)
        write_files(folder, {name: body for name, body in entries.items() if name.endswith(".py")})
        # `-d` sets the folder that the bytecode records for its sources, in place of the temporary one.
        command = [compiler.python, *COMPILE, "-d", OPT, "."]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        if done.returncode:
            reason = " ".join((done.stdout + done.stderr).split())
            raise LayerBuildFailed(f"a module of a layer does not compile with Python {compiler.version}: {reason}")
        return {**entries, **{path.relative_to(folder).as_posix(): path.read_bytes() for path in folder.rglob("*.pyc")}}
