"""Compile the engine in C, the shared library that runs training steps (ADR 23).

`python -m edgetrain.models.runtime.native.build` builds it for this machine, and with `--all` for all other systems
too. The Makefile runs that. `hatch_build.py` calls `built_for_all` for the wheel, and `deployment/packaging/engine.py`
calls `built` for the functions. `library.py` loads the result.

A *system* is an operating system, and a *machine* an architecture. A *level* is a set of x86 instructions: `v3` has
AVX2, and `v4` AVX-512. The library for x86 has all functions once for each level, with the level at the end of their
names.

The compiler is the PyPI package `ziglang`, which includes the headers and libraries of all these systems. For Linux the
build is reproducible: equal sources give equal bytes.
"""

import argparse
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from importlib.util import find_spec
from itertools import product
from pathlib import Path
from typing import Final

from edgetrain.common.user_cache import caches_elsewhere, writable_folder
from edgetrain.models.runtime.native import matrices
from edgetrain.models.runtime.native.library import FOLDER, file_name, library_file

HERE: Final = Path(__file__).parent
SOURCE: Final = HERE / "source"
#: Chooses between the builds for x86, so it is compiled once, for any processor.
PROCESSOR: Final = SOURCE / "processor.c"
CPU_INFO: Final = Path("/proc/cpuinfo")
FLAGS: Final = (
    *("-O3", "-fPIC", "-ffp-contract=fast", "-fno-signed-zeros", "-fno-math-errno", "-fno-strict-aliasing"),
    *("-mprefer-vector-width=512", "-fno-stack-protector", "-fvisibility=hidden"),
    "-g0",  # zig writes debug information unless it is asked not to, and the linker would strip it
)
#: (system, machine) -> (the compiler's name for the target, {level: the processor that it is compiled for}). A target's
#: name ends in the oldest glibc or macOS that it supports. ARM has only one build, whose level is empty.
TARGETS: Final = {
    ("linux", "x86_64"): ("x86_64-linux-gnu.2.17", {"v3": "haswell", "v4": "skylake_avx512"}),
    ("linux", "arm64"): ("aarch64-linux-gnu.2.17", {"": "cortex_a72"}),
    ("macos", "arm64"): ("aarch64-macos.12.0", {"": "apple_m1"}),
}


class BuildFailed(Exception):
    """The compiler is missing, or failed."""


def sources() -> list[Path]:
    """Return the C files that are compiled for each processor level."""
    return sorted(set(SOURCE.glob("*.c")) - {PROCESSOR})


def find_own_level() -> str | None:
    """Return the highest level that this processor supports; None unless it is an x86 with AVX2 under Linux."""
    flags = {*CPU_INFO.read_text().split()} if CPU_INFO.is_file() else set()
    if "avx2" not in flags:
        return None
    return "v4" if flags >= {"avx512f", "avx512bw", "avx512dq", "avx512vl"} else "v3"


def has_all_levels(library: Path, system: str, machine: str) -> bool:
    """Return whether a library has all levels of its machine, and was not built with `--this-processor`.

    It searches the file for each level's name of one exported function.
    """
    body = library.read_bytes()
    return all(f"network_format_{level}".encode() in body for level in TARGETS[system, machine][1] if level)


def build(system: str, machine: str, folder: Path = FOLDER, level: str | None = None) -> Path:
    """Build the library of a system and a machine into `folder`, and return its path.

    With a `level` that this target has, the library gets only that one. Otherwise it gets all.

    Raises:
        BuildFailed: `ziglang` is not installed, or it could not compile.
    """
    if find_spec("ziglang") is None:
        raise BuildFailed("the engine is compiled by ziglang: pip install ziglang")
    target, processors = TARGETS[system, machine]
    if level in processors:
        processors = {level: processors[level]}
    folder.mkdir(parents=True, exist_ok=True)
    # The scratch folder is inside `folder`, so that the finished library can be moved into place atomically.
    with tempfile.TemporaryDirectory(dir=folder, prefix=".build-") as scratch:
        there = Path(scratch)
        # This header is generated. It has the constants of Winograd's method for convolutions.
        (there / "matrices.h").write_text(matrices.header())
        # The path of each object file -> the command that compiles it. There is one for each level and source.
        commands = dict[str, list[str]]()
        for (suffix, processor), source in product(processors.items(), sources()):
            made = str(there / f"{source.stem}{suffix}.o")
            named = [f"-DSUFFIX={suffix}"] if suffix else []
            files = [f"-I{there}", "-c", str(source), "-o", made]
            commands[made] = _compiler(target, *FLAGS, f"-mcpu={processor}", *named, *files)
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            list(pool.map(_run, commands.values()))
        # The last command links the object files, and on x86 also compiles `PROCESSOR`.
        parts = [str(PROCESSOR), *commands] if machine == "x86_64" else list(commands)
        library = there / file_name(system, machine)
        _run(_compiler(target, "-O2", "-fPIC", "-shared", "-s", *parts, "-lm", "-lpthread", "-o", str(library)))
        library.chmod(0o644)
        return library.replace(folder / library.name)


