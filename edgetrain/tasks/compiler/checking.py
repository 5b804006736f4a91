"""Check that a program predicts and trains as the user's Keras model does (ADR 29).

Every build ends with `check_program`, which gives the same random examples to the program and to Keras (`Reference`),
and compares the outputs, the loss and the change of each weight. The two never agree exactly in float32, so the
constants below say what counts as rounding. If they differ by more, the error names the likely cause in the user's
model.

`building.py` calls it. `reference.model` is the user's model. `reference.adapted` is the form of it from which the
program was built: it returns logits, and so lacks the model's *ending*, a final softmax or sigmoid.
`reference.compiled` is the loss from the user's `model.compile`, if the task learns with that. A *step* is one step of
SGD with the learning rate 1, so the *decrease* of a weight equals its gradient. *Factors* are the weights of the labels
in the loss. A *plan* describes the model for the engine in C. `ProgramInvalid` blames the conversion, and `TaskInvalid`
the user's model.

Importing this module imports TensorFlow.
"""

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
from edgetrain.tasks.compiler.reference import METHODS, KerasStep, Reference
from edgetrain.tasks.compiler.variables import program_weights

Arrays = Mapping[str, Array]
#: A tensor may differ from Keras's by TOLERANCE times its norm, plus FLOOR for tensors that are nearly 0. A gradient
#: may also differ by FLOOR times the norm of the whole step. That is for one whose terms cancel, such as that of a bias
#: before a batch normalisation, which consists only of rounding errors.
TOLERANCE: Final = 0.005
FLOOR: Final = 1e-5
#: A gradient is measured as the difference of two float32 weights, whose rounding is this fraction of their norm.
LOST: Final = 2.0**-22
#: Some models amplify rounding errors: in a deep network with ReLUs and BatchNormalization, to several percent. So
#: after a failed comparison, Keras repeats its step with inputs and weights changed by NUDGE, and the program may
#: differ by TIMES the effect of that. There are up to TRIALS such repeats, each with half of the previous change.
#: NUDGE is the rounding error of convolutions that are computed by Winograd's method.
TIMES: Final = 3.0
NUDGE: Final = 2.0**-16
TRIALS: Final = 6
#: Keras's cross-entropies clip very small probabilities, and then give no gradient. So the check avoids labels to which
#: the model gives a probability below this.
UNLIKELY: Final = 1e-4
SEED: Final = 11
#: Examples in the batch that is shorter than the program's.
FEW: Final = 7
#: A model with at least this many weight tensors is *large*: Keras's steps then take most of a check's time, so they
#: first get only MIN_EXAMPLES to FEW examples.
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
    """Compare a program, in each engine, with Keras's `predict` and `train_on_batch` on random examples.

    Steps are compared on a full batch and on a short one, which the program has to pad and mask. For a large model, the
    full batch first consists of repeats of the short one, so that Keras computes only the short one.

    Args:
        program: The bytes of `program.tflite`.
        spec: Its `task.json`. If this has a plan, the engine in C is checked as well as LiteRT.
        reference: The user's model.

    Raises:
        TaskInvalid: the model does something that programs do not; the message names it.
        ProgramInvalid: the results differ for another reason, such as a conversion that lost weights.
    """
    # The code that runs a program turns `class_weight` into factors. The check passes random factors of its own.
    # That code also applies `non_negative`, which is no part of the Keras model.
    spec = spec.model_copy(update={"class_weight": None, "non_negative": False})
    # `dict.fromkeys` drops the second name if it is LiteRT too, as it is without a plan.
    engines = [TrainingProgram(program, spec, name) for name in dict.fromkeys(("litert", engine_of(spec)))]
    rng = np.random.default_rng(SEED)
    weights = program_weights(reference.adapted)
    x = random_examples(rng, reference.adapted, spec, spec.program_batch)
    labels = random_labels(rng, spec, engines[0].classes)
    factors = rng.uniform(0.2, 2, (len(x), *spec.steps)).astype(np.float32) if spec.weighted else None
    examples = _Examples(x, labels, factors)
    count = _enough_examples(spec, reference)
    if count and _agrees_on_repeats(engines, reference, weights, examples, count):
        return
    with _blaming(reference, *_find_suspect(reference, "predict_step")):
        _check_answers(engines, reference, weights, examples, np.arange(len(x)))
    # The full batch comes first, then one that is shorter by at least one example, if the batch has more than one.
    for count in sorted({len(x), min(FEW, max(1, len(x) - 1))}, reverse=True):
        with _blaming(reference, *_find_suspect(reference, *METHODS, is_short=count < len(x))):
            _check_steps(engines, reference, weights, examples.first(count), [np.arange(count)])


