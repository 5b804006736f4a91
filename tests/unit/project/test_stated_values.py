"""The defaults and limits that the manual states are those of the code.

`stated_values.tsv` has a line for each: the page, its text with {} for the value, the value's name, and optionally an expression of `v`.
"""

import importlib
from functools import reduce
from pathlib import Path

import pytest

from tests.helpers.project import ROOT

STATED = [line.split("\t") for line in Path(__file__).with_name("stated_values.tsv").read_text().splitlines()]


def text_of(template, name, expression="v"):
    module, _, attributes = name.partition(":")
    value = reduce(getattr, attributes.split("."), importlib.import_module(module))
    return template.replace("{}", str(eval(expression, {"v": value})))  # noqa: S307 (this folder's own file)


@pytest.mark.parametrize("line", STATED, ids=lambda line: f"{line[0]} {line[2]}")
def test_a_page_states_the_value_of_the_code(line):
    page, *value = line
    text = text_of(*value)
    is_stated = text in (ROOT / "docs" / page).read_text()
    assert is_stated, f"docs/{page} should say: {text}"
