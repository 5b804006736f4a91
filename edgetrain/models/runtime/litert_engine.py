"""Run a training program's steps in LiteRT.

The program's signature `gradients` takes the weights as arguments (`signatures.py`). They stay in LiteRT's own input
tensors, where NumPy updates them through views, so that a step copies no weights. LiteRT refuses to run while such a
view exists. That is why views are fetched anew for each use, and deleted afterwards.

`training_program.py` uses this engine if the one in C cannot run a model. `engines.py` has their common interface.

- A *signature* is a named function of the program's `.tflite` file. An *interpreter* is one loaded copy of that file,
  and each thread needs its own.
- A program has a fixed batch size, `spec.program_batch`. A larger `Batch` is cut into *parts*, each an `(x, y)`.
- The program returns each gradient already multiplied by the learning rate. For a *statistic*, a weight such as a
  moving mean, it returns the amount to subtract, which does not depend on that rate.
- A `Rule` says how gradients change the weights: the optimizer, weight decay, clipping, and a strategy's corrections.
- `place` is a weight's position in `spec.weights`, and `draws` generates the random numbers for layers such as Dropout.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import islice
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64
from edgetrain.contracts import TaskSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.federated.bounds import compute_norm
from edgetrain.models.detection.centres import LOSSES as OF_DETECTORS
from edgetrain.models.detection.centres import with_zero_padding
from edgetrain.models.runtime import signatures
from edgetrain.models.runtime.frozen_model import known_causes
from edgetrain.models.runtime.interpreters import Interpreters, padded
from edgetrain.models.runtime.private_steps import CLIP_NORMS, NoisyGradients
from edgetrain.models.runtime.steps import Batch, Part, Rule

#: For each weight, the functions that return a view of it and of its gradient.
Pairs = Sequence[tuple[Callable[[], Array], Callable[[], Array]]]


class _Gradients:
    """The signature `gradients` of one interpreter. It runs *in place*: arguments and results are not copied."""

    def __init__(self, interpreter: Any, spec: TaskSpec) -> None:
        self._interpreter = interpreter
        self._spec = spec
        # A runner that stays alive prevents LiteRT from running in place.
        runner = interpreter.get_signature_runner(signatures.GRADIENTS)
        details = {**runner.get_input_details(), **runner.get_output_details()}
        del runner
        try:
            interpreter.allocate_tensors()
        except RuntimeError as error:
            raise ProgramInvalid(f"LiteRT cannot run the program: {error}") from error
        self._learning_rate = details[signatures.LEARNING_RATE]["index"]
        #: Functions that return a view of a tensor in LiteRT's memory.
        self._view: dict[str, Callable[[], Array]] = {
            name: interpreter.tensor(detail["index"]) for name, detail in details.items()
        }
        self.pairs = [
            (self._view[signatures.weight(i)], self._view[signatures.gradient(i)]) for i in range(len(spec.weights))
        ]

    def fill(self, x: Array, y: Mapping[str, Array], learning_rate: float, draws: np.random.Generator) -> None:
        """Write the arguments other than the weights. A batch smaller than the program's is masked."""
        self._fill(signatures.X, x)
        for name, values in y.items():
            # A detector's loss also computes with the rows that pad its objects, whose boxes could make it NaN.
            self._fill(name, with_zero_padding(values) if name == "y" and self._spec.loss in OF_DETECTORS else values)
        self._fill(signatures.MASK, np.ones(len(x), np.float32))
        # `noise` is the number of random numbers that one call needs.
        if self._spec.noise:
            draws.random(dtype=np.float32, out=self._view[signatures.NOISE]())
        self._interpreter.set_tensor(self._learning_rate, np.float32(learning_rate))

    def run(self) -> float:
        """Compute the gradients, and return the loss."""
        self._interpreter.invoke()
        return float(self._view[signatures.LOSS]())

    def _fill(self, name: str, rows: Array) -> None:
        """Write the rows of an argument, followed by zeros: a NaN left from an earlier batch would pass the mask."""
        view = self._view[name]()
        view[: len(rows)] = rows
        view[len(rows) :] = 0


