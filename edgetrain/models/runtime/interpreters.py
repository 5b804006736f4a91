"""Run a program's signatures for several batches at once, each in an interpreter with one thread.

LiteRT's own threads are not used: the order of some sums depends on their number, and they spin while they wait.

A *program* is a task's compiled `.tflite` file. A *signature* is one of its named functions, such as the one that
computes a batch's gradients. A LiteRT *interpreter* is one loaded copy of the program, and runs one call at a time.
`loading.py` creates the `Interpreters`, and `litert_engine.py` and `features.py` use them.
"""

import math
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from itertools import islice
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.common.memory import usable_memory, used_memory
from edgetrain.models.runtime.frozen_model import known_causes

#: Shorter calls gain less from a thread than it takes to start one.
SHORT_SECONDS: Final = 0.001
#: A signature runs in one thread until it has taken this long, because its first calls say little about the others.
TRIAL_SECONDS: Final = 0.02
#: Further interpreters may raise the process's memory to this fraction of what it may use.
MEMORY_SHARE: Final = 0.75


@dataclass
class _Calls:
    """The measurements of one signature's calls, by which `at_once` decides."""

    #: The processor time of all timed calls together, and that of the shortest one.
    seconds: float = 0.0
    shortest: float = math.inf
    #: How many interpreters fit into the memory; 0 before the first call.
    fitting: int = 0


class Interpreters:
    """Up to `threads` LiteRT interpreters of one program, each with one thread.

    All but the `first` are loaded when they are needed. No thread outlives a call.
    """

    def __init__(self, load: Callable[[], Any], threads: int = 1, *, size: int = 0) -> None:
        """`load` returns a new interpreter. `size` is the program's bytes, whose constants each interpreter copies."""
        self.first = load()
        self.threads = threads
        self._load = load
        self._size = size
        self._loaded = [self.first]
        self._calls = defaultdict[str, _Calls](_Calls)

    def __getitem__(self, number: int) -> Any:
        """Return the interpreter with this number, and load it if necessary."""
        while len(self._loaded) <= number:
            self._loaded.append(self._load())
        return self._loaded[number]

    def use_threads(self, threads: int) -> None:
        """Change the number of threads, and drop the interpreters that are then too many."""
        self.threads = threads
        del self._loaded[threads:]

    def at_once(self, signature: str) -> int:
        """Return how many calls of a signature should run at once now.

        The answer follows from measured times and memory, so callers must get the same results for any answer.
        """
        calls = self._calls[signature]
        is_worth_it = calls.seconds >= TRIAL_SECONDS and calls.shortest >= SHORT_SECONDS
        return max(1, min(self.threads, calls.fitting)) if is_worth_it else 1

    def map(self, signature: str, arguments: Iterable[dict[str, Array]]) -> Iterator[dict[str, Array]]:
        """Yield a signature's results for each of the arguments, in their order.

        Raises:
            DataInvalid: an example has an id for which the model's Embedding has no row.
        """
        waiting = iter(arguments)
        while group := list(islice(waiting, self.at_once(signature))):
            yield from self.run(
                signature, [partial(_call, self[i], signature, inputs) for i, inputs in enumerate(group)]
            )

    def run[Result](self, signature: str, calls: Sequence[Callable[[], Result]]) -> list[Result]:
        """Run calls of one signature at once, and return their results in order.

        The caller has to give each call a different interpreter. Raises as `map` does.
        """
        # `known_causes` turns LiteRT's errors that the examples have caused into `DataInvalid`.
        with known_causes():
            if len(calls) == 1:
                return [self._measured(self._calls[signature], calls[0])]
            with ThreadPoolExecutor(len(calls) - 1, thread_name_prefix=signature) as pool:
                # The first call runs in this thread, and is the only one that is timed.
                others = [pool.submit(call) for call in calls[1:]]
                return [self._measured(self._calls[signature], calls[0]), *(other.result() for other in others)]

    def _measured[Result](self, calls: _Calls, call: Callable[[], Result]) -> Result:
        """Run a call, and record its time. The first call's memory also shows how many interpreters would fit."""
        before = 0 if calls.fitting else used_memory()
        began = time.thread_time()
        result = call()
        seconds = time.thread_time() - began
        calls.seconds += seconds
        calls.shortest = min(calls.shortest, seconds)
        if not calls.fitting:
            used = used_memory()
            # Another interpreter needs what this call has allocated, and the constants. The 1 avoids dividing by 0.
            bytes_per_interpreter = max(0, used - before) + self._size + 1
            calls.fitting = 1 + max(0, int(MEMORY_SHARE * usable_memory()) - used) // bytes_per_interpreter
        return result


def padded(examples: Array, size: int) -> npt.NDArray[np.float32]:
    """Return a batch of exactly `size` examples, for a signature of fixed size: the examples, followed by zeros."""
    batch = np.zeros((size, *examples.shape[1:]), np.float32)
    batch[: len(examples)] = examples
    return batch


def _call(interpreter: Any, signature: str, arguments: dict[str, Array]) -> dict[str, Array]:
    """Call a signature.

    Its runner ends with the call, because one that stays alive prevents LiteRT from running in place.
    """
    results: dict[str, Array] = interpreter.get_signature_runner(signature)(**arguments)
    return results
