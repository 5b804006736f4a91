"""Check that a program predicts and trains as the user's Keras model does. Importing this module imports TensorFlow."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import product
from typing import Any, Final, cast

import keras
import numpy as np
import tensorflow as tf

from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, ClientSettings, TaskSpec
from edgetrain.errors import EdgetrainError, ProgramInvalid, TaskInvalid
from edgetrain.models.runtime.engines import engine_of
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.calls import reason_of
from edgetrain.tasks.compiler.differentiating.added_losses import summing
from edgetrain.tasks.compiler.differentiating.noise import CONSTANT
from edgetrain.tasks.compiler.differentiating.settings import own_layers
from edgetrain.tasks.compiler.examples import random_examples, random_labels
from edgetrain.tasks.compiler.lowering import title_of
from edgetrain.tasks.compiler.reference import METHODS, Reference, Step
from edgetrain.tasks.compiler.variables import program_weights

Arrays = Mapping[str, Array]
#: Allowed difference between a tensor and Keras's, relative to its norm, and for tensors that are nearly 0.
#: In a step, FLOOR also grows with the whole step: a gradient whose terms cancel,
#: such as that of a bias before a batch normalisation, is only rounding.
TOLERANCE: Final = 0.005
FLOOR: Final = 1e-5
#: A step is measured as a difference of weights, which loses this fraction of their norm.
LOST: Final = 2.0**-22
#: A larger difference is allowed if Keras's own result changes by a fraction 1 / TIMES of it when inputs
#: and weights change in their last digits (by NUDGE, the rounding of Winograd's filtering, halved in each of TRIALS).
#: In a deep network with ReLUs and BatchNormalization, that is some percent.
TIMES: Final = 3.0
NUDGE: Final = 2.0**-16
TRIALS: Final = 6
#: Keras's cross-entropies clip less likely labels, and have no gradient for them.
UNLIKELY: Final = 1e-4
SEED: Final = 11
#: Examples in the batch that is shorter than the program's.
FEW: Final = 7
#: With this many tensors, Keras's steps are most of a check's time. They then get only MIN_EXAMPLES to FEW examples.
MANY: Final = 50
MIN_EXAMPLES: Final = 4


@dataclass(frozen=True)
class _Examples:
    """Inputs, labels, and the weight of each label if the program takes one."""

    x: Array
    labels: Array
    factors: Array | None

    def first(self, count: int) -> "_Examples":
        return _Examples(self.x[:count], self.labels[:count], None if self.factors is None else self.factors[:count])


def check_program(program: bytes, spec: TaskSpec, reference: Reference) -> None:
    """Compare a program, in each engine, with `predict` and with `train_on_batch` on a full and on a short batch of
    random examples.

    For a large model, the full batch first consists of repeats of the short one, so that Keras computes only that.

    Raises:
        TaskInvalid: the model does something that programs do not; the message names it.
        ProgramInvalid: the results differ for another reason, such as a conversion that lost weights.
    """
    spec = spec.model_copy(update={"class_weight": None})  # hosts turn it into weights of examples
    engines = [TrainingProgram(program, spec, name) for name in dict.fromkeys(("litert", engine_of(spec)))]
    rng = np.random.default_rng(SEED)
    weights = program_weights(reference.ready)
    x = random_examples(rng, reference.ready, spec, spec.program_batch)
    labels = random_labels(rng, spec, engines[0].classes)
    factors = rng.uniform(0.2, 2, (len(x), *spec.steps)).astype(np.float32) if spec.weighted else None
    examples = _Examples(x, labels, factors)
    if (count := _enough_examples(spec, reference)) and _agrees_on_repeats(
        engines, reference, weights, examples, count
    ):
        return
    with _blaming(reference, *_suspects(reference, "predict_step")):
        _check_answers(engines, reference, weights, examples, np.arange(len(x)))
    for count in sorted({len(x), min(FEW, max(1, len(x) - 1))}, reverse=True):
        with _blaming(reference, *_suspects(reference, *METHODS, is_short=count < len(x))):
            _check_steps(engines, reference, weights, examples.first(count), [np.arange(count)])


def compare(what: str, actual: Arrays, wanted: Arrays, more: Mapping[str, float] | None = None) -> None:
    """Raise `ProgramInvalid` if a value differs from Keras's by more than TOLERANCE,
    and the `more` that is allowed for it.
    """
    for name, expected in wanted.items():
        apart = _norm(actual[name] - expected)
        size = _norm(expected)
        if not apart <= TOLERANCE * size + FLOOR + (more or {}).get(name, 0):
            raise ProgramInvalid(
                f"{what}: {name} differs from Keras's result by {apart:.3g}, at a magnitude of {size:.3g}"
            )


def _enough_examples(spec: TaskSpec, reference: Reference) -> int | None:
    """Return how many examples fill a large model's batch if they are repeated,
    or None if Keras has to compute the full batch.

    That is so if Keras would run a user's code that the program has not traced,
    because this may treat a larger batch differently.
    """
    has_own_loss = reference.compiled is not None and not isinstance(reference.compiled.loss, str)
    if len(spec.weights) < MANY or has_own_loss or reference.overridden(*METHODS):
        return None
    counts = range(MIN_EXAMPLES, min(FEW + 1, spec.program_batch))
    return next((count for count in reversed(counts) if spec.program_batch % count == 0), None)


def _agrees_on_repeats(
    engines: list[TrainingProgram], reference: Reference, weights: Arrays, examples: _Examples, count: int
) -> bool:
    """Return whether Keras's results for `count` examples are the program's,
    also for a full batch of their repeats in random order.

    Repeats change no mean, and so neither a batch's statistics nor its gradient. But a correct model that sums over its
    batch can differ here, so after a difference the caller compares a full batch.
    """
    few = examples.first(count)
    repeats = np.random.default_rng(SEED).permutation(len(examples.x)) % count
    try:
        with _blaming(reference, None, False):
            _check_answers(engines, reference, weights, few, repeats)
            _check_steps(engines, reference, weights, few, [repeats, np.arange(count)])
    except (ProgramInvalid, TaskInvalid):
        return False
    return True


def _check_answers(
    engines: list[TrainingProgram], reference: Reference, weights: Arrays, examples: _Examples, rows: Array
) -> None:
    """Compare the answers and metrics for these `rows` of the examples."""
    spec = engines[0].spec
    wanted = reference.predict(examples.x)[rows]
    labels = examples.labels[rows]
    for engine in engines:
        logits = engine.infer(weights, examples.x[rows])
        answers = np.asarray(keras.activations.get(reference.loss.ending)(logits))
        compare("infer of the program", {"the output": answers}, {"the output": wanted})
    truth = tf.constant(labels, tf.float32)
    own = {name: np.mean(reference.ready.own_metrics[name](truth, tf.constant(logits))) for name in spec.own_metrics}
    compare(
        "metrics of the program",
        {name: np.asarray(value) for name, value in engines[0].measure(labels, logits).items()},
        own,
    )


def _check_steps(
    engines: list[TrainingProgram], reference: Reference, weights: Arrays, examples: _Examples, batches: Sequence[Array]
) -> None:
    """Compare Keras's step on the examples with each engine's on each of the `batches`,
    which are rows of the examples.
    """
    spec = engines[0].spec
    nudge = np.random.default_rng(SEED)
    x = examples.x
    factors = examples.factors
    labels, wanted = _likely_step(reference, spec, x, examples.labels, factors)
    y = {spec.y[0].name: labels} | ({} if factors is None else {SAMPLE_WEIGHT: factors})
    allowed = rounding_of(weights, wanted.falls)
    for rows, engine in product(batches, engines):
        planned = [(rows, 1 / spec.gradient_scale)]
        outcome = engine.train_on(weights, x, y, ClientSettings(), planned, draws=cast("Any", _Constant()))
        falls = {name: weights[name] - outcome.weights[name] for name in weights}
        _compare_steps(falls, wanted, allowed, lambda size: reference.step(x, labels, factors, nudge, size))
        if wanted.loss is not None:
            compare("loss of the program", {"loss": np.asarray(outcome.loss)}, {"loss": np.asarray(wanted.loss)})


def rounding_of(weights: Arrays, falls: Arrays) -> dict[str, float]:
    """Return by how much rounding alone may change each tensor of a step in which these weights fall by `falls`."""
    whole = _norm(np.array([*map(_norm, falls.values())]))
    return {name: LOST * _norm(weight) + FLOOR * whole for name, weight in weights.items()}


def _compare_steps(falls: Arrays, wanted: Step, allowed: dict[str, float], nudged: Callable[[float], Step]) -> None:
    """Compare a program's step with Keras's.

    While they differ, measure Keras's own rounding, and widen `allowed` by it.
    """
    for trial in range(TRIALS + 1):
        try:
            return compare("gradients of the program", falls, wanted.falls, allowed)
        except ProgramInvalid:
            if trial == TRIALS:
                raise
        for name, other in nudged(NUDGE / 2**trial).falls.items():
            allowed[name] = max(allowed[name], TIMES * _norm(other - wanted.falls[name]))
    return None


def _likely_step(
    reference: Reference, spec: TaskSpec, x: Array, labels: Array, factors: Array | None
) -> tuple[Array, Step]:
    """Return labels that the model can learn from, and Keras's step for them.

    Numbers that may be the probabilities of an output's classes are scaled to the sum 1.
    """
    if spec.kind == "regression" and spec.heads:  # their classes are one-hot already
        return labels, reference.step(x, labels, factors)
    if spec.kind == "regression" and reference.compiled is not None and not spec.steps:
        parts = [np.asarray(part).reshape(len(x), -1) for part in reference.compiled.outputs.split(labels)]
        labels = np.hstack([part / part.sum(1, keepdims=True) if part.shape[1] > 1 else part for part in parts])
        return labels, reference.step(x, labels, factors)
    step = reference.step(x, labels, factors)
    if reference.loss.ending is None:
        return labels, step
    likely = _likely(spec, labels, reference.predict(x, training=True) if step.answers is None else step.answers)
    return likely, step if np.array_equal(likely, labels) else reference.step(x, likely, factors)


def _likely(spec: TaskSpec, labels: Array, chances: Array) -> Array:
    """Replace the labels that a model with probabilities as output takes for impossible by its predictions."""
    if chances.size == labels.size:
        chances = chances.reshape(labels.shape)
        return np.where(np.abs(labels - chances) > 1 - UNLIKELY, 1 - labels, labels)
    own = np.take_along_axis(chances, labels[..., None], -1)[..., 0]
    return np.where(own < UNLIKELY, chances.argmax(-1), labels) if spec.kind == "classification" else labels


def _suspects(reference: Reference, *methods: str, is_short: bool = False) -> tuple[str | None, bool]:
    """Return a sentence about what may make the model differ from its program,
    and whether that may also raise errors in Keras.
    """
    model = reference.model
    if overridden := reference.overridden(*methods):
        return (
            f"class {type(model).__name__} has its own {' and '.join(overridden)}, which clients cannot run, and its "
            "results differ from those of Keras's: expected a loss function, class_weight or sample_weight instead"
        ), True
    if is_short and (sums := summing(reference.ready, layers := own_layers(reference.ready))):
        named = ", ".join(title_of(layer) for layer in layers if id(layer) in sums)
        return (
            (
                f"{named} calls add_loss with a value that a short batch cannot reproduce: "
                "expected a mean or a sum over the examples"
            ),
            False,
        )
    if "train_step" in methods and reference.compiled is not None:
        return (
            "the loss that the model is compiled with is not a mean of a loss for each example, "
            "computed from logits or from a final softmax or sigmoid: expected such a loss, or the task's own `loss`"
        ), True
    if "train_step" not in methods and reference.is_copied:
        return (
            (
                "a copy of the model gives other results, because its config is incomplete: "
                "expected a function that builds the model"
            ),
            False,
        )
    return None, False


@contextmanager
def _blaming(reference: Reference, suspect: str | None, may_raise: bool) -> Iterator[None]:
    """Name the suspect in an error about different results."""
    try:
        yield
    except ProgramInvalid as error:
        if suspect is None:
            raise
        raise TaskInvalid(f"{suspect} ({error})") from error
    except EdgetrainError:
        raise
    except Exception as error:
        cause = reason_of(error).splitlines()[0]
        raise TaskInvalid(
            f"{suspect} ({cause})" if may_raise else f"Keras cannot run model {reference.model.name!r}: {cause}"
        ) from error


class _Constant:
    """Takes the place of a client's random numbers."""

    def random(self, *, dtype: object, out: Array) -> None:  # noqa: ARG002 (NumPy's signature)
        out[...] = CONSTANT


def _norm(values: Array) -> float:
    flat = np.ravel(values)
    return float(np.sqrt(np.einsum("i,i", flat, flat, dtype=np.float64)))  # BLAS would leave its threads spinning
