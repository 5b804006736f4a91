"""Each privacy mechanism states what an auditor asks first."""

import re

import pytest

from tests.helpers.project import ROOT

PRIVACY = ROOT / "edgetrain/federated/privacy"
LISTED = re.findall(r"(?m)^    `(\w+)`: ", (PRIVACY / "__init__.py").read_text())


@pytest.mark.parametrize(
    "file",
    [*(PRIVACY / f"{name}.py" for name in LISTED), ROOT / "edgetrain/clients/shared/trusted_noise.py"],
    ids=lambda file: file.stem,
)
def test_a_mechanism_states_its_terms_and_names_tests_that_exist(file):
    stated = dict(re.findall(r"(?m)^- ([\w ]+): (.*)", file.read_text()))
    assert [*stated] == ["Neighbouring relation", "Sensitivity", "Sampling", "Accountant", "Test"]
    sources = "".join(
        test.read_text()
        for part in ("federated", "server/rounds", "clients/shared")
        for test in (ROOT / "tests/unit" / part).glob("*.py")
    )
    names = re.findall(r"`([^`]+)`", stated["Test"])
    assert names
    assert [name for name in names if not (ROOT / name).is_file() and f"def {name}(" not in sources] == []
