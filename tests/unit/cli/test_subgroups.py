"""`evaluate --by` on files. The expected figures are scikit-learn's on each group's rows."""

import json

import numpy as np
import pandas as pd
import pytest
from sklearn.metrics import accuracy_score, mean_absolute_error, roc_auc_score

import edgetrain
from edgetrain.errors import DataFileInvalid, UsageError
from tests.helpers.survival import COLUMNS, count_concordance, draw_patients

INPUTS = ["age", "sex", "dose"]
TRAINER = """
import numpy as np
from edgetrain.tables import Category, Columns, Number

columns = Columns(Number("age", mean=60), Category("sex", ["F", "M"]), Number("dose", mean=0))
label_column = "sick"
labels = ["0", "1"]
metrics = ("auc",)

def initial_weights():
    return {"w": np.zeros(1)}

def train(weights, x, y):
    return weights

def predict(weights, x):
    return np.stack([0 * x[:, 3], x[:, 3]], 1)
"""


def draw_rows(seed: int, count: int = 900) -> pd.DataFrame:
    rng = np.random.default_rng(seed)
    rows = pd.DataFrame({"age": rng.integers(50, 88, count), "sex": rng.choice(["F", "M"], count)})
    rows["dose"] = rng.normal(size=count).round(4)
    rows["level"] = (rows.dose + rows.age / 20 + rng.normal(size=count)).round(3)
    rows["sick"] = (rows.level > 3.5).astype(int)
    rows["old"] = (rows.age + rng.normal(0, 8, count) > 70).astype(int)
    rows["stage"] = np.array(["a", "b", "c"])[np.digitize(rows.level, [3, 4])]
    return rows


NEW = draw_rows(1).assign(ward=["[b]East", "west", "West", None, "7", "west"] * 150)


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def train(*labels: str, task="trial", **options):
    data = draw_rows(0)[[*INPUTS, *labels]]
    settings = {"clients": 2, "rounds": 3, "baselines": False, "progress": False, "processes": 1}
    label = labels if len(labels) > 1 else labels[0]
    return edgetrain.simulate(task, data=data, label_column=label, save="model", **settings, **options)


