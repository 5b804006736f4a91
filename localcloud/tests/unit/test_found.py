"""Find clouds by the command lines of their processes."""

import json
import os
from pathlib import Path

from localcloud import process, system
from localcloud.found import running_clouds


def test_this_users_clouds_are_found(tmp_path: Path, monkeypatch) -> None:
    clouds = {name: tmp_path / name for name in ("one", "two", "ended")}
    for name, data_dir in clouds.items():
        data_dir.mkdir()
        pid = os.getpid() if name != "ended" else 2**22 + 1
        written = {
            "pid": pid,
            "endpoint": "http://127.0.0.1:1",
            "web": "",
            "started_at": system.started_at(os.getpid()),
        }
        (data_dir / process.PID_FILE).write_text(json.dumps(written))
    lines = {
        "1": ["python", "-m", "localcloud.process", str(clouds["two"]), "0", "{}"],
        "2": ["python", "-m", "localcloud.process", str(clouds["one"]), "0", "{}"],
        "3": ["python", "-m", "localcloud.process", str(clouds["ended"]), "0", "{}"],
        "4": ["grep", "localcloud.process", str(clouds["one"])],
        "5": [],
    }
    for pid, words in lines.items():
        (tmp_path / "proc" / pid).mkdir(parents=True)
        (tmp_path / "proc" / pid / "cmdline").write_bytes(b"".join(os.fsencode(word) + b"\0" for word in words))
    (tmp_path / "proc" / "6").mkdir()  # a process that is just ending
    monkeypatch.setattr(system, "command_lines", lambda: system._command_lines_in(tmp_path / "proc"))
    assert [running.data_dir for running in running_clouds()] == [clouds["one"], clouds["two"]]
