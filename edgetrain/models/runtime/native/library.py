"""Find and load the engine built for this machine, and declare its functions for ctypes.

The engine is a shared library in C that runs training steps (ADR 23). It is optional: without it, programs run in
LiteRT. On x86-64, one file has builds for several processor levels, whose functions differ by a suffix such as `_v3`.
"""

import ctypes
import platform
import sys
import warnings
from functools import cache
from pathlib import Path
from typing import Any, Final

#: Output folder of `build.py`; wheels and the functions' layer have the libraries here too.
FOLDER: Final = Path(__file__).parent / "libraries"
#: The result of `platform.machine()` -> the name in a library's file name. `SYSTEMS` is the same for `sys.platform`.
MACHINES: Final = {"x86_64": "x86_64", "amd64": "x86_64", "aarch64": "arm64", "arm64": "arm64"}
SYSTEMS: Final = {"linux": "linux", "darwin": "macos"}


class LibraryOutdated(OSError):
    """The library was built from other sources than this version's."""


class Library:
    """The functions of the best build that this processor runs.

    Each attribute is the C function of the same name, whose comment in `source/` describes its arguments:

    - `network_...` create a network in memory that Python provides, compute its answers, and train it.
    - `private_...` add up clipped gradients of single examples, and apply their sum, for differential privacy.
    - `draws_fill` and `noise_fill` write random numbers, and `sums_add` adds an update to fixed-point totals.
    - `trees_...` are the loops of boosted trees.
    - `threads_helped` and `network_splits` count how much work was shared between threads.
    """

    def __init__(self, path: Path) -> None:
        """Load `path`.

        Raises:
            OSError: it is not a library for this machine.
            LibraryOutdated: it was built from other sources.
        """
        # This import is here because the build of a wheel imports this module, and has none of Edgetrain's
        # dependencies.
        from edgetrain.models.runtime.native.structures import FORMAT, Description

        loaded = ctypes.CDLL(str(path))
        # Only the library for x86-64 has this function. It returns the best level that the processor runs: 4 with
        # AVX-512, 3 with AVX2, or else 0.
        level = loaded.processor_level() if hasattr(loaded, "processor_level") else None
        if level == 0:
            raise OSError("this processor has no AVX2")
        suffix = "" if level is None else f"_v{level}"
        pointer = ctypes.c_void_p
        description = ctypes.POINTER(Description)

        def function(name: str, result: Any, *arguments: Any) -> Any:
            """Return this level's C function, declared with the types of its result and its arguments."""
            try:
                exported = getattr(loaded, name + suffix)
            except AttributeError as error:
                raise LibraryOutdated(f"{path} has no {name}") from error
            exported.restype = result
            exported.argtypes = arguments
            return exported

        number = ctypes.c_double
        single = ctypes.c_float
        whole = ctypes.c_int64
        small = ctypes.c_int
        # This number follows from the sizes of the structs, so it shows whether C and Python agree on them.
        if function("network_format", whole)() != FORMAT:
            raise LibraryOutdated(f"{path} has another format")
        self.network_bytes = function("network_bytes", whole, description)
        self.network_make = function("network_make", None, pointer, description, ctypes.POINTER(pointer))
        self.network_copy_bytes = function("network_copy_bytes", whole, pointer)
        self.network_make_copy = function("network_make_copy", None, pointer, small, pointer)
        self.network_splits = function("network_splits", whole, pointer, small)
        self.network_answer = function("network_answer", None, pointer, small)
        self.network_learn = function("network_learn", number, pointer, small, small, single, single)
        self.network_move = function("network_move", None, pointer, pointer, pointer, whole)
        self.network_update = function("network_update", None, pointer)
        self.network_had_unknown_id = function("network_had_unknown_id", small, pointer)
        self.private_needs_copies = function("private_needs_copies", small, pointer)
        self.private_clip = function("private_clip", None, pointer, small, pointer, number, pointer)
        self.private_update = function("private_update", None, pointer, pointer, number)
        self.draws_fill = function("draws_fill", None, pointer, pointer, whole, small)
        self.noise_fill = function("noise_fill", None, pointer, ctypes.c_char_p, pointer, whole, small)
        self.threads_helped = function("threads_helped", whole)
        self.sums_add = function("sums_add", small, pointer, pointer, whole, number, single, number)
        # Pointers to arrays, followed by sizes. `trees.py` passes them in the order of `source/trees.c`.
        self.trees_descend = function("trees_descend", None, *[pointer] * 6, *[whole] * 5)
        self.trees_add = function("trees_add", None, *[pointer] * 12, *[whole] * 4)


def file_name(system: str, machine: str) -> str:
    """Return the file name of the library for a system and a machine."""
    return f"engine-{system}-{machine}.{'dylib' if system == 'macos' else 'so'}"


def library_file() -> Path | None:
    """Return the path of this machine's library, which may not exist; None if the machine is not supported."""
    system = SYSTEMS.get(sys.platform)
    machine = MACHINES.get(platform.machine().lower())
    return None if system is None or machine is None else FOLDER / file_name(system, machine)


@cache
def load_library() -> Library | None:
    """Load this machine's library, once. Return None if it is missing or cannot run here: programs then run in LiteRT.

    Warns if the library is from another version of the sources, as after `git pull`.
    """
    path = library_file()
    if path is None or not path.is_file():
        return None
    try:
        return Library(path)
    except LibraryOutdated as error:
        words = (
            f"the engine in C is from another version ({error}): "
            "training is slower until `make install` builds it again"
        )
        warnings.warn(words, stacklevel=2)
        return None
    # This machine cannot run the library, and building it again would not help, so there is no warning.
    except OSError:
        return None
