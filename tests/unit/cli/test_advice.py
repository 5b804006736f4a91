"""The commands that messages advise reach the same cloud, site or device."""

import sys

import pytest
import typer

from edgetrain.cli import advice
from edgetrain.cli.app import app

ROOT = typer.main.get_command(app)


def completed(typed: list[str], text: str) -> str:
    """Return a message as the command line `typed` prints it."""
    root = typer.Context(ROOT)
    command = ROOT
    words = typed
    while hasattr(command, "commands"):
        command = command.commands[words[0]]
        words = words[1:]
    before = advice.RUNNING.set(command.make_context("edgetrain", words, parent=root))
    try:
        return advice.completed(text)
    finally:
        advice.RUNNING.reset(before)


@pytest.mark.parametrize(
    ("typed", "advised", "added"),
    [
        (["runs", "list"], "runs show a", ""),
        (["runs", "list", "--cloud", "aws"], "runs show a", " --cloud aws"),
        (["runs", "list", "--stack=Mine", "--cloud=aws"], "federate --task a", " --cloud aws --stack Mine"),
        (["runs", "list", "--data-dir", "my cloud"], "down", " --data-dir 'my cloud'"),
        (["runs", "list", "--cloud", "aws"], "runs show a --cloud local", ""),
        (["runs", "list", "--cloud", "aws"], "simulate --task a", ""),
        (["runs", "list", "--cloud", "aws", "--stack", "Mine"], "site log", ""),
        (["site", "log", "--stack", "Ward", "--policy", "w.toml"], "site resume", " --stack Ward --policy w.toml"),
        (["site", "log", "--stack", "Ward"], "sites list", ""),
        (["device", "run", "--folder", "pi"], "device train", " --folder pi"),
        (["device", "run", "--folder", "pi"], "app DIR", ""),
    ],
)
def test_an_advised_command_gets_the_options_that_choose_its_place(typed, advised, added):
    assert completed(typed, f"try `edgetrain {advised}`.") == f"try `edgetrain {advised}{added}`."


def test_a_command_that_the_shell_substitutes():
    assert completed(["up", "--data-dir", "x"], 'eval "$(edgetrain env)"') == 'eval "$(edgetrain env --data-dir x)"'


def test_errors_are_completed_in_both_formats_and_for_one_command_only(edgetrain_, federation, tmp_path):
    outcome = edgetrain_("runs", "show", "none", "--data-dir", str(tmp_path / "cloud"), "--json")
    assert f"`edgetrain runs list --data-dir {tmp_path}/cloud`" in outcome.sentence
    assert outcome.document["error"]["message"] == outcome.sentence
    assert advice.completed("`edgetrain runs list`") == "`edgetrain runs list`"
    assert "`edgetrain runs list`" in edgetrain_("runs", "show", "none").sentence


def test_the_pretrained_task_is_registered_and_not_trained(edgetrain_, federation):
    assert "`edgetrain models import-pretrained`" in edgetrain_("models", "download", "objects").sentence


def test_a_process_builds_only_its_own_command_and_those_that_it_advises(monkeypatch, capsys, federation, tmp_path):
    build = typer.main.get_command_from_info
    built = set()

    def watch(command_info, **settings):
        built.add(command_info.name)
        return build(command_info, **settings)

    monkeypatch.setattr(typer.main, "get_command_from_info", watch)
    monkeypatch.setattr(sys, "excepthook", sys.excepthook)  # Typer replaces it
    monkeypatch.setattr(sys, "argv", ["edgetrain", "report", "none", "--data-dir", str(tmp_path / "cloud")])
    with pytest.raises(SystemExit, match="2"):
        app()
    assert f"`edgetrain runs list --data-dir {tmp_path}/cloud`" in " ".join(capsys.readouterr().err.split())
    assert "report" in built
    assert not {"simulate", "federate"} & built
