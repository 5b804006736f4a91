"""The folders of this copy of the application."""

from pathlib import Path
from typing import Final

PROJECT: Final = Path(__file__).parents[1]
LAMBDAS: Final = PROJECT / "lambdas"
