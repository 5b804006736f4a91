"""Real device processes, and the version with which each one answers."""

import json
import os
import signal
import subprocess
from contextlib import ExitStack
from itertools import count
from pathlib import Path

from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.shell import Shell


class DeviceProcess:
    """`edgetrain device run` in a folder, which has the labelled rows in `examples/`."""

    def __init__(self, shell: Shell, task: str, folder: Path, stack: ExitStack) -> None:
        self._folder = folder
        self._questions = count(1)
        (folder / "input").mkdir()
        words = ("device", "run", "--task", task, "--folder", "key", "--train", "examples", "--input", "input")
        self._process = subprocess.Popen(
            shell.command(*words, "--every", "1"),
            cwd=folder,
            env=shell.environment(),
            stdout=stack.enter_context((folder / "answers").open("w")),
            stderr=stack.enter_context((folder / "log").open("w")),
            start_new_session=True,
        )
        stack.callback(self.stop)

    def stop(self) -> None:
        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()

    def ask(self) -> str:
        """Give it a new reading, and return that file's name."""
        name = f"{next(self._questions)}.csv"
        (self._folder / name).write_text("heat,vibration\n63.3,2.13\n")
        (self._folder / name).rename(self._folder / "input" / name)
        return name

    def read_version(self, name: str) -> int:
        """Wait for the answer to a reading, and return its version."""

        def find() -> int | None:
            assert self._process.poll() is None, (self._folder / "log").read_text()
            *lines, _unfinished = (self._folder / "answers").read_text().split("\n")
            return next((answer["version"] for answer in map(json.loads, lines) if answer["file"] == name), None)

        return eventually(find, f"{self._folder.name} answers {name}")
