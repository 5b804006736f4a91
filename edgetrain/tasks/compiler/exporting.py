"""Convert a Keras model into the bytes of a training program.

A program is a LiteRT file with several functions, called signatures, which `edgetrain.models.runtime.signatures` lists.
Its gradients are derived in one of two ways (ADR 2):

- If every layer has a *fast form*, the package `lowering` rewrites the model as matrix products and arithmetic, with
  gradients written by hand.
- Otherwise TensorFlow differentiates the model, which the package `differentiating` adapts to LiteRT's operators.

Independently, `planning` may describe the model as a *plan*, with which the engine in C trains it faster than LiteRT.

`preparing.py` completes a task's spec (its `task.json`) from the model, and `building.py` then calls `export_program`.
A program has no trainable variables of its own: its signatures take the weights as arguments. A model that begins with
frozen layers is cut in two. The *front* has those layers, with their weights as constants, and its output is the
*features*. The *head* is the rest, which trains. A program's *id* depends on its bytes, so a change that alters the
bytes for an existing task makes its stored program outdated.

Importing this module imports TensorFlow.
"""

from collections.abc import Callable, Sequence
from typing import Any

import keras
import tensorflow as tf

from edgetrain.contracts import TaskSpec, TensorSpec
from edgetrain.errors import LayerNotSupported
from edgetrain.models.detection.centres import BOX_NUMBERS
from edgetrain.models.runtime import signatures
from edgetrain.models.runtime.metrics.task_metrics import is_single_logit
from edgetrain.tasks.compiler.converting import Signature, program_of, stored_program_of
from edgetrain.tasks.compiler.differentiating.learning import mean_of
from edgetrain.tasks.compiler.differentiating.loops import with_loops
from edgetrain.tasks.compiler.differentiating.network import Differentiated
from edgetrain.tasks.compiler.differentiating.normalizing import is_deep
from edgetrain.tasks.compiler.differentiating.recurrent import is_recurrent
from edgetrain.tasks.compiler.differentiating.refusals import lacking
from edgetrain.tasks.compiler.differentiating.settings import for_programs
from edgetrain.tasks.compiler.differentiating.tracing import Traced
from edgetrain.tasks.compiler.half_precision import shrink_file
from edgetrain.tasks.compiler.lowering import NoFastForm, lower
from edgetrain.tasks.compiler.lowering.network import LoweredNetwork
from edgetrain.tasks.compiler.open_length import open_length
from edgetrain.tasks.compiler.planning import NoPlan, plan_of
from edgetrain.tasks.compiler.train_signature import with_train
from edgetrain.tasks.compiler.variables import (
    constrained_of,
    is_in_layers_order,
    program_variables,
    statistics_of,
)
from edgetrain.tasks.tensorflow_internals import ConverterError

Tensor = Any


def seeded(build: Callable[[], Any], seed: int) -> Any:
    """Call a model's builder so that the initial weights depend only on `seed`.

    Keras's session is cleared first, so that the names of the layers do not depend on earlier models.
    """
    keras.utils.clear_session(free_memory=False)
    keras.utils.set_random_seed(seed)
    return build()


def check_answer(model: Any, spec: TaskSpec) -> None:
    """Check that the model's output has a number for each label, or a single logit for two classes.

    Raises:
        LayerNotSupported: the output has another size or shape.
    """
    wanted = len(spec.labels) + (BOX_NUMBERS if spec.kind == "detection" else 0)
    size = model.output_shape[-1]
    if not spec.labels or is_single_logit(spec.kind, wanted, size):
        return
    if size != wanted:
        box = f", and {BOX_NUMBERS} for its box" if spec.kind == "detection" else ""
        labels = ", ".join(spec.labels[:10])
        raise LayerNotSupported(
            f"the model's output has size {size}: expected {wanted}, one for each label of the task ({labels}){box}"
        )
    # The last axis is right. This checks the others, such as the steps of a sequence. A class is one number in `y`, so
    # the output has one more axis than the labels.
    shape = spec.y[0].shape if spec.kind in ("multilabel", "regression") else (*spec.y[0].shape, wanted)
    if spec.kind != "detection" and model.output_shape[1:] != shape:
        advice = '; several labels for each step need a final sigmoid, and kind = "regression"'
        raise LayerNotSupported(
            f"the model's output has the shape {list(model.output_shape[1:])}: expected {list(shape)}"
            + (advice if spec.kind == "multilabel" else "")
        )


