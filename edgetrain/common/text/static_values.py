"""Find the literals that an expression may stand for, without executing anything.

Values are followed through variables, imports and containers. With `NAMES = ["a", "b"]` and `labels = sorted(NAMES)`,
any item of `labels` resolves to the nodes of `"a"` and `"b"`. The order of statements is ignored, so every assignment
gives a possible value. What is computed, passed as an argument or appended is unknown, and yields nothing.
`data_strings.py` uses this to find the strings that are a task's classes and columns.

`Imported` and `AnyItem` are extra kinds of node for what Python's syntax has no expression for. `pending` holds the
variables that are being followed, and stops circles.
"""

import ast
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from importlib.util import resolve_name
from typing import Final, NamedTuple

FUNCTIONS: Final = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)
SCOPES: Final = (ast.Module, ast.ClassDef, *FUNCTIONS, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)
#: Functions that return a container with the items of their first argument. Only the last part of a name is compared.
COLLECTORS: Final = ("tuple", "list", "set", "frozenset", "sorted", "reversed", "array")
#: The name under which a scope's `from MODULE import *` are recorded, as if they were assigned to a variable.
STAR: Final = "*"
#: A value that passes through more variables is unknown. This bounds the recursion.
MAX_VARIABLES: Final = 20


class ParsedModule(NamedTuple):
    """A module's syntax, and the package from which its relative imports start."""

    tree: ast.Module
    package: str


@dataclass
class Imported(ast.expr):
    """A module, or something in a module, by its full name."""

    name: str


@dataclass
class AnyItem(ast.expr):
    """Any of the items that a loop over `iterable` gets."""

    iterable: ast.AST


#: A variable, by its scope and its name.
Variable = tuple[ast.AST, str]
#: A value, with the variables that led to it. These stay pending while its parts are resolved, because `x = list(x)`
#: would otherwise lead in a circle.
Reached = tuple[ast.AST, frozenset[Variable]]


