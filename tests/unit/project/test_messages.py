"""The commands and options that messages suggest exist and parse, and so do their keywords in Python."""

import inspect
import re
from collections.abc import Iterator
from functools import cache
from typing import Any

import pytest

import edgetrain
from edgetrain.arguments.calls import MARK
from edgetrain.common.reporter import SILENT
from edgetrain.common.text.option_words import as_keyword
from edgetrain.datasets.option_fields import DATA_OPTIONS
from tests.helpers.advice import FOLLOWED, list_advice
from tests.helpers.cli.parsing import ROOT_COMMAND, Line, complaints
from tests.helpers.messages import Message, list_messages, read_messages
from tests.helpers.project import API_PACKAGES, ROOT, tracked_files

FLAG = re.compile(r"(?<![\w\"-])(?<!var\()--[a-z][a-z-]*(?![\w{-])")
SPELLED = re.compile(r"""\b(?:or_)?option\(["'](\w+)["']""")
#: Texts that begin like a command.
NO_COMMANDS = ("edgetrain mask", "edgetrain that ", "edgetrain import ")
#: Commands into which whole options are inserted, with an example of these.
COMPOSED = {
    "edgetrain device run {} -": "edgetrain device run --camera -",
    "edgetrain predict --{} {}": "edgetrain predict --totals skip",
    "edgetrain data import --task {} {}": "edgetrain data import --task {} --csv DIR",
    "edgetrain device confirm {}": "edgetrain device confirm --example-epsilon 2 --epsilon 2",
    "edgetrain site confirm {}": "edgetrain site confirm --example-epsilon 2 --epsilon 2",
}
#: The files with the command lines of other programs, or with styles.
FOREIGN_FILES = re.compile(
    r"edgetrain/(cli/(browser|deploying/steps)|common/application/|deployment/packaging/|.*/native/build|.*/style\.py)"
)
#: Options of AWS's command, npm, pip, curl and Flower; examples in docstrings;
#: a setting that only policies have, and word.
FOREIGN_OPTIONS = {
    *("--stack-name", "--quota-code", "--desired-value", "--service-code", "--region-name", "--state-machine-arn"),
    *("--name", "--omit", "--editable", "--data-binary", "--run-config", "--x", "--no-x", "--person-column"),
}

# Reading all messages from the sources takes seconds.


@pytest.fixture(autouse=True)
def _no_settings(monkeypatch):
    for name in ("EDGETRAIN_CLOUD", "EDGETRAIN_DATA_DIR"):
        monkeypatch.delenv(name, raising=False)


def select(*folders: str) -> list[Message]:
    return [message for message in list_messages() if message.file.startswith(folders)]


# --- the command line


def find_commands(message: Message) -> Iterator[Line]:
    """Yield the commands in backticks, also without the program's name, and the beginnings of those in plain text."""
    for code in re.findall(r"`(edgetrain [^`]+)`", message.text):
        yield Line(message.file, " ".join(code.split()), False)
    if not message.file.startswith(("edgetrain/", "web/")):
        return
    for code in re.findall(r"`([a-z]+ (?:[a-z-]+ )?--[^`]+)`", message.text):
        if code.split()[0] in ROOT_COMMAND.commands:
            yield Line(message.file, f"edgetrain {code}", False)
    for plain in re.findall(r"(?<![\w`./-])edgetrain [a-z][\w {}=-]*", message.text):
        if not plain.startswith(NO_COMMANDS):
            yield Line(message.file, cut_prose(plain), False)


def cut_prose(text: str) -> str:
    """Return a command without the sentence that goes on after it."""
    words = text.split()
    command = ROOT_COMMAND
    for place, word in enumerate(words[1:], 1):
        if hasattr(command, "commands"):
            command = command.commands.get(word)
        elif word.isalpha() and word.islower() and not words[place - 1].startswith("-"):
            return " ".join(words[:place])
    return text


def list_options(command: Any) -> set[str]:
    own = {name for parameter in command.params for name in (*parameter.opts, *parameter.secondary_opts)}
    return own.union(*map(list_options, getattr(command, "commands", {}).values()))


