"""A device that runs release 0.7."""

import subprocess
from pathlib import Path

from benchmarks.accuracy.devices import Camera
from edgetrain.common.archives import unpack
from tests.helpers.project import ROOT
from tests.helpers.releases import COMMITS, read_released_file


class EarlierDevice(Camera):
    def command(self, *words):
        return ["env", f"PYTHONPATH={self.folder.parent / 'release'}", *super().command(*words)]


def unpack_release(folder: Path) -> None:
    read_released_file("0.7", "pyproject.toml")  # skips the test in a shallow clone
    unpack(
        subprocess.check_output(["git", "archive", "--format=tar.gz", COMMITS["0.7"], "edgetrain"], cwd=ROOT), folder
    )


def read_refusal(command: list[str | Path]) -> str:
    """Return the line in which a device that waits for a model asks for an upgrade."""
    words = ["timeout", "90", *command]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            return next(line for line in process.stdout if "upgrade" in line)
        finally:
            process.terminate()
