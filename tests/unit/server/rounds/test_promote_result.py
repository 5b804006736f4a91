"""A run with `promote`. The toy task has no model.tflite, so its self-test and its measurement are replaced."""

import hashlib
import re

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import (
    DataIndex,
    FileEntry,
    Lineage,
    Manifest,
    PromoteResultRequest,
    PublishModelRequest,
    ServedPointer,
)
from edgetrain.errors import InvalidRunInput, SelfTestFailed, TransientError
from edgetrain.federated.privacy.audience import describe_api_audience
from edgetrain.inputs.images.decoding import read_image, resize
from edgetrain.models.runtime.detector import Detector
from edgetrain.server.comparison import on_test_set
from edgetrain.server.comparison.on_test_set import measure_live
from edgetrain.server.rounds import promote_result as step
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.storage.base import find_record, read_record
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.registry import get_task
from tests.helpers.changes import list_sentences, open_record
from tests.helpers.fakes.devices import MemoryTable
from tests.helpers.fakes.sagemaker import Bucket
from tests.helpers.rounds.federation import RUN
from tests.helpers.rounds.models import as_if_frozen, scoring

POINTER = keys.served_pointer("toy")


def publish(federation):
    return publish_model(federation.stores, PublishModelRequest(run_id=RUN))


def make_live(federation, version=7):
    models = federation.stores.models
    manifest = read_record(models, keys.model_file("toy", 1, keys.MANIFEST_FILE), Manifest)
    body = manifest.model_copy(update={"version": version}).model_dump_json().encode()
    models.put(keys.model_file("toy", version, keys.MANIFEST_FILE), body)
    pointer = ServedPointer(task="toy", version=version, manifest_sha256="0" * 64, promoted_at="now")
    models.put(POINTER, pointer.model_dump_json().encode())


def promote(federation, error=None):
    """Return the run's decision, and the live version."""
    promotions = Promotions(Bucket(federation.stores.models), "models", sleep=lambda _: None)
    step.promote_result(federation.stores, promotions, PromoteResultRequest(run_id=RUN, version=1, error=error))
    row = federation.state_table.run(RUN)
    pointer = find_record(federation.stores.models, POINTER, ServedPointer)
    assert (row.status, row.model_version) == ("SUCCEEDED", 1)
    return row.promotion, pointer and pointer.version


@pytest.fixture
def published(federation, monkeypatch):
    as_if_frozen(monkeypatch)
    federation.start(rounds=1, promote=True)
    federation.play()
    assert publish(federation).promote
    assert federation.state_table.run(RUN).status == "RUNNING", "it ends with the decision"
    return federation


def test_a_promotion_stores_its_audience_also_without_the_names_of_sites(published):
    key = keys.model_file("toy", 1, keys.MANIFEST_FILE)
    manifest = read_record(published.stores.models, key, Manifest)
    at_sites = manifest.model_copy(
        update={"lineage": manifest.lineage.model_copy(update={"sites": ("north", "south")})}
    )
    published.stores.models.put(key, at_sites.model_dump_json().encode())
    decided, _ = promote(published)
    assert decided.audience.startswith("Version 1 was trained at the sites north, south. While it is live")
    assert decided.anonymous_audience.startswith("Version 1 was trained at sites. While it is live")


def test_a_run_that_replaces_the_live_version_is_in_the_record_of_changes_once(published, monkeypatch):
    make_live(published)
    monkeypatch.setattr(on_test_set, "measure_version", scoring(0.0))
    table = MemoryTable()
    promotions = Promotions(Bucket(published.stores.models), "models", lambda _: None, open_record(table))
    undecided = published.state_table.run(RUN)
    for _ in range(2):
        published.state_table.change_run(RUN, lambda _: undecided)
        step.promote_result(published.stores, promotions, PromoteResultRequest(run_id=RUN, version=1))
    assert list_sentences(table) == [
        f"Promoted version 1 of toy in place of version 7, as the result of the run {RUN}."
    ]


def test_the_first_version_is_promoted_once(published):
    decided, live = promote(published)
    assert (decided.is_promoted, decided.audience, decided.warning, live) == (True, None, None, 1)
    make_live(published)
    assert not publish(published).promote
    assert promote(published) == (decided, 7)


def test_a_poor_detector_is_held_back_unless_it_replaces_one_that_is_no_better(published, monkeypatch):
    models = published.stores.models
    key = keys.model_file("toy", 1, keys.MANIFEST_FILE)
    poor = read_record(models, key, Manifest).model_copy(update={"metrics": {"ap50": 0.2}, "lineage": Lineage()})
    models.put(key, poor.model_dump_json().encode())
    undecided = published.state_table.run(RUN)
    decided, live = promote(published)
    assert (live, decided.obstacle) == (None, "needs_person")
    assert decided.why.startswith("its verdict is that it is a poor model")
    assert decided.why.endswith("`edgetrain models promote toy --version 1`")

    published.state_table.change_run(RUN, lambda _: undecided)
    make_live(published)
    monkeypatch.setattr(on_test_set, "measure_version", scoring(0.8))
    decided, live = promote(published)
    assert (live, decided.warning) == (1, "Warning: this version is a poor detector: its AP50 is 0.200.")


