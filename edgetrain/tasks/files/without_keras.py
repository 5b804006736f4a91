"""Get a task's name and its own data from a file that imports Keras, without importing Keras.

`stated_name` reads the name from the file's syntax tree. `own_examples` executes the file statement by statement, and
skips those that need Keras. That could give other data than the whole file does, so the data are compared with a
remembered checksum. The data themselves are not cached, because a cache would outlive their erasure (ADR 29).

This saves the seconds that importing Keras takes. A *stand-in* is a task that was restored from remembered attributes
without executing its file, and `real_task` executes the file for it. `remember` and `recall` keep a value between
processes, by file and topic, until something changes that the file depends on. A file is *short*, and gives a
`ShortTask`, if it defines `model` and perhaps `load` at its top level, and not a subclass of `Task`.
"""

import ast
import hashlib
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from importlib.abc import MetaPathFinder
from pathlib import Path
from types import ModuleType
from typing import Any, Final

import numpy as np

from edgetrain.common.text.python_sources import content_of, read_sources, tree_of
from edgetrain.ids import is_id
from edgetrain.migrations.task_files.defaults import migrate_source
from edgetrain.migrations.task_files.imports import provide_moved_modules
from edgetrain.models.runtime.trainers.calls import seeded
from edgetrain.tasks.base import Examples, Task
from edgetrain.tasks.calls import load_examples
from edgetrain.tasks.files.beside import make_importable
from edgetrain.tasks.files.memory import recall, remember
from edgetrain.tasks.files.model_file import KERAS, MODEL, SEED, ShortTask
from edgetrain.tasks.files.observations import is_installed
from edgetrain.tasks.files.recording import OF_KERAS
from edgetrain.tasks.files.stand_ins import changes_of, is_stand_in, known_file, real_task

TOPIC: Final = "examples"
#: In place of a checksum: only the whole file gives the examples.
NEEDS_KERAS: Final = ""


def own_examples(task: Task) -> Examples:
    """Return a task's own data as `load_examples` does.

    For a stand-in, only the statements of its file that work without Keras are executed.
    Their examples are used if they have the checksum of those that the whole file gave.
    A file's `load` gets seeded generators, whether or not a build has seeded them before.
    """
    file = known_file(task)
    # Nothing is remembered for a task that does not come from `known_task`.
    if file is None:
        return load_examples(task)
    # This is a checksum, or None if nothing is remembered, or the empty `NEEDS_KERAS`.
    expected = recall(file, TOPIC) if is_stand_in(task) else None
    checksum_without_keras = None
    if expected and (examples := _without_keras(task, file)) is not None:
        checksum_without_keras = _checksum(examples)
        if checksum_without_keras == expected:
            return examples
    task = real_task(task)
    with seeded(SEED):
        # Keras has its own generator. It is seeded only if Keras is imported already.
        if (keras := sys.modules.get("keras")) is not None:
            keras.utils.set_random_seed(SEED)
        examples = load_examples(task)
    checksum = _checksum(examples)
    # Once the short cut has failed or given other data than the whole file, later processes do not try it.
    may_skip_keras = expected is None or checksum_without_keras == checksum
    remember(file, TOPIC, checksum if may_skip_keras else NEEDS_KERAS)
    return examples


def stated_name(path: Path) -> str | None:
    """Return the name of the task in a file with a Keras `model`, without executing the file.

    It is the string assigned to `name`, or else the file's name. Return None if the file's text leaves any doubt.
    """
    if not path.is_file() or not KERAS.search(source := path.read_bytes()):
        return None
    name = path.stem
    is_short = False
    for statement in tree_of(source).body:
        match statement:
            case ast.Assign(targets=[ast.Name(id="name")], value=ast.Constant(str(text))):
                name = text
            case ast.FunctionDef(name=defined) | ast.Assign(targets=[ast.Name(id=defined)]) if (
                defined == MODEL and not any(map(_may_name, _in_module(statement)))
            ):
                is_short = True
            # Any other statement that may set `name` or define a task's class leaves a doubt.
            case _ if any(map(_may_name, _in_module(statement))):
                return None
    return name if is_short and is_id(name) else None


