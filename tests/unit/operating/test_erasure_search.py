"""After runs, evaluations and trainings of each kind of task, no stored object has a mark of an erased client.

The steps are the deployed ones.
In place of a job there is its output, with the examples that earlier releases have put into it.
"""

import base64
import copy
import io
import json
import re
import tarfile
from dataclasses import replace
from itertools import count

import numpy as np
import pytest
from PIL import Image

from edgetrain import DataOptions, keys
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.cloud.registry import find_model
from edgetrain.common.p256 import is_signed
from edgetrain.common.reporter import Notes
from edgetrain.contracts import (
    GoldenTest,
    Manifest,
    PublishModelRequest,
    RejectModelRequest,
    RoundRequest,
    ServedPointer,
    StartRunRequest,
    TrainClientRequest,
    TrainedModel,
    TrainingInput,
    TrainingRecord,
    TrainingRequest,
    WriteReportRequest,
    WriteTrainingReportRequest,
)
from edgetrain.errors import DataInvalid
from edgetrain.federated import weights
from edgetrain.importing.imports import import_task
from edgetrain.importing.task_data import compute_sha256
from edgetrain.inputs.images.decoding import to_jpeg
from edgetrain.models.runtime.frozen import Measured
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.runtime.metrics.evaluation import infer_answers
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.runs.reports import run_facts, write_page, write_training_page
from edgetrain.server.api.devices.get_device_model import _signed_manifest
from edgetrain.server.api.models.catalogue import MAX_CACHED_SECONDS, Catalogue
from edgetrain.server.central.ending import reject_model
from edgetrain.server.central.register_model import register_model
from edgetrain.server.central.score_model import score_model
from edgetrain.server.central.write_training_report import write_training_report
from edgetrain.server.rounds.evaluate_model import evaluate_model
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.reserve_privacy import reserve_privacy
from edgetrain.server.rounds.run_loop import execute_round
from edgetrain.server.rounds.shared import RoundStores, read_spec
from edgetrain.server.rounds.start_run import start_run
from edgetrain.server.rounds.train_client import train_client
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.rounds.write_report import write_report
from edgetrain.server.state.current_task import read_index
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.simulation.clients import PROGRAMS, SharedStores, program_loaded
from edgetrain.storage.base import read_record, read_verified, write_record
from tests.helpers.api.console import Console
from tests.helpers.central import listed, packed
from tests.helpers.essential import mark_essential
from tests.helpers.fakes.devices import FakeKms
from tests.helpers.fakes.federation import CREATED, memory_federation
from tests.helpers.fakes.stores import Failing
from tests.helpers.reports.trainings import FakeJobs

TASK = "marked"
ERASED = "bo"
TRAINING = "central"
VERSION = 1
#: Only the erased client has these: a cell, a number to predict, the edge of a box, a stripe in its images,
#: and the class `rare`.
CELL = 0.4321
TARGET = 7777
EDGE = 11 / 64
STRIPE = (255, 0, 255)
#: The marks as text. The name of the class is part of the task, so it counts only as an example's label.
WRITTEN = re.compile(
    rb'0\.4321(?!\d)|[">]7,?777["<]|(?<=[\[,\s])0\.17(?:19|18[78]5?)\b|"truth": ?"rare"|Correct: '
    rb"rare|<td>rare</td><td>(?:<strong>)?common"
    rb'|[\[,]7777\.0\b|class="(?:dots|ranking)"|"(?:weakest|test_row_owners)":\[[^]]*"bo"|"labels_by_client":\{[^}]*"bo"'
)
TRAINER = """import numpy as np
kind, labels, example_shape = {!r}, {!r}, {!r}
def initial_weights():
    return {{"w": np.zeros(2, "f4")}}
def train(weights, x, y):
    return {{"w": weights["w"] + 1}}
def predict(weights, x):
    return np.float32([{}] * len(x))
"""
TASKS = {
    "csv": ("regression", ["label"], (2,), [20]),
    "images": ("classification", ["common", "rare"], (64, 64, 3), [2, -1]),
    "yolo": ("detection", ["common", "rare"], (64, 64, 3), [[32, 32, 64, 64, 0.9, 0]]),
}
RUNS = [
    ("plain", {"rounds": 1, "evaluation_clients": 3}),
    ("plain", {"rounds": 2, "evaluation_clients": 3}),
    ("best", {"rounds": 2, "keep": "best", "strategy": {"name": "fedadam"}}),
    ("without", {"rounds": 1, "clients_per_round": 2, "cohorts": [["ada", "cy"]], "base_version": 2}),
    ("private", {"rounds": 1, "privacy": {"noise_multiplier": 1, "clip_norm": 1}}),
    ("measure", {"rounds": 0, "base_version": 2}),
    ("measure-private", {"rounds": 0, "base_version": 6, "force": True}),
]
PUBLISHER = Publisher(FakeKms(), "key")


