"""Import photographs for the task `detection`: its model, its room for objects, validation images,
and the request of a training.
"""

import json
from dataclasses import replace

import pytest

from edgetrain import keys, limits
from edgetrain.contracts import Manifest, StartTrainingRequest
from edgetrain.contracts.tasks import FrozenCost
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.synthetic.scenes import GeneratedScenes
from edgetrain.errors import DataFileInvalid, InvalidRunInput
from edgetrain.federated import weights
from edgetrain.importing.imports import import_task, note_model
from edgetrain.importing.tasks.building import build_task
from edgetrain.server.central.start_training import start_training
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.current_task import read_index, read_program
from edgetrain.tasks.registry import get_task
from tests.helpers.central import ARN, PLATFORM, MemoryFeedback
from tests.helpers.fakes.coco import jpeg
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.photographs import Photographs
from tests.helpers.fakes.tasks import replace_builds

TASK = get_task("detection")


@pytest.fixture
def federation(monkeypatch):
    replace_builds(monkeypatch)
    return memory_federation()


class Varied(Photographs):
    """Images of many colours."""

    def __init__(self, labels=("cell",), **settings):
        super().__init__(**settings)
        self.labels = labels

    def __iter__(self):
        for image in super().__iter__():
            body = jpeg(40, 30, tuple(image.id * factor % 251 for factor in (7, 59, 131)))
            yield replace(image, read=lambda body=body: body)


def imported(federation, collection, model=None, said=None, **settings):
    source = ImageSource(TASK, collection, HoldOut(), **settings)
    import_task(federation, TASK, source, model=model, progress=([] if said is None else said).append)
    index = read_index(federation.data, "detection")
    return index, read_program(federation.models, index)[1]


def publish(federation, spec, version=1):
    manifest = Manifest(task="detection", version=version, created_at="", files=(), metrics={}, lineage={})
    for name, record in ((keys.MANIFEST_FILE, manifest), (keys.SPEC_FILE, spec), (keys.WEIGHTS_FILE, spec)):
        federation.models.put(keys.model_file("detection", version, name), record.model_dump_json().encode())


def job(federation, **given):
    stores = RoundStores(
        federation.data, federation.runs, federation.models, federation.state_table, federation.tickets
    )
    request = StartTrainingRequest(execution_arn=ARN, execution_name="first", input={"task": "detection", **given})
    return start_training(stores, MemoryFeedback(), PLATFORM, request).job


def test_the_model_follows_the_data_unless_it_was_chosen_by_name(federation):
    steps = [
        (GeneratedScenes(20, 0), None),
        (Photographs(), None),
        (Photographs(), "centrenet"),
        (Photographs(3), None),
    ]
    specs = [imported(federation, *step)[1] for step in steps]
    small = ("centrenet", (96, 96, 3))
    large = ("mobilenet", (320, 320, 3))
    assert [(spec.model, spec.x.shape) for spec in specs] == [small, large, small, small]


def test_the_import_and_later_trainings_print_the_choice_and_the_option(federation):
    said = []
    _, spec = imported(federation, Varied(clients=3), said=said)
    assert (spec.model, spec.x.shape) == ("mobilenet-large", (512, 512, 3))
    assert said[0].startswith("Model mobilenet-large, because the scenes vary (they differ by ")
    assert "--model mobilenet is quicker" in said[0]
    note_model(federation, "detection", said.append)
    assert said[-1] == f"From the import: {said[0]}"
    assert job(federation)["HyperParameters"]["model"] == "mobilenet-large"
    assert imported(federation, Photographs(3))[1].model == "mobilenet", "no version has the earlier one"


def test_only_training_images_choose_the_model():
    class Mixed(Photographs):
        def __iter__(self):
            for alike, varied in zip(super().__iter__(), Varied(has_validation=True), strict=True):
                yield varied if alike.held_out or alike.validation else alike

    assert ImageSource(TASK, Mixed(has_validation=True), HoldOut()).fit(TASK).x.shape == (320, 320, 3)


def test_a_task_with_versions_keeps_their_model_for_its_classes(federation):
    said = []
    publish(federation, imported(federation, Photographs(3))[1])
    assert imported(federation, Varied(("cell", "new"), clients=3), said=said)[1].model == "mobilenet"
    assert said[0].startswith("Model mobilenet, because version 1 has it. --model mobilenet-large would suit")
    assert imported(federation, Varied(("fish",), clients=3))[1].model == "mobilenet-large"


def test_a_version_of_the_other_model_is_refused_as_a_base_with_the_remedy(federation):
    publish(federation, imported(federation, Photographs(3))[1])
    publish(federation, imported(federation, Photographs(3), "mobilenet-large")[1], 2)
    with pytest.raises(InvalidRunInput, match=r"of model mobilenet, .* is mobilenet-large: .* --model mobilenet`"):
        job(federation, base_version=1)
    assert job(federation, base_version=2)["InputDataConfig"][-1]["ChannelName"] == "base"


def test_with_public_classes_the_images_do_not_choose_the_model(federation):
    said = []
    assert imported(federation, Varied(clients=3), said=said, is_public=True)[1].model == "mobilenet"
    assert "--model mobilenet-large would suit" in said[0]


