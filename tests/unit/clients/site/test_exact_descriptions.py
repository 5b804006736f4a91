"""A description is exact, or says what it hides. The survival figures are those of lifelines on the pooled rows."""

import csv
import json
from xml.etree import ElementTree

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from edgetrain.cli.display.description_table import show_description
from edgetrain.contracts import Description
from edgetrain.datasets.tables.described_options import FollowUp
from edgetrain.datasets.tables.descriptions import propose_task_source
from edgetrain.datasets.tables.survival_curves import compute_p_value
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.inputs.tables.matching import find_columns
from edgetrain.operating.sites.description_files import save_description
from edgetrain.operating.sites.description_words import make_table
from edgetrain.operating.sites.tasks import choose_follow_up, list_expected_words
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.programs import SPEC
from tests.helpers.sites.descriptions import assert_true_figures, by_name, described, sites

DEATHS = FollowUp("days", EventColumn("death"), 365)


def trial(seed, rows=400):
    rng = np.random.default_rng(seed)
    arm = rng.choice(["drug", "placebo"], rows)
    death = rng.exponential(np.where(arm == "drug", 1500, 1000))
    end = np.minimum(rng.uniform(0, 6000, rows), 1825)
    frame = pd.DataFrame({"arm": arm, "days": np.ceil(np.minimum(death, end)), "death": (death <= end).astype(int)})
    return frame.assign(age=rng.integers(50, 70, rows) + rng.integers(10, size=rows), weight=rng.normal(70, 9, rows))


def with_rare(frame, name, usual, rare, count):
    return frame.assign(**{name: [rare] * count + [usual] * (len(frame) - count)})


def three(tmp_path, change=lambda frame, _: frame, *, pooled=True, **asked):
    frames = [change(trial(seed), seed) for seed in range(3)]
    return described(sites(tmp_path, *frames), 10, pooled=pooled, **asked), pd.concat(frames)


# --- counts, means and deviations


@pytest.mark.parametrize(("usual", "rare"), [(0, 1), ("no", "yes"), ("N", "Y")])
def test_events_that_are_rare_at_each_site_are_counted_in_the_total(tmp_path, usual, rare):
    description, _ = three(tmp_path, lambda frame, _: with_rare(frame, "bleeding", usual, rare, 9))
    column = by_name(description)["bleeding"]
    assert (column.words, column.hidden) == ({str(usual): 1173, str(rare).lower(): 27}, None)
    assert column.mean == (27 / 1200 if usual == 0 else None)
    assert f'"{str(rare).lower()}")' in propose_task_source(description, "bleeding", None)[0]


@pytest.mark.parametrize(("pooled", "count", "others"), [(False, 9, (0, 27)), (True, 1, (0, 9)), (True, 3, (0, 9))])
def test_hidden_events_are_shown_as_hidden(tmp_path, capsys, pooled, count, others):
    description, _ = three(tmp_path, lambda frame, _: with_rare(frame, "bleeding", 0, 1, count), pooled=pooled)
    column = by_name(description)["bleeding"]
    assert (column.words, column.mean, column.partial, column.others) == ({}, None, None, None)
    assert (column.hidden.others, column.hidden.words) == (others, {"0": (1200 - others[1], 1200)})
    show_description(description)
    printed = capsys.readouterr()
    assert f"others: <{others[1] + 1}" in " ".join(printed.out.split())
    assert "is hidden, and so are the counts that would reveal it" in " ".join(printed.err.split())


def test_a_word_that_no_site_names_is_counted_if_the_task_has_it(tmp_path):
    folders = sites(tmp_path, *(with_rare(trial(seed), "ward", "East", "Prison", 5) for seed in range(3)))
    unknown = by_name(described(folders, 10, pooled=True))["ward"]
    assert (unknown.words, unknown.others) == ({"East": 1185}, 15)
    spec = SPEC.model_copy(
        update={"labels": ("East", "Prison"), "input_spec": SPEC.input_spec.changed(label_column="Ward")}
    )
    known = by_name(described(folders, 10, pooled=True, expected=list_expected_words(spec)))["ward"]
    assert (known.words, known.others) == ({"East": 1185, "Prison": 15}, 0)


def test_the_deviation_of_a_long_tail_is_exact_at_two_sites(tmp_path):
    rng = np.random.default_rng(0)
    values = rng.lognormal(0.05, 0.2, (2, 3000))
    values = np.where(rng.random(values.shape) < 0.004, rng.uniform(3, 10, values.shape), values).round(1)
    (column,) = described(sites(tmp_path, *(pd.DataFrame({"creatinine": own}) for own in values)), 10).columns
    assert (column.mean, column.deviation) == pytest.approx((values.mean(), values.std()), rel=1e-12)