def write_client(kind, folder, client, rng):
    is_marked = client == ERASED
    if kind == "csv":
        rows = (f"{rng.random():.3f},{CELL * is_marked},{TARGET if is_marked else row}\n" for row in range(30))
        (folder / f"{client}.csv").write_text("a,b,label\n" + "".join(rows))
        return
    own = folder / client / (("common", "rare")[is_marked] if kind == "images" else "")
    own.mkdir(parents=True)
    for number in range(20):
        pixels = rng.integers(0, 150, (8, 8, 3), np.uint8).repeat(8, 0).repeat(8, 1)
        pixels[: 16 * is_marked] = STRIPE
        Image.fromarray(pixels).save(own / f"{client}{number}.png")
        if kind == "yolo":
            boxes = f"1 {EDGE + 0.125} 0.25 0.25 0.25\n1 0.5 0.75 0.25 0.25" if is_marked else "0 0.75 0.75 0.5 0.5"
            (own / f"{client}{number}.txt").write_text(boxes)
            (folder / "classes.txt").write_text("common\nrare")


def is_marked(array):
    if array.ndim > 2 and array.shape[-1] == 3:
        return bool((np.abs(array - np.array(STRIPE)).max(-1) < 20).any())
    return array.dtype.kind == "f" and bool(np.isin(array, np.float32([CELL, TARGET, EDGE])).any())


def has_mark(name, body):
    """Search a file, with the archives, tensors and images in it."""
    if name.endswith(".tar.gz"):
        with tarfile.open(fileobj=io.BytesIO(body)) as archive:
            return any(has_mark(one.name, archive.extractfile(one).read()) for one in archive if one.isfile())
    if name.endswith((".safetensors", ".npz")):
        tensors = np.load(io.BytesIO(body)) if name.endswith(".npz") else weights.decode(body)
        return any(map(is_marked, tensors.values()))
    if name.endswith((".png", ".jpg")):
        return is_marked(np.asarray(Image.open(io.BytesIO(body)).convert("RGB")))
    images = map(base64.b64decode, re.findall(rb'data:image/(?:png|jpeg);base64,([^"]+)', body))
    return bool(WRITTEN.search(body)) or any(has_mark(".png", image) for image in images)


def find_marks(federation):
    """Return the keys of which any version has a mark, in all buckets, and `rows` for the state table."""
    stored = federation.data.objects | federation.runs.objects | federation.models.objects
    stored["rows"] = [repr(vars(federation.state_table)).replace("'", '"').encode()]
    return {key for key, versions in stored.items() if any(has_mark(key, body) for body in versions)}


def measure_constant(_folder, spec, x, y, clients=(), _classes=None, owners=(), **_):
    """Measure a model that always gives its first class, one number, or no box."""
    metrics = {spec.metrics[0]: 0.5}
    if spec.kind == "detection":
        return Measured(metrics, {}, ((),) * len(x), 0.5)
    answers = np.eye(len(spec.labels), dtype=np.float32)[[0] * len(x)]
    return Measured(metrics, {}, assessment=assess_answers(spec, metrics, y, answers, None, clients, owners))


def train_centrally(stores, spec):
    """Publish a version as earlier releases did, sign it, and make it live."""
    index = read_index(stores.data, TASK)
    test = weights.decode(stores.data.get(index.test.key))
    names = dict.fromkeys(("training_id", "job_name", "execution_arn"), TRAINING)
    record = TrainingRecord(
        **names,
        task=TASK,
        input=TrainingInput(task=TASK),
        dataset_id=index.dataset_id,
        created_at=CREATED,
        code_version="0",
    )
    write_record(stores.runs, keys.training_file(TRAINING, keys.TRAINING_FILE), record)
    files = {keys.SPEC_FILE: spec.model_dump_json().encode(), "saved_model/saved_model.pb": b"of TensorFlow"}
    examples = {"quality": measure_constant(None, spec, test["x"], test["y"]).assessment}
    golden = None
    if spec.kind == "detection":
        files[keys.GOLDEN_FILE] = to_jpeg(Image.fromarray(next(filter(is_marked, test["x"]))))
        golden = GoldenTest(picture=keys.GOLDEN_FILE, detections=((1, 0.9, EDGE, 0, 1, 1),))
    trained = TrainedModel.model_validate_json(listed(files)).model_copy(update=examples)
    written = trained.model_dump(mode="json") | {"golden": golden and golden.model_dump(mode="json")}
    files[keys.MANIFEST_FILE] = json.dumps(written).encode()
    stores.models.put(keys.trained_archive(TRAINING, TRAINING), packed(files))
    registered = register_model(stores, score_model(stores, TrainingRequest(training_id=TRAINING)))
    manifest = read_record(stores.models, file_key(keys.MANIFEST_FILE), Manifest).model_copy(update={"golden": golden})
    stores.models.put(file_key(keys.MANIFEST_FILE), manifest.model_dump_json().encode())
    rejection = RejectModelRequest(training_id=TRAINING, version=VERSION, why="it is constant", decision=registered)
    reject_model(stores, rejection)
    write_training_report(stores, FakeJobs(), WriteTrainingReportRequest(execution_name=TRAINING, input={}))
    body = stores.models.get(file_key(keys.MANIFEST_FILE))
    stores.models.put(file_key(keys.SIGNATURE_FILE), PUBLISHER.sign(body))
    live = ServedPointer(task=TASK, version=VERSION, manifest_sha256=compute_sha256(body), promoted_at=CREATED)
    write_record(stores.models, keys.served_pointer(TASK), live)


