"""Tasks whose file contains a Keras model and little else: the rest is derived from the model and the file's name."""

import re
from collections.abc import Callable, Mapping
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any, ClassVar, Final, get_args

import numpy as np

from edgetrain.contracts import ClientSettings, Kind, TensorSpec
from edgetrain.errors import ExtraMissing, UsageError
from edgetrain.support.installation import extra_command
from edgetrain.tables import Columns
from edgetrain.tasks.base import COMPILE, DEFAULT, OF_THE_MODEL, OF_THE_TASK, Examples, Task
from edgetrain.tasks.kinds import CLASSES, LOSSES, loss_named
from edgetrain.tasks.silence import quiet

if TYPE_CHECKING:
    import keras

    from edgetrain.tasks.model_shapes import ModelShapes

MODEL: Final = "model"
#: Variables in the file that have the same meaning as a task's attributes.
TAKEN: Final = (
    *("name", "title", "labels", "client", "preprocessing", "x_range", "label_column"),
    *("kind", "loss", "metrics", "program_batch", "run_defaults", "training_defaults", "class_weight"),
)
#: Further ones, whose names are also usual for other things, with the type that they need to have.
TAKEN_IF: Final = (("weighted", bool), ("x", TensorSpec), ("columns", Columns))
#: Name of a single learned number; tables have their labels in a column with this name.
NUMBER: Final = "label"
SEED: Final = 7
#: One in this many examples is a test example, if `load` returns no test set.
HELD_OUT: Final = 6
#: Adam works for any kind of model, and for numbers of any size.
CLIENT: Final = ClientSettings(epochs=5, optimizer="adam", learning_rate=0.003)
#: A file with a greater learning rate and no optimizer means SGD, as the manual's files do: Adam would diverge.
GREATEST_ADAM_RATE: Final = 0.01
KERAS: Final = re.compile(rb"^(?:import|from)\s+(?:keras|tensorflow)\b", re.MULTILINE)


class ShortTask(Task):
    """A task derived from a file's `model` and its optional `load`."""

    title: ClassVar[str]
    shapes: ClassVar["ModelShapes"]
    #: The model that the file has, unless it has a function.
    original: ClassVar[Any]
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


def short_task(module: ModuleType, path: Path, example: tuple[int, ...] | None = None) -> type[ShortTask] | None:
    """Return the task of a file that has a `model`, otherwise None. `example` is the shape of the input, for a model that has none.

    Raises:
        TaskInvalid: the model cannot be built, has unknown shapes, or is compiled with something that is not supported.
        ExtraMissing: Keras is not installed.
    """
    defined = vars(module).get(MODEL)
    if not callable(defined):
        return None
    if find_spec("keras") is None:
        raise ExtraMissing(f"reading a model needs keras, which is not installed: {extra_command('tasks')}")
    settings = {name: getattr(module, name) for name in TAKEN if hasattr(module, name)}
    settings |= {name: getattr(module, name) for name, kind in TAKEN_IF if isinstance(vars(module).get(name), kind)}
    functions = {
        name: value for name, value in vars(module).items() if callable(value) and name in settings.get("metrics", ())
    }
    name = settings.get("name", path.stem)
    attributes = {
        "name": name,
        "title": re.sub(r"[-_]+", " ", str(name)).strip().capitalize(),
        "preprocessing": {},
        **functions,
        "_load": staticmethod(module.load) if callable(vars(module).get("load")) else None,
        "__module__": module.__name__,
    }
    example = (settings["columns"].width,) if "columns" in settings else example
    with quiet():
        return _of_model(path.stem, defined, attributes, settings, settings["x"].shape if "x" in settings else example)


def _of_model(
    name: str, defined: Any, attributes: dict[str, Any], settings: Mapping[str, Any], example: tuple[int, ...] | None
) -> type[ShortTask]:
    """Return the task's class: the file's `settings`, or else what the model was compiled with, or else what follows from its shapes."""
    import keras

    from edgetrain.tasks.compiled.losses import compiled_loss
    from edgetrain.tasks.compiled.settings import compiled_attributes, loss_attributes, outputs_of
    from edgetrain.tasks.copies import copy_of
    from edgetrain.tasks.model_shapes import functional, shapes_of

    is_object = isinstance(defined, keras.Model)
    model = defined if is_object else defined()
    known = functional(model, example)
    shapes, outputs = shapes_of(known), outputs_of(known)
    compiled = None if "loss" in settings else compiled_loss(model, outputs, shapes.ending, settings.get("kind"))
    of_loss = {} if compiled is None else loss_attributes(compiled)
    following = _following(shapes, {**of_loss, **settings})
    client = settings.get("client", ClientSettings())
    stated = {*settings, *getattr(client, "model_fields_set", ())}
    if isinstance(client, ClientSettings):
        given = {field: getattr(client, field) for field in client.model_fields_set}
        is_for_sgd = given.get("learning_rate", 0) > GREATEST_ADAM_RATE
        client = CLIENT.changed({"optimizer": "sgd", **given} if is_for_sgd else given)
    origins = dict.fromkeys(("kind", "loss", "metrics", *ClientSettings.model_fields), DEFAULT)
    origins |= (
        dict.fromkeys(following, OF_THE_MODEL) | dict.fromkeys(of_loss, COMPILE) | dict.fromkeys(stated, OF_THE_TASK)
    )
    # An existing model is copied, because the copy may be trained.
    build = partial(copy_of, defined, shapes.example) if is_object else defined
    own = {
        "shapes": shapes,
        "origins": origins,
        "original": defined if is_object else None,
        "_build": staticmethod(build),
    }
    task: type[ShortTask] = type(
        name, (ShortTask,), attributes | following | of_loss | {**settings, "client": client} | own
    )
    if isinstance(client, ClientSettings) and task.kind in get_args(Kind):
        for attribute, value in compiled_attributes(
            task, model, compiled.outputs if compiled else outputs, shapes.ending, stated
        ).items():
            setattr(task, attribute, value)
    return task


def _following(shapes: "ModelShapes", defined: Mapping[str, Any]) -> dict[str, Any]:
    """Return what a model's shapes determine: those of the task, its default loss, and a number as the name of each class.

    A single output is a learned number, or with a sigmoid or a binary loss the second of two classes. Several outputs are numbers, or with
    sigmoids or a binary loss several labels.
    """
    attributes: dict[str, Any] = {"x": TensorSpec(name="x", shape=shapes.example)}
    *steps, answers = shapes.answer
    loss = defined.get("loss")
    is_number = answers == 1 or shapes.outputs
    if loss is None and "kind" not in defined and is_number and shapes.ending != "sigmoid":
        loss = attributes["loss"] = "mean_squared_error"
    if shapes.outputs and (loss is None or LOSSES.get(loss_named(loss) or "") == "multilabel"):
        attributes["kind"] = "multilabel"
    classes = shapes.outputs or tuple(map(str, range(max(answers, 2))))
    learning: type[Task] = type("Learning", (Task,), {"labels": classes, **attributes, **defined})
    learns = learning.kind
    if learns == "classification" and answers == 1 and loss_named(learning.loss) == CLASSES:
        attributes["loss"] = "binary_crossentropy"  # as the program is built (`edgetrain.tasks.compiler.losses`)
    attributes["labels"] = (NUMBER,) if learns == "regression" and answers == 1 else classes
    if steps and learns == "classification":
        attributes["y"] = (TensorSpec(name="y", shape=tuple(steps)),)
    return attributes
