"""Convert a Keras model into the bytes of a training program. Importing this module imports TensorFlow."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

import keras
import numpy as np
import numpy.typing as npt
import tensorflow as tf
from tensorflow.lite.python.convert_phase import ConverterError

from edgetrain.contracts import ClientSettings, TaskSpec, TensorSpec
from edgetrain.detection.centres import BOX_NUMBERS
from edgetrain.errors import ProgramInvalid
from edgetrain.runtime import signatures
from edgetrain.runtime.engines import engine_of
from edgetrain.runtime.metrics import is_single_logit
from edgetrain.runtime.program import TrainingProgram
from edgetrain.tasks.compiler.converting import Signature, program_of, stored_program_of, traced
from edgetrain.tasks.compiler.differentiating.learning import mean_of
from edgetrain.tasks.compiler.differentiating.network import Differentiated
from edgetrain.tasks.compiler.differentiating.refusals import lacking, unusable
from edgetrain.tasks.compiler.differentiating.settings import layers_within
from edgetrain.tasks.compiler.frozen_prefix import Halves
from edgetrain.tasks.compiler.half_precision import halved
from edgetrain.tasks.compiler.losses import keras_loss_of
from edgetrain.tasks.compiler.lowering import NoFastForm, layers_without_fast_form, lower
from edgetrain.tasks.compiler.lowering.network import Network
from edgetrain.tasks.compiler.lowering.planning import plan_of
from edgetrain.tasks.compiler.variables import (
    constrained_of,
    is_in_layers_order,
    program_variables,
    program_weights,
    statistics_of,
)

Tensor = Any
#: Allowed difference between a new program and Keras, relative to Keras's values: well above rounding errors (and a tie in a max-pool that
#: rounding decides differently), well below the effect of a conversion that lost something.
TOLERANCE: Final = 0.02
CHECK_SEED: Final = 11
#: How many layers an error message names.
MOST_NAMED: Final = 10


def seeded(build: Callable[[], Any], seed: int) -> Any:
    """Build a Keras model whose initial weights depend only on `seed`, and whose layer names do not depend on earlier models."""
    keras.utils.clear_session(free_memory=False)
    keras.utils.set_random_seed(seed)
    return build()


def check_answer(model: Any, spec: TaskSpec) -> None:
    """Check that the model's output has a logit for each label, or a single one for two classes.

    Raises:
        LayerNotSupported: it has not; the message names its last layer.
    """
    wanted = len(spec.labels) + (BOX_NUMBERS if spec.kind == "detection" else 0)
    size = model.output_shape[-1]
    if not spec.labels or is_single_logit(spec.kind, wanted, size):
        return
    if size != wanted:
        box = f", and {BOX_NUMBERS} for its box" if spec.kind == "detection" else ""
        labels = ", ".join(spec.labels[:10])
        raise unusable(
            model.layers[-1],
            f"the model's output has size {size}: expected {wanted}, one for each label of the task ({labels}){box}",
        )
    shape = spec.y[0].shape if spec.kind in ("multilabel", "regression") else (*spec.y[0].shape, wanted)
    if spec.kind != "detection" and model.output_shape[1:] != shape:
        raise unusable(
            model.layers[-1],
            f"the model's output has the shape {list(model.output_shape[1:])}: expected {list(shape)}",
        )


def export_program(
    model: Any,
    spec: TaskSpec,
    only: Sequence[str] = (),
    *,
    front: Any = None,
    network: Differentiated | None = None,
) -> bytes:
    """Return the model's training program, with all signatures or with `only` some (to examine one of them).

    Equal models give equal bytes. If a model was cut in two (`edgetrain.tasks.compiler.frozen_prefix`), `model` is the head. To use the
    result of `differentiated` again, pass it as `network`: its step is then traced once.

    Raises:
        LayerNotSupported: the model has a layer that no program can train; the message names it.
    """
    every = [signatures.GRADIENTS, signatures.TRAIN, signatures.INFER]
    own = [signatures.MEASURE] if spec.own_metrics else []
    wanted = only or [*every, *own, *([signatures.PROJECT] if spec.constrained else [])]
    network = network or differentiated(model, spec)
    is_fast = network is None
    traced_signatures = signatures_of(model, spec, wanted, apart=is_fast, network=network)
    if front is not None and not only:
        traced_signatures[signatures.INFER_FEATURES] = _features(front, spec)
    try:
        program = (stored_program_of if is_fast else program_of)(traced_signatures)
    except ConverterError as error:
        raise lacking(model, str(error)) from error
    return halved(program) if spec.constants else program


def export_front(front: Any, spec: TaskSpec) -> bytes:
    """Return a file with only the signature `infer_features`, for the frozen layers of a model that was cut in two.

    Raises:
        LayerNotSupported: LiteRT lacks an operator for one of them.
    """
    try:
        return program_of({signatures.INFER_FEATURES: _features(front, spec)})
    except ConverterError as error:
        raise lacking(front, str(error)) from error


def slow_because(model: Any, spec: TaskSpec) -> str | None:
    """Return why TensorFlow must differentiate the model, or None if every layer has a fast form."""
    try:
        _lowered(model, spec)
    except NoFastForm as error:
        return str(error)
    return None


def differentiated(model: Any, spec: TaskSpec) -> Differentiated | None:
    """Return the model as TensorFlow differentiates it, or None if every layer has a fast form."""
    return None if slow_because(model, spec) is None else Differentiated(model, spec)


def ways_of_layers(model: Any, spec: TaskSpec) -> str:
    """Return a sentence that names the layers without a fast form, or an empty string if no single layer is the reason."""
    slow = [f"{layer.name} ({type(layer).__name__})" for layer in layers_without_fast_form(model, spec.program_batch)]
    if not slow:
        return ""
    more = f" and {len(slow) - MOST_NAMED} more" if len(slow) > MOST_NAMED else ""
    return f"Layers without an optimised implementation: {', '.join(slow[:MOST_NAMED])}{more}."


def _lowered(model: Any, spec: TaskSpec) -> Network:
    """Return the fast form of a model.

    Raises:
        NoFastForm: it has none.
    """
    network = lower(model, spec.program_batch, spec.loss)
    if not is_in_layers_order(model):
        raise NoFastForm("nested models have branches")
    return network


def with_layers_of(model: Any, spec: TaskSpec) -> TaskSpec:
    """Return `spec` with what hosts need for the model's layers: a plan for the engine in C, or statistics and random numbers."""
    spec = spec.model_copy(update={"constrained": constrained_of(model)})
    try:
        return spec.model_copy(update={"plan": plan_of(_lowered(model, spec))})
    except NoFastForm:
        pass
    noise = Differentiated(model, spec).noise
    return spec.model_copy(update={"statistics": statistics_of(model), "noise": noise})


