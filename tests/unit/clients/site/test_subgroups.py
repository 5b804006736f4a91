"""Sites measure a version by subgroup. The expected figures are scikit-learn's on their pooled test rows."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy.special import softmax
from sklearn.metrics import accuracy_score, mean_absolute_error, roc_auc_score

from edgetrain import keys
from edgetrain.cli.display.site_log import show_entry
from edgetrain.clients.shared import rules
from edgetrain.clients.shared.data import read_examples
from edgetrain.contracts import InputSpec, SiteTerms, TaskSpec, TensorSpec
from edgetrain.contracts.subgroups import Grouping
from edgetrain.documents.sites import LogEntry
from edgetrain.errors import InvalidRunInput, QuorumNotReached, WorkRefused
from edgetrain.federated.weights import decode
from edgetrain.inputs.tables.columns import Category, Columns, Number
from edgetrain.models.scoring.intervals import compute_wilson_interval
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from tests.helpers.fakes.programs import SPEC, ToyProgram
from tests.helpers.rounds.federation import RUN, put_program, put_version
from tests.helpers.sites.operator import SITES, Operator
from tests.helpers.sites.peers import pin_all
from tests.helpers.survival import list_pairs

COLUMNS = Columns(
    Number("dose", mean=0.123, deviation=3),
    Category("sex", ["F", "<M>"], gaps=True),
    Number("stage", mean=2.0, deviation=0.8),
)
TABLE = SPEC.model_copy(
    update={
        "x": TensorSpec(name="x", shape=(5,)),
        "weights": (TensorSpec(name="kernel", shape=(5, 2)), TensorSpec(name="bias", shape=(2,))),
        "input_spec": InputSpec(columns=COLUMNS.to_json(), label_column="label"),
    }
)


def draw_rows(seed: int, count: int = 600) -> pd.DataFrame:
    rng = np.random.default_rng(seed)
    dose = rng.normal(0, 3, count).round(4)
    label = np.where(dose + rng.normal(0, 3, count) > 0, "yes", "no")
    sex = rng.choice(["F", "<M>", ""], count, p=[0.45, 0.35, 0.2])
    return pd.DataFrame({"dose": dose, "sex": sex, "stage": rng.integers(1, 4, count), "label": label})


@dataclass
class Study:
    """Three sites with tables."""

    operator: Operator
    folder: Path
    spec: TaskSpec = TABLE

    def begin(self, tables: list[pd.DataFrame] | None = None, shares=("metrics",), **changes) -> None:
        operator = self.operator
        self.spec = TABLE.model_copy(update=changes)
        put_program(operator.stores, "p2", made=self.spec)
        put_version(operator.stores, "p2")
        for (name, (account, _)), rows in zip(SITES.items(), tables or map(draw_rows, range(3)), strict=True):
            (self.folder / name).mkdir()
            self.write(name, rows)
            site = operator.sites[name] = operator.new_site(name, account, self.folder / name)
            site.program = ToyProgram(self.spec)
            site.allow(programs=[operator.hash_of("p2")], shares=[*shares], read={"test_share": 0.5})
            site.join(operator.code(name, account))

    def write(self, site: str, rows: pd.DataFrame, name: str = "rows.csv") -> None:
        rows.to_csv(self.folder / site / name, index=False)

    def measure(self, by: str, **given):
        self.operator.forget_run()
        self.operator.begin(rounds=0, base_version=1, by=by, **given)
        self.operator.collect(1)
        return read_facts(self.operator.stores, RUN).evaluation

    def pool(self, sites=SITES):
        """Return the inputs, the dict of labels and the answers of the sites' test sets."""
        read = self.operator.sites["north"].policy.tasks["toy"].read
        tests = [read_examples(self.folder / name, self.spec, name, read) for name in sites]
        x = np.concatenate([one.test_x for one in tests])
        y = {name: np.concatenate([one.test_y[name] for one in tests]) for name in tests[0].test_y}
        weights = decode(self.operator.stores.models.get(keys.model_file("toy", 1, keys.WEIGHTS_FILE)))
        return x, y, x @ weights["kernel"] + weights["bias"]


@pytest.fixture
def study(empty: Operator, tmp_path: Path) -> Study:
    return Study(empty, tmp_path)


def by_sex(results, x):
    """Pair each group, and all together, with its rows."""
    assert [group.name for group in results.groups] == ["F", "<M>", "(missing)"]
    return zip((*results.groups, results.overall), (*(x[:, 1:4].T > 0), np.ones(len(x), bool)), strict=True)


