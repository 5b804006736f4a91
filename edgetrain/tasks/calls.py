"""Call the methods that a task defines (`models`, a model's builder, and `load`), and check what they return.

These methods are usually a user's code. So an exception in one becomes a `TaskInvalid` that names the line in the
user's file.

A *trainer* is a task that brings its own training code in place of a Keras model. Some trainers also read a client's
folder themselves (`reads_own_data`), and some also load and count their own partitions (`counts_own_data`).
"""

import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from pydantic import ValidationError

from edgetrain.common.text.option_words import option
from edgetrain.common.text.source_lines import line_of
from edgetrain.common.text.validation_errors import sentence_of, short
from edgetrain.contracts import ClientSettings, Contract, TensorSpec
from edgetrain.contracts.learners import Linear, Regression, Trees
from edgetrain.contracts.trainers import without_arrays, without_keras
from edgetrain.errors import EdgetrainError, TaskInvalid, UsageError
from edgetrain.tasks.base import Examples, Task
from edgetrain.tasks.examples import checked_examples, checked_weights, convert_task_labels
from edgetrain.tasks.files.model_file import ShortTask, of_class

#: Classes that a task uses in its attributes, by their names in Pydantic's errors.
SETTINGS: Final[Mapping[str, type[Contract]]] = {
    kind.__name__: kind for kind in (ClientSettings, Linear, Regression, Trees, TensorSpec)
}
#: The beginning of the module name of every task that is built into Edgetrain.
OURS: Final = "edgetrain."


def models_of(task: Task) -> Mapping[str, Callable[[], Any]]:
    """Return the task's builders of Keras models by name, the default first.

    Raises:
        TaskInvalid: its `models` fails, or returns something else.
    """
    with _naming_the_line(task, "models"):
        builders = task.models()
    # A Keras model is callable too, so one that is given in place of its builder needs a separate check.
    is_mapping = isinstance(builders, Mapping) and all(
        callable(build) and not _is_model(build) for build in builders.values()
    )
    if not is_mapping or not builders:
        raise _wrong(
            task, "models", short(builders), 'names with the methods that build them, such as {"dense": self._dense}'
        )
    return builders


def refuse_trainer(task: Task) -> None:
    """Raise `UsageError` if the task is a trainer, and so has no Keras model."""
    if task.is_trainer:
        raise UsageError(without_keras(task.name))


def refuse_own_data(task: Task) -> None:
    """Raise `UsageError` if the task reads its own data, and so cannot take examples from Edgetrain."""
    if task.reads_own_data:
        remedy = f"; or simulate its partitions with only {option('clients', 'N')}" if task.counts_own_data else ""
        raise UsageError(without_arrays(task.name, "it takes no imported data, tables or arrays") + remedy)


def build_model(task: Task, name: str) -> Any:
    """Build one of the task's Keras models, with a single input and logits as output (`edgetrain.tasks.models`).

    Its `loss` and `own_metrics` are the task's (`edgetrain.tasks.compiler.losses`).

    Raises:
        LayerNotSupported: its inputs or outputs cannot be trained.
        TaskInvalid: its builder fails, returns something else, or the model does not fit the task's examples.
    """
    return built_model(task, name).adapted


@dataclass(frozen=True)
class BuiltModel:
    """A task's Keras model in two forms, which share their layers.

    `from_builder` is the model as its builder returned it, and `adapted` has a single input and returns logits. `task`
    includes the settings that the model was compiled with.
    """

    task: Task
    from_builder: Any
    adapted: Any


