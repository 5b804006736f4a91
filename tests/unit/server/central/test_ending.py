"""From a job's model to a live version, or to its rejection."""

import json
from dataclasses import replace
from datetime import UTC, datetime

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import (
    FailTrainingRequest,
    Manifest,
    PromoteModelRequest,
    RejectModelRequest,
    ScoredModel,
    ServedPointer,
    TaskSpec,
    TrainingOutcome,
    TrainingRequest,
)
from edgetrain.errors import DataInvalid, InvalidRunInput, ObjectNotFound
from edgetrain.importing.task_data import make_current
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.models.detection.detections import Detection
from edgetrain.models.runtime.frozen import Measured
from edgetrain.server.central.ending import fail_training, reject_model
from edgetrain.server.central.promote_model import promote_model
from edgetrain.server.central.register_model import register_model
from edgetrain.server.central.score_model import score_model
from edgetrain.server.comparison.evidence import read_live_terms
from edgetrain.server.comparison.facts import Scores
from edgetrain.server.state.current_task import read_index, write_index
from edgetrain.server.state.live_version import read_manifest
from edgetrain.server.state.threshold_versions import publish_with_thresholds, read_own_spec
from tests.helpers.central import ARN
from tests.helpers.changes import list_sentences, open_record
from tests.helpers.fakes.devices import MemoryTable
from tests.helpers.fakes.sagemaker import ENDPOINT
from tests.helpers.gate import decide_today

pytestmark = pytest.mark.tensorflow

POINTER = "models/digits/served.json"


def scored(central, training_id="first") -> ScoredModel:
    score_model(central.stores, TrainingRequest(training_id=training_id))
    return ScoredModel.model_validate_json(central.stores.runs.get(keys.training_file(training_id, keys.SCORED_FILE)))


def registered(central, training_id="first"):
    return register_model(central.stores, TrainingRequest(training_id=training_id), clock=lambda: 0.0)


def outcome(central, training_id="first") -> TrainingOutcome:
    return TrainingOutcome.model_validate_json(
        central.stores.runs.get(keys.training_file(training_id, keys.OUTCOME_FILE))
    )


def trained(central, files, name="first", **given):
    central.start(name, **given)
    central.train(files, name)
    return scored(central, name)


def make_live(central, version=1):
    served = ServedPointer(task="digits", version=version, manifest_sha256="0" * 64, promoted_at="now")
    central.stores.models.put(POINTER, served.model_dump_json().encode())


def test_the_first_model_is_good_enough(central, models):
    found = trained(central, models["trained"])
    assert found.metrics["accuracy"] > 0.5
    assert found.by_class.keys() == set("0123456789")
    assert (found.is_good_enough, found.live_version) == (True, None)
    assert found.history[1] == {"train_loss": 1.0}


@pytest.mark.parametrize("is_promoted", [True, False], ids=["promoted", "rolled out"])
def test_a_training_without_a_base_keeps_an_operators_live_thresholds(central, models, monkeypatch, is_promoted):
    trained(central, models["trained"])
    store = central.stores.models
    chosen = (0.55, *[0.05] * 9)
    first = read_manifest(store, "digits", registered(central).version)
    spec = read_own_spec(store, first).with_thresholds(chosen)
    now = datetime.now(UTC)
    publish_with_thresholds(store, central.stores.state_table, first, spec, owner="choice", now=now, measurement=None)
    if is_promoted:
        make_live(central, 2)
    else:
        monkeypatch.setattr("edgetrain.server.central.start_training.find_released_version", lambda *_: 2)
    found = trained(central, models["trained"], "second")
    assert "keeps the thresholds that an operator has chosen for version 2" in found.remarks[0]
    assert "Both have the thresholds that an operator has chosen" in found.why
    assert (
        read_own_spec(store, read_manifest(store, "digits", registered(central, "second").version)).thresholds == chosen
    )


def test_a_worse_one_than_the_live_version_is_not(central, models):
    trained(central, models["trained"])
    assert registered(central).version == 1
    assert trained(central, models["untrained"], "early").live_version is None, "only a promoted version is live"
    make_live(central)
    worse = trained(central, models["untrained"], "second")
    assert (worse.is_good_enough, worse.live_version) == (False, 1)
    assert "for version 1: worse" in worse.why
    assert worse.live_metrics["accuracy"] > worse.metrics["accuracy"]
    lenient = trained(central, models["untrained"], "third", margin=1.0)
    assert "within the margin of 1" in lenient.why
    assert (lenient.needs_person, worse.needs_force, lenient.needs_force) == (True, True, False)
    assert "clearly worse than" in lenient.why, "a margin does not excuse falling far behind the published result"


