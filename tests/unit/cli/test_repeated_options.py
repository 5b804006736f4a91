"""No option silently replaces an earlier one."""

import pytest
import typer

from edgetrain.cli.app import app
from edgetrain.cli.typed_options import list_typed, refuse_replaced
from edgetrain.errors import UsageError


def walk(command, name="edgetrain"):
    yield name, command
    for inner, subcommand in getattr(command, "commands", {}).items():
        yield from walk(subcommand, f"{name} {inner}")


COMMANDS = dict(walk(typer.main.get_command(app)))


def check(command, *words):
    context = typer.Context(command)
    refuse_replaced(context, list_typed(context, words))


def test_every_option_of_every_command_is_refused_by_name_unless_it_may_repeat():
    refused = 0
    for command in COMMANDS.values():
        assert type(command).parse_args is type(COMMANDS["edgetrain"]).parse_args
        for option in (one for one in command.params if one.param_type_name == "option"):
            first, last = option.opts[0], option.opts[-1]
            check(
                command,
                *([first, last] if option.is_flag else [first, "1", f"{last}=1" if last[1] == "-" else f"{last}1"]),
            )
            different = [first, *option.secondary_opts] if option.is_flag else [first, "1", last, "2"]
            if option.multiple or len(different) == 1:
                check(command, *different)
                continue
            with pytest.raises(UsageError, match=f"^{first} "):
                check(command, *different)
            refused += 1
    assert refused > 500


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("simulate --rounds 1 --rounds=2", "--rounds is repeated with different values, but takes only one"),
        ("simulate --rounds 1 --rounds 2 --rounds 1", "--rounds is repeated"),
        ("simulate --csv a --tables b", "--csv (or --tables) is repeated"),
        ("up --no-coco --coco", "--coco and --no-coco cannot be combined"),
        ("predict model rows.csv --no-header --header", "--header and --no-header cannot be combined"),
        ("demo --out a --out b", "--out is repeated"),
        ("site new north.json --data toy=a --data toy=b", "--data toy is both 'a' and 'b'"),
    ],
)
def test_a_line_with_a_replaced_value_does_not_run(edgetrain_, line, expected):
    outcome = edgetrain_(*line.split())
    assert (outcome.code, outcome.sentence[: len(expected)]) == (2, expected)


def test_the_same_value_twice_is_used(edgetrain_, tmp_path):
    outcome = edgetrain_("status", "--data-dir", str(tmp_path), "--json", f"--data-dir={tmp_path}", "--json")
    assert outcome.document["data_dir"] == str(tmp_path)


def test_values_and_arguments_that_look_like_options_are_not_counted():
    check(COMMANDS["edgetrain predict"], "--out", "a", "--missing", "--out", "model", "--", "--out", "b")
