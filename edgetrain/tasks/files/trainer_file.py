"""Turn a file with a *trainer* into a subclass of `Task` (docs/own_trainer.md).

A trainer is a user's own training code in place of a Keras model: the functions `initial_weights`, `train`, and
`evaluate` or `predict`. Clients run this code as it is. They pass it examples as arrays, unless the file has a function
`read` that reads a client's folder itself. The parameters of `train` decide which settings of a run it gets.

`tunable` declares further settings that are the file's own. *Frozen* weights are not trained, and *statistics* are
weights that change without gradients, such as moving means. Two parameters of `train` are special: `correct` is a
function by which a strategy changes the gradients, and `dp_sgd` has the settings for private training. `from_flower`
makes the functions from an app for the framework Flower.

The checks raise `Misused` for a mistake in the file. `blamed` converts that, and any other error in its block, to a
`TaskInvalid` that names the place in the user's code.
"""

import inspect
import re
from collections.abc import Callable, Collection, Mapping
from contextlib import AbstractContextManager, nullcontext
from numbers import Integral
from pathlib import Path
from types import ModuleType
from typing import Any, ClassVar, Final

from pydantic import ValidationError

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.python_sources import globals_read
from edgetrain.common.text.validation_errors import sentence_of
from edgetrain.contracts import SAMPLE_WEIGHT, ClientSettings, TensorSpec
from edgetrain.contracts.predictions import ImageInput
from edgetrain.contracts.tasks import NO_INPUT
from edgetrain.contracts.trainers import DP_SGD, PARAMETERS, unread, without_arrays
from edgetrain.contracts.tunable import OwnValue, Tunable, convert_values
from edgetrain.errors import TaskInvalid, TaskNotFound, UsageError
from edgetrain.inputs.tables.columns import Columns
from edgetrain.models.detection.centres import OBJECT_NUMBERS
from edgetrain.models.runtime.trainers.arrays import by_name, named_arrays
from edgetrain.models.runtime.trainers.calls import Misused, blamed, seeded
from edgetrain.models.runtime.trainers.code import Code
from edgetrain.models.runtime.trainers.declarations import (
    IMAGE_INPUT,
    read_image_input,
    read_train_metrics,
    read_tunable,
)
from edgetrain.models.runtime.trainers.frozen_weights import frozen_names
from edgetrain.models.runtime.trainers.named_files import remarks_on_own_list
from edgetrain.models.runtime.trainers.parameters import FIRST, WITH_READ, defaults_of, parameters_of
from edgetrain.models.runtime.trainers.reading import read_parameters
from edgetrain.models.runtime.trainers.supplied import complete
from edgetrain.tasks.base import Examples, columns_of
from edgetrain.tasks.files.model_file import MODEL, NUMBER, ShortTask
from edgetrain.tasks.files.text_input import read_text_input
from edgetrain.tasks.files.trainer_measuring import (
    build_metric_attributes,
    should_call_predict,
    warn_about_unused_predict,
)
from edgetrain.tasks.files.trainer_variables import (
    Mentions,
    frozen_of,
    remarks_on_frozen,
    remarks_on_unused,
    shapes_of,
    statistics_of,
)

FUNCTIONS: Final = ("initial_weights", "train", "evaluate")
#: The required functions of a file that has `predict`, whose answers Edgetrain measures, in place of `evaluate`.
WITH_PREDICT: Final = ("initial_weights", "train", "predict")
#: The name of a trainer's only model.
TRAINER: Final = "trainer"
#: Variables in the file that have the same meaning as a task's attributes.
TAKEN: Final = (
    *("name", "title", "labels", "kind", "metrics", "preprocessing"),
    *("x_range", "label_column", "run_defaults", "task_origin", "input_kind", "class_thresholds"),
)
#: Variables that describe examples in arrays.
OF_ARRAYS: Final = ("example_shape", "x_range", "label_column")


