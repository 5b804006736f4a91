"""Read a task's name from the syntax tree of its file.

Executing a file that imports Keras takes seconds, and many commands need only the name. A file is *short* if it defines
`model` at its top level, and not a subclass of `Task`.
"""

import ast
from collections.abc import Iterator
from pathlib import Path

from edgetrain.common.text.python_sources import tree_of
from edgetrain.ids import is_id
from edgetrain.tasks.files.model_file import KERAS, MODEL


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
