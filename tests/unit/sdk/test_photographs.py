"""Import photographs for the task `detection`: its model, its room for objects, validation pictures, and the request of a training."""

import json

import pytest

from edgetrain import limits
from edgetrain.central.start_training import start_training
from edgetrain.contracts import StartTrainingRequest
from edgetrain.datasets.boxes.checks import Box
from edgetrain.datasets.boxes.pictures import AnnotatedPicture, PictureCollection, PictureSource
from edgetrain.datasets.synthetic.scenes import GeneratedScenes
from edgetrain.datasets.train_test_split import HoldOut
from edgetrain.errors import DataFileInvalid, InvalidRunInput
from edgetrain.federated import weights
from edgetrain.rounds.shared import RoundStores
from edgetrain.sdk.data.importing import import_task
from edgetrain.stores.current_task import read_index, read_program
from edgetrain.tasks.registry import get_task
from tests.unit.central.conftest import ARN, PLATFORM, MemoryFeedback
from tests.unit.fakes.coco import jpeg
from tests.unit.fakes.federation import memory_federation
from tests.unit.fakes.tasks import replace_builds

TASK = get_task("detection")


class Photographs(PictureCollection):
    """Clients with `each` training pictures and a test picture. Their first picture has `most_objects` boxes."""

    kind, labels = "coco", ("cell",)

    def __init__(self, clients=10, each=2, most_objects=1, *, has_validation=False):
        self._clients, self._each, self.most_objects, self.has_validation = clients, each, most_objects, has_validation

    def description(self):
        return {"kind": self.kind, **vars(self)}

    def clients(self):
        return [f"c{number:02d}" for number in range(self._clients)]

    def __iter__(self):
        body = jpeg(40, 30)
        for place, client in enumerate(self.clients()):
            for number in range(self._each + 1):
                id_ = 100 * place + number
                boxes = [Box(100 * id_ + i, 0, i, 2, 5, 5) for i in range(1 if number else self.most_objects)]
                is_test, validation = number == self._each, self.has_validation and number == 1
                yield AnnotatedPicture(id_, f"{id_}.jpg", client, is_test, 40, 30, boxes, "", lambda: body, validation)


@pytest.fixture
def federation(monkeypatch):
    replace_builds(monkeypatch)
    return memory_federation()


def imported(federation, collection, model=None):
    import_task(federation, TASK, PictureSource(TASK, collection, HoldOut()), model=model, progress=lambda _: None)
    index = read_index(federation.data, "detection")
    return index, read_program(federation.models, index)[1]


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
    small, large = ("centrenet", (96, 96, 3)), ("mobilenet", (320, 320, 3))
    assert [(spec.model, spec.x.shape) for spec in specs] == [small, large, small, small]


def test_no_object_becomes_background(federation):
    index, spec = imported(federation, Photographs(2, most_objects=30))
    assert (spec.y[0].shape, index.examples_per_label, index.notes) == ((32, 6), (62,), ())


@pytest.mark.parametrize(("has_validation", "validated"), [(False, 2), (True, 10)])
def test_validation_pictures_are_the_sets_own_or_a_tenth_and_no_client_trains_on_them(
    federation, has_validation, validated
):
    index, _ = imported(federation, Photographs(has_validation=has_validation))
    assert (index.validation_examples, index.test_examples) == (validated, 10)
    assert sum(client.num_examples for client in index.clients) == 20 - validated
    assert weights.decode(federation.data.get(index.validation.key))["x"].shape == (validated, 320, 320, 3)
    parts = (index.pictures.train, index.pictures.validation, index.pictures.test)
    ids = [image["id"] for part in parts for image in json.loads(federation.data.get(part.key))["images"]]
    assert len(set(ids)) == len(ids) == 30


def test_a_client_whose_pictures_do_not_fit_into_a_function_is_refused(federation, monkeypatch):
    monkeypatch.setattr(limits, "CLIENT_PICTURES_BYTES", 3 * 320 * 320 * 3)
    with pytest.raises(DataFileInvalid, match=r"client c00 has 4 training images: expected at most 3 .* --clients"):
        imported(federation, Photographs(1, each=4))


def test_a_job_gets_the_models_defaults_and_the_validation_pictures(federation):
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


def test_another_model_than_the_imported_one_is_refused_with_the_remedy(federation):
    imported(federation, Photographs())
    with pytest.raises(InvalidRunInput, match=r"expected 'mobilenet'.* data import .* --model centrenet`"):
        job(federation, model="centrenet")
