"""A data directory is backed up before another release starts on it, and only then."""

import errno
import json
import os
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from edgetrain import __version__
from edgetrain.common.whole_files import write_files
from edgetrain.deployment import backups, process
from edgetrain.deployment.backups import delete_backups, find_backups
from edgetrain.deployment.restored_copies import STAMP_TIME
from edgetrain.errors import UsageError
from edgetrain.migrations.folders.data_dir import back_up_before_start, require_backup
from localcloud.durable import Row, Store
from localcloud.durable.stopped import read_saved_stacks

BODY = f"objects/ab/{'ab' * 32}"
SITE = "accounts/111122223333"
FILES = {BODY: b"a", f"{SITE}/{BODY}": b"b", f"{SITE}/account.json": b"{}", "key": b"c", "objects/last_start": b"1"}
KILLED_WHILE_COPYING = """
import os, pathlib, shutil, sys
from edgetrain.migrations.folders.data_dir import back_up_before_start
shutil.copy2 = lambda *_: os.kill(os.getpid(), 9)
back_up_before_start(pathlib.Path(sys.argv[1]), print).__enter__()
"""


def deploy(data_dir, **outputs):
    store = Store(data_dir)
    stack = {"name": "A", "template": "", "outputs": [{"key": key, "value": value} for key, value in outputs.items()]}
    store.put(Row("stack", "", "A", json.dumps(stack)))
    store.close()


@pytest.fixture
def data_dir(tmp_path):
    folder = tmp_path / "cloud"
    deploy(folder, Release="0.8.0")
    write_files(folder, FILES)
    (folder / "key").chmod(0o600)
    return folder


def start(data_dir):
    """Return the notes of a start, which gets a new id."""
    notes = []
    with back_up_before_start(data_dir, notes.append):
        write_files(data_dir, {"objects/last_start": os.urandom(8).hex().encode()})
    return notes


def list_backups(data_dir):
    return sorted(data_dir.glob("backups/[0-9]*"))


def assert_complete(backup):
    assert {name: (backup / name).read_bytes() for name in FILES} == FILES
    assert read_saved_stacks(backup)["A"].outputs == {"Release": "0.8.0"}


def test_the_backup_is_complete_and_private_and_shares_only_the_bodies(data_dir):
    (note,) = start(data_dir)
    (backup,) = list_backups(data_dir)
    assert f"cp -Rp {backup}/. recovered" in note
    assert {name for name in FILES if (backup / name).samefile(data_dir / name)} == {BODY, f"{SITE}/{BODY}"}
    assert [path.stat().st_mode & 0o777 for path in (backup.parent, backup / "key")] == [0o700, 0o600]
    deploy(data_dir, Release=__version__)
    (data_dir / BODY).unlink()
    assert_complete(backup)
    assert (backup / STAMP_TIME).read_text() == "0", "returning to it counts as a restore"


def test_ordinary_starts_make_none(data_dir, tmp_path):
    assert start(tmp_path / "new") == []
    deploy(data_dir, EdgetrainRelease=__version__)
    assert (start(data_dir), list_backups(data_dir)) == ([], [])


def test_a_failed_upgrade_is_repeated_without_one_unless_the_other_release_has_run_since(data_dir):
    start(data_dir)
    assert start(data_dir) == []
    write_files(data_dir, {"objects/last_start": b"of the other release"})
    assert len(start(data_dir)) == 1
    first, second = list_backups(data_dir)
    assert_complete(first)
    assert not (second / "backups").exists()


def test_a_start_that_is_killed_leads_to_no_backup_of_converted_data(data_dir, tmp_path):
    with back_up_before_start(data_dir, print):
        write_files(data_dir, {"objects/last_start": b"2"})
        shutil.copytree(data_dir, tmp_path / "killed")
    assert start(tmp_path / "killed") == []


def test_a_directory_of_a_later_release_is_refused_by_name_and_unchanged(data_dir):
    deploy(data_dir, Release="99.0.0")
    with pytest.raises(UsageError, match=r"Edgetrain 99\.0\.0 has written .* install 99\.0\.0 or later"):
        start(data_dir)
    assert (list_backups(data_dir), (data_dir / "objects/last_start").read_bytes()) == ([], b"1")


def test_a_backup_that_is_killed_is_made_again(data_dir):
    killed = subprocess.run([sys.executable, "-c", KILLED_WHILE_COPYING, data_dir], check=False)
    assert (killed.returncode, list_backups(data_dir)) == (-signal.SIGKILL, [])
    start(data_dir)
    (backup,) = (data_dir / "backups").iterdir()
    assert_complete(backup)


def test_starts_at_the_same_time_make_one(data_dir):
    with ThreadPoolExecutor(4) as threads:
        assert sum(map(len, threads.map(start, [data_dir] * 4))) == 1
    (backup,) = list_backups(data_dir)
    assert_complete(backup)


def test_without_hard_links_the_bodies_are_copied(data_dir, monkeypatch):
    def refuse(*_):
        raise OSError(errno.EPERM, "no links")

    monkeypatch.setattr(os, "link", refuse)
    start(data_dir)
    assert_complete(*list_backups(data_dir))


def test_a_disk_that_is_too_small_prevents_the_start(data_dir, monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=1))
    monkeypatch.setattr("localcloud.process.start", pytest.fail)
    with pytest.raises(UsageError, match=r"is unchanged.* needs 0.0 MB, and the disk has 0.0 MB free; free some space"):
        process.start(data_dir)
    assert list((data_dir / "backups").iterdir()) == []
    with pytest.raises(UsageError, match="has to be backed up"):
        require_backup(data_dir)


def test_an_additional_account_does_not_start_before_the_backup(data_dir, monkeypatch):
    monkeypatch.setattr("localcloud.process.start_account", lambda *_, **__: "started")
    with pytest.raises(UsageError, match="and then `edgetrain up`"):
        process.start_account(data_dir / SITE, "111122223333")
    start(data_dir)
    assert process.start_account(data_dir, "111122223333") == "started"


def test_backups_are_found_by_the_clouds_url_and_deleted(data_dir, monkeypatch):
    cloud = SimpleNamespace(endpoint="http://127.0.0.1:4566", data_dir=data_dir)
    monkeypatch.setattr(backups, "running_clouds", lambda: [cloud])
    assert find_backups(cloud.endpoint) is None
    start(data_dir)
    assert [find_backups(url) for url in (None, "http://127.0.0.1:4567", "https://example.org:4566")] == [None] * 3
    write_files(data_dir, {f"backups/.edgetrain-unfinished-1/{BODY}": b"a"})
    with monkeypatch.context() as patch:
        patch.setattr(backups, "status", lambda _: cloud)
        with pytest.raises(UsageError, match="a cloud runs on the backup"):
            delete_backups(data_dir / "backups")
    delete_backups(find_backups("http://localhost:4566"))
    assert (data_dir / BODY).stat().st_nlink == 1
    assert not (data_dir / "backups").exists()
