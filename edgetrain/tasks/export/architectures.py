"""Store a Keras model's architecture as data, so that its versions can be exported without the task's file.

The file is safetensors. Its header has Keras's description of the layers, and its tensors are the weights that no
training changes. Loading it must run no code, so a description may name only Keras's own layers and their settings. For
a model that needs anything else, the file only records why (`NeedsCode`).

A task's *builder* is its function that returns the Keras model, and `spec` is its `task.json`. A *backbone* is a
pretrained network within the model. Its layers have its name in the attribute `MARK`, which exports need, and which
Keras does not store. So the description has these marks too.

Importing this module imports TensorFlow.
"""

import json
import re
import zipfile
from collections.abc import Iterator
from inspect import isfunction
from pathlib import Path
from typing import Any, Final

import keras
import numpy as np
import safetensors.numpy

from edgetrain import keys
from edgetrain.common.text.names import listed
from edgetrain.contracts import TaskSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.tasks.compiler.variables import program_variables, weight_specs
from edgetrain.tasks.export.inlining import inline_our_layers
from edgetrain.tasks.export.keras_files import Weights, bound_answers, compare_outputs
from edgetrain.tasks.keras_internals import layers_within
from edgetrain.tasks.models import adapt_to_examples
from edgetrain.tasks.pretrained.kernel_grids import fits_half
from edgetrain.tasks.pretrained.table import MARK

#: The entry of the header with the description.
DESCRIPTION: Final = "architecture"
#: The modules from which a description may name something.
#: Keras's safe mode alone would also allow its helpers for files and downloads.
ALLOWED_MODULES: Final = re.compile(
    r"keras|keras\.(layers|activations|initializers|regularizers|constraints|ops|dtype_policies)"
    r"|keras\.src\.(models\.functional|ops\.(core|image|linalg|math|nn|numpy))"
)
#: Keras's classes that load or hold code, or read a file.
REFUSED_CLASSES: Final = frozenset(
    {"Lambda", "TFSMLayer", "TorchModuleWrapper", "JaxLayer", "FlaxLayer"}
    | {"StringLookup", "IntegerLookup", "TextVectorization"}
)
#: The names with which Keras describes plain values.
PLAIN_VALUES: Final = frozenset(
    {"__keras_tensor__", "__tensor__", "__numpy__", "__tuple__", "__slice__", "__ellipsis__", "__bytes__"}
)


class NeedsCode(Exception):
    """Stored data are not enough to build a model. The message completes "because"."""


def encode_architecture(model: Any, spec: TaskSpec) -> bytes:
    """Return the architecture file of a model as its builder returned it.

    If the model needs the user's code, the file only says why.
    """
    try:
        # `adapt_to_examples` gives the model one input and one output, as in the training program.
        description, constants = _describe(adapt_to_examples(model, spec.x), spec)
    except NeedsCode as reason:
        description = {"needs_code": str(reason)}
        constants = {}
    return safetensors.numpy.save(constants, {DESCRIPTION: json.dumps(description)})


def build_from_architecture(body: bytes, spec: TaskSpec, weights: Weights, frozen: bytes | None) -> Any:
    """Return the Keras model of an architecture file, with a version's weights.

    The result is compared with `frozen` on random examples. A difference, like any error from a damaged file, becomes
    `NeedsCode`, because the task's own code is then the way to get the model.

    Args:
        body: The bytes of the architecture file.
        spec: The version's `task.json`.
        weights: The version's trained weights.
        frozen: The version's `model.tflite`, with which the result is compared, if it has one.

    Raises:
        NeedsCode: the model has code of the user's own, or the file does not give the version's model.
    """
    try:
        description = _read_description(body)
        if "needs_code" in description:
            raise NeedsCode(description["needs_code"])
        _refuse_code(description["model"])
        model = keras.saving.deserialize_keras_object(description["model"], safe_mode=True)
        constants = safetensors.numpy.load(body)
        # `trained` has, for each of the model's weights, its name in the version, or None if it is a constant. The
        # constants are stored under their positions.
        for position, (variable, name) in enumerate(zip(model.weights, description["trained"], strict=True)):
            variable.assign(constants[str(position)].astype(variable.dtype) if name is None else weights[name])
        for layer, backbone in zip(layers_within(model), description["backbones"], strict=True):
            if backbone is not None:
                setattr(layer, MARK, backbone)
            if hasattr(layer, "finalize_state"):  # Normalization computes values from its weights
                layer.finalize_state()
        model = bound_answers(model, spec)
        compare_outputs("it", lambda x: model(x, training=False), model, spec, frozen)
    except (KeyError, TypeError, ValueError, ProgramInvalid, safetensors.SafetensorError) as error:
        raise NeedsCode(f"its {keys.ARCHITECTURE_FILE} does not give its model ({_shorten(error)})") from error
    return model


