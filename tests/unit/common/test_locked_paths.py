"""Locks on files and folders."""

import errno
import fcntl
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from edgetrain.common.locks import is_locked, locked


def refuse():
    raise RuntimeError("it is in use")


@pytest.fixture
def file(tmp_path):
    (path := tmp_path / "file").write_text("content")
    return path


def test_a_file_or_a_folder_is_locked_only_during_the_block_and_is_not_changed(file):
    for path in (file, file.parent):
        with locked(path, refuse):
            with pytest.raises(RuntimeError, match="in use"), locked(path, refuse):
                pass
            assert is_locked(path)
        assert not is_locked(path)
    assert file.read_text() == "content"
    assert not is_locked(file.with_name("missing"))


def test_the_second_says_that_it_waits_and_follows_the_first(file):
    is_waiting = threading.Event()

    def read():
        with locked(file, is_waiting.set):
            return file.read_text()

    with ThreadPoolExecutor() as pool, locked(file):
        second = pool.submit(read)
        assert is_waiting.wait(60)
        file.write_text("changed")
    assert second.result() == "changed"


def test_a_file_system_without_locks_is_accepted_only_for_a_folder(file, monkeypatch):
    def fail(*_):
        raise OSError(errno.ENOLCK, os.strerror(errno.ENOLCK))

    monkeypatch.setattr(fcntl, "flock", fail)
    with locked(file.parent), pytest.raises(OSError, match="No locks"), locked(file):
        pass
