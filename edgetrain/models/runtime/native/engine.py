"""Run a program's steps with the engine in C (ADR 23).

The spec's *plan* lists the model's operators. `layout.py` checks it and computes all shapes, and `structures.py` turns
it into C's structs. NumPy then allocates one block of memory, in which C lays out the network. The weights, gradients,
inputs and answers are NumPy views into that block, so Python fills them in place and calls C once for each batch.

*Step* has two meanings: an entry of the plan, which is one operator (`LaidStep`), and a training step on one batch. The
*program batch* is the fixed number of examples that one pass takes; a larger batch is divided into *parts*. A `Rule`
says how gradients change the weights: the optimiser, weight decay, clipping, and a strategy's terms. A `place` is the
position of a weight in the spec, and `draws` supplies the random numbers of layers such as Dropout.
"""

import ctypes
import weakref
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from math import prod
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64
from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec
from edgetrain.errors import DataInvalid, ProgramInvalid
from edgetrain.models.runtime.aligned import aligned_zeros
from edgetrain.models.runtime.frozen_model import UNKNOWN_ID
from edgetrain.models.runtime.native import structures
from edgetrain.models.runtime.native.draws import fill_uniform
from edgetrain.models.runtime.native.layout import LaidStep, laid_out
from edgetrain.models.runtime.native.library import Library
from edgetrain.models.runtime.native.structures import ACCUMULATE, DESCEND, MEASURE, STORE, UPDATE
from edgetrain.models.runtime.private_steps import CLIPPED_UNITS, NoisyGradients
from edgetrain.models.runtime.steps import Batch, Part, Rule

#: Inference may take more examples at once than a training step: up to `MAX_INFERRED`, as long as their inputs and
#: intermediate results together have at most `CACHED_NUMBERS` numbers.
MAX_INFERRED: Final = 96
CACHED_NUMBERS: Final = 1 << 17
#: Threads share the copying of an array with at least this many numbers.
COPIED_IN_THREADS: Final = 1 << 16
#: Between trainings, the engine points to no array of a rule.
NO_RULE: Final = Rule()


