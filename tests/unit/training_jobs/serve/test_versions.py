"""Select the live version: the promoted one, the first one, or none, but never an older one without notice."""

import pytest

from edgetrain import keys
from edgetrain.errors import DataInvalid, ModelNotFound, ObjectNotFound, TransientError
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.served_versions import FILES, point, publish
from training_jobs.serve.versions import Registry, Version


def find_model(task, store, first):
    """Return the live version's number and files."""
    registry = Registry(store, task, first)
    if (version := registry.find_live_version(task)) is None:
        return None
    with registry.files(version) as (folder, _):
        files = {file.name: file.read_bytes() for file in folder.glob("*")}
    assert folder == first or not folder.exists(), "a download does not stay on the disk"
    return version.number, files


@pytest.fixture
def store():
    return MemoryStore()


def test_nothing_was_promoted(store, tmp_path):
    publish(store, 1)
    publish(store, 2)
    first = tmp_path / "first"
    assert find_model("detection", store, first) is None, "the template brings none for this task"
    first.mkdir()
    (first / "model.tflite").touch()
    assert find_model("objects", store, first) == (1, {keys.MODEL_FILE: b""})
    assert Registry(store, None, first).find_live_version("objects") is None, "the shared endpoint has no first model"
    assert Registry(store, "detection", first).find_live_version("objects") is None


def test_without_a_registry_it_is_the_first(tmp_path):
    assert Registry(None, "objects", tmp_path).find_live_version("objects") == Version("objects", 1)


def test_the_promoted_version_is_fetched(store, tmp_path):
    publish(store, 1)
    point(store, 2, publish(store, 2, {**FILES, keys.MODEL_FILE: b"second"}))
    assert find_model("objects", store, tmp_path / "first") == (
        2,
        {keys.MODEL_FILE: b"second", keys.DETECTOR_FILE: b"{}"},
    )


def test_it_may_be_an_earlier_one(store, tmp_path):
    manifest = publish(store, 1)
    publish(store, 2)
    point(store, 1, manifest)
    assert find_model("objects", store, tmp_path / "first")[0] == 1


class Unreachable(MemoryStore):
    def get(self, key: str, *, version_id: str | None = None) -> bytes:
        raise TransientError("no connection")


class Forbidden(MemoryStore):
    def get(self, key: str, *, version_id: str | None = None) -> bytes:
        raise PermissionError("AccessDenied")


@pytest.mark.parametrize(("store", "error"), [(Unreachable(), TransientError), (Forbidden(), PermissionError)])
def test_a_store_that_does_not_answer_is_no_reason_to_serve_the_first(store, error, tmp_path):
    with pytest.raises(error):
        find_model("objects", store, tmp_path / "first")


def test_an_invalid_pointer_is_refused(store, tmp_path):
    store.put(keys.served_pointer("objects"), b'{"version": 2}')
    with pytest.raises(DataInvalid, match=r"served\.json"):
        find_model("objects", store, tmp_path)


def test_a_pointer_of_another_task_is_refused(store, tmp_path):
    point(store, 1, publish(store, 1), task="faces")
    store.put(keys.served_pointer("objects"), store.get(keys.served_pointer("faces")))
    with pytest.raises(DataInvalid, match="faces"):
        find_model("objects", store, tmp_path)


def test_a_version_that_is_gone_is_refused(store, tmp_path):
    point(store, 3, b"manifest")
    with pytest.raises(ObjectNotFound):
        find_model("objects", store, tmp_path)


def test_another_manifest_than_was_promoted_is_refused(store, tmp_path):
    publish(store, 2)
    point(store, 2, b"another")
    with pytest.raises(DataInvalid, match=r"manifest\.json"):
        find_model("objects", store, tmp_path)


@pytest.mark.parametrize("name", [keys.MODEL_FILE, keys.DETECTOR_FILE])
def test_a_file_that_was_changed_is_refused(store, name, tmp_path):
    point(store, 2, publish(store, 2))
    store.put(keys.model_file("objects", 2, name), FILES[name][::-1])
    with pytest.raises(DataInvalid, match=name):
        find_model("objects", store, tmp_path)


def test_a_version_without_a_model_is_refused(store, tmp_path):
    point(store, 2, publish(store, 2, {keys.WEIGHTS_FILE: b"weights"}))
    with pytest.raises(ModelNotFound, match=r"has no model\.tflite"):
        find_model("objects", store, tmp_path)
