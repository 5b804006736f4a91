"""The defaults and limits that the manual states are those of the code.

`stated_values.tsv` has a line for each: the page, its text with {} for the value, the value's name,
and optionally an expression of `v`.
"""

import pkgutil
import re
from pathlib import Path

import pytest

from edgetrain.federated.protocol.features import FEATURES
from tests.helpers.project import ROOT

STATED = [line.split("\t") for line in Path(__file__).with_name("stated_values.tsv").read_text().splitlines()]


def fill_in(template, name, expression="v"):
    value = pkgutil.resolve_name(name)
    return template.replace("{}", str(eval(expression, {"v": value})))  # noqa: S307 (this folder's own file)


def has_statement(page, text):
    """Return whether the page has the text, without further digits at its beginning or its end."""
    pattern = re.escape(text)
    if text[0].isdigit():
        pattern = rf"(?<!\d)(?<!\d[.,]){pattern}"
    if text.rstrip(".,")[-1].isdigit():
        pattern += r"(?![.,]?\d)"
    return re.search(pattern, page) is not None


@pytest.mark.parametrize("line", STATED, ids=lambda line: f"{line[0]} {line[2]}")
def test_a_page_states_the_value_of_the_code(line):
    page, *value = line
    text = fill_in(*value)
    is_stated = has_statement((ROOT / "docs" / page).read_text(), text)
    assert is_stated, f"docs/{page} should say: {text}"


@pytest.mark.parametrize("page", ["15 to 10", "0.5 to 10", "5 to 100", "5 to 10,000", "5 to 10.5"])
def test_a_part_of_a_number_is_not_the_value(page):
    assert has_statement("From 5 to 10.", "5 to 10")
    assert not has_statement(page, "5 to 10")


def test_the_protocol_lists_every_feature():
    page = (ROOT / "docs/reference/protocol.md").read_text()
    families = tuple(re.findall(r"`(\w+_)<\w+>`", page))
    assert {name for name in FEATURES if f"`{name}`" not in page and not name.startswith(families)} == set()
