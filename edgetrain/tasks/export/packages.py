"""Check that the packages for ONNX are installed, without importing them."""

from collections.abc import Iterable
from importlib.util import find_spec

from edgetrain.common.installation import install_command
from edgetrain.errors import ExtraMissing


def require_onnx_packages(names: Iterable[str]) -> None:
    """Raise `ExtraMissing` for the first of these packages that is not installed."""
    missing = next((name for name in names if find_spec(name) is None), None)
    if missing is not None:
        raise ExtraMissing(f"exporting to ONNX needs {missing}, which is not installed: {install_command()}")
