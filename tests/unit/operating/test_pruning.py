"""Pruning frees what it has shown, spares what is in use, and forgets nothing that privacy,
lineage or test sets need.
"""

import copy
from dataclasses import replace
from datetime import UTC, datetime
from itertools import count
from types import SimpleNamespace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.cloud.registry import describe_model, find_model
from edgetrain.contracts import (
    FileEntry,
    Lineage,
    Manifest,
    PublishModelRequest,
    RunRecord,
    ServedPointer,
    TrainingInput,
    TrainingRecord,
    VersionPromotion,
)
from edgetrain.contracts.learners import LearnerSpec
from edgetrain.datasets.arrays.in_memory import ArraySource
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.errors import (
    DataNotFound,
    InvalidRunInput,
    ModelNotFound,
    PrivacyBudgetSpent,
    RequestRefused,
    UsageError,
)
from edgetrain.importing.client_data import import_clients
from edgetrain.importing.side_history import update_history
from edgetrain.importing.stored_images import StoredImages
from edgetrain.importing.task_data import make_current
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.operating.erasure.examples import list_images
from edgetrain.operating.pruning import releases
from edgetrain.operating.pruning.prune import prune
from edgetrain.operating.pruning.releases import list_on_devices
from edgetrain.operating.pruning.selection import Selection
from edgetrain.operating.setup import pretrained
from edgetrain.runs.planning import describe_resumption
from edgetrain.runs.privacy.budgets import read_privacy, set_budget, set_lost_epsilon
from edgetrain.runs.records import read_run
from edgetrain.runs.reports import write_page
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.state.current_task import read_index
from edgetrain.server.state.starting import resume_run
from edgetrain.storage.base import write_record
from edgetrain.storage.executions import Execution
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.coco import jpeg
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.photographs import Photographs
from tests.helpers.fakes.sagemaker import Bucket
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.rounds.federation import RUN, put_program
from tests.helpers.rounds.privacy import world

NOW = datetime(2040, 1, 31, tzinfo=UTC)
DIGITS = get_task("digits")
DETECTION = get_task("detection")
X = np.random.default_rng(0).random((300, 8, 8, 1), np.float32)
PRIVATE = {"clip_norm": 0.5, "noise_multiplier": 1.0}


def pruned(federation, released=(), confirm=lambda _: True, sleep=lambda _: None, **wanted):
    return prune(federation, None, Selection(NOW, **wanted or {"keep": 0}), lambda *_: released, confirm, sleep)


def reasons(document, kind):
    return {item.id: item.why for item in (*document.kept, *document.deleted) if item.kind == kind}


def objects(federation):
    return copy.deepcopy(federation.data.objects | federation.runs.objects | federation.models.objects)


def publish(federation, task, **lineage):
    """Publish version N on day N of the month."""
    version = federation.state_table.claim_version(task, str(len(federation.models)))
    file = federation.models.put(keys.model_file(task, version, keys.WEIGHTS_FILE), b"weights")
    files = (FileEntry(name=keys.WEIGHTS_FILE, key=file.key, sha256=file.sha256, size=file.size),)
    created_at = NOW.replace(day=version).isoformat()
    made = Manifest(task=task, version=version, created_at=created_at, files=files, metrics={}, lineage=lineage)
    return write_record(federation.models, keys.model_file(task, version, keys.MANIFEST_FILE), made)


def played(**given):
    """Return the steps and the stores of a task with a finished run, its version, and a later version."""
    made = world()
    put_program(made.stores)
    made.start(rounds=1, **given)
    if "privacy" in given:
        made.reserve()
    made.play()
    publish_model(made.stores, PublishModelRequest(run_id=RUN))
    stores = {name: getattr(made.stores, name) for name in ("data", "runs", "models", "state_table")}
    publish(federation := replace(memory_federation(), **stores), "toy")
    return made, federation


def import_rows(federation, start):
    parts = {name: (X[start + at * 50 :][:50], np.arange(50) % 10) for at, name in enumerate(("c00", "c01", "c02"))}
    return import_clients(federation, DIGITS, ArraySource(DIGITS, parts, ImportHoldOut(0.2)))


