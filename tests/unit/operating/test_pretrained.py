"""Register the pretrained detector."""

import pytest

from edgetrain import keys
from edgetrain.contracts import Manifest
from edgetrain.errors import DataInvalid, PackageMissing, UsageError
from edgetrain.operating.setup.pretrained import import_detr, import_pretrained
from edgetrain.storage.base import read_record
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.pretrained.detr import description as detr
from tests.helpers.fakes.federation import memory_federation, play

FILES = {keys.MODEL_FILE: b"model", keys.DETECTOR_FILE: b"{}", keys.LICENSE_FILE: b"licence"}
MANIFEST = keys.model_file("objects", 1, keys.MANIFEST_FILE)


@pytest.fixture
def federation():
    return memory_federation()


def test_it_becomes_version_1_with_its_licence(federation):
    result = import_pretrained(federation, lambda: FILES, clock=lambda: 0.0)
    manifest = read_record(federation.models, MANIFEST, Manifest)
    assert (result.version, result.imported, result.manifest_key, result.licence) == (1, True, MANIFEST, "Apache-2.0")
    assert (manifest.task, manifest.version, manifest.created_at) == ("objects", 1, "1970-01-01T00:00:00.000+00:00")
    assert manifest.lineage.licence == "Apache-2.0"
    stored = {file.name: federation.models.get(file.key) for file in manifest.files}
    assert stored == {**FILES, keys.GOLDEN_FILE: objects.golden_image()}
    assert manifest.golden == objects.GOLDEN
    assert list(federation.models.objects)[-1] == MANIFEST, "the manifest comes last"


def test_the_second_time_it_is_there_already(federation):
    first = import_pretrained(federation, lambda: FILES)
    again = import_pretrained(federation, lambda: pytest.fail("nothing is read again"))
    assert again == first.model_copy(update={"imported": False})
    assert all(len(versions) == 1 for versions in federation.models.objects.values())


def test_it_continues_an_interrupted_import(federation):
    import_pretrained(federation, lambda: FILES)
    del federation.models.objects[MANIFEST]
    assert import_pretrained(federation, lambda: FILES).imported
    assert MANIFEST in federation.models


def test_version_1_is_another_model(federation):
    play(federation, federation.executions.start("run-7", "{}"), {"task": "objects"})
    with pytest.raises(UsageError, match="run-7"):
        import_pretrained(federation, lambda: FILES)


def test_version_1_is_reserved_by_a_run_in_progress(federation):
    federation.state_table.claim_version("objects", "run-7")
    with pytest.raises(UsageError, match="claimed"):
        import_pretrained(federation, lambda: FILES)
    assert not federation.models.objects


def test_other_bytes_are_stored(federation):
    federation.models.put_once(keys.model_file("objects", 1, keys.MODEL_FILE), b"another")
    with pytest.raises(DataInvalid, match=r"model\.tflite"):
        import_pretrained(federation, lambda: FILES)
    assert MANIFEST not in federation.models


def test_the_lineage_names_the_package():
    assert objects.LINEAGE.source == "npm:@mediapipe/objectron@0.4.1675468480"


LARGE = {**FILES, keys.MODEL_FILE: b"large model"}


def test_detr_never_takes_the_number_of_the_first_model(federation, monkeypatch):
    """The endpoint calls its first model version 1, whether that is registered or not."""
    monkeypatch.setattr(objects, "pretrained_files", lambda: FILES)
    result = import_detr(federation, lambda: LARGE)
    assert (result.version, result.imported, result.source) == (2, True, "huggingface:facebook/detr-resnet-50")
    assert read_record(federation.models, MANIFEST, Manifest).lineage == objects.LINEAGE
    manifest = read_record(federation.models, result.manifest_key, Manifest)
    assert (manifest.lineage, manifest.golden) == (detr.LINEAGE, detr.GOLDEN)
    stored = {file.name: federation.models.get(file.key) for file in manifest.files}
    assert stored == {**LARGE, keys.GOLDEN_FILE: objects.golden_image()}


def test_detr_follows_the_users_own_versions_and_is_registered_once(federation):
    for run in ("run-7", "run-8"):
        play(federation, federation.executions.start(run, "{}"), {"task": "objects"})
    first = import_detr(federation, lambda: LARGE)
    assert first.version == 3
    again = import_detr(federation, lambda: pytest.fail("nothing is downloaded again"))
    assert again == first.model_copy(update={"imported": False})


@pytest.mark.parametrize(("model", "version"), [(b"large model", 2), (b"converted by another release", 3)])
def test_an_interrupted_import_of_detr_is_continued_if_the_files_are_the_same(federation, model, version):
    import_pretrained(federation, lambda: FILES)
    del federation.models.objects[import_detr(federation, lambda: LARGE).manifest_key]
    assert import_detr(federation, lambda: {**LARGE, keys.MODEL_FILE: model}).version == version


def test_a_failed_download_changes_nothing(federation):
    def offline():
        raise PackageMissing("no network")

    with pytest.raises(PackageMissing):
        import_detr(federation, offline)
    assert not federation.models.objects
    assert federation.state_table.claim_version("objects", "run-7") == 1
