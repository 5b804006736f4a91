"""Lambda's managed runtime on this machine: a Python environment with the packages that Lambda provides, and no others.

It has the standard library, the runtime client (`awslambdaric`) and boto3 with their dependencies.
It is a virtual environment of links to an interpreter and to the packages of this process.

The *portable* runtime is used on systems other than Linux, or if `LOCALCLOUD_PORTABLE` asks for it. awslambdaric
compiles its client of Lambda's runtime API only on Linux, so that runtime has one in pure Python. Another Python than
this process's gets that client, too.
"""

import hashlib
import platform
import re
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path
from typing import Final

from localcloud import system
from localcloud.errors import PackageMissing
from localcloud.functions.content import appearing_whole
from localcloud.runtimes import find_python, name_of_this_python

#: The runtime client and boto3. Functions also get the packages that the installed versions of these require.
PACKAGES: Final = ("awslambdaric", "boto3")
#: The main program of function processes. It is copied into the environment, which has no package of this project.
BOOTSTRAP: Final = Path(__file__).with_name("bootstrap.py")
#: Replaces awslambdaric's compiled module of the same name in the portable runtime.
CLIENT: Final = Path(__file__).with_name("runtime_client.py")

_creating = threading.Lock()


@dataclass(frozen=True)
class Runtime:
    """A runtime environment in a folder. `name` is Lambda's, such as `python3.14`."""

    root: Path
    name: str = name_of_this_python()

    @property
    def python(self) -> Path:
        """Return the path of the interpreter."""
        return self.root / "bin" / "python"

    @property
    def packages(self) -> Path:
        """Return the folder of the runtime's packages."""
        return self.root / "lib" / self.name / "site-packages"

    @property
    def bootstrap(self) -> Path:
        """Path of the main program of function processes."""
        return self.root / BOOTSTRAP.name


def make_runtime(folder: Path, name: str) -> Runtime:
    """Return the runtime in `folder`. Create it if it is missing, or if the installed packages have changed.

    Raises:
        PackageMissing: a package or that Python is not installed.
    """
    if (python := find_python(name)) is None:
        raise PackageMissing(f"Lambda functions need {name}, which is not on the PATH", f"install {name}")
    files = _package_files()
    if system.PORTABLE or name != name_of_this_python():
        # awslambdaric's compiled `runtime_client` is left out, because Python would prefer it to ours.
        files = {path for path in files if not path.name.startswith(f"{CLIENT.stem}.")} | {CLIENT}
    # The folder's name has a hash of the interpreter, the copied bootstrap and the linked paths, so a change of these
    # gives a new folder. A package that is changed in place is seen through its link.
    what = [sys.prefix, str(python.resolve()), platform.python_version(), BOOTSTRAP.read_text()]
    key = hashlib.sha256(repr((what, sorted(map(str, files)))).encode()).hexdigest()[:16]
    root = folder / f"{name}-{key}"
    with _creating:
        if not root.exists():
            folder.mkdir(parents=True, exist_ok=True)
            # `new` is renamed to `root` at the end of the block, so other processes never see half an environment.
            with appearing_whole(root) as new:
                _fill(Runtime(new, name), python, files)
    return Runtime(root, name)


def _fill(runtime: Runtime, python: Path, files: set[Path]) -> None:
    """Create a runtime's virtual environment, with a link to each of the `files` and a copy of `BOOTSTRAP`."""
    subprocess.run([python, "-I", "-m", "venv", "--without-pip", runtime.root], check=True)
    for path in files:
        (runtime.packages / path.name).symlink_to(path)
    shutil.copyfile(BOOTSTRAP, runtime.bootstrap)


def find_distributions(packages: Iterable[str] = PACKAGES) -> Iterator[metadata.Distribution]:
    """Yield the installed packages of these names, and all that they always require. Some may repeat."""
    for package in packages:
        try:
            distribution = metadata.distribution(package)
        except metadata.PackageNotFoundError as error:
            raise PackageMissing(
                f"Lambda functions need the package {package}, which is not installed", f"pip install {package}"
            ) from error
        yield distribution
        # A requirement begins with its package's name, and has any condition after a semicolon.
        required = (text for text in distribution.requires or () if ";" not in text)
        yield from find_distributions(re.split(r"[^\w.-]", text)[0] for text in required)


def _package_files() -> set[Path]:
    """Return the top-level files and folders in site-packages that belong to `find_distributions`."""
    paths = set()
    for distribution in find_distributions():
        # `..` leads to a package's scripts, outside site-packages, and `__pycache__` is shared with other packages.
        tops = {file.parts[0] for file in distribution.files or ()} - {"..", "__pycache__"}
        paths |= {Path(str(distribution.locate_file(top))).absolute() for top in tops}
    return paths