@pytest.mark.parametrize("masks", ["none", "keeper", "peers"])
def test_groups_have_the_figures_of_the_pooled_rows(study: Study, masks: str, capsys):
    study.begin()
    if masks == "peers":
        pin_all(study.operator)
    found = study.measure("SEX", secure_aggregation=masks != "none")
    x, y, logits = study.pool()
    for group, rows in by_sex(found.subgroups, x):
        accuracy = accuracy_score(y["label"][rows], logits[rows].argmax(1))
        assert (group.examples, group.score) == (rows.sum(), pytest.approx(accuracy))
        assert group.interval == pytest.approx(compute_wilson_interval(accuracy, rows.sum()))
        mean = group.calibration["yes"]
        assert (mean.predicted, mean.observed) == pytest.approx(
            (softmax(logits[rows], 1)[:, 1].mean(), y["label"][rows].mean())
        )
    assert found.subgroups.overall.interval == found.verdict.assessment.intervals["accuracy"]
    assert found.subgroups.notes == ()
    page = report(read_facts(study.operator.stores, RUN))
    assert "&lt;M&gt;" in page
    assert "--by SEX" in page
    (record,) = study.operator.sites["west"].records("sent")
    show_entry(LogEntry(record=record, notes=(), comparison=None))
    assert f"{'unmasked' if masks == 'none' else ' masked'} tally, tallies by sex" in capsys.readouterr().out


def test_codes_get_a_group_each_and_other_numbers_bands(study: Study):
    rows = [draw_rows(seed) for seed in range(3)]
    for table in rows:
        table.loc[::8, "dose"] = None  # the task has no input that marks them
    study.begin(rows)
    assert [group.name for group in study.measure("stage").subgroups.groups] == ["1", "2", "3"]
    groups = study.measure("dose=-1,2.5").subgroups.groups
    assert [group.name for group in groups] == ["under -1", "-1 to under 2.5", "2.5 or more", "(missing)"]
    dose = study.pool()[0][:, 0]
    assert (groups[0].examples, groups[3].examples) == ((dose < -1).sum(), (dose == np.float32(0.123)).sum())


def test_weights_count_in_each_group(study: Study):
    tables = [draw_rows(seed).assign(sample_weight=lambda rows: 1 + 4 * (rows.dose > 0)) for seed in range(3)]
    study.begin(tables, weighted=True)
    results = study.measure("sex", secure_aggregation=True).subgroups
    x, y, logits = study.pool()
    for group, rows in by_sex(results, x):
        weights = y["sample_weight"][rows]
        assert group.score == pytest.approx(
            accuracy_score(y["label"][rows], logits[rows].argmax(1), sample_weight=weights)
        )
        assert group.calibration["yes"].observed == pytest.approx(np.average(y["label"][rows], weights=weights))
        assert np.ptp(group.interval) > 1.05 * np.ptp(compute_wilson_interval(group.score, rows.sum()))


def test_an_auc_needs_consent_and_has_delongs_interval(study: Study):
    study.begin(metrics=("auc",))
    with pytest.raises(QuorumNotReached, match="an AUC by group, needs `sums`"):
        study.measure("sex")
    for site in study.operator.sites.values():
        site.allow(shares=["metrics", "sums"])
    results = study.measure("sex").subgroups
    x, y, logits = study.pool()
    for group, rows in by_sex(results, x):
        truth = y["label"][rows]
        scores = np.diff(logits[rows]).ravel()
        assert group.score == pytest.approx(roc_auc_score(truth, scores), abs=2e-3)
        wins = scores[truth == 1, None] > scores[truth == 0]
        error = np.sqrt(sum(wins.mean(axis).var(ddof=1) / wins.shape[1 - axis] for axis in (0, 1)))
        assert np.ptp(group.interval) / 2 == pytest.approx(1.96 * error, rel=0.05)


def test_numbers_have_their_means(study: Study):
    study.begin(
        [draw_rows(seed).assign(label=lambda rows: rows.dose / 2 + rows.stage) for seed in range(3)],
        kind="regression",
        labels=("label",),
        loss="mean_squared_error",
        metrics=("mae",),
        y=(TensorSpec(name="label", shape=(1,)),),
        weights=(TensorSpec(name="kernel", shape=(5, 1)), TensorSpec(name="bias", shape=(1,))),
    )
    found = study.measure("sex")
    x, y, answers = study.pool()
    for group, rows in by_sex(found.subgroups, x):
        assert group.score == pytest.approx(mean_absolute_error(y["label"][rows], answers[rows]))
        mean = group.calibration["label"]
        assert (mean.predicted, mean.observed) == pytest.approx((answers[rows].mean(), y["label"][rows].mean()), 1e-5)
    assert found.subgroups.overall.interval == pytest.approx(found.verdict.assessment.intervals["mean_absolute_error"])


