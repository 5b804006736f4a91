"""Run all cells of a notebook, with changed parameters."""

import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import nbformat
from nbclient import NotebookClient

from notebooks.strip import FOLDER
from tests.helpers.project import ROOT

#: Timeout in seconds, far above the duration of any cell.
PATIENCE_SECONDS = 500


def read(name: str) -> Any:
    return nbformat.read(FOLDER / f"{name}.ipynb", as_version=4)


def run(notebook: Any, folder: Path, environment: Mapping[str, str], **numbers: Any) -> Any:
    """Run a notebook, and return it with its outputs.

    `numbers` are set in an additional cell after the first one, as in papermill.

    Raises:
        CellExecutionError: a cell failed.
    """
    (first,) = [number for number, cell in enumerate(notebook.cells) if "parameters" in cell.metadata.get("tags", ())]
    unknown = [name for name in numbers if f"{name} = " not in notebook.cells[first].source]
    assert not unknown, f"the first cell has no {unknown}"
    changed = "\n".join(f"{name} = {value!r}" for name, value in numbers.items())
    notebook.cells.insert(first + 1, nbformat.v4.new_code_cell(changed))
    others = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
    client = NotebookClient(notebook, timeout=PATIENCE_SECONDS, resources={"metadata": {"path": str(folder)}})
    return client.execute(env={**others, "PYTHONPATH": str(ROOT), **environment})


def count_images(notebook: Any) -> int:
    """Return the number of images in the outputs."""
    return sum("image/png" in output.get("data", {}) for output in outputs(notebook))


def outputs(notebook: Any) -> Iterator[Any]:
    for cell in notebook.cells:
        yield from cell.get("outputs", ())
