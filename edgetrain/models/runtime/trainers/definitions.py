"""Compare and search a trainer's sources without executing them.

A trained version is exported to ONNX from the user's local file, which may have been edited since the run.
`model_change` compares the syntax trees of both, to notice edits after which the trained weights might mean something
else.
"""

import ast
from collections.abc import Iterator, Mapping
from typing import Final

from edgetrain.common.text.python_sources import tree_of

EXPORT: Final = "export"
#: Names that do not decide what trained weights mean, so they may change between a run and its export.
BESIDE_THE_MODEL: Final = frozenset({EXPORT, "train", "evaluate", "predict", "read", "load", "image_input"})


def has_export(source: bytes) -> bool:
    """Return whether a file defines or imports the name `export`."""
    return any(EXPORT in _names(statement) for statement in tree_of(source).body)


def may_read(main: str, files: Mapping[str, bytes]) -> bool:
    """Return whether these files may be a trainer that reads its own data: by its `read`, or as a `ClientApp`."""
    # A file that declares the shape of its examples gets them as arrays.
    if any("example_shape" in _names(statement) for statement in tree_of(files[main]).body):
        return False
    nodes = (node for source in files.values() for node in ast.walk(tree_of(source)))
    has_read = any(isinstance(node, ast.stmt) and "read" in _names(node) for node in nodes)
    return has_read or any(b"from_flower" in source for source in files.values())


def model_change(trained: Mapping[str, bytes], now: Mapping[str, bytes]) -> str | None:
    """Return where the files `now` may define another model than the `trained` ones, or None if they cannot.

    Comments, the names `BESIDE_THE_MODEL`, and further files, imports and names do not count.
    A file that only they use may be gone.
    """
    for path, source in trained.items():
        if path not in now or now[path] == source:
            continue
        expected = [*_of_the_model(source)]
        model_names = {name for statement in expected for name in _names(statement)}
        # The trained statements must all recur in their order. Between them, only new names may be defined.
        for statement in _of_the_model(now[path]):
            if expected and ast.dump(statement) == ast.dump(expected[0]):
                del expected[0]
            elif not (names := _names(statement)) or names & model_names:
                return f"{path}, line {statement.lineno}"
        if expected:
            return f"{path}, which had `{ast.unparse(expected[0]).splitlines()[0]}`"
    return None


def _of_the_model(source: bytes) -> Iterator[ast.stmt]:
    """Yield a file's statements without its docstring and the names `BESIDE_THE_MODEL`.

    Each imported name is one statement.
    """
    for statement in tree_of(source).body:
        if isinstance(statement, ast.Import | ast.ImportFrom):
            parts: list[ast.stmt] = [
                type(statement)(**{**vars(statement), "names": [alias]}) for alias in statement.names
            ]
        else:
            is_text = isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Constant)
            parts = [] if is_text else [statement]
        yield from (part for part in parts if not (names := _names(part)) or names - BESIDE_THE_MODEL)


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
