"""Build the shell commands that reproduce a run, for the last section of its report.

A stored input has all its defaults filled in. To keep a command short, it names only the fields that differ from the
defaults, by their options. Fields without an option are passed as JSON on standard input.

A *dotted name* is the path of a nested field, such as `strategy.name`. `work.py` and `page.py` put the commands into a
report. The API also uses `stated_fields`, `flat` and `nested` (`api/runs/plan_options.py`).
"""

import json
import shlex
from collections.abc import Mapping
from typing import Any, Final

from edgetrain.contracts import AT_SITES, DataIndex, RunDefaults, RunInput, StrategySettings
from edgetrain.server.reports.numbers import exact
from edgetrain.server.validation.data_and_program import IMPORT_OPTIONS, import_command
from edgetrain.server.validation.default_masks import OPT_OUT
from edgetrain.server.validation.run_options import FLAGS

#: Field of a run's input -> option of `edgetrain federate`. Other fields are passed with `--input`.
#: `cohort.device` is one of those, because its option `--devices` would change the meaning of `--clients-per-round`.
OPTIONS: Final = {"task": "--task"} | {name: option for name, option in FLAGS.items() if name != "cohort.device"}
#: Included even if they equal the defaults, which may change.
ALWAYS: Final = ("task", "rounds", "clients_per_round", "seed", "run_id")


def stated_fields(run_input: RunInput, *, names_strategy: bool) -> dict[str, Any]:
    """Return the fields that have to be given to get exactly this input, by their dotted names.

    With `names_strategy`, the strategy is included even if it is the default, FedAvg.
    """
    # `wanted` has the run's values, and `usual` the defaults. A field is stated if the two differ.
    wanted = flat(run_input.model_dump(mode="json", exclude_none=True))
    usual = flat(RunInput(task=run_input.task, sites=run_input.sites).model_dump(mode="json", exclude_none=True))
    # The default deadline grows with the clients that each function trains, so it is taken from this input.
    usual["round_timeout_seconds"] = run_input.default_deadline
    strategy = run_input.strategy
    # Each strategy has its own default rate and schedule, so these two are compared with that strategy's.
    strategy_defaults = StrategySettings(name=strategy.name)
    if strategy_defaults.server_learning_rate != strategy.server_learning_rate:
        # Without a usual value to equal, the rate is always stated.
        del usual["strategy.server_learning_rate"]
    if strategy_defaults.schedule is not None and strategy.schedule is None:
        # `exclude_none` has dropped the field, but only an explicit null switches the default schedule off.
        wanted["strategy.schedule"] = None
        usual["strategy.schedule"] = strategy_defaults.schedule
    always = {*ALWAYS, "sites"}
    if names_strategy:
        always.add("strategy.name")
    if run_input.sites:  # all of them train in every round
        always.discard("clients_per_round")
    return {name: value for name, value in wanted.items() if name in always or usual.get(name) != value}


def federate_command(run_input: RunInput, defaults: RunDefaults | None = None) -> str:
    """Return the command that starts a run with exactly this input.

    Args:
        run_input: The run's input.
        defaults: The task's own defaults, if any. They may have another strategy, so the command then names it.
    """
    typed = stated_fields(run_input, names_strategy=defaults is not None)
    words = ["edgetrain", "federate"]
    rest = {}
    for name, value in typed.items():
        if name == "secure_aggregation" and value is False:
            words.append(OPT_OUT)
        # True is an option without a value. `OPTIONS` has no negated flags, so False goes into the JSON.
        elif name in OPTIONS and value is not False:
            words += [OPTIONS[name]] if value is True else [OPTIONS[name], _word(value)]
        # These are the settings that a task's own trainer declares.
        elif name.startswith("client.tunable."):
            words += ["--set", f"{name.rpartition('.')[2]}={value}"]
        # `--target METRIC=VALUE` covers two fields, so `target.value` is skipped below.
        elif name == "target.metric":
            words += ["--target", f"{value}={exact(typed['target.value'])}"]
        elif name != "target.value":
            rest[name] = value
    if not rest:
        return shlex.join(words)
    # `--input -` reads the other fields from standard input, which the shell's here-string `<<<` provides.
    document = json.dumps(nested(rest), ensure_ascii=True)
    return f"{shlex.join([*words, '--input', '-'])} <<< {shlex.quote(document)}"


