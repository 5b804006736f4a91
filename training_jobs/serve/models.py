"""Keep each task's live version, which its pointer `served.json` names, loaded within a memory limit (docs/adr/0008).

A serverless container may be frozen between requests. So nothing runs on a timer: requests start all work,
and wait for it for a while.

For each request, `Models.live` does this:

1. If the pointer was last read more than `POINTER_SECONDS` ago, it starts a *check* in a background thread. Concurrent
   requests share one check.
2. The check reads the pointer, and loads the version that it names unless that is loaded already.
3. The request waits for the check. If an older version is loaded, it waits only briefly, and then uses that one.

Before a promotion writes the pointer, it calls `Models.test`, which leaves the new version loaded.

A loaded version is a `PredictorPool`: several predictors of the same model, which answer requests in parallel.
"""

import threading
import time
import traceback
from collections import OrderedDict
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from typing import Final

from edgetrain import limits
from edgetrain.errors import DataInvalid, ModelNotFound, ObjectNotFound, SelfTestFailed
from training_jobs.serve.pool import Busy, PredictorPool
from training_jobs.serve.versions import Registry, Version

#: Takes the name of an event, and its fields as keywords.
Log = Callable[..., None]

#: Errors that the version itself causes, so that an immediate retry would fail too.
VERSION_ERRORS: Final = (SelfTestFailed, DataInvalid, ModelNotFound, ObjectNotFound)
#: For how long a request waits for a new version before the old one answers it.
NEW_VERSION_WAIT_SECONDS: Final = 2.0
#: The time before a live version that failed to load is tried again.
RETRY_SECONDS: Final = 30
#: The most versions that are being loaded at once. A version counts towards `most_bytes` only after its load.
MAX_PARALLEL_LOADS: Final = 2


class NotLoaded(Exception):
    """A task's version cannot be found or loaded. The message is safe to log: no input was involved."""


@dataclass
class _TaskState:
    """What a container knows about one task."""

    #: Answers requests.
    live: PredictorPool | None = None
    #: Has passed its test, and answers as soon as the pointer names it.
    tested: PredictorPool | None = None
    #: The last look at the pointer, which ends when the version is loaded, and the time at which it began.
    check: Future[None] | None = None
    checked_at: float = 0
    #: The version that failed last, with the time and the reason.
    failed: tuple[Version, float, str] | None = None
    # The versions that are being loaded, so that concurrent requests share one load.
    loads: dict[Version, Future[PredictorPool]] = field(default_factory=dict)

    def pools(self) -> list[PredictorPool]:
        """Return the loaded predictor pools: those of the live version and of the tested one, if they exist."""
        return [pool for pool in (self.live, self.tested) if pool is not None]

    def is_checking(self) -> bool:
        """Return whether a look-up of the task's live version, with its loading, is still in progress."""
        return self.check is not None and not self.check.done()


