"""Run a program's steps in LiteRT."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import TaskSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.runtime import signatures
from edgetrain.runtime.frozen_model import known_causes
from edgetrain.runtime.private_steps import Float64, NoisyGradients
from edgetrain.runtime.steps import Batch, Rule

Float32 = npt.NDArray[np.float32]
Array = npt.NDArray[Any]


class LiteRTEngine:
    """See `edgetrain.runtime.engines.Engine`."""

    name: Final = "litert"

    def __init__(self, interpreter: Any, spec: TaskSpec, infer_batch: int, answer: tuple[int, ...]) -> None:
        """Use an interpreter whose signatures match `spec`.

        Raises:
            ProgramInvalid: LiteRT cannot run the program.
        """
        self._interpreter, self._spec = interpreter, spec
        self._infer_batch, self._answer, self._rule = infer_batch, answer, Rule()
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
        self._pairs = [
            (self._view[signatures.weight(i)], self._view[signatures.gradient(i)]) for i in range(len(spec.weights))
        ]

    def weight(self, place: int) -> Float32:
        """See `Engine`."""
        return self._pairs[place][0]()

    def gradient(self, place: int) -> Float32:
        """See `Engine`."""
        return self._pairs[place][1]()

    def gradients(self, x: Array, y: Mapping[str, Array], learning_rate: float, draws: np.random.Generator) -> float:
        """See `Engine`. A batch smaller than the program's is masked."""
        self._fill(signatures.X, x)
        for name, values in y.items():
            self._fill(name, values)
        self._fill(signatures.MASK, np.ones(len(x), np.float32))
        if self._spec.noise:
            draws.random(dtype=np.float32, out=self._view[signatures.NOISE]())
        self._interpreter.set_tensor(self._learning_rate, np.float32(learning_rate))
        with known_causes():
            self._interpreter.invoke()
        return float(self._view[signatures.LOSS]())

    def loss(self, x: Array, y: Mapping[str, Array], draws: np.random.Generator) -> float:
        """See `Engine`. A program has no signature for the loss alone."""
        return self.gradients(x, y, 0.0, draws)

    @contextmanager
    def following(self, rule: Rule) -> Iterator[None]:
        """See `Engine`."""
        self._rule = rule
        try:
            yield
        finally:
            self._rule = Rule()

    def step(self, batch: Batch, learning_rate: float, draws: np.random.Generator) -> float:
        """See `Engine`."""
        rule, spec = self._rule, self._spec
        if batch.size <= spec.program_batch and rule.is_plain:
            loss = self.gradients(*batch.part(slice(None)), learning_rate, draws)
            for weight, gradient in self._pairs:
                w = weight()
                np.subtract(w, gradient(), out=w)
                del w
            return loss
        loss, sums = 0.0, [np.zeros(tensor.shape, np.float32) for tensor in spec.weights]
        for x, y in batch.parts(spec.program_batch):
            share = len(x) / batch.size
            loss += share * self.gradients(x, y, rule.scale(learning_rate) * share, draws)
            for i, (total, tensor) in enumerate(zip(sums, spec.weights, strict=True)):
                np.add(
                    total,
                    np.float32(share) * self.gradient(i) if tensor.name in spec.statistics else self.gradient(i),
                    out=total,
                )
        rule.apply(self.weight, sums, learning_rate)
        return loss

    def private_step(
        self, batch: Batch, noisy: NoisyGradients, learning_rate: float, draws: np.random.Generator
    ) -> None:
        """See `Engine`. Each example gets a call of its own."""

        def compute(place: int, into: Sequence[Float64]) -> None:
            self.gradients(*batch.part(slice(place, place + 1)), 1.0, draws)
            for i, view in enumerate(into):
                view[...] = self.gradient(i)

        self._rule.apply(self.weight, noisy.of(batch.size, compute, self._rule.scale(learning_rate)), learning_rate)

    def infer(self, weights: Sequence[Float32], x: Array) -> Float32:
        """See `Engine`."""
        arrays = {signatures.weight(i): array for i, array in enumerate(weights)}
        runner = self._interpreter.get_signature_runner(signatures.INFER)
        answers = np.empty((len(x), *self._answer), np.float32)
        batch = np.zeros((self._infer_batch, *self._spec.seen.shape), np.float32)
        for begin in range(0, len(x), len(batch)):
            part = x[begin : begin + len(batch)]
            batch[: len(part)] = part
            with known_causes():
                logits = runner(**{signatures.X: batch}, **arrays)[signatures.LOGITS]
            answers[begin : begin + len(part)] = logits[: len(part)]
        return answers

    def _fill(self, name: str, rows: Array) -> None:
        """Write the rows of an argument, followed by zeros: a NaN left from an earlier batch would pass the mask."""
        view = self._view[name]()
        view[: len(rows)] = rows
        view[len(rows) :] = 0