def test_any_column_gives_groups(edgetrain_):
    chances = train("sick", model="trees").predict(NEW[INPUTS]).values[:, 1]
    NEW.to_csv("new.csv", index=False)
    found = edgetrain.evaluate("model", "new.csv", by="ward")
    assert not any("column ward" in note for note in found.notes)
    assert found.subgroups.overall.interval == found.verdict.assessment.intervals[found.subgroups.metric]
    wards = NEW.ward.str.lower().fillna("(missing)")
    assert [group.name for group in found.subgroups.groups] == ["7", "West", "[b]East", "(missing)"]
    for group in found.subgroups.groups:
        rows = wards == group.name.lower()
        assert group.score == pytest.approx(accuracy_score(NEW.sick[rows], chances[rows] > 0.5))
        mean = group.calibration["1"]
        assert (mean.predicted, mean.observed) == pytest.approx((chances[rows].mean(), NEW.sick[rows].mean()), 1e-5)
        # A group has the interval that it would have as a file of its own.
        assert group.interval == edgetrain.evaluate("model", NEW[rows]).verdict.assessment.intervals["accuracy"]

    def count(by: str, rows: pd.DataFrame = NEW, **options) -> dict[str, int]:
        results = edgetrain.evaluate("model", rows, by=by, **options).subgroups
        return {group.name: group.examples for group in results.groups}

    decades = (NEW.age // 10).value_counts().sort_index()
    assert count("age") == dict(
        zip(["under 60", "60 to under 70", "70 to under 80", "80 or more"], decades, strict=True)
    )
    assert count("age=65") == {"under 65": (NEW.age < 65).sum(), "65 or more": (NEW.age >= 65).sum()}
    # The reader orders the rows by client.
    assert count("old", client_column="stage") == NEW.old.astype(str).value_counts().to_dict()

    printed = edgetrain_("evaluate", "model", "--data", "new.csv", "--by", "ward").stdout
    assert "[b]East" in printed
    printed = edgetrain_("evaluate", "model", "--data", "new.csv", "--by", "ward", "--json").stdout
    assert json.loads(printed)["subgroups"] == found.subgroups.model_dump(mode="json")

    with pytest.raises(DataFileInvalid, match="there is no column bed"):
        count("bed")
    with pytest.raises(UsageError, match="900 different words"):
        count("ward", NEW.assign(ward=[f"w{row}" for row in range(900)]))
    with pytest.raises(UsageError, match="no bands"):
        count("sex=1")


def test_weights_and_sources_count_and_a_shifted_group_is_named():
    chances = train("sick", model="trees").predict(NEW[INPUTS]).values[:, 1]
    rows = NEW.assign(sample_weight=1 + NEW.old * 4, sick=NEW.sick.where(NEW.sex == "F", NEW.level > 2).astype(int))
    women, men = edgetrain.evaluate("model", rows, by="sex").subgroups.groups
    is_man = rows.sex == "M"
    weights = rows.sample_weight[is_man]
    assert men.score == pytest.approx(accuracy_score(rows.sick[is_man], chances[is_man] > 0.5, sample_weight=weights))
    assert men.calibration["1"].predicted == pytest.approx(np.average(chances[is_man], weights=weights), 1e-5)
    assert (women.miscalibration is None, men.miscalibration is None) == (True, False)
    visits = NEW.assign(patient=range(900)).loc[np.arange(150).repeat(6)]
    alone, together = (
        np.ptp(edgetrain.evaluate("model", visits, by="sex", sources=sources).subgroups.groups[0].interval)
        for sources in ("none", "patient")
    )
    assert together > 2 * alone


@pytest.mark.parametrize("labels", [("level",), ("stage",), ("sick", "old")])
def test_each_class_label_or_number_has_its_means(labels):
    answers = train(*labels, model="trees").predict(NEW[INPUTS]).values.reshape(len(NEW), -1)
    truth = pd.get_dummies(NEW.stage) if labels == ("stage",) else NEW[[*labels]]
    for group in edgetrain.evaluate("model", NEW, by="sex").subgroups.groups:
        rows = NEW.sex == group.name
        assert [*group.calibration] == [*truth.columns]
        means = np.array([(mean.predicted, mean.observed) for mean in group.calibration.values()])
        assert pytest.approx(np.array([answers[rows].mean(0), truth[rows].mean()]), 1e-4) == means.T
        assert group.interval[0] < group.score < group.interval[1]
        if labels == ("level",):
            assert group.score == pytest.approx(mean_absolute_error(truth[rows], answers[rows]), 1e-5)


def test_survival_is_judged_by_the_pairs_within_each_group():
    result = edgetrain.simulate("wards", data=draw_patients(), save="model", baselines=False, processes=1, **COLUMNS)
    new = draw_patients(300, seed=1)
    hazards = result.predict(new[["age", "sex"]]).values.ravel()
    is_at_risk = new.days.to_numpy() >= new.days[new.death == 1].to_numpy()[:, None]  # [events, rows]
    expected = hazards * ((1 / (is_at_risk @ hazards)) @ is_at_risk)
    for group in edgetrain.evaluate("model", new, by="sex").subgroups.groups:
        rows = new.sex == group.name
        assert group.score == pytest.approx(count_concordance(new[rows], hazards[rows]))
        events = group.calibration["death"]
        assert (events.predicted, events.observed) == pytest.approx((expected[rows].mean(), new.death[rows].mean()))
        assert group.interval == edgetrain.evaluate("model", new[rows]).verdict.assessment.intervals["concordance"]


def test_a_trainers_auc_has_an_interval_unless_it_is_undefined(tmp_path):
    (tmp_path / "trial.py").write_text(TRAINER)
    train("sick", task="trial.py")
    for group in edgetrain.evaluate("model", NEW, by="sex").subgroups.groups:
        rows = NEW[NEW.sex == group.name]
        assert group.score == pytest.approx(roc_auc_score(rows.sick, rows.dose))
        wins = rows.dose[rows.sick == 1].to_numpy()[:, None] > rows.dose[rows.sick == 0].to_numpy()
        delong = np.sqrt(sum(wins.mean(axis).var(ddof=1) / wins.shape[1 - axis] for axis in (0, 1)))
        assert np.ptp(group.interval) / 2 == pytest.approx(1.96 * delong, rel=0.03)
    healthy, _ = edgetrain.evaluate("model", NEW, by="sick").subgroups.groups
    assert (healthy.score, healthy.interval, healthy.calibration["1"].observed) == (None, None, 0)
