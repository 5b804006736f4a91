"""The name of a function says what it does: it neither begins with a participle nor ends in a preposition."""

import re

from tests.helpers.project import API_PACKAGES, ROOT

PACKAGES = ("clients/device", "datasets", "inputs/tables", *API_PACKAGES)
#: A property is a value, and may be named like one.
FUNCTION = re.compile(r"(?<!property\n)^ *(?:async )?def (\w+)", re.MULTILINE)
VAGUE = re.compile(
    r"_*(?!_|(is|has|are|was|can|may|seed|feed|embed)(_|$)|\w*sign_in$)"
    r"((of|[a-z]+(ed|ing)|built|chosen|done|found|frozen|given|held|kept|known|left|shown|spent|taken)(_\w+)?"
    r"|(\w+_)?(against|among|at|by|for|from|in|of|to|with|without))"
)
EXCEPTIONS = {
    # The Python API reaches these, or a notebook has shown them.
    "cloud/connection.py": {"embedded"},
    "datasets/option_fields.py": {"given"},
    "sdk/runs/methods.py": {"training"},
    "documents/feedback.py": {"of"},
    "runs/trainings.py": {"ended"},
    "inputs/tables/columns.py": {"encoded", "of_json"},
    # It overrides a method of another package.
    "clients/device/ledger.py": {"spent"},
}


def test_functions_are_named_by_what_they_do() -> None:
    root = ROOT / "edgetrain"
    found = {
        file.relative_to(root).as_posix(): vague
        for package in PACKAGES
        for file in (root / package).rglob("*.py")
        if (vague := set(filter(VAGUE.fullmatch, FUNCTION.findall(file.read_text()))))
    }
    assert found == EXCEPTIONS, "begin the name with a verb, such as `parse_epoch` for `epoch_of`"
