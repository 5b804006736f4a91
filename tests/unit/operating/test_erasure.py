"""Erase a client's examples: from every data set, with its rows in common files and its images,
however often it is interrupted.
"""

import copy
import hashlib
import json
from dataclasses import replace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import StartTrainingRequest
from edgetrain.contracts.drift import ReceivedCounts
from edgetrain.datasets.arrays.client_files import HoldOut, NpzSource
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.errors import DataNotFound, UsageError
from edgetrain.federated import weights
from edgetrain.importing.client_data import import_clients
from edgetrain.importing.client_tests import hold_out
from edgetrain.importing.task_data import import_data
from edgetrain.inputs.tables.columns import UNMARKED_GAPS
from edgetrain.notes import has_code
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.operating.erasure.examples import read_indexes
from edgetrain.server.central.gathering import with_feedback
from edgetrain.server.central.start_training import start_training
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.current_task import find_index, read_index, replace_index
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.storage.base import read_verified
from edgetrain.storage.executions import Execution
from edgetrain.storage.rows import TableRows
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task
from tests.helpers.central import ARN, PLATFORM, MemoryFeedback
from tests.helpers.fakes.coco import jpeg
from tests.helpers.fakes.counts import build_counts, build_part
from tests.helpers.fakes.devices import MemoryTable
from tests.helpers.fakes.federation import PlayedRun, memory_federation
from tests.helpers.fakes.feedback import FakeFeedback, waiting_feedback
from tests.helpers.fakes.photographs import Photographs
from tests.helpers.fakes.stores import Failing

DIGITS = get_task("digits")
DETECTION = get_task("detection")
#: All pixels of a client have its value.
VALUES = {"ada": 0.123, "bo": 0.456, "cy": 0.789}


@pytest.fixture
def federation():
    return memory_federation()


@pytest.fixture
def folder(tmp_path):
    for number, (client, value) in enumerate(VALUES.items()):
        np.savez(tmp_path / f"{client}.npz", x=np.full((20, 8, 8, 1), value, np.float32), y=np.full(20, number))
    return tmp_path


def imported(federation, folder, **more):
    return import_clients(federation, DIGITS, NpzSource(DIGITS, folder, HoldOut(share=0.25)), **more)


def holders(federation, body: bytes) -> list[str]:
    """Return the keys with a version that contains these bytes."""
    return [key for key, versions in federation.data.objects.items() if any(body in one for one in versions)]


def pixels(client: str) -> bytes:
    return np.full(8, VALUES[client], np.float32).tobytes()


def tensors(federation, file):
    return weights.decode(read_verified(federation.data, file.key, file.sha256))


def check_whole(federation, task):
    """Check that every object of every data set that is not retired exists with its checksum."""
    for index in read_indexes(federation.data, task):
        if not index.erased:
            assert len(tensors(federation, index.test)["y"]) == index.test_examples
            for member in (*index.clients, *index.client_tests):
                assert len(tensors(federation, member)["y"]) == member.num_examples
    assert not read_index(federation.data, task).erased


def training(federation, task):
    stores = RoundStores(
        federation.data, federation.runs, federation.models, federation.state_table, federation.tickets
    )
    request = StartTrainingRequest(execution_arn=ARN, execution_name="first", input={"task": task})
    return start_training(stores, MemoryFeedback(), PLATFORM, request)


def test_no_version_of_any_object_has_the_client_and_the_others_keep_everything(federation, folder):
    earlier = imported(federation, folder, test_examples=9, seed=1)
    before = imported(federation, folder)
    federation.data.put(before.clients[1].key, federation.data.get(before.clients[1].key))
    federation.data.put(keys.client_data("digits", "interrupted", "bo"), pixels("bo"))
    assert {earlier.test.key, before.test.key} < set(holders(federation, pixels("bo")))
    done = erase_client(federation, "digits", "bo")
    assert holders(federation, pixels("bo")) == []
    check_whole(federation, "digits")
    after = read_index(federation.data, "digits")
    assert (done.dataset_id, done.clients, done.deleted_objects) == (after.dataset_id, 2, 7)
    assert set(done.retired_datasets) == {earlier.dataset_id, before.dataset_id}
    assert after.clients == (before.clients[0], before.clients[2])
    was = tensors(federation, after.test)["y"].tolist()
    assert (sorted(was), after.examples_per_label[:3]) == ([0] * 5 + [2] * 5, (15, 0, 15))
    assert holders(federation, b'"examples_per_label":[15,15') == []


