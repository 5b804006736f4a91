"""Notebooks are committed without outputs or other traces of a run."""

import json
from pathlib import Path

import pytest

from notebooks.strip import FOLDER, strip_all, stripped

NOTEBOOKS = sorted(FOLDER.glob("*.ipynb"))


def test_there_are_notebooks():
    assert {path.stem for path in NOTEBOOKS} == {"centralised", "federated"}


@pytest.mark.parametrize("path", NOTEBOOKS, ids=lambda path: path.stem)
def test_a_notebook_is_stripped(path):
    assert path.read_text() == stripped(path.read_text()), "`make generate`, then commit"


def test_outputs_are_removed_and_the_text_stays(monkeypatch, tmp_path):
    clean = NOTEBOOKS[0].read_text()
    notebook = json.loads(clean)
    printed = {"output_type": "stream", "name": "stdout", "text": ["in somebody's folder\n"]}
    for number, cell in enumerate(cell for cell in notebook["cells"] if cell["cell_type"] == "code"):
        cell |= {"execution_count": number, "outputs": [printed]}
        cell["metadata"]["execution"] = {"iopub.execute_input": "2026-01-01T00:00:00Z"}
    notebook["metadata"]["kernelspec"]["name"] = "conda-env-of-ada"
    file = tmp_path / "run.ipynb"
    file.write_text(json.dumps(notebook))
    monkeypatch.setattr("notebooks.strip.FOLDER", Path(tmp_path))
    strip_all()
    assert file.read_text() == clean
    assert '"parameters"' in clean, "tags stay: by this one others find the cell with the numbers"
