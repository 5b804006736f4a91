"""Promotion of the pointer and the endpoint, and the result if one of them fails."""

import hashlib

import pytest

from edgetrain import keys
from edgetrain.cloud.outputs import parse_endpoints
from edgetrain.contracts import FileEntry, Manifest, ServedPointer
from edgetrain.errors import ModelNotFound, PromotionFailed, TransientError
from edgetrain.server.state.central.promoting import Promoted, promote
from edgetrain.server.state.central.promotions import Promotions
from tests.helpers.fakes.sagemaker import Bucket, SageMaker, failure
from tests.helpers.fakes.stores import MemoryStore

POINTER = "models/objects/served.json"


class Deployment:
    def __init__(self) -> None:
        self.models = MemoryStore()
        self.bucket = Bucket(self.models)
        self.sagemaker = SageMaker()
        self.slept: list[float] = []
        self.promotions = Promotions(s3=self.bucket, bucket="models", sleep=self.slept.append)
        self.messages: list[str] = []

    def publish(self, version: int, names: tuple[str, ...] = (keys.MODEL_FILE, keys.DETECTOR_FILE)) -> Manifest:
        files = tuple(
            FileEntry(name=name, key=keys.model_file("objects", version, name), sha256="0" * 64, size=1)
            for name in names
        )
        manifest = Manifest(
            task="objects", version=version, created_at="2026-01-01T00:00:00+00:00", files=files, metrics={}, lineage={}
        )
        self.models.put(keys.model_file("objects", version, keys.MANIFEST_FILE), manifest.model_dump_json().encode())
        return manifest

    def promote(self, manifest: Manifest) -> Promoted:
        return promote(self.promotions, self.sagemaker.endpoints, manifest, self.models, self.messages.append)

    @property
    def pointer(self) -> ServedPointer | None:
        return ServedPointer.model_validate_json(self.models.get(POINTER)) if POINTER in self.models else None


@pytest.fixture
def deployment():
    return Deployment()


def test_a_version_is_promoted(deployment):
    manifest = deployment.publish(2)
    assert deployment.promote(manifest) == Promoted(2, None)
    body = deployment.models.get(keys.model_file("objects", 2, keys.MANIFEST_FILE))
    assert deployment.pointer.version == 2
    assert deployment.pointer.manifest_sha256 == hashlib.sha256(body).hexdigest()
    assert deployment.sagemaker.tested == ["task=objects;test=2"]
    assert deployment.slept == [1], "the containers' copies of the pointer expire"


def test_a_cold_endpoint_is_asked_again(deployment):
    deployment.sagemaker.busy = 2
    assert deployment.promote(deployment.publish(2)) == Promoted(2, None)
    assert deployment.slept == [0.25, 0.25, 1]


def test_an_endpoint_that_is_nearly_always_full_gets_its_test(deployment):
    deployment.sagemaker.busy = 20
    assert deployment.promote(deployment.publish(2)) == Promoted(2, None)


def test_a_version_that_cannot_be_tested_is_not_promoted(deployment):
    deployment.sagemaker.busy = 100
    with pytest.raises(TransientError, match="could not be tested, because the endpoint is busy"):
        deployment.promote(deployment.publish(2))
    assert deployment.pointer is None


def test_going_back_is_promoting_an_earlier_one(deployment):
    first = deployment.publish(1)
    second = deployment.publish(2)
    deployment.promote(second)
    assert deployment.promote(first) == Promoted(1, 2)
    assert deployment.pointer.version == 1


@pytest.mark.parametrize("earlier", [None, 1])
def test_a_version_that_fails_its_test_changes_nothing(deployment, earlier):
    if earlier:
        deployment.promote(deployment.publish(earlier))
    before = deployment.pointer
    deployment.sagemaker.reason = "no such file"
    with pytest.raises(PromotionFailed, match="no such file"):
        deployment.promote(deployment.publish(2))
    assert deployment.pointer == before


@pytest.mark.parametrize("earlier", [None, 1])
def test_two_promotions_at_once(deployment, earlier):
    if earlier:
        deployment.promote(deployment.publish(earlier))
    manifest = deployment.publish(2)
    other = ServedPointer(task="objects", version=3, manifest_sha256="0" * 64, promoted_at="now")
    read = deployment.models.get

    def meanwhile(key: str) -> bytes:
        if key.endswith(keys.MANIFEST_FILE):  # read after the pointer was read, and before it is written
            deployment.models.put(POINTER, other.model_dump_json().encode())
        return read(key)

    deployment.models.get = meanwhile
    with pytest.raises(PromotionFailed, match="is being promoted"):
        deployment.promote(manifest)
    assert deployment.pointer.version == 3


def ask_twice(monkeypatch, service, operation):
    """The response is lost, and boto3 retries the request."""
    once = getattr(service, operation)

    def twice(self, **asked):
        once(self, **asked)
        return once(self, **asked)

    monkeypatch.setattr(service, operation, twice)


def test_a_lost_answer_is_no_failure(deployment, monkeypatch):
    deployment.promote(deployment.publish(1))
    ask_twice(monkeypatch, Bucket, "put_object")
    assert deployment.promote(deployment.publish(2)) == Promoted(2, 1)
    assert deployment.pointer.version == 2


def test_a_conflict_may_be_gone_the_next_time(deployment, monkeypatch):
    def conflict(self, **asked):
        raise failure("ConditionalRequestConflict")

    monkeypatch.setattr(Bucket, "put_object", conflict)
    with pytest.raises(TransientError):
        deployment.promote(deployment.publish(2))


def test_a_version_without_a_frozen_model_is_not_promoted(deployment):
    with pytest.raises(ModelNotFound, match=r"model\.tflite and no task\.json"):
        deployment.promote(deployment.publish(2, (keys.WEIGHTS_FILE,)))
    assert deployment.pointer is None


def test_the_output_of_a_task():
    assert parse_endpoints({"ObjectsEndpoint": "e", "WebUrl": "u"}) == {"objects": "e"}


def test_a_failed_promotion_of_the_live_version_is_reported(deployment):
    manifest = deployment.publish(2)
    deployment.promote(manifest)
    deployment.sagemaker.reason = "no capacity"
    with pytest.raises(PromotionFailed, match="no capacity"):
        deployment.promote(manifest)
