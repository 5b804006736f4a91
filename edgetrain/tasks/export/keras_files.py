"""Export a published version for Keras, and compare exports with its `model.tflite`.

Importing this module imports TensorFlow.

To *freeze* a model is to convert it, with its weights as constants, into a file for inference. A parameter `frozen` has
the bytes of that file, `model.tflite`. `spec` is the version's `task.json`, and `model` is a Keras model.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

import keras
import numpy as np
import numpy.typing as npt

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.whole_files import stage_file
from edgetrain.contracts import TaskSpec
from edgetrain.errors import ProgramInvalid, UsageError
from edgetrain.models.detection.centres import BOXES, read_answer
from edgetrain.models.runtime.frozen import answers_of
from edgetrain.tasks.base import Task
from edgetrain.tasks.compiler.checking import FLOOR, NUDGE, TIMES, TOLERANCE, TRIALS
from edgetrain.tasks.compiler.differentiating.refusals import lacking
from edgetrain.tasks.compiler.examples import random_examples
from edgetrain.tasks.compiler.exporting import seeded
from edgetrain.tasks.compiler.freezing import Frozen, freeze
from edgetrain.tasks.compiler.reference import join_outputs
from edgetrain.tasks.compiler.specs import INITIAL_SEED
from edgetrain.tasks.compiler.variables import program_variables, weight_specs
from edgetrain.tasks.copies import build_unshared, own_classes
from edgetrain.tasks.export.half_exports import save_keras_model
from edgetrain.tasks.export.heads import separate_outputs
from edgetrain.tasks.export.inlining import inline_our_layers
from edgetrain.tasks.files.model_file import ShortTask
from edgetrain.tasks.models import adapt_to_examples, append_activation
from edgetrain.tasks.tensorflow_internals import ConverterError
from edgetrain.tasks.tuning import unfreeze

Weights = Mapping[str, npt.NDArray[np.float32]]
#: A comparison takes this many random examples with values from 0 to 1, and as many with values from 0 to `LARGE`.
EXAMPLES: Final = 2
LARGE: Final = 100
SEED: Final = 29
SAVING_REMEDY: Final = (
    "give your layers a get_config that returns all their arguments, and replace Lambda layers by such layers"
)


def freeze_and_compare(model: Any, spec: TaskSpec) -> Frozen:
    """Freeze a whole model for publishing, and compare its `model.tflite` with Keras.

    Raises:
        LayerNotSupported: LiteRT lacks an operator for one of its layers.
        ProgramInvalid: the file gives other results.
    """
    try:
        # The frozen model is the whole one: it takes examples and not features, and no weights of labels.
        frozen = freeze(model, spec.model_copy(update={"features": None, "weighted": False}))
    except ConverterError as error:
        raise lacking(model, str(error)) from error
    whole = complete_model(model, spec)
    compare_outputs("the Keras model", lambda x: whole(x, training=False), whole, spec, frozen.program)
    return frozen


def complete_model(model: Any, spec: TaskSpec) -> Any:
    """Return a model that was trained without its final activation, such as a softmax, with that activation."""
    return bound_answers(append_activation(model, model.loss.ending), spec)


def bound_answers(model: Any, spec: TaskSpec) -> Any:
    """Return a task's Keras model as versions have it: with `non_negative`, it ends in a ReLU."""
    return append_activation(model, "relu" if spec.non_negative else None)


def write_keras_file(path: Path, model: Any, spec: TaskSpec, frozen: bytes | None) -> None:
    """Write a model to `path`, a `.keras` file, and check it. After an error there is no new file.

    Raises:
        ProgramInvalid: Keras cannot save the model, or the file would give other results.
    """
    # `fresh` is a temporary path, whose file replaces `path` only if the block succeeds.
    with (
        stage_file(path) as fresh,
        explain_saving_errors(SAVING_REMEDY),
    ):
        # The file has to load without Edgetrain, so Edgetrain's layers are replaced. A model with several outputs
        # (heads) is trained with these joined, and is saved with them separated again.
        model = inline_our_layers(model)
        save_keras_model(separate_outputs(model, spec.heads), fresh)
        check_keras_file(fresh, model, spec, frozen)


@contextmanager
def explain_saving_errors(remedy: str) -> Iterator[None]:
    """Convert an error from saving a model into `ProgramInvalid`, with its first paragraph and `remedy`."""
    try:
        yield
    # A full disk or a missing folder is not the model's fault, so the remedy would mislead.
    except OSError:
        raise
    except Exception as error:  # a user's layer may raise anything
        reason = " ".join(str(error).strip().split("\n\n")[0].split()).rstrip(".")
        raise ProgramInvalid(f"Keras cannot save the model ({reason or type(error).__name__}): {remedy}") from error


def check_keras_file(path: Path, model: Any, spec: TaskSpec, frozen: bytes | None) -> None:
    """Check that a model's file, loaded again, gives the results of `frozen`, or else those of the model.

    Raises:
        ProgramInvalid: it does not.
    """
    try:
        # Safe mode would refuse `Lambda` layers. It is not needed for a file that this process has just written.
        loaded = keras.models.load_model(path, custom_objects=own_classes(model), compile=False, safe_mode=False)
    except NameError, NotImplementedError, TypeError, ValueError:
        # The model has functions of the user's own, which whoever loads the file has to provide. The model in memory is
        # then checked in place of the file.
        loaded = model
    compare_outputs(path.name, lambda x: join_outputs(loaded(x, training=False)), model, spec, frozen)