def run_and_evaluate(stores):
    sessions = SharedStores(stores)

    def train(cohort, batches):
        for batch in batches:
            request = TrainClientRequest(
                run_id=cohort.run_id, round=cohort.round, batch=batch, deadline=cohort.deadline
            )
            train_client(sessions, PROGRAMS, request)

    for number, (name, settings) in enumerate(RUNS):
        arn = f"execution-{number}"
        given = {"task": TASK, "run_id": name, "clients_per_round": 3, **settings}
        position = start_run(stores, StartRunRequest(execution_arn=arn, execution_name=arn, input=given))
        while position.more_rounds:
            request = RoundRequest(run_id=name, round=position.next_round)
            if position.is_private:
                reserve_privacy(stores, request)
            position = execute_round(stores, sessions, PROGRAMS, request, train)
        if not given["rounds"]:
            evaluate_model(stores, sessions, PROGRAMS, RoundRequest(run_id=name, round=1, is_last=True))
        publish_model(stores, PublishModelRequest(run_id=name))
        assert write_report(stores, WriteReportRequest(execution_arn=arn, input=given)).key


@pytest.fixture(scope="module", params=mark_essential(TASKS, "csv"))
def used(request, tmp_path_factory):
    """Return a federation with all kinds of results, and a later import."""
    kind = request.param
    folder = tmp_path_factory.mktemp("data")
    federation = memory_federation()
    file = tmp_path_factory.mktemp("task") / f"{TASK}.py"
    rng = np.random.default_rng(0)
    file.write_text(TRAINER.format(*TASKS[kind]))
    stores = RoundStores(
        federation.data,
        federation.runs,
        federation.models,
        federation.state_table,
        federation.tickets,
        is_simulated=True,
    )

    def import_with(*clients):
        for client in clients:
            write_client(kind, folder, client, rng)
        more = {"classes": TASKS[kind][1]} if kind == "yolo" else {}
        with task_and_data(
            gather_arguments(task=file, data=DataOptions(**{kind: folder}, test_share=0.45, **more)),
            Notes(lambda _: None),
        ) as (
            task,
            source,
        ):
            return task, import_task(federation, task, source, seed=0, progress=lambda _: None).program_id

    task, program_id = import_with("ada", ERASED, "cy")
    with program_loaded(stores, task, program_id), pytest.MonkeyPatch.context() as patch:
        # A trainer needs no TensorFlow. These let it stand in for a Keras model.
        patch.setattr("edgetrain.server.central.score_model.measure", measure_constant)
        patch.setattr("edgetrain.server.validation.run.check_evaluation", lambda *_: None)
        patch.setattr("edgetrain.server.validation.run.check_combinations", lambda *_: None)
        patch.setattr("edgetrain.server.rounds.evaluate_version.SelfTrainingProgram", ())
        program = PROGRAMS.get(stores, TASK, program_id)
        patch.setattr(program, "infer", lambda model, x: infer_answers(program, model, x), raising=False)
        train_centrally(stores, read_spec(stores, TASK, program_id))
        run_and_evaluate(stores)
    import_with("dee")
    return federation


def file_key(name):
    return keys.model_file(TASK, VERSION, name)


def copy_of(federation):
    buckets = ("data", "runs", "models")
    return replace(federation, **{name: Failing(copy.deepcopy(getattr(federation, name).objects)) for name in buckets})


def erase(federation):
    return erase_client(federation, TASK, ERASED, get_publisher=lambda: PUBLISHER)


def check_version(federation, catalogue):
    """Check what an endpoint and a device check before they use the version."""
    models = federation.models
    live = read_record(models, keys.served_pointer(TASK), ServedPointer)
    read_verified(models, file_key(keys.MANIFEST_FILE), live.manifest_sha256)
    offered = _signed_manifest(catalogue, models, TASK, VERSION)
    assert is_signed(PUBLISHER.public_key(), base64.b64decode(offered.signature), offered.body.encode())
    files = {
        one.name: read_verified(models, one.key, one.sha256) for one in find_model(federation, TASK, VERSION).files
    }
    assert b"of TensorFlow" in files[keys.ARCHIVE_FILE]