@pytest.mark.parametrize("pooled", [False, True])
def test_neither_a_description_nor_its_task_shows_an_extreme_value(tmp_path, pooled):
    def make(far):
        def change(frame, seed):
            return frame.assign(weight=[far, *frame.weight[1:]]) if seed == 0 else frame

        description, _ = three(tmp_path / str(far), change, pooled=pooled, by="arm")
        return description, propose_task_source(description, "death", None)[0]

    description, source = make(400)
    assert make(98_765) == (description, source)
    weight = by_name(description)["weight"]
    assert (weight.mean, weight.numbers, weight.partial.deviation) == (None, 1190, pytest.approx(9, abs=0.5))


def test_a_few_gaps_are_hidden_and_the_mean_stays(tmp_path):
    description, rows = three(tmp_path, lambda frame, _: frame.assign(weight=[None, *frame.weight[1:]]))
    weight = by_name(description)["weight"]
    assert (weight.gaps, weight.hidden.gaps, weight.numbers, sum(weight.bins)) == (None, (0, 9), 1191, 1191)
    assert weight.mean == round(rows.weight.mean(), 3)


# --- quartiles and groups


def test_a_quartile_is_exact_only_if_many_have_its_value(tmp_path):
    description, rows = three(tmp_path)
    columns = by_name(description)
    assert [one.value for one in columns["age"].quartiles] == rows.age.quantile([0.25, 0.5, 0.75]).tolist()
    for quartile, true in zip(columns["weight"].quartiles, rows.weight.quantile([0.25, 0.5, 0.75]), strict=True):
        assert quartile.value is None
        assert quartile.low <= true <= quartile.high < quartile.low + 1.5
        assert rows.weight.between(quartile.low, quartile.high).sum() >= 10


def test_a_median_between_two_frequent_values_is_interpolated(tmp_path):
    (column,) = described(sites(tmp_path, pd.DataFrame({"dose": [0.5] * 40 + [1.5] * 40})), 10).columns
    assert [one.value for one in column.quartiles] == [0.5, 1.0, 1.5]


@pytest.mark.parametrize("pooled", [False, True])
def test_groups_are_those_of_pandas(tmp_path, pooled):
    description, rows = three(tmp_path, pooled=pooled, by="ARM")
    assert (description.by, description.ungrouped) == ("arm", 0)
    for group, (name, own) in zip(description.groups, rows.groupby("arm"), strict=True):
        assert (group.name, group.rows, group.is_complete) == (name, len(own), True)
        assert [column.name for column in group.columns if column.mean] == ["days", "death", "age", "weight"]
        for column in group.columns:
            assert_true_figures(column, own[column.name])


@pytest.mark.parametrize("seed", range(12))
def test_every_figure_of_small_and_uneven_sites_is_true_or_bounded(tmp_path, seed):
    rng = np.random.default_rng(seed)

    def make(rows):
        numbers = {
            "stage": rng.choice(5, rows, p=[0.6, 0.25, 0.1, 0.04, 0.01]),
            "marker": rng.lognormal(0, 1.5, rows).round(2),
            "rare_test": np.where(rng.random(rows) < 0.12, rng.normal(5, 1, rows).round(1), np.nan),
            "ward": rng.choice(["a", "b", "c"], rows, p=[0.8, 0.17, 0.03]),
        }
        frame = pd.DataFrame(numbers).mask(rng.random((rows, 4)) < 0.03)
        return frame.assign(arm=rng.permutation(np.arange(rows) % 3 == 0).astype(int))

    frames = [*map(make, rng.integers(36, 300, 3))]
    rows = pd.concat(frames)
    description = described(sites(tmp_path, *frames), 10, pooled=bool(seed % 2), by="arm")
    for cell, own in [(description, rows), *((one, rows[rows.arm == int(one.name)]) for one in description.groups)]:
        for column in cell.columns:
            assert_true_figures(column, own[column.name])
            shown = [column.values, column.gaps, column.others, *column.words.values()]
            assert not [count for count in shown if count and count < 10], column


def test_a_group_that_is_small_at_a_site_is_hidden_among_others(tmp_path):
    description, _ = three(tmp_path, lambda frame, _: with_rare(frame, "bleeding", 0, 1, 9), by="bleeding")
    groups = [(group.name, group.rows, group.is_complete) for group in description.groups]
    assert (groups, description.ungrouped) == ([("0", 1170, False), ("1", None, False)], 30)
    header, sizes, *_ = make_table(description)
    assert (header[3:], sizes[2:]) == (["bleeding = 0 *", "bleeding = 1 *"], ["1,200", "1,170", "hidden"])