def built_model(task: Task, name: str) -> BuiltModel:
    """Build a model as `build_model` does, and also return its form before the adaptation."""
    refuse_trainer(task)
    build = models_of(task)[name]
    with _naming_the_line(task, f"model {name!r}"):
        model = build()
    if not _is_model(model):
        raise _wrong(task, f"the builder of model {name!r}", type(model).__name__, "a Keras model")
    # The shapes are without the batch axis. Only a single input whose shape is fully known is compared here.
    shapes = [tuple(tensor.shape[1:]) for tensor in getattr(model, "inputs", None) or ()]
    if len(shapes) == 1 and None not in shapes[0] and shapes[0] != task.x.shape:
        raise TaskInvalid(
            f"{_file_of(task)}: model {name!r} expects examples of the shape {list(shapes[0])}: "
            f"expected {list(task.x.shape)}, as x{of_class(type(task))}"
        )
    # These modules import TensorFlow, which reading a task does not need.
    from edgetrain.tasks.compile_settings.settings import with_compiled
    from edgetrain.tasks.compiler.losses import loss_for, metrics_for
    from edgetrain.tasks.models import adapt_to_examples, find_activation_to_remove, remove_final_activation

    with _naming_the_line(task, f"model {name!r}"):
        whole = adapt_to_examples(model, task.x, task.kind)
        # `ending` is "softmax" or "sigmoid" if the model ends in one that has to be removed for logits, and otherwise
        # None.
        ending = find_activation_to_remove(whole, task.kind)
        # The task takes over the settings that the builder has passed to Keras's `compile`. A `ShortTask`, which is
        # derived from a file that defines only a `model`, has got them already.
        if model.compiled and not isinstance(task, ShortTask):
            task = with_compiled(task, model, ending)
        adapted = remove_final_activation(whole, task.kind)
    adapted.loss = loss_for(task, adapted, ending)
    adapted.own_metrics = metrics_for(task, ending)
    return BuiltModel(task, model, adapted)


def load_examples(task: Task) -> Examples:
    """Return the task's own data, in the program's format.

    Raises:
        UsageError: it has none.
        TaskInvalid: its `load` fails, or returns something else.
        DataFileInvalid: the message names the first example that does not fit the task.
    """
    with _naming_the_line(task, "load"):
        loaded = task.load()
        if not isinstance(loaded, Examples):
            raise _wrong(task, "load", type(loaded).__name__, "Examples(x, y, test_x, test_y)")
        # A detector's examples are returned as they are, without the conversions and checks below.
        if task.kind == "detection":
            return loaded
        x = np.asarray(loaded.x)
        test_x = np.asarray(loaded.test_x)
        y = convert_task_labels(task, f"task {task.name}", loaded.y, x)
        test_y = convert_task_labels(task, f"task {task.name}, test set", loaded.test_y, test_x)
    training_set = checked_examples(task, f"task {task.name}", x, y)
    test_set = checked_examples(task, f"task {task.name}, test set", test_x, test_y)
    sample_weight = None
    if loaded.sample_weight is not None:
        sample_weight = checked_weights(task, f"task {task.name}", loaded.sample_weight, len(y))
    test_weight = None
    if loaded.test_sample_weight is not None:
        test_weight = checked_weights(task, f"task {task.name}, test set", loaded.test_sample_weight, len(test_y))
    return Examples(*training_set, *test_set, sample_weight, loaded.is_drawn, test_weight)


def reason_of(error: BaseException) -> str:
    """Return an error's class and message, on one line."""
    if isinstance(error, ValidationError) and error.title in SETTINGS:
        return f"{error.title}: {sentence_of(error, SETTINGS[error.title])}"
    # A `SyntaxError`'s full text has its file and line, which the callers name themselves.
    text = error.msg if isinstance(error, SyntaxError) else str(error)
    return f"{type(error).__name__}: {text}" if text else type(error).__name__


@contextmanager
def _naming_the_line(task: Task, what: str) -> Iterator[None]:
    """Turn an exception in a user's task into a `TaskInvalid` that names its line and `what` was called.

    Exceptions in Edgetrain's own tasks pass unchanged.
    """
    try:
        yield
    except EdgetrainError:
        raise
    except Exception as error:
        if type(task).__module__.startswith(OURS):
            raise
        file = _file_of(task)
        raise TaskInvalid(
            f"{file}{line_of(error, file)}: {what}{of_class(type(task))} fails: {reason_of(error)}"
        ) from error


def _file_of(task: Task) -> str:
    module = sys.modules[type(task).__module__]
    return getattr(module, "__file__", None) or module.__name__


def _is_model(value: Any) -> bool:
    """Return whether a value is a Keras model, without importing Keras."""
    return hasattr(value, "count_params")


def _wrong(task: Task, method: str, returned: str, expected: str) -> TaskInvalid:
    """Return the error for a task's `method` that has returned something other than what is `expected`."""
    return TaskInvalid(f"{_file_of(task)}: {method}{of_class(type(task))} returns {returned}: expected {expected}")
