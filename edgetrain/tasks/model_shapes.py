"""Find out about a task from its Keras model: the shapes of examples and outputs, and the loss.

The result is cached, as this needs TensorFlow.
"""

import hashlib
import json
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from importlib import metadata
from itertools import chain
from math import prod
from pathlib import Path
from typing import Any, Final

from edgetrain.errors import ExtraMissing, TaskInvalid
from edgetrain.support.installation import extra_command
from edgetrain.support.user_cache import cache_folder
from edgetrain.tasks.silence import quiet

#: Raised with every change of the result.
FORMAT: Final = 3


@dataclass(frozen=True)
class ModelShapes:
    """The properties of a Keras model that a task needs.

    `example` and `answer` are shapes without the batch. `activation` is the last layer's, and `loss` the one set when compiling.
    `outputs` has a name for each number if a model has several outputs. `sent` is the number of values in an update, and `frozen` the
    number of values in layers that are not trained.
    """

    example: tuple[int, ...]
    answer: tuple[int, ...]
    activation: str
    loss: Any = None
    outputs: tuple[str, ...] = ()
    sent: int = 0
    frozen: int = 0


def shapes_of(build: Callable[[], Any], source_sha256: str | None) -> ModelShapes:
    """Return a model's shapes from the user's cache folder, or build the model to find them. One without a source is always built.

    Raises:
        TaskInvalid: it is not a Keras model whose inputs and outputs have known shapes.
        ExtraMissing: Keras is not installed.
    """
    if source_sha256 is None:
        with quiet():
            return _shapes(build())
    try:
        key = [FORMAT, source_sha256, metadata.version("keras")]
    except metadata.PackageNotFoundError as error:
        raise ExtraMissing(
            f"reading a model's shapes needs keras, which is not installed: {extra_command('tasks')}"
        ) from error
    file = cache_folder("shapes") / f"{hashlib.sha256(json.dumps(key).encode()).hexdigest()[:32]}.json"
    shapes = _read(file)
    if shapes is None:
        with quiet():
            shapes = _shapes(build())
        if shapes.loss is None or isinstance(shapes.loss, str):
            _write(file, shapes)
    return shapes


def _shapes(model: Any) -> ModelShapes:
    import keras

    if not isinstance(model, keras.Model):
        raise TaskInvalid(f"the model is {type(model).__name__}: expected a Keras model")
    if not model.layers or not getattr(model, "inputs", None):
        raise TaskInvalid(
            "the model does not define the shape of an example: expected `keras.layers.Input(shape)` as its first layer"
        )
    example = _example([tuple(tensor.shape[1:]) for tensor in model.inputs])
    answers = [tuple(output.shape[1:]) for output in model.outputs]
    if not example or () in answers or None in (*example, *chain(*answers)):
        made = " and ".join(map(str, answers))
        raise TaskInvalid(f"the model's output for an example {example} is {made}: expected known dimensions")
    names = _names_of(model.output_names, answers) if len(answers) > 1 else ()
    activations = {_activation_of(output._keras_history.operation) for output in model.outputs}
    if len(answers) == 1:
        activations = {_activation_of(model.layers[-1])}
    activation = activations.pop() if len(activations) == 1 else ""
    answer = (len(names),) if names else answers[0]
    return ModelShapes(example, answer, activation, _loss_of(model), names, *_numbers_of(model))


def _activation_of(layer: Any) -> str:
    return getattr(getattr(layer, "activation", None), "__name__", "")


def _names_of(outputs: Sequence[str], answers: Sequence[tuple[int, ...]]) -> tuple[str, ...]:
    """Name each number of several outputs: after its output, with its position if the output has more than one."""
    sizes = dict(zip(outputs, map(prod, answers), strict=True))
    return tuple(name if size == 1 else f"{name}_{place}" for name, size in sizes.items() for place in range(size))


def _loss_of(model: Any) -> Any:
    """Return the loss that a model was compiled with. Several outputs must share the same one."""
    loss = getattr(model, "loss", None)
    if not isinstance(loss, dict | list | tuple):
        return loss
    losses = list(loss.values() if isinstance(loss, dict) else loss)
    if not losses or any(other != losses[0] for other in losses):
        raise TaskInvalid(
            f"the model is compiled with the losses {losses}: expected one for all outputs, or `loss`, a function that takes the "
            "numbers of all outputs in a row"
        )
    return losses[0]


def _example(inputs: Sequence[tuple[int, ...]]) -> tuple[int, ...]:
    """Return an example's shape: its last axis is the concatenation of all inputs."""
    if len(inputs) == 1:
        return inputs[0]
    if len({shape[:-1] for shape in inputs}) > 1 or () in inputs or any(None in shape for shape in inputs):
        raise TaskInvalid(
            f"the model has inputs of the shapes {', '.join(str(list(shape)) for shape in inputs)}: expected parts of an "
            "example's last axis, which differ in that axis only"
        )
    return (*inputs[0][:-1], sum(shape[-1] for shape in inputs))


def _numbers_of(model: Any) -> tuple[int, int]:
    """Count the values in trained layers, including statistics, and those in frozen ones."""
    fixed = {id(variable) for layer in model._flatten_layers() if not layer.trainable for variable in layer.variables}
    sizes = {id(variable): prod(variable.shape) for variable in model.variables if variable.dtype.startswith("float")}
    frozen = sum(size for key, size in sizes.items() if key in fixed)
    return sum(sizes.values()) - frozen, frozen


def _read(file: Path) -> ModelShapes | None:
    try:
        stored = json.loads(file.read_text(encoding="utf-8"))
        rows = {name: tuple(stored[name]) for name in ("example", "answer", "outputs")}
        return ModelShapes(**{**stored, **rows})
    except (OSError, ValueError, KeyError, TypeError):  # missing or damaged: the shapes are found again
        return None


def _write(file: Path, shapes: ModelShapes) -> None:
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        fresh = file.with_suffix(".fresh")
        fresh.write_text(json.dumps(asdict(shapes)), encoding="utf-8")
        fresh.replace(file)
    except OSError:  # without a cache it only takes longer
        return
