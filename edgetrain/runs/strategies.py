"""Finds, checks and stores users' own strategies, from a Python file or an installed package.

A *strategy* turns a round's updates into the next global model. A user's own is a class whose fields are its
*settings*, which are all numbers. `RATE` is the name of the setting for the server's learning rate. The source is
stored in the bucket for models under its SHA-256, which the run's input names as `strategy.code`.
"""

import hashlib
from importlib.metadata import entry_points
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

from edgetrain import keys
from edgetrain.contracts import CUSTOM_STRATEGY, STRATEGY_DEFAULTS, TaskSpec
from edgetrain.errors import StrategyInvalid, UsageError
from edgetrain.federated.strategies.base import RATE
from edgetrain.federated.strategies.client_sides import describe_client_side
from edgetrain.federated.strategies.custom import load_custom_strategy, read_strategy_settings
from edgetrain.federated.strategies.trial import try_strategy
from edgetrain.importing.tasks.programs import current_program
from edgetrain.server.state.current_task import file_of
from edgetrain.storage.base import ObjectStore, read_record

# The group of entry points under which an installed package offers strategies.
GROUP: Final = "edgetrain.strategies"


def find_own_strategy(name: str | None) -> Path | None:
    """Return the file of a user's own strategy, by its path or by the name of an entry point, or None for other names.

    Raises:
        UsageError: the file does not exist.
    """
    # These are the built-in strategies.
    if name is None or name in STRATEGY_DEFAULTS:
        return None
    if name.endswith(".py") or "/" in name:
        path = Path(name).expanduser()
        if not path.is_file():
            raise UsageError(f"strategy file {name} does not exist")
        return path
    for entry_point in entry_points(group=GROUP, name=name):
        # Only the module's file is needed, because its source is stored and executed like that of any other strategy
        # file.
        spec = find_spec(entry_point.module)
        if spec is not None and spec.origin is not None:
            return Path(spec.origin)
    return None


def upload_strategy(models: ObjectStore, file: Path, run_input: dict[str, Any]) -> None:
    """Check the strategy in a file, store its source code, and add it to a run's input with all its settings.

    `run_input["strategy"]` is replaced. Of what the user has given there, `settings`, the server's learning rate,
    `schedule`, `weighting` and `population` are used.

    Raises:
        StrategyInvalid: the file does not define a strategy that can be applied to a model.
    """
    code = file.read_bytes()
    run_input["strategy"] = _describe_strategy(
        file, code, run_input.get("strategy") or {}, _first_tensor(models, run_input.get("task"))
    )
    models.put_once(keys.strategy_file(run_input["strategy"]["code"]), code, content_type="text/x-python")


def _first_tensor(models: ObjectStore, task: str | None) -> str:
    """Return the name of one of the task's weights, to try the strategy with. It is empty without a program.

    A strategy is told which tensor it is applied to, and may depend on that name.
    """
    program = None if task is None else current_program(models, task)
    if program is None:
        return ""
    return read_record(models, file_of(program, keys.SPEC_FILE).key, TaskSpec).weights[0].name


def _describe_strategy(file: Path, code: bytes, typed: dict[str, Any], tensor: str) -> dict[str, Any]:
    """Load and try a user's strategy, and return the field `strategy` of the run's input.

    `typed` is that field as the user gave it. The server's learning rate is one of the strategy's settings in its
    class, but a separate field in the input.
    """
    rate = {RATE: typed[RATE]} if RATE in typed else {}
    strategy = load_custom_strategy(code, {**(typed.get("settings") or {}), **rate}, str(file))
    # This runs the strategy on a few made-up numbers, only to raise `StrategyInvalid` before the run starts.
    # `describe_client_side` checks and describes the part of the strategy that clients execute, if it has one.
    try_strategy(strategy, describe_client_side(CUSTOM_STRATEGY, strategy, None), tensor)
    settings = read_strategy_settings(strategy)
    if typed.get("schedule") and RATE not in settings:
        raise StrategyInvalid(f"{file} has no setting {RATE}, which strategy.schedule requires")
    # A rate of 1 changes nothing, so a strategy without that setting may get it.
    if typed.get(RATE, 1) != 1 and RATE not in settings:
        raise StrategyInvalid(f"{file} has no setting {RATE}: add this field to its class, or leave the rate out")
    if RATE in settings:
        rate = {RATE: settings.pop(RATE)}
    common = {name: value for name, value in typed.items() if name in ("schedule", "weighting", "population")}
    # A rule combines the single updates in place of their sum, as a median does. The value is `combine` or `weigh`.
    if strategy.rule is not None:
        common["rule"] = strategy.rule
    return {**common, **rate, "name": CUSTOM_STRATEGY, "code": hashlib.sha256(code).hexdigest(), "settings": settings}