def check_program(
    program: bytes,
    model: Any,
    spec: TaskSpec,
    halves: Halves | None = None,
    *,
    network: Differentiated | None = None,
) -> None:
    """Check that the program infers and trains as Keras does, on random examples, in each engine.

    `halves` are those of a model that was cut in two, and `network` is what `export_program` got. A conversion can lose weights silently;
    the program's results are then NaN or noise.

    Raises:
        ProgramInvalid: the results differ.
    """
    loaded = TrainingProgram(program, spec, "litert")
    network = network or differentiated(model if halves is None else halves.head, spec)
    _check_training(loaded, model, spec, halves, network)
    if engine_of(spec) == "native":
        _check_training(TrainingProgram(program, spec, "native"), model, spec, halves, network)


def _check_training(
    loaded: TrainingProgram, model: Any, spec: TaskSpec, halves: Halves | None, network: Differentiated | None
) -> None:
    rng = np.random.default_rng(CHECK_SEED)
    weights = program_weights(model)
    x = random_examples(rng, model, spec, spec.program_batch)
    labels = _random_labels(rng, spec, loaded.classes)
    wanted = np.asarray(model(x, training=False))
    compare("infer of the program", {"logits": loaded.infer(weights, x)}, {"logits": wanted})
    noise = np.random.default_rng(CHECK_SEED).random(spec.noise, np.float32)
    seen = x if halves is None else np.asarray(halves.front(x, training=False))
    loss, gradients = _keras_step(model if halves is None else halves.head, seen, labels, spec, noise, network)
    one_step = ClientSettings(epochs=1, batch_size=len(x), shuffle=False, learning_rate=1.0)
    (y,) = (tensor.name for tensor in spec.y)
    same = np.random.default_rng(CHECK_SEED)
    outcome = loaded.train(weights, x, {y: labels}, one_step, same, deadline=None)
    moved = {name: weights[name] - outcome.weights[name] for name in weights}
    expected = dict(zip(weights, gradients, strict=True))
    for name in spec.constrained:
        constraint = program_variables(model)[name].constraint
        expected[name] = weights[name] - np.asarray(constraint(tf.constant(weights[name] - expected[name])))
    compare("gradients of the program", moved, expected)
    compare("loss of the program", {"loss": np.asarray(outcome.loss)}, {"loss": np.asarray(loss)})
    own = {name: np.mean(model.own_metrics[name](tf.constant(labels, tf.float32), wanted)) for name in spec.own_metrics}
    compare(
        "metrics of the program",
        {name: np.asarray(value) for name, value in loaded.measure(labels, wanted).items()},
        own,
    )