class StaticValues:
    """The variables of some modules, by the modules' full names.
    A variable has every value that its scope assigns to it.
    """

    def __init__(self, modules: Mapping[str, ParsedModule]) -> None:
        self._modules = modules
        # Each node -> the scope around it. `ast.walk` yields a node before its children, so its entry exists in time.
        self._scopes: dict[ast.AST, ast.AST] = {}
        # Each variable -> all expressions that are assigned to it.
        self._assigned: dict[Variable, list[ast.AST]] = defaultdict(list)
        for tree, package in modules.values():
            for node in ast.walk(tree):
                scope = node if isinstance(node, SCOPES) else self._scopes[node]
                self._scopes |= dict.fromkeys(ast.iter_child_nodes(node), scope)
                for name, value in _list_assignments(node, package):
                    self._assigned[self._scopes[node], name].append(value)

    def list_assigned(self, scope: ast.AST, name: str) -> list[ast.AST]:
        """Return what a module, a class or a function assigns to one of its variables, or imports under its name."""
        if (scope, name) in self._assigned:
            return self._assigned[scope, name]
        # A name that is not assigned may come from any `from MODULE import *`.
        packages = self._assigned.get((scope, STAR), ())
        return [Imported(f"{package.name}.{name}") for package in packages if isinstance(package, Imported)]

    def follow(self, node: ast.AST) -> Iterator[ast.AST]:
        """Yield the expressions, definitions and outside imports for which a name or an attribute stands.

        Other nodes yield themselves.
        """
        return (value for value, _ in self._follow(node, frozenset()))

    def resolve(self, node: ast.AST) -> Iterator[ast.Constant]:
        """Yield the constants that an expression may have as its value.

        The result of a call that computes or reads is unknown.
        """
        return (value for value, _ in self._resolve(node, frozenset()) if isinstance(value, ast.Constant))

    def _follow(self, node: ast.AST, pending: frozenset[Variable]) -> Iterator[Reached]:
        """Yield what a name or an attribute refers to. Unlike `_resolve`, this does not evaluate what it finds."""
        match node:
            case ast.Name(name):
                yield from self._follow_variable(self._find_scope(node, name, pending), name, pending)
            case Imported(name):
                module, _, member = name.rpartition(".")
                # A member of one of the task's own modules is followed there. Modules and outside names stay as they
                # are.
                if module and module in self._modules and name not in self._modules:
                    yield from self._follow_variable(self._modules[module].tree, member, pending)
                else:
                    yield node, pending
            case ast.Attribute(value, name):
                for owner, _ in self._follow(value, pending):
                    if isinstance(owner, Imported):
                        yield from self._follow(Imported(f"{owner.name}.{name}"), pending)
                    elif isinstance(owner, ast.ClassDef):
                        yield from self._follow_variable(owner, name, pending)
            case _:
                yield node, pending

    def _follow_variable(self, scope: ast.AST, name: str, pending: frozenset[Variable]) -> Iterator[Reached]:
        if (scope, name) not in pending and len(pending) < MAX_VARIABLES:
            for value in self.list_assigned(scope, name):
                yield from self._follow(value, pending | {(scope, name)})

    def _resolve(self, node: ast.AST, pending: frozenset[Variable]) -> Iterator[Reached]:
        """Yield an expression's possible values: constants, dicts, and lists for all sequences and sets."""
        match node:
            case ast.Name() | ast.Attribute() | Imported():
                for target, passed in self._follow(node, pending):
                    if not isinstance(target, Imported):
                        yield from self._resolve(target, passed)
            case ast.Subscript(value, key):
                for container, passed in self._resolve(value, pending):
                    yield from self._resolve_all(_select(container, key), passed)
            case AnyItem(iterable) | ast.Starred(iterable):
                for container, passed in self._resolve(iterable, pending):
                    yield from self._resolve_all(_list_items(container), passed)
            case ast.Call():
                yield from self._resolve_call(node, pending)
            # Joined containers have the items of both sides, so each side counts as a possible value.
            case ast.BinOp(first, ast.Add() | ast.BitOr(), second) | ast.IfExp(_, first, second):
                yield from self._resolve_all((first, second), pending)
            case ast.List(items) | ast.Tuple(items) | ast.Set(items):
                yield ast.List(items), pending
            case ast.ListComp(item) | ast.SetComp(item) | ast.GeneratorExp(item):
                yield _list_of(item), pending
            case ast.DictComp(key, value):
                yield ast.Dict([key], [value]), pending
            case ast.Constant() | ast.Dict():
                yield node, pending

    def _resolve_all(self, nodes: Iterable[ast.AST], pending: frozenset[Variable]) -> Iterator[Reached]:
        for node in nodes:
            yield from self._resolve(node, pending)

    def _find_scope(self, node: ast.AST, name: str, pending: frozenset[Variable]) -> ast.AST:
        """Return the innermost scope around a node that has this variable, or else the module."""
        scope = self._scopes[node]
        is_in_function = False
        while not isinstance(scope, ast.Module):
            # Methods do not see their class's variables, and `labels = labels` in a class reads the module's.
            is_hidden = isinstance(scope, ast.ClassDef) and (is_in_function or (scope, name) in pending)
            if (scope, name) in self._assigned and not is_hidden:
                break
            is_in_function |= isinstance(scope, FUNCTIONS)
            scope = self._scopes[scope]
        return scope

    def _resolve_call(self, call: ast.Call, pending: frozenset[Variable]) -> Iterator[Reached]:
        """Yield the possible results of a few known functions and methods, or of a function in these modules."""
        match call:
            case ast.Call(ast.Name(name) | ast.Attribute(_, name), [iterable, *_]) if name in COLLECTORS:
                yield _list_of(AnyItem(iterable)), pending
            case ast.Call(ast.Name("zip"), iterables):
                yield _list_of(ast.Tuple([AnyItem(iterable) for iterable in iterables])), pending
            # The 0 stands for any of the positions, whose real values are not followed.
            case ast.Call(ast.Name("enumerate"), [iterable, *_]):
                yield _list_of(ast.Tuple([ast.Constant(0), AnyItem(iterable)])), pending
            case ast.Call(ast.Attribute(owner, "keys" | "values" | "items" as view), []):
                # A loop over a dict gets its keys, and its values are `owner[key]` for any of them.
                key = AnyItem(owner)
                value = ast.Subscript(owner, key)
                yield _list_of({"keys": key, "values": value, "items": ast.Tuple([key, value])}[view]), pending
            case _:
                for function, _ in self._follow(call.func, pending):
                    if isinstance(function, ast.FunctionDef):
                        # `_list_assignments` records a function's results as the values of a variable `return`.
                        for result, passed in self._follow_variable(function, "return", pending):
                            yield from self._resolve(result, passed)