def test_survival_has_the_pairs_within_each_group_and_site(study: Study):
    tables = [draw_rows(seed).assign(days=lambda rows: (20 - rows.dose).round()) for seed in range(3)]
    tables[0].loc[tables[0].sex == "", "label"] = "no"
    study.begin(
        tables,
        kind="survival",
        labels=("days",),
        loss="cox",
        metrics=("concordance",),
        y=(TensorSpec(name="label", shape=(1,)),),
        weights=(TensorSpec(name="kernel", shape=(5, 1)), TensorSpec(name="bias", shape=(1,))),
        input_spec=InputSpec(columns=COLUMNS.to_json(), label_column="days", event_column="label"),
    )
    women, _, gaps = study.measure("sex", secure_aggregation=True).subgroups.groups
    pairs = []
    for x, y, hazards in (study.pool([name]) for name in SITES):
        rows = x[:, 1] > 0
        times = y["label"][rows]
        pairs.append([one.sum() for one in list_pairs(abs(times), times > 0, hazards[rows])])
    counted, concordant = np.sum(pairs, 0)
    assert (women.score, women.caveats) == (pytest.approx(concordant / counted), ())
    assert women.interval[0] < women.score < women.interval[1]
    assert "too few test events" in gaps.caveats[0]


def test_a_small_group_is_hidden_with_another_one(study: Study):
    tables = [draw_rows(seed).replace({"sex": {"": "F"}}) for seed in range(3)]
    tables[0].loc[:9, "sex"] = ""
    study.begin(tables)
    results = study.measure("sex").subgroups
    women, men, gaps = results.groups
    assert (gaps.is_hidden, gaps.hidden_at, gaps.examples, gaps.score, gaps.calibration) == (True, 1, None, None, {})
    assert (women.hidden_at, men.hidden_at, men.is_hidden) == (0, 1, False)
    assert men.examples == study.pool(["south", "west"])[0][:, 2].sum()
    assert results.overall.examples - women.examples - men.examples >= 10
    assert "A site hides" in results.notes[0]
    page = report(read_facts(study.operator.stores, RUN))
    assert "hidden at 1 site" in page


def test_two_evaluations_show_nobody_by_their_difference(study: Study):
    study.begin()
    first = study.measure("dose=0,4").subgroups
    assert study.measure("dose=0,4").subgroups == first
    # The cut moves over one person of the first site.
    dose = study.pool(["north"])[0][:, 0]
    for site in study.operator.sites.values():
        site.restart()
    groups = study.measure(f"dose={dose[dose > 0].min() + 1e-5},4").subgroups.groups
    assert [group.hidden_at > 0 for group in groups] == [True, True, False]

    study.write("north", draw_rows(7, 8), "new.csv")
    found = study.measure("sex")
    assert found.measured_by == ("south", "west")
    assert "changed by fewer people than its min_group" in found.notes[0]
    study.write("north", draw_rows(7, 400), "new.csv")
    assert not any(group.hidden_at for group in study.measure("sex").subgroups.groups)


def test_rows_of_a_few_people_are_a_small_group(study: Study):
    tables = [draw_rows(seed).replace({"sex": {"": "F"}}).assign(patient=range(600)) for seed in range(3)]
    tables[0].loc[:119, ["sex", "patient"]] = [["", row % 8] for row in range(120)]
    study.begin(tables)
    for site in study.operator.sites.values():
        site.allow(read={"test_share": 0.5, "person_column": "patient"})
    gaps = study.measure("sex").subgroups.groups[-1]
    assert (gaps.name, gaps.is_hidden) == ("(missing)", True)


def test_groups_that_do_not_fit_into_an_answer_are_refused(study: Study):
    study.begin(shares=("metrics", "sums"), metrics=("auc",), weighted=True)
    with pytest.raises(InvalidRunInput, match="no room for 51 groups"):
        study.measure("dose=" + ",".join(map(str, range(49))))
    assert not any(site.records("sent") for site in study.operator.sites.values())


@pytest.mark.parametrize("budget", ["max_example_epsilon", "max_epsilon"])
def test_a_site_with_a_budget_sends_no_groups(study: Study, budget: str):
    study.begin()
    north = study.operator.sites["north"]
    north.allow({budget: 8})
    terms = SiteTerms(work="evaluate", task="toy", run_id=RUN, round=1, sites=(), groups=Grouping(column="sex"))
    with pytest.raises(WorkRefused, match=f"exact, which {budget} cannot cover"):
        rules.check_work(north.policy, terms, north.policy, None, ())
    north.run()
    with pytest.raises(InvalidRunInput, match="the privacy budget of north cannot cover"):
        study.measure("sex")


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"by": "ward"}, r"in the `columns` of task toy \(dose, sex, stage\).*evaluate --data"),
        ({"by": "sex=1,2"}, "has categories, and no bands"),
        ({"by": "dose=2,1"}, "rising numbers"),
        ({"by": "sex", "rounds": 2}, "except in a run without rounds"),
    ],
)
def test_what_cannot_be_grouped_is_refused_before_any_site_is_asked(study: Study, given: dict, message: str):
    study.begin()
    with pytest.raises(InvalidRunInput, match=message):
        study.operator.begin(**{"rounds": 0, "base_version": 1, **given})
