"""An erasure reaches the objects that were deleted by mistake, and that recovery would bring back."""

import uuid
from dataclasses import replace

import pytest

from edgetrain import keys
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.importing.client_data import import_clients
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.operating.erasure.examples import list_images
from edgetrain.storage.s3 import S3ObjectStore
from edgetrain.tasks.registry import get_task
from localcloud.tests.helpers.s3 import make_s3
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.photographs import Photographs
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program


@pytest.fixture
def bucket(tmp_path) -> S3ObjectStore:
    store = S3ObjectStore(make_s3(tmp_path).client, uuid.uuid4().hex)
    store.client.create_bucket(Bucket=store.bucket)
    store.client.put_bucket_versioning(Bucket=store.bucket, VersioningConfiguration={"Status": "Enabled"})
    return store


def delete_by_mistake(store: S3ObjectStore, prefix: str) -> None:
    for key in list(store.keys(prefix)):
        store.client.delete_object(Bucket=store.bucket, Key=key)


def list_recoverable(store: S3ObjectStore) -> set[str]:
    return {one.key for one in store.versions("") if one.size}


def test_the_examples_and_images_of_a_deleted_data_set(bucket):
    federation = replace(memory_federation(), data=bucket)
    task = get_task("detection")
    source = ImageSource(task, Photographs(clients=2, each=3), HoldOut())
    index = import_clients(federation, source.fit(task), source)
    erased, other = index.clients
    assert list_images(bucket, "detection", index.file_keys)
    delete_by_mistake(bucket, "")
    said = []
    erase_client(federation, "detection", erased.client, announce=said.append)
    assert said[0].startswith(f"Data set {index.dataset_id} was deleted, and can then no longer be recovered")
    assert list_recoverable(bucket) == {other.key, index.client_tests[1].key, keys.dataset_pointer("detection")}


def test_the_rounds_and_results_of_a_deleted_run(bucket):
    made = Federation()
    put_data(made.stores, clients=4)
    put_program(made.stores)
    made.start(rounds=1, cohorts=[["client-00", "client-01"]], clients_per_round=2)
    made.play(1)
    for key in made.runs.objects:
        bucket.put(key, made.runs.get(key))
    assert keys.round_quality(RUN, 1) in list_recoverable(bucket)
    delete_by_mistake(bucket, "")
    federation = replace(memory_federation(), data=made.stores.data, runs=bucket, state_table=made.state_table)
    erase_client(federation, "toy", "client-00")
    left = list_recoverable(bucket)
    assert {key for key in left if not key.endswith(".json")} == {keys.global_model(RUN, 0)}
    assert keys.round_quality(RUN, 1) not in left
