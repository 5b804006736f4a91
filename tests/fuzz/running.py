"""Run a target in a process of its own, so that a crash or a hang is a finding like any other."""

import multiprocessing
import shutil
import signal
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from tests.fuzz import worker
from tests.fuzz.registry import TARGETS

#: The server imports the readers once, and has none of the caller's threads.
PROCESSES = multiprocessing.get_context("forkserver")
PROCESSES.set_forkserver_preload([__name__])
#: A long run of a target gives up after so many of its processes have died.
MAX_DEATHS = 5


@dataclass(frozen=True)
class Result:
    """`outcomes` counts the inputs as read, refused or failed.
    `faults` are files that describe a fault, each next to its input.
    """

    outcomes: Counter[str]
    faults: list[Path]

    def describe_faults(self) -> str:
        return "\n".join(f"{fault.with_suffix('.input')}\n{fault.read_text()[-3_200:]}" for fault in self.faults)


def fuzz(name: str, folder: Path, seed: int, seconds: float | None = None) -> Result:
    """Fuzz a target with its number of examples, or for about this processor time. The folder is emptied first."""
    _empty(folder)
    for deaths in range(MAX_DEATHS):
        start = time.monotonic()
        has_survived = _run(_fuzz_by_name, name, folder, seed + deaths, seconds)
        if has_survived or seconds is None:
            break
        seconds -= time.monotonic() - start
    return _read_result(folder)


def _fuzz_by_name(name: str, folder: Path, seed: int, seconds: float | None) -> None:
    worker.fuzz(TARGETS[name], folder, seed, seconds)


def _replay_by_name(name: str, folder: Path, body: bytes) -> None:
    worker.replay(TARGETS[name], folder, body)


def replay(name: str, folder: Path, body: bytes, work: Callable[[str, Path, bytes], None] = _replay_by_name) -> Result:
    """Give one input to a target. The folder is emptied first."""
    _empty(folder)
    _run(work, name, folder, body)
    return _read_result(folder)


def _run(work: Callable[..., None], name: str, folder: Path, *arguments: object) -> bool:
    """Run a worker, and return whether it ended normally. If not, its last input is saved as a fault."""
    process = PROCESSES.Process(target=work, args=(name, folder, *arguments), daemon=True)
    process.start()
    process.join()
    if process.exitcode == 0:
        return True
    cause = f"exit-{process.exitcode}"
    if process.exitcode == -signal.SIGPROF:
        cause = "hang"
    elif process.exitcode < 0:
        cause = signal.Signals(-process.exitcode).name
    # Python lists the innermost call first.
    last_words = (folder / worker.LAST_WORDS).read_text()[:1_500]
    printed = (folder / worker.PRINTED).read_text(errors="replace")[-1_500:]
    worker.save_fault(folder, cause, (folder / worker.LAST_INPUT).read_bytes(), f"{cause}\n{last_words}\n{printed}")
    return False


def _empty(folder: Path) -> None:
    if folder.exists():
        shutil.rmtree(folder)
    folder.mkdir(parents=True)
    for name in (worker.LAST_INPUT, worker.OUTCOMES, worker.LAST_WORDS, worker.PRINTED):
        (folder / name).touch()


def _read_result(folder: Path) -> Result:
    return Result(Counter((folder / worker.OUTCOMES).read_text().split()), sorted(folder.glob("*.txt")))
