"""A device's folder is migrated when it is opened, and a newer one is refused."""

import errno
from pathlib import Path

import pytest

from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.starting import load_enrolment
from edgetrain.clients.device.unrecorded import read_past
from edgetrain.errors import DataInvalid
from edgetrain.migrations.folders import opening
from edgetrain.storage.folder import DurableFolder
from tests.helpers.devices.release_0_8 import STORED
from tests.helpers.fakes.devices import API, Deployment

NEWER = b'{"step":99,"position":null,"release":"7.0.0"}'


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    cloud = Deployment()
    join(tmp_path, API, cloud.code(), cloud)
    return tmp_path


def store_ticket(folder: Path, task: str) -> Path:
    (files := folder / "training" / task / "files").mkdir(parents=True)
    (files / "0").write_text(STORED.model_dump_json())
    (files / "1").write_bytes(b"weights")
    return files.parent


def test_only_what_was_trained_before_the_migration_counts_as_unrecorded(folder):
    before = store_ticket(folder, "before")
    load_enrolment(folder, "toy", None)
    after = store_ticket(folder, "after")
    (before / "files" / "0").unlink()
    load_enrolment(folder, "toy", None)
    assert [read_past(DurableFolder(one), one).training.specs for one in (before, after)] == [(STORED,), ()]


def test_a_folder_that_cannot_be_written_opens_and_is_migrated_later(folder, monkeypatch):
    def refuse(*_):
        raise OSError(errno.EROFS, "Read-only file system")

    with monkeypatch.context() as patch:
        patch.setattr(opening, "replace_file", refuse)
        assert load_enrolment(folder, "toy", None)[0].api == API
    assert opening.read_progress(folder).step == 0
    load_enrolment(folder, "toy", None)
    assert opening.read_progress(folder).step == 1


def test_a_newer_devices_folder_is_refused_by_name(folder):
    (folder / opening.FORMAT_FILE).write_bytes(NEWER)
    with pytest.raises(DataInvalid, match=rf"Edgetrain 7\.0\.0 has written {folder}"):
        load_enrolment(folder, "toy", None)
