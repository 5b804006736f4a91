"""Each situation has one outcome by all entrances. The entrances are real, and only their measurements are made up.

docs/reference/guarantees.md has the same table in short. Private runs are in `rounds/test_compare_at_owners.py`.
"""

import hashlib
from contextlib import nullcontext
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace

import pytest

from edgetrain import keys
from edgetrain.contracts import (
    FileEntry,
    PromoteResultRequest,
    ReportedRound,
    ScoredModel,
    TrainingInput,
    TrainingRecord,
    TrainingRequest,
)
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.verdicts import Comparison, InterfaceChange
from edgetrain.contracts.yardsticks import ReleaseTerms, Yardstick
from edgetrain.models.runtime.frozen import Measured
from edgetrain.server.central import score_model as scoring
from edgetrain.server.comparison import evidence, on_test_set
from edgetrain.server.comparison.evidence import read_live_terms, record_yardstick
from edgetrain.server.comparison.facts import Scores, TrackRecord, Unmeasured
from edgetrain.server.comparison.gate import decide_choice, decide_going_live
from edgetrain.server.rounds import promote_result as promoting
from edgetrain.server.state import version_interfaces
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.live_version import find_released_version
from edgetrain.storage.base import read_record, write_record
from tests.helpers.fakes.sagemaker import Bucket
from tests.helpers.fakes.schedules import DEVICES, SERVED_SPEC, Scheduled
from tests.helpers.rounds.federation import Federation
from tests.helpers.rounds.models import as_if_frozen


@dataclass(frozen=True)
class Situation:
    """By default, a version that is better than the live one on 100 examples."""

    new: dict = field(default_factory=lambda: {"accuracy": 0.9})
    #: The live version's result on the same examples. None if it cannot be measured.
    old: dict | None = field(default_factory=lambda: {"accuracy": 0.8})
    #: What the live version was published with.
    published: dict = field(default_factory=lambda: {"accuracy": 0.8})
    #: What the versions before the live one have reached.
    earlier: dict | None = None
    has_live: bool = True
    is_only_rolled_out: bool = False
    examples: int = 100
    effective_examples: float | None = None
    deviation: float | None = None
    #: How many of the 20 examples of the class "yes" the new version finds. The live one finds 18.
    finds: int = 18
    #: The same for the live version when it was published.
    published_finds: int = 18
    takes_other_input: bool = False
    is_accepted: bool | None = None
    is_forecast: bool = False


LARGER_ERROR = {"new": {"rmse": 30}, "old": {"rmse": 31}, "published": {"rmse": 10}}
SITUATIONS = {
    "first": Situation(has_live=False),
    "first_and_poor": Situation({"ap50": 0.2}, has_live=False),
    "constant_box": Situation({"ap50": 0.6, "constant_ap50": 0.7}, has_live=False),
    "better": Situation(),
    "tie": Situation({"accuracy": 0.8}),
    "slightly_worse": Situation({"accuracy": 0.795}),
    "worse": Situation({"accuracy": 0.75}),
    "worse_than_devices": Situation({"accuracy": 0.75}, is_only_rolled_out=True),
    "not_comparable": Situation(old=None),
    "no_shared_score": Situation(old={"recall": 0.5}),
    "19_examples": Situation(examples=19),
    "20_examples": Situation(examples=20),
    "few_sources": Situation(effective_examples=19),
    "within_noise": Situation(deviation=0.04),
    "beyond_noise": Situation(deviation=0.03),
    "lost_class": Situation(finds=0),
    "lost_class_today": Situation(finds=0, published_finds=0),
    "below_published": Situation(**LARGER_ERROR),
    "below_earlier": Situation({"accuracy": 0.8}, earlier={"accuracy": 0.99}),
    "same_for_forecast": Situation(**LARGER_ERROR, is_forecast=True),
    "other_input": Situation(takes_other_input=True),
    "confirmed_input": Situation(takes_other_input=True, is_accepted=True),
}
#: The version goes `live`, is `rejected`, or needs a `person`.
OUTCOMES = {
    "first": "live",
    "first_and_poor": "person",
    "constant_box": "rejected",
    "better": "live",
    "tie": "live",
    "slightly_worse": "rejected",
    "worse": "rejected",
    "worse_than_devices": "rejected",
    "not_comparable": "person",
    "no_shared_score": "person",
    "19_examples": "person",
    "20_examples": "live",
    "few_sources": "person",
    "within_noise": "person",
    "beyond_noise": "live",
    "lost_class": "person",
    "lost_class_today": "person",
    "below_published": "person",
    "below_earlier": "person",
    "same_for_forecast": "live",
    "other_input": "person",
    "confirmed_input": "live",
}
AT_OWNERS = ("run_at_owners", "scheduled_run")
ENTRANCES = ("run_on_import", "training", "scheduled_training", *AT_OWNERS)
#: Measurements in the cloud have no noise.
CASES = [(name, way) for name, one in SITUATIONS.items() for way in (AT_OWNERS if one.deviation else ENTRANCES)]


