"""A stored version loses the extremes in its reference, and stays valid for endpoints and devices."""

import base64
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest

from edgetrain import keys
from edgetrain.common.p256 import is_signed
from edgetrain.contracts import FileEntry, Manifest, ServedPointer
from edgetrain.contracts.drift import Reference
from edgetrain.errors import DataInvalid
from edgetrain.importing.task_data import compute_sha256
from edgetrain.migrations.deployment.references import remove_extremes
from edgetrain.migrations.deployment.rewriting import read_archive
from edgetrain.migrations.deployment.version_examples import erase_in_versions
from edgetrain.operating.erasure.results import erase_run_results
from edgetrain.server.api.devices.get_device_model import _signed_manifest
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.server.state.fleet.rollouts import list_signed_manifests
from edgetrain.storage.base import read_record, read_verified, write_record
from tests.helpers.central import listed, packed
from tests.helpers.fakes.devices import FakeKms, MemoryTable
from tests.helpers.fakes.federation import CREATED
from tests.helpers.fakes.migration import migrate
from tests.helpers.fakes.stores import Failing

#: Of 60 incomes, one is 2,371,456, and the others are at most 70,000.
EARLIER = Path(__file__).with_name("reference_0_6.json").read_bytes()
RICHEST = b"2400000"
PUBLISHER = Publisher(FakeKms(), "key")
LINEAGES = {"run": {"run_id": "r"}, "sites": {"sites": "north"}, "central": {"training_id": "t"}}
key = partial(keys.model_file, "ward", 1)


def publish(origin):
    """Return a bucket with an earlier version that is live and signed."""
    models = Failing({})
    bodies = {keys.MODEL_FILE: b"model", keys.REFERENCE_FILE: EARLIER}
    if origin == "central":
        bodies[keys.ARCHIVE_FILE] = packed({**bodies, keys.MANIFEST_FILE: listed(bodies)})
    files = [
        FileEntry(name=name, key=key(name), sha256=models.put(key(name), body).sha256, size=len(body))
        for name, body in bodies.items()
    ]
    manifest = Manifest(task="ward", version=1, created_at=CREATED, files=files, metrics={}, lineage=LINEAGES[origin])
    write_record(models, key(keys.MANIFEST_FILE), manifest)
    stored = models.get(key(keys.MANIFEST_FILE))
    for name, body in list_signed_manifests(stored, models).items():
        models.put(key(name), PUBLISHER.sign(body))
    live = ServedPointer(task="ward", version=1, manifest_sha256=compute_sha256(stored), promoted_at=CREATED)
    write_record(models, keys.served_pointer("ward"), live)
    return models


def upgrade(models):
    return remove_extremes(models, "ward", 1, lambda: PUBLISHER)


def check_version(models):
    """Check what an endpoint and a device check, and that no file has the extreme."""
    live = read_record(models, keys.served_pointer("ward"), ServedPointer)
    manifest = Manifest.model_validate_json(read_verified(models, key(keys.MANIFEST_FILE), live.manifest_sha256))
    offered = _signed_manifest(Catalogue(models), models, "ward", 1)
    assert is_signed(PUBLISHER.public_key(), base64.b64decode(offered.signature), offered.body.encode())
    files = {one.name: read_verified(models, one.key, one.sha256) for one in manifest.files}
    reference = Reference.model_validate_json(files[keys.REFERENCE_FILE])
    assert reference.counts == Reference.model_validate_json(EARLIER).counts
    assert (reference.ranges, files[keys.MODEL_FILE]) == ({"income": (10_000, 80_000)}, b"model")
    if keys.ARCHIVE_FILE in files:
        inner, archived = read_archive(models, key(keys.ARCHIVE_FILE))
        assert archived[keys.REFERENCE_FILE] == files[keys.REFERENCE_FILE]
        assert all(one.sha256 == compute_sha256(archived[one.name]) for one in inner.files)


@pytest.mark.parametrize("origin", LINEAGES)
def test_the_migration_removes_them_or_says_that_it_cannot_sign(origin):
    models = publish(origin)
    before = {name: models.get(name) for name in models.keys("")}
    (warning,) = migrate(MemoryTable(), models)
    assert warning.startswith("Version 1 of task ward may still show")
    assert {name: models.get(name) for name in models.keys("")} == before
    assert migrate(MemoryTable(), models, PUBLISHER) == ()
    check_version(models)


@pytest.mark.parametrize("origin", LINEAGES)
@pytest.mark.parametrize("writes", range(6))
def test_the_next_upgrade_completes_an_interrupted_one(origin, writes):
    models = publish(origin)
    models.left = writes
    with suppress(KeyboardInterrupt):
        assert upgrade(models)
    upgrade(models)
    check_version(models)
    assert not upgrade(models)


@pytest.mark.parametrize("origin", LINEAGES)
def test_the_extreme_does_not_stay_for_recovery_but_a_replaced_model_does(origin):
    models = publish(origin)
    models.put(key(keys.MODEL_FILE), b"model")
    assert upgrade(models)
    assert [len(models.objects.get(key(name), [b""])) for name in (keys.REFERENCE_FILE, keys.ARCHIVE_FILE)] == [1, 1]
    erase_in_versions(models, "ward", (), lambda: PUBLISHER)
    assert len(models.objects[key(keys.MODEL_FILE)]) == 2


@pytest.mark.parametrize("name", [keys.MANIFEST_FILE, keys.REFERENCE_FILE])
def test_a_changed_version_is_not_signed(name):
    models = publish("run")
    models.objects[key(name)][-1] += b" "
    with pytest.raises(DataInvalid, match=name):
        upgrade(models)
    assert len(models.objects[key(keys.SIGNATURE_FILE)]) == 1


@pytest.mark.parametrize("origin", LINEAGES)
def test_an_erasure_also_removes_noncurrent_copies_and_that_of_the_run(origin):
    store = publish(origin)
    store.put(keys.round_reference("r", 3), EARLIER)
    assert RICHEST in EARLIER
    assert erase_in_versions(store, "ward", (), lambda: PUBLISHER) == [1]
    erase_run_results(store, "r")
    check_version(store)
    assert not [name for name, bodies in store.objects.items() if any(RICHEST in body for body in bodies)]
    assert all(one.is_latest for one in store.versions(key("")))