@pytest.mark.parametrize(
    ("metric", "new", "old", "is_good_enough", "why"),
    [
        ("accuracy", 0.94, 0.95, True, "within the margin of 0.01"),
        ("accuracy", 0.93, 0.95, False, "below the margin of 0.01"),
        ("mae", 303.0, 300.0, True, "within the margin of 1 %"),
        ("mae", 304.0, 300.0, False, "below the margin of 1 %"),
        ("mae", 200.0, 300.0, True, "within the margin of 1 %"),
    ],
)
def test_an_error_may_rise_by_a_fraction_of_itself(metric, new, old, is_good_enough, why):
    decision = decide_today(Scores(metric, {metric: new}, 1, {metric: old}), margin=0.01)
    assert (decision.is_good_enough, decision.why.partition(": ")[2]) == (is_good_enough, why)


def test_only_a_version_that_passes_is_registered_with_a_yardstick(central, models):
    first = trained(central, models["trained"])
    registered(central)
    make_live(central)
    trained(central, models["untrained"], "second")
    registered(central, "second")
    passed, held = (read_live_terms(central.stores, read_manifest(central.stores.models, "digits", n)) for n in (1, 2))
    assert (passed.earlier.metrics, held.earlier) == (first.metrics, None)


def test_a_version_without_a_frozen_model_cannot_be_compared(central, models):
    trained(central, models["trained"])
    version = registered(central)
    key = keys.model_file("digits", version.version, keys.MANIFEST_FILE)
    manifest = Manifest.model_validate_json(central.stores.models.get(key))
    files = (
        f.model_copy(update={"name": keys.TRAINER_FILE}) if f.name == keys.MODEL_FILE else f for f in manifest.files
    )
    bare = manifest.model_copy(update={"files": tuple(files)})
    make_live(central)
    central.stores.models.put(key, bare.model_dump_json().encode())
    found = trained(central, models["untrained"], "second")
    assert not found.is_good_enough
    assert registered(central, "second").why.endswith("`edgetrain models promote digits --version 2`")
    assert "version 1 cannot be compared" in found.why


@pytest.mark.parametrize("number", [1, 2])
def test_a_version_has_the_format_of_its_tasks_program(central, models, number):
    files = models["trained"]
    spec = TaskSpec.model_validate_json(files[keys.SPEC_FILE]).model_copy(update={"format": number})
    upload_program(central.stores.models, "digits", "stored", {keys.SPEC_FILE: spec.model_dump_json().encode()})
    trained(central, files)
    store = central.stores.models
    assert read_own_spec(store, read_manifest(store, "digits", registered(central).version)) == spec


def test_registered_is_every_file_and_the_archive(central, models):
    trained(central, models["trained"])
    first = registered(central)
    manifest = Manifest.model_validate_json(central.stores.models.get(keys.model_file("digits", 1, keys.MANIFEST_FILE)))
    assert {entry.name for entry in manifest.files} == {
        keys.MODEL_FILE,
        keys.SPEC_FILE,
        keys.WEIGHTS_FILE,
        "model.tar.gz",
    }
    for entry in manifest.files:
        assert len(central.stores.models.get(entry.key)) == entry.size
    assert manifest.lineage.architecture == "central"
    assert manifest.lineage.training_id == "first"
    assert manifest.lineage.doubt_score == 0.45
    assert registered(central) == first, "asked again, it is the same version"


@pytest.mark.parametrize(
    ("files", "sentence"),
    [
        ({"other": b"x"}, "is not the output of a training job"),
        (None, "weights.safetensors does not match the SHA-256"),
    ],
)
def test_an_archive_that_is_not_whole_is_refused(central, models, files, sentence):
    from tests.helpers.central import listed, packed

    central.start()
    whole = models["trained"]
    changed = whole | {keys.WEIGHTS_FILE: b"others"}
    body = packed(files or changed | {keys.MANIFEST_FILE: listed(whole)})
    central.stores.models.put(keys.trained_archive("first", "first"), body)
    with pytest.raises(DataInvalid, match=sentence):
        scored(central)