def name_outcome(*, is_live, needs_person):
    if is_live:
        return "live"
    return "person" if needs_person else "rejected"


def assess(metrics, finds):
    """Return the counts by class of a classifier. The other models here are judged by their metrics only."""
    if "accuracy" not in metrics:
        return None
    classes = {
        "no": {"examples": 80, "answers": 100 - finds, "right": 80},
        "yes": {"examples": 20, "answers": finds, "right": finds},
    }
    return Assessment(metric="accuracy", examples=100, scores=metrics, baseline={"accuracy": 0.5}, classes=classes)


class Entrances:
    """A deployment in memory, in which version 2 asks to replace version 1. Each entrance returns the outcome."""

    def __init__(self, situation, patch):
        self.situation = situation
        self.patch = patch
        self.cloud = Scheduled()
        self.spec = SERVED_SPEC.model_copy(update={"metrics": (next(iter(situation.new)),)})
        self.answer = {} if situation.is_accepted is None else {"accept_interface_change": situation.is_accepted}
        live_spec = self.spec
        if situation.takes_other_input:
            live_spec = self.spec.model_copy(update={"title": "Earlier"})  # equal files are not compared
            change = InterfaceChange(other_version=1, refuses_input=True, summary="It needs another column.")
            patch.setattr(version_interfaces, "describe_change", lambda *_: change)
        self.live = self.rewrite(1, live_spec, situation.published, situation.published_finds)
        if situation.earlier is not None:
            record_yardstick(self.cloud.models, "toy", 1, Yardstick(metrics=situation.earlier, test_examples=100))
        if situation.is_only_rolled_out:
            self.cloud.rollouts.roll_out(self.live, 100)
        if not situation.has_live or situation.is_only_rolled_out:
            self.cloud.models.delete([*self.cloud.models.versions(keys.served_pointer("toy"))])
        as_if_frozen(patch)
        patch.setattr(on_test_set, "measure", self.measure_new)
        patch.setattr(on_test_set, "measure_version", self.measure_live)
        patch.setattr(evidence, "is_forecast", lambda _: situation.is_forecast)
        examples = (None, {self.spec.y[0].name: [0] * situation.examples})
        patch.setattr(on_test_set, "decode_arrays", lambda _: examples)
        patch.setattr(scoring, "_read_examples", lambda *_: examples)

    def rewrite(self, version, spec, metrics, finds):
        """Give a published version this `task.json` and these results."""
        models = self.cloud.models
        manifest = self.cloud.versions[version - 1]
        key = keys.model_file("toy", version, keys.SPEC_FILE)
        body = spec.model_dump_json().encode()
        models.put(key, body)
        entry = FileEntry(name=keys.SPEC_FILE, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body))
        files = tuple(entry if file.key == key else file for file in manifest.files)
        assessment = assess(metrics, finds)
        lineage = manifest.lineage.with_results(assessment)
        manifest = manifest.model_copy(update={"files": files, "metrics": metrics, "lineage": lineage})
        models.put(keys.model_file("toy", version, keys.MANIFEST_FILE), manifest.model_dump_json().encode())
        return manifest

    def assess_today(self, metrics, finds):
        size = {"examples": self.situation.examples, "effective_examples": self.situation.effective_examples}
        assessment = assess(metrics, finds)
        return None if assessment is None else assessment.model_copy(update=size)

    def measure_new(self, *_, **__):
        return Measured(self.situation.new, {}, assessment=self.assess_today(self.situation.new, self.situation.finds))

    def measure_live(self, *_):
        if self.situation.old is None:
            raise on_test_set.NotComparable("it needs a removed column")
        return Measured(self.situation.old, {}, assessment=self.assess_today(self.situation.old, 18))

    def report(self, run_id, version):
        """Store the devices' results for a version, and return whether they could measure it."""
        situation = self.situation
        metrics = situation.new if version == 2 else situation.old
        if metrics is None:
            return False
        result = ReportedRound(
            round=1,
            metrics=metrics,
            examples=situation.examples,
            deviation=situation.deviation,
            sites=(),
            devices=("a", "b"),
            clients=(),
            spread={},
            assessment=self.assess_today(metrics, situation.finds if version == 2 else 18),
        )
        write_record(self.cloud.runs, keys.reported_round(run_id, 1), result)
        return True

    def start_run(self, run_id, given, **ending):
        Federation(self.cloud.stores).start(run_id, **{"clients_per_round": None, **given})
        self.cloud.state_table.change_run(run_id, lambda row: row.model_copy(update=ending))

    def run_on_import(self, **given):
        cloud = self.cloud
        cloud.publish(run_id="run")
        self.rewrite(2, self.spec, self.situation.new, self.situation.finds)
        self.start_run("run", {"promote": True, **self.answer, **given}, model_version=2, rounds_done=1)
        promotions = Promotions(Bucket(cloud.models), "models", sleep=lambda _: None)
        request = PromoteResultRequest(run_id="run", version=2)
        while wanted := promoting.promote_result(cloud.stores, promotions, request).evaluation:
            if self.report(wanted["run_id"], wanted["base_version"]):
                self.start_run(wanted["run_id"], wanted, status="SUCCEEDED")
            else:
                request = request.model_copy(update={"failed_evaluation": {"Error": "QuorumNotReached"}})
        promotion = cloud.state_table.run("run").promotion
        assert promotion.is_promoted == (cloud.served == 2)
        return name_outcome(is_live=promotion.is_promoted, needs_person=promotion.obstacle == "needs_person")

    def run_at_owners(self):
        self.cloud.data.delete([*self.cloud.data.versions("datasets/")])
        return self.run_on_import(**DEVICES)

    def scheduled_run(self, **row):
        cloud = self.cloud
        cloud.set(DEVICES | self.answer, **row)
        cloud.tick()
        attempt = cloud.train()
        self.rewrite(2, self.spec, self.situation.new, self.situation.finds)
        while attempt.phase == "comparing":
            version = cloud.running()[1]["base_version"]
            is_measured = self.report(cloud.start(), version)
            attempt = cloud.end() if is_measured else cloud.end("FAILED", "QuorumNotReached")
        assert attempt.outcome in (None, "worse", "needs_person")
        return name_outcome(is_live=attempt.phase == "promoting", needs_person=attempt.outcome == "needs_person")

    def training(self, **given):
        record = TrainingRecord(
            training_id="training",
            task="toy",
            input=TrainingInput(task="toy", **self.answer, **given),
            live_version=find_released_version(self.cloud.models, self.cloud.devices, "toy"),
            dataset_id="d1",
            job_name="job",
            execution_arn="arn",
            created_at="",
            code_version="",
        )
        write_record(self.cloud.runs, keys.training_file("training", keys.TRAINING_FILE), record)
        self.patch.setattr(scoring, "measure", self.measure_new)
        with TemporaryDirectory() as folder:
            Path(folder, keys.SPEC_FILE).write_text(self.spec.model_dump_json())
            trained = SimpleNamespace(folder=Path(folder), listed=SimpleNamespace(carried=(), history=()))
            self.patch.setattr(scoring, "unpacked", lambda *_: nullcontext(trained))
            scoring.score_model(self.cloud.stores, TrainingRequest(training_id="training"))
        scored = read_record(self.cloud.runs, keys.training_file("training", keys.SCORED_FILE), ScoredModel)
        return name_outcome(is_live=scored.is_good_enough, needs_person=scored.needs_person)

    def scheduled_training(self):
        terms = read_live_terms(self.cloud.stores, self.live if self.situation.has_live else None)
        return self.training(release_terms=terms)


