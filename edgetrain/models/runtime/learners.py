"""Run a task's learner on a client's examples (docs/adr/0074).

A *learner*, such as boosted trees or a solved linear layer, needs no gradient steps. In each round a client only adds
up integers over its examples (`sum_examples`), and the server computes the next model from the total of all clients. A
model that is not a network at all gets a `StandaloneProgram`, so that it can be evaluated like any other.

Such a model, a forest, is *standalone*. A network with a solved last layer is not: its frozen layers turn each example
into *features*, over which the learner sums. `spec` is a task's `task.json`, and a `Model` has its tensors by name.
"""

import hashlib
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final, NoReturn
from weakref import WeakKeyDictionary

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts import SOURCES, Manifest, TaskSpec
from edgetrain.contracts.coefficients import Coefficients
from edgetrain.errors import ProgramInvalid
from edgetrain.federated.learners.base import Batch, BatchSums, Learner, Model, StandaloneLearner, Step
from edgetrain.federated.learners.registry import create_learner
from edgetrain.federated.learners.regression.learner import RegressionLearner
from edgetrain.federated.learners.regression.table import tabulate
from edgetrain.federated.learners.trees.learner import MIN_CACHED_EXAMPLES, TreesLearner
from edgetrain.federated.learners.trees.serving import ForestLearner
from edgetrain.models.runtime.features import Seen, hash_examples
from edgetrain.models.runtime.labels import CHECKS
from edgetrain.models.runtime.native.trees import NativeKernels
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.scoring.coefficients import mention_test

#: The sets of examples whose scores a `StandaloneProgram` keeps: a run's test and validation examples.
MAX_CACHED_SETS: Final = 2


def load_learner(spec: TaskSpec) -> Learner:
    """Return a task's learner, for work on examples. For the errors see `create_learner`."""
    learner = create_learner(spec)
    if isinstance(learner, ForestLearner):
        # The trees' loops over examples then run in the engine in C. The package `federated` cannot import that itself.
        learner.kernels = NativeKernels
    return learner


def rank_columns(spec: TaskSpec, model: Model, program: object = None) -> dict[str, float]:
    """Return each column's share of the loss that a forest's splits have removed, the largest first.

    The result is empty for any other model. The task's `program` is faster if it has just measured this model.
    """
    if not spec.is_standalone:
        return {}
    learner = program.learner if isinstance(program, StandaloneProgram) else create_learner(spec)
    if not isinstance(learner, TreesLearner):
        return {}
    return dict(sorted(learner.sum_gains(model).items(), key=lambda entry: -entry[1]))


def tabulate_coefficients(spec: TaskSpec, model: Model) -> Coefficients | None:
    """Return a regression's table of coefficients, and None for any other model."""
    learner = create_learner(spec) if spec.is_regression else None
    return tabulate(spec, learner, model) if isinstance(learner, RegressionLearner) else None


class StandaloneProgram(TrainingProgram):
    """The program of a model that is not a network. Its learner computes the predictions.

    It has no file and no engine, so it does not call the constructor of `TrainingProgram`. It sets only the attributes
    that the inherited checks of examples and labels need, and overrides the methods that would use an engine.
    """

    def __init__(self, spec: TaskSpec) -> None:
        learner = load_learner(spec)
        if not isinstance(learner, StandaloneLearner):
            raise ProgramInvalid(f"the learner of task {spec.task!r} needs a network")
        self.spec = spec
        self.learner = learner
        self.classes = len(spec.labels)
        self._check_labels = CHECKS[spec.kind]
        # The learner's caches by the checksum of their examples. The newest is the last.
        self._caches: dict[bytes, dict[str, Array]] = {}

    @property
    def threads(self) -> int:
        """Return 1."""
        return 1

    def use_threads(self, threads: int) -> None:
        """Keep its one thread."""

    @contextmanager
    def guard_features(self, guard: Callable[[], None]) -> Iterator[None]:
        """Never call `guard`: there are no frozen layers."""
        del guard
        yield

    def features_of(self, x: Array, keys: Sequence[bytes] | None = None) -> Seen:  # noqa: ARG002 (no cache)
        """Return a function from row numbers to those rows of `x`. Without frozen layers, these are the features."""
        return x.__getitem__

    def infer(self, weights: Mapping[str, Float32], x: Array) -> Float32:
        """Return the learner's logits or predicted numbers, [examples, labels].

        A run measures every round's model on the same examples, so the scores of its finished trees are cached.
        """
        self._check_x(x)
        x = np.ascontiguousarray(x, np.float32)
        if len(x) < MIN_CACHED_EXAMPLES:
            return self.learner.infer(weights, x)
        checksum = hashlib.sha256(x.data).digest()
        # The dictionaries are copied and then replaced, because other threads may be reading them.
        caches = dict(self._caches)
        cache = dict(caches.pop(checksum, {}))
        answers = self.learner.infer(weights, x, cache)
        self._caches = dict([*caches.items(), (checksum, cache)][-MAX_CACHED_SETS:])
        return answers

    def _refuse_gradients(self, *_arguments: Any, **_options: Any) -> NoReturn:
        raise ProgramInvalid(f"the model of task {self.spec.task!r} is computed from sums: expected a network")

    train_on = optimizer_for = loss = _refuse_gradients


