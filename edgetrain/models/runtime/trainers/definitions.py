"""Compare and search a trainer's sources without executing them.

A *trainer* is a task's own training code. Its function `export` writes the trained model, for example as ONNX.
`exporting/exports.py` takes that function from the user's local file, which may have been edited since the run.
`model_change` compares the syntax trees of the trained and the local sources, to notice edits after which the trained
weights might mean something else.

A device calls `may_read` on the code that its owner allows, to learn whether its data may have any format.

Sources are passed as mappings from a file's path to its content. A file with a syntax error counts as empty.
"""

import ast
from collections.abc import Iterator, Mapping
from typing import Final

from edgetrain.common.text.python_sources import tree_of

EXPORT: Final = "export"
TEXT_INPUT: Final = "text_input"
#: Names that do not decide what trained weights mean, so they may change between a run and its export.
BESIDE_THE_MODEL: Final = frozenset({EXPORT, "train", "evaluate", "predict", "read", "load", "image_input"})


def has_export(source: bytes) -> bool:
    """Return whether a file defines or imports the name `export`."""
    return any(EXPORT in _names(statement) for statement in tree_of(source).body)


def may_read(main: str, files: Mapping[str, bytes]) -> bool:
    """Return whether these files may be a trainer that reads its own data. `main` is the path of its main file.

    They may if any of them defines a name `read`, or mentions `from_flower`, which wraps a `ClientApp` of Flower.
    """
    # A file that declares the shape of its examples gets them as arrays.
    if any("example_shape" in _names(statement) for statement in tree_of(files[main]).body):
        return False
    nodes = (node for source in files.values() for node in ast.walk(tree_of(source)))
    has_read = any(isinstance(node, ast.stmt) and "read" in _names(node) for node in nodes)
    return has_read or any(b"from_flower" in source for source in files.values())


def model_change(trained: Mapping[str, bytes], now: Mapping[str, bytes], *, reads: bool = False) -> str | None:
    """Return where the files `now` may define another model than the `trained` ones, or None if they cannot.

    The result is a path with a line, or with a statement that is gone. Comments, the file's docstring, the names
    `BESIDE_THE_MODEL`, and added files, imports and names do not count. Nor does a file that is missing `now`, because
    it may have been used only by those names. If the trainer `reads` its own data, `text_input` does not count either,
    because it has not made the examples.
    """
    beside = BESIDE_THE_MODEL | {TEXT_INPUT} if reads else BESIDE_THE_MODEL
    for path, source in trained.items():
        if path not in now or now[path] == source:
            continue
        expected = [*_of_the_model(source, beside)]
        model_names = {name for statement in expected for name in _names(statement)}
        # The trained statements must all recur in their order, and `expected` has those that are still to come. Any
        # other statement is a change, unless it only binds names that the trained statements do not bind.
        for statement in _of_the_model(now[path], beside):
            if expected and ast.dump(statement) == ast.dump(expected[0]):
                del expected[0]
            elif not (names := _names(statement)) or names & model_names:
                return f"{path}, line {statement.lineno}"
        if expected:
            return f"{path}, which had `{ast.unparse(expected[0]).splitlines()[0]}`"
    return None


def _of_the_model(source: bytes, beside: frozenset[str]) -> Iterator[ast.stmt]:
    """Yield the top-level statements of a file that may affect the model.

    These are all except bare constants, such as the docstring, and statements that bind only names in `beside`.
    An import of several names is split into one statement for each, so that a name can be added to it.
    """
    for statement in tree_of(source).body:
        if isinstance(statement, ast.Import | ast.ImportFrom):
            parts: list[ast.stmt] = [
                type(statement)(**{**vars(statement), "names": [alias]}) for alias in statement.names
            ]
        else:
            is_text = isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Constant)
            parts = [] if is_text else [statement]
        yield from (part for part in parts if not (names := _names(part)) or names - beside)


def _names(statement: ast.stmt) -> set[str]:
    """Return the names that a definition, an import or an assignment binds.

    Other statements, which may do anything, have none.
    """
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        return {statement.name}
    if isinstance(statement, ast.Import | ast.ImportFrom):
        return {alias.asname or alias.name for alias in statement.names} - {"*"}
    if isinstance(statement, ast.Assign | ast.AnnAssign):
        targets = statement.targets if isinstance(statement, ast.Assign) else [statement.target]
        return {node.id for target in targets for node in ast.walk(target) if isinstance(node, ast.Name)}
    return set()
