"""Execute the tutorial's blocks in an empty folder with a separate cloud, then the Pi's installation and service."""

import configparser
import json
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

import pytest

from edgetrain.deployment import process
from tests.helpers.cloud.copies import copy_deployment
from tests.helpers.cloud.shell import wait_for
from tests.helpers.walkthroughs.page_reader import PATIENCE_SECONDS, Reader

HOME = "/var/lib/edgetrain"
ROUNDS = 8
#: Prints whether the engine in C loads, and whether a compiler and TensorFlow are installed.
INSTALLED = """
from importlib.util import find_spec
from edgetrain.models.runtime.native.library import load_library
print(*map(bool, (load_library(), find_spec("ziglang"), find_spec("tensorflow"))))
"""


@pytest.fixture
def reader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    folder = tmp_path_factory.mktemp("pi")
    try:
        copy_deployment(folder / "cloud")
        made = Reader.of("raspberry_pi.md", folder, folder / "cloud", section="Put it on a Raspberry Pi")
        made.environment["VIRTUAL_ENV"] = sys.prefix
        yield made
    finally:
        process.stop(folder / "cloud")


@pytest.mark.timeout(3 * PATIENCE_SECONDS)
def test_a_readers_cameras_learn_and_detect(reader: Reader) -> None:
    printed = reader.follow(left_out=("edgetrain down ",), instead={"edgetrain up ": "edgetrain up --port 0 "})

    def output_of(start: str) -> str:
        return [text for command, text in printed.items() if command.startswith(start)][-1]

    lines = [line for line in output_of("edgetrain device train").splitlines() if line.startswith("round ")]
    assert [line.split(":")[0] for line in lines[:ROUNDS]] == [f"round {n + 1} of cameras" for n in range(ROUNDS)]
    assert all(line.endswith("counted") for line in lines)
    followed = output_of("edgetrain runs follow")
    assert f"run cameras: {ROUNDS} rounds, model detection version 1" in followed
    assert float(re.findall(r"ap50 ([\d.]+), ap ", followed)[-1]) > 0.8
    assert labels_in(output_of("edgetrain device run")) == {"cat", "cup"}

    pi = installed(reader)
    assert pi.run(f"pi/venv/bin/python -c '{INSTALLED}'") == "True False False\n"
    reader.run("edgetrain federate --task detection --devices 1 --rounds 1 --run-id cellar --detach")
    pi.run("cp porch/examples/1?.* porch/examples/classes.txt pi/examples")
    with service(pi) as started:
        seen = wait_for(started, "bytes sent, counted")
        assert "round 1 of cellar: 10 examples" in seen[-1]
        assert labels_in(wait_for(started, '"objects"')[-1]) == {"cat", "cup"}


def labels_in(output: str) -> set[str]:
    """Return the classes in the first line of a device's answers."""
    line = next(line for line in output.splitlines() if line.startswith("{"))
    return {one["label"] for one in json.loads(line)["objects"]}


def installed(reader: Reader) -> Reader:
    """Run the block that installs on the Pi, as this user and in the folder `pi`.

    Return a reader that cannot import the checkout.
    """
    (block,) = re.findall(r"^```sh\nsudo useradd .*?\n(.*?)^```$", reader.text, re.M | re.S)
    environment = {
        name: value for name, value in reader.environment.items() if name not in {"PYTHONPATH", "VIRTUAL_ENV"}
    }
    pi = replace(reader, environment=environment | {"PIP_COMPILE": "0"})  # bytecode would take most of the time
    here = {"/tmp/for-pi": "for-pi", "sudo -u edgetrain ": "", HOME: str(reader.folder / "pi")}
    for part, other in here.items():
        block = block.replace(part, other)
    pi.run(f"set -e\n{block}")
    return pi


@contextmanager
def service(pi: Reader) -> Iterator["subprocess.Popen[str]"]:
    """Run the command of the page's systemd unit, with a camera that films one image. Stop it as systemd does."""
    (text,) = re.findall(r"^```ini\n(.*?)^```$", pi.text, re.M | re.S)
    unit = configparser.ConfigParser(strict=False)
    unit.optionxform = str  # type: ignore[assignment, method-assign]
    unit.read_string(text)
    camera = pi.folder.parent / "bin" / "rpicam-vid"
    camera.write_text(f"#!/bin/sh\nwhile cat {shlex.quote(str(pi.folder / 'new.jpg'))}; do sleep 1; done\n")
    camera.chmod(0o755)
    with subprocess.Popen(
        shlex.split(unit["Service"]["ExecStart"]),
        cwd=unit["Service"]["WorkingDirectory"].replace(HOME, str(pi.folder / "pi")),
        env=pi.environment | {"EDGETRAIN_DEVICE_DIR": str(pi.folder / "garden" / "device")},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    ) as started:
        try:
            yield started
        finally:
            os.killpg(started.pid, signal.SIGTERM)
        assert "Traceback" not in started.communicate(timeout=PATIENCE_SECONDS)[0]
