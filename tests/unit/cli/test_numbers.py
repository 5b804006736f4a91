"""Every command that takes a fraction also accepts percentages."""

import re
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import typer

from edgetrain.cli.app import app
from edgetrain.cli.numbers import parse_percent, share
from edgetrain.runs.inputs import parse_target
from tests.helpers.cli.outcome import Outcome

#: Options that take a fraction or a percentage.
OPTIONS = {"--share", "--test-share", "--min-score", "--margin", "--percent"}


def with_shares(group: Any, *path: str) -> Iterator[tuple[str, ...]]:
    for name, command in group.commands.items():
        if hasattr(command, "commands"):
            yield from with_shares(command, *path, name)
        yield from ((*path, name, option) for parameter in command.params for option in OPTIONS & set(parameter.opts))


#: This one names what a site shares, as its policy does.
NO_FRACTION = ("site", "approve", "--share")
FOUND = [words for words in with_shares(typer.main.get_command(app)) if words != NO_FRACTION]


@pytest.mark.parametrize("typed", [0.2, "0.2", "20%", " 20 % "])
def test_a_share(typed: str | float) -> None:
    assert share(typed) == 0.2


@pytest.mark.parametrize("typed", [20, "20", "20%", "20 %"])
def test_whole_percents(typed: str | int) -> None:
    assert parse_percent(typed) == 20


@pytest.mark.parametrize("words", FOUND, ids=" ".join)
def test_more_than_all_is_refused(words: tuple[str, ...], edgetrain_: Callable[..., Outcome]) -> None:
    outcome = edgetrain_(*words, "200%")
    assert outcome.code == 2
    assert re.search(r"'200%' is not a (share|percentage): expected", outcome.sentence)


def test_all_options_are_found() -> None:
    assert {option for *_, option in FOUND} == OPTIONS


def test_a_number_that_may_be_a_percentage_is_refused(edgetrain_: Callable[..., Outcome]) -> None:
    outcome = edgetrain_("data", "hold-out", "--task", "digits", "--share", "20")
    assert outcome.code == 2
    assert "'20' is not a share: expected a number from 0 to 1, such as 0.2, or 20%" in outcome.sentence


def test_a_target_in_percent() -> None:
    assert parse_target("accuracy=95%") == parse_target("95 %") == {"metric": "accuracy", "value": 0.95}
