"""The detectors of `edgetrain setup`, in a deployment that has only the shared endpoint."""

from dataclasses import replace

import pytest
from huggingface_hub import constants

import edgetrain.cloud.federation
from edgetrain import keys
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.registry import find_model, list_models
from edgetrain.contracts import DetectorSpec, Lineage
from edgetrain.importing.imports import _note_pretrained_coco
from edgetrain.operating.setup import finishing as setup
from edgetrain.operating.setup import first_detectors
from edgetrain.server.setup import detectors
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.storage.base import read_record
from edgetrain.tasks.builtin import objects
from tests.helpers.cli.tiny_detr import WEIGHTS, hub
from tests.helpers.fakes.sagemaker import Bucket, SageMaker

__all__ = ["hub"]

COMMAND = ("setup", "--coco", "--json")


@pytest.fixture
def endpoint():
    return SageMaker()


@pytest.fixture
def shared(federation, endpoint, monkeypatch):
    made = replace(federation, outputs=replace(federation.outputs, shared_endpoint="shared"))
    clients = {"s3": Bucket(made.models), "sagemaker-runtime": endpoint}
    for module in (setup, edgetrain.cloud.federation):
        monkeypatch.setattr(module, "connect", lambda _connection: made)
    monkeypatch.setattr(Connection, "client", lambda _self, name: clients[name])
    monkeypatch.setattr("edgetrain.limits.POINTER_SECONDS", 0)
    monkeypatch.setattr(setup, "finish_upgrade", lambda *_: None)
    monkeypatch.setattr(setup, "import_sample", lambda *_: False)
    monkeypatch.setattr(setup, "read_stacks", lambda _connection: ({}, {}))
    monkeypatch.setattr(objects, "pretrained_files", lambda: {keys.MODEL_FILE: b"small", keys.DETECTOR_FILE: b"{}"})
    return made


def read_live(federation, task):
    pointer = read_served_pointer(federation.models, task)
    return None if pointer is None else pointer.version


def publish_own(federation, task, version):
    manifest = find_model(federation, "objects", 1).model_copy(
        update={"task": task, "version": version, "lineage": Lineage()}
    )
    federation.models.put(keys.model_file(task, version, keys.MANIFEST_FILE), manifest.model_dump_json().encode())
    return manifest


def promote_own(federation, task):
    promotions = Promotions(Bucket(federation.models), "models")
    promotions.point(publish_own(federation, task, 2), federation.models, promotions.standing(task))


def run_after(monkeypatch, name, action, module=first_detectors):
    """Call `action` after the next call of one of the functions that a module uses."""
    original = getattr(module, name)

    def call(*arguments, **options):
        monkeypatch.setattr(module, name, original)
        result = original(*arguments, **options)
        action()
        return result

    monkeypatch.setattr(module, name, call)


def test_both_detectors_go_live_once(edgetrain_, shared, endpoint, monkeypatch):
    monkeypatch.delenv("EDGETRAIN_COCO")
    assert "detect IMAGE --task coco" in edgetrain_("setup").stderr
    assert edgetrain_(*COMMAND).document["coco"] == "live"
    assert endpoint.tested == ["task=objects;test=1", "task=coco;test=1"]
    assert (read_live(shared, "objects"), read_live(shared, "coco")) == (1, 1)
    assert read_record(shared.models, keys.model_file("coco", 1, keys.DETECTOR_FILE), DetectorSpec).task == "coco"


def test_coco_cannot_be_converted_to_int8(edgetrain_, shared, tmp_path):
    edgetrain_(*COMMAND)
    assert (
        "is pretrained" in edgetrain_("models", "download", "coco", "--format", "int8", "--out", str(tmp_path)).sentence
    )


@pytest.mark.parametrize(("variable", "words"), [("0", ()), ("1", ("--no-coco",))])
def test_coco_can_be_declined(edgetrain_, shared, hub, monkeypatch, variable, words):
    monkeypatch.setenv("EDGETRAIN_COCO", variable)
    assert "edgetrain setup --coco" in edgetrain_("setup", *words).stderr
    assert (hub.asked, read_live(shared, "objects"), read_live(shared, "coco")) == ([], 1, None)


def test_without_endpoints_nothing_is_downloaded(edgetrain_, shared, federation, hub, monkeypatch):
    monkeypatch.setattr(setup, "connect", lambda _connection: federation)
    assert (edgetrain_(*COMMAND).document["coco"], hub.asked) == ("no_endpoint", [])


