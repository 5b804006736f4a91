"""The files of this project."""

import subprocess
from functools import cache
from pathlib import Path

#: The packages of the product.
OURS = ("edgetrain", "lambdas", "localcloud", "stacks", "training_jobs")
#: The Python API, and the packages of `edgetrain/` that do its work.
API_PACKAGES = (
    *("sdk", "doctor", "owners", "operating", "simulation", "runs"),
    *("predicting", "exporting", "arguments", "importing", "cloud", "documents"),
)
ROOT = Path(__file__).parents[2]


@cache
def tracked_files() -> tuple[Path, ...]:
    """Return the files that git tracks or would track."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "-z"]
    names = subprocess.run(command, cwd=ROOT, check=True, capture_output=True).stdout.decode().split("\0")
    return tuple(Path(name) for name in sorted(set(names)) if name and (ROOT / name).is_file())


def find_handler(folder: str) -> Path:
    """Return the `handler.py` of a function by its folder's name, such as `train_client`."""
    (handler,) = ROOT.glob(f"lambdas/*/{folder}/handler.py")
    return handler