class NativeEngine:
    """The `Engine` (see `edgetrain.models.runtime.engines`) that computes in C.

    NumPy owns all memory, so views stay valid after the engine is deleted.
    """

    name: Final = "native"

    def __init__(
        self, library: Library, spec: TaskSpec, answer: tuple[int, ...] | None = None, threads: int = 1
    ) -> None:
        """Lay out the plan of `spec`. `answer` is the shape of one example's output, by default a vector.

        The engine uses at most `threads` threads, the caller's included. No byte of a result depends on their number.

        Raises:
            ProgramInvalid: the plan does not match the rest of `spec`, or `answer`.
            MemoryError: a batch needs more memory than is available.
            ValueError: `threads` is below 1.
        """
        if threads < 1:
            raise ValueError(f"threads is {threads}: expected at least 1")
        steps = laid_out(spec)
        last = steps[-1].shapes.result
        if answer is not None and prod(answer) != last.size:
            raise ProgramInvalid(f"the plan in task.json ends with {last}: the program's output is {list(answer)}")
        self._library = library
        self._batch = spec.program_batch
        self._label = spec.y[0].name
        # `_room` is the number of examples for which memory is allocated. `_about` is the struct that describes the
        # network to C, and `_at` is the network's address, which calls into C take first.
        self._room = room = _room(steps, spec)
        self._about = description = structures.described(steps, spec, room, threads)
        size = library.network_bytes(ctypes.byref(description))
        if size <= 0:
            raise MemoryError(f"no memory for a network of {len(steps)} steps")
        self._memory = aligned_zeros((size,), np.uint8)
        self._at = ctypes.c_void_p(self._memory.ctypes.data)
        # C writes the addresses of the labels, of their weights in the loss (`factors`), of the random numbers and of
        # the input, and then that of each step's result. ctypes reads a null pointer as None.
        addresses = (ctypes.c_void_p * (4 + len(steps)))()
        library.network_make(self._at, ctypes.byref(description), addresses)
        labels, factors, noise, x, *results = (address or 0 for address in addresses)
        # `spec.seen` is an example as training gets it: the input, or the output of the frozen layers. `spec.noise` is
        # the count of the random numbers that one pass needs, and has nothing to do with privacy.
        self._x = self._view(x, room, *spec.seen.shape)
        self._y = self._view(labels, self._batch, spec.y[0].size)
        self._factors = self._view(factors, self._batch, description.factor_size)
        self._noise = self._view(noise, spec.noise)
        self._answer = self._view(results[-1], room, *(answer or (last.size,)))
        for laid, result in zip(steps, results, strict=True):
            # A constant's values are written once, for every example of a batch.
            if laid.step.operator == "constant":
                self._view(result, room, laid.shapes.result.size)[...] = laid.step.values
        self._weights_in_c = description.weights[: len(spec.weights)]
        pairs = list(zip(self._weights_in_c, spec.weights, strict=True))
        self._weights = [self._view(weight_in_c.values, *tensor.shape) for weight_in_c, tensor in pairs]
        self._gradients = [self._view(weight_in_c.gradient, *tensor.shape) for weight_in_c, tensor in pairs]
        # The plan's last step has a factor by which all gradients are multiplied.
        self._gradient_scale = spec.plan[-1].gradient_scale
        # Statistics are the moving means and variances of batch normalisation. Ids are the inputs of an embedding.
        self._has_statistics = bool(spec.statistics)
        self._has_ids = any(laid.step.operator == "embedding" for laid in steps)
        self._rule = NO_RULE
        self._rule_in_c = description.rule.contents
        #: The addresses of the latest rules' arrays, by weight and name. Clients that train one after the other share
        #: an optimiser's arrays, which so are checked only once.
        self._located: dict[tuple[int, str], tuple[weakref.ref[Float32], int]] = {}
        # The memory of each thread's copy of the network, for DP-SGD. The list keeps it alive.
        self._copies = list[Array]()

    def weight(self, place: int) -> Float32:
        """Return a view of the weight at this position of the spec."""
        return self._weights[place]

    def set_weights(self, weights: Sequence[Float32]) -> None:
        """Overwrite all weights."""
        for weight, new in zip(self._weights, weights, strict=True):
            self._copy(weight, new)

    def copied_weights(self) -> list[Float32]:
        """Return a copy of each weight."""
        return [self._copy(np.empty_like(weight), weight) for weight in self._weights]

    def gradient(self, place: int) -> Float32:
        """Return a view of a weight's gradient, as the method `gradients` has stored it."""
        return self._gradients[place]

    def gradients(self, x: Array, y: Mapping[str, Array], learning_rate: float, draws: np.random.Generator) -> float:
        """Store the gradients of one program batch, times the learning rate, and return its mean loss."""
        return self._learn(self._fill(x, y, draws), STORE, learning_rate)

    def loss(self, x: Array, y: Mapping[str, Array], draws: np.random.Generator) -> float:
        """Return only the mean loss of one program batch."""
        return self._learn(self._fill(x, y, draws), MEASURE, 0.0)

    def losses(self, parts: Iterable[Part], draws: np.random.Generator) -> Iterator[float]:
        """Yield the mean loss of each part."""
        return (self.loss(x, y, draws) for x, y in parts)

    @contextmanager
    def following(self, rule: Rule) -> Iterator[None]:
        """Make the steps within the block follow a rule. Afterwards C's pointers to its arrays are cleared."""
        arrays = rule.arrays()
        try:
            self._follow(rule, {key: self._locate(key, array) for key, array in arrays.items()})
            yield
        finally:
            self._follow(NO_RULE, dict.fromkeys(arrays))

    def step(self, batch: Batch, learning_rate: float, draws: np.random.Generator) -> float:
        """Change the weights for a batch of any size, and return its mean loss.

        Unless the gradient must be clipped, or the batch has several parts, C applies the gradient block by block while
        it computes it, and never stores it.
        """
        rule = self._rule
        # Plain SGD needs no rule: `DESCEND` adds the gradient times the factor to the weights, hence the minus. With
        # `UPDATE`, C applies the rule, which has the learning rate, so the factor is 1.
        if batch.size <= self._batch and rule.is_plain:
            return self._learn(self._fill(*batch.part(slice(None)), draws), DESCEND, -learning_rate)
        self._set_rate(learning_rate)
        if batch.size <= self._batch and rule.clip_norm is None:
            return self._learn(self._fill(*batch.part(slice(None)), draws), UPDATE, 1.0)
        # The parts' gradients are weighted by their shares of the batch and added up. `network_update` then applies the
        # rule.
        loss = 0.0
        for number, (x, y) in enumerate(batch.parts(self._batch)):
            share = len(x) / batch.size
            loss += share * self._learn(self._fill(x, y, draws), ACCUMULATE if number else STORE, share, share)
        self._library.network_update(self._at)
        return loss

    def private_step(
        self, batch: Batch, noisy: NoisyGradients, learning_rate: float, draws: np.random.Generator
    ) -> None:
        """Change the weights by DP-SGD. C adds each example's clipped gradient to the noise, in whole numbers."""
        if self._has_statistics:
            raise DataInvalid("DP-SGD cannot cover a model with statistics of batches")
        self._make_copies()
        total = noisy.noise(self._about.threads)
        for x, y in batch.parts(self._batch):
            self._clip(x, y, draws, noisy.choose_clip_norms(len(x), y), total.ctypes.data)
        self._set_rate(learning_rate)
        # `noisy.unit` converts the sum into the step's gradient.
        self._library.private_update(self._at, total.ctypes.data, noisy.unit)

    def measure_gradients(self, x: Array, y: Mapping[str, Array], draws: np.random.Generator) -> Float64:
        """Return the norm of each example's gradient."""
        self._make_copies()
        parts = Batch.of(x, y).parts(self._batch)
        return np.concatenate([self._clip(*part, draws, np.zeros(len(part[0])), None) for part in parts])

    def infer_each(self, x: Array) -> Float32:
        """Return the output for each example. Only dense layers treat those of one pass separately, bit for bit."""
        return self._infer(x, 1 if self._library.private_needs_copies(self._at) else self._room)

    def infer(self, weights: Sequence[Float32], x: Array) -> Float32:
        """Return the network's output for any number of examples. The engine's weights are overwritten."""
        self.set_weights(weights)
        return self._infer(x, self._room)

    def _infer(self, x: Array, at_once: int) -> Float32:
        answers = np.empty((len(x), *self._answer.shape[1:]), np.float32)
        for begin in range(0, len(x), at_once):
            part = x[begin : begin + at_once]
            self._copy(self._x[: len(part)], part)
            self._library.network_answer(self._at, len(part))
            answers[begin : begin + len(part)] = self._answer[: len(part)]
        self._check_ids()
        return answers

    def _clip(
        self, x: Array, y: Mapping[str, Array], draws: np.random.Generator, norms: Float64, total: int | None
    ) -> Float64:
        """Return for each example of a program batch the larger of its gradient's norm and its entry of `norms`.

        If `total` is the address of a sum, each gradient is added to it, scaled so that this norm is `CLIPPED_UNITS`.
        """
        # C does not apply `_gradient_scale` here, so the norms are divided by it instead.
        in_c = norms / self._gradient_scale
        self._library.private_clip(self._at, self._fill(x, y, draws), in_c.ctypes.data, CLIPPED_UNITS, total)
        self._check_ids()
        return in_c * self._gradient_scale

    def _make_copies(self) -> None:
        """Give each thread a network for single examples, if DP-SGD needs them and they do not exist yet."""
        if not self._library.private_needs_copies(self._at):
            return
        for thread in range(len(self._copies), self._about.threads):
            size = self._library.network_copy_bytes(self._at)
            if size <= 0:
                raise MemoryError("no memory for a copy of the network")
            self._copies.append(aligned_zeros((size,), np.uint8))
            self._library.network_make_copy(self._at, thread, self._copies[-1].ctypes.data)

    def _locate(self, key: tuple[int, str], array: Float32) -> int:
        """Return the address of one of `Rule.arrays`. Raise `DataInvalid` if its format is not that of its weight."""
        known = self._located.get(key)
        # The cached address holds only if the weak reference still leads to this very array.
        if known is not None and known[0]() is array:
            return known[1]
        place, name = key
        if array.dtype != np.float32 or not array.flags.c_contiguous or array.size != self._weights[place].size:
            raise DataInvalid(
                f"{name} of weight {place} is {array.dtype} {list(array.shape)}: expected the weight's format"
            )
        address = array.ctypes.data
        self._located[key] = weakref.ref(array), address
        return address

    def _follow(self, rule: Rule, addresses: Mapping[tuple[int, str], int | None]) -> None:
        """Write a rule's settings, and the addresses of its arrays, into the structs that C reads."""
        for (place, name), address in addresses.items():
            setattr(self._weights_in_c[place], name, address)
        self._rule = rule
        rule_in_c = self._rule_in_c
        settings = {} if rule.optimizer is None else rule.optimizer.settings
        rule_in_c.optimizer = structures.OPTIMIZERS.index(None if rule.optimizer is None else rule.optimizer.name)
        # C's names: `pull` is FedProx's mu, `longest` the clip norm or 0 for none, and a share is 1 - beta.
        rule_in_c.pull = rule.proximal_mu
        rule_in_c.longest = rule.clip_norm or 0
        rule_in_c.momentum = settings.get("momentum", 0)
        rule_in_c.nesterov = bool(settings.get("nesterov"))
        rule_in_c.first_share = 1 - settings.get("beta_1", 0)
        rule_in_c.second_share = 1 - settings.get("beta_2", 0)
        rule_in_c.epsilon = settings.get("optimizer_epsilon", 0)

    def _set_rate(self, learning_rate: float) -> None:
        """Give C the rate of the next step, and the fraction by which weight decay shrinks the weights."""
        optimizer = self._rule.optimizer
        self._rule_in_c.rate = learning_rate if optimizer is None else optimizer.next_rate(learning_rate)
        self._rule_in_c.shrink = self._rule.weight_decay * learning_rate

    def _fill(self, x: Array, y: Mapping[str, Array], draws: np.random.Generator) -> int:
        """Write the examples, and return their number. Random numbers are drawn for a whole batch, as for LiteRT."""
        count = len(x)
        self._copy(self._x[:count], x)
        self._y[:count] = y[self._label].reshape(count, -1)
        if self._factors.size:
            self._factors[:count] = y[SAMPLE_WEIGHT].reshape(count, -1)
        if self._noise.size:
            fill_uniform(self._library, draws, self._noise, self._about.threads)
        return count

    def _copy(self, to: Float32, given: Array) -> Float32:
        """Do `to[...] = given` for a contiguous array, and return it."""
        if (
            to.size >= COPIED_IN_THREADS
            and self._about.threads > 1
            and (given.shape, given.dtype, given.flags.c_contiguous) == (to.shape, to.dtype, True)
            and not np.may_share_memory(to, given)
        ):
            self._library.network_move(self._at, to.ctypes.data, given.ctypes.data, to.size)
        else:
            to[...] = given
        return to

    def _learn(self, count: int, mode: int, rate: float, share: float = 1.0) -> float:
        """Run the forward and backward pass on the `count` examples that were filled in, and return their loss.

        The gradients are multiplied by `rate`. By `mode`, they are then stored (`STORE`), added to the stored ones
        (`ACCUMULATE`), added to the weights (`DESCEND`), or applied by the rule (`UPDATE`). `MEASURE` computes only
        the loss. `share` is these examples' fraction of the batch.
        """
        loss: float = self._library.network_learn(self._at, count, mode, rate * self._gradient_scale, share)
        self._check_ids()
        return loss

    def _check_ids(self) -> None:
        """Raise `DataInvalid` if C has met an id for which an embedding has no row."""
        if self._has_ids and self._library.network_had_unknown_id(self._at):
            raise DataInvalid(UNKNOWN_ID)

    def _view(self, address: int, *shape: int) -> Float32:
        """Return the float32 array of this shape that begins at an address within the network's memory."""
        begin = address - self._memory.ctypes.data
        return self._memory[begin : begin + 4 * prod(shape)].view(np.float32).reshape(shape)


def _room(steps: Sequence[LaidStep], spec: TaskSpec) -> int:
    """Return the batch size to allocate. Small networks infer faster in batches that are larger than a step's."""
    numbers = spec.seen.size + sum(max(laid.shapes.result.size, laid.shapes.largest) for laid in steps)
    return max(spec.program_batch, min(MAX_INFERRED, CACHED_NUMBERS // numbers))