def compare(what: str, actual: Arrays, wanted: Arrays, extra_tolerance: Mapping[str, float] | None = None) -> None:
    """Raise `ProgramInvalid` if a tensor differs from Keras's by more than rounding explains.

    Args:
        what: What is compared; the message begins with it.
        actual: The program's tensors, by name.
        wanted: Keras's tensors, by name.
        extra_tolerance: A distance that is allowed in addition to `TOLERANCE`, by the tensor's name.
    """
    for name, expected in wanted.items():
        distance = _norm(actual[name] - expected)
        size = _norm(expected)
        # Unlike `>`, this form also refuses NaN.
        if not distance <= TOLERANCE * size + FLOOR + (extra_tolerance or {}).get(name, 0):
            raise ProgramInvalid(
                f"{what}: {name} differs from Keras's result by {distance:.3g}, at a magnitude of {size:.3g}"
            )


def _enough_examples(spec: TaskSpec, reference: Reference) -> int | None:
    """Return the size of a short batch whose repeats exactly fill a large model's batch.

    Return None if Keras has to compute the full batch. It has to if it would run a user's code that the program has not
    traced, because this code may treat a larger batch differently.
    """
    has_own_loss = reference.compiled is not None and not isinstance(reference.compiled.loss, str)
    if len(spec.weights) < MANY or has_own_loss or reference.overridden(*METHODS):
        return None
    counts = range(MIN_EXAMPLES, min(FEW + 1, spec.program_batch))
    return next((count for count in reversed(counts) if spec.program_batch % count == 0), None)


def _agrees_on_repeats(
    engines: list[TrainingProgram], reference: Reference, weights: Arrays, examples: _Examples, count: int
) -> bool:
    """Return whether the program gives Keras's results on `count` examples, and on a full batch of their repeats.

    Repeats change no mean, and so neither a batch's statistics nor its gradient. But a correct model that sums over its
    batch can differ here, so after a difference the caller compares a full batch.
    """
    few = examples.first(count)
    # This has a row number of `few` for each place of the full batch, each number equally often, in random order.
    repeats = np.random.default_rng(SEED).permutation(len(examples.x)) % count
    try:
        with _blaming(reference, None, False):
            _check_answers(engines, reference, weights, few, repeats)
            _check_steps(engines, reference, weights, few, [repeats, np.arange(count)])
    except ProgramInvalid, TaskInvalid:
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
        # The program returns logits, so the model's ending is applied before the comparison.
        answers = np.asarray(keras.activations.get(reference.loss.ending)(logits))
        compare("infer of the program", {"the output": answers}, {"the output": wanted})
    # The task's own metrics are computed by Keras and by the program from the same logits, those of the last engine.
    truth = tf.constant(labels, tf.float32)
    keras_metrics = {
        name: np.mean(reference.adapted.own_metrics[name](truth, tf.constant(logits))) for name in spec.own_metrics
    }
    compare(
        "metrics of the program",
        {name: np.asarray(value) for name, value in engines[0].measure(labels, logits).items()},
        keras_metrics,
    )


def _check_steps(
    engines: list[TrainingProgram], reference: Reference, weights: Arrays, examples: _Examples, batches: Sequence[Array]
) -> None:
    """Compare Keras's step on all the examples with each engine's step on each of the `batches`.

    A batch is an array of row numbers of the examples.
    """
    spec = engines[0].spec
    nudge = np.random.default_rng(SEED)
    x = examples.x
    factors = examples.factors
    labels, wanted = _likely_step(reference, spec, x, examples.labels, factors)
    y = {spec.y[0].name: labels} | ({} if factors is None else {SAMPLE_WEIGHT: factors})
    allowed = rounding_of(weights, wanted.decreases)
    for rows, engine in product(batches, engines):
        # The program multiplies its gradients by `gradient_scale`, so this learning rate equals Keras's 1.
        planned = [(rows, 1 / spec.gradient_scale)]
        # `planned` is one step, as its rows and its learning rate. `draws` supplies the numbers for random layers.
        outcome = engine.train_on(weights, x, y, ClientSettings(), planned, draws=cast("Any", _Constant()))
        decreases = {name: weights[name] - outcome.weights[name] for name in weights}
        _compare_steps(decreases, wanted, allowed, lambda size: reference.step(x, labels, factors, nudge, size))
        if wanted.loss is not None:
            compare("loss of the program", {"loss": np.asarray(outcome.loss)}, {"loss": np.asarray(wanted.loss)})


def rounding_of(weights: Arrays, decreases: Arrays) -> dict[str, float]:
    """Return by how much rounding alone may change each tensor of a step in which these weights fall by `decreases`."""
    # This is the norm of the whole step, over all tensors.
    whole = _norm(np.array([*map(_norm, decreases.values())]))
    return {name: LOST * _norm(weight) + FLOOR * whole for name, weight in weights.items()}


