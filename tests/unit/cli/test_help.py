"""The list of commands, and the cost of importing it."""

import re
import subprocess
import sys

import pytest
import typer

from edgetrain.cli.app import CONTENTS, app
from edgetrain.errors import UsageError
from edgetrain.server.validation.run_options import RUN_TOPICS
from tests.helpers.cli.parsing import Line, complaints
from tests.helpers.project import ROOT as CHECKOUT

HEAVY = ("boto3", "botocore", "numpy", "pydantic", "tensorflow", "keras", "moto", "aws_cdk", "matplotlib", "sklearn")
ROOT = typer.main.get_command(app)


@pytest.fixture
def help_of(edgetrain_, monkeypatch):
    """Return a function that gives a command's help at 80 columns."""
    monkeypatch.setenv("COLUMNS", "80")

    def shown(*words):
        outcome = edgetrain_(*words, "--help")
        assert outcome.code == 0
        return outcome.stdout

    return shown


def panels(text):
    """Return the title of each panel of a help, with the commands or options that begin its rows."""
    found = re.findall(r"^╭─ (.+?) ─+╮\n(.*?)^╰", text, re.M | re.S)
    return {
        title: re.findall(r"^│ (?:-\w, )?(tasks new|devices? enrol|device run|models rollout|[\w-]+)", rows, re.M)
        for title, rows in found
    }


def test_the_help_begins_with_the_path_of_the_readme_and_ends_with_remove(help_of):
    first, *_, last = panels(help_of()).values()
    assert first == [
        "simulate",
        "demo",
        "up",
        "tasks new",
        "devices enrol",
        "device enrol",
        "device run",
        "federate",
        "models rollout",
    ]
    path = (CHECKOUT / "README.md").read_text().partition("\n## On AWS")[0]
    typed = re.findall(r"^edgetrain ([a-z]+(?: [a-z]+)?)", path, re.M)
    assert set(typed) == set(first) - {"demo"}  # which is `make demo` there
    assert last[-1] == "remove"


def test_the_help_fits_on_two_screens_with_one_line_for_each_command(help_of):
    text = help_of()
    lines = text.splitlines()
    assert len(lines) <= 60
    assert max(map(len, lines)) <= 80
    assert [line for line in lines if line.startswith("│  ")] == []
    assert "\x1b" not in text


def test_the_help_names_every_command_and_option_that_is_not_hidden(help_of):
    shown = panels(help_of())
    assert list(shown.items()) == [(panel, list(names)) for panel, names in CONTENTS.items()]
    listed = {name.split()[0] for names in shown.values() for name in names}
    assert listed == {name for name, command in ROOT.commands.items() if not command.hidden}
    assert [option.opts[0] for option in ROOT.params if option.opts[0] not in help_of()] == []


def test_owners_have_a_panel_of_their_own(help_of):
    shown = panels(help_of())
    assert shown["For the owner of a device or a site"] == ["device", "site"]
    assert {"devices", "sites"} <= set(shown["For the operator: the deployment"])


# --- demonstrations

#: A demonstration's name -> its function `demonstrate`.
DEMONSTRATIONS = {
    "federation": "edgetrain.cli.demos.federation.demonstrate",
    "see": "edgetrain.cli.demos.see.demonstrate",
    "edge": "edgetrain.cli.demos.browsers.demonstrate",
    "sites": "edgetrain.cli.demos.sites.demonstrate",
    "central": "edgetrain.cli.demos.loop.stages.demonstrate",
}


def test_the_demonstrations_are_listed_under_demo_and_no_command_is_hidden(help_of):
    assert panels(help_of("demo"))["Demonstrations"] == list(DEMONSTRATIONS)
    assert {name for name, command in ROOT.commands.items() if command.hidden} == set()


@pytest.mark.parametrize(
    ("line", "name"), [("demo", "federation"), *((f"demo {name}", name) for name in DEMONSTRATIONS)]
)
def test_every_name_runs_its_demonstration(edgetrain_, monkeypatch, tmp_path, line, name):
    def demonstrate(out, *_, **__):
        raise UsageError(f"{name} ran in {out}")

    for target in DEMONSTRATIONS.values():
        monkeypatch.setattr(target, demonstrate if target == DEMONSTRATIONS[name] else None)
    monkeypatch.setenv("HOME", str(tmp_path))
    assert edgetrain_(*line.split(), "--out=~/shown").sentence == f"{name} ran in {tmp_path / 'shown'}"


@pytest.mark.parametrize("option", [("--out", "x"), ("--json",)])
def test_an_option_before_the_name_of_a_demonstration_is_refused(edgetrain_, monkeypatch, option):
    monkeypatch.setattr(DEMONSTRATIONS["see"], None)
    outcome = edgetrain_("demo", *option, "see")
    assert outcome.code == 2
    assert outcome.sentence == f"{option[0]} stands before the name: expected options after `edgetrain demo see`"


def test_no_hidden_name_is_suggested(edgetrain_):
    sentence = edgetrain_("demos").sentence
    assert "'demo'" in sentence
    assert "demo-" not in sentence


# --- the options of runs

OF_RUNS = "--rounds --clients-per-round --strategy --epochs --learning-rate --seed"
#: What `simulate` refuses -> a part of its message.
REFUSED = {
    "--devices 2": "devices and sites cannot take part in a simulation",
    "--sites a,b": "devices and sites cannot take part in a simulation",
    "--promote": "promote: expected none in a simulation",
    "--min-devices 1": "min_devices: expected at most the devices",
    "--device-metrics": "device_metrics: expected it only in a run with devices",
    "--device-rounds 1 --epsilon 8": "privacy.device_rounds: expected none in a run without devices",
}


