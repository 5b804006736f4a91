"""A device's installation for arm64 under qemu: `requirements/device.lock` and the wheel.

Its libraries are Debian's, and its Python is conda-forge's, because Debian's is too old. It has no compiler.

It needs neither root nor binfmt_misc, so its Python cannot start another one.
"""

import os
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from edgetrain.cli.doctor.machine import PYTHON
from edgetrain.deployment.uv import uv_command, uv_environment
from tests.helpers.platforms.programs import needed
from tests.helpers.project import ROOT

#: Debian 12, as in Raspberry Pi OS, and its version of glibc.
RELEASE = "bookworm"
GLIBC = "2.36"
#: Python's folder in the emulated system.
PREFIX = "opt/python"
#: Between the attempts to download its packages.
DOWNLOAD_PAUSES_SECONDS = (2, 15, 45)
#: That of a Raspberry Pi 4. qemu's default has every extension, which would hide illegal instructions.
PROCESSOR = os.environ.get("QEMU_CPU", "cortex-a72")
#: LiteRT crashes if it reads the host's /proc/cpuinfo. qemu prefers a file below the emulated system's root.
CPUINFO = (
    "processor\t: {}\nFeatures\t: fp asimd evtstrm crc32 cpuid\nCPU implementer\t: 0x41\nCPU architecture: 8\n"
    "CPU variant\t: 0x0\nCPU part\t: 0xd08\nCPU revision\t: 3\n\n"
)


@dataclass(frozen=True)
class Arm64:
    """The emulated machine. `root` has its system, and `home` its packages and its user's files."""

    root: Path
    home: Path

    @property
    def packages(self) -> Path:
        return self.home / "packages"

    def python(self, *words: object, with_tests: bool = False) -> str:
        """Run Python, and return its output.

        It must succeed. `with_tests` lets it import this checkout's package `tests`.
        """
        folders = [self.packages, self.home / "more"] if with_tests else [self.packages]
        variables = {"HOME": str(self.home), "PATH": "", "LANG": "C.UTF-8", "PYTHONPATH": ":".join(map(str, folders))}
        qemu = [needed("qemu-aarch64-static"), "-cpu", PROCESSOR, "-L", self.root]
        python = [self.root / PREFIX / "bin" / f"python{PYTHON}", "-P", "-s"]
        return _run(*qemu, *python, *words, cwd=self.home, env=variables)

    def edgetrain(self, *words: object) -> str:
        return self.python("-m", "edgetrain.cli", *words)


def installed(home: Path) -> Arm64:
    """Build the wheel of this checkout, and install it in `home` with the locked packages of a device."""
    machine = Arm64(_system(ROOT / "build" / f"arm64-{RELEASE}-python{PYTHON}"), home)
    _uv("build", "--wheel", "--no-build-isolation", "--out-dir", home)
    (wheel,) = home.glob("*.whl")
    install = ["pip", "install", "--no-deps", "--only-binary", ":all:", "--target", machine.packages]
    install += ["--python-platform", "aarch64-manylinux_2_28", "--python-version", PYTHON]
    _uv(*install, "--require-hashes", "--requirement", "requirements/device.lock")
    _uv(*install, wheel)
    _compile(machine.packages)
    (home / "more").mkdir()
    (home / "more" / "tests").symlink_to(ROOT / "tests")
    return machine


def _system(root: Path) -> Path:
    """Download and unpack Debian's packages and Python into `root`, unless it exists."""
    if not root.exists():
        root.parent.mkdir(exist_ok=True)
        with tempfile.TemporaryDirectory(dir=root.parent) as scratch:
            downloads = Path(scratch, "downloads")
            unpacked = Path(scratch, "root")
            _download(downloads)
            for package in downloads.rglob("*.deb"):
                _run(needed("dpkg-deb"), "--extract", package, unpacked)
            _install_python(unpacked / PREFIX)
            if not root.exists():  # another process may have been faster
                unpacked.rename(root)
    (root / "proc" / "cpuinfo").write_text("".join(map(CPUINFO.format, range(os.cpu_count() or 1))))
    return root


def _download(folder: Path) -> None:
    """Download Debian's packages. debootstrap gives up after one failed request;
    repeated, it keeps the packages that it has.
    """
    options = ["--arch=arm64", "--variant=minbase", "--download-only", "--include=libstdc++6"]
    for pause in (*DOWNLOAD_PAUSES_SECONDS, None):
        try:
            _run(needed("debootstrap"), *options, "--force-check-gpg", RELEASE, folder)
        except AssertionError:
            if pause is None:
                raise
            time.sleep(pause)
        else:
            return


def _install_python(prefix: Path) -> None:
    create = ["create", "--quiet", "--yes", "--no-pyc", "--platform", "linux-aarch64", "--prefix", prefix]
    source = ["--override-channels", "--channel", "conda-forge"]
    _run(needed("micromamba"), *create, *source, f"python={PYTHON}", env=os.environ | {"CONDA_OVERRIDE_GLIBC": GLIBC})
    _compile(prefix / "lib" / f"python{PYTHON}")


def _compile(folder: Path) -> None:
    """Compile bytecode with this Python. The emulated one would do it ten times as slowly."""
    _run(sys.executable, "-m", "compileall", "-q", "-x", "/(tests?|lexers|idlelib|site-packages)/", folder)


def _uv(*words: object) -> None:
    _run(*uv_command("--quiet"), *words, cwd=ROOT, env=uv_environment())


def _run(*words: object, **how) -> str:
    command = list(map(str, words))
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False, **how)
    assert done.returncode == 0, f"exit code {done.returncode}\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}"
    return done.stdout