@pytest.mark.parametrize(("situation", "entrance"), CASES)
def test_all_entrances_have_the_documented_outcome(monkeypatch, situation, entrance):
    assert getattr(Entrances(SITUATIONS[situation], monkeypatch), entrance)() == OUTCOMES[situation]


@pytest.mark.parametrize("entrance", ["run_on_import", *AT_OWNERS])
@pytest.mark.parametrize(
    ("situation", "is_stored"), [("better", True), ("lost_class", True), ("19_examples", False), ("few_sources", False)]
)
def test_results_are_stored_for_later_promotions_unless_they_may_be_chance(monkeypatch, situation, is_stored, entrance):
    entrances = Entrances(SITUATIONS[situation], monkeypatch)
    getattr(entrances, entrance)()
    assert (entrances.cloud.models.find(keys.version_comparison("toy", 2, 1)) is not None) == is_stored


def test_results_that_noise_may_explain_are_not_stored(monkeypatch):
    entrances = Entrances(SITUATIONS["within_noise"], monkeypatch)
    entrances.scheduled_run()
    assert entrances.cloud.models.find(keys.version_comparison("toy", 2, 1)) is None


@pytest.mark.parametrize("entrance", ["run_on_import", *AT_OWNERS])
@pytest.mark.parametrize(("finds", "expected"), [(18, {"accuracy": 0.95}), (0, None)], ids=["passed", "held back"])
def test_only_a_version_that_passes_hands_the_yardstick_on(monkeypatch, entrance, finds, expected):
    entrances = Entrances(Situation(finds=finds, earlier={"accuracy": 0.95}), monkeypatch)
    getattr(entrances, entrance)()
    earlier = read_live_terms(entrances.cloud.stores, entrances.cloud.versions[1]).earlier
    assert (earlier and earlier.metrics) == expected