@pytest.mark.parametrize(
    ("old", "live", "why"), [(0.8, 1, ": no worse"), (0.801, 7, ": worse"), (None, 7, "version 7 cannot be compared")]
)
def test_only_a_version_that_is_no_worse_replaces_the_live_one(published, monkeypatch, old, live, why):
    make_live(published)
    monkeypatch.setattr(on_test_set, "measure_version", scoring(old))
    decided, served = promote(published)
    assert (decided.is_promoted, served) == (live == 1, live)
    assert why in decided.why
    assert decided.obstacle == ("needs_person" if old is None else None)
    assert ("`edgetrain models promote toy --version 1`" in decided.why) == (old is None)


def test_a_run_says_that_its_promotion_changes_the_live_thresholds(published, monkeypatch):
    make_live(published)
    models = published.stores.models
    key = keys.model_file("toy", 7, keys.MANIFEST_FILE)
    live = read_record(models, key, Manifest).model_copy(
        update={"lineage": Lineage(thresholds={"yes": 0.3, "no": 0.7})}
    )
    models.put(key, live.model_dump_json().encode())
    monkeypatch.setattr(on_test_set, "measure_version", scoring(0.8))
    why = promote(published)[0].why
    assert 'no worse. This changes the thresholds of version 7: "yes" from 0.3 to 0.5' in why
    assert "`edgetrain models choose-thresholds toy yes=0.3 --version 1`" in why


def test_one_model_is_on_disk_at_a_time(published, monkeypatch):
    def measure(folder, *_, **__):
        (folder / keys.MODEL_FILE).touch()
        return scoring(0.8)()

    beside_live = []
    make_live(published)
    monkeypatch.setattr(on_test_set, "measure", measure)
    monkeypatch.setattr(
        on_test_set, "measure_version", lambda _m, _l, new, *_: beside_live.extend(new.iterdir()) or scoring(None)()
    )
    promote(published)
    names = {file.name for file in beside_live}
    assert keys.SPEC_FILE in names
    assert keys.MODEL_FILE not in names


def test_a_version_that_fails_its_self_test_never_goes_live(published, monkeypatch):
    def fail(*_):
        raise SelfTestFailed("the self-test failed")

    monkeypatch.setattr(step, "load_tested", fail)
    decided, live = promote(published)
    assert (decided.words(1), live) == ("version 1 was not promoted: the self-test failed", None)
    assert decided.obstacle == "failed"


def test_a_promotion_during_the_comparison_is_not_overwritten(published, monkeypatch):
    monkeypatch.setattr(step, "load_tested", lambda *_: make_live(published))
    with pytest.raises(TransientError):
        promote(published)
    decided, live = promote(published, error="TransientError")
    assert (decided.is_promoted, live) == (False, 7)
    assert "failed with TransientError" in decided.why


def test_a_private_run_does_not_compare_on_the_clients_data(federation, monkeypatch):
    as_if_frozen(monkeypatch)
    monkeypatch.setattr("edgetrain.server.validation.places.has_public_test", lambda _: False)
    with pytest.raises(InvalidRunInput, match="promote: the test set of task 'toy' belongs to the clients"):
        federation.start(promote=True, privacy={"noise_multiplier": 1.0})


@pytest.mark.parametrize(
    ("model", "is_compared"),
    [("mobilenet-large", True), ("centrenet", False)],
)
def test_a_live_detector_is_measured_on_images_of_another_size(federation, tmp_path, model, is_compared):
    """The pretrained detector stands in for a live version of `mobilenet`."""
    files = dict(objects.pretrained_files())
    cat = read_image(objects.golden_image()).rgb
    for name, body in files.items():
        (tmp_path / name).write_bytes(body)
    detector = Detector(tmp_path)
    task = get_task("detection").with_labels(tuple(detector.spec.labels))
    own, new = (task_spec(task.with_model(name), name, ()) for name in ("mobilenet", model))
    files[keys.SPEC_FILE] = own.model_dump_json().encode()
    entries = []
    for name, body in files.items():
        federation.stores.models.put(key := keys.model_file("detection", 1, name), body)
        entries.append(FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body)))
    live = Manifest(task="detection", version=1, created_at="", files=tuple(entries), metrics={}, lineage={})
    label, _, *box = detector.detect(cat)[0].row()
    x = resize(cat, *new.x.shape[:2])[None]
    y = {"y": np.array([[[label, *box, 0]]], np.float32)}
    measured = measure_live(federation.stores.models, live, tmp_path, new, x, y, DataIndex.without_data("detection"))
    if is_compared:
        assert measured.metrics["ap50"] == pytest.approx(1)
        late = measure_live(federation.stores.models, live, tmp_path, new, x, y, DataIndex.without_data("detection"), 0)
        assert "only 0 of 1 test examples in time" in late.obstacle
        moved = new.model_copy(update={"labels": ("Yeti", *new.labels)})
        y = {"y": np.array([[[label + 1, *box, 0], [0, *box, 0]]], np.float32)}
        measured = measure_live(
            federation.stores.models, live, tmp_path, moved, x, y, DataIndex.without_data("detection")
        )
        assert measured.metrics["ap50"] == pytest.approx(0.5), "it finds the cat, and lacks the other class"
    else:
        assert "the test set is stored as" in measured.obstacle


@pytest.mark.parametrize(
    ("lineage", "words"),
    [
        ({"sites": "north,south"}, r"at the sites north, south.*scope predict or admin.*has no epsilon"),
        ({"epsilon": 2.0, "delta": 1e-5}, r"private run.*every signed-in person.*epsilon 2 per client at delta 1e-05"),
    ],
)
def test_a_promotion_names_who_can_query_a_protected_model(lineage, words):
    assert re.search(
        words,
        describe_api_audience(Manifest(task="t", version=1, created_at="", files=(), metrics={}, lineage=lineage)),
    )