def find_unknown_options(messages: list[Message]) -> dict[str, set[str]]:
    known = {"--help", *FOREIGN_OPTIONS, *list_options(ROOT_COMMAND)}
    found: dict[str, set[str]] = {}
    for message in messages:
        if unknown := {*FLAG.findall(message.text)} - known:
            found.setdefault(message.file, set()).update(unknown)
    return found


def test_each_suggested_command_parses():
    lines = [line for message in list_messages() for line in find_commands(message)]
    assert len(lines) > 400
    assert sum(line.where.startswith("web/") for line in lines) > 25
    assert complaints(line._replace(text=COMPOSED.get(line.text, line.text)) for line in lines) == []


def test_each_suggested_option_exists():
    messages = [one for one in select("edgetrain/", "web/src/") if not FOREIGN_FILES.match(one.file)]
    assert find_unknown_options(messages) == {}


@pytest.mark.parametrize(
    ("file", "source"),
    [
        ("edgetrain/a.py", 'say(f"run `edgetrain models promote {task} --rounds 3`")'),
        ("edgetrain/a.py", 'say("see `models download --rounds 3`")'),
        ("edgetrain/a.py", 'command = f"edgetrain runs shows {run}"'),
        ("edgetrain/a.py", 'say("try --test-first")'),
        ("edgetrain/a.py", "say(f\"try {option('test_first')}\")"),
        ("web/src/a.ts", 'hint("Use ", code("edgetrain data import --rounds 3"));'),
        ("web/src/a.ts", 'plain("Publish it with: edgetrain web push");'),
    ],
)
def test_wrong_advice_is_found(file, source):
    messages = [*read_messages(file, source)]
    assert complaints(line for one in messages for line in find_commands(one)) or find_unknown_options(messages)


def test_each_next_step_and_each_remedy_of_a_verdict_has_a_test_that_follows_it():
    followed = sorted(advice for pieces in FOLLOWED.values() for advice in pieces)
    assert list_advice() == followed, "run the advice in a test, and name that in tests/helpers/advice.py"
    for test in FOLLOWED:
        file, name = test.split("::")
        assert f"\ndef {name}(" in (ROOT / "tests" / file).read_text(), test


# --- Python

DEPLOYMENT = edgetrain.Deployment(lambda: pytest.fail("nothing connects"), SILENT)
#: A device's or a site's setting, which only the readers of their data name.
ONLY_OF_POLICIES = {"person_column"}


@cache
def list_public() -> list[Any]:
    """Return the functions and classes of the API that do a command's work."""
    modules = vars(edgetrain)["_MODULES"]
    named = [getattr(edgetrain, name) for name, module in modules.items() if module.partition(".")[0] in API_PACKAGES]
    parts = [type(part) for name, part in vars(DEPLOYMENT).items() if not name.startswith("_")]
    return [one for one in (*named, *parts) if one.__name__ not in ("Predictions", "draw", "generate_scene")]


def list_parameters() -> list[inspect.Parameter]:
    methods = [method for one in list_public() for _, method in inspect.getmembers(one, inspect.isfunction)]
    functions = [one for one in (*list_public(), *methods) if hasattr(one, MARK)]
    return [parameter for one in functions for parameter in inspect.signature(one).parameters.values()]


def list_spelled() -> dict[str, str]:
    """Return the options that messages name through `option`, each as a program reads it."""
    files = [file for file in tracked_files() if file.parts[0] == "edgetrain" and file.suffix == ".py"]
    names = {name for file in files for name in SPELLED.findall((ROOT / file).read_text())}
    return {name: as_keyword(name, "") for name in names - ONLY_OF_POLICIES}


def test_all_of_the_api_words_its_messages_for_python():
    assert [one for one in list_public() if not hasattr(one, MARK)] == []


def test_each_spelled_option_is_a_keyword_that_exists():
    known = {*DATA_OPTIONS, *edgetrain.RunOptions.__annotations__, *(one.name for one in list_parameters())}
    spelled = list_spelled()
    assert len(spelled) > 80
    assert [name for name, keyword in spelled.items() if keyword.partition("=")[0] not in known] == []


def test_each_spelled_switch_has_its_value():
    switches = {one.name for one in list_parameters() if isinstance(one.default, bool)} - {*DATA_OPTIONS}
    bare = {name for name, keyword in list_spelled().items() if keyword.endswith("=")}
    assert bare & switches == set(), "add these to SWITCHES in option_words.py"
