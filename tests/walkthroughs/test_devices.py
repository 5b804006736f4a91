"""Execute the blocks of the four guides on devices, in order, in one folder and with a cloud of their own."""

import json
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from edgetrain.deployment import process
from tests.helpers.cloud.copies import copy_deployment
from tests.helpers.walkthroughs.page_reader import Reader

#: Each page continues from the one before it.
PAGES = ("devices.md", "device_predictions.md", "device_training.md", "fleets.md")
#: A device prints a round's line after the run has counted its update, so the run may end first.
WAIT_FOR_LINE = "until grep -q '{text}' {log}; do sleep 0.2; done; cat {log}"
INSTEAD = {
    "edgetrain up ": "edgetrain up --port 0 ",
    "2>&1 &": "2>&1 & echo $! >> pids",
    "cat private.log": WAIT_FOR_LINE.format(text="in 1 update", log="private.log"),
}


@pytest.fixture
def reader(tmp_path: Path) -> Iterator[Reader]:
    copy_deployment(tmp_path / "cloud")
    made = Reader.of(f"../{PAGES[0]}", tmp_path, tmp_path / "cloud")
    made.environment["VIRTUAL_ENV"] = sys.prefix
    pids = made.folder / "pids"
    pids.touch()
    try:
        yield made
    finally:
        # The devices in the background end by themselves, unless a command has failed before their run.
        for pid in pids.read_text().split():
            with suppress(psutil.Error):
                left = psutil.Process(int(pid))
                if made.folder.samefile(left.cwd()):  # another process may have got the id of one that has ended
                    left.terminate()
        process.stop(tmp_path / "cloud")


def find_unprinted_lines(page: str, printed: str) -> list[str]:
    """Return the lines of a page's output blocks that no command has printed.

    `…` stands for any text. The widths of columns may differ, and so may decimals, which depend on the processor.
    """
    shown = "".join(re.findall(r"^```text\n(.*?)^```$", page, re.M | re.S)).splitlines()
    unprinted = []
    for line in shown:
        pattern = ".*".join(re.escape(part) for part in line.split("…"))
        pattern = re.sub(r"(\\ )+", " +", pattern)
        pattern = re.sub(r"\\\.\d{4}", lambda _: r"\.\d+", pattern)
        if not re.search(pattern, printed):
            unprinted.append(line)
    return unprinted


def test_a_reader_runs_trains_and_manages_devices(reader: Reader) -> None:
    for name in PAGES:
        page = replace(reader, page=reader.page.with_name(name))
        printed = page.follow(instead=INSTEAD)
        everything = "\n".join(printed.values())
        assert find_unprinted_lines(page.text, everything) == [], f"{name} has printed:\n{everything}"

    added = [file.read_text("utf-8-sig").splitlines() for file in (reader.folder / "examples").glob("*.csv")]
    assert added == [["heat,vibration,state", "81.7,3.35,worn"]]
    devices = json.loads(reader.run("edgetrain devices list --json"))["devices"]
    revoked = sorted(device["name"].partition("-")[0] for device in devices if device["revoked_at"])
    assert revoked == ["hall", "hall"]
