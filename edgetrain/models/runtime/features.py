"""Compute and cache *features*: the output of a model's frozen first layers, on which the other layers train.

Frozen layers, such as a pretrained backbone, give the same output for an example in every epoch and round, and often
take most of the time. So they run once for each example. If a model has none, the examples themselves are returned.

*Rounded* features are multiples of `FEATURE_STEP`, and are stored in one byte each. Processes on one machine can also
share features through a folder (`saved_features.py`).

The *inputs of a step* are what the trained layers get: features, or else examples. `spec.seen` describes them for one
example. *Views* are randomly altered copies of images, which differ each time and so cannot be cached.
"""

import hashlib
import logging
import math
import os
import shutil
import tempfile
import weakref
from collections import OrderedDict
from collections.abc import Callable, Container, Iterator, Sequence
from contextlib import suppress
from functools import cached_property, partial
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.tasks import FEATURE_STEP
from edgetrain.errors import ProgramInvalid, UsageError
from edgetrain.models.runtime import signatures
from edgetrain.models.runtime.aligned import aligned_zeros
from edgetrain.models.runtime.interpreters import Interpreters, padded
from edgetrain.models.runtime.loading import load
from edgetrain.models.runtime.padding import cut_padding, has_open_length, measure_lengths
from edgetrain.models.runtime.saved_features import SavedFeatures

Rows = npt.NDArray[np.int64]
#: Returns the input of a step for rows of n examples. Row n + i is image i, flipped horizontally.
Seen = Callable[[Rows], Array]
#: The environment variable that sets the largest size of a cache of features, in GiB.
SIZE_VARIABLE: Final = "EDGETRAIN_FEATURES_GIB"

logger = logging.getLogger(__name__)


class SharedCache(NamedTuple):
    """The `folder` in which processes share features, and the file of the `program` that computes them."""

    folder: Path
    program: bytes


class _Examples(NamedTuple):
    """The examples of one call of `Features.of`.

    Attributes:
        x: The examples [n, ...].
        keys: The key in the cache of each row, including those of flipped images.
        needed: The same keys as a set. Their features are not replaced by others of this call.
        spare: The rows whose features may still be computed ahead, to fill a batch that has room.
    """

    x: Array
    keys: Sequence[bytes]
    needed: Container[bytes]
    spare: Iterator[int]


