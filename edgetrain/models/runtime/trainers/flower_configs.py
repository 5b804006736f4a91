"""Build the three configurations that a client of Flower gets (docs/own_trainer.md#flower-apps).

Flower's server sends a `config` with each message, a run has a `run_config`, and each node has a `node_config`. Here
they come from the arguments of `from_flower`, the app's `pyproject.toml`, and a file in the client's folder.
"""

import inspect
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final

from edgetrain.common.bounded_reads import read_bounded_file
from edgetrain.common.text.toml_files import MAX_TOML_BYTES, parse_toml
from edgetrain.contracts.trainers import PARAMETERS
from edgetrain.models.runtime.trainers.calls import Misused
from edgetrain.models.runtime.trainers.parameters import Parameter, parameters_of

#: Flower's name for the parameter `round`.
SERVER_ROUND: Final = "server_round"
RUN_CONFIG: Final = "run_config"
#: In a client's folder: its owner's entries of `node_config`.
NODE_FILE: Final = "node_config.toml"
Values = Mapping[str, Any]
Given = Values | Callable[..., Values] | None


class Config:
    """One configuration argument of `from_flower`: a dict, or a function of the round's settings that returns one.

    `name` is the argument's name, for messages. `parameters` are the settings that `train` must accept to call it.
    """

    def __init__(self, name: str, given: Given) -> None:
        self.name = name
        self._function: Callable[..., Any] = given if callable(given) else lambda: {} if given is None else given
        # These are the function's parameters that Edgetrain can fill: the settings that a trainer's `train` may take
        # (`PARAMETERS`), and Flower's two names. The empty tuple says that it gets no positional argument.
        self._takes = parameters_of(name, self._function, (), (*PARAMETERS, SERVER_ROUND, RUN_CONFIG))
        self.parameters = {key: one for key, one in self._takes.items() if key in PARAMETERS}
        # Flower's `server_round` is asked of Edgetrain as `round`. It needs a default, like every such parameter.
        if (number := self._takes.get(SERVER_ROUND)) is not None:
            first = 1 if number.default is Parameter.empty else number.default
            self.parameters = {"round": Parameter("round", Parameter.KEYWORD_ONLY, default=first)} | self.parameters

    def values(self, settings: Values, run_config: Values) -> dict[str, Any]:
        """Return the entries for these settings of `train`. Missing settings have their defaults."""
        offered = {name: one.default for name, one in self.parameters.items()} | dict(settings)
        offered |= {SERVER_ROUND: offered.get("round"), RUN_CONFIG: dict(run_config)}
        values = self._function(**{name: offered[name] for name in self._takes})
        if not isinstance(values, Mapping):
            raise Misused(f"{self.name} gives a {type(values).__name__}: expected a dict")
        return dict(values)


def file_beside_caller(path: str | Path) -> Path:
    """Resolve a path relative to the file that has called `from_flower`, two frames up from here."""
    return Path(inspect.stack(0)[2].frame.f_globals.get("__file__", "")).absolute().parent / path


def run_config_of(given: Path | Values) -> dict[str, Any]:
    """Return a run's configuration, from a dict or from an app's `pyproject.toml`.

    Raises:
        Misused: the file cannot be read, or is not that of an app.
    """
    if not isinstance(given, Path):
        return _flat("run_config", given)
    app = _toml(given).get("tool", {}).get("flwr", {}).get("app")
    if not isinstance(app, dict):
        raise Misused(f"run_config: {given.name} has no [tool.flwr.app]: expected the pyproject.toml of a Flower app")
    return _flat(given.name, app.get("config", {}))


def overridden(run_config: Values, overrides: Values) -> dict[str, Any]:
    """Return the configuration with some entries replaced.

    Raises:
        Misused: it has no such entry.
    """
    changes = _flat("overrides", overrides)
    if unknown := [key for key in changes if key not in run_config]:
        raise Misused(f"overrides has {unknown[0]!r}: expected keys of run_config ({', '.join(run_config) or 'none'})")
    return {**run_config, **changes}


def node_config_of(folder: Path, number: int | None, count: int | None, shared: Values) -> dict[str, Any]:
    """Return the configuration of the client with this folder.

    As in Flower, only a simulation knows its `number` among a `count`.
    """
    partition = {} if number is None else {"partition-id": number, "num-partitions": count}
    from_owner = _toml(folder / NODE_FILE) if (folder / NODE_FILE).is_file() else {}
    return {"data-path": str(folder), **_flat("node_config", shared), **partition, **_flat(NODE_FILE, from_owner)}


def _toml(file: Path) -> dict[str, Any]:
    try:
        return parse_toml(read_bounded_file(file, MAX_TOML_BYTES).decode())
    except (OSError, ValueError) as error:
        raise Misused(f"{file.name} cannot be read ({error}): expected a TOML file") from error


def _flat(what: str, values: Any, prefix: str = "") -> dict[str, Any]:
    """Return nested tables as one, with dots in its keys."""
    if not isinstance(values, Mapping):
        raise Misused(f"{what} is a {type(values).__name__}: expected a dict")
    flat: dict[str, Any] = {}
    for key, value in values.items():
        if isinstance(value, Mapping):
            flat |= _flat(what, value, f"{prefix}{key}.")
        elif isinstance(value, bool | int | float | str):
            flat[f"{prefix}{key}"] = value
        else:
            raise Misused(f"{what} has a {type(value).__name__} for {prefix}{key}: expected a number, a bool or text")
    return flat