def test_a_training_goes_live_within_the_margin_that_it_was_given(monkeypatch):
    assert Entrances(SITUATIONS["slightly_worse"], monkeypatch).training(margin=0.01) == "live"


def compare(new, old=0.8, examples=100, **fields):
    return Scores("accuracy", {"accuracy": new}, 1, {"accuracy": old}, examples=examples, **fields)


FIRST = TrackRecord(Yardstick(), ReleaseTerms())
SECOND = TrackRecord(Yardstick(), ReleaseTerms(live_version=1))
FALLEN = TrackRecord(
    Yardstick(metrics={"accuracy": 0.5}, test_examples=400),
    ReleaseTerms(live_version=1, live=Yardstick(metrics={"accuracy": 0.9}, test_examples=400)),
)


@pytest.mark.parametrize(
    ("today", "record", "reasons", "outcome"),
    [
        (compare(0.9), SECOND, ("no_worse",), "live"),
        (compare(0.7), SECOND, ("worse",), "rejected"),
        (Unmeasured(None, "no device has answered"), FIRST, ("first_version",), "live"),
        (Unmeasured(1, "no device has answered"), SECOND, ("not_comparable",), "person"),
        (compare(0.7, examples=19), SECOND, ("inconclusive",), "person"),
        (compare(0.5, 0.4), FALLEN, ("lower_result", "no_worse"), "person"),
        (compare(0.5), FALLEN, ("lower_result", "worse"), "person"),
        (compare(0.9), FIRST, ("overtaken",), "rejected"),
    ],
)
def test_the_gate_gives_its_reasons_as_codes(today, record, reasons, outcome):
    decision = decide_going_live(today, record)
    assert decision.reasons == reasons
    assert name_outcome(is_live=decision.is_good_enough, needs_person=decision.needs_person) == outcome


@pytest.mark.parametrize(("old", "ending"), [(0.4, "--version 2`"), (0.8, "--version 2 --force`")])
def test_the_command_for_a_held_version_forces_it_only_if_it_is_worse(old, ending):
    assert decide_going_live(compare(0.5, old), FALLEN).explain("toy", 2).endswith(ending)


def test_the_decision_of_a_private_run_does_not_count_its_examples():
    why = decide_going_live(compare(0.9, examples=13, is_count_private=True), SECOND).why
    assert why.endswith("rest on fewer than 20 independent examples")
    assert "13" not in why


BELOW_BOX = {"ap50": 0.6, "constant_ap50": 0.7}


@pytest.mark.parametrize(
    ("metrics", "version", "is_worse", "previous", "reason"),
    [
        ({}, 4, False, 2, "chosen_by_person"),
        ({}, 4, True, 2, "worse"),
        ({}, 2, True, 2, "chosen_by_person"),
        ({}, 1, True, 2, "worse"),
        ({}, 2, True, None, "worse"),
        ({}, 4, True, 4, "worse"),
        (BELOW_BOX, 4, False, 2, "worse_than_constant"),
    ],
    ids=["better", "worse", "rollback", "further back", "never live", "rolled back from", "constant box"],
)
def test_a_named_version_replaces_version_3_if_it_is_no_worse_or_a_rollback_or_forced(
    metrics, version, is_worse, previous, reason
):
    comparison = Comparison(version=version, other_version=3, is_worse=is_worse, summary="It differs.")
    assert decide_choice(metrics, comparison, previous_version=previous).reasons == (reason,)
    assert decide_choice(metrics, comparison, previous_version=previous, force=True).is_good_enough