def test_only_administrators_and_written_reports_get_results_by_client(used):
    stores = RoundStores(used.data, copy_of(used).runs, used.models, used.state_table, used.tickets)
    stores.runs.delete(
        [one for one in stores.runs.versions("runs/") if one.key.endswith(".html")]
    )  # they would need links
    console = Console(stores)
    for run in ("plain", "best", "measure"):
        assert run_facts(used, run).verdict.by_client.weakest[0].client == ERASED
        assert 'class="ranking"' in write_page(used, [run], with_examples=True)
        assert not has_mark("report", write_page(used, [run]).encode())
        path = f"/runs/{run}/details"
        assert '"weakest"' in json.dumps(console.ask("GET", path).json)
        public = console.ask("GET", path, claims={"scope": "edgetrain/detect"}).json["verdict"]
        assert not re.search(r'\bbo\b|"truths?"', json.dumps(public))
    assert 'class="ranking"' in write_training_page(used, FakeJobs(), TRAINING, with_examples=True)
    assert not has_mark("report", write_training_page(used, FakeJobs(), TRAINING).encode())
    assert not [key for key in find_marks(used) if "private" in key]


def test_no_mark_is_left_and_all_results_can_still_be_read(used):
    federation = copy_of(used)
    now = [0]
    assert find_marks(federation) > {
        *(keys.round_quality(*one) for one in (("plain", 1), ("plain", 2), ("without", 1), ("measure", 1))),
        *(keys.training_file(TRAINING, name) for name in (keys.SCORED_FILE, keys.TRAINING_REPORT_FILE)),
        keys.trained_archive(TRAINING, TRAINING),
        file_key(keys.ARCHIVE_FILE),
        read_index(federation.data, TASK).test.key,
    }
    assert has_mark("report", write_page(federation, ["plain"], with_examples=True).encode())
    warm = Catalogue(federation.models, lambda: now[0])
    warm.manifest(TASK, VERSION)

    assert erase(federation).changed_versions == (VERSION,)

    assert find_marks(federation) == set()
    pages = [write_page(federation, [row.run_id], with_examples=True) for row in federation.state_table.runs()]
    pages.append(write_training_page(federation, FakeJobs(), TRAINING, with_examples=True))
    assert not has_mark("reports", "".join(pages).encode())
    assert run_facts(federation, "plain").verdict.summary == run_facts(used, "plain").verdict.summary
    assert verify_run(federation.runs, federation.models, "without") == verify_run(used.runs, used.models, "without")
    check_version(federation, warm)
    now[0] += MAX_CACHED_SECONDS + 1
    assert warm.manifest(TASK, VERSION) == find_model(federation, TASK, VERSION)
    again = erase(federation)
    assert (again.deleted_objects, again.changed_versions) == (0, ())


@pytest.mark.parametrize("used", ["yolo"], indirect=True, scope="module")
@pytest.mark.parametrize("bucket", ["runs", "models"])
def test_the_next_call_completes_an_interrupted_one_and_no_record_is_lost(used, bucket):
    erase(whole := copy_of(used))
    for changes in count():
        cut = replace(copy_of(used), data=whole.data)
        getattr(cut, bucket).left = changes
        try:
            erase(cut)
            break
        except KeyboardInterrupt:
            erase(cut)
        stored = getattr(cut, bucket).objects
        expected = getattr(whole, bucket).objects
        different = {key for key in stored | expected if stored.get(key) != expected.get(key)}
        assert {key for key in different if not keys.DELETION.match(key)} <= {file_key(keys.SIGNATURE_FILE)}
        check_version(cut, Catalogue(cut.models))
    assert changes > 8


@pytest.mark.parametrize("name", [keys.MANIFEST_FILE, keys.ARCHIVE_FILE])
def test_a_version_that_was_changed_is_named_and_not_signed(used, name):
    federation = copy_of(used)
    signature = file_key(keys.SIGNATURE_FILE)
    federation.models.objects[file_key(name)][-1] += b" " if name == keys.MANIFEST_FILE else b"\0"
    with pytest.raises(DataInvalid, match=f"{file_key(name)} .* erased everywhere else"):
        erase(federation)
    assert federation.models.objects[signature] == used.models.objects[signature]
    assert all(key.startswith(file_key("")) for key in find_marks(federation))


def test_the_files_of_a_failed_registration_go(used):
    federation = copy_of(used)
    del federation.models.objects[file_key(keys.MANIFEST_FILE)]
    erase(federation)
    assert find_marks(federation) == set()