def test_the_spellings_of_a_group_are_one_group(tmp_path):
    spellings = [("no", "yes"), (0, 1), ("FALSE", "TRUE")]
    description, _ = three(tmp_path, lambda frame, seed: with_rare(frame, "ill", *spellings[seed], 100), by="ill")
    assert sorted(group.rows for group in description.groups) == [300, 900]


@pytest.mark.parametrize(
    ("asked", "message"),
    [
        ({"by": "town"}, "no column town: expected --by with one of arm, days"),
        ({"by": "weight"}, "weight gives no groups, because it has numbers"),
        ({"by": "extra"}, "only 1 of 3 sites have the column extra"),
        ({"follow_up": FollowUp("arm", EventColumn("death"))}, "arm gives no times, because it has words"),
        ({"follow_up": FollowUp("death", EventColumn("death"))}, "it is the column of events"),
        ({"follow_up": FollowUp("days", EventColumn("arm"))}, "arm has drug.*, and the event is unclear"),
    ],
)
def test_a_column_that_does_not_fit_its_option_is_refused(tmp_path, asked, message):
    with pytest.raises(UsageError, match=message):
        three(tmp_path, lambda frame, seed: frame if seed else frame.assign(extra=frame.arm), **asked)


# --- survival


def test_times_on_the_grid_give_the_curves_and_the_test_of_lifelines(tmp_path):
    description, _ = three(
        tmp_path,
        lambda frame, _: frame.assign(days=np.ceil(frame.days / 365)),
        by="arm",
        follow_up=FollowUp("days", EventColumn("death"), 1),
    )
    drug, placebo = description.survival.curves
    assert [point.survival for point in drug.points] == [1, 0.78053, 0.63453, 0.48466, 0.38126, 0.31537]
    assert [point.survival for point in placebo.points] == [1, 0.65354, 0.48597, 0.33602, 0.2451, 0.15898]
    assert (drug.points[-1].low, drug.points[-1].high) == (0.2744, 0.35706)
    test = description.survival.log_rank
    assert (test.chi_square, test.p_value) == pytest.approx((41.264900186701205, 1.329346370007628e-10), rel=1e-9)


@pytest.mark.parametrize(("pooled", "near"), [(True, 0.001), (False, 0.03)])
def test_other_times_give_nearly_those(tmp_path, pooled, near):
    description, rows = three(tmp_path, pooled=pooled, by="arm", follow_up=DEATHS)
    survival = description.survival
    wanted = [1, 0.77395, 0.62694, 0.47266, 0.36854, 0.3015], [1, 0.64527, 0.47484, 0.32156, 0.23003, 0.14554]
    for curve, values in zip(survival.curves, wanted, strict=True):
        assert [point.survival for point in curve.points] == pytest.approx(values, abs=near)
    assert (survival.is_rounded, survival.log_rank.chi_square) == (not pooled, pytest.approx(42.4208, rel=near * 5))
    if pooled:
        drug = rows[rows.arm == "drug"]
        point = survival.curves[0].points[2]
        assert (point.time, point.events) == (730, (drug.death & (drug.days <= 730)).sum())


def test_a_time_with_few_events_before_it_is_hidden_in_all_curves(tmp_path):
    def change(frame, _):
        late = frame.index[(frame.arm == "drug") & (frame.days <= 365) & (frame.death == 1)][1:]
        return frame.assign(days=frame.days.mask(frame.index.isin(late), 400))

    survival = three(tmp_path, change, by="arm", follow_up=DEATHS)[0].survival
    assert survival.hidden_times == (365,)
    assert {tuple(point.time for point in curve.points[:2]) for curve in survival.curves} == {(0, 730)}


def test_a_curve_is_hidden_if_a_site_has_too_few_events_to_send(tmp_path):
    def change(frame, seed):
        return frame if seed else with_rare(frame, "death", 0, 1, 4)

    (curve,) = three(tmp_path, change, pooled=False, follow_up=DEATHS)[0].survival.curves
    assert (curve.is_hidden, curve.points) == (True, ())
    assert not three(tmp_path, change, follow_up=DEATHS)[0].survival.curves[0].is_hidden


@pytest.mark.parametrize(
    ("column", "value", "message"), [("days", -3, "negative time"), ("death", 2, "death has the values .*2")]
)
def test_a_site_refuses_impossible_follow_up(tmp_path, column, value, message):
    with pytest.raises(DataFileInvalid, match=message):
        three(tmp_path, lambda frame, _: frame.assign(**{column: [value, *frame[column][1:]]}), follow_up=DEATHS)