class TrainerTask(ShortTask):
    """A task derived from a file's three functions and its optional `load` or `read`."""

    is_trainer = True
    code: ClassVar[Code]
    #: The folder of the file.
    folder: ClassVar[Path]
    #: The parameters of `train` that Edgetrain fills in.
    takes: ClassVar[tuple[str, ...]]
    #: Whether the file states that `train` takes steps of SGD.
    uses_sgd: ClassVar[bool]
    #: Its own settings, and the figures that its `train` reports.
    tunable: ClassVar[Mapping[str, Tunable]] = {}
    train_metrics: ClassVar[tuple[str, ...]] = ()
    #: Whether its `predict` returns answers for Edgetrain to measure.
    predicts: ClassVar[bool] = False
    #: The patterns by which the file names its frozen weights.
    frozen: ClassVar[tuple[str, ...]]
    #: The weights that the file itself names as statistics; None if it does not say.
    statistics: ClassVar[tuple[str, ...] | None]
    #: The file's `export(weights, folder)`, if it has one.
    export: ClassVar[Callable[..., Any] | None]
    #: The image that the exported graph takes.
    image_input: ClassVar[ImageInput | None] = None
    #: The text that the exported graph takes. Without `read`, these are also the task's `columns`.
    text_input: ClassVar[Columns | None] = None
    #: The file's `predict`, if it `predicts`.
    predict: ClassVar[Callable[..., Any] | None] = None
    #: Sentences about names in the file that do not have the effect which they suggest.
    remarks: ClassVar[tuple[str, ...]]

    @property
    def paths(self) -> list[str]:
        """Return the paths of its Python files, the main one first."""
        return [str(self.folder / name) for name in (self.code.main, *self.code.files)]

    def models(self) -> Mapping[str, Callable[[], Any]]:
        """Return the only model, whose builder returns weights."""
        return {TRAINER: type(self)._build}

    def load(self) -> Examples:
        """Return the result of the file's `load`.

        Raises:
            UsageError: the file has none, or reads its clients' folders.
        """
        if self.reads_own_data:
            raise UsageError(without_arrays(self.name, "it has no examples to divide among clients"))
        return super().load()

    def initial_weights(self, seed: int) -> tuple[dict[str, Array], set[str]]:
        """Call the file's function with seeded generators. Return all weights, and the names of the frozen ones.

        Raises:
            TaskInvalid: it fails, does not return named arrays, or has none for an entry of `frozen`.
        """
        function = type(self)._build
        with blamed("initial_weights", function, self.paths, TaskInvalid), seeded(seed):
            returned = by_name(function())
            return named_arrays("initial_weights", returned), frozen_names(returned, self.frozen)


def code_of(file: Path) -> Code:
    """Return a trainer's code without executing it: its file, the modules it imports from its folder, and named files.

    Raises:
        TaskNotFound: there is no such file.
        TaskInvalid: its `files` are invalid.
    """
    if file.suffix != ".py" or not file.is_file():
        raise TaskNotFound(f"{file} is not a Python file: expected the main file of a trainer")
    return Code.of_file(file)


def as_for_clients(names: Collection[str]) -> AbstractContextManager[None]:
    """Return the context in which to execute a file that has these global names.

    A trainer's file is executed with seeded generators, so that it draws the same random numbers as on clients.
    """
    return seeded(0) if _has_all_functions(names) else nullcontext()


def _has_all_functions(names: Collection[str]) -> bool:
    return any(set(functions) <= set(names) for functions in (FUNCTIONS, WITH_PREDICT))


def has_trainer(module: ModuleType) -> bool:
    """Return whether a file is meant as a trainer.

    One with a Keras model may use one or two of the names for other things.
    """
    found = {name for name in (*FUNCTIONS, *WITH_PREDICT, MODEL) if callable(vars(module).get(name))}
    if MODEL in found:
        # A `model` with `state_dict` is PyTorch's, so the file cannot be a Keras task.
        return _has_all_functions(found) or hasattr(vars(module)[MODEL], "state_dict")
    # Without a model, one of the functions is enough, so that an incomplete trainer is told what it lacks.
    return bool(found - {"predict"})