def test_a_hub_that_does_not_answer_is_not_retried_and_the_operator_is_invited(edgetrain_, shared, hub, monkeypatch):
    monkeypatch.setattr(setup, "connect_sign_in", lambda _connection: None)
    monkeypatch.setattr(setup.users, "check_person", lambda *_: None)
    monkeypatch.setattr(setup, "invite_operator", lambda *_: "Made-up-1")
    hub.body = None
    outcome = edgetrain_(*COMMAND, "--operator", "ann")
    assert (outcome.code, outcome.document["password"], hub.asked) == (0, "Made-up-1", [])
    assert "no answer" in outcome.document["coco_failure"]
    assert "coco was left out" in outcome.stderr
    hub.body = WEIGHTS
    assert edgetrain_(*COMMAND).document["coco"] == "live"


def test_a_failure_is_the_last_line(edgetrain_, shared, hub):
    hub.body = None
    assert "coco was left out" in edgetrain_("setup", "--coco").stderr.splitlines()[-1]


def test_a_time_out_of_decades_is_shortened(edgetrain_, shared, hub, monkeypatch):
    monkeypatch.setattr(constants, "HF_HUB_ETAG_TIMEOUT", 1_500_000_000)
    waited = []
    monkeypatch.setattr("huggingface_hub.get_hf_file_metadata", lambda _, timeout: waited.append(timeout))
    assert edgetrain_(*COMMAND).document["coco"] == "live"
    assert waited == [constants.HF_HUB_ETAG_TIMEOUT] == [86_400]


@pytest.mark.parametrize("has_manifest", [False, True])
def test_an_interrupted_setup_continues(edgetrain_, shared, endpoint, has_manifest):
    edgetrain_("setup")
    endpoint.reason = "out of memory"
    assert "out of memory" in edgetrain_(*COMMAND).document["coco_failure"]
    if not has_manifest:
        del shared.models.objects[keys.model_file("coco", 1, keys.MANIFEST_FILE)]
    endpoint.reason = None
    assert (edgetrain_(*COMMAND).document["coco"], read_live(shared, "coco")) == ("live", 1)


def test_a_second_setup_may_overtake_the_first(edgetrain_, shared, monkeypatch):
    run_after(monkeypatch, "detr_files", lambda: setup.set_up(Connection.embedded("unused"), lambda _line: None))
    assert edgetrain_(*COMMAND).document["coco"] == "live"
    assert [manifest.version for manifest in list_models(shared, "coco")] == [1]


OWN = {
    "data": lambda federation: federation.data.put(keys.dataset_pointer("coco"), b"{}"),
    "program": lambda federation: federation.models.put(keys.program_pointer("coco"), b"{}"),
    "version": lambda federation: publish_own(federation, "coco", 1),
}


@pytest.mark.parametrize("what", OWN)
def test_the_users_own_task_stays(edgetrain_, shared, hub, what):
    edgetrain_("setup")
    OWN[what](shared)
    before = dict(shared.models.objects)
    assert edgetrain_(*COMMAND).document["coco"] == "name_taken"
    assert (hub.asked, shared.models.objects) == ([], before)


def test_a_task_that_is_created_during_the_download_stays(edgetrain_, shared, monkeypatch):
    run_after(monkeypatch, "detr_files", lambda: OWN["data"](shared))
    assert "your own task coco" in edgetrain_(*COMMAND).document["coco_failure"]
    assert list(list_models(shared, "coco")) == []


@pytest.mark.parametrize(("task", "state"), [("objects", "live"), ("coco", "name_taken")])
def test_the_users_promotion_stays(edgetrain_, shared, task, state):
    edgetrain_(*COMMAND)
    promote_own(shared, task)
    assert (edgetrain_(*COMMAND).document["coco"], read_live(shared, task)) == (state, 2)


def test_a_promotion_during_the_upload_stays(edgetrain_, shared, monkeypatch):
    run_after(monkeypatch, "register_next_version", lambda: promote_own(shared, "coco"), detectors)
    assert (edgetrain_(*COMMAND).document["coco"], read_live(shared, "coco")) == ("failed", 2)


def test_an_import_under_that_name_gets_a_note_while_detr_is_live(edgetrain_, shared):
    notes = []
    edgetrain_(*COMMAND)
    _note_pretrained_coco(shared, "coco", notes.append)
    promote_own(shared, "coco")
    _note_pretrained_coco(shared, "coco", notes.append)
    (note,) = notes
    assert "it answers until you promote one" in note


def test_a_new_endpoint_may_start_more_slowly_than_a_promotion_waits(edgetrain_, shared, endpoint, monkeypatch):
    monkeypatch.setattr("edgetrain.server.state.central.promotions.MIN_TRIES", 1)
    monkeypatch.setattr("edgetrain.server.state.central.promotions.PATIENCE_SECONDS", 0)
    monkeypatch.setattr("edgetrain.aws.cold_start.sleep", lambda _: None)
    endpoint.busy = 3
    assert "The endpoint is starting" in edgetrain_("setup", "--no-coco").stderr
    assert read_live(shared, "objects") == 1