class LiteRTEngine:
    """The `Engine` (see `engines.py`) that runs every program.

    A batch that is larger than the program's is divided into several calls, which threads share. So a step that needs
    only one call uses only one thread.
    """

    name: Final = "litert"

    def __init__(self, interpreters: Interpreters, spec: TaskSpec, infer_batch: int, answer: tuple[int, ...]) -> None:
        """Use interpreters whose signatures match `spec`.

        `infer_batch` is the fixed batch size of the signature `infer`, and `answer` the shape of one example's output.

        Raises:
            ProgramInvalid: LiteRT cannot run the program.
        """
        self._interpreters = interpreters
        self._spec = spec
        self._infer_batch = infer_batch
        self._answer = answer
        self._rule = Rule()
        #: One for each interpreter in use. The first holds the engine's weights, and the others get copies of them.
        self._signatures = [_Gradients(interpreters.first, spec)]
        self._pairs = self._signatures[0].pairs

    def weight(self, place: int) -> Float32:
        """Return a view of a weight. LiteRT refuses to run until it is deleted."""
        return self._pairs[place][0]()

    def set_weights(self, weights: Sequence[Float32]) -> None:
        """Overwrite all weights, in the first interpreter."""
        for place, array in enumerate(weights):
            self.weight(place)[...] = array

    def copied_weights(self) -> list[Float32]:
        """Return a copy of each weight."""
        return [self.weight(place).copy() for place in range(len(self._pairs))]

    def gradient(self, place: int) -> Float32:
        """Return a view of a weight's gradient from `gradients`. LiteRT refuses to run until it is deleted."""
        return self._pairs[place][1]()

    def gradients(self, x: Array, y: Mapping[str, Array], learning_rate: float, draws: np.random.Generator) -> float:
        """Compute the gradients of one program batch, times the learning rate, and return its mean loss."""
        first = self._signatures[0]
        first.fill(x, y, learning_rate, draws)
        with known_causes():
            return first.run()

    def loss(self, x: Array, y: Mapping[str, Array], draws: np.random.Generator) -> float:
        """Return a batch's mean loss. It computes the gradients, too: a program has no signature for only the loss."""
        return self.gradients(x, y, 0.0, draws)

    def losses(self, parts: Iterable[Part], draws: np.random.Generator) -> Iterator[float]:
        """Yield the mean loss of each part."""
        return (loss for _, loss, _ in self._each(parts, lambda _: 0.0, draws))

    @contextmanager
    def following(self, rule: Rule) -> Iterator[None]:
        """Make the steps within the block follow a rule, instead of plain SGD."""
        self._rule = rule
        try:
            yield
        finally:
            self._rule = Rule()

    def step(self, batch: Batch, learning_rate: float, draws: np.random.Generator) -> float:
        """Change the weights for a batch of any size, and return its mean loss."""
        rule = self._rule
        spec = self._spec
        # Plain SGD on one call needs no sums: the program returns exactly what is to be subtracted.
        if batch.size <= spec.program_batch and rule.is_plain:
            loss = self.gradients(*batch.part(slice(None)), learning_rate, draws)
            for weight, gradient in self._pairs:
                w = weight()
                np.subtract(w, gradient(), out=w)
                del w
            return loss
        loss = 0.0
        # The batch's gradient is the mean of its parts' gradients, weighted by their sizes. `rule.scale` is the
        # learning rate, or 1 if the rule has an optimizer, which applies that rate itself.
        sums = [np.zeros(tensor.shape, np.float32) for tensor in spec.weights]
        parts = batch.parts(spec.program_batch)
        rate = rule.scale(learning_rate)
        for count, part_loss, pairs in self._each(parts, lambda count: rate * (count / batch.size), draws):
            share = count / batch.size
            loss += share * part_loss
            for total, tensor, (_, gradient) in zip(sums, spec.weights, pairs, strict=True):
                # A gradient has the part's share through the learning rate, but a statistic's change ignores that rate.
                if tensor.name in spec.statistics:
                    np.add(total, np.float32(share) * gradient(), out=total)
                else:
                    np.add(total, gradient(), out=total)
        rule.apply(self.weight, sums, learning_rate)
        return loss

    def private_step(
        self, batch: Batch, noisy: NoisyGradients, learning_rate: float, draws: np.random.Generator
    ) -> None:
        """Change the weights by DP-SGD. Each example gets a separate call, because its gradient is clipped."""
        # A part is fetched only after all gradients of the last one have been read, because it may measure gradients.
        computed = (
            example
            for x, y in batch.parts(self._spec.program_batch)
            for example in zip(self._each_example(x, y, draws), noisy.choose_clip_norms(len(x), y), strict=True)
        )

        def compute(into: Sequence[Float64]) -> float:
            pairs, clip_norm = next(computed)
            for view, (_, gradient) in zip(into, pairs, strict=True):
                view[...] = gradient()
            return float(clip_norm)

        # `noisy.of` clips each example's gradient, and returns their mean with noise.
        self._rule.apply(self.weight, noisy.of(batch.size, compute, self._rule.scale(learning_rate)), learning_rate)

    def measure_gradients(self, x: Array, y: Mapping[str, Array], draws: np.random.Generator) -> Float64:
        """Return the norm of each example's gradient."""
        computed = self._each_example(x, y, draws)
        return np.array([compute_norm([gradient() for _, gradient in pairs]) for pairs in computed])

    def infer_each(self, x: Array) -> Float32:
        """Return the output for each example from a separate call, because its place in a batch may change a bit."""
        return self._infer(self.copied_weights(), x, 1)

    def infer(self, weights: Sequence[Float32], x: Array) -> Float32:
        """Return the network's output for any number of examples, which run in padded batches."""
        return self._infer(weights, x, self._infer_batch)

    def _infer(self, weights: Sequence[Float32], x: Array, at_once: int) -> Float32:
        arrays = {signatures.weight(i): array for i, array in enumerate(weights)}
        size = self._infer_batch
        answers = np.empty((len(x), *self._answer), np.float32)
        begins = range(0, len(x), at_once)
        arguments = ({signatures.X: padded(x[begin : begin + at_once], size), **arrays} for begin in begins)
        for begin, results in zip(begins, self._interpreters.map(signatures.INFER, arguments), strict=True):
            answers[begin : begin + at_once] = results[signatures.LOGITS][: min(at_once, len(x) - begin)]
        return answers

    def _each_example(self, x: Array, y: Mapping[str, Array], draws: np.random.Generator) -> Iterator[Pairs]:
        """Yield the gradients of each example, which are valid until the next are asked for."""
        labels = {name: values for name, values in y.items() if name != CLIP_NORMS}
        return (pairs for *_, pairs in self._each(Batch.of(x, labels).parts(1), lambda _: 1.0, draws))

    def _each(
        self, parts: Iterable[Part], rate_of: Callable[[int], float], draws: np.random.Generator
    ) -> Iterator[tuple[int, float, Pairs]]:
        """Compute the gradients of several parts of a batch, in as many threads as are worthwhile.

        Yield each part's number of examples, its loss, and its gradients, which are valid until the next is asked for.
        The weights must not change meanwhile. Parts are taken, and their random numbers drawn, one after the other, so
        that the result does not depend on the threads.

        `rate_of` returns the learning rate for a number of examples.
        """
        waiting = iter(parts)
        with_weights = 1  # how many interpreters have the current weights
        while True:
            # Each pass gives one part to each interpreter that is to run, and then runs them together.
            counts = []
            for number, (x, y) in enumerate(islice(waiting, self._interpreters.at_once(signatures.GRADIENTS))):
                if number == with_weights:
                    self._share_weights(number)
                    with_weights += 1
                self._signatures[number].fill(x, y, rate_of(len(x)), draws)
                counts.append(len(x))
            if not (used := self._signatures[: len(counts)]):
                return
            losses = self._interpreters.run(signatures.GRADIENTS, [one.run for one in used])
            yield from zip(counts, losses, (one.pairs for one in used), strict=True)

    def _share_weights(self, number: int) -> None:
        """Copy the weights into the interpreter with this number, and prepare it first if this is its first use."""
        if number == len(self._signatures):
            self._signatures.append(_Gradients(self._interpreters[number], self._spec))
        for (target, _), (source, _) in zip(self._signatures[number].pairs, self._pairs, strict=True):
            target()[...] = source()
