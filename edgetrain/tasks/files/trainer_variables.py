"""The variables of a Keras task's file in that of a trainer: each has its effect, belongs to the trainer's own code, or is refused."""

import ast
import dis
from collections.abc import Iterable, Iterator, KeysView, Mapping, Sized
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from types import CodeType
from typing import Any, Final, Self

from edgetrain.contracts import TensorSpec, TrainingDefaults
from edgetrain.errors import TaskInvalid
from edgetrain.text.python_sources import tree_of

#: Variables that only a Keras task's file has -> their types there, and what a trainer does instead.
OF_KERAS: Final[dict[str, tuple[tuple[type, ...], str]]] = {
    "loss": ((str,), "compute the loss in train and in evaluate"),
    "class_weight": ((str, dict, list, tuple), "weight the classes in train"),
    "program_batch": ((int,), "give train the parameter batch_size or batches"),
    "training_defaults": ((TrainingDefaults,), "remove it, because central training does not run a trainer"),
}


@dataclass(frozen=True)
class Mentions:
    """The global `names` that some sources read, and the `words` that they have as strings or keywords, except in `metrics = ...`."""

    names: frozenset[str]
    words: frozenset[str]

    @classmethod
    def of(cls, sources: Iterable[bytes]) -> Self:
        """Parse the sources."""
        trees, names = list(map(tree_of, sources)), set[str]()
        for tree in trees:
            with suppress(SyntaxError):  # executing it gives a better message
                names.update(_globals_read(compile(tree, "", "exec", dont_inherit=True)))
        nodes = [node for tree in trees for one in tree.body if not _assigns_metrics(one) for node in ast.walk(one)]
        texts = (node.value for node in nodes if isinstance(node, ast.Constant))
        keywords = (node.arg for node in nodes if isinstance(node, ast.keyword))
        return cls(
            frozenset(names),
            frozenset(word for word in (*texts, *keywords) if isinstance(word, str)),
        )


def _globals_read(code: CodeType) -> Iterator[str]:
    yield from (step.argval for step in dis.get_instructions(code) if step.opname in ("LOAD_GLOBAL", "LOAD_NAME"))
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _globals_read(inner)


def _assigns_metrics(node: ast.stmt) -> bool:
    targets = node.targets if isinstance(node, ast.Assign) else [node.target] if isinstance(node, ast.AnnAssign) else []
    names = (inner.id for target in targets for inner in ast.walk(target) if isinstance(inner, ast.Name))
    return "metrics" in names


def check_unused(defined: Mapping[str, Any], mentions: Mentions, path: Path, *, takes_weights: bool) -> None:
    """Raise `TaskInvalid` if a file sets what only Keras tasks have, and its code does not use that variable either."""
    remedies = {name: remedy for name, (types, remedy) in OF_KERAS.items() if isinstance(defined.get(name), types)}
    if defined.get("weighted") is True and not takes_weights:
        remedies["weighted"] = "give train the parameter sample_weight"
    for name, remedy in remedies.items():
        if name not in mentions.names:
            raise TaskInvalid(f"{path}: {name} is set, but has no effect on a trainer: {remedy}")


def statistics_of(defined: Mapping[str, Any]) -> tuple[str, ...] | None:
    """Return the weights that a file names as statistics, if it does. It may also have imported the module of this name."""
    given = defined.get("statistics")
    if isinstance(given, str):
        return (given,)
    return tuple(map(str, given)) if isinstance(given, tuple | list | set | frozenset | KeysView) else None


def shapes_of(defined: Mapping[str, Any], x: TensorSpec, labels: Any, path: Path, *, reads: bool) -> dict[str, Any]:
    """Return the attribute `y`, if a file declares a class for each step or pixel. Other things of the names `x` and `y` are its own.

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
    (first, *others), kind = declared["y"], defined.get("kind", "classification")
    if others or first.name != "y" or min(first.shape, default=1) < 1:
        raise TaskInvalid(f'{path}: y is {defined["y"]!r}: expected y = (TensorSpec(name="y", shape=(height, width)),)')
    if kind != "classification" and isinstance(labels, Sized) and first.shape != (len(labels),):
        raise TaskInvalid(
            f"{path}: y has the shape {first.shape}, and the kind {kind} has one number for each of its `labels`: expected no y, or "
            "a function read(folder) for labels of any shape"
        )
    return {"y": (TensorSpec(name="y", shape=first.shape),)}


def _tensors(given: Any) -> tuple[TensorSpec, ...]:
    listed = tuple(given) if isinstance(given, tuple | list) else (given,)
    return listed if all(isinstance(one, TensorSpec) for one in listed) else ()
