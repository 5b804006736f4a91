"""A store starts only with the objects of its own time."""

import shutil
from contextlib import closing, suppress

import pytest

from localcloud.durable import Store, StoreFailed
from localcloud.durable.starts import LAST_START, record_start
from localcloud.durable.stopped import check_saved_data
from localcloud.errors import StoreUnreadable
from localcloud.tests.helpers.durable import ProcessEnded, RecordingFiles


def start(folder):
    with closing(Store(folder)) as store:
        record_start(store, folder)


@pytest.mark.parametrize("origin", ["backup", "other", "before ids"])
@pytest.mark.parametrize("check", [start, check_saved_data])
def test_a_store_of_another_time_or_cloud_is_refused_until_the_remedy_is_taken(tmp_path, origin, check):
    cloud = tmp_path / "cloud"
    start(cloud)
    shutil.copytree(cloud, tmp_path / "backup")
    start(tmp_path / "other")
    Store(tmp_path / "before ids").close()
    start(cloud)
    shutil.copy(tmp_path / origin / "store.sqlite", cloud)
    for _ in range(2):
        with pytest.raises(StoreUnreadable, match=r"is older than .*objects.* without objects/last_start"):
            check(cloud)
    (cloud / LAST_START).unlink()
    check(cloud)
    check(tmp_path / "backup")


@pytest.mark.parametrize("steps", range(4))
def test_starts_that_are_interrupted_at_any_step_do_not_part_them(tmp_path, steps):
    start(tmp_path)
    for _ in range(3):
        store = Store(tmp_path)
        store.files = RecordingFiles(ends_at=steps)
        with pytest.raises((StoreFailed, ProcessEnded)):
            record_start(store, tmp_path)
        with suppress(StoreFailed):
            store.close()
    check_saved_data(tmp_path)
    start(tmp_path)