def _in_module(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the nodes of a statement that can affect the module's variables, without descending into definitions."""
    yield node
    if isinstance(node, ast.FunctionDef | ast.ClassDef):
        yield from (inner for inner in ast.walk(node) if isinstance(inner, ast.Global))
    else:
        for child in ast.iter_child_nodes(node):
            yield from _in_module(child)


def _may_name(node: ast.AST) -> bool:
    """Return whether a node may set the variable `name`, or define a task's class."""
    match node:
        case ast.Name(id="name", ctx=ast.Store()) | ast.Name(id="globals" | "vars" | "locals" | "exec") | ast.Global():
            return True
        case ast.alias(name=name, asname=other):
            return (other or name) in ("name", "*")
        case ast.ClassDef(bases=bases):
            # A class may be a task, unless all its bases are evidently Keras's.
            return not all(ast.unparse(base).startswith(("keras.", "tf.", "layers.")) for base in bases)
    return False


def _checksum(examples: Examples) -> str:
    total = hashlib.sha256()
    for array in map(np.asarray, (part for part in vars(examples).values() if part is not None)):
        total.update(f"{array.dtype} {array.shape}".encode())
        total.update(np.ascontiguousarray(array).data)
    return total.hexdigest()


def _without_keras(task: Task, file: Path) -> Examples | None:
    """Return the examples that the rest of the file gives, or None if it fails.

    The whole file then shows whether that is an error.
    """
    # These are the sources of the modules that the file imports from its folder, by name. The file's own has the key
    # "".
    sources = read_sources(file)
    name = type(task).__module__
    make_importable(file.parent, sources.keys() - {""})
    provide_moved_modules(sources.values())
    source = migrate_source(file, content_of(sources[""]))
    variables: dict[str, Any] = {"__name__": name, "__file__": str(file)}
    statements = [part for node in tree_of(source).body for part in _parts_of(node)]
    # Each statement is compiled by itself, so each needs the file's imports from `__future__` in front of it.
    futures = [node for node in statements if isinstance(node, ast.ImportFrom) and node.module == "__future__"]
    with _keras_refused():
        with seeded(SEED):
            for statement in statements:
                # A statement that needs Keras is skipped, and so is one that fails because an earlier one was skipped.
                with suppress(*FAILURES):
                    code = compile(ast.Module([*futures, statement], []), str(file), "exec", dont_inherit=True)
                    exec(code, variables)  # noqa: S102 (the user's own file)
        with suppress(*FAILURES), seeded(SEED):
            # The stand-in's own `load` would execute the whole file, so it is replaced by the one that was just
            # defined.
            if isinstance(task, ShortTask):
                return load_examples(task.changed(load=ShortTask.load, _load=staticmethod(variables["load"])))
            # Otherwise the file defines the task's class. A new instance gets the attributes that were changed on the
            # stand-in, such as the classes of its data.
            return load_examples(variables[type(task).__name__]().changed(**changes_of(task)))
    return None


def _parts_of(statement: ast.stmt) -> list[ast.stmt]:
    """Return a statement, or one for each module of `import keras, numpy`."""
    if isinstance(statement, ast.Import):
        return [ast.copy_location(ast.Import([name]), statement) for name in statement.names]
    return [statement]


class _KerasNeeded(BaseException):
    """Ends a statement that imports Keras. The user's `except Exception` does not catch a `BaseException`."""


#: How a part of a file may end without Keras. Some files exit if they cannot import it.
FAILURES: Final = (_KerasNeeded, Exception, SystemExit)


class _Refusing(MetaPathFinder):
    def find_spec(self, name: str, _path: Sequence[str] | None, _target: ModuleType | None = None, /) -> None:
        """Refuse Keras, and leave other modules to the other finders."""
        if name in OF_KERAS:
            raise _KerasNeeded


@contextmanager
def _keras_refused() -> Iterator[None]:
    """Refuse to import Keras during the block, and drop the user's modules that were imported without it."""
    before = {*sys.modules}
    sys.meta_path.insert(0, finder := _Refusing())
    try:
        yield
    finally:
        sys.meta_path.remove(finder)
        # Such a module may be incomplete without Keras, so the whole file has to import it again. Modules of Python, of
        # installed packages and of Edgetrain stay.
        for name in sys.modules.keys() - before:
            if (file := getattr(sys.modules[name], "__file__", None)) and not is_installed(file):
                del sys.modules[name]