class Models:
    """Keeps the most recently used tasks loaded, as many as fit into `most_bytes` and at least one. Thread-safe."""

    def __init__(
        self,
        registry: Registry,
        load: Callable[[Version], PredictorPool],
        *,
        most_bytes: int,
        log: Log,
        now: Callable[[], float] = time.time,  # a monotonic clock need not advance while a machine is suspended
    ) -> None:
        """`registry` reads pointers and versions from the store, and `load` loads a version and runs its self-test."""
        self._registry = registry
        self._load = load
        self._most_bytes = most_bytes
        self._log = log
        self._now = now
        self._tasks: OrderedDict[str, _TaskState] = OrderedDict()
        self._lock = threading.Lock()
        # There is a thread for each request that may be in progress, because a check blocks while its version loads.
        self._checkers = ThreadPoolExecutor(limits.SERVING_REQUESTS, thread_name_prefix="pointer")
        self._loaders = ThreadPoolExecutor(MAX_PARALLEL_LOADS, thread_name_prefix="loader")

    def live(self, task: str, seconds: float) -> PredictorPool | None:
        """Return the loaded live version of a task, or None if it has none.

        The previous version is returned while a newly promoted one is slow to load, or if it fails.

        Raises:
            Busy: no version is loaded within `seconds`.
            NotLoaded: the version or the store fails, and no other version is loaded.
        """
        arrived = self._now()
        began = time.monotonic()
        while True:
            with self._lock:
                state = self._mark_used(task)
                # The upper bound keeps a check from staying fresh after the clock has been set back.
                is_fresh = arrived - limits.POINTER_SECONDS < state.checked_at <= self._now()
                if state.check is None or not (is_fresh or state.is_checking()):
                    state.checked_at = self._now()
                    is_fresh = True
                    state.check = self._checkers.submit(self._follow_pointer, task, state)
                check = state.check
                patience = seconds if state.live is None else min(seconds, NEW_VERSION_WAIT_SECONDS)
            wait([check], began + patience - time.monotonic())
            # A check that began long before this request may have missed a promotion. If such a check has just ended,
            # the loop starts a new one.
            if is_fresh or not check.done():
                break
        with self._lock:
            pool = state.live
            # This also forgets the present task if it turned out to have no version.
            self._forget_idle()
        if pool is None and not check.done():
            raise Busy(f"the model of task {task} is still being loaded")
        if pool is None and (error := check.exception()) is not None:
            raise NotLoaded(str(error))
        return pool

    def test(self, task: str, number: int, seconds: float) -> None:
        """Load a version and run its self-test, without letting it answer.

        Raises:
            SelfTestFailed: it is missing, damaged, or gives wrong answers.
            Busy: it takes longer than `seconds`. The test continues, and a repeated call waits for it.
        """
        try:
            self._start_load(self._registry.read_version(task, number), is_test=True).result(seconds)
        except VERSION_ERRORS as error:
            raise SelfTestFailed(str(error)) from None
        except TimeoutError:
            raise Busy(f"version {number} of task {task} is still being tested") from None

    def estimate_memory(self) -> dict[str, int]:
        """Return the estimated bytes of each task that is remembered, the least recently used first."""
        with self._lock:
            return self._sum_memory()

    def _sum_memory(self) -> dict[str, int]:
        """Return the memory that each task's loaded versions take."""
        return {task: sum(pool.memory for pool in state.pools()) for task, state in self._tasks.items()}

    def _mark_used(self, task: str) -> _TaskState:
        """Return a task's state, created if necessary, and mark it as the most recently used.

        The caller holds the lock.
        """
        state = self._tasks.setdefault(task, _TaskState())
        self._tasks.move_to_end(task)
        return state

    def _follow_pointer(self, task: str, state: _TaskState) -> None:
        """Read a task's pointer, load the version that it names, and let that version answer requests."""
        try:
            version = self._registry.find_live_version(task)
        except Exception as error:
            self._log("pointer_failed", level="ERROR", task=task, error=f"{type(error).__name__}: {error}")
            raise
        # A version that failed by its own fault is not loaded again for `RETRY_SECONDS`. The lower bound ends the pause
        # if the clock has been set back.
        if state.failed and state.failed[0] == version and 0 <= self._now() - state.failed[1] < RETRY_SECONDS:
            raise NotLoaded(state.failed[2])
        pool = None if version is None else self._start_load(version, is_test=False).result()
        with self._lock:
            state.live = pool
            # The tested version has become the live one, and its memory must not be counted twice.
            if state.tested is pool:
                state.tested = None
            state.failed = None
            self._evict(keep=task)

    def _start_load(self, version: Version, *, is_test: bool) -> Future[PredictorPool]:
        """Return a future for a version's pool, and start loading it unless it is loaded or being loaded."""
        with self._lock:
            state = self._mark_used(version.task)
            for pool in state.pools():
                if pool.version == version:
                    loaded: Future[PredictorPool] = Future()
                    loaded.set_result(pool)
                    return loaded
            if version not in state.loads:
                state.loads[version] = self._loaders.submit(self._load_version, version, state, is_test=is_test)
            return state.loads[version]

    def _load_version(self, version: Version, state: _TaskState, *, is_test: bool) -> PredictorPool:
        """Load a version, and record a failure in `state`.

        With `is_test`, keep the pool ready for the version's promotion.
        """
        began = time.monotonic()
        facts = {"task": version.task, "version": version.number}
        try:
            pool = self._load(version)
        except Exception as error:
            self._log("load_failed", level="ERROR", **facts, error=f"{type(error).__name__}: {error}")
            with self._lock:
                del state.loads[version]
                if isinstance(error, VERSION_ERRORS):
                    state.failed = (version, self._now(), str(error))
            traceback.clear_frames(error.__traceback__)  # the error is kept, and its frames refer to the model
            raise
        with self._lock:
            # Without `is_test`, the caller `_follow_pointer` stores the pool as the live one.
            if is_test:
                state.tested = pool
                state.failed = None
                self._evict(keep=version.task)
            del state.loads[version]
        self._log("loaded", **facts, megabytes=pool.memory // limits.MIB, seconds=round(time.monotonic() - began, 3))
        return pool

    def _evict(self, keep: str) -> None:
        """Unload the least recently used tasks until the others fit. The caller holds the lock.

        Requests in progress keep their version until they end.
        """
        memory = self._sum_memory()
        total = sum(memory.values())
        for task, state in [*self._tasks.items()]:
            # The task `keep` stays in any case, and so does one that is being loaded or checked.
            if total > self._most_bytes and task != keep and memory[task] and not (state.loads or state.is_checking()):
                total -= memory[task]
                del self._tasks[task]

    def _forget_idle(self) -> None:
        """Forget the tasks without a version, so that requests for made-up names leave nothing behind."""
        for task, state in [*self._tasks.items()]:
            if not (state.pools() or state.failed or state.loads or state.is_checking()):
                del self._tasks[task]