def trainer_task(module: ModuleType, path: Path) -> type[TrainerTask]:
    """Return the task of a file with a trainer.

    Args:
        module: The executed file.
        path: Its path, for messages and the task's default name.

    Raises:
        TaskInvalid: a function or a variable is missing or wrong.
    """
    # First the functions and their signatures are checked, then the variables and their combinations with the
    # parameters of `train`. Last, all of that becomes the attributes of a class.
    defined = vars(module)
    full = path.absolute()
    needed = WITH_PREDICT if callable(defined.get("predict")) else FUNCTIONS
    if missing := [name for name in needed if not callable(defined.get(name))]:
        raise TaskInvalid(
            f"{path} has no function {missing[0]}: expected {', '.join(FUNCTIONS)} or predict (docs/own_trainer.md), "
            "or a Keras `model`"
        )
    # A `train` from `from_flower` brings its own `read` and `metrics`, which this adds to the module.
    supplied = complete(module)
    code = code_of(full)
    reads = _has_read(module)
    # The names that the code uses. They show whether a variable is meant for Edgetrain, or for the code itself.
    mentions = Mentions.of(code.files.values())
    used_globals = globals_read(code.files[code.main])
    predicts = should_call_predict(defined, mentions, reads=reads)
    with blamed("its definition", None, [str(path)], TaskInvalid):
        _check_call(module, "initial_weights", ())
        supplied.check(module, full.parent, code.named)
        if reads:
            # This call only checks the signature. `FIRST` is (weights, x, y), and `WITH_READ` is (weights, data): a
            # `train` that still names x and y gets an error that explains the difference.
            read_parameters(module.read)
            if tuple(inspect.signature(module.train).parameters)[1:3] == FIRST[1:]:
                _check_call(module, "train", WITH_READ)
        if callable(defined.get("evaluate")):
            _check_call(module, "evaluate", WITH_READ if reads else FIRST)
        if predicts:
            _check_call(module, "predict", WITH_READ if reads else FIRST[:2])
        tunable = read_tunable(module)
        train_metrics = read_train_metrics(module)
        parameters = parameters_of("train", module.train, WITH_READ if reads else FIRST, (*PARAMETERS, *tunable))
        text_input = read_text_input(module, full.parent)
        own_defaults = _read_own_defaults(tunable, parameters, supplied.run_config)
        # From here on, `parameters` has only the settings that Edgetrain defines.
        parameters = {name: parameter for name, parameter in parameters.items() if name not in tunable}
    settings: dict[str, Any] = {name: defined[name] for name in TAKEN if name in defined}
    name = settings.get("name", path.stem)
    kind = settings.get("kind", "classification")
    if kind == "detection" and (reads or not predicts):
        raise TaskInvalid(
            f"{path}: kind is 'detection': expected example_shape and a predict that returns boxes, and no read, "
            "because Edgetrain reads the images and computes AP (docs/own_trainer.md#detectors)"
        )
    default_labels: tuple[str, ...] | None = None
    if kind == "regression":
        default_labels = (NUMBER,)
    elif reads:
        default_labels = ()
    labels = settings.get("labels", default_labels)
    if labels is None:
        raise TaskInvalid(f'{path} has no labels: expected the names of the classes, such as labels = ["no", "yes"]')
    uses_sgd = defined.get("uses_sgd", False)
    if not isinstance(uses_sgd, bool) or (uses_sgd and "learning_rate" not in parameters):
        raise TaskInvalid(
            f"{path}: uses_sgd is {uses_sgd!r}: expected False, or True and a train with the parameter learning_rate"
        )
    if DP_SGD in parameters and (
        "seed" in parameters or parameters[DP_SGD].default not in (None, inspect.Parameter.empty)
    ):
        raise TaskInvalid(
            f"{path}: train takes {DP_SGD}: expected it with the default None, since the run sets the noise, "
            "and without the parameter seed, since a seed can be guessed; the global generators are seeded in secret"
        )
    if parameters.keys() >= {"correct", "proximal_mu"}:
        raise TaskInvalid(
            f"{path}: train takes correct and proximal_mu: expected only correct, which adds FedProx's term"
        )
    if text_input is not None and isinstance(defined.get(IMAGE_INPUT), Mapping):
        raise TaskInvalid(f"{path} has text_input and image_input: expected only one of them")
    example = _describe_own_data(module, parameters, path) if reads else _describe_example(defined, text_input, path)
    with blamed("its definition", None, [str(path)], TaskInvalid):
        image_input = read_image_input(module, None if reads else example["x"].shape)
    attributes: dict[str, Any] = {
        "title": re.sub(r"[-_]+", " ", str(name)).strip().capitalize(),
        "preprocessing": {},
        **settings,
        **example,
        **shapes_of(defined, example["x"], labels, path, reads=reads),
        **build_metric_attributes(defined, labels, path, predicts=predicts),
        **(_describe_detector(example["x"], path) if kind == "detection" else {}),
        "image_input": image_input,
        "text_input": text_input,
        "name": name,
        "kind": kind,
        "labels": tuple(map(str, labels)) if isinstance(labels, range) else labels,
        "client": _read_client_settings(defined.get("client", ClientSettings()), parameters, path).changed(
            {"tunable": own_defaults}
        ),
        "tunable": tunable,
        "train_metrics": train_metrics,
        "weighted": SAMPLE_WEIGHT in parameters,
        "code": code,
        "folder": full.parent,
        "takes": tuple(parameters),
        "uses_sgd": uses_sgd,
        # A Flower `ClientApp` loads its data while it trains, so only its results show the number of examples.
        "counts_own_data": supplied.read is not None,
        "statistics": statistics_of(defined, used_globals),
        "frozen": frozen_of(defined, used_globals, path),
        "remarks": (
            *remarks_on_own_list(code.files[code.main]),
            *remarks_on_frozen(defined, used_globals),
            *warn_about_unused_predict(defined, mentions, predicts=predicts),
            *remarks_on_unused(defined, mentions, takes_weights=SAMPLE_WEIGHT in parameters),
        ),
        "export": staticmethod(module.export) if callable(defined.get("export")) else None,
        "predict": staticmethod(module.predict) if predicts else None,
        "_build": staticmethod(module.initial_weights),
        "_load": staticmethod(seeded(0)(module.load)) if callable(defined.get("load")) else None,
        "__module__": module.__name__,
    }
    return type(path.stem, (TrainerTask,), attributes)


