"""Compose a run's input, the JSON that starts the state machine, from the user's options.

Options are flat, such as `epochs=2`, while the input is nested: `{"client": {"epochs": 2}}`. The table in
`server/validation/run_options.py` gives each option's field. The user may also give a whole input as a *document*,
whose fields the options override.
"""

from collections.abc import Mapping
from copy import deepcopy
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from edgetrain.common.options import FOREIGN_KEYWORDS, suggest_keyword
from edgetrain.common.text.json_reading import name_of, read_json
from edgetrain.common.text.option_words import option
from edgetrain.common.text.values import number_of, share_of
from edgetrain.datasets.option_fields import DATA_OPTIONS
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.server.validation.run_options import OPTIONS, RunOptions

if TYPE_CHECKING:
    from edgetrain.contracts import RunInput

DEFAULT_METRIC: Final = "accuracy"
#: The functions' clients in a run with devices, unless it names their number.
CLIENTS: Final = 10
#: Fields of `strategy` that are checked with the file of a user's own strategy.
OWN: Final = ("name", "settings")


@dataclass(frozen=True)
class WantedRun:
    """A run that the user wants, checked as far as that needs no deployment.

    Attributes:
        task: The task's name or file, as the user gave it.
        input: The fields that the user has set.
        strategy_file: The file of the user's own strategy, which still has to be uploaded.
        parsed: The same input with all defaults.
        fits_clients: Whether the run has devices, and its number of imported clients is only the default. That
            number is adjusted later to the clients that the data have.
    """

    task: str
    input: dict[str, Any]
    strategy_file: Path | None
    parsed: "RunInput"
    fits_clients: bool


def compose(
    task: str | None,
    options: Mapping[str, Any],
    document: Mapping[str, Any] | None = None,
    *,
    metric: str | None = None,
) -> WantedRun:
    """Return a run's input, checked as StartRun checks it.

    Args:
        task: The task's name or file. None: the document names it.
        options: The run's options. Those that are not None override the document's fields.
        document: A whole input.
        metric: The task's first metric, for a `target` that names none. By default it is looked up.

    Raises:
        UsageError: the task is missing, or the file of a strategy.
        InvalidRunInput: an option is unknown, or a field is invalid; the message names it.
    """
    from edgetrain.contracts import CUSTOM_STRATEGY
    from edgetrain.runs.strategies import find_own_strategy
    from edgetrain.server.validation.inputs import parse_input
    from edgetrain.tasks.registry import read_task_name

    _check_names(options)
    run_input = deepcopy(dict(document or {}))
    if task is not None:
        run_input["task"] = read_task_name(task)
    if "task" not in run_input:
        raise UsageError(f"the task is missing: expected {option('task')}, or --input FILE with a field `task`")
    given = {name: _plain(value) for name, value in options.items() if value is not None}
    # The option `set` has values for the settings that a user's trainer declares as tunable.
    tunable_values = _parse_own_values(given.pop("set", {}))
    # Whole fields such as `client` come first, so that `epochs` is added to them.
    for name, value in sorted(given.items(), key=lambda item: not isinstance(item[1], dict)):
        _put(run_input, *_place_option(name, value, task, metric, has_devices="devices" in given))
    for name, value in tunable_values.items():
        _put(run_input, ["client", "tunable", name], value)
    # `cohort` has the number of clients of each kind in a round. `lambda` are the imported clients, which functions
    # train. If the user has named only devices, `lambda` gets a default, which `complete_input` in `starting.py` fits
    # to the data. A run with 0 rounds only measures a version, and gets none.
    cohort = run_input.get("cohort")
    fits_clients = (
        "devices" in given and isinstance(cohort, dict) and "lambda" not in cohort and run_input.get("rounds") != 0
    )
    if fits_clients:
        run_input["cohort"]["lambda"] = CLIENTS
    strategy = run_input.get("strategy")
    named = strategy.get("name") if isinstance(strategy, dict) else None
    strategy_file = find_own_strategy(named) if isinstance(named, str) else None
    # Fields that replace those of `run_input` only for the check, and so only in `WantedRun.parsed`.
    common = {}
    if strategy_file is not None:
        # The file is not uploaded yet, so the input is checked with a placeholder for its hash.
        fields = {key: value for key, value in run_input["strategy"].items() if key not in OWN}
        common["strategy"] = fields | {"name": CUSTOM_STRATEGY, "code": "0" * 64}
    return WantedRun(task or run_input["task"], run_input, strategy_file, parse_input(run_input | common), fits_clients)