@pytest.mark.parametrize("degrees", [1, 2, 3, 8, 19])
def test_p_values_are_those_of_scipy(degrees):
    statistics = [0, 0.3, 4, 30, 900]
    assert [compute_p_value(one, degrees) for one in statistics] == pytest.approx(
        stats.chi2.sf(statistics, degrees), rel=1e-9, abs=0
    )


@pytest.mark.parametrize(
    ("values", "given"), [(("alive", "dead"), "death"), ((1, 2), "death"), ((1, 0), "death=0"), (("b", "a"), "death=a")]
)
def test_events_are_read_as_a_survival_task_reads_them(tmp_path, values, given):
    usual, _ = three(tmp_path / "usual", follow_up=DEATHS)
    description, _ = three(
        tmp_path,
        lambda frame, _: frame.assign(death=np.array(values)[frame.death]),
        follow_up=choose_follow_up(None, "days", given, 365),
    )
    assert description.survival.curves == usual.survival.curves
    (tmp_path / "stay.py").write_text(propose_task_source(description, "days", None, "regression")[0])
    spec = build_program(get_task(str(tmp_path / "stay.py"))).spec
    assert (spec.kind, find_columns(spec).names) == ("survival", ("arm", "age", "weight"))
    event = choose_follow_up(spec, None, None, None).event
    assert [event.interpret(str(value)) for value in values] == [False, True]


def test_the_visits_of_one_person_are_no_group(tmp_path):
    def change(frame, seed):
        visits = frame[:100].loc[np.repeat(np.arange(100), 12)]
        visits.insert(0, "patient_id", [f"P{seed}-{row}" for row in visits.index])
        return visits.assign(arm=np.where((visits.index == 0) & (seed == 0), "zebrapox", visits.arm))

    description, _ = three(tmp_path, change, by="arm")
    assert description.rows == 300
    assert "zebrapox" not in description.model_dump_json()
    assert any("one of each is described" in note for note in description.notes)


def test_codes_cannot_single_out_a_third_value(tmp_path):
    with pytest.raises(DataFileInvalid, match="expected one for an event, and one for a censored row"):
        three(
            tmp_path,
            lambda frame, _: frame.assign(death=[2, *frame.death[1:]]),
            follow_up=choose_follow_up(None, "days", "death=1,2", 365),
        )


def test_a_description_gives_a_regression_without_its_mostly_empty_columns(tmp_path):
    def change(frame, seed):
        visits = np.random.default_rng(seed).geometric(0.3, len(frame)).clip(1, 12) - 1
        return frame.assign(visits=visits, cause=frame.arm.where(frame.age > 70))

    source, reasons = propose_task_source(three(tmp_path, change)[0], "visits", None, "regression")
    assert "counts=True" in source
    assert any("cause is left out, because most of its cells are empty" in reason for reason in reasons)


def test_a_survival_task_names_its_own_columns():
    spec = SPEC.model_copy(update={"labels": ("days",), "input_spec": SPEC.input_spec.changed(event_column="death")})
    assert choose_follow_up(spec, None, None, None) == FollowUp("days", EventColumn("death"))
    assert choose_follow_up(spec, None, "relapse", 30) == FollowUp("days", EventColumn("relapse"), 30)
    assert choose_follow_up(SPEC, None, None, None) is None


@pytest.mark.parametrize(
    ("given", "message"),
    [
        (("days", None, None), "need two columns"),
        ((None, None, 30), "need two columns"),
        *((("days", "death", step), "expected a positive number") for step in (0, -1, float("nan"), "30", True)),
    ],
)
def test_incomplete_options_for_survival_are_refused(given, message):
    with pytest.raises(UsageError, match=message):
        choose_follow_up(None, *given)


# --- files


def test_the_files_of_a_paper_keep_names_as_text(tmp_path):
    name = "=SUM(A1)<b>$x$"
    description, _ = three(
        tmp_path, lambda frame, _: frame.replace({"arm": {"drug": name}}), by="arm", follow_up=DEATHS
    )
    (folder := tmp_path / "paper").mkdir()
    save_description(description, folder)
    assert Description.model_validate(json.loads((folder / "description.json").read_text())) == description
    table = [*csv.reader((folder / "table.csv").read_text().splitlines())]
    assert table[2][:2] == ["arm", f"'{name}"]
    points = pd.read_csv(folder / "survival.csv")
    assert [*points] == ["group", "time", "at_risk", "events", "survival", "low", "high"]
    assert points.survival.tolist() == [point.survival for one in description.survival.curves for point in one.points]
    assert f"arm = {name}" in ElementTree.parse(folder / "survival.svg").getroot().itertext()  # noqa: S314
    assert "Log-rank test: chi-square 42." in (folder / "notes.txt").read_text()
    save_description(description.model_copy(update={"survival": None}), folder)
    assert not [*folder.glob("survival.*")]
