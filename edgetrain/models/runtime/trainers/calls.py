"""Call a user's function with seeded generators, and name the file and the line if it fails.

A *trainer* is a task's own training code, with functions such as `train` and `evaluate`. The code that calls one of
them does so within `with blamed(...), seeded(...)`, and raises `Misused` if it finds fault with the result.
"""

import inspect
import random
import sys
import traceback
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, redirect_stdout
from importlib.abc import MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any, Final

import numpy as np

from edgetrain.common.random_state import random_state_kept
from edgetrain.errors import EdgetrainError
from edgetrain.models.runtime.trainers.own_folder import IN_TEXT

TORCH: Final = "torch"
#: The hint for an error that names a path in the trainer's folder.
ONLY_NAMED: Final = "clients get only those files beside the code that the trainer lists in `files = [...]`"


class Misused(Exception):
    """A user's function returns, or passes on, something that cannot be used.

    `function` is the one at fault, if it is known.
    """

    def __init__(self, message: str, function: Callable[..., Any] | None = None) -> None:
        super().__init__(message)
        self.function = function


@contextmanager
def blamed(
    what: str, function: Callable[..., Any] | None, files: Collection[str], kind: type[EdgetrainError]
) -> Iterator[None]:
    """Convert whatever the block raises into an error that names the place in the user's code.

    The block's standard output goes to standard error, because commands need standard output for their results.

    Args:
        what: names the call in the message, such as "train".
        function: the user's function. Its definition is named if the error has not passed through the user's code.
        files: the paths of the user's files, with the main one first.
        kind: the class of the error that is raised.
    """
    try:
        with redirect_stdout(sys.stderr):
            yield
    except Misused as error:
        raise kind(f"{_place(error, error.function or function, files)}: {error}") from error
    except (Exception, SystemExit) as error:  # a user's `sys.exit` must not end this process
        # The reason becomes one line, with the error's type, its text and the notes from `add_note`.
        text = " ".join((error.msg if isinstance(error, SyntaxError) else str(error)).split())
        reason = f"{type(error).__name__}: {text}" if text else type(error).__name__
        reason += "".join(f" ({' '.join(note.split())})" for note in getattr(error, "__notes__", ()))
        if isinstance(error, ModuleNotFoundError):
            reason += " (install it where the trainer runs; for a site's job, add it to `requirements` in the policy)"
        # The message has a path in the temporary copy of the trainer's folder, probably of a file that is missing
        # there. That folder means nothing to the user, so it is shown as `./`.
        if IN_TEXT.search(reason):
            reason = f"{IN_TEXT.sub('./', reason)} ({ONLY_NAMED})"
        raise kind(f"{_place(error, function, files)}: {what} fails: {reason}") from error


def _place(error: BaseException, function: Callable[..., Any] | None, files: Collection[str]) -> str:
    """Return a place such as `trainer.py, line 7` for an error.

    It is the innermost line of the traceback that is in one of the user's `files`. Without one, it is the line at which
    `function` is defined, or else only the name of the main file.
    """
    places = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    # A file with a syntax error never ran, so it is not in the traceback.
    if isinstance(error, SyntaxError):
        places.append((error.filename or "", error.lineno or 0))
    code = None if function is None else getattr(inspect.unwrap(function), "__code__", None)
    known = [place for place in places if place[0] in files]
    if not known and code is not None:
        known = [(code.co_filename, code.co_firstlineno)]
    return "{}, line {}".format(*known[-1]) if known else next(iter(files))


@contextmanager
def seeded(seed: int) -> Iterator[None]:
    """Seed the global generators of Python, NumPy and PyTorch for the block, and restore their states afterwards.

    PyTorch is not imported here. If the block is the first to import it, it is seeded then, and has no state to
    restore.
    """
    with ExitStack() as stack:
        stack.enter_context(random_state_kept())
        random.seed(seed)
        np.random.seed(seed)
        if (torch := sys.modules.get(TORCH)) is not None:
            stack.callback(torch.set_rng_state, torch.get_rng_state())
            torch.manual_seed(seed)
        else:
            sys.meta_path.insert(0, finder := _SeedingFinder(seed))
            stack.callback(sys.meta_path.remove, finder)
        yield


class _SeedingFinder(MetaPathFinder):
    """Seeds PyTorch as soon as it is imported.

    Otherwise a process's first call, which imports PyTorch, would draw other numbers than its later ones.
    """

    def __init__(self, seed: int) -> None:
        self._seed = seed

    def find_spec(
        self, name: str, path: Sequence[str] | None, _target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        """Return PyTorch's usual spec with a loader that also seeds it; None leaves other modules to other finders."""
        spec = PathFinder.find_spec(name, path) if name == TORCH else None
        if spec is None or spec.loader is None:
            return None
        execute = spec.loader.exec_module

        def execute_and_seed(module: ModuleType) -> None:
            execute(module)
            module.manual_seed(self._seed)

        # Only this one loader object is changed, and not its class.
        vars(spec.loader)["exec_module"] = execute_and_seed
        return spec
