"""Time the clients of `benchmarks.step` in turns: those in this process, and PyTorch's in its own."""

import gc
import json
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any, Final

#: Does a client's work once, and returns the elapsed seconds and the processor seconds.
Turn = Callable[[], Sequence[float]]
#: Followed by a memory format, it names one of PyTorch's clients.
TORCH: Final = "torch "


def timed(work: Callable[[], object]) -> tuple[float, float]:
    """Return the elapsed seconds and the processor seconds of `work` in this process."""
    started, used = time.perf_counter(), time.process_time()
    work()
    return time.perf_counter() - started, time.process_time() - used


def alternately(turns: Mapping[str, Turn], rounds: int) -> dict[str, Any]:
    """Return each client's `seconds` and `cpu_seconds` in each round. Every other round has the reverse order."""
    seconds: dict[str, list[float]] = {name: [] for name in turns}
    cpu: dict[str, list[float]] = {name: [] for name in turns}
    gc.disable()
    try:
        for number in range(rounds):
            for name in sorted(turns, reverse=bool(number % 2)):
                elapsed, used = turns[name]()
                seconds[name].append(elapsed)
                cpu[name].append(used)
    finally:
        gc.enable()
    return {"seconds": seconds, "cpu_seconds": cpu}


@contextmanager
def torch_turns(command: Sequence[str], parameters: int) -> Iterator[dict[str, Turn]]:
    """Start `benchmarks.step_torch` with this command, and yield a turn for each memory format. Each has trained once.

    Raises:
        SystemExit: the process failed, or its network does not have this number of trainable `parameters`.
    """
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as peer:

        def reply() -> Any:
            assert peer.stdout is not None
            if not (line := peer.stdout.readline()):
                raise SystemExit(f"PyTorch's process ended with status {peer.wait()}")
            return json.loads(line)

        def turn(memory_format: str) -> Any:
            print(memory_format, file=peer.stdin, flush=True)
            return reply()

        twin = reply()
        if twin["parameters"] != parameters:
            raise SystemExit(
                f"the PyTorch twin has {twin['parameters']:,} trainable parameters: expected {parameters:,}, as in Keras"
            )
        for name in twin["formats"]:
            turn(name)  # not measured: allocates memory
        yield {TORCH + name: partial(turn, name) for name in twin["formats"]}
