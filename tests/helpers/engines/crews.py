"""Watch the threads of the engine in C in a process of their own:
python -m tests.helpers.engines.crews CASE fails with an assertion.
"""

import os
import re
import resource
import signal
import sys
import time
from dataclasses import replace
from pathlib import Path

import numpy as np

from edgetrain.models.runtime.native.engine import NativeEngine
from edgetrain.models.runtime.native.library import load_library
from tests.helpers.engines.cases import Case
from tests.helpers.engines.splitting import bytes_of, magnified, results

#: Seconds after which something counts as never happening.
PATIENCE = 120


def threads() -> set[Path]:
    return set(Path("/proc/self/task").iterdir())


def status(thread: Path, field: str) -> str:
    return re.search(rf"{field}:\s*(\w+)", (thread / "status").read_text())[1]


def until(is_done, what: str) -> None:
    end = time.monotonic() + PATIENCE
    while not is_done():
        assert time.monotonic() < end, what
        time.sleep(0.01)


def in_child(check) -> None:
    """Call a function in a fork of this process."""
    if not (child := os.fork()):
        signal.alarm(2 * PATIENCE)
        check()
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0, check.__name__


def main(folder: str) -> None:
    library = load_library()
    case = Case.load(Path(folder))
    # Products of these weights are subnormal, and must be zeros in every thread.
    tiny = replace(case, weights={name: weight * np.float32(1e-20) for name, weight in case.weights.items()})

    def computed(count: int):
        with magnified():
            return [bytes_of(results(NativeEngine(library, case.spec, threads=count), one)) for one in (case, tiny)]

    others = threads()
    wanted = computed(1)
    assert threads() == others, "one thread needs no other"

    def helpers_work():
        before = library.threads_helped()

        def has_helped():
            assert computed(3) == wanted
            return library.threads_helped() > before + 100

        until(has_helped, "helpers do no pieces")

    def works_alone_without_threads():
        """The address space has room for the engine, but not for a helper's stack."""
        with magnified():
            engine = NativeEngine(library, case.spec, threads=4)
        used = int(status(Path("/proc/self"), "VmSize")) << 10
        resource.setrlimit(resource.RLIMIT_AS, (used + (4 << 20), resource.getrlimit(resource.RLIMIT_AS)[1]))
        x = case.batches[f"{case.spec.program_batch} random"]["x"]
        assert engine.infer(list(case.weights.values()), x).tobytes() == wanted[0]["answers"]
        assert len(threads()) == 1

    in_child(works_alone_without_threads)
    for _ in range(3):
        helpers_work()
    for helper in threads() - others:
        try:
            blocked = int(status(helper, "SigBlk"), 16)
        except FileNotFoundError, ProcessLookupError:  # it has ended, on a slow machine
            continue
        assert all(blocked >> (number - 1) & 1 for number in (signal.SIGINT, signal.SIGTERM, signal.SIGALRM))
    assert not signal.pthread_sigmask(signal.SIG_BLOCK, []) & {signal.SIGINT, signal.SIGTERM}
    in_child(helpers_work)
    until(lambda: threads() <= others, "idle helpers do not end")
    helpers_work()


if __name__ == "__main__":
    main(*sys.argv[1:])
