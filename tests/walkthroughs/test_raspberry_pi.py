"""Execute the tutorial's own blocks, in order, in an empty folder with a separate cloud and device, and then its service's command."""

import configparser
import re
import signal
import subprocess
from collections.abc import Iterator

import pytest

from edgetrain.deployment import process
from tests.walkthroughs.page_reader import PATIENCE_SECONDS, Reader

HOME = "/var/lib/edgetrain"


@pytest.fixture
def reader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    folder = tmp_path_factory.mktemp("pi")
    try:
        made = Reader.of("raspberry_pi.md", folder, folder / "cloud")
        made.environment["EDGETRAIN_DEVICE_DIR"] = str(folder / "device")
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
    assert service(reader) == 0


def service(reader: Reader) -> int:
    """Run the command of the page's systemd unit, stop it as systemd does, and return its exit code."""
    (text,) = re.findall(r"^```ini\n(.*?)^```$", reader.page.read_text(), re.M | re.S)
    unit = configparser.ConfigParser(strict=False)
    unit.optionxform = str  # type: ignore[assignment, method-assign]
    unit.read_string(text)
    command = unit["Service"]["ExecStart"].replace(f"{HOME}/venv/bin/", "").replace(HOME, str(reader.folder))
    started = subprocess.Popen(
        command.split(), cwd=reader.folder, env=reader.environment, stderr=subprocess.PIPE, text=True
    )
    try:
        assert started.stderr is not None
        assert "no round of digits needs this device at the moment" in started.stderr.readline()
        started.send_signal(signal.SIGTERM)
        return started.wait(PATIENCE_SECONDS)
    finally:
        started.kill()
