"""Distinguish the strings in a task's sources that may be paths from those that are data (ADR 29).

A file that a task's code names, such as `"weights.keras"`, is stored with the task. But classes, categories and names
of columns are strings too, and they come from tables. A cell such as `"secrets.json"` must not cause a file of that
name to be uploaded. So `python_sources.py` considers only the strings that `list_possible_paths` returns.

Nothing is executed. `StaticValues` follows variables and imports through the syntax: its `follow` yields what a name
refers to, and its `resolve` the constants that an expression may be. `AnyItem(x)` stands for any item that a loop over
`x` gets, and `Imported` for an imported name.
"""

import ast
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from edgetrain.common.text.static_values import AnyItem, Imported, ParsedModule, StaticValues

#: A task's variables whose items or keys are data, and the one that is itself a column's name.
LISTS_OF_DATA: Final = ("labels", "class_weight", "class_thresholds", "known_columns", "wide_columns")
LABEL_COLUMN: Final = "label_column"
#: Edgetrain's classes whose arguments describe data. None of them opens a file.
DESCRIPTIONS: Final = ("Columns", "Category", "Date", "Number", "Text", "Windows")


def list_possible_paths(modules: Mapping[str, ParsedModule]) -> dict[str, set[str]]:
    """Return the strings that may name a file, for each module of a task. The task's own file has an empty name.

    Each occurrence is judged separately, so a cell does not hide a file of the same name that the code opens.
    """
    values = StaticValues(modules)
    nodes = {name: [*ast.walk(module.tree)] for name, module in modules.items()}
    all_nodes = [node for module_nodes in nodes.values() for node in module_nodes]
    declared = {*_find_strings(values, _list_declarations(values, modules[""].tree, all_nodes))}
    # `declared` and `data` are sets of nodes, and so of single occurrences. `texts` are the declared strings
    # themselves.
    texts = {str(node.value) for node in declared}
    data = declared | {string for node in all_nodes for string in _list_other_data(node, texts)}
    return {
        name: {
            str(node.value)
            for node in module_nodes
            if isinstance(node, ast.Constant) and _is_string(node) and node not in data
        }
        for name, module_nodes in nodes.items()
    }


def _list_declarations(values: StaticValues, main: ast.Module, nodes: list[ast.AST]) -> Iterator[ast.AST]:
    """Yield the expressions by which a task describes its data."""
    classes = [node for node in nodes if isinstance(node, ast.ClassDef) and node.bases]
    # A task is either a module's variables or a class. It counts as a class if one with a base class sets `labels`, and
    # the task's file sets no `model`. The module's variables then mean nothing to Edgetrain, so they are not searched.
    is_class = any(values.list_assigned(one, "labels") for one in classes) and not values.list_assigned(main, "model")
    for scope in classes if is_class else [main, *classes]:
        yield from values.list_assigned(scope, LABEL_COLUMN)
        for name in LISTS_OF_DATA:
            yield from map(AnyItem, values.list_assigned(scope, name))
    for call in nodes:
        if not isinstance(call, ast.Call):
            continue
        if any(map(_is_description, values.follow(call.func))):
            yield from call.args
            yield from (keyword.value for keyword in call.keywords)
        # The argument `vocabulary` of Keras and scikit-learn is a list of words. Only its items are data, because Keras
        # takes a single string as the path of a file.
        yield from (AnyItem(keyword.value) for keyword in call.keywords if keyword.arg == "vocabulary")


def _is_description(function: ast.AST) -> bool:
    """Return whether a called name was imported from Edgetrain, and is one of `DESCRIPTIONS`."""
    if not isinstance(function, Imported):
        return False
    return function.name.startswith("edgetrain.") and function.name.rpartition(".")[2] in DESCRIPTIONS


def _find_strings(values: StaticValues, expressions: Iterable[ast.AST]) -> Iterator[ast.Constant]:
    """Yield the strings that the expressions stand for, or have as their items."""
    for expression in expressions:
        for value in (*values.resolve(expression), *values.resolve(AnyItem(expression))):
            if _is_string(value):
                yield value


def _list_other_data(node: ast.AST, declared: set[str]) -> list[ast.expr | None]:
    """Return a node's parts that are data because of their position, or that repeat a list of `declared` strings."""
    match node:
        # A docstring, a key in brackets, or the pattern of a `case`.
        case ast.Expr(part) | ast.Subscript(slice=part) | ast.MatchValue(part):
            return [part]
        # Both sides of a comparison, and the items in `x in ("a", "b")`.
        case ast.Compare(left, _, others):
            return [left, *others, *(item for other in others for item in getattr(other, "elts", ()))]
        # Two or more items that are all declared as data repeat such a list. A single one still counts as a possible
        # path. For a dict, `items` are the keys, with None for `**other`.
        case ast.List(items) | ast.Tuple(items) | ast.Set(items) | ast.Dict(items) if len(items) > 1:
            if all(isinstance(item, ast.Constant) and item.value in declared for item in items):
                return [*items]
    return []


def _is_string(node: ast.Constant) -> bool:
    return isinstance(node.value, str)