def signatures_of(
    model: Any, spec: TaskSpec, wanted: Sequence[str], *, apart: bool = False, network: Differentiated | None = None
) -> dict[str, Signature]:
    """Trace a program's signatures. `gradients` and `train` share one traced step unless `apart` is true.

    `network` is the result of `differentiated`. Without it, every layer needs a fast form.
    """
    inputs = signatures.step_inputs(spec)
    first_weight = len(inputs) - len(spec.weights)

    def computed() -> Network | Differentiated:
        return network or _lowered(model, spec)

    def step(*arguments: Tensor) -> dict[str, Tensor]:
        x, y, mask, learning_rate, *noise = arguments[:first_weight]
        weights = arguments[first_weight:]
        loss, gradients = computed().loss_and_gradients(x, y, mask, learning_rate, weights, *noise)
        after = [weight - gradient for weight, gradient in zip(weights, gradients, strict=True)]
        return {
            signatures.LOSS: loss,
            **{signatures.gradient(i): value for i, value in enumerate(gradients)},
            **{signatures.weight(i): value for i, value in enumerate(after)},
        }

    def infer(x: Tensor, *weights: Tensor) -> dict[str, Tensor]:
        return {signatures.LOGITS: computed().forward(x, weights)}

    def end(results: Sequence[str], *arguments: Tensor) -> dict[str, Tensor]:
        values = step(*arguments)
        return {result: values[result] for result in results}

    traced_by_name = dict[str, Signature]()
    ends = {signatures.GRADIENTS: signatures.gradient, signatures.TRAIN: signatures.weight}
    whole = None if apart or not ends.keys() & set(wanted) else traced(step, inputs)
    for name in ends.keys() & set(wanted):
        results = [*(ends[name](i) for i in range(len(spec.weights))), signatures.LOSS]
        if whole is None:
            traced_by_name[name] = traced(partial(end, results), inputs)
        else:
            traced_by_name[name] = replace(whole, outputs={result: whole.outputs[result] for result in results})
    if signatures.INFER in wanted:
        traced_by_name[signatures.INFER] = traced(infer, signatures.infer_inputs(spec, spec.program_batch))
    if signatures.MEASURE in wanted:
        traced_by_name[signatures.MEASURE] = _measure(model, spec)
    if signatures.PROJECT in wanted:
        traced_by_name[signatures.PROJECT] = _project(model, spec)
    return {name: traced_by_name[name] for name in wanted}


def _features(front: Any, spec: TaskSpec) -> Signature:
    """Trace a model's frozen layers. Their weights are constants, for which LiteRT has its fastest operators."""
    trained, others = (
        [variable.numpy() for variable in part] for part in (front.trainable_variables, front.non_trainable_variables)
    )

    def features(x: Tensor) -> dict[str, Tensor]:
        answer, _ = front.stateless_call([*map(tf.constant, trained)], [*map(tf.constant, others)], x, training=False)
        return {signatures.FEATURES: answer}

    return traced(features, signatures.features_inputs(spec, spec.program_batch))