def import_photographs(federation, start, **more):
    class Coloured(Photographs):
        def __iter__(self):
            for image in super().__iter__():  # the first of each client is only in this import
                body = jpeg(40, 30, (image.id // 2, image.id % 100 * 50, 0 if image.id % 100 else start * 40))
                yield replace(image, read=lambda body=body: body)

    source = ImageSource(DETECTION, Coloured(3, 3, 1 + start, has_validation=True), HoldOut())
    return import_clients(federation, source.fit(DETECTION), source, **more)


def trained_twice(import_data):
    federation = memory_federation()
    indexes = []
    for start in (0, 5):
        indexes.append(index := import_data(federation, start))
        publish(federation, index.task, dataset_id=index.dataset_id)
    return federation, *indexes


def recall(federation, task):
    history = update_history(federation, task)
    return history.known.entries.tolist(), history.known.owned.tolist(), history.known.fingerprints, history.unreadable


def is_whole(federation, index):
    return all(
        key in federation.data for key in index.file_keys | list_images(federation.data, index.task, index.file_keys)
    )


@pytest.mark.parametrize("given", [{}, {"privacy": PRIVATE}, {"strategy": {"name": "fedadam"}}], ids=str)
def test_the_shown_bytes_go_and_the_records_stay(given):
    made, federation = played(**given)
    federation.runs.put(keys.global_model(RUN, 0), b"a second version")
    federation.data.put(state := keys.client_state("client-00", RUN, 1, "a"), b"state")
    before = objects(federation)
    privacy = read_privacy(federation, "toy")
    run = read_run(federation, RUN)
    preview = pruned(federation, confirm=lambda _: False)
    assert (objects(federation), preview.is_done) == (before, False)
    assert pruned(federation) == preview.model_copy(update={"is_done": True})
    gone = before.keys() - objects(federation).keys()
    assert preview.bytes == sum(len(body) for key in gone for body in before[key])
    assert {state, run.model.key} < gone
    assert all(key.endswith(".json") for key in federation.runs.objects)
    assert read_privacy(federation, "toy") == privacy
    assert read_run(federation, RUN) == run.model_copy(update={"deleted_at": "2040-01-31T00:00:00.000+00:00"})
    assert "was deleted on 2040-01-31" in write_page(federation, [RUN])
    for start in (lambda: made.start(rounds=2, **given), lambda: resume_run(federation, RUN, 2)):
        with pytest.raises(InvalidRunInput, match="was deleted on 2040-01-31"):
            start()
    assert pruned(federation).deleted == ()


def test_a_deleted_version_is_shown_but_not_used():
    made, federation = played()
    manifest = find_model(federation, "toy", 1)
    catalogue = Catalogue(federation.models)
    pruned(federation)
    assert find_model(federation, "toy", 1, with_deleted=True) == manifest
    assert describe_model(federation, manifest).deleted_at
    assert catalogue.versions("toy") == [2]
    for use in (
        lambda: find_model(federation, "toy", 1),
        lambda: made.start("next", base_version=1),
        lambda: catalogue.refuse_deleted("toy", 1),
    ):
        with pytest.raises((ModelNotFound, RequestRefused), match="version 1 of task 'toy' was deleted"):
            use()
    assert publish(federation, "toy").version == 3


@pytest.mark.parametrize(
    ("wanted", "gone"),
    [
        ({"keep": 0}, "245"),
        ({"keep": 2}, "24"),
        ({"older_than": 27.5}, "2"),
        ({"older_than": 1, "keep": 3}, "2"),
        ({"keep": 0, "only": ["runs"]}, ""),
    ],
)
def test_age_number_and_kind_select(wanted, gone):
    federation = memory_federation()
    for lineage in [{"source": "a paper"}] + [{}] * 5:
        publish(federation, "toy", **lineage)
    assert "".join(item.id for item in pruned(federation, [(3, "live")], **wanted).deleted) == gone
    assert (
        "".join(str(n) for n in range(1, 7) if keys.model_file("toy", n, keys.WEIGHTS_FILE) not in federation.models)
        == gone
    )


@pytest.mark.parametrize(
    "wanted", [{}, {"keep": -1}, {"keep": True}, {"older_than": np.nan}, {"keep": 1, "only": ["run"]}]
)
def test_a_wrong_selection_is_refused(wanted):
    with pytest.raises(UsageError, match="expected"):
        Selection(NOW, **wanted)


def test_only_devices_that_are_not_revoked_keep_a_version():
    rows = [SimpleNamespace(device=name, name=name, revoked_at=at) for name, at in (("a", None), ("b", "once"))]
    reports = [
        SimpleNamespace(device=name, report=SimpleNamespace(task=task, version=n))
        for n, (name, task) in enumerate(["at", "bt", "au"], 1)
    ]
    devices = SimpleNamespace(rollout=lambda _: None, devices=lambda: rows, reports=lambda: reports)
    assert [*list_on_devices(devices, "t")] == [(1, "device a runs it")]


@pytest.mark.parametrize("moment", ["confirm", "sleep"])
def test_a_version_that_goes_live_meanwhile_stays_with_its_run(moment):
    _, federation = played()
    released = []
    before = objects(federation)
    done = pruned(federation, released, **{moment: lambda _: released.append((1, "live")) or True})
    assert (done.deleted, objects(federation)) == ((), before)
    assert reasons(done, "run") == {RUN: "made version 1, which is in use"}


def test_a_promotion_in_progress_and_the_predecessor_of_an_earlier_releases_live_version_stay(monkeypatch):
    federation = memory_federation()
    pointer = ServedPointer(task="toy", version=5, manifest_sha256="0" * 64, promoted_at="once")
    write_record(federation.models, keys.served_pointer("toy"), pointer)
    inputs = (VersionPromotion(id="p", task=task, version=2, endpoint="e", before=None) for task in ("toy", "other"))
    running = [Execution("arn", "RUNNING", input=one.model_dump_json()) for one in inputs]
    monkeypatch.setattr(releases, "read_outputs", lambda _: {"PromotionArn": "arn"})
    monkeypatch.setattr(releases, "list_on_devices", lambda *_: ())
    monkeypatch.setattr(releases.StepFunctionsExecutions, "list_running", lambda _: running)
    scheduled = [
        SimpleNamespace(current=SimpleNamespace(id="a", version=6, live_version=1), release=None),
        SimpleNamespace(current=None, release=SimpleNamespace(id="b", version=5, live_version=4)),
    ]
    monkeypatch.setattr(releases.ScheduleStore, "schedules", lambda *_: scheduled)
    connection = SimpleNamespace(client=lambda _: Bucket(federation.models))
    found = dict(releases.list_released(connection, federation, "toy", [1, 2, 3, 5, 6]))
    assert found.pop(6) == found.pop(1) == "attempt a of its schedule uses it"
    assert found.pop(4) == "attempt b of its schedule uses it"
    assert found == {2: "being promoted", 5: "live", 3: "the one before the live version"}


def test_a_version_that_stays_keeps_the_own_models_of_its_clients():
    _, federation = played(strategy={"name": "ditto"})
    done = pruned(federation, keep=0, only=["runs"])
    assert reasons(done, "run") == {RUN: "has the clients' own models of version 1"}


def test_an_erasure_reaches_the_manifest_of_a_deleted_version():
    federation, _, _ = trained_twice(import_rows)
    old = find_model(federation, "digits", 1).model_copy(
        update={"golden": pretrained.objects.GOLDEN, "lineage": Lineage(training_id="t")}
    )
    federation.models.put(key := keys.model_file("digits", 1, keys.MANIFEST_FILE), old.model_dump_json().encode())
    pruned(federation)
    erase_client(federation, "digits", "c01")
    assert [Manifest.model_validate_json(one).golden for one in federation.models.objects[key]] == [None]


def test_what_was_not_shown_stays():
    _, federation = played()
    done = pruned(federation, confirm=lambda _: publish(federation, "toy"))
    assert reasons(done, "version") == {"1": None, "2": "its deletion was not confirmed", "3": "the newest"}


@pytest.mark.parametrize(
    ("status", "keep", "why"),
    [("RUNNING", 0, "run zz uses it"), ("ABORTED", 1, "run zz needs it to resume"), ("ABORTED", 0, None)],
)
def test_an_unfinished_run_keeps_its_inputs(status, keep, why, monkeypatch):
    made, federation = played()
    made.now += 1
    made.start("zz", base_version=1)
    monkeypatch.setattr(federation.executions, "describe", lambda arn: Execution(arn, status))
    assert reasons(pruned(federation, keep=keep), "version")["1"] == why


@pytest.mark.parametrize("status", ["RUNNING", "ABORTED"])
def test_a_training_goes_with_its_inputs_unless_it_runs(status, monkeypatch):
    federation, first, _ = trained_twice(import_rows)
    names = dict.fromkeys(("training_id", "job_name", "execution_arn", "code_version"), "t")
    given = TrainingInput(task="digits", base_version=1)
    record = TrainingRecord(
        **names, task="digits", input=given, dataset_id=first.dataset_id, created_at=NOW.isoformat()
    )
    write_record(federation.runs, keys.training_file("t", keys.TRAINING_FILE), record)
    federation.models.put(output := keys.trained_archive("t", "t"), b"model")
    monkeypatch.setattr(federation.executions, "describe", lambda arn: Execution(arn, status))
    assert [item.kind for item in pruned(federation).deleted] == (
        [] if status == "RUNNING" else ["dataset", "training", "version"]
    )
    assert (output in federation.models) == is_whole(federation, first) == (status == "RUNNING")
    assert [use.id for use in read_privacy(federation, "digits").without_privacy] == ["t"]


@pytest.mark.parametrize("import_data", [import_rows, import_photographs])
@pytest.mark.parametrize("steps", ["prune", "prune c01", "c01 prune", "c00 prune c01 prune"])
def test_the_sides_outlast_pruning_and_erasures(import_data, steps):
    federation, first, _ = trained_twice(import_data)
    unpruned = copy.deepcopy(federation)
    task = first.task
    for step in steps.split():
        if step == "prune":
            pruned(federation)
        else:
            erase_client(federation, task, step)
            erase_client(unpruned, task, step)
            assert not [key for key in federation.data.objects if f"/{step}." in key]
    current = read_index(federation.data, task)
    left = {
        key
        for key in federation.data.objects
        if "/sides" not in key and not key.endswith(("index.json", "current.json"))
    }
    assert left == current.file_keys | list_images(federation.data, task, current.file_keys)
    assert recall(federation, task) == recall(unpruned, task)
    assert is_whole(federation, import_data(federation, 0))


def test_a_deleted_data_set_becomes_current_only_by_another_import():
    federation = memory_federation()
    first = import_rows(federation, 0)
    _ = import_rows(federation, 5)
    _ = publish(federation, "digits")
    for name, age in (("running", 60), ("interrupted", 90_000)):
        federation.data.put(key := keys.client_data("digits", name, "c00"), b"rows")
        federation.data.stored_at[key] = NOW.timestamp() - age
    assert {item.id for item in pruned(federation).deleted} == {first.dataset_id, "interrupted"}
    with pytest.raises(DataNotFound, match="import them again"):
        make_current(federation.data, first)
    assert import_rows(federation, 0) == read_index(federation.data, "digits") == first
    assert is_whole(federation, first)


def test_an_import_notices_that_images_which_it_had_found_were_deleted(monkeypatch):
    federation, _, current = trained_twice(import_photographs)
    finish = StoredImages.finish
    monkeypatch.setattr(StoredImages, "finish", lambda *given: pruned(federation) and finish(*given))
    with pytest.raises(DataNotFound, match="import them again"):
        import_photographs(federation, 0, seed=1)
    assert read_index(federation.data, "detection").dataset_id == current.dataset_id


@pytest.mark.parametrize("is_killed", [True, False], ids=["killed", "twice at once"])
def test_a_second_call_at_any_write_ends_with_the_same_objects(is_killed, monkeypatch):
    _, start = played()
    for first in (0, 5):
        publish(start, "detection", dataset_id=import_photographs(start, first).dataset_id)
    pruned(whole := copy.deepcopy(start))
    put = MemoryStore.put
    delete = MemoryStore.delete
    left = 0

    def interrupt():
        nonlocal left
        if not (left := left - 1):
            if is_killed:
                raise KeyboardInterrupt
            pruned(federation)

    monkeypatch.setattr(MemoryStore, "put", lambda *given, **more: interrupt() or put(*given, **more))
    monkeypatch.setattr(
        MemoryStore,
        "delete",
        lambda store, some: interrupt() or delete(store, [one for one in some if one.key in store]),
    )
    for writes in count(1):
        federation = copy.deepcopy(start)
        left = writes
        try:
            pruned(federation)
        except KeyboardInterrupt:
            pruned(federation)
        assert {key: one[-1] for key, one in objects(federation).items()} == {
            key: one[-1] for key, one in objects(whole).items()
        }
        if left > 0:
            break
    assert writes > 10


def test_a_lost_epsilon_counts_against_the_budget():
    made, federation = played(privacy=PRIVATE)
    spent = set_budget(federation, "toy", 20, None).epsilon
    assert set_lost_epsilon(federation, "toy", 20 - spent).epsilon == pytest.approx(20)
    made.start("next", rounds=1, privacy=PRIVATE)
    with pytest.raises(PrivacyBudgetSpent, match="of which 20 is spent"):
        made.reserve(run_id="next")
    with pytest.raises(UsageError, match="as confirmed before"):
        set_lost_epsilon(federation, "toy", 0)
    set_lost_epsilon(federation, "toy", 0, force=True)
    made.reserve(run_id="next")


def test_an_evaluation_that_failed_after_a_tally_stays_a_use_without_privacy():
    made, federation = played()
    made.start("measure", rounds=0, base_version=1, cohort={"lambda": 0, "device": 1}, clients_per_round=1)
    federation.runs.put(f"{keys.round_prefix('measure', 1)}tallies/evaluate/porch.json", b"{}")
    federation.state_table.change_run("measure", lambda row: row.model_copy(update={"status": "FAILED"}))
    assert reasons(pruned(federation), "evaluation") == {"measure": None}
    assert "measure" in [use.id for use in read_privacy(federation, "toy").without_privacy]


def test_a_named_run_goes_and_its_live_version_stays():
    _, federation = played()
    before = objects(federation)
    live = [(1, "live")]
    assert reasons(pruned(federation, live, confirm=lambda _: False), "run") == {RUN: "made version 1, which is in use"}
    done = pruned(federation, live, runs=[RUN])
    assert ([item.id for item in done.deleted], done.kept) == ([RUN], ())
    gone = before.keys() - objects(federation).keys()
    assert keys.global_model(RUN, 1) in gone
    assert all(key.startswith(keys.run_prefix(RUN)) for key in gone)
    assert pruned(federation, live, runs=[RUN]).deleted == ()


@pytest.mark.parametrize(
    ("wanted", "message"),
    [({"runs": [RUN, "typo"]}, "has no run 'typo'"), ({"runs": [RUN], "keep": 1}, "expected no --older-than, --keep")],
)
def test_a_wrong_selection_of_runs_deletes_nothing(wanted, message):
    _, federation = played()
    before = objects(federation)
    with pytest.raises(UsageError, match=message):
        pruned(federation, **wanted)
    assert objects(federation) == before


@pytest.mark.parametrize(("name", "min_group", "named"), [("trees", 1, (RUN,)), ("trees", 10, ()), ("linear", 1, ())])
def test_an_erasure_names_earlier_runs_of_trees_until_they_are_pruned(name, min_group, named):
    made, federation = played()
    changes = {"learner": LearnerSpec(name=name, sums=1, max_term=1, rounds=1), "min_group": min_group}
    run = made.record(keys.run_record(RUN), RunRecord).model_copy(update=changes)
    federation.runs.objects[keys.run_record(RUN)] = [run.model_dump_json().encode()]
    client = made.cohort()[0]
    assert len(describe_resumption(federation, RUN)) == len(named)
    assert erase_client(federation, "toy", client).runs_with_values == named
    pruned(federation, runs=[RUN])
    assert erase_client(federation, "toy", client).runs_with_values == ()