def built(system: str, machine: str, cache: Path) -> Path:
    """Return a library with all levels, built from the current sources. It is compiled only if `cache` lacks it.

    Each library is in a subfolder of `cache` that is named by a hash of the C files, this file and `matrices.py`.

    Raises:
        BuildFailed: see `build`.
    """
    digest = hashlib.sha256()
    for path in [*sorted(SOURCE.glob("*.[ch]")), Path(__file__), Path(matrices.__file__)]:
        digest.update(path.read_bytes())
    folder = cache / digest.hexdigest()[:16]
    made = folder / file_name(system, machine)
    return made if made.is_file() else build(system, machine, folder)


def built_for_all(cache: Path) -> list[Path]:
    """Return the libraries of all `TARGETS`.

    Those that `cache` lacks are built there, or in the user's cache if it cannot be written.

    Raises:
        BuildFailed: see `build`.
    """
    libraries = []
    for system, machine in TARGETS:
        try:
            libraries.append(built(system, machine, cache))
        except OSError:  # the checkout belongs to another user, or is mounted read-only
            libraries.append(built(system, machine, writable_folder("engines")))
    return libraries


def install(system: str, machine: str, cache: Path | None, folder: Path = FOLDER) -> Path:
    """Put a library into `folder`. With a `cache`, it is compiled only if its sources have changed.

    Raises:
        BuildFailed: see `build`.
    """
    if cache is None:
        return build(system, machine, folder)
    library = built(system, machine, cache)
    folder.mkdir(parents=True, exist_ok=True)
    # A running process may have loaded the old file, so it is replaced and not overwritten.
    with tempfile.TemporaryDirectory(dir=folder, prefix=".build-") as scratch:
        return Path(shutil.copy(library, scratch)).replace(folder / library.name)


def _compiler(target: str, *arguments: str) -> list[str]:
    """Return the command that runs zig's C compiler for a target."""
    return [sys.executable, "-m", "ziglang", "cc", "-target", target, *arguments]


def _run(command: Sequence[str]) -> None:
    """Run a compiler's command, and raise `BuildFailed` with the end of its messages if it fails."""
    # zig's cache is moved if the home folder is not writable, unless the user has set its variable.
    environment = {**caches_elsewhere({"zig": "ZIG_GLOBAL_CACHE_DIR"}), **os.environ}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    if done.returncode:
        raise BuildFailed(f"ziglang could not compile the engine: {done.stderr.strip()[-2000:]}")


def main(arguments: Sequence[str] | None = None) -> int:
    """Build the libraries that the command line asks for, print their paths, and return the exit code."""
    parser = argparse.ArgumentParser(
        prog="python -m edgetrain.models.runtime.native.build", description="Build the engine in C."
    )
    parser.add_argument("--all", action="store_true", help="for every system and machine that there is one for")
    parser.add_argument("--cache", type=Path, metavar="DIR", help="keep libraries here, and reuse them")
    parser.add_argument("--this-processor", action="store_true", help="leave out the builds for other processors")
    options = parser.parse_args(arguments)
    # `own` is the path that this machine's library would have, or None if the machine is not supported.
    own = library_file()
    targets = list(TARGETS) if options.all else [t for t in TARGETS if own and file_name(*t) == own.name]
    if not targets:
        sys.stderr.write("edgetrain: there is no engine in C for this machine: programs run in LiteRT\n")
    for system, machine in targets:
        try:
            if options.this_processor and (level := find_own_level()) is not None:
                library = build(system, machine, level=level)
            else:
                library = install(system, machine, options.cache)
            sys.stdout.write(f"{os.path.relpath(library)}\n")
        except BuildFailed as error:
            sys.stderr.write(f"edgetrain: {error}\n")
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
