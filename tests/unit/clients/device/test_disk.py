"""A device's files survive a power cut. Killing a process cannot show that, so the test watches the system calls."""

import os

from edgetrain.clients.device.disk import Disk, replace_file


def test_a_file_is_synced_before_it_gets_its_name_and_its_folder_afterwards(tmp_path, monkeypatch):
    file = tmp_path / "state"
    synced = []
    file.write_bytes(b"old")

    def record(handle):
        synced.append((os.fstat(handle).st_ino, {path.name: path.read_bytes() for path in tmp_path.iterdir()}))

    monkeypatch.setattr(os, "fsync", record)
    replace_file(Disk(), file, b"new")
    assert synced == [
        (file.stat().st_ino, {"state": b"old", "state.part": b"new"}),
        (tmp_path.stat().st_ino, {"state": b"new"}),
    ]
