"""`edgetrain models import-pretrained --model detr-resnet-50`, with a tiny network in place of the hub's."""

import json
from dataclasses import replace

import pytest

import edgetrain.cloud.federation
from edgetrain import keys
from edgetrain.cloud.connection import Connection
from edgetrain.contracts import DetectorSpec, Manifest, ServedPointer
from edgetrain.models.evaluation.comparison import compare_metrics
from edgetrain.storage.base import find_record
from edgetrain.tasks.pretrained.detr import description as detr
from tests.helpers.cli.tiny_detr import MODEL, WEIGHTS, hub
from tests.helpers.fakes.sagemaker import ENDPOINT, Bucket, SageMaker

__all__ = ["hub"]

COMMAND = ("models", "import-pretrained", "--model", "detr-resnet-50")


@pytest.fixture
def served(federation, monkeypatch):
    """Return the federation, with an endpoint for `objects`."""
    with_endpoint = replace(
        federation, outputs=replace(federation.outputs, endpoints={"objects": ENDPOINT}, shared_endpoint="shared")
    )
    clients = {"s3": Bucket(federation.models), "sagemaker-runtime": SageMaker()}
    monkeypatch.setattr(edgetrain.cloud.federation, "connect", lambda _connection: with_endpoint)
    monkeypatch.setattr("edgetrain.limits.POINTER_SECONDS", 0)
    monkeypatch.setattr(Connection, "client", lambda _self, name: clients[name])
    return with_endpoint


@pytest.fixture
def cache(tmp_path):
    folder = tmp_path / "cache" / "edgetrain" / "detr-resnet-50"
    folder.mkdir(parents=True)
    return folder


def live(federation) -> int | None:
    pointer = find_record(federation.models, keys.served_pointer("objects"), ServedPointer)
    return None if pointer is None else pointer.version


def stored(federation, name: str) -> bytes:
    return federation.models.get(keys.model_file("objects", 2, name))


def test_it_is_downloaded_converted_registered_and_promoted(edgetrain_, served, cache, hub):
    outcome = edgetrain_(*COMMAND)
    assert hub.asked == [("facebook/detr-resnet-50", "model.safetensors", detr.WEIGHTS.revision)]
    assert outcome.stdout.splitlines() == [
        "objects version 2 (huggingface:facebook/detr-resnet-50, Apache-2.0) is registered",
        f"objects version 2 is live on endpoint {ENDPOINT}",
    ]
    for words in ("downloading", "converting", "too large for small devices", "models promote objects --version 1"):
        assert words in outcome.stderr
    assert live(served) == 2
    assert stored(served, keys.MODEL_FILE) == MODEL == (cache / keys.MODEL_FILE).read_bytes()
    assert DetectorSpec.model_validate_json(stored(served, keys.DETECTOR_FILE)).labels == detr.LABELS
    assert all(words in stored(served, keys.LICENSE_FILE) for words in (b"Carion", b"changed", b"END OF TERMS"))
    again = edgetrain_(*COMMAND, "--json").document
    assert (again["version"], again["imported"], again["endpoint"]) == (2, False, ENDPOINT)


def test_no_promote_leaves_the_endpoint_unchanged(edgetrain_, served):
    assert "models promote objects --version 2" in edgetrain_(*COMMAND, "--no-promote").stderr
    assert live(served) is None


def test_it_does_not_replace_a_better_live_version(edgetrain_, served, monkeypatch):
    edgetrain_("models", "import-pretrained")
    first = find_record(served.models, keys.model_file("objects", 1, keys.MANIFEST_FILE), Manifest)
    monkeypatch.setattr("edgetrain.server.state.version_interfaces.find_live", lambda *_: first)
    worse = compare_metrics(2, {"ap50": 0.7}, 1, {"ap50": 0.9}, is_same_data=True)
    monkeypatch.setattr("edgetrain.operating.versions.comparing.compare_on_same_data", lambda *_: worse)
    outcome = edgetrain_(*COMMAND)
    assert (outcome.code, live(served)) == (2, None)
    assert outcome.sentence.endswith("run `edgetrain models promote objects --version 2 --force`")