def overridden(document: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of a run's input, without its task, and options that override them, as keywords of one call.

    Raises:
        InvalidRunInput: the document has a field that no input has.
    """
    from edgetrain.contracts import RunInput
    from edgetrain.server.validation.inputs import parse_input

    if document.keys() - RunInput.model_fields.keys():
        # This is called only for its error, which names the unknown field. The task's name is a placeholder.
        parse_input({**document, "task": "checked"})
    keywords = {**document, **options}
    # The option only names the strategy, so the document's other settings for it stay.
    if isinstance(document.get("strategy"), dict) and "strategy" in options:
        keywords["strategy"] = {**document["strategy"], "name": options["strategy"]}
    return keywords


def _check_names(options: Mapping[str, Any]) -> None:
    # The first unknown name raises.
    for name in sorted(options.keys() - RunOptions.__annotations__.keys()):
        if name in DATA_OPTIONS:
            raise InvalidRunInput(
                f"{name} is an option of the data, not of a run: expected it in `simulate` or `import_data`"
            )
        known = [*RunOptions.__annotations__, *DATA_OPTIONS]
        hint = suggest_keyword(name, known) or "expected options such as rounds=10, epochs=2"
        # `FOREIGN_KEYWORDS` maps the keywords of other libraries to Edgetrain's.
        if FOREIGN_KEYWORDS.get(name) in ("data", "test", "progress", "on_round"):  # these are not options of a run
            hint = f"did you mean {FOREIGN_KEYWORDS[name]}= of `simulate`?"
        raise InvalidRunInput(f"{name} is not an option of a run: {hint} (docs/python.md#run-options)")


def _parse_own_values(given: Any) -> dict[str, Any]:
    """Return the option `set` as a dict. It may be texts of the form NAME=VALUE."""
    if isinstance(given, dict):
        return given
    values: dict[str, Any] = {}
    for text in given if isinstance(given, list) else [given]:
        name, equals, value = (part.strip() for part in str(text).partition("="))
        if not equals or name in values:
            raise InvalidRunInput(
                f"{option('set')} has {text!r}: expected NAME=VALUE, such as dropout=0.2, and each name once"
            )
        values[name] = value
    return values


def _plain(value: Any) -> Any:
    """Return a value in the types of JSON.

    A path becomes text, NumPy's numbers become Python's, and settings become a dict of the fields that were set.
    """
    if isinstance(value, Mapping):
        return {name: _plain(inner) for name, inner in value.items()}
    if isinstance(value, list | tuple):
        return [_plain(inner) for inner in value]
    if hasattr(value, "model_dump"):
        return value.model_dump(mode="json", exclude_unset=True)
    if isinstance(value, Path):
        return str(value)
    return value.tolist() if hasattr(value, "tolist") else value


def _place_option(
    name: str, value: Any, task: str | None, metric: str | None, *, has_devices: bool
) -> tuple[list[str], Any]:
    """Return the path of an option's field in the input, and its value there."""
    if isinstance(value, dict) or name not in OPTIONS:
        return [name], value
    if name == "clients_per_round" and has_devices:
        return ["cohort", "lambda"], value
    if name in ("sites", "local_layers") and isinstance(value, str):
        value = [part.strip() for part in value.split(",")]
    if name == "target":
        value = parse_target(str(value) if metric is None or "=" in str(value) else f"{metric}={value}", task)
    # The command line passes it as text. A text that is not a number is left for the check of the input.
    if name == "privacy_clip_norm" and isinstance(value, str) and (number := number_of(value)) is not None:
        value = number
    return (OPTIONS[name].field or name).split("."), value


def read_json_object(file: Path) -> dict[str, Any]:
    """Read a JSON object from a file, or from standard input for `-`.

    Raises:
        UsageError: the file cannot be read, or has no JSON object.
    """
    document = read_json(file, "a run's input, a JSON object with at least a task")
    if not isinstance(document, dict):
        raise UsageError(f"{name_of(file)} is not a JSON object: expected a run's input with at least a task")
    return document


def parse_target(text: str | None, task: str | None = None) -> dict[str, Any] | None:
    """Parse `accuracy=0.95`, `accuracy=95%` or `loss=0.2`. A value without a metric applies to the task's first metric.

    Raises:
        UsageError: the text has another form.
    """
    if text is None:
        return None
    metric, _, typed = text.rpartition("=")
    value = share_of(typed)
    if value is None:
        raise UsageError(
            f"{option('target')} is {text!r}: expected METRIC=VALUE, such as accuracy=0.95 or accuracy=95%"
        )
    return {"metric": metric.strip() or _first_metric(task), "value": value}


def _first_metric(task: str | None) -> str:
    """Return the first metric of a task, or accuracy if the task is not installed here."""
    from edgetrain.errors import TaskNotFound
    from edgetrain.tasks.registry import load_task

    try:
        # A task without metrics is judged by its loss.
        return DEFAULT_METRIC if task is None else (*load_task(task).metrics, "loss")[0]
    except TaskNotFound:
        return DEFAULT_METRIC


def _put(document: dict[str, Any], path: list[str], value: Any) -> None:
    """Set a nested field, and create the dicts on its path."""
    for name in path[:-1]:
        inner = document.setdefault(name, {})
        if not isinstance(inner, dict):
            return  # the check of the input reports the invalid field
        document = inner
    document[path[-1]] = value