def test_notes_go_but_comparisons_still_learn_of_unmarked_gaps(federation, folder):
    # These notes have no codes, as those of release 0.7.
    notes = ("age is always 93 at bo", "Gaps in age are filled, but the task has no input that marks them: 3 at bo")
    replace_index(federation.data, imported(federation, folder).model_copy(update={"notes": notes}))
    erase_client(federation, "digits", "bo")
    assert holders(federation, b"at bo") == []
    assert read_index(federation.data, "digits").notes == (f"Some gaps {UNMARKED_GAPS}",)
    assert has_code(read_index(federation.data, "digits").read_notes()[0], "unmarked_gaps")


def test_one_client_after_the_other_until_none_is_left(federation, folder):
    imported(federation, folder)
    for left, client in zip((2, 1, 0), VALUES, strict=True):
        assert erase_client(federation, "digits", client).clients == left
        assert holders(federation, pixels(client)) == []
    assert find_index(federation.data, "digits") is None


def test_the_test_set_of_the_task_stays_and_held_out_examples_go(federation):
    before = import_data(federation, DIGITS, Split(3, 1.0, 0))
    hold_out(federation, "digits", 0.2, 0)
    client = before.clients[0].client
    erase_client(federation, "digits", client)
    check_whole(federation, "digits")
    after = read_index(federation.data, "digits")
    assert (after.test, len(after.clients), len(after.client_tests)) == (before.test, 2, 2)
    assert not [key for key in federation.data.objects if client in key]
    (channel, _) = training(federation, "digits").job["InputDataConfig"]
    prefix = channel["DataSource"]["S3DataSource"]["S3Uri"].removeprefix("s3://d/")
    assert list(federation.data.keys(prefix)) == [member.key for member in after.clients]


def test_a_public_test_set_stays_even_if_the_client_has_equal_examples(federation, folder):
    before = imported(federation, folder)
    replace_index(federation.data, before.model_copy(update={"source": {**before.source, "test_sha256": "0" * 64}}))
    erase_client(federation, "digits", "bo")
    assert holders(federation, pixels("bo")) == [read_index(federation.data, "digits").test.key] == [before.test.key]


@pytest.mark.parametrize("is_split", [False, True])
def test_importing_the_same_data_again_restores_the_client(federation, folder, is_split):
    def again():
        return import_data(federation, DIGITS, Split(3, 1.0, 0)) if is_split else imported(federation, folder)

    before = again()
    erase_client(federation, "digits", before.clients[0].client)
    again()
    assert read_index(federation.data, "digits") == before
    check_whole(federation, "digits")


class Distinct(Photographs):
    """Each image has another size, and the box of each client another place."""

    def __iter__(self):
        for image in super().__iter__():
            place = int(image.client[1:])
            boxes = [replace(box, xmin=place) for box in image.boxes]
            body = jpeg(40, 30) + str(image.id).encode()
            validation = not image.held_out and image.id % 100 <= place
            yield replace(image, boxes=boxes, read=lambda body=body: body, validation=validation)


def with_images(federation, **more):
    source = ImageSource(DETECTION, Distinct(clients=4, each=5, has_validation=True), HoldOut())
    return import_clients(federation, source.fit(DETECTION), source, **more)


@pytest.mark.parametrize("most", [7, 100])
def test_images_annotations_and_validation_rows(federation, most):
    before = with_images(federation, test_examples=most, seed=3)
    boxes = tensors(federation, before.validation)["y"].tolist()
    for client in ("c02", "c01"):
        own = tensors(federation, next(one for one in before.clients if one.client == client))["y"][0].tolist()
        assert own in boxes
        boxes = [row for row in boxes if row != own]
        erase_client(federation, "detection", client)
        after = read_index(federation.data, "detection")
        assert tensors(federation, after.validation)["y"].tolist() == boxes
        assert holders(federation, f'"camera":"{client}"'.encode()) == []
    named = set()
    for part in ("train", "validation", "test"):
        coco = json.loads(federation.data.get(getattr(after.pictures, part).key))
        assert {one["image_id"] for one in coco["annotations"]} == {image["id"] for image in coco["images"]}
        named |= {keys.images_prefix("detection") + image["file_name"] for image in coco["images"]}
    assert (len(named), after.validation_examples) == (12, len(boxes))
    assert set(federation.data.keys(keys.images_prefix("detection"))) == named


