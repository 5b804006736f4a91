"""The Python names of the commands and options that messages advise, for `rewording.py`.

For example, the option `--min-score` is the keyword `min_score`, and `edgetrain runs list` is `deployment.runs()`.

Messages are written for the command line, and `rewording.py` rewrites them for a user of the Python API. The *running
call* is the function of that API whose message is rewritten. A *switch* is an option without a value. The values in
`calls`, and a keyword's `constant`, are Python source text that is only shown and never executed.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from inspect import Parameter
from typing import Any, Final, Literal

from edgetrain.common.options import flag, list_choices, list_types, option_of
from edgetrain.common.text.option_groups import PREDICTING
from edgetrain.datasets.option_fields import DATA_ANNOTATIONS
from edgetrain.server.validation.run_options import RunOptions

#: Whose program has made a call. The commands of other people stay commands.
Role = Literal["operator", "site", "device"]


@dataclass(frozen=True)
class Keyword:
    """An option in Python. `constant` is the value that a switch stands for; with `is_text`, digits are quoted, too."""

    name: str
    constant: str | None = None
    is_text: bool = False
    # The allowed values. In "--option a or b", the second word is quoted only if it is one of them.
    choices: tuple[str, ...] = ()


@dataclass(frozen=True)
class Vocabulary:
    """The `keywords` for options, and the `calls` for commands, with `{}` in place of their arguments."""

    keywords: Mapping[str, Keyword]
    calls: Mapping[str, str]
    #: Further keywords of the running call, for options that are named without a command.
    own: Mapping[str, Keyword]


def _name_methods(owner: str, group: str, names: str) -> dict[str, str]:
    """Return the calls for commands whose methods have the same names."""
    return {f"{group} {name}".strip(): f"{owner}.{name.replace('-', '_')}({{}})" for name in names.split()}


#: The first entry that fits a command applies. A command without one has no counterpart in Python.
CALLS: Final[Mapping[Role, Mapping[str, str]]] = {
    "operator": {
        "up --detach": "edgetrain.up({})",
        **_name_methods("edgetrain", "", "simulate predict up down"),
        "tasks new": "edgetrain.new_task({})",
        "tasks update": "edgetrain.update_task({})",
        **_name_methods("deployment", "", "federate train evaluate plan prune setup detect verify outputs logs"),
        **_name_methods("deployment", "data", "hold-out erase"),
        "data import": "deployment.import_data({})",
        "tasks build": "deployment.build({})",
        "tasks state": "deployment.state({})",
        "runs list": "deployment.runs({})",
        "runs show": "deployment.run({}).read()",
        "runs follow": "deployment.run({}).wait()",
        "runs stop": "deployment.run({}).stop()",
        "runs resume": "deployment.run({}).resume()",
        "trainings list": "deployment.trainings({})",
        **_name_methods("deployment.models", "models", "list show download access import-pretrained"),
        **_name_methods("deployment.models", "models", "choose-thresholds promote rollout rollback"),
        **_name_methods("deployment.devices", "devices", "list enrol revoke clients restore"),
        **_name_methods("deployment.sites", "sites", "list invite describe program restore remove"),
        **_name_methods("deployment.users", "users", "list add remove"),
        "token": "deployment.users.token({})",
        "privacy show": "deployment.privacy.show({})",
        "privacy budget --lost-epsilon": "deployment.privacy.set_lost_epsilon({})",
        "privacy budget": "deployment.privacy.set_budget({})",
        "schedule --now --rounds 0": "deployment.schedules.run({}, evaluation=True)",
        "schedule --now": "deployment.schedules.run({})",
        "schedule --resume": "deployment.schedules.resume({})",
        "schedule": "deployment.schedules.set({})",
    },
    "site": {
        **_name_methods("site", "site", "check deploy join serve log pause resume approve approvals key peer confirm"),
        **_name_methods("site", "site", "forget-training"),
        "site new": "edgetrain.new_site({})",
    },
    "device": {
        "device confirm": "edgetrain.confirm_device({})",
        "device forget-training": "edgetrain.forget_device_training({})",
    },
}
#: The operator's options that are neither a run's nor the data's, and that messages of other calls name.
SHARED: Final = {
    **{flag(name): Keyword(name, is_text=True) for name in ("task", "model", "data", "test", "save", "sample")},
    **{flag(name): Keyword(name) for name in ("version", "min_score", "stages", "wait", "percent", "scopes", "count")},
    **{flag(name): Keyword(name) for name in ("every", "monthly_dollars", "total_epsilon")},
    **{flag(name): Keyword(name, "True") for name in ("baselines", "public")},
    "--no-baselines": Keyword("baselines", "False"),
    "--with-counts": Keyword("needs_counts", "True"),
    "--without-counts": Keyword("needs_counts", "False"),
    "--threshold": Keyword("thresholds"),
    "--lift": Keyword("epsilon", "None"),
}
#: Options that have another name in Python, if the running call has that parameter.
RENAMED: Final = {
    "--input": Keyword("run_input"),
    "--run": Keyword("runs", is_text=True),
    "--policy": Keyword("file"),
    "--detach": Keyword("require_enrolled", "False"),
    "--yes": Keyword("confirm", "lambda change: True"),
    "--verbose": Keyword("say", "print"),
}
CONFIRMED: Final = {flag(name): Keyword(name) for name in ("epsilon", "example_epsilon")}
#: Options that have this meaning only after their command.
OF_COMMANDS: Final = {
    "setup": {"--coco": Keyword("coco", "True")},
    "up --detach": {"--port": Keyword("port")},
    "models access": {"--open": Keyword("is_open", "True")},
    "site key": {"--renew": Keyword("renew", "True")},
    "site confirm": CONFIRMED,
    "device confirm": CONFIRMED,
    "site new": {"--epsilon": Keyword("epsilon")},
}


def choose_vocabulary(role: Role, parameters: Mapping[str, Parameter]) -> Vocabulary:
    """Return the words for the messages of a call with these parameters."""
    # Later entries replace earlier ones. Each parameter stands for the option of its name, and one with a boolean
    # default is a switch.
    # `YOUR_REPORTER` is shown as it is, as a placeholder for the user's own object.
    own = {"--verbose": Keyword("progress", "YOUR_REPORTER")}
    own |= {option: keyword for option, keyword in RENAMED.items() if keyword.name in parameters}
    for name, parameter in parameters.items():
        own[flag(name)] = Keyword(name, "True" if isinstance(parameter.default, bool) else None)
    if role == "device" and "options" in parameters:  # those of a prediction
        own |= {option: keyword for option, keyword in _list_operators_keywords().items() if keyword.name in PREDICTING}
    return Vocabulary(_list_operators_keywords() if role == "operator" else {}, CALLS[role], own)


@cache
def _list_operators_keywords() -> dict[str, Keyword]:
    """Return the keywords for the options of runs and of data, and those in `SHARED`, by option."""
    table = {**RunOptions.__annotations__, **DATA_ANNOTATIONS}
    return dict(pair for name, annotation in table.items() for pair in _list_spellings(name, annotation)) | SHARED


def _list_spellings(name: str, annotation: Any) -> Iterator[tuple[str, Keyword]]:
    """Yield each way to type the option that an annotation declares, with its keyword; nothing if it declares none."""
    if (option := option_of(annotation)) is None:
        return
    types = list_types(annotation)
    choices = list_choices(annotation)
    for spelling in option.flags or (flag(name),):
        if bool in types:
            # A switch is declared as its positive and its negative flag with a slash between, or as the first alone.
            yield from zip(spelling.split("/"), (Keyword(name, "True"), Keyword(name, "False")), strict=False)
        else:
            yield spelling, Keyword(name, is_text=int not in types and float not in types, choices=choices)