def _compare_steps(
    decreases: Arrays, wanted: KerasStep, allowed: dict[str, float], nudged: Callable[[float], KerasStep]
) -> None:
    """Compare a program's step with Keras's, allowing for as much rounding as Keras's own step shows.

    After each failed comparison, `nudged` repeats Keras's step with slightly changed inputs and weights, and `allowed`
    is widened in place by the effect of that.
    """
    for trial in range(TRIALS + 1):
        try:
            return compare("gradients of the program", decreases, wanted.decreases, allowed)
        except ProgramInvalid:
            if trial == TRIALS:
                raise
        for name, other in nudged(NUDGE / 2**trial).decreases.items():
            allowed[name] = max(allowed[name], TIMES * _norm(other - wanted.decreases[name]))
    return None


def _likely_step(
    reference: Reference, spec: TaskSpec, x: Array, labels: Array, factors: Array | None
) -> tuple[Array, KerasStep]:
    """Return labels for which Keras's loss has a gradient, and Keras's step for them.

    The random labels are adjusted in two cases. Numbers that the user's loss may take for the probabilities of an
    output's classes are scaled to the sum 1. And labels that the model considers impossible are replaced.
    """
    if spec.kind == "regression" and spec.heads:  # their classes are one-hot already
        return labels, reference.step(x, labels, factors)
    if spec.kind == "regression" and reference.compiled is not None and not spec.steps:
        parts = [np.asarray(part).reshape(len(x), -1) for part in reference.compiled.outputs.split(labels)]
        labels = np.hstack([part / part.sum(1, keepdims=True) if part.shape[1] > 1 else part for part in parts])
        return labels, reference.step(x, labels, factors)
    step = reference.step(x, labels, factors)
    # Without a final softmax or sigmoid, there are no probabilities that Keras could clip.
    if reference.loss.ending is None:
        return labels, step
    likely = _replace_unlikely_labels(
        spec, labels, reference.predict(x, training=True) if step.answers is None else step.answers
    )
    return likely, step if np.array_equal(likely, labels) else reference.step(x, likely, factors)


def _replace_unlikely_labels(spec: TaskSpec, labels: Array, probabilities: Array) -> Array:
    """Replace the labels that the model considers impossible by its own predictions (see `UNLIKELY`)."""
    # Each label has one probability, that of being 1. An impossible label is flipped.
    if probabilities.size == labels.size:
        probabilities = probabilities.reshape(labels.shape)
        return np.where(np.abs(labels - probabilities) > 1 - UNLIKELY, 1 - labels, labels)
    # Otherwise the probabilities are [batch, ..., classes]. This picks that of each label's class.
    label_probabilities = np.take_along_axis(probabilities, labels[..., None], -1)[..., 0]
    return (
        np.where(label_probabilities < UNLIKELY, probabilities.argmax(-1), labels)
        if spec.kind == "classification"
        else labels
    )


def _find_suspect(reference: Reference, *methods: str, is_short: bool = False) -> tuple[str | None, bool]:
    """Return what in the user's model most likely explains a difference from its program.

    Args:
        reference: The user's model.
        *methods: The methods of a Keras model that the comparison relies on.
        is_short: Whether the compared batch is shorter than the program's.

    Returns:
        A sentence for the user, or None if nothing is suspect; and whether the suspect may also make Keras raise an
            error.
    """
    model = reference.model
    # The suspects are tried in order: methods that the user has overridden, layers that add a loss, the compiled loss,
    # and an incomplete copy of the model.
    if overridden := reference.overridden(*methods):
        return (
            f"class {type(model).__name__} has its own {' and '.join(overridden)}, which clients cannot run, and its "
            "results differ from those of Keras's: expected a loss function, class_weight or sample_weight instead"
        ), True
    layers = own_layers(reference.adapted) if is_short else []
    if is_short and (sums := summing(reference.adapted, layers)):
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
    """Turn a failed comparison, or an error of Keras, into a `TaskInvalid` that names the result of `_find_suspect`.

    Without a suspect, `ProgramInvalid` passes unchanged. An error of Keras is blamed on the suspect only with
    `may_raise`.
    """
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
    """Takes the place of a client's random generator, so that random layers get the same constant as in Keras."""

    def random(self, *, dtype: object, out: Array) -> None:  # noqa: ARG002 (NumPy's signature)
        out[...] = CONSTANT


def _norm(values: Array) -> float:
    """Return the Euclidean norm of all numbers, computed in float64."""
    flat = np.ravel(values)
    return float(np.sqrt(np.einsum("i,i", flat, flat, dtype=np.float64)))  # BLAS would leave its threads spinning
