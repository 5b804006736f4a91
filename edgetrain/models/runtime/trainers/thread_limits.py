"""Keep the libraries that a trainer uses within an owner's limit on cores.

Numerical libraries start a thread for each core that they see. Those that are loaded already are limited through their
own functions, and those that load later through environment variables.

A *trainer* is a user's own training code, and the *owner* runs a site or a device. Sites, devices and simulations wrap
their work in `libraries_limited_to`. `visible_cores` is the number of cores that the libraries see. `usable_cores` is
that number after a container's quota and any `limited_to` (`common/cores.py`), which the libraries know nothing of. The
changes to threads and variables apply to the whole process.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Final

from edgetrain.common.cores import limited_to, usable_cores, visible_cores
from edgetrain.models.runtime.trainers.calls import TORCH

OPENMP: Final = "OMP_NUM_THREADS"
#: Libraries read these when they are loaded, also in the processes that a trainer starts.
VARIABLES: Final = (
    OPENMP,
    "OPENBLAS_NUM_THREADS",
    "MKL_NUM_THREADS",
    "VECLIB_MAXIMUM_THREADS",
    "TF_NUM_INTRAOP_THREADS",
    "TF_NUM_INTEROP_THREADS",
    "NUMEXPR_NUM_THREADS",
    "RAYON_NUM_THREADS",
    "LOKY_MAX_CPU_COUNT",
)


@contextmanager
def libraries_limited_to(cores: int | None) -> Iterator[None]:
    """Limit the usable cores for the block (`limited_to`), and the threads of numerical libraries with them.

    With None, only the limits that already exist are applied. A library that has fewer threads keeps them. One that is
    first loaded inside the block keeps the limit after it.
    """
    with limited_to(cores), ExitStack() as stack:
        if (most := usable_cores()) < visible_cores():
            _lower_loaded(stack, most)
            _lower_variables(stack, most)
        yield


@contextmanager
def loaded_libraries_limited_to(threads: int) -> Iterator[None]:
    """Lower the threads of the numerical libraries that are loaded, but not the usable cores."""
    with ExitStack() as stack:
        _lower_loaded(stack, threads)
        yield


def thread_variables(default: int) -> dict[str, str]:
    """Return the value of each of the `VARIABLES` for a trainer.

    It is the user's value of that variable, or else the user's value for OpenMP, or else `default`. No value exceeds a
    limit on cores.
    """
    # Without a limit, the user's value holds even if it exceeds the number of cores.
    most = usable_cores() if usable_cores() < visible_cores() else sys.maxsize
    return {name: str(min(most, _given(name) or _given(OPENMP) or default)) for name in VARIABLES}


def _given(name: str) -> int:
    """Return a variable's number, or 0 if it has none. OpenMP allows a list such as `4,2`, whose first one counts."""
    value = os.environ.get(name, "").partition(",")[0].strip()
    return int(value) if value.isdecimal() else 0


def _lower_loaded(stack: ExitStack, most: int) -> None:
    """Lower the threads of the loaded libraries to `most`, until `stack` is closed."""
    from threadpoolctl import ThreadpoolController

    # PyTorch is limited only if it is imported already. threadpoolctl then finds the loaded BLAS and OpenMP libraries.
    if (torch := sys.modules.get(TORCH)) is not None and (threads := torch.get_num_threads()) > most:
        stack.callback(torch.set_num_threads, threads)
        torch.set_num_threads(most)
    for library in ThreadpoolController().lib_controllers:
        if (threads := library.num_threads) is not None and threads > most:
            stack.callback(library.set_num_threads, threads)
            library.set_num_threads(most)


def _lower_variables(stack: ExitStack, most: int) -> None:
    """Set the `VARIABLES` for libraries that load later, until `stack` is closed."""
    for name, value in thread_variables(most).items():
        if name in os.environ:
            stack.callback(os.environ.__setitem__, name, os.environ[name])
        else:
            stack.callback(os.environ.pop, name, None)
        os.environ[name] = value
