"""Tasks whose file contains a Keras model and little else: the rest is derived from the model and the file's name."""

import re
import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any, ClassVar, Final

import numpy as np

from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.errors import UsageError
from edgetrain.tasks.base import Examples, Task
from edgetrain.tasks.kinds import CLASSES, LOSSES, loss_named
from edgetrain.tasks.model_shapes import ModelShapes, shapes_of
from edgetrain.tasks.silence import quiet

if TYPE_CHECKING:
    import keras

MODEL: Final = "model"
#: Variables in the file that have the same meaning as a task's attributes.
TAKEN: Final = (
    *("name", "title", "labels", "client", "preprocessing", "x_range", "label_column"),
    *("kind", "loss", "metrics", "program_batch", "run_defaults", "training_defaults"),
)
#: Name of a single learned number; tables have their labels in a column with this name.
NUMBER: Final = "label"
SEED: Final = 7
#: One in this many examples is a test example, if `load` returns no test set.
HELD_OUT: Final = 6
#: Adam works for any kind of model, and for numbers of any size.
CLIENT: Final = ClientSettings(epochs=5, optimizer="adam", learning_rate=0.003)
KERAS: Final = re.compile(rb"^(?:import|from)\s+(?:keras|tensorflow)\b", re.MULTILINE)


class ShortTask(Task):
    """A task derived from a file's `model` and its optional `load`."""

    title: ClassVar[str]
    shapes: ClassVar[ModelShapes]
    _build: ClassVar[Callable[[], Any]]
    _load: ClassVar[Callable[[], Any] | None]

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return the file's only model."""
        return {MODEL: type(self)._build}

    def load(self) -> Examples:
        """Return the result of the file's `load`: `x, y`, or `(x, y), (test_x, test_y)` as in Keras's data sets, or `Examples`.

        Raises:
            UsageError: the file has no `load`.
        """
        load = type(self)._load
        if load is None:
            raise UsageError(
                f"task {self.name} has no data of its own: import some with `--csv DIR` or `--npz DIR`, one file per client"
            )
        loaded = load()
        if not isinstance(loaded, tuple) or len(loaded) != len(("x", "y")):
            return loaded  # type: ignore[no-any-return]
        if isinstance(loaded[0], tuple):
            return Examples(*loaded[0], *loaded[1])
        x, y = map(np.asarray, loaded)
        order = np.random.default_rng(SEED).permutation(len(y))
        test, train = order[: len(y) // HELD_OUT], order[len(y) // HELD_OUT :]
        return Examples(x[train], y[train], x[test], y[test])


def of_class(kind: type[Task]) -> str:
    """Return ` of class Mine` for an error message about an attribute; an empty string if the user wrote no class."""
    return "" if issubclass(kind, ShortTask) else f" of class {kind.__name__}"


def subject_of(kind: type[Task]) -> str:
    """Return `class Mine`, or `it` if the user wrote no class."""
    return "it" if issubclass(kind, ShortTask) else f"class {kind.__name__}"


def prepare_keras(source: bytes) -> None:
    """Import Keras before a file does, without TensorFlow's messages, and seed it so that the file's model has the same initial weights
    each time.
    """
    if KERAS.search(source):
        with quiet():
            try:
                import keras
            except ImportError:  # executing the file gives a better message
                return
        keras.utils.clear_session(free_memory=False)
        keras.utils.set_random_seed(SEED)


def short_task(module: ModuleType, path: Path, source_sha256: str | None) -> type[ShortTask] | None:
    """Return the task of a file that has a `model`, otherwise None.

    Raises:
        TaskInvalid: the model cannot be built, or has unknown shapes.
        ExtraMissing: Keras is not installed.
    """
    defined = vars(module).get(MODEL)
    if not callable(defined):
        return None
    build = _builder(defined)
    settings = {name: getattr(module, name) for name in TAKEN if hasattr(module, name)}
    functions = {
        name: value for name, value in vars(module).items() if callable(value) and name in settings.get("metrics", ())
    }
    name = settings.get("name", path.stem)
    shapes = shapes_of(build, source_sha256)
    attributes = {
        "name": name,
        "shapes": shapes,
        "title": re.sub(r"[-_]+", " ", str(name)).strip().capitalize(),
        "client": CLIENT,
        "preprocessing": {},
        **_following(shapes, settings),
        **settings,
        **functions,
        "_build": staticmethod(build),
        "_load": staticmethod(module.load) if callable(vars(module).get("load")) else None,
        "__module__": module.__name__,
    }
    return type(path.stem, (ShortTask,), attributes)


def _builder(defined: Any) -> Callable[[], Any]:
    """Return a function that builds a model. An existing model is copied, because the copy may be trained."""
    keras = sys.modules.get("keras")
    if keras is None or not isinstance(defined, keras.Model):
        return defined  # type: ignore[no-any-return]

    def copied() -> Any:
        copy = keras.models.clone_model(defined)
        copy.set_weights(defined.get_weights())
        return copy

    return copied


def _following(shapes: ModelShapes, defined: Mapping[str, Any]) -> dict[str, Any]:
    """Return what a model determines: the shapes, the loss that it was compiled with, and a number as the name of each class.

    A single output is a learned number, or with a sigmoid or a binary loss the second of two classes. Several outputs are numbers, or with
    sigmoids or a binary loss several labels.
    """
    attributes: dict[str, Any] = {"x": TensorSpec(name="x", shape=shapes.example)}
    *steps, answers = shapes.answer
    loss = defined.get("loss", shapes.loss)
    is_number = answers == 1 or shapes.outputs
    if loss is None and "kind" not in defined and is_number and shapes.activation != "sigmoid":
        loss = "mean_squared_error"
    if shapes.outputs and (loss is None or LOSSES.get(loss_named(loss) or "") == "multilabel"):
        attributes["kind"] = "multilabel"
    if loss is not None:
        attributes["loss"] = loss
    classes = shapes.outputs or tuple(map(str, range(max(answers, 2))))
    learning: type[Task] = type("Learning", (Task,), {"labels": classes, **attributes, **defined})
    learns = learning.kind
    if learns == "classification" and answers == 1 and loss_named(learning.loss) == CLASSES:
        attributes["loss"] = "binary_crossentropy"  # as the program is built (`edgetrain.tasks.compiler.losses`)
    attributes["labels"] = (NUMBER,) if learns == "regression" and answers == 1 else classes
    if steps and learns == "classification":
        attributes["y"] = (TensorSpec(name="y", shape=tuple(steps)),)
    return attributes