def test_a_build_names_the_option_or_the_import_for_the_large_model(federation, tmp_path, monkeypatch):
    monkeypatch.setattr("edgetrain.tasks.compiler.building.keep_program", lambda *_, **__: None)
    said = []
    settings = {"folder": tmp_path, "note": said.append}
    assert build_task(federation, TASK, "detection", model=None, classes="a,b", **settings).model == "mobilenet"
    assert said[0].endswith("add --model mobilenet-large.")
    imported(federation, Photographs(2))
    refused = build_task(federation, TASK, "detection", model="mobilenet-large", **settings).not_uploaded
    assert "data import --task detection --coco FILE --images DIR --model mobilenet-large`" in refused


@pytest.mark.parametrize(("given", "epochs"), [({}, 10), ({"epochs": 3}, 3)])
def test_the_epochs_of_a_job_follow_from_the_number_of_images(federation, monkeypatch, given, epochs):
    large = type(TASK.with_model("mobilenet-large")).training_defaults
    monkeypatch.setitem(vars(large), "examples_seen", 50)
    imported(federation, Varied(clients=3))  # five to train on
    request = job(federation, **given)
    assert request["HyperParameters"]["epochs"] == str(epochs)
    assert job(federation, **given) == request


def test_no_object_becomes_background(federation):
    index, spec = imported(federation, Photographs(2, most_objects=30))
    assert (spec.y[0].shape, index.examples_per_label, index.notes) == ((32, 6), (62,), ())


@pytest.mark.parametrize(("has_validation", "validated"), [(False, 2), (True, 10)])
def test_validation_images_are_the_sets_own_or_a_tenth_and_no_client_trains_on_them(
    federation, has_validation, validated
):
    index, _ = imported(federation, Photographs(has_validation=has_validation))
    assert (index.validation_examples, index.test_examples) == (validated, 10)
    assert sum(client.num_examples for client in index.clients) == 20 - validated
    assert weights.decode(federation.data.get(index.validation.key))["x"].shape == (validated, 320, 320, 3)
    parts = (index.pictures.train, index.pictures.validation, index.pictures.test)
    ids = [image["id"] for part in parts for image in json.loads(federation.data.get(part.key))["images"]]
    assert len(set(ids)) == len(ids) == 30


def test_a_client_whose_images_do_not_fit_into_a_function_is_refused(federation, monkeypatch):
    monkeypatch.setattr(limits, "CLIENT_IMAGES_BYTES", 3 * 320 * 320 * 3)
    with pytest.raises(DataFileInvalid, match=r"client c00 has 4 training images: expected at most 3 .* --clients"):
        imported(federation, Photographs(1, each=4))


def test_a_job_gets_the_models_defaults_and_the_validation_images(federation):
    imported(federation, Photographs())
    request = job(federation, epochs=3, mirror=False)
    wanted = {"model": "mobilenet", "epochs": "3", "mirror": "False", "batch_size": "4", "patience": "0"}
    assert wanted.items() <= request["HyperParameters"].items()
    assert [channel["ChannelName"] for channel in request["InputDataConfig"]] == ["train", "test", "validation"]
    assert job(federation, epochs=3, mirror=False) == request


@pytest.mark.parametrize(("given", "sent"), [({}, None), ({"views": True}, "True"), ({"views": False}, "False")])
def test_a_job_is_told_of_views_only_if_they_are_set(federation, given, sent):
    imported(federation, Photographs())
    assert job(federation, **given)["HyperParameters"].get("views") == sent


def test_a_job_on_data_of_the_small_network_is_as_before(federation):
    imported(federation, Photographs(), "centrenet")
    wanted = {"model": "centrenet", "epochs": "40", "mirror": "False", "batch_size": "32", "patience": "8"}
    assert wanted.items() <= job(federation)["HyperParameters"].items()


@pytest.mark.parametrize("model", ["centrenet", "mobilenet-large"])
def test_another_model_than_the_imported_one_is_refused_with_the_remedy(federation, model):
    imported(federation, Photographs())
    with pytest.raises(InvalidRunInput, match=rf"expected 'mobilenet'.* data import .* --model {model}`"):
        job(federation, model=model)


def test_a_slow_model_gets_a_smaller_test_set_or_no_job(federation, monkeypatch):
    cost = FrozenCost(multiply_adds=200 * limits.LAMBDA_MULTIPLY_ADDS, memory_bytes=0)
    monkeypatch.setattr(limits, "MIN_COUNTED_ANSWERS", 1)
    monkeypatch.setattr("edgetrain.importing.tasks.programs.find_frozen_cost", lambda _: cost)
    imported(federation, Photographs(3), "mobilenet")
    with pytest.raises(InvalidRunInput, match=r"comparing two versions on .* `edgetrain data import --task detection"):
        job(federation)
    monkeypatch.setattr("edgetrain.importing.imports.find_frozen_cost", lambda _: cost)
    index, _ = imported(federation, Photographs(3), "mobilenet", said := [])
    assert (index.test_examples, index.validation_examples) == (1, 1)
    assert said[0].startswith("This model is slow")
    assert job(federation)


def test_an_import_keeps_the_strongest_model_of_a_version(federation):
    _, spec = imported(memory_federation(), Photographs(3), "dinov2")
    publish(federation, spec)
    assert imported(federation, Photographs(3), said=(said := []))[1].model == "dinov2"
    assert said[0] == "Model dinov2, because version 1 has it. --model mobilenet is much quicker, and smaller."
