"""A device for the demo: the real device program with its own folder."""

import json
import os
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from edgetrain.cli.demos.loop.night_scenes import Found, Sight
from edgetrain.common.whole_files import write_files
from edgetrain.errors import RunFailed

TASK: Final = "detection"
PATIENCE_SECONDS: Final = 300


@dataclass(frozen=True)
class Device:
    """A device that knows only the URL of the API. `folder` is its storage."""

    folder: Path

    def join(self, url: str, code: str) -> None:
        """Enrol the device at the API's `url`, with an enrolment `code` from the operator."""
        self._run("enrol", "--api", url, "--code", code)

    def look(self, images: Sequence[Sight], *, send: str) -> tuple[int, Found]:
        """Update to the version that is rolled out, and detect objects. `send` is the value of `--send`.

        Returns the version, and rows [class, score, box...] by image name.
        """
        camera = self.folder / "camera"
        camera.mkdir(parents=True, exist_ok=True)
        for old in camera.iterdir():
            old.unlink()
        write_files(camera, {image.name: image.body for image in images})
        printed = self._run("run", "--task", TASK, "--camera", str(camera), "--send", send, "--once")
        # The program prints one line of JSON for each image.
        lines = [json.loads(line) for line in printed.splitlines()]
        found = {line["picture"]: line["detections"] for line in lines}
        return int(lines[-1]["version"]), found

    def _run(self, *words: str) -> str:
        # `-P` keeps the current folder out of the import path.
        command = [sys.executable, "-P", "-m", "edgetrain.cli", "device", *words]
        done = subprocess.run(
            command,
            env={**os.environ, "EDGETRAIN_DEVICE_DIR": str(self.folder / "state")},
            capture_output=True,
            text=True,
            timeout=PATIENCE_SECONDS,
            check=False,
        )
        if done.returncode != 0:
            raise RunFailed(f"the device program ended with exit code {done.returncode}: {done.stderr.strip()[-500:]}")
        return done.stdout
