"""Users' own strategies: a Python file with one class. If it is a dataclass, its fields are the settings.

Lambda functions get only this file, so it may import only NumPy, Python's standard library,
and the interfaces of strategies.

A *strategy* decides how a round's updates become the next model (docs/strategies.md). The check of the imports finds
missing packages early, and is not a sandbox. `call_user_code` turns an error in the user's code into `StrategyInvalid`
with its line, and `CheckedStrategy` wraps the user's object, checks its results and fills in missing methods.
"""

import ast
import dataclasses
import sys
from collections.abc import Iterator, Mapping
from types import ModuleType
from typing import Any, Final

from edgetrain.errors import StrategyInvalid
from edgetrain.federated.strategies.base import RATE
from edgetrain.federated.strategies.checked import CheckedStrategy, call_user_code

#: Packages outside the standard library, and the modules of Edgetrain, that a strategy's file may import.
ALLOWED_PACKAGES: Final = {"numpy"}
INTERFACES: Final = {f"edgetrain.federated.strategies.{name}" for name in ("base", "client", "rule")}
#: A class with one of these methods is a strategy. `apply` is the server's step, `client` changes a client's training,
#: and `combine` and `weigh` make a robust rule that replaces the mean.
METHODS: Final = ("apply", "client", "combine", "weigh")
#: The maximum size of its source, in bytes.
MAX_BYTES: Final = 100_000
#: The name of the module in which the file runs. It tells the file's own classes from imported ones.
MODULE: Final = "own_strategy"


def load_custom_strategy(code: bytes, settings: Mapping[str, float], file: str = "the strategy") -> CheckedStrategy:
    """Run the source `code`, and create the strategy that it defines.

    Omitted settings keep their defaults. `file` names it in errors.

    Raises:
        StrategyInvalid: the code fails, does not define exactly one strategy, or has other settings.
    """
    cls = _load_strategy_class(code, file)
    fields = _list_field_names(cls)
    # The server offers its learning rate to every strategy, but a strategy need not have that setting.
    arguments = {name: value for name, value in settings.items() if name in fields or name != RATE}
    unknown = next((name for name in arguments if name not in fields), None)
    if unknown is not None:
        raise StrategyInvalid(f"{file} has no setting {unknown!r}: expected one of {', '.join(fields) or 'none'}")
    return CheckedStrategy(call_user_code(file, lambda: cls(**arguments)), file)


def read_strategy_settings(strategy: CheckedStrategy) -> dict[str, float]:
    """Return a strategy's settings by name.

    Raises:
        StrategyInvalid: a setting is not a number.
    """
    settings = {name: getattr(strategy.strategy, name) for name in _list_field_names(type(strategy.strategy))}
    for name, value in settings.items():
        if isinstance(value, bool) or not isinstance(value, int | float):
            raise StrategyInvalid(f"{strategy.file}: {name} is {value!r}: expected a number, like all settings")
    return {name: float(value) for name, value in settings.items()}


def _list_field_names(cls: type[Any]) -> list[str]:
    """Return the names of a dataclass's fields; none for another class."""
    return [field.name for field in dataclasses.fields(cls)] if dataclasses.is_dataclass(cls) else []


def _load_strategy_class(code: bytes, file: str) -> type[Any]:
    """Run a strategy's source, and return the class that it defines."""
    if len(code) > MAX_BYTES:
        raise StrategyInvalid(f"{file} has {len(code):,} bytes: expected at most {MAX_BYTES:,}")
    tree = call_user_code(file, ast.parse, code, file)
    packages = (name.partition(".")[0] for name in _list_imports(tree) if name not in INTERFACES)
    foreign = next((name for name in packages if name not in ALLOWED_PACKAGES | sys.stdlib_module_names), None)
    if foreign is not None:
        raise StrategyInvalid(
            f"{file} imports {foreign or 'a module next to it'}: expected only numpy and Python's own modules"
            + (f", or {', '.join(sorted(INTERFACES))}" if foreign == "edgetrain" else "")
        )
    module = ModuleType(MODULE)
    sys.modules[MODULE] = module  # dataclasses look up the types of fields there
    # A run reads this code from ModelsBucket. Running it gives no new power to those who can write there, because they
    # can already replace the clients' programs.
    call_user_code(file, lambda: exec(compile(tree, file, "exec"), vars(module)))  # noqa: S102
    classes = [value for value in vars(module).values() if isinstance(value, type) and value.__module__ == MODULE]
    strategies = [cls for cls in classes if any(callable(getattr(cls, name, None)) for name in METHODS)]
    # A dataclass with both `init` and `apply` is preferred, so that the file's other classes may have methods with the
    # names in `METHODS`.
    complete = [
        cls for cls in strategies if dataclasses.is_dataclass(cls) and hasattr(cls, "init") and hasattr(cls, "apply")
    ]
    if complete:
        strategies = complete
    if len(strategies) != 1:
        raise StrategyInvalid(
            f"{file} defines {len(strategies)} strategies: "
            "expected one class with a method apply, client, combine or weigh"
        )
    return strategies[0]


def _list_imports(tree: ast.AST) -> Iterator[str]:
    """Return the module of each import; an empty name for a relative one."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield "" if node.level else node.module or ""