def test_the_small_detector_is_not_promoted_by_default(edgetrain_, served):
    edgetrain_(*COMMAND)
    assert edgetrain_("models", "import-pretrained", "--json").document["endpoint"] is None
    assert live(served) == 2


@pytest.mark.parametrize("options", [(), (*COMMAND[2:], "--no-promote")], ids=["small", "detr"])
def test_the_small_detector_becomes_live_on_the_shared_endpoint(edgetrain_, served, monkeypatch, options):
    shared = replace(served, outputs=replace(served.outputs, endpoints={}))
    monkeypatch.setattr(edgetrain.cloud.federation, "connect", lambda _connection: shared)
    files = {keys.MODEL_FILE: b"small", keys.DETECTOR_FILE: b"{}"}
    monkeypatch.setattr("edgetrain.tasks.builtin.objects.pretrained_files", lambda: files)
    assert edgetrain_("models", "import-pretrained", *options).code == 0
    assert live(served) == 1
    edgetrain_(*COMMAND)
    edgetrain_("models", "import-pretrained", *options)
    assert live(served) == 2, "a live version stays"


def test_without_an_endpoint_it_is_only_registered(edgetrain_, federation):
    outcome = edgetrain_(*COMMAND)
    assert outcome.code == 2
    assert outcome.sentence.startswith("version 2 is registered, but task 'objects' has no endpoint")


def test_without_a_network_it_says_what_to_put_where(edgetrain_, served, hub, cache):
    hub.body = None
    outcome = edgetrain_(*COMMAND)
    assert outcome.code == 2
    assert "(ConnectionError: no route)" in outcome.sentence
    assert outcome.sentence.endswith(f"save it as {cache / 'model.safetensors'}")
    (cache / "model.safetensors").write_bytes(WEIGHTS)
    assert edgetrain_(*COMMAND).code == 0


def test_weights_with_other_bytes_are_refused(edgetrain_, served, hub):
    hub.body = WEIGHTS[:-1] + b"x"
    outcome = edgetrain_(*COMMAND)
    assert outcome.code == 2
    assert f"delete {hub.file}" in outcome.sentence
    assert not served.models.objects


@pytest.mark.parametrize(("cached", "is_converted"), [(MODEL, False), (MODEL[:-1], True)], ids=["intact", "damaged"])
def test_the_cached_model_is_used_if_it_is_intact(edgetrain_, served, hub, cache, cached, is_converted):
    hub.file.write_bytes(WEIGHTS)
    (cache / keys.MODEL_FILE).write_bytes(cached)
    outcome = edgetrain_(*COMMAND)
    assert ("converting" in outcome.stderr, "downloading" in outcome.stderr) == (is_converted, False)
    assert stored(served, keys.MODEL_FILE) == MODEL == (cache / keys.MODEL_FILE).read_bytes()


def test_a_promotion_says_who_can_query_a_model_from_sites(edgetrain_, served):
    edgetrain_(*COMMAND, "--no-promote")
    manifest = json.loads(stored(served, keys.MANIFEST_FILE))
    manifest["lineage"]["sites"] = "north,south"
    served.models.put(keys.model_file("objects", 2, keys.MANIFEST_FILE), json.dumps(manifest).encode())
    outcome = edgetrain_("models", "promote", "objects", "--json")
    assert "trained at the sites north, south. While it is live, every signed-in person" in outcome.document["audience"]
    assert "It has no epsilon" in " ".join(outcome.stderr.split())


def test_nothing_is_promoted_without_the_shared_endpoint(edgetrain_, served, monkeypatch):
    edgetrain_(*COMMAND, "--no-promote")
    without = replace(served, outputs=replace(served.outputs, shared_endpoint=None))
    monkeypatch.setattr(edgetrain.cloud.federation, "connect", lambda _connection: without)
    assert "has no endpoint" in edgetrain_("models", "promote", "objects").sentence
    assert live(served) is None
