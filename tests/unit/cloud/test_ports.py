"""An embedded cloud keeps its port, or says that devices lose it."""

import shutil
from pathlib import Path
from types import SimpleNamespace

from edgetrain.cloud.ports import start_on_port
from edgetrain.errors import PortInUse


def start_in(folder: Path, port: int | None, *, free: int = 0, taken: int | None = None) -> tuple[int, str]:
    """Return the port of a start, and its notes. The system offers the port `free`."""

    def start(*, port: int = 4566) -> SimpleNamespace:
        if port == taken:
            raise PortInUse(f"port {port} is in use")
        return SimpleNamespace(endpoint=f"http://127.0.0.1:{port or free}")

    notes: list[str] = []
    return int(start_on_port(start, folder, port, notes.append).endpoint.rpartition(":")[2]), " ".join(notes)


def test_port_0_returns_to_the_last_port(tmp_path: Path) -> None:
    assert [start_in(tmp_path / "new", 0, free=free) for free in (50_001, 50_002)] == [(50_001, "")] * 2


def test_another_port_is_warned_of(tmp_path: Path) -> None:
    start_in(tmp_path, 0, free=50_001)
    port, note = start_in(tmp_path, 0, free=50_002, taken=50_001)
    assert (port, "from 50001 to 50002" in note) == (50_002, True)
    assert "from 50002 to 4566" in start_in(tmp_path, None)[1]


def test_a_copy_leaves_the_port_to_its_original(tmp_path: Path) -> None:
    start_in(tmp_path / "original", None)
    assert start_in(shutil.copytree(tmp_path / "original", tmp_path / "copy"), 0, free=50_001)[0] == 50_001
