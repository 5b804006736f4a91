"""The product works with only what macOS has, too:
in commands, the cloud, functions and containers (`without_linux`).
"""

import os
import signal
import subprocess
import sys
import sysconfig
import venv
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import psutil
import pytest

from edgetrain.cli.demos import photographs
from edgetrain.common.user_cache import writable_folder
from edgetrain.deployment import process
from localcloud import system
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.shell import Shell, family, left_over
from tests.helpers.platforms import without_linux

FEDERATE = ("federate", "--task", "digits", "--clients-per-round", "3", "--seed", "1")


@dataclass(frozen=True)
class Mac(Shell):
    """Runs commands in a virtual environment without Linux's mechanisms, which is in `folder` with its cache."""

    folder: Path

    @property
    def python(self) -> str:
        return str(self.folder / "venv" / "bin" / "python")

    def environment(self) -> dict[str, str]:
        return {**super().environment(), system.VARIABLE: "1", "XDG_CACHE_HOME": str(self.folder / "cache")}

    def command(self, *words: str) -> list[str]:
        return [self.python, "-m", "edgetrain.cli", *words]

    def fork_command(self, *words: str) -> list[str]:
        return self.command(*words)

    def starts(self) -> dict[int, str]:
        """Return the arguments of each process that has run without Linux's mechanisms."""
        lines = (self.folder / "starts").read_text().splitlines()
        return {int(pid): arguments for pid, _, arguments in (line.partition(" ") for line in lines)}

    def up(self, *more: str) -> int:
        """Start the cloud, and return its process's id."""
        self.run("up", "--detach", "--port", "0", "--no-web", *more)
        return self.json("status")["pid"]


@pytest.fixture(scope="module")
def mac(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Mac]:
    folder = tmp_path_factory.mktemp("mac")
    venv.EnvBuilder(symlinks=True).create(folder / "venv")
    without_linux.install(folder / "venv", folder / "starts")
    (packages,) = (folder / "venv").glob("lib/python*/site-packages")
    (packages / "tests.pth").write_text(f"import site; site.addsitedir({sysconfig.get_path('purelib')!r})\n")
    # The functions' runtime is created in this cache. Built programs come from the user's.
    (folder / "cache" / "edgetrain").mkdir(parents=True)
    (folder / "cache" / "edgetrain" / "programs").symlink_to(writable_folder("programs"))
    made = Mac(folder / "cloud", folder)
    yield made
    process.stop(made.data_dir)


@pytest.mark.skipif(sys.platform != "linux", reason="there is nothing to take away")
@pytest.mark.parametrize(
    "code",
    [
        "import os, localcloud.children; localcloud.children.open_pidfd(os.getpid())",
        "import pathlib; pathlib.Path('/proc/self/stat').read_text()",
        "import socket; socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)",
        "import fcntl, os; fcntl.fcntl(os.pipe()[0], 10, 9)",
        "import os; os.fork()",
        "import runtime_client",
    ],
)
def test_a_mechanism_of_linux_is_taken_away(mac: Mac, code: str) -> None:
    ended = [subprocess.run([python, "-c", code], capture_output=True) for python in (sys.executable, mac.python)]
    assert [done.returncode for done in ended] == [0, 1]


def test_a_cloud_trains_detects_is_killed_recovers_and_stops(mac: Mac, tmp_path: Path) -> None:
    pid = mac.up()
    assert str(mac.data_dir) in mac.run("runs", "list", "--data-dir", str(tmp_path), code=2).stderr, "it is found"
    mac.run("data", "import", "--task", "digits", "--clients", "6", "--model", "mlp")
    first = mac.json(*FEDERATE, "--rounds", "2", "--run-id", "first")
    assert (first["status"], len(first["rounds"])) == ("SUCCEEDED", 2)

    photograph = tmp_path / "coffee.jpg"
    photograph.write_bytes(photographs.photograph("coffee"))
    mac.run("models", "import-pretrained")
    mac.run("users", "add", "scanner", "--scopes", "detect")
    found = mac.json("detect", str(photograph), "--user", "scanner")["detections"]
    assert [detection["label"] for detection in found] == [photographs.PHOTOGRAPHS["coffee"]]

    started = family(pid)
    starts = mac.starts()
    pythons = {one.pid for one in started if one.cmdline()[-1] != "localcloud-guard"}
    assert pythons <= starts.keys(), "no process has had Linux's mechanisms"
    for program in ("localcloud.process", "sagemaker/bootstrap.py", "localcloud/functions/"):
        assert any(program in starts[one] for one in pythons), program

    mac.run(*FEDERATE, "--rounds", "3", "--devices", "1", "--device-wait", "2", "--run-id", "killed", "--detach")
    started = family(pid)
    os.kill(pid, signal.SIGKILL)
    eventually(lambda: not any(map(is_running, started)), "nothing is left")
    assert "no embedded cloud runs" in mac.run("runs", "list", code=2).stderr

    pid = mac.up("--no-deploy")
    mac.run("runs", "follow", "killed")
    assert mac.json("runs", "show", "killed")["status"] == "SUCCEEDED"
    assert [one["recomputed"] for one in mac.json("verify", "killed")["rounds"]] == [True] * 3

    started = family(pid)
    mac.run("down")
    assert len(started) > 1
    assert left_over(started) == []


def test_a_simulation_reads_more_updates_at_once_than_a_process_may_open_files_by_default(mac: Mac) -> None:
    clients = str(without_linux.OPEN_FILES + 4)
    many = ("--clients", clients, "--clients-per-round", clients, "--strategy", "median")
    done = mac.run("simulate", "--task", "digits", "--model", "mlp", "--rounds", "1", *many)
    assert f"{clients} trained, 0 refused" in done.stdout + done.stderr


def is_running(one: psutil.Process) -> bool:
    try:
        return one.is_running() and one.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False
