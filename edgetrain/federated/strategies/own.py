"""Users' own strategies: a Python file with one dataclass, whose fields are the settings.

The function that closes a round gets only this file, so it may import only NumPy and Python's standard library.
"""

import ast
import dataclasses
import sys
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from types import ModuleType
from typing import Any, Final, TypeVar

import numpy as np
import numpy.typing as npt

from edgetrain.errors import StrategyInvalid
from edgetrain.federated.strategies.base import RATE, State, Strategy, Sums
from edgetrain.text.source_lines import line_of

#: Modules outside the standard library that a strategy's file may import.
IMPORTED: Final = {"numpy"}
#: The maximum size of its source, in bytes.
MOST_BYTES: Final = 100_000
MODULE: Final = "own_strategy"
#: Number of parameters of the test model, and the position at which it is cut into two pieces.
SIZE: Final = 12
CUT: Final = 5
Float32 = npt.NDArray[np.float32]
Result = TypeVar("Result")


@dataclass(frozen=True)
class OwnStrategy:
    """A user's own strategy. Errors in it name the line of its file."""

    strategy: Strategy
    file: str

    def init(self, params: Float32) -> State:
        """Return the state before the first round.

        Raises:
            StrategyInvalid: it fails, or the state is not a mapping of arrays of the parameters' shape.
        """
        state = _called(lambda: self.strategy.init(params), self.file)
        self._check_state(state, params)
        return state

    def apply(self, params: Float32, state: State, sums: Sums) -> tuple[Float32, State]:
        """Return the next parameters and state.

        Raises:
            StrategyInvalid: it fails, or what it returns cannot be the next parameters and state.
        """
        result: Any = _called(lambda: self.strategy.apply(params, state, sums), self.file)
        if not isinstance(result, tuple) or len(result) != len(("params", "state")):
            raise StrategyInvalid(f"{self.file}: apply returns {type(result).__name__}: expected (params, state)")
        following, memory = result
        if not isinstance(following, np.ndarray) or (following.dtype, following.shape) != (np.float32, params.shape):
            raise StrategyInvalid(
                f"{self.file}: apply returns {_kind_of(following)} as the next parameters: expected {_kind_of(params)}"
            )
        self._check_state(memory, params)
        if memory.keys() != state.keys():
            raise StrategyInvalid(f"{self.file}: apply returns the state {sorted(memory)}: expected {sorted(state)}")
        return following, memory

    def _check_state(self, state: Any, params: Float32) -> None:
        if not isinstance(state, Mapping):
            raise StrategyInvalid(f"{self.file}: the state is {type(state).__name__}: expected a dict of arrays")
        for name, array in state.items():
            if np.shape(array) != params.shape:
                raise StrategyInvalid(
                    f"{self.file}: {name!r} of the state is {_kind_of(array)}: expected the parameters' shape {list(params.shape)}"
                )


def own_strategy(code: bytes, settings: Mapping[str, float], file: str = "the strategy") -> OwnStrategy:
    """Create the strategy that `code` defines. Settings that are not given keep their defaults.

    Raises:
        StrategyInvalid: the code fails, does not define exactly one strategy, or has other settings.
    """
    kind = _class_in(code, file)
    fields = [field.name for field in dataclasses.fields(kind)]
    given = {name: value for name, value in settings.items() if name in fields or name != RATE}
    unknown = next((name for name in given if name not in fields), None)
    if unknown is not None:
        raise StrategyInvalid(f"{file} has no setting {unknown!r}: expected one of {', '.join(fields) or 'none'}")
    return OwnStrategy(_called(lambda: kind(**given), file), file)


def settings_of(strategy: OwnStrategy) -> dict[str, float]:
    """Return a strategy's settings by name.

    Raises:
        StrategyInvalid: a setting is not a number.
    """
    found: dict[str, Any] = vars(strategy.strategy)
    for name, value in found.items():
        if isinstance(value, bool) or not isinstance(value, int | float):
            raise StrategyInvalid(f"{strategy.file}: {name} is {value!r}: expected a number, like all settings")
    return {name: float(value) for name, value in found.items()}


def check_strategy(strategy: OwnStrategy) -> None:
    """Run two rounds with a few parameters, as a whole and in two pieces, because large models are processed in pieces.

    Raises:
        StrategyInvalid: it fails, or the pieces differ from the whole.
    """
    params, total = np.linspace(-1, 3, SIZE, dtype=np.float32), np.arange(SIZE, dtype=np.int64) - CUT

    def two_rounds(piece: slice) -> Float32:
        following, state = params[piece], strategy.init(params[piece])
        for weight in (2, 3):
            following, state = strategy.apply(following, state, Sums(total[piece], weight, 4))
        return following

    whole, *pieces = map(two_rounds, (slice(SIZE), slice(CUT), slice(CUT, SIZE)))
    if not np.array_equal(whole, np.concatenate(pieces), equal_nan=True):
        raise StrategyInvalid(
            f"{strategy.file}: apply returns different numbers for a part of a model than for the whole model: expected a rule that "
            "handles each number separately, because large models are processed in parts"
        )


def _class_in(code: bytes, file: str) -> type[Any]:
    """Run a strategy's source, and return the dataclass with `init` and `apply` that it defines."""
    if len(code) > MOST_BYTES:
        raise StrategyInvalid(f"{file} has {len(code):,} bytes: expected at most {MOST_BYTES:,}")
    tree = _called(lambda: ast.parse(code, file), file)
    foreign = next((name for name in _imported(tree) if name not in IMPORTED | sys.stdlib_module_names), None)
    if foreign is not None:
        raise StrategyInvalid(
            f"{file} imports {foreign or 'a module next to it'}: expected only numpy and Python's own modules"
        )
    module = ModuleType(MODULE)
    sys.modules[MODULE] = module  # dataclasses look up the types of fields there
    # Everybody who can write to ModelsBucket can already replace the clients' programs.
    _called(lambda: exec(compile(tree, file, "exec"), vars(module)), file)  # noqa: S102
    classes = [value for value in vars(module).values() if isinstance(value, type) and value.__module__ == MODULE]
    whole = [
        member
        for member in classes
        if dataclasses.is_dataclass(member) and hasattr(member, "init") and hasattr(member, "apply")
    ]
    if len(whole) != 1:
        raise StrategyInvalid(
            f"{file} defines {len(whole)} strategies: expected one dataclass with the methods init and apply"
        )
    return whole[0]


def _called(function: Callable[[], Result], file: str) -> Result:
    """Call a user's function, and convert an error in it to a message with its line."""
    try:
        return function()
    except Exception as error:
        text = error.msg if isinstance(error, SyntaxError) else str(error)
        raise StrategyInvalid(f"{file}{line_of(error, file)}: {type(error).__name__}: {text}") from error


def _imported(tree: ast.AST) -> Iterator[str]:
    """Return the top-level name of each import, but not of relative ones."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield "" if node.level else (node.module or "").partition(".")[0]


def _kind_of(value: Any) -> str:
    return f"{np.asarray(value).dtype} {list(np.shape(value))}"