def test_the_images_that_a_device_has_sent_go_also_from_the_training_data(federation):
    store = FakeFeedback(data=federation.data).store
    federation = replace(federation, feedback=store)
    index = with_images(federation)
    for name, sender in (("learned", "porch"), ("waiting", "porch"), ("other", "shed")):
        body = f"image {name}".encode()
        about = {"task": "detection", "source": f"device:{sender}", "sha256": hashlib.sha256(body).hexdigest()}
        store.add(waiting_feedback(name, **about), body, media_type="image/jpeg")
        if name != "waiting":
            store.review("detection", name, "ACCEPTED", reviewed_at="2026")
    with_feedback(federation.data, "bucket", store, index, 1, "training")
    assert len(holders(federation, b"image learned")) == 2
    erase_client(federation, "detection", "porch")
    assert holders(federation, b"image learned") == holders(federation, b"image waiting") == []
    assert len(holders(federation, b"image other")) == 2
    assert [row.id for row in store.rows("detection")] == ["other"]
    check_whole(federation, "detection")


def test_the_stored_report_of_a_training_goes_with_its_images(federation):
    with_images(federation)
    training(federation, "detection")
    report = keys.training_file("first", keys.TRAINING_REPORT_FILE)
    federation.runs.put(report, b"test pictures")
    assert erase_client(federation, "detection", "c01").trainings == ("first",)
    assert report not in federation.runs


def test_an_interruption_at_any_change_leaves_the_task_usable_and_the_next_call_completes(federation):
    with_images(federation)
    start = copy.deepcopy(federation.data.objects)
    erase_client(federation, "detection", "c01")
    for changes in range(100):
        cut = replace(memory_federation(), data=Failing(copy.deepcopy(start)))
        cut.data.left = changes
        try:
            erase_client(cut, "detection", "c01")
        except KeyboardInterrupt:
            check_whole(cut, "detection")
            erase_client(cut, "detection", "c01")
            assert cut.data.objects == federation.data.objects
        else:
            break
    assert 20 < changes < 99
    assert erase_client(federation, "detection", "c01").deleted_objects == 0


@pytest.mark.parametrize("client", ["dee", "../ada", ""])
def test_an_unknown_client(federation, folder, client):
    imported(federation, folder)
    with pytest.raises(DataNotFound, match=r"has no client .*edgetrain devices clients"):
        erase_client(federation, "digits", client)


def test_the_upload_of_a_device_whose_row_has_expired(federation, folder):
    imported(federation, folder)
    federation.executions.known[ARN] = Execution(ARN, "RUNNING")
    PlayedRun.begin(federation, ARN, {"task": "digits"})
    federation.executions.stop(ARN, "")
    key = keys.update("first", 1, "d-1")
    federation.runs.put(key, b"never offered")
    erase_client(federation, "digits", "d-1")
    assert federation.runs.find(key) is None


@pytest.mark.parametrize("kind", ["run", "training"])
def test_it_refuses_while_the_task_is_being_trained(federation, folder, kind):
    imported(federation, folder)
    federation.executions.known[ARN] = Execution(ARN, "RUNNING")
    if kind == "run":
        PlayedRun.begin(federation, ARN, {"task": "digits"})
    else:
        training(federation, "digits")
    before = copy.deepcopy(federation.data.objects)
    with pytest.raises(UsageError, match=f"{kind} 'first' of task 'digits' is in progress"):
        erase_client(federation, "digits", "bo")
    assert federation.data.objects == before
    federation.executions.stop(ARN, "")
    assert erase_client(federation, "digits", "bo").clients == 2


def test_the_state_that_a_client_has_kept_for_a_strategy_is_erased_with_it(federation, folder):
    imported(federation, folder)
    federation.executions.known[ARN] = Execution(ARN, "RUNNING")
    PlayedRun.begin(federation, ARN, {"task": "digits"})
    federation.executions.stop(ARN, "")
    states = {client: keys.client_state(client, "first", 1, "0" * 64) for client in VALUES}
    for client, key in states.items():
        federation.data.put(key, pixels(client))
    erase_client(federation, "digits", "bo")
    assert list(federation.data.keys(keys.STATES_PREFIX)) == [states["ada"], states["cy"]]
    assert holders(federation, pixels("bo")) == []


def test_a_device_that_has_only_sent_counts_is_erased(federation):
    devices = DeviceStore(TableRows(MemoryTable(), "table"))
    for task, source in (("digits", "porch"), ("digits", "shed"), ("pumps", "porch")):
        part = build_part(build_counts())
        devices.monitoring.receive(
            ReceivedCounts(task=task, source=source, received_at="2026-01-01T00:00:00+00:00", part=part)
        )
    erase_client(replace(federation, devices=devices), "digits", "porch")
    left = {(one.task, one.source) for _, one in devices.monitoring.read_received()}
    assert left == {("digits", "shed"), ("pumps", "porch")}