def evaluate_command(run_input: RunInput) -> str:
    """Return the command that repeats an evaluation, which is stored as a run without rounds of its base version."""
    words = ["edgetrain", "evaluate", run_input.task, "--version", str(run_input.base_version)]
    if run_input.sites:
        words += ["--sites", ",".join(run_input.sites)]
    elif run_input.devices:
        words += ["--devices", str(run_input.devices)]
    if run_input.by is not None:
        words += ["--by", run_input.by]
    if run_input.secure_aggregation is not None:
        words.append("--secure-aggregation" if run_input.secure_aggregation else OPT_OUT)
    return shlex.join(words)


def simulate_command(run_input: RunInput, defaults: RunDefaults | None, data: DataIndex, file: str) -> str:
    """Return the command that simulates the run, with placeholders for the data's folders.

    `file` has the task's own training code. `data` is the index of the run's imported data.
    """
    words = ["edgetrain", "simulate", "--task", file, "--data", "DIR", *(["--test", "DIR"] if data.test.size else [])]
    if "hold_out" in data.source:
        words += ["--test-share", str(data.source["hold_out"]["share"])]
    # `simulate` takes the same options as `federate`, so the rest of that command is reused.
    start = shlex.join(["edgetrain", "federate", "--task", run_input.task])
    return shlex.join(words) + federate_command(run_input, defaults).removeprefix(start)


def import_commands(data: DataIndex, model: str | None = None) -> tuple[str, ...]:
    """Return the commands that recreate the data set, as far as its index describes them.

    There are none if the data are at sites or on devices. `model` is the task's model, for the option `--model`.
    """
    if data.dataset_id == AT_SITES:
        return ()
    # `source` is a dictionary in which the import has recorded where the data came from.
    source = data.source
    words = ["edgetrain", "data", "import", "--task", data.task]
    kind = source.get("kind")
    # An import that has recorded its options is repeated with them. Otherwise they are rebuilt from the source:
    # generated scenes, generated writers, another named kind, or the task's own data split over clients.
    if IMPORT_OPTIONS in source:
        words += source[IMPORT_OPTIONS]
    elif "scenes" in source:
        words += ["--generate", str(source.get("scenes")), "--seed", str(source.get("seed"))]
    elif kind == "generated":
        held = source.get("hold_out") or {}
        words += ["--generate-writers", str(source.get("writers")), "--seed", str(source.get("seed"))]
        if "share" in held:
            words += ["--test-share", str(held.get("share"))]
    elif isinstance(kind, str):
        words = shlex.split(import_command(data.task, source))
    elif "split" in source:
        for name in ("clients", "alpha", "seed"):
            words += [f"--{name}", str(source.get(name))]
    if model:
        words += ["--model", model]
    commands = [shlex.join(words)]
    # `hold_out` describes the test set that the import made. `held_out` is written by a later `edgetrain data
    # hold-out`.
    later = source.get("held_out")
    if isinstance(later, Mapping):
        share = str(later.get("share"))
        seed = str(later.get("seed"))
        again = ["edgetrain", "data", "hold-out", "--task", data.task, "--share", share, "--seed", seed]
        commands.append(shlex.join(again))
    return tuple(commands)


def _word(value: Any) -> str:
    """Return a field's value as an option takes it. A list has commas between its items."""
    if isinstance(value, list):
        return ",".join(value)
    return exact(value) if isinstance(value, int | float) else str(value)


def flat(document: Mapping[str, Any], under: str = "") -> dict[str, Any]:
    """Return nested fields by their dotted names: `{"a": {"b": 1}}` gives `{"a.b": 1}`. `under` prefixes each name."""
    fields: dict[str, Any] = {}
    for name, value in document.items():
        if isinstance(value, Mapping):
            fields |= flat(value, f"{under}{name}.")
        else:
            fields[under + name] = value
    return fields


def nested(flat: Mapping[str, Any]) -> dict[str, Any]:
    """Return the document whose fields have these dotted names."""
    document: dict[str, Any] = {}
    for name, value in flat.items():
        *path, last = name.split(".")
        inner = document
        for part in path:
            inner = inner.setdefault(part, {})
        inner[last] = value
    return document
