"""Read inputs in this process, and record each kind of fault.

The folder keeps the last input, in case the process dies.
"""

import faulthandler
import os
import resource
import signal
import sys
import time
import traceback
import warnings
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import hypothesis

import edgetrain
from edgetrain.errors import EdgetrainError
from tests.fuzz.target import Target

#: The files of a worker's folder: its last input, a line for each outcome, where it died, and its standard error.
LAST_INPUT = "last-input"
OUTCOMES = "outcomes"
LAST_WORDS = "last-words"
PRINTED = "printed"
#: An input that takes more processor time counts as a hang, and ends the process.
HANG_SECONDS = 60
MAX_MEMORY_BYTES = 2 * 2**30
#: Keeps a faulty reader from taking the machine's memory. Only Linux enforces it.
MAX_DATA_BYTES = 8 * 2**30
#: With a limit of time, hypothesis starts again after so many inputs, so that its own records stay small.
BATCH = 500
PRODUCT = Path(edgetrain.__file__).parents[1]


class OutOfTime(BaseException):
    """Ends a batch. Hypothesis would try the input again after an `Exception`."""


def fuzz(target: Target, folder: Path, seed: int, seconds: float | None) -> None:
    """Read the target's number of examples, or else inputs for this processor time."""
    read = _guard(target.read, folder)
    if seconds is None:
        _read_batch(target, read, seed, target.examples)
        return
    end = time.process_time() + seconds

    def read_in_time(body: bytes) -> None:
        if time.process_time() > end:
            raise OutOfTime
        read(body)

    with suppress(OutOfTime):
        while True:
            _read_batch(target, read_in_time, seed, BATCH)
            seed += 2**32


def replay(target: Target, folder: Path, body: bytes) -> None:
    """Read one input."""
    _guard(target.read, folder)(body)


def _read_batch(target: Target, read: Callable[[bytes], None], seed: int, count: int) -> None:
    @hypothesis.seed(seed)
    @hypothesis.settings(
        max_examples=count,
        database=None,
        deadline=None,
        phases=[hypothesis.Phase.generate],
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    @hypothesis.given(target.inputs)
    def read_one(body: bytes) -> None:
        read(body)

    read_one()


def _guard(read: Callable[[bytes], object], folder: Path) -> Callable[[bytes], None]:
    """Return a function that reads an input within the limits of time and memory, and records the outcome."""
    last_words = (folder / LAST_WORDS).open("w")
    with (folder / PRINTED).open("a") as printed:  # the decoder of MP3 prints a line for each damaged frame
        os.dup2(printed.fileno(), 2)
    faulthandler.enable(last_words)
    faulthandler.register(signal.SIGPROF, last_words, chain=True)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    if sys.platform == "linux":
        resource.setrlimit(resource.RLIMIT_DATA, (MAX_DATA_BYTES, MAX_DATA_BYTES))

    def read_guarded(body: bytes) -> None:
        (folder / LAST_INPUT).write_bytes(body)
        os.ftruncate(2, 0)
        signal.setitimer(signal.ITIMER_PROF, HANG_SECONDS)
        outcome = _find_outcome(read, body, folder)
        signal.setitimer(signal.ITIMER_PROF, 0)
        with (folder / OUTCOMES).open("a") as outcomes:
            outcomes.write(f"{outcome}\n")
        # The peak never falls again, so the process has to end.
        if _read_peak_memory() > MAX_MEMORY_BYTES:
            print(f"It took {_read_peak_memory():,} bytes of memory.", file=last_words, flush=True)
            sys.exit(1)

    return read_guarded


def _find_outcome(read: Callable[[bytes], object], body: bytes, folder: Path) -> str:
    faults: list[str] = []

    def record(error: BaseException, frames: traceback.StackSummary) -> None:
        faults.append(_name_fault(error, frames))
        save_fault(folder, faults[-1], body, "".join([*frames.format(), *traceback.format_exception_only(error)]))

    outcome = "read"
    with warnings.catch_warnings():
        # A warning is not raised, because a reader might take it for a sign of damage.
        warnings.simplefilter("always")
        warnings.showwarning = lambda warning, *_: record(
            warning, traceback.StackSummary(traceback.extract_stack()[:-1])
        )
        try:
            read(body)
        except EdgetrainError:
            outcome = "refused"
        except KeyboardInterrupt, SystemExit:
            raise
        except BaseException as error:  # a panic of a library in Rust is no Exception
            record(error, traceback.extract_tb(error.__traceback__))
    return "failed" if faults else outcome


def _name_fault(error: BaseException, frames: traceback.StackSummary) -> str:
    """Return the class of an error with the last of our lines that it passed."""
    own = [
        frame for frame in frames if frame.filename.startswith(str(PRODUCT)) and "site-packages" not in frame.filename
    ]
    return f"{type(error).__name__}-{Path(own[-1].filename).stem}-{own[-1].lineno}"


def save_fault(folder: Path, name: str, body: bytes, description: str) -> None:
    """Keep the shortest input of each kind of fault, as NAME.input, and its description, as NAME.txt."""
    saved = folder / f"{name}.input"
    if not saved.exists() or len(body) < saved.stat().st_size:
        saved.write_bytes(body)
        (folder / f"{name}.txt").write_text(description, errors="backslashreplace")


def _read_peak_memory() -> int:
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    if sys.platform == "darwin":
        return peak
    return peak * 1024
