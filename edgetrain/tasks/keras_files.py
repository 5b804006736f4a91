"""Export a published version for Keras or ONNX runtimes. Importing this module imports TensorFlow."""

from collections.abc import Mapping
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt
from keras import InputSpec

from edgetrain.contracts import TaskSpec
from edgetrain.errors import ExtraMissing, UsageError
from edgetrain.support.installation import extra_command
from edgetrain.tasks.base import Task
from edgetrain.tasks.compiler.building import INITIAL_SEED
from edgetrain.tasks.compiler.exporting import seeded
from edgetrain.tasks.compiler.variables import program_variables, weight_specs
from edgetrain.tasks.models import over_input
from edgetrain.tasks.silence import quiet
from edgetrain.tasks.tuning import unfreeze

Weights = Mapping[str, npt.NDArray[np.float32]]
#: Packages with which Keras converts to ONNX.
CONVERTERS: Final = ("onnx", "tf2onnx")
#: Name of the input in an ONNX file.
INPUT: Final = "input"


def save_keras(task: Task, spec: TaskSpec, weights: Weights, path: Path) -> None:
    """Write a version's model with its weights to `path`, a `.keras` file.

    Raises:
        UsageError: see `keras_model`.
    """
    with quiet():
        keras_model(task, spec, weights).save(path)


def save_onnx(task: Task, spec: TaskSpec, weights: Weights, path: Path) -> None:
    """Write a version's model with its weights to `path`, an `.onnx` file, for any batch size.

    Raises:
        ExtraMissing: the packages for the conversion are not installed.
        UsageError: see `keras_model`.
    """
    missing = next((name for name in CONVERTERS if find_spec(name) is None), None)
    if missing is not None:
        raise ExtraMissing(f"exporting to ONNX needs {missing}, which is not installed: {extra_command('tasks')}")
    example = InputSpec(shape=(None, *spec.x.shape), dtype=spec.x.dtype, name=INPUT)
    with quiet():
        model = keras_model(task, spec, weights)
        model(np.zeros((1, *spec.x.shape), spec.x.dtype))  # Keras exports only models that were called before
        model.export(path, format="onnx", verbose=False, input_signature=[example])


def keras_model(task: Task, spec: TaskSpec, weights: Weights) -> Any:
    """Return the Keras model of a version, with its weights.

    Raises:
        UsageError: the task no longer has this model, or now builds it differently.
    """
    builders = (task.with_labels(spec.labels) if spec.labels != task.labels else task).models()
    if spec.model not in builders:
        raise UsageError(
            f"task {task.name} no longer has the model {spec.model!r}: expected one of {', '.join(builders)}"
        )
    model: Any = seeded(lambda: over_input(builders[spec.model](), spec.x), INITIAL_SEED)
    if weight_specs(model) != spec.weights:  # as after a training that tuned the backbone
        unfreeze(model)
    if weight_specs(model) != spec.weights:
        raise UsageError(f"model {spec.model} of task {task.name} has changed since the version was trained")
    for name, variable in program_variables(model).items():
        variable.assign(weights[name])
    return model