def test_a_job_without_output_is_reported(central):
    central.start()
    with pytest.raises(ObjectNotFound):
        scored(central)


# --- promotion -----------------------------------------------------------------------------------------------


def promoted(central, version, training_id="first"):
    request = PromoteModelRequest(training_id=training_id, task="digits", version=version)
    return promote_model(central.stores, central.promotions, central.sagemaker.endpoints, request, clock=lambda: 0.0)


def pointer(central) -> int | None:
    if POINTER not in central.stores.models:
        return None
    return ServedPointer.model_validate_json(central.stores.models.get(POINTER)).version


def test_a_version_is_tested_and_promoted(central, models):
    trained(central, models["trained"])
    registered(central)
    assert promoted(central, 1).state == "PROMOTED"
    assert (pointer(central), central.sagemaker.tested) == (1, ["task=digits;test=1"])
    assert (outcome(central).status, outcome(central).why) == ("PROMOTED", f"endpoint {ENDPOINT} serves it")


def test_a_training_that_promotes_is_in_the_record_of_changes_once(central, models):
    trained(central, models["trained"])
    request = PromoteModelRequest(training_id="first", task="digits", version=registered(central).version)
    table = MemoryTable()
    promotions = replace(central.promotions, changes=open_record(table))
    for _ in range(2):
        promote_model(central.stores, promotions, central.sagemaker.endpoints, request)
    assert list_sentences(table) == ["Promoted version 1 of digits, as the result of the central training first."]


def test_a_version_that_fails_its_test_is_rejected(central, models):
    trained(central, models["trained"])
    version = registered(central).version
    central.sagemaker.reason = "no such file"
    ended = promoted(central, version)
    assert (ended.state, pointer(central)) == ("REJECTED", None)
    assert "no such file" in ended.why
    request = RejectModelRequest(training_id="first", version=version, why=ended.why, decision=ended)
    reject_model(central.stores, request, clock=lambda: 0.0)
    assert outcome(central).status == "REJECTED"
    (measure,) = [measure for measure in central.stores.measures.take() if measure.name == "RejectModelRejected"]
    assert measure.reason == "EndpointFailed"


@pytest.mark.parametrize(
    ("why", "awaits_stages", "reasons"),
    [
        ("it has to wait", True, []),
        ("it is worse", False, ["WorseThanLive"]),
    ],
)
def test_a_version_that_awaits_its_stages_is_not_counted_as_rejected(central, why, awaits_stages, reasons):
    request = {"training_id": "first", "version": 1, "why": why}
    request["decision"] = {**request, "task": "digits", "is_good_enough": False, "awaits_stages": awaits_stages}
    reject_model(central.stores, RejectModelRequest.model_validate(request))
    assert [measure.reason for measure in central.stores.measures.take()] == reasons


def test_an_event_that_comes_late_brings_no_earlier_version_back(central, models):
    for name in ("first", "second"):
        trained(central, models["trained"], name)
    first = registered(central, "first").version
    second = registered(central, "second").version
    promoted(central, first, "first")
    promoted(central, second, "second")
    assert promoted(central, first, "first").state == "PROMOTED"
    assert pointer(central) == second


def test_a_job_that_failed_gives_its_own_reason(central):
    central.start()
    described = {"TrainingJobName": "first", "TrainingJobStatus": "Failed", "FailureReason": "AlgorithmError: no"}
    request = FailTrainingRequest(
        execution_arn=ARN,
        execution_name="first",
        input={"task": "digits"},
        error="States.TaskFailed",
        cause=json.dumps(described),
    )
    failure = fail_training(central.stores, request, clock=lambda: 0.0)
    assert (failure.error, failure.cause) == ("TrainingJobFailed", "AlgorithmError: no")
    assert (outcome(central).status, outcome(central).error) == ("FAILED", "TrainingJobFailed")