def export_program(
    model: Any,
    spec: TaskSpec,
    only: Sequence[str] = (),
    *,
    front: Any = None,
) -> bytes:
    """Return the bytes of the model's training program. Equal models give equal bytes.

    Args:
        model: The Keras model; or its head, if it was cut behind its frozen layers (`frozen_prefix`).
        spec: The program's `task.json`.
        only: The signatures to export, in order to examine one of them; by default all that the program needs.
        front: The frozen layers of a model that was cut, which become the signature `infer_features`.

    Raises:
        LayerNotSupported: the model has a layer that no program can train; the message names it.
    """
    wanted = only or _list_signatures(spec)
    # `network` is None if the model has a fast form.
    network = differentiated(model, spec)
    by_name = signatures_of(model, spec, wanted, network=network)
    if front is not None and not only:
        by_name[signatures.INFER_FEATURES] = _features(front, spec)
    # Converting a deep network's step is slow, so `with_train` derives `train` from the finished `gradients`. That does
    # not work for the loops of recurrent layers.
    is_train_derived = network is not None and not only and is_deep(model) and not is_recurrent(model)
    if is_train_derived:
        del by_name[signatures.TRAIN]
    # For a model with a fast form, `stored_program_of` writes exactly the bytes of `TFLiteConverter`, so that the
    # program keeps its id. `program_of` converts more quickly, and is used for all others, and for tokens.
    convert = stored_program_of if network is None and not spec.token_inputs else program_of
    try:
        program = convert(by_name)
    except ConverterError as error:
        # `lacking` finds the layer for which LiteRT lacks an operator.
        raise lacking(model, str(error)) from error
    # `constants` counts the frozen numbers, which are stored in the file and may fit into a smaller type.
    if spec.constants:
        program = shrink_file(program)
    if signatures.INFER_FEATURES in by_name:
        program = open_length(program, spec, signatures.INFER_FEATURES)
    return with_train(program) if is_train_derived else program


def _list_signatures(spec: TaskSpec) -> list[str]:
    """Return the names of the signatures that a program needs, except `infer_features`."""
    names = [signatures.GRADIENTS, signatures.TRAIN, signatures.INFER]
    if spec.own_metrics:
        names.append(signatures.MEASURE)
    # Some weights have a Keras constraint, which this signature applies after each step.
    if spec.constrained:
        names.append(signatures.PROJECT)
    # The model masks some of its outputs, such as padded steps. This signature returns which outputs count.
    if spec.masked:
        names.append(signatures.UNMASKED)
    return names


def export_front(front: Any, spec: TaskSpec) -> bytes:
    """Return a file with only the signature `infer_features`, for the frozen layers of a model that was cut in two.

    Raises:
        LayerNotSupported: LiteRT lacks an operator for one of them.
    """
    try:
        program = program_of({signatures.INFER_FEATURES: _features(front, spec)})
    except ConverterError as error:
        raise lacking(front, str(error)) from error
    # Simulations share features that are rounded to bytes. The file then has to compute them with the same operators as
    # the training program, and so is shrunk in the same way.
    return open_length(shrink_file(program) if spec.has_rounded_features else program, spec, signatures.INFER_FEATURES)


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


def unplanned_because(model: Any, spec: TaskSpec) -> str | None:
    """Return why the engine in C cannot train the model, or None if it can."""
    try:
        plan_of(model, spec, [*program_variables(model).values()])
    except NoPlan as error:
        return str(error)
    return None


def _lowered(model: Any, spec: TaskSpec) -> LoweredNetwork:
    """Return the fast form of a model. `lower` checks its layers, and this adds two conditions on the whole.

    Raises:
        NoFastForm: it has none.
    """
    network = lower(model, spec.program_batch, spec.loss)
    if spec.weighted:
        raise NoFastForm("labels have weights")
    if not is_in_layers_order(model):
        raise NoFastForm("nested models have branches")
    return network


def with_layers_of(model: Any, spec: TaskSpec) -> TaskSpec:
    """Return `spec` with what follows from the model's layers.

    That is the weights with constraints, the moving statistics, the count of random numbers that a step takes, and the
    plan for the engine in C.
    """
    spec = spec.model_copy(update={"constrained": constrained_of(model)})
    if (network := differentiated(model, spec)) is not None:
        spec = spec.model_copy(update={"noise": network.noise, "statistics": statistics_of(model)})
    try:
        return spec.model_copy(update={"plan": plan_of(model, spec, [*program_variables(model).values()])})
    except NoPlan:
        return spec  # a build says why (`unplanned_because`)