class CachingLearner:
    """A learner with a cache for each batch, in which it keeps intermediate results between rounds.

    When the caches are full, further batches get none. Evicting would not help, because each round reads all batches in
    turn.
    """

    def __init__(self, spec: TaskSpec) -> None:
        self.learner = load_learner(spec)
        self._caches: dict[tuple[str, int], dict[str, Array]] = {}
        self._bytes = 0
        self._lock = threading.Lock()

    def recall_keys(self, data_id: str, x: Array) -> list[bytes]:
        """Return the examples' keys in the cache of features. Hashing them in each round would take long."""
        # No batch begins at the row -1.
        cache = self.take_cache(data_id, -1) or {"keys": np.array(hash_examples(x), "V32")}
        self.keep_cache(data_id, -1, cache)
        return [*cache["keys"].tolist()]

    def take_cache(self, data_id: str, first_row: int) -> dict[str, Array]:
        """Remove and return a batch's cache, which is empty at first.

        The learner changes it in place, so no other thread may have it until `keep_cache` puts it back.
        """
        with self._lock:
            cache = self._caches.pop((data_id, first_row), {})
            self._bytes -= sum(array.nbytes for array in cache.values())
        return cache

    def keep_cache(self, data_id: str, first_row: int, cache: dict[str, Array]) -> None:
        """Store a batch's cache, if its data have an id and there is room."""
        size = sum(array.nbytes for array in cache.values())
        with self._lock:
            if data_id and size and self._bytes + size <= limits.LEARNER_CACHE_BYTES:
                self._caches[data_id, first_row] = cache
                self._bytes += size


#: Each program's default learner. It is dropped together with its program.
_OF_PROGRAMS: Final = WeakKeyDictionary[TrainingProgram, CachingLearner]()


def sum_examples(
    program: TrainingProgram,
    model: Model,
    x: Array,
    y: Mapping[str, Array],
    step: Step,
    *,
    data_id: str = "",
    held: CachingLearner | None = None,
    is_late: Callable[[], bool] = lambda: False,
) -> BatchSums | None:
    """Return the learner's sums over all examples, and their mean loss; None if time ran out.

    Args:
        program: the task's program, which computes features and weighs labels.
        model: the round's global model.
        x: the examples.
        y: their labels, by name.
        step: the round and the run's seed.
        data_id: the examples' checksum. Without it, nothing is cached for later rounds.
        held: the learner and its caches. By default one is used that lasts as long as the program.
        is_late: is asked after each batch, and ends the work if it returns True.

    Raises:
        DataInvalid: the examples or the model do not match the program.
    """
    if held is None and program not in _OF_PROGRAMS:
        _OF_PROGRAMS[program] = CachingLearner(program.spec)
    held = held or _OF_PROGRAMS[program]
    spec = program.spec
    labels, weights = program.weigh_labels(x, y)
    seen = None if spec.features is None else program.features_of(x, held.recall_keys(data_id, x))
    # The rows of a batch: its examples, and also its features, must fit the limit at 4 bytes for each number.
    # `spec.features` describes the frozen layers' output, and is None without any. `spec.seen` is that, or else
    # `spec.x`.
    size = max(1, limits.LEARNER_BATCH_BYTES // (4 * max(spec.x.size, spec.seen.size)))
    sources = None
    if held.learner.takes_whole_clients:
        size = len(x)
        sources = y.get(SOURCES)
    total = np.zeros(0, np.int64)
    losses = []
    for first in range(0, len(x), size):
        rows = slice(first, min(first + size, len(x)))
        inputs = x[rows] if seen is None else seen(np.arange(first, rows.stop))
        batch = Batch(
            inputs.astype(np.float32, copy=False),
            labels[rows],
            None if weights is None else weights[rows],
            held.take_cache(data_id, first),
            sources=sources,
        )
        sums, loss = held.learner.compute_sums(model, batch, step)
        held.keep_cache(data_id, first, batch.cache)
        if is_late():
            return None
        # The first batch's sums become the total, whose length is unknown until then.
        total = np.add(total, sums, out=total) if first else sums
        # If any batch has no loss, NaN spreads to the mean, which is then returned as None.
        losses.append(np.nan if loss is None else loss * len(inputs))
    mean = float(sum(losses)) / len(x)
    return BatchSums(total, mean if np.isfinite(mean) else None)


def tabulate_version(spec: TaskSpec, weights: Mapping[str, Array], manifest: Manifest | None) -> Coefficients | None:
    """Return a version's table, with the note on its test rows; or None unless it is a regression."""
    table = tabulate_coefficients(spec, weights)
    if table is None or manifest is None:
        return table
    has_sites = bool(manifest.lineage.sites or manifest.lineage.site_count)
    return mention_test(table, is_tested=bool(manifest.metrics), has_sites=has_sites)
