"""Every reader counts what it leaves out of an owner's files, and the operator reads it with its remedy."""

from pathlib import Path

import numpy as np
import pytest

from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.shared.data import read_examples
from edgetrain.clients.shared.omissions import count_omissions
from edgetrain.contracts import InputSpec, RoundTerms, SiteData, TaskPolicy, TensorSpec
from edgetrain.contracts.assessment import Assessment, ClassCounts
from edgetrain.contracts.omissions import Omissions
from edgetrain.models.evaluation.verdicts import verdict_of
from edgetrain.models.runtime.metrics.lacking_examples import correct_metrics, find_factors
from edgetrain.tables import Category, Columns
from tests.helpers.data_kinds import KINDS, TABLE, make_image, make_sound
from tests.helpers.fakes.box_sets import write_files
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.site_data import spec_of

SHIFTS = Columns(Category("shift", ("day", "night")))
BY_SHIFT = TABLE.changed(
    columns=SHIFTS, input_spec=InputSpec(columns=SHIFTS.to_json()), x=TensorSpec(name="x", shape=(2,))
)


def read_both_ways(folder: Path, task):
    spec = spec_of(task)
    at_site = read_examples(folder, spec, "north", SiteData())
    on_device = DataFolder(folder, print).examples(spec, 1)
    assert at_site.counts == on_device.counts
    return at_site.counts


@pytest.mark.parametrize("name", KINDS)
def test_every_format_counts_a_class_that_the_task_lacks(name: str, tmp_path: Path):
    kind = KINDS[name]
    kind.write(tmp_path)
    if name == "arrays":
        for file in ("north", "south/2024", "south/2025/may"):
            with np.load(tmp_path / f"{file}.npz") as arrays:
                x = arrays["x"]
                y = np.array(["bus", "train"])[arrays["y"]]
            np.savez(tmp_path / file, x=x, y=y)
    counts = read_both_ways(tmp_path, kind.task.changed(labels=("bus", "tram")))
    half = 60 if name == "logs" else 6
    assert (counts.used, counts.other, counts.unlabelled, counts.unreadable) == (half, {"train": half}, 0, 0)


def test_rows_without_a_label_and_with_new_categories_are_counted(tmp_path: Path):
    rows = ["day,bus"] * 20 + ["late,train"] * 12 + ["late,"] * 11 + ["late,tram"] * 13
    write_files(tmp_path, {"rows.csv": "\n".join(["shift,label", *rows])})
    counts = DataFolder(tmp_path, print).examples(spec_of(BY_SHIFT)).counts
    assert (counts.used, counts.other, counts.unlabelled, counts.unknown_categories) == (32, {"tram": 13}, 11, 12)


@pytest.mark.parametrize(("name", "make", "ending"), [("classes", make_image, "png"), ("sounds", make_sound, "wav")])
def test_an_own_test_set_has_its_own_share_and_damaged_files_are_counted(name, make, ending, tmp_path: Path):
    places = ["train/bus", "train/train"] * 4 + ["train/tram", "test/bus", "test/train", *["test/tram"] * 3]
    for n, place in enumerate(places):
        make(tmp_path / place / f"{n}.{ending}", n + 1)
    write_files(tmp_path, {f"train/bus/cut.{ending}": "cut"})
    counts = read_both_ways(tmp_path, KINDS[name].task)
    assert (counts.other, counts.unreadable, counts.estimate_other_tests(2)) == ({"tram": 4}, 1, 3)


def test_rows_that_may_be_one_persons_stay_unknown(tmp_path: Path):
    KINDS["tables"].write(tmp_path)
    examples = read_examples(tmp_path, spec_of(TABLE), "north", SiteData())
    terms = RoundTerms.model_construct(settings=SPEC.client, max_examples=100)
    assert count_omissions(examples, terms, TaskPolicy()).used == 12
    assert count_omissions(examples, terms, TaskPolicy(read=SiteData(person_column="who"))) is None
    assert count_omissions(examples, terms, TaskPolicy(declared_examples=10)) is None
    assert count_omissions(examples, terms.model_copy(update={"privacy": object()}), TaskPolicy()) is None


def test_the_corrected_metrics_are_those_of_scikit_learn():
    from sklearn.metrics import accuracy_score, balanced_accuracy_score

    truth = [0] * 6 + [1] * 4 + [2] * 3 + [3] * 2
    given = [0] * 5 + [1] * 4 + [0] * 6
    classes = {"no": ClassCounts(examples=6, answers=6, right=5), "yes": ClassCounts(examples=4, answers=4, right=3)}
    known = Assessment(metric="accuracy", examples=10, classes=classes)
    factors = find_factors(SPEC, known, Omissions(owners=1, used=50, other_classes=25, wrong=5, lacking_classes=2))
    assert correct_metrics({"accuracy": 0.8, "balanced_accuracy": (5 / 6 + 3 / 4) / 2, "auc": 0.9}, factors) == {
        "accuracy": pytest.approx(accuracy_score(truth, given)),
        "balanced_accuracy": pytest.approx(balanced_accuracy_score(truth, given)),
        "auc": 0.9,
    }


def test_the_verdict_names_each_reason_with_its_remedy():
    counts = {"other_classes": 100, "wrong": 20, "unlabelled": 11, "unreadable": 12, "unknown_categories": 13}
    omissions = Omissions(owners=2, unit="rows", used=300, uncorrected=("auc",), **counts)
    found = Assessment(metric="auc", examples=80, tested_by="devices", omissions=omissions)
    verdict = verdict_of({"auc": 0.9}, found, is_federated=True, task="fans")
    assert "100 of 400 rows (25 %)" in verdict.caveats[0]
    assert "count as 20 wrong test examples, but not in its AUC." in verdict.caveats[0]
    assert verdict.remarks == (
        "The devices have left out 11 rows without a label, beside 300 that they use: their owners can label them.",
        "The devices have left out 12 rows that cannot be read, beside 300 that they use: their logs name them.",
        "13 of the devices' 300 rows have a category that the task lacks, which the model ignores. "
        "The owners' logs name these: add them with `edgetrain tasks update fans --categories COLUMN=A,B`.",
    )


@pytest.mark.parametrize("is_poor", [False, True])
def test_lacking_classes_lead_the_warning_and_the_advice(is_poor):
    scores = {"accuracy": 0.5 if is_poor else 0.9}
    whole = Assessment(metric="accuracy", examples=80, tested_by="devices", scores=scores, baseline={"accuracy": 0.5})
    lacking = whole.model_copy(update={"omissions": Omissions(owners=2, unit="rows", used=300, other_classes=100)})
    usual, verdict = (verdict_of(scores, one, is_federated=True, task="fans") for one in (whole, lacking))
    warning = "Warning: this model cannot answer the classes of 100 rows of the devices, because its task lacks them."
    advice = (
        "Add the classes that the task lacks, which the owners' logs name, "
        "with `edgetrain tasks update fans --classes A,B`, and train again."
    )
    if is_poor:
        warning += usual.warning.replace("Warning: this", " This")
        advice += f" If that is not enough: {usual.advice}"
    assert (verdict.is_poor, verdict.sentences()[1:]) == (is_poor, [warning, advice])