def signatures_of(
    model: Any, spec: TaskSpec, wanted: Sequence[str], *, network: Differentiated | None = None
) -> dict[str, Signature]:
    """Return a program's signatures by name, as Python functions that are not traced yet.

    Args:
        model: The Keras model.
        spec: The program's `task.json`.
        wanted: The names of the signatures.
        network: The result of `differentiated`. Without it, every layer needs a fast form.
    """
    inputs = signatures.step_inputs(spec)
    first_weight = len(inputs) - len(spec.weights)

    def computed() -> LoweredNetwork | Differentiated:
        return network or _lowered(model, spec)

    def step(*arguments: Tensor) -> dict[str, Tensor]:
        # The order is that of `signatures.step_inputs`. `mask` is 1 for an example and 0 for the batch's padding.
        x, y, mask, learning_rate, *others = arguments[:first_weight]
        weights = arguments[first_weight:]
        # `factors` are the labels' weights in the loss, and `noise` the random numbers for layers such as Dropout.
        optional = ["factors"] if spec.weighted else []
        if spec.noise:
            optional.append("noise")
        optional_arguments = dict(zip(optional, others, strict=True))
        # `gradient_scale` is 1 / variance of the labels, so the model learns as if they were standardised.
        if spec.label_scale is not None:
            learning_rate = learning_rate * spec.gradient_scale
        loss, gradients = computed().loss_and_gradients(x, y, mask, learning_rate, weights, **optional_arguments)
        # These gradients are already multiplied by the learning rate.
        after = [weight - gradient for weight, gradient in zip(weights, gradients, strict=True)]
        return {
            signatures.LOSS: loss,
            **{signatures.gradient(i): value for i, value in enumerate(gradients)},
            **{signatures.weight(i): value for i, value in enumerate(after)},
        }

    def infer(x: Tensor, *weights: Tensor) -> dict[str, Tensor]:
        return {signatures.LOGITS: computed().forward(x, weights)}

    # `gradients` and `train` are the same function, and differ in which of its results they return.
    by_name = {
        name: Signature(step, inputs, [*map(result, range(len(spec.weights))), signatures.LOSS])
        for name, result in ((signatures.GRADIENTS, signatures.gradient), (signatures.TRAIN, signatures.weight))
    }
    if signatures.INFER in wanted:
        by_name[signatures.INFER] = Signature(infer, signatures.infer_inputs(spec, spec.program_batch))
    if signatures.MEASURE in wanted:
        by_name[signatures.MEASURE] = _measure(model, spec)
    if signatures.PROJECT in wanted:
        by_name[signatures.PROJECT] = _project(model, spec)
    if network is not None and signatures.UNMASKED in wanted:
        by_name[signatures.UNMASKED] = Signature(lambda x: {signatures.COUNTED: network.counted(x)}, inputs[:1])
    return {name: by_name[name] for name in wanted}


def _features(front: Any, spec: TaskSpec) -> Signature:
    """Return the signature of a model's frozen layers.

    Their weights are constants, for which LiteRT has its fastest operators.
    """
    trained, others = (
        [variable.numpy() for variable in part] for part in (front.trainable_variables, front.non_trainable_variables)
    )

    def features(x: Tensor) -> dict[str, Tensor]:
        answer, _ = front.stateless_call([*map(tf.constant, trained)], [*map(tf.constant, others)], x, training=False)
        return {signatures.FEATURES: answer}

    # Recurrent layers are traced as scans, which `with_loops` turns into LiteRT's loops while the graph is copied.
    def looped(x: Tensor) -> dict[str, Tensor]:
        with for_programs(front):
            traced = Traced.of(lambda example: [*features(example).values()], arguments)
        return {signatures.FEATURES: traced.repeated([x], with_loops({}))[0]}

    arguments = signatures.features_inputs(spec, spec.features_batch)
    return Signature(looped if is_recurrent(front) else features, arguments)


def _measure(model: Any, spec: TaskSpec) -> Signature:
    """Return the signature for the metrics that the task defines as functions. Each is a mean over a batch."""
    batch = spec.program_batch
    (y,) = spec.y
    arguments = [
        signatures.batched(y, y.name, batch),
        TensorSpec(name=signatures.LOGITS, shape=(batch, *model.output_shape[1:])),
        TensorSpec(name=signatures.MASK, shape=(batch,)),
        *signatures.weighting_inputs(spec),
    ]

    def measure(labels: Tensor, answers: Tensor, mask: Tensor, *factors: Tensor) -> dict[str, Tensor]:
        means = (mean_of(model.own_metrics[name], labels, answers, mask, *factors) for name in spec.own_metrics)
        return {signatures.metric(i): mean for i, mean in enumerate(means)}

    return Signature(measure, arguments)


def _project(model: Any, spec: TaskSpec) -> Signature:
    """Return the signature that applies the constraints of weights."""
    constraints = [variable.constraint for variable in program_variables(model).values() if variable.constraint]
    arguments = signatures.constrained_tensors(spec)

    def project(*weights: Tensor) -> dict[str, Tensor]:
        bounded = (constraint(weight) for constraint, weight in zip(constraints, weights, strict=True))
        return {argument.name: weight for argument, weight in zip(arguments, bounded, strict=True)}

    return Signature(project, arguments)
