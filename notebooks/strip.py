"""Clean notebooks before they are committed:
remove outputs, execution counts and everything else that depends on one machine.
"""

from pathlib import Path
from typing import Final

import nbformat

FOLDER: Final = Path(__file__).parent
KERNEL: Final = {"display_name": "Python 3", "language": "python", "name": "python3"}


def stripped(text: str) -> str:
    """Return a notebook's file without the traces of its execution; of a cell's metadata only the tags remain."""
    notebook = nbformat.reads(text, as_version=4)
    notebook.metadata = {"kernelspec": KERNEL, "language_info": {"name": "python"}}
    for cell in notebook.cells:
        cell.metadata = {name: value for name, value in cell.metadata.items() if name == "tags"}
        if cell.cell_type == "code":
            cell.outputs = []
            cell.execution_count = None
        cell.pop("attachments", None)
    return nbformat.writes(notebook) + "\n"


def strip_all() -> None:
    """Clean all notebooks that need it."""
    for path in sorted(FOLDER.glob("*.ipynb")):
        text = path.read_text()
        if (clean := stripped(text)) != text:
            path.write_text(clean)
