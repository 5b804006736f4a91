"""Keep TensorFlow's reference results in `build/references`, for other processes and later runs."""

import hashlib
import sys
from collections.abc import Callable, Iterable
from functools import cache
from pathlib import Path

import numpy as np
import safetensors
import safetensors.numpy

from edgetrain.common.whole_files import replace_file
from tests.helpers.project import ROOT

FOLDER = ROOT / "build" / "references"
LIBRARIES = ("tensorflow", "keras", "numpy")
#: The code that builds the models and their examples, and computes the references.
SOURCES = ("edgetrain/tasks", "tests/helpers/engines", "tests/helpers/models")

Arrays = dict[str, np.ndarray]


def cached(name: str, case: Iterable[bytes], compute: Callable[[], Arrays], folder: Path = FOLDER) -> Arrays:
    """Return `compute()`, or its stored result if the case, the sources and the libraries' versions are the same."""
    digest = hashlib.sha256(f"{library_versions()} {hash_sources()}".encode())
    for part in case:
        digest.update(hashlib.sha256(part).digest())
    file = folder / f"{name}.safetensors"
    key = {"key": digest.hexdigest()}
    try:
        with safetensors.safe_open(file, "numpy") as stored:
            if stored.metadata() == key:
                return {title: stored.get_tensor(title) for title in stored.keys()}  # noqa: SIM118 (not a dict)
    except FileNotFoundError, safetensors.SafetensorError:
        pass  # a missing or damaged file is written again
    arrays = {title: np.array(values, order="C") for title, values in compute().items()}
    folder.mkdir(parents=True, exist_ok=True)
    replace_file(file, safetensors.numpy.save(arrays, key))
    return arrays


def library_versions() -> dict[str, str]:
    return {name: sys.modules[name].__version__ for name in LIBRARIES if name in sys.modules}


@cache
def hash_sources() -> str:
    files = sorted(file for folder in SOURCES for file in (ROOT / folder).rglob("*.py"))
    return hashlib.sha256(b"\0".join(file.read_bytes() for file in files)).hexdigest()
