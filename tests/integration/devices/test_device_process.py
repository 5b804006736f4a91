"""A real device process with the deployed API: it enrols, watches a folder, follows roll-outs, keeps a working version,
and is revoked.
"""

import hashlib
import json
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, BinaryIO
from unittest.mock import ANY

import pytest
import skimage

from edgetrain import keys
from edgetrain.contracts import FileEntry, GoldenTest, Manifest
from edgetrain.server.state.central.feedback import FeedbackStore
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.storage.base import write_record
from edgetrain.storage.rows import TableRows
from edgetrain.tasks.builtin import objects
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.cloud.session import DeployedApi
from tests.helpers.forks.commands import NEW_INTERPRETER, forked_edgetrain
from tests.helpers.project import ROOT

TASK = "porch"
PHOTOGRAPHS = Path(skimage.__file__).parent / "data"


def publish(api: DeployedApi, golden: GoldenTest = objects.GOLDEN) -> int:
    """Publish the next version of a separate task: the first detector, with detections for its self-test."""
    federation = api.cloud.federation
    files = {**objects.pretrained_files(), keys.GOLDEN_FILE: objects.golden_image()}
    spec = json.loads(files[keys.DETECTOR_FILE]) | {"task": TASK}
    files[keys.DETECTOR_FILE] = json.dumps(spec).encode()
    version = federation.state_table.claim_version(TASK, f"test-{os.urandom(8).hex()}")
    entries = []
    for name, body in files.items():
        key = keys.model_file(TASK, version, name)
        federation.models.put_once(key, body)
        entries.append(FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body)))
    manifest = Manifest(
        task=TASK,
        version=version,
        created_at="2026-01-01T00:00:00Z",
        files=tuple(entries),
        metrics={},
        lineage={"source": "test"},
        golden=golden,
    )
    write_record(federation.models, keys.model_file(TASK, version, keys.MANIFEST_FILE), manifest)
    return version


@dataclass
class Machine:
    """A machine with its own folder, and the administrator's command line."""

    api: DeployedApi
    folder: Path
    images: Path
    log: Path
    seen: list[dict[str, Any]] = field(default_factory=list)

    def edgetrain(self, *words: str, stdin: BinaryIO | None = None) -> "subprocess.CompletedProcess[str]":
        done = subprocess.run(
            [*forked_edgetrain(), *words],
            env=self._environment(),
            stdin=stdin,
            capture_output=True,
            text=True,
            timeout=120,
        )
        assert done.returncode == 0, done.stderr
        return done

    def json(self, *words: str) -> Any:
        return json.loads(self.edgetrain(*words, "--json").stdout)

    @contextmanager
    def running(self) -> Iterator["subprocess.Popen[str]"]:
        """Run the device's program, as systemd does."""
        words = ("device", "run", "--task", TASK, "--camera", str(self.images), "--send", "all", "--every", "1")
        with self.log.open("a") as log:
            program = subprocess.Popen(
                [*NEW_INTERPRETER, *words], env=self._environment(), stdout=log, stderr=log, text=True
            )
        try:
            yield program
        finally:
            program.kill()
            program.wait()

    def look(self, name: str, to: str) -> dict[str, Any]:
        """Put a photograph into the folder, and return the program's result."""
        shutil.copy(PHOTOGRAPHS / f"{name}.png", self.images / f".{to}")
        (self.images / f".{to}").rename(self.images / to)
        return eventually(lambda: self._said_of(to), f"{to} is looked at: {self.log.read_text()}")

    def _said_of(self, name: str) -> dict[str, Any] | None:
        lines = [json.loads(line) for line in self.log.read_text().splitlines() if line.startswith("{")]
        return next((line for line in lines if line["picture"] == name), None)

    def says(self, words: str) -> None:
        eventually(lambda: words in self.log.read_text(), f"{words}: {self.log.read_text()}")

    def listed(self) -> Any:
        (found,) = [device for device in self.json("devices", "list")["devices"] if device["name"] == "porch"]
        return found

    def _environment(self) -> dict[str, str]:
        own = {"EDGETRAIN_DATA_DIR": str(self.api.cloud.data_dir), "EDGETRAIN_DEVICE_DIR": str(self.folder)}
        return {**os.environ, **own, "PYTHONPATH": str(ROOT)}


@pytest.fixture
def machine(api: DeployedApi, tmp_path: Path) -> Machine:
    (tmp_path / "pictures").mkdir()
    return Machine(api, tmp_path / "device", tmp_path / "pictures", tmp_path / "log")


@pytest.mark.essential
def test_a_devices_life(api: DeployedApi, machine: Machine) -> None:
    connection = api.cloud.connection
    outputs = api.outputs
    dynamodb = connection.client("dynamodb")
    fleet = DeviceStore(TableRows(dynamodb, outputs.ledger_table))
    feedback = FeedbackStore(dynamodb, outputs.ledger_table, api.cloud.federation.data)  # type: ignore[arg-type]

    for other in fleet.devices():  # devices of other tests, which the roll-out must not include
        fleet.revoke(other.device, "2026-01-01T00:00:00+00:00")
    code = machine.json("devices", "enrol", "porch")["code"]
    machine.edgetrain("device", "enrol", "--api", api.url, "--code", code)
    first = publish(api)
    machine.json("models", "rollout", TASK, str(first))

    with machine.running() as program:
        result = machine.look("chelsea", "cat.png")
        assert (result["version"], result["detections"][0][0]) == (first, 7)
        (row,) = eventually(lambda: list(feedback.rows(TASK)), "the image arrives", pause=LONG_PAUSE)
        listed = machine.listed()
        assert (row.source, row.model_version) == (f"device:{listed['device']}", first)
        program.send_signal(signal.SIGKILL)

    with (PHOTOGRAPHS / "chelsea.png").open("rb") as image:
        piped = machine.edgetrain("device", "run", "--task", TASK, "--input", "-", "--send", "none", stdin=image)
    assert json.loads(piped.stdout) == result | {"picture": "-", "frame": 1, "time": ANY}

    second = publish(api)
    rolled = machine.json("models", "rollout", TASK, str(second), "--percent", "100")
    assert (rolled["previous_version"], rolled["chosen"]) == (first, 1)
    with machine.running() as program:
        machine.says(f"version {second} runs")
        assert machine.look("astronaut", "person.png")["version"] == second

        bad = publish(api, objects.GOLDEN.model_copy(update={"detections": ((3, 0.9, 0.1, 0.1, 0.2, 0.2),)}))
        machine.json("models", "rollout", TASK, str(bad))
        machine.says(f"rejected version {bad}: the detections in golden.jpg are")
        eventually(
            lambda: (found := fleet.rollout(TASK)) and found.state == "HALTED", "the roll-out halts", pause=LONG_PAUSE
        )
        assert machine.look("coffee", "cup.png")["version"] == second

        machine.edgetrain("devices", "revoke", "porch")
        assert machine.look("chelsea", "again.png")["version"] == second, "it keeps what it has"
        machine.says("the API rejects this device (403)")
        program.send_signal(signal.SIGTERM)
        assert program.wait(30) == 0
    listed = machine.listed()
    assert listed["revoked_at"] is not None
