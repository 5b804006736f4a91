"""Create a data directory, and find a running cloud by the file in it."""

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Final

from localcloud import system
from localcloud.place import FIRST, Place

PID_FILE: Final = "cloud.pid"


@dataclass(frozen=True)
class RunningCloud:
    """A running account of a cloud: AWS's APIs at `endpoint`, the web site at `web` (URLs without a final slash).

    `started_at` is the start of its process (`localcloud.system.started_at`). `restored` summarises what was restored
    from the data directory, and `failures` lists incomplete stacks, and additional accounts that did not start.
    """

    pid: int
    endpoint: str
    data_dir: Path
    started_at: float
    web: str
    restored: str = ""
    failures: tuple[str, ...] = ()
    account: str = FIRST.account
    region: str = FIRST.region

    @property
    def place(self) -> Place:
        return Place(self.account, self.region)


def make_data_dir(data_dir: Path) -> None:
    """Create a missing data directory. It will have data and private keys, so it is hidden from other users and git."""
    try:
        data_dir.mkdir(mode=0o700, parents=True)
    except FileExistsError:
        return
    (data_dir / ".gitignore").write_text("*\n")


def status(data_dir: Path) -> RunningCloud | None:
    """Return the cloud that runs on a data directory, or None. The file of a killed cloud is removed."""
    file = data_dir.absolute() / PID_FILE
    try:
        written: dict[str, Any] = json.loads(file.read_text())
        running = from_description(written, data_dir.absolute())
    except FileNotFoundError:
        return None
    except ValueError, KeyError, TypeError:
        file.unlink(missing_ok=True)
        return None
    if not is_running(running):
        file.unlink(missing_ok=True)
        return None
    return running


def description_of(running: RunningCloud) -> dict[str, Any]:
    """Describe a cloud for its file and for the process that started it."""
    return {**asdict(running), "data_dir": str(running.data_dir)}


def from_description(described: Mapping[str, Any], data_dir: Path) -> RunningCloud:
    """Parse the description of a cloud. The fields that have a default may be left out."""
    return RunningCloud(
        int(described["pid"]),
        described["endpoint"],
        data_dir,
        described["started_at"],
        described["web"],
        described.get("restored", ""),
        tuple(described.get("failures", ())),
        described.get("account", FIRST.account),
        described.get("region", FIRST.region),
    )


def is_running(cloud: RunningCloud) -> bool:
    """Return whether the cloud's process is running, and not another process with the same id."""
    return system.started_at(cloud.pid) == cloud.started_at


def write_pid_file(running: RunningCloud) -> None:
    # The file is written under another name and then renamed, because `status` deletes a half-written one.
    new = running.data_dir / f"{PID_FILE}.new"
    new.write_text(json.dumps(description_of(running)) + "\n")
    new.replace(running.data_dir / PID_FILE)