@pytest.mark.parametrize(
    ("name", "usual"),
    [
        ("simulate", "--task --csv --label-column --images --model --clients --rounds --save"),
        ("federate", "--task --rounds --clients-per-round --devices --sites --promote --detach"),
        ("plan", f"--task {OF_RUNS} --devices --sites --input"),
    ],
)
def test_the_usual_options_come_first_and_the_others_by_topic(help_of, name, usual):
    text = help_of(name)
    shown = panels(text)
    assert next(iter(shown.items())) == ("Usual options", usual.split())
    topics = [topic for topic in RUN_TOPICS if (name, topic) != ("simulate", "Devices and sites")]
    assert list(shown)[-len(topics) - 1 :] == [*topics, "Other options"]
    assert max(map(len, shown.values())) <= 12
    assert "…" not in text


@pytest.mark.parametrize("name", ["simulate", "federate"])
def test_examples_and_the_usual_options_fit_on_the_first_screen(help_of, name):
    screen = help_of(name).splitlines()[:24]
    assert list(panels("\n".join(screen))) == ["Usual options"]
    assert max(map(len, screen)) <= 80
    examples = [Line(name, line.strip(), True) for line in screen if line.startswith(f"  edgetrain {name} ")]
    assert len(examples) == 3
    assert complaints(iter(examples)) == []


def test_bounds_and_defaults_are_plain_words(help_of):
    text = " ".join(help_of("up").replace("│", "").split())
    assert re.search(r"--port <int> Port [^[]* 0 to 65535\. \[default: 4566\]", text)
    assert "[env var: EDGETRAIN_LAMBDA_CONCURRENCY; default: 1000]" in text


def test_only_simulate_hides_options_and_only_those_that_need_a_deployment(help_of):
    def hidden(name):
        listed = {option for options in panels(help_of(name)).values() for option in options}
        return {option.opts[0] for option in ROOT.commands[name].params} - listed

    others = {"--base-version", "--device-wait", "--max-device-examples"}
    assert hidden("simulate") == {line.split()[0] for line in REFUSED} | others
    assert hidden("federate") == hidden("plan") == set()


@pytest.mark.parametrize(("line", "message"), REFUSED.items())
def test_a_hidden_option_keeps_its_message(edgetrain_, line, message):
    outcome = edgetrain_("simulate", "--task", "digits", *line.split())
    assert outcome.code == 2
    assert message in outcome.sentence


# --- all commands


@pytest.mark.parametrize(
    ("group", "name", "words"),
    [
        ("models", "promote", ("what the endpoint serves", "Devices keep their version")),
        ("models", "rollback", ("what devices run", "The endpoint keeps its version")),
        ("users", "admin", ("change only runs", "less than operator")),
        ("users", "operator", ("change runs, models, devices and sites", "includes admin")),
    ],
)
def test_commands_that_are_easily_confused_say_what_they_change(help_of, group, name, words):
    for text in (help_of(group), help_of(group, name)):
        assert [part for part in words if part not in " ".join(text.replace("│", "").split())] == []


@pytest.mark.parametrize("words", [(), ("runs",), ("models",), ("tasks",), ("data",)])
def test_without_a_command_the_help_is_shown(edgetrain_, words):
    shown = edgetrain_(*words)
    assert (shown.code, shown.stderr) == (0, "")
    assert "Usage: edgetrain" in shown.stdout


def helps(group, *path):
    """Yield each command with its help texts."""
    for name, command in group.commands.items():
        yield (
            " ".join((*path, name)),
            [command.help, *(parameter.help for parameter in command.params if not parameter.hidden)],
        )
        if hasattr(command, "commands"):
            yield from helps(command, *path, name)


HELPS = dict(helps(ROOT))


@pytest.mark.parametrize("name", HELPS)
def test_help_is_shown_as_it_is_written(edgetrain_, name, monkeypatch):
    """The texts are Markdown, which removes asterisks outside backticks."""
    monkeypatch.setenv("COLUMNS", "500")  # wide enough that no column wraps
    printed = edgetrain_(*name.split(), "--help").stdout
    assert re.findall(r"<\w+ range>|x[<>]=|default: \(", printed) == []  # Typer's notation
    shown = re.sub(r"[\s│]", "", printed)
    paragraphs = [part for text in HELPS[name] if text for part in text.split("\n\n")]
    assert [part for part in paragraphs if re.sub(r"[\s`]", "", part) not in shown] == []


def test_every_command_is_in_a_file_of_its_name():
    for commands in CONTENTS.values():
        for name, (command, _) in commands.items():
            if not isinstance(command, typer.Typer):
                file = {"device run": "device_run", "models rollout": "rollout"}.get(name, name.split()[0])
                assert command.__module__ == f"edgetrain.cli.commands.{file}"


def test_the_version(edgetrain_):
    from edgetrain import __version__

    assert edgetrain_("--version").stdout == f"edgetrain {__version__}\n"


def test_importing_the_commands_imports_nothing_heavy():
    code = f"import sys, edgetrain.cli.app; print([name for name in {HEAVY!r} if name in sys.modules])"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("fedrate",), "federate"),
        (("demo", "sea"), "'see'"),
        (("federate", "--round", "3"), "--rounds"),
        (("federate", "--rounds", "many"), "--rounds"),
        (("runs", "show"), "RUN"),
        (("up", "--port", "70000"), "65535"),
    ],
)
def test_a_slip_of_the_keyboard_is_the_users_mistake(edgetrain_, words, message):
    outcome = edgetrain_(*words)
    assert (outcome.code, outcome.stdout) == (2, "")
    assert message in outcome.sentence


def test_a_slip_with_json_is_one_document(edgetrain_):
    outcome = edgetrain_("runs", "show", "--json")
    assert outcome.code == 2
    assert outcome.document["error"] == {"code": "UsageError", "message": outcome.sentence}