def _describe_detector(x: TensorSpec, path: Path) -> dict[str, Any]:
    """Return the attributes of a trainer that finds objects.

    Its labels have room for the most objects that any image may have, so that their shape does not depend on the data.
    """
    if x.shape[2:] != (3,):
        raise TaskInvalid(f"{path}: example_shape is {x.shape}: expected (height, width, 3) for a detector")
    y = TensorSpec(name="y", shape=(limits.PICTURE_OBJECTS, OBJECT_NUMBERS))
    return {"y": (y,), "x_range": (0.0, 255.0), "validation_share": limits.VALIDATION_SHARE}


def _read_own_defaults(
    tunable: Mapping[str, Tunable], parameters: Mapping[str, inspect.Parameter], run_config: Mapping[str, Any]
) -> dict[str, OwnValue]:
    """Return the defaults of the file's own settings, from the signature of `train` or a Flower app's `run_config`."""
    defaults = {
        **run_config,
        **{
            name: parameter.default
            for name, parameter in parameters.items()
            if parameter.default is not parameter.empty
        },
    }
    if missing := [name for name in tunable if name not in defaults]:
        raise Misused(
            f"tunable has {missing[0]}: expected a parameter of train with a default, "
            "or an entry of a Flower app's run_config"
        )
    try:
        return convert_values({name: defaults[name] for name in tunable}, tunable)
    except ValueError as error:
        raise Misused(f"the default of {error}") from error


def _has_read(module: ModuleType) -> bool:
    """Return whether a file reads its clients' folders.

    One that takes arrays may use the name `read` for something else.
    """
    has_shape = "example_shape" in vars(module) or columns_of(module) is not None
    takes_arrays = not callable(vars(module).get("evaluate")) or _accepts(module.evaluate, FIRST)
    return callable(vars(module).get("read")) and not (has_shape and takes_arrays)