class Features:
    """A cache for the features of the latest examples: in memory while they are few, then in a temporary file.

    An example is identified by its content, so only new ones are computed, when they are first needed. When the cache
    is full, the least recently used are overwritten. If those of one call do not fit, the rest is computed on each
    access, and `take_notes` says so. Storing loses nothing, so no result depends on the cache.
    """

    def __init__(
        self,
        interpreters: Interpreters,
        spec: TaskSpec,
        most_bytes: int = limits.STORED_FEATURES_BYTES,
        shared: SharedCache | None = None,
    ) -> None:
        """Open an empty cache.

        Args:
            interpreters: run the program's signature `infer_features`. They are unused if `spec` has no features.
            spec: the task's spec.
            most_bytes: the cache's size, unless the variable `SIZE_VARIABLE` sets another.
            shared: a cache that other processes use, too. Only small or rounded features are kept there.

        Raises:
            UsageError: the variable `SIZE_VARIABLE` is not a size.
        """
        self._interpreters = interpreters
        self._spec = spec
        self._shared = shared
        self._row_bytes = spec.feature_bytes
        # The number of examples whose features fit into the cache.
        self._capacity = 0 if spec.features is None else min(_read_limit(most_bytes), _room()) // self._row_bytes
        #: An example's hash -> the place of its features, in rows of the file; the oldest first.
        self._places = OrderedDict[bytes, int]()
        #: Hashes of examples whose features were computed and are not kept. Computing one again causes a note.
        self._lost = set[bytes]()
        #: Each note, and whether it is new.
        self._notes: dict[str, bool] = {}
        #: Is called before each computation, which it can prevent by raising an error.
        self.guard: Callable[[], None] | None = None
        self._open()

    @property
    def at_once(self) -> int:
        """Return for how many examples the frozen layers compute features at once: a batch in each thread."""
        return self._spec.features_batch * self._interpreters.at_once(signatures.INFER_FEATURES)

    def uncached(self, x: Array) -> Array:
        """Return the inputs of steps for examples that will not be seen again."""
        if self._spec.features is None:
            return x
        order = self._order_by_length(x, np.arange(len(x)))
        features = self._computed(x, order)
        return features[order.argsort()] if self._cuts_padding else features

    def compute_views(self, images: Array) -> Array:
        """Return the inputs of steps for new views of images."""
        if self._spec.has_rounded_features:
            self._note(
                "With `views`, the backbone runs again in every step, which is slow: "
                "without, features are computed once"
            )
        return self.uncached(images)

    def of(self, x: Array, *, mirrored: bool = False, keys: Sequence[bytes] | None = None) -> Seen:
        """Return a function that gives the inputs of a step for any rows of `x` [examples, ...].

        With `mirrored`, it also accepts row `len(x) + i`, which is image `i` flipped horizontally.
        `keys` is the result of `hash_examples`, if the caller has kept it.
        """
        if self._spec.features is None:
            if mirrored:
                return partial(images_of, x)
            # For a batch, `take` is three times as fast as indexing. But it would first copy the whole of an array that
            # is not contiguous and aligned.
            # `x` may also be an array-like object that reads its rows on demand.
            is_plain = isinstance(x, np.ndarray) and x.flags.c_contiguous and x.flags.aligned
            return partial(x.take, axis=0) if is_plain else x.__getitem__
        # With `mirrored`, the keys of the flipped images follow.
        keys = hash_examples(x) if keys is None else keys
        keys = [*keys, *(key + b"flipped" for key in keys if mirrored)]
        for key in keys:  # first, so that new examples do not replace these
            self._touch(key)
        # Rounded features take too long to compute some that may never be needed, and a longer text slows its batch.
        spare = () if self._spec.has_rounded_features or self._cuts_padding else range(min(len(keys), self._capacity))
        return partial(self._read, _Examples(x, keys, set(keys), iter(spare)))

    def take_notes(self) -> tuple[str, ...]:
        """Return why features are computed more than once, for the owner of the machine.

        Each sentence is returned only once.
        """
        notes = tuple(note for note, is_new in self._notes.items() if is_new)
        self._notes = dict.fromkeys(self._notes, False)
        return notes

    def _note(self, sentence: str) -> None:
        if sentence not in self._notes:
            self._notes[sentence] = True
            logger.info(sentence)  # a function has only its log

    @cached_property
    def _cuts_padding(self) -> bool:
        """Whether the frozen layers take examples without their padding."""
        if not self._spec.token_inputs:
            return False
        runner = self._interpreters.first.get_signature_runner(signatures.INFER_FEATURES)
        return has_open_length(runner.get_input_details()[signatures.X])

    def _order_by_length(self, x: Array, rows: Rows) -> Rows:
        """Return the positions among `rows` in an order in which their batches have little padding."""
        return measure_lengths(x[rows]).argsort(stable=True) if self._cuts_padding else np.arange(len(rows))

    @cached_property
    def _saved(self) -> SavedFeatures | None:
        """Open this program's part of the shared cache, if its features belong there.

        Rounded features are identified by those of a made-up example. So programs with other heads or classes share
        them, and an engine or a processor that rounds differently does not.
        """
        spec = self._spec
        shared = self._shared
        if shared is None or not (spec.has_rounded_features or self._row_bytes <= limits.SAVED_EXAMPLE_BYTES):
            return None
        # Other features are identified by the program's file. `probe` is one example of fixed pseudo-random bytes.
        identity = shared.program
        if spec.has_rounded_features:
            probe = np.frombuffer(hashlib.shake_128(b"probe").digest(spec.x.size), np.uint8).reshape(1, *spec.x.shape)
            identity = f"{spec.x.shape} {spec.constants}".encode() + self._encode(self.uncached(probe))
        return SavedFeatures.open(shared.folder, identity, _read_limit(limits.SAVED_FEATURES_BYTES))

    def _open(self) -> None:
        """Begin an empty file, which stays in memory up to `limits.KEPT_FEATURES_BYTES` and then moves to the disk."""
        self._file = tempfile.SpooledTemporaryFile(limits.KEPT_FEATURES_BYTES)  # noqa: SIM115 (closed with this object)
        self._close = weakref.finalize(self, self._file.close)

    def _touch(self, key: bytes) -> bool:
        """Mark an example's features as recently used, and return whether this cache or the shared one has them."""
        if key in self._places:
            self._places.move_to_end(key)
            return True
        return self._saved is not None and self._saved.touch(key)

    def _read(self, examples: _Examples, rows: Rows) -> Float32:
        """Return the features of some rows: from the cache if they are there, and otherwise newly computed."""
        features = aligned_zeros((len(rows), self._spec.seen.size), np.float32)  # an unaligned input would be copied
        missing: dict[bytes, list[int]] = {}  # a key -> its numbers among `rows`
        for number, row in enumerate(rows.tolist()):
            if (body := self._find(examples.keys[row], examples.needed)) is None:
                missing.setdefault(examples.keys[row], []).append(number)
            elif self._spec.has_rounded_features:
                np.multiply(
                    np.frombuffer(body, np.int8), np.float32(FEATURE_STEP), out=features[number], dtype=np.float32
                )
            else:
                features[number] = np.frombuffer(body, "<f4")
        wanted = [*missing.values()]
        order = self._order_by_length(examples.x, rows[[first for first, *_ in wanted]])
        waiting = map(wanted.__getitem__, order)
        while group := list(islice(waiting, self.at_once)):
            # Equal examples have one key, so only the first of them is computed, and all get its features.
            for numbers, fresh in zip(group, self._fresh(examples, [rows[first] for first, *_ in group]), strict=True):
                features[numbers] = fresh.ravel()
        return features.reshape(len(rows), *self._spec.seen.shape)

    def _find(self, key: bytes, needed: Container[bytes]) -> bytes | None:
        """Return an example's stored features, or None."""
        if key in self._places:
            self._file.seek(self._places[key] * self._row_bytes)
            return self._file.read(self._row_bytes)
        body = None if self._saved is None else self._saved.read(key, self._row_bytes)
        if body is not None and self._row_bytes <= limits.SAVED_EXAMPLE_BYTES:
            # For small features, opening their file takes longer than reading it, so keep a copy in our own cache.
            self._store(key, body, needed)
        return body

    def _fresh(self, examples: _Examples, rows: Sequence[int]) -> Float32:
        """Compute, store and return the features of at most `at_once` rows.

        Other missing rows fill the batches, which takes no longer.
        """
        x, keys, needed, spare = examples
        taken = {keys[row] for row in rows}
        if not self._lost.isdisjoint(taken):
            self._note(
                "Features are computed more than once, which is slow: "
                f"each example needs {self._row_bytes:,} bytes, and the cache is full. "
                f"Free some disk space, or raise the variable {SIZE_VARIABLE} (docs/tasks.md#the-cache)"
            )
        others = (row for row in spare if keys[row] not in taken and not self._touch(keys[row]))
        batch = [*rows, *islice(others, max(0, self.at_once - len(rows)))]
        computed = self._computed(x, np.array(batch))
        for row, body in zip(batch, map(self._encode, computed), strict=True):
            # Features go into the shared cache if it takes them, and otherwise into this one.
            if self._saved is None or not self._saved.write(keys[row], body):
                self._store(keys[row], body, needed)
        return computed[: len(rows)]

    def _encode(self, features: Array) -> bytes:
        """Return features as they are stored. Raises `ProgramInvalid` if that would change them."""
        if not self._spec.has_rounded_features:
            return features.astype("<f4", copy=False).tobytes()
        levels = features / np.float32(FEATURE_STEP)
        # NaN and values beyond a byte are cast without a warning, because the comparison below refuses them.
        with np.errstate(invalid="ignore"):
            stored = levels.astype(np.int8)
        if (is_wrong := stored != levels).any():
            raise ProgramInvalid(
                f"the frozen layers return {features[is_wrong][0]:g}: "
                f"expected a multiple of {FEATURE_STEP} that fits into a byte"
            )
        return stored.tobytes()

    def _store(self, key: bytes, body: bytes, needed: Container[bytes]) -> None:
        """Write an example's features into the file.

        If it is full, they replace the oldest, unless these are `needed`.
        """
        place = self._places.get(key, len(self._places))
        # The cache is full. If its capacity is 0, there is no oldest entry, and `key`, which is needed, stands in.
        if place == self._capacity:
            oldest = next(iter(self._places), key)
            if oldest in needed:
                self._lost.add(key)
                return
            self._lost.add(oldest)
            place = self._places.pop(oldest)
        self._places[key] = place
        try:
            self._file.seek(place * self._row_bytes)
            self._file.write(body)
            self._file.flush()
        except OSError:
            self._leave_disk()

    def _leave_disk(self) -> None:
        """Give up the file, because other programs have filled its disk.

        From now on, only what fits into memory is kept.
        """
        with suppress(OSError):  # it tries to write its buffer once more
            self._close()
        self._capacity = min(self._capacity, limits.KEPT_FEATURES_BYTES // self._row_bytes)
        self._lost.update(self._places)
        self._places.clear()
        self._open()

    def _computed(self, x: Array, rows: Rows) -> Float32:
        """Return the features of rows."""
        if self.guard is not None:
            self.guard()
        # The signature takes batches of exactly this size. The last one is padded with zeros, whose results are cut
        # off.
        size = self._spec.features_batch
        parts = (images_of(x, rows[begin : begin + size]) for begin in range(0, len(rows), size))
        if self._cuts_padding:
            parts = (cut_padding(part) for part in parts)
        results = self._interpreters.map(
            signatures.INFER_FEATURES, ({signatures.X: padded(one, size)} for one in parts)
        )
        return np.concatenate([result[signatures.FEATURES] for result in results])[: len(rows)]


def hash_examples(x: Array) -> list[bytes]:
    """Return each example's key in the cache: the hash of its type and bytes."""
    return [hashlib.sha256(x.dtype.char.encode() + one.tobytes()).digest() for one in x[:]]


def compute_features(program: bytes, spec: TaskSpec, x: Array) -> Array:
    """Load a training program, and return the output of its frozen layers for a few examples."""
    # The cache gets 0 bytes, because nothing is to be kept.
    return Features(load(program), spec, 0).uncached(x)


def images_of(x: Array, rows: Rows) -> Array:
    """Return rows of x [n, ...]. Rows from n on are the images [height, width, channels], flipped horizontally."""
    chosen = x[rows % len(x)]
    flipped = rows >= len(x)
    if flipped.any():
        chosen[flipped] = chosen[flipped, :, ::-1]
    return chosen


def _read_limit(default: int) -> int:
    """Return the bytes that `SIZE_VARIABLE` allows, or `default` if it is not set.

    Raises `UsageError` if it is not a size.
    """
    if not (text := os.environ.get(SIZE_VARIABLE)):
        return default
    # NaN fails the comparison, too.
    with suppress(ValueError):
        if 0 <= (size := float(text) * 1024 * limits.MIB) < math.inf:
            return int(size)
    raise UsageError(f"{SIZE_VARIABLE} is {text!r}: expected a number of GiB, such as 32")


def _room() -> int:
    """Return how many bytes of features fit into a temporary file, or into memory if there is no folder for one."""
    try:
        free = shutil.disk_usage(tempfile.gettempdir()).free
    except FileNotFoundError:
        free = 0
    return max(limits.KEPT_FEATURES_BYTES, int(limits.FEATURES_DISK_SHARE * free))