def _measure(model: Any, spec: TaskSpec) -> Signature:
    """Trace the task's own metrics."""
    batch, (y,) = spec.program_batch, spec.y
    arguments = [
        signatures.batched(y, y.name, batch),
        TensorSpec(name=signatures.LOGITS, shape=(batch, *model.output_shape[1:])),
        TensorSpec(name=signatures.MASK, shape=(batch,)),
    ]

    def measure(labels: Tensor, answers: Tensor, mask: Tensor) -> dict[str, Tensor]:
        means = (mean_of(model.own_metrics[name], labels, answers, mask) for name in spec.own_metrics)
        return {signatures.metric(i): mean for i, mean in enumerate(means)}

    return traced(measure, arguments)


def _project(model: Any, spec: TaskSpec) -> Signature:
    """Trace the constraints of weights."""
    constraints = [variable.constraint for variable in program_variables(model).values() if variable.constraint]
    arguments = signatures.constrained_tensors(spec)

    def project(*weights: Tensor) -> dict[str, Tensor]:
        bounded = (constraint(weight) for constraint, weight in zip(constraints, weights, strict=True))
        return {argument.name: weight for argument, weight in zip(arguments, bounded, strict=True)}

    return traced(project, arguments)


def _keras_step(
    model: Any,
    x: npt.NDArray[np.float32],
    labels: npt.NDArray[Any],
    spec: TaskSpec,
    noise: npt.NDArray[np.float32],
    network: Differentiated | None,
) -> tuple[float, list[npt.NDArray[np.float32]]]:
    """Return the mean loss and its gradients, computed by TensorFlow."""
    if network is not None:
        arguments = [
            x,
            labels.astype(np.float32),
            np.ones(len(x), np.float32),
            np.float32(1),
            *program_weights(model).values(),
        ]
        loss, *gradients = network.reference(arguments, noise)
        return float(loss), gradients
    with tf.GradientTape() as tape:
        loss = tf.reduce_mean(keras_loss_of(model, spec)(tf.constant(labels, tf.float32), model(x, training=True)))
    variables = [variable.value for variable in program_variables(model).values()]
    return float(loss), [tf.convert_to_tensor(gradient).numpy() for gradient in tape.gradient(loss, variables)]


def random_examples(rng: np.random.Generator, model: Any, spec: TaskSpec, count: int) -> npt.NDArray[np.float32]:
    """Return numbers from 0 to 1, or whole ones for a model that uses them as indices of an embedding."""
    x = rng.random((count, *spec.x.shape), np.float32)
    rows = [layer.input_dim for layer in layers_within(model) if isinstance(layer, keras.layers.Embedding)]
    return np.floor(x * np.float32(min(rows))) if rows else x


def _random_labels(rng: np.random.Generator, spec: TaskSpec, classes: int) -> npt.NDArray[Any]:
    """Return random labels for a batch; for a detector two objects in each picture."""
    shape = (spec.program_batch, *spec.y[0].shape)
    if spec.kind == "regression":
        return rng.random(shape, np.float32)
    if spec.kind != "detection":
        return rng.integers(0, classes if spec.kind == "classification" else 2, shape)
    objects = np.zeros((spec.program_batch, *spec.y[0].shape), np.float32)
    objects[:, :, 0] = -1
    for pictures, (low, high) in zip((objects[:, 0], objects[:, 1]), ((0.05, 0.45), (0.55, 0.95)), strict=True):
        pictures[:, 0] = rng.integers(0, classes, len(pictures))
        pictures[:, 1:5] = np.sort(rng.uniform(low, high, (len(pictures), 2, 2)), axis=1).reshape(-1, 4)
    return objects


def compare(what: str, actual: Mapping[str, npt.NDArray[Any]], wanted: Mapping[str, npt.NDArray[Any]]) -> None:
    """Raise `ProgramInvalid` if a value differs from Keras's by more than TOLERANCE."""
    for name, expected in wanted.items():
        apart, size = float(np.linalg.norm(actual[name] - expected)), float(np.linalg.norm(expected))
        if not apart <= TOLERANCE * max(size, TOLERANCE):
            raise ProgramInvalid(
                f"{what}: {name} differs from Keras's result by {apart:.3g}, at a magnitude of {size:.3g}"
            )