def _accepts(function: Callable[..., Any], arguments: tuple[str, ...]) -> bool:
    try:
        signature = inspect.signature(function)
        is_weighted = arguments == FIRST and SAMPLE_WEIGHT in signature.parameters
        signature.bind(*arguments, **({SAMPLE_WEIGHT: None} if is_weighted else {}))
    except TypeError, ValueError:
        return False
    return True


def _check_call(module: ModuleType, name: str, arguments: tuple[str, ...]) -> None:
    """Raise `Misused` if the file's function with this name cannot be called with these positional arguments."""
    function = getattr(module, name)
    if not _accepts(function, arguments):
        why = ", because the file has `read`" if arguments == WITH_READ else ""
        if arguments == FIRST and _accepts(function, WITH_READ):
            why = ", or a function read(folder) that returns the data"
        raise Misused(
            f"{name} takes {inspect.signature(function)}: expected {name}({', '.join(arguments)}){why}", function
        )


def _describe_own_data(module: ModuleType, parameters: Mapping[str, inspect.Parameter], path: Path) -> dict[str, Any]:
    """Return the attributes of a task with `read`, whose examples Edgetrain does not see."""
    unused: list[str] = [name for name in OF_ARRAYS if name in vars(module)]
    if columns_of(module):
        unused.append("columns")
    if unused:
        raise TaskInvalid(
            f"{path}: {unused[0]} has no effect, because the file has `read`: "
            "remove it, or rename it if your code uses it"
        )
    if SAMPLE_WEIGHT in parameters:
        raise TaskInvalid(f"{path}: train takes {SAMPLE_WEIGHT}: expected the weights in what `read` returns")
    return {"reads_own_data": True, "x": NO_INPUT, "y": (), "metrics": vars(module).get("metrics", ())}


def _describe_example(defined: Mapping[str, Any], text_input: Columns | None, path: Path) -> dict[str, Any]:
    """Return the attributes that describe an example: from `example_shape`, a table's `columns`, or `text_input`."""
    columns = defined.get("columns")
    if isinstance(columns, Columns) and columns.tokenizer is not None:
        raise TaskInvalid(f"{path}: its columns have a tokenizer: expected text_input, by which a trainer gets tokens")
    if text_input is not None:
        unused = [name for name in ("example_shape", "x_range") if name in defined]
        if isinstance(columns, Columns):
            unused.append("columns")
        if unused:
            raise TaskInvalid(f"{path}: {unused[0]} has no effect, because text_input describes an example: remove it")
        columns = text_input
    table = {"columns": columns} if isinstance(columns, Columns) else {}
    shape = defined.get("example_shape", (table["columns"].width,) if table else None)
    if not isinstance(shape, tuple | list) or not all(isinstance(size, Integral) and int(size) > 0 for size in shape):
        raise TaskInvalid(
            f"{path}: example_shape is {'missing' if shape is None else repr(shape)}: "
            "expected the shape of one example, such as example_shape = (28, 28) or (13,); or a function read(folder)"
        )
    return {"x": TensorSpec(name="x", shape=tuple(map(int, shape))), **table}


def _read_client_settings(stated: Any, parameters: Mapping[str, inspect.Parameter], path: Path) -> ClientSettings:
    """Return the task's settings: the file's `client`, or else the defaults of `train`."""
    if callable(stated):  # a Flower user may well name a function `client`; it is then not a setting
        stated = ClientSettings()
    if not isinstance(stated, ClientSettings):
        raise TaskInvalid(f"{path}: client is {type(stated).__name__}: expected ClientSettings")
    for setting in sorted(stated.model_fields_set):
        if (reason := unread(tuple(parameters), setting)) is not None:
            raise TaskInvalid(f"{path}: client.{reason}")
    try:
        return ClientSettings(
            **defaults_of(parameters) | {name: getattr(stated, name) for name in stated.model_fields_set}
        )
    except ValidationError as error:
        raise TaskInvalid(f"{path}: a default of train: {sentence_of(error, ClientSettings)}") from error