def resolve_import(node: ast.ImportFrom, package: str) -> str | None:
    """Return the full name of the module in `from MODULE import ...`,
    or None if the import starts above the package.
    """
    try:
        return resolve_name("." * node.level + (node.module or ""), package)
    except ImportError:
        return None


def _list_assignments(node: ast.AST, package: str) -> Iterator[tuple[str, ast.AST]]:
    """Yield the names that a node binds, each with its value. A function's results have the name `return`."""
    match node:
        case ast.Assign(targets, value):
            for target in targets:
                yield from _unpack(target, value)
        case ast.AnnAssign(target, _, ast.expr() as value) | ast.AugAssign(target, _, value):
            yield from _unpack(target, value)
        case ast.For(target, iterable) | ast.comprehension(target, iterable):
            yield from _unpack(target, AnyItem(iterable))
        case ast.Return(ast.expr() as value):
            yield "return", value
        case ast.ClassDef(name) | ast.FunctionDef(name):
            yield name, node
        case ast.arg(name):  # its value is unknown, but it hides an outer variable
            yield name, node
        case ast.Import(aliases):
            for alias in aliases:
                top = alias.name.partition(".")[0]
                yield alias.asname or top, Imported(alias.name if alias.asname else top)
        case ast.ImportFrom(names=aliases) if module := resolve_import(node, package):
            for alias in aliases:
                yield alias.asname or alias.name, Imported(module if alias.name == STAR else f"{module}.{alias.name}")


def _unpack(target: ast.expr, value: ast.expr) -> Iterator[tuple[str, ast.AST]]:
    """Yield the names in an assignment's target with their values. `a, b = x` gives `x[0]` and `x[1]`."""
    match target:
        case ast.Name(name):
            yield name, value
        case ast.Tuple(parts) | ast.List(parts) if not any(isinstance(part, ast.Starred) for part in parts):
            for position, part in enumerate(parts):
                yield from _unpack(part, ast.Subscript(value, ast.Constant(position)))


def _list_of(item: ast.expr) -> ast.List:
    """Return a list with an unknown number of such items."""
    # This is `[*[item]]`. The star keeps `_select` from relying on positions.
    return ast.List([ast.Starred(ast.List([item]))])


def _list_items(container: ast.AST) -> list[ast.expr]:
    """Return what a loop gets from a resolved value: a list's items, or a dict's keys."""
    match container:
        case ast.List(items):
            return items
        case ast.Dict(keys, values):
            return [key or AnyItem(value) for key, value in zip(keys, values, strict=True)]  # `**other` has no key
    return []


def _select(container: ast.AST, key: ast.expr) -> list[ast.expr]:
    """Return what `container[key]` may be, for a resolved value."""
    match container, key:
        case ast.Dict(keys, values), _:
            return [
                value for dict_key, value in zip(keys, values, strict=True) if dict_key and _may_equal(dict_key, key)
            ]
        case ast.List(), ast.Slice():
            return [_list_of(AnyItem(container))]
        # The slice is empty for a position beyond the end. `-1` is not a constant in Python's syntax, so it may give
        # any item, as does every other key.
        case ast.List(items), ast.Constant(int(position)) if not any(isinstance(item, ast.Starred) for item in items):
            return items[position : position + 1]
    return _list_items(container)


def _may_equal(one: ast.expr, other: ast.expr) -> bool:
    """Return whether two keys can be equal. Only two different constants certainly are not."""
    if isinstance(one, ast.Constant) and isinstance(other, ast.Constant):
        return one.value == other.value
    return True