@pytest.mark.parametrize("error", ["RunInputDiffers", "InvalidRunInput"])
def test_an_execution_that_names_anothers_training_does_not_end_it(central, error):
    central.start()
    request = FailTrainingRequest(
        execution_arn=ARN.replace("first", "second"),
        execution_name="second",
        input={"task": "digits", "training_id": "first"},
        error=error,
        cause="epochs is 0",
    )
    assert fail_training(central.stores, request, clock=lambda: 0.0).error == error
    assert central.stores.runs.find(keys.training_file("first", keys.OUTCOME_FILE)) is None


def test_examples_that_the_live_version_knows_do_not_count_and_too_many_leave_it_to_a_person(central, models):
    whole = trained(central, models["trained"])
    registered(central)
    make_live(central)
    data = central.stores.data
    index = read_index(data, "digits")

    def import_again(name, known):
        changes = {"dataset_id": name, "trained_tests": {index.dataset_id: f"{2**known - 1:x}"}}
        make_current(data, write_index(data, index.model_copy(update=changes)))

    import_again("half", known := index.test_examples // 2)
    half = trained(central, models["trained"], "second")
    assert half.quality.examples == whole.quality.examples - known
    assert half.live_metrics == half.metrics != whole.metrics
    assert min(example.row for example in half.quality.worst) >= known
    import_again("all", index.test_examples - 1)
    alone = trained(central, models["trained"], "third")
    assert (alone.metrics, alone.live_metrics, alone.needs_person) == (whole.metrics, None, True)
    assert "version 1 has trained on" in alone.why
    with pytest.raises(InvalidRunInput, match="start afresh with `edgetrain train --task digits`"):
        central.start("fourth", base_version=1)


@pytest.mark.parametrize(("ap50", "is_good_enough"), [(0.45, False), (0.7, True)])
def test_a_first_detector_has_to_beat_the_constant_box(central, models, monkeypatch, ap50, is_good_enough):
    spec = json.loads(models["trained"][keys.SPEC_FILE]) | {
        "kind": "detection",
        "loss": "centres",
        "metrics": ["ap50", "ap"],
    }
    # It finds two of three objects, so its verdict does not hold it back.
    measured = Measured({"ap50": ap50, "ap": 0.1}, {}, ((), *[(Detection(0, 0.9, 0, 0, 1, 1),)] * 2), 0.3)
    monkeypatch.setattr("edgetrain.server.central.score_model.measure", lambda *_, **__: measured)
    monkeypatch.setattr(
        "edgetrain.server.central.score_model._read_examples",
        lambda *_: (None, {"y": np.float32([[[0, 0, 0, 1, 1, 0]]] * 3)}),
    )
    monkeypatch.setattr("edgetrain.server.central.score_model.constant_metrics", lambda *_: {"constant_ap50": 0.62})
    found = trained(central, models["trained"] | {keys.SPEC_FILE: json.dumps(spec).encode()})
    assert (found.is_good_enough, found.metrics["constant_ap50"]) == (is_good_enough, 0.62)
    assert ("a constant box in every image has 0.6200" in found.why) != is_good_enough
    assert (found.quality.test.objects, found.quality.unmeasured, found.pictures[0].missed) == (3, None, 1)


def test_a_privacy_budget_stops_a_training_before_it_publishes_and_refuses_new_ones(central, models):
    trained(central, models["trained"])
    central.stores.state_table.change_privacy_budget(
        "digits", lambda budget: budget.model_copy(update={"epsilon": 1.0})
    )
    for step in (lambda: registered(central), lambda: central.start("second")):
        with pytest.raises(InvalidRunInput, match=r"have a privacy budget .* in place of central training"):
            step()
    assert not list(central.stores.models.keys("models/"))


@pytest.mark.parametrize(
    ("terms", "is_promoted", "words"),
    [
        ({"live_version": 1}, True, "no worse"),
        ({"live_version": 1, "has_stages": True}, False, "after the last stage"),
        ({"live_version": 1, "earlier": {"training": {"clients": 99}}}, False, "learned from 99 clients"),
        ({"live_version": 7}, False, "version 1 went live during the schedule's attempt"),
    ],
)
def test_a_schedules_training_goes_live_only_on_its_terms(central, models, terms, is_promoted, words):
    trained(central, models["trained"])
    registered(central)
    make_live(central)
    trained(central, models["trained"], "second", release_terms=terms)
    version = registered(central, "second")
    assert version.is_good_enough == is_promoted
    assert words in version.why
    assert version.awaits_stages == ("has_stages" in terms)