def load_keras_file(path: Path, spec: TaskSpec, frozen: bytes | None) -> Any:
    """Return the model in a `.keras` file, without running code from it.

    It is compared with `frozen`, the version's `model.tflite`.

    Raises:
        NeedsCode: the model has code of the user's own, or the file does not give the version's model.
    """
    try:
        with zipfile.ZipFile(path) as archive:
            _refuse_code(_drop_compile_settings(json.loads(archive.read("config.json"))))
        model = keras.models.load_model(path, compile=False, safe_mode=True)
        # Heads are a model's several outputs. The training program joins them into one row, and so does `frozen`.
        if spec.heads:
            model = adapt_to_examples(model, spec.x)
        compare_outputs("it", lambda x: model(x, training=False), model, spec, frozen)
    except (KeyError, TypeError, ValueError, ProgramInvalid, zipfile.BadZipFile) as error:
        raise NeedsCode(f"its {path.name} does not give its model ({_shorten(error)})") from error
    return model


def _describe(model: Any, spec: TaskSpec) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return a model's description, and the weights that training does not change, by their positions."""
    # A version's weights are assigned by name, so the names and shapes have to be the same.
    if weight_specs(model) != spec.weights:
        raise NeedsCode("its weights are not those of the training program")
    names = {id(variable): name for name, variable in program_variables(model).items()}
    try:
        # This replaces Edgetrain's own layers by Keras's operations. The variables stay the same objects, so `names`
        # still applies.
        model = inline_our_layers(model)
        _refuse_own_layers(model)
        # The round trip fails here for what JSON cannot hold, and gives the form that a reader of the file will get.
        config = json.loads(json.dumps(_drop_compile_settings(keras.saving.serialize_keras_object(model))))
    except NeedsCode:
        raise
    except Exception as error:  # the `get_config` of a user's initializer or loss may raise anything
        raise NeedsCode(f"Keras cannot describe it ({_shorten(error)})") from error
    _refuse_code(config)
    constants = {}
    for position, variable in enumerate(model.weights):
        if id(variable) not in names:
            values = np.asarray(variable.numpy())
            # `fits_half` is true only for large arrays that float16 holds exactly, so nothing is rounded.
            constants[str(position)] = values.astype(np.float16) if fits_half(values) else values
    description = {
        "model": config,
        "trained": [names.get(id(variable)) for variable in model.weights],
        "backbones": [getattr(layer, MARK, None) for layer in layers_within(model)],
    }
    return description, constants


def _read_description(body: bytes) -> dict[str, Any]:
    """Return the description in the header of a safetensors file, which begins with its length."""
    length = int.from_bytes(body[:8], "little")
    return dict(json.loads(json.loads(body[8 : 8 + length])["__metadata__"][DESCRIPTION]))


def _drop_compile_settings(config: Any) -> Any:
    """Return a description without losses, metrics and optimizers, which predictions do not need."""
    if isinstance(config, dict):
        return {name: _drop_compile_settings(value) for name, value in config.items() if name != "compile_config"}
    if isinstance(config, list | tuple):
        return [*map(_drop_compile_settings, config)]
    return config


def _refuse_own_layers(model: Any) -> None:
    """Raise `NeedsCode` for a layer or an activation of the user's own.

    This comes before Keras describes the model, which would call such a layer's code or store its bytecode.
    """
    kinds = dict.fromkeys(map(type, layers_within(model)))
    refused = [
        member.__name__
        for member in kinds
        if not member.__module__.startswith("keras.") or member.__name__ in REFUSED_CLASSES
    ]
    for layer in layers_within(model):
        activations = (value for name, value in vars(layer).items() if name.endswith("activation"))
        refused += [
            member.__name__
            for member in activations
            if isfunction(member) and not member.__module__.startswith("keras.")
        ]
    if refused:
        raise NeedsCode(f"its model has {listed([*dict.fromkeys(refused)])}")


def _refuse_code(config: Any) -> None:
    """Raise `NeedsCode` if a description names anything but Keras's layers and their settings."""
    if refused := [*dict.fromkeys(_list_code(config))]:
        raise NeedsCode(f"its model has {listed(refused)}")


def _list_code(config: Any) -> Iterator[str]:
    """Yield the name of each class or function in a description that is not allowed."""
    if isinstance(config, list):
        for item in config:
            yield from _list_code(item)
    if not isinstance(config, dict):
        return
    kind = config.get("class_name")
    is_allowed = kind not in REFUSED_CLASSES and ALLOWED_MODULES.fullmatch(str(config.get("module")))
    if kind is not None and kind not in PLAIN_VALUES and not is_allowed:
        # Keras describes a function with the class name `function`, and has its own name in `config`.
        yield str(config.get("config") if kind == "function" else kind)
    yield from _list_code([*config.values()])


def _shorten(error: Exception) -> str:
    """Return the first line of an error. Keras's have the whole description below it."""
    return str(error).strip().partition("\n")[0][:200] or type(error).__name__
