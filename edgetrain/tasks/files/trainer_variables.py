"""Read the optional variables of a trainer, which is a task's file with its own training code.

A variable such as `frozen` or `statistics` may be a setting for Edgetrain, or just a name that the trainer's code uses
for something else. Its type, and whether the code reads it, decide which. A setting that has no effect gets a remark.
Throughout, `defined` holds the file's variables by name, and `used` the global names that its code reads.

`frozen` has the names or patterns of weights that are never trained, and so never sent in an update. `statistics` names
weights that are measured rather than learned, such as moving averages. `path` names the file in errors.
"""

import ast
from collections.abc import Collection, Iterator, KeysView, Mapping, Sized
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Self

from edgetrain.common.text.python_sources import globals_read, tree_of
from edgetrain.contracts import TensorSpec, TrainingDefaults
from edgetrain.errors import TaskInvalid

#: Variables that only a Keras task's file has -> their types there, and what a trainer does instead.
OF_KERAS: Final[dict[str, tuple[tuple[type, ...], str]]] = {
    "loss": ((str,), "compute the loss in train and in evaluate"),
    "class_weight": ((str, dict, list, tuple), "weight the classes in train"),
    "average_boxes": ((bool,), "average the boxes in predict"),
    "program_batch": ((int,), "give train the parameter batch_size or batches"),
    "training_defaults": ((TrainingDefaults,), "remove it, because central training does not run a trainer"),
}


@dataclass(frozen=True)
class Mentions:
    """The names and strings that a trainer's sources use.

    `names` are the global names that they read. `words` are their strings and the names of their keyword arguments,
    except those in `metrics = ...`. `trainer_measuring.py` looks for the metrics' names among the words, to guess
    whether the trainer's `evaluate` returns them, so their declaration must not count.
    """

    names: frozenset[str]
    words: frozenset[str]

    @classmethod
    def of(cls, sources: Collection[bytes]) -> Self:
        """Parse the sources, which are the contents of the trainer's Python files."""
        trees = map(tree_of, sources)
        nodes = [node for tree in trees for one in tree.body if not _assigns_metrics(one) for node in ast.walk(one)]
        texts = (node.value for node in nodes if isinstance(node, ast.Constant))
        keywords = (node.arg for node in nodes if isinstance(node, ast.keyword))
        return cls(
            frozenset(name for source in sources for name in globals_read(source)),
            frozenset(word for word in (*texts, *keywords) if isinstance(word, str)),
        )


def _assigns_metrics(node: ast.stmt) -> bool:
    if isinstance(node, ast.Assign):
        targets = node.targets
    elif isinstance(node, ast.AnnAssign):
        targets = [node.target]
    else:
        return False
    names = (inner.id for target in targets for inner in ast.walk(target) if isinstance(inner, ast.Name))
    return "metrics" in names


def remarks_on_unused(defined: Mapping[str, Any], mentions: Mentions, *, takes_weights: bool) -> Iterator[str]:
    """Yield a sentence for each variable that only Keras tasks have, and that the file's code does not use either.

    `takes_weights` is whether the trainer's `train` has the parameter `sample_weight`, which `weighted` needs.
    """
    remedies = {name: remedy for name, (types, remedy) in OF_KERAS.items() if isinstance(defined.get(name), types)}
    if defined.get("weighted") is True and not takes_weights:
        remedies["weighted"] = "give train the parameter sample_weight"
    for name, remedy in remedies.items():
        if name not in mentions.names:
            yield f"`{name}` is set, but has no effect on a trainer: {remedy}."


def frozen_of(defined: Mapping[str, Any], used: Collection[str], path: Path) -> tuple[str, ...]:
    """Return the patterns in a file's `frozen`.

    The variable belongs to the trainer's code, and is ignored, if the code reads it, or if it is neither a string nor a
    collection. A single string is taken for a mistaken setting, and is refused.

    Raises:
        TaskInvalid: it is not a list of strings.
    """
    value = defined.get("frozen")
    if "frozen" in used or not isinstance(value, str | list | tuple | set | frozenset):
        return ()
    if not _are_names(value):
        raise TaskInvalid(
            f"{path}: frozen is {str(value)[:60]}: expected a list of names or patterns, "
            'such as frozen = ["backbone.*"]'
        )
    return tuple(sorted(value))


def remarks_on_frozen(defined: Mapping[str, Any], used: Collection[str]) -> Iterator[str]:
    """Yield a sentence if a file's `frozen` may be meant for Edgetrain, but is taken for the code's own."""
    if "frozen" in used and (value := defined.get("frozen")) and _are_names(value):
        yield (
            "`frozen` keeps no weights from travelling, because the code uses it as a variable of its own. "
            "If it should, give the code "
            'another name: frozen = FIXED = ["backbone.*"].'
        )


def _are_names(value: Any) -> bool:
    return isinstance(value, list | tuple | set | frozenset) and all(isinstance(name, str) for name in value)


def statistics_of(defined: Mapping[str, Any], used: Collection[str]) -> tuple[str, ...] | None:
    """Return the names of the weights that a file declares as statistics, or None if it declares none.

    If the code reads the variable `statistics`, it counts as a declaration only if it is a list or a tuple.
    """
    value = defined.get("statistics")
    if "statistics" in used and not isinstance(value, tuple | list):
        return None
    if isinstance(value, str):
        return (value,)
    return tuple(map(str, value)) if isinstance(value, tuple | list | set | frozenset | KeysView) else None


def shapes_of(defined: Mapping[str, Any], x: TensorSpec, labels: Any, path: Path, *, reads: bool) -> dict[str, Any]:
    """Return the task's attribute `y` in a dict, if the file declares its labels' shape, as for a class for each pixel.

    Variables named `x` or `y` are ignored unless they hold a `TensorSpec`. A declared `x` is only checked.

    Args:
        defined: The file's variables.
        x: The input that follows from the file's other settings, such as `example_shape`.
        labels: The names of the task's classes or numbers.
        path: The file.
        reads: Whether the file has a function `read`, with which it loads data of any shape itself.

    Raises:
        TaskInvalid: the task cannot have the declared shapes.
    """
    declared = {name: tensors for name in ("x", "y") if (tensors := _tensors(defined.get(name)))}
    if declared and reads:
        raise TaskInvalid(f"{path}: {min(declared)} has no effect, because the file has `read`: remove it")
    if "x" in declared and [tensor.shape for tensor in declared["x"]] != [x.shape]:
        raise TaskInvalid(f"{path}: x has another shape than example_shape, {x.shape}: remove it")
    if "y" not in declared:
        return {}
    first, *others = declared["y"]
    kind = defined.get("kind", "classification")
    if others or first.name != "y" or min(first.shape, default=1) < 1:
        raise TaskInvalid(f'{path}: y is {defined["y"]!r}: expected y = (TensorSpec(name="y", shape=(height, width)),)')
    if kind != "classification" and isinstance(labels, Sized) and first.shape != (len(labels),):
        raise TaskInvalid(
            f"{path}: y has the shape {first.shape}, and the kind {kind} has one number for each of its `labels`: "
            "expected no y, or a function read(folder) for labels of any shape"
        )
    return {"y": (TensorSpec(name="y", shape=first.shape),)}


def _tensors(value: Any) -> tuple[TensorSpec, ...]:
    """Return a variable's `TensorSpec`s, of which it may hold one or a sequence. For any other value there are none."""
    listed = tuple(value) if isinstance(value, tuple | list) else (value,)
    return listed if all(isinstance(one, TensorSpec) for one in listed) else ()
