"""The public names."""

import inspect
import json
import re
import subprocess
import sys

import edgetrain
from tests.helpers.project import ROOT


def test_every_public_name_exists_and_is_described():
    assert sorted([*edgetrain._MODULES, *edgetrain._SUBMODULES]) == sorted(edgetrain.__all__)
    for name in edgetrain.__all__:
        assert inspect.getdoc(getattr(edgetrain, name)), name
        assert f"edgetrain.{name}" in (ROOT / "docs" / "reference" / "python.md").read_text()


def test_notebooks_tutorials_and_examples_use_only_public_names():
    notebooks = [json.loads(path.read_text()) for path in (ROOT / "notebooks").glob("*.ipynb")]
    texts = ["".join(line for cell in notebook["cells"] for line in [*cell["source"], "\n"]) for notebook in notebooks]
    texts += [
        path.read_text()
        for path in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md"), *(ROOT / "examples").rglob("*.py"))
    ]
    imports = {
        line.strip() for text in texts for line in re.findall(r"^ *(?:from|import) edgetrain\b.*", text, re.MULTILINE)
    }
    public = "|".join(edgetrain.__all__)
    allowed = (
        rf"import edgetrain|from edgetrain import ((?:{public}),? "
        r"?)+|from edgetrain\.(cdk|contracts|errors|tables) import .*"
    )
    assert len(imports) > 3
    assert [line for line in imports if not re.fullmatch(allowed, line)] == []


def test_a_type_checker_knows_the_public_names_and_no_others(tmp_path):
    program = tmp_path / "program.py"
    program.write_text(
        'import edgetrain\nedgetrain.simulate("digits", rounds=2).history\nedgetrain.simulat\n'
        'edgetrain.connect().federate("a", round=2)\n'
    )
    done = subprocess.run(
        [sys.executable, "-m", "mypy", program], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert re.findall(r"program.py:(\d): error.*\[(.*)\]", done.stdout) == [("3", "attr-defined"), ("4", "call-arg")]
