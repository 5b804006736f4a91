"""Execute the tutorial's blocks in an empty folder with a separate cloud and device, then the Pi's installation and service."""

import configparser
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace

import pytest

from edgetrain.deployment import process
from tests.integration.cli.conftest import wait_for
from tests.walkthroughs.page_reader import PATIENCE_SECONDS, Reader

HOME = "/var/lib/edgetrain"
#: Prints whether the engine in C loads, and whether a compiler and TensorFlow are installed.
INSTALLED = """
from importlib.util import find_spec
from edgetrain.runtime.native.library import load_library
print(*map(bool, (load_library(), find_spec("ziglang"), find_spec("tensorflow"))))
"""


@pytest.fixture
def reader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    folder = tmp_path_factory.mktemp("pi")
    try:
        made = Reader.of("raspberry_pi.md", folder, folder / "cloud")
        made.environment["EDGETRAIN_DEVICE_DIR"] = str(folder / "device")
        made.environment["VIRTUAL_ENV"] = sys.prefix
        yield made
    finally:
        process.stop(folder / "cloud")


@pytest.mark.timeout(3 * PATIENCE_SECONDS)
def test_a_reader_lets_a_device_train_in_a_run(reader: Reader) -> None:
    printed = reader.follow(left_out=("edgetrain down ",), instead={"edgetrain up ": "edgetrain up --port 0 "})

    def output_of(start: str) -> str:
        (text,) = [text for command, text in printed.items() if command.startswith(start)]
        return text

    lines = [line for line in output_of("edgetrain device train").splitlines() if line.startswith("round ")]
    assert [line.split(",")[0] for line in lines] == [f"round {number} of attic: 60 examples" for number in (1, 2, 3)]
    assert all(line.endswith("bytes sent, counted") for line in lines)
    assert "run attic: 3 rounds, model digits version 1" in output_of("edgetrain runs follow")
    assert re.search(r"attic +device +digits +60 .* 3 +0", output_of("edgetrain devices clients"))

    pi = installed(reader)
    assert pi.run(f"pi/venv/bin/python -c '{INSTALLED}'") == "True False False\n"
    reader.run(
        "edgetrain federate --task digits --clients-per-round 2 --devices 1 --device-wait 300 --rounds 1 --run-id cellar --detach"
    )
    pi.run("cp examples/today.npz pi/examples")
    assert service(pi).startswith("round 1 of cellar: 60 examples")


def installed(reader: Reader) -> Reader:
    """Run the block that installs on the Pi, as this user and in the folder `pi`. Return a reader that cannot import the checkout."""
    (block,) = re.findall(r"^```sh\nsudo useradd .*?\n(.*?)^```$", reader.page.read_text(), re.M | re.S)
    environment = {
        name: value for name, value in reader.environment.items() if name not in {"PYTHONPATH", "VIRTUAL_ENV"}
    }
    pi = replace(reader, environment=environment | {"PIP_COMPILE": "0"})  # bytecode would take most of the time
    here = {"/tmp/for-pi": "for-pi", "sudo -u edgetrain ": "", "python3": "python", HOME: str(reader.folder / "pi")}
    for part, other in here.items():
        block = block.replace(part, other)
    pi.run(f"set -e\n{block}")
    return pi


def service(pi: Reader) -> str:
    """Run the command of the page's systemd unit until it waits for work, stop it as systemd does, and return its round's line."""
    (text,) = re.findall(r"^```ini\n(.*?)^```$", pi.page.read_text(), re.M | re.S)
    unit = configparser.ConfigParser(strict=False)
    unit.optionxform = str  # type: ignore[assignment, method-assign]
    unit.read_string(text)
    command = unit["Service"]["ExecStart"].replace(HOME, str(pi.folder / "pi"))
    started = subprocess.Popen(
        command.split(), cwd=pi.folder, env=pi.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    try:
        line = wait_for(started, "bytes sent, counted")[-1]
        wait_for(started, "no round of digits needs this device at the moment")
        started.send_signal(signal.SIGTERM)
        assert started.wait(PATIENCE_SECONDS) == 0
        return line
    finally:
        started.kill()
