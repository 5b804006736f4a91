"""A loaded version: a pool of its predictors, with a queue of calls.

A `Predictor` is not thread-safe. So the pool has one worker thread for each predictor, and every call borrows a
predictor that is free.

This runs in an endpoint's container. A *predictor* is one loaded copy of the version's model, with the code that
prepares its inputs and answers. Each has one *interpreter*, the LiteRT or ONNX runtime that computes the model.
"""

import math
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from queue import SimpleQueue
from typing import Final

from edgetrain import keys, limits
from edgetrain.errors import SelfTestFailed, TransientError
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.self_test import load_tested
from edgetrain.models.runtime.frozen_model import FrozenModel
from training_jobs.serve.versions import Registry, Version

#: An interpreter holds the mapped file and a packed copy of its weights, in float32 even if the file has fewer bits;
#: a few layers' results at a time; and its own structures.
#: The factors are upper estimates (benchmarks/scale/serving_memory.py).
MEMORY_PER_FILE_BYTE: Final = 6
#: The further bytes of a weight that has only one byte in the file, and is widened to float32 in memory.
MEMORY_PER_WIDENED_WEIGHT: Final = 4
#: The layers' results are counted as this many times the largest tensor.
TENSORS_HELD_AT_ONCE: Final = 4
#: An interpreter's own structures.
INTERPRETER_BYTES: Final = limits.MIB


class Busy(TransientError):
    """A request waited, or would have to wait, for too long."""


def plan_interpreters(processors: int, model_bytes: int) -> tuple[int, int]:
    """Return the number of interpreters, and the threads of each.

    A large model gets fewer interpreters, so that they fit into memory.
    """
    # The limit is for the file's size times the number of interpreters. One is always allowed.
    max_interpreters = max(limits.SERVING_MODEL_BYTES // max(model_bytes, 1), 1)
    # The processors are divided among the interpreters: the fewer fit into memory, the more threads each one gets.
    threads = math.ceil(processors / max_interpreters)
    return processors // threads, threads


class PredictorPool:
    """Runs as many calls at once as it has predictors. `memory` is an estimate of their bytes. Thread-safe."""

    def __init__(self, version: Version, predictors: Sequence[Predictor], memory: int) -> None:
        self.version = version
        self.size = len(predictors)
        self.memory = memory
        # All predictors are of the same version, so the first describes them all.
        self.is_detector = predictors[0].detector is not None
        # The interface describes the inputs that the version takes, and its answers.
        self.interface = predictors[0].interface
        # The histograms of the version's test examples, with which `counts.py` compares the input.
        self.reference = None if predictors[0].reference is None else predictors[0].reference.counts
        self._free: SimpleQueue[Predictor] = SimpleQueue()
        for predictor in predictors:
            self._free.put(predictor)
        # Its threads end when the pool is no longer referenced.
        self._workers = ThreadPoolExecutor(self.size, thread_name_prefix="predictor")

    def run[Result](self, calls: Sequence[Callable[[Predictor], Result]], deadline: float) -> list[Result]:
        """Return the results of the calls in order. Their errors pass unchanged.

        Raises:
            Busy: they have not ended at `deadline`, a time of `time.monotonic`.
                Calls in progress are completed, and the others dropped.
        """
        futures = [self._workers.submit(self._run_call, call) for call in calls]
        try:
            return [future.result(deadline - time.monotonic()) for future in futures]
        except TimeoutError as error:
            raise Busy("the model did not answer in time") from error
        finally:
            # After an error, this drops the calls that have not begun. It has no effect on the others.
            for future in futures:
                future.cancel()

    def _run_call[Result](self, call: Callable[[Predictor], Result]) -> Result:
        """Run a call with a free predictor, and return the predictor to the queue."""
        predictor = self._free.get()
        try:
            return call(predictor)
        finally:
            self._free.put(predictor)


def load_pool(registry: Registry, processors: int, version: Version) -> PredictorPool:
    """Download and load a version.

    Each predictor runs the self-test, which also spares the first request a slower first run.

    Raises:
        SelfTestFailed: it cannot be loaded, or gives wrong answers.
        ObjectNotFound, DataInvalid, ModelNotFound: a file is missing or has changed, or the version cannot be run.
    """
    # `golden` is the version's test image with its expected detections, if it has one.
    # The `registry` downloads the files into a folder, which is only needed while they are loaded.
    with registry.files(version) as (folder, golden):
        sizes = {file.name: file.stat().st_size for file in folder.glob("*")}
        # A published model has at least one of these descriptions.
        if not sizes.keys() & {keys.DETECTOR_FILE, keys.SPEC_FILE}:
            raise SelfTestFailed(
                f"{folder} has no {keys.DETECTOR_FILE} and no {keys.SPEC_FILE}: expected a published model"
            )
        # A version is either a LiteRT file or an ONNX file.
        count, threads = plan_interpreters(processors, sizes.get(keys.MODEL_FILE) or sizes.get(keys.ONNX_FILE, 0))
        predictors = [load_tested(folder, golden, threads) for _ in range(count)]
    bytes_per_predictor = (
        MEMORY_PER_FILE_BYTE * sum(sizes.values()) + TENSORS_HELD_AT_ONCE * predictors[0].largest_tensor()
    )
    # A `FrozenModel` is a LiteRT model.
    if isinstance(model := predictors[0].model, FrozenModel):
        bytes_per_predictor += MEMORY_PER_WIDENED_WEIGHT * model.count_widened_weights()
    return PredictorPool(version, predictors, count * (bytes_per_predictor + INTERPRETER_BYTES))
