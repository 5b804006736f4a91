"""Find the CDK application's files in this installation."""

from pathlib import Path
from typing import Final

#: The folder that contains the package `edgetrain`.
CHECKOUT: Final = Path(__file__).parents[3]
#: A wheel has the files here (hatch_build.py), a checkout has them in its root.
PACKED: Final = CHECKOUT / "edgetrain" / "deployment" / "packed"


def bundled_file(name: str) -> Path:
    """Return the path of one of the application's files in this installation."""
    return (PACKED if PACKED.is_dir() else CHECKOUT) / name