def keras_model(task: Task, spec: TaskSpec, weights: Weights, frozen: bytes | None = None) -> Any:
    """Build a version's Keras model from its task, and give it the version's weights.

    Args:
        task: The task as it is today.
        spec: The version's `task.json`.
        weights: The version's trained weights.
        frozen: The version's `model.tflite`. Comparing with it shows whether the task's frozen layers or code have
            changed.

    Raises:
        UsageError: the task no longer has this model, or now builds it differently.
    """
    builders = (task.with_labels(spec.labels) if spec.labels != task.labels else task).models()
    if spec.model not in builders:
        raise UsageError(
            f"task {task.name} no longer has the model {spec.model!r}: expected one of {', '.join(builders)}"
        )
    build = builders[spec.model]
    # A `ShortTask` comes from a file with only a model. If that is not an object (`original`), and the file is not a
    # generated one (`task_origin`), the builder is a function that the user wrote. It may return layers that the user
    # still holds, and these must not get the version's weights.
    if isinstance(task, ShortTask) and task.original is None and task.task_origin is None:
        build = partial(build_unshared, build, spec.x.shape)
    # Frozen layers are not among the version's weights, so they must be initialised with the same seed as in the build.
    model: Any = seeded(lambda: adapt_to_examples(build(), spec.x), INITIAL_SEED)
    # A training that has tuned the backbone has more trained weights than the task's model, in which it is frozen.
    if weight_specs(model) != spec.weights:
        unfreeze(model)
    changed = f"model {spec.model} of task {task.name} has changed since the version was trained"
    if weight_specs(model) != spec.weights:
        raise UsageError(changed)
    for name, variable in program_variables(model).items():
        variable.assign(weights[name])
    model = bound_answers(model, spec)
    try:
        compare_outputs("it", lambda x: model(x, training=False), model, spec, frozen)
    except ProgramInvalid as error:
        raise UsageError(f"{changed} ({error}): expected the task as it was then") from error
    return model


def compare_outputs(what: str, run: Callable[[Any], Any], model: Any, spec: TaskSpec, frozen: bytes | None) -> None:
    """Raise `ProgramInvalid` if an export gives other results than its source, on small or on large random examples.

    Args:
        what: The export's name in the message.
        run: Computes the export's output for a batch.
        model: The Keras model, for which the examples are made.
        spec: The version's `task.json`.
        frozen: The version's `model.tflite`, which is the source. With None, the source is `model`.
    """
    x = random_examples(np.random.default_rng(SEED), model, spec, 2 * EXAMPLES)
    large = x[EXAMPLES:]
    # `large` is a view, so this changes `x`. Whole numbers may be ids or padding, and keep their values.
    large[large != np.rint(large)] *= LARGE
    answers = np.asarray(run(x))
    # A detector's `model.tflite` returns boxes and logits in place of the map, and only the boxes are compared.
    if frozen is not None and spec.kind == "detection":
        answers = np.stack([read_answer(answer)[BOXES] for answer in answers])

    def run_reference(inputs: Array) -> Array:
        return np.asarray(model(inputs, training=False)) if frozen is None else answers_of(frozen, inputs, BOXES)

    wanted = run_reference(x)
    # Small and large examples are compared separately, because the large answers would hide errors in the small. The
    # tolerances are those of a build's check, with the same allowance for a network that magnifies rounding.
    for rows in (slice(EXAMPLES), slice(EXAMPLES, None)):
        distance = np.linalg.norm(answers[rows] - wanted[rows])
        size = np.linalg.norm(wanted[rows])
        # `TOLERANCE` is relative, and `FLOOR` absolute. With `not`, a NaN in the export's answers fails too. If the
        # source's own answers are not finite, there is nothing to compare with.
        if np.isfinite(size) and not distance <= TOLERANCE * size + FLOOR:
            if distance <= TOLERANCE * size + TIMES * _measure_rounding(run_reference, x[rows], wanted[rows]):
                continue
            source = "the Keras model" if frozen is None else keys.MODEL_FILE
            raise ProgramInvalid(f"{what} differs from {source} by {distance:.3g}, at a magnitude of {size:.3g}")


def _measure_rounding(run: Callable[[Array], Array], x: Array, answers: Array) -> float:
    """Return how far the `answers` move if the inputs change in their last digits.

    A deep network magnifies that on large inputs. The result is the largest of `TRIALS` random changes, each by about
    the fraction `NUDGE`.
    """
    rng = np.random.default_rng(SEED)
    is_fraction = x != np.rint(x)
    nudged = (x * (1 + NUDGE * rng.standard_normal(x.shape) * is_fraction) for _ in range(TRIALS))
    return max(float(np.linalg.norm(run(one.astype(x.dtype)) - answers)) for one in nudged)
