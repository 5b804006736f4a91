"""Statistics over all sites equal those of the pooled tables, and show no small group."""

import re
from collections import Counter

import numpy as np
import pandas as pd
import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import ValidationError

from edgetrain import limits
from edgetrain.cli.display.description_table import show_description
from edgetrain.clients.shared.data import read_examples
from edgetrain.clients.site.describing import columns_of
from edgetrain.clients.site.groups import choose_summed, make_blocks
from edgetrain.contracts import SiteColumns, SiteData, TallyQuestion
from edgetrain.contracts.sites.descriptions import ColumnQuestion, SiteColumn
from edgetrain.datasets.proposals import task_source
from edgetrain.datasets.tables.descriptions import describe, propose_task_source
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.errors import DataFileInvalid, DataInvalid, UsageError
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.learners import StandaloneProgram
from edgetrain.models.runtime.metrics.tallies import metrics_on
from edgetrain.operating.sites.tasks import write_task
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.box_sets import write_files
from tests.helpers.fakes.site_data import real, spec_of
from tests.helpers.fakes.tables import tables_in
from tests.helpers.sites.descriptions import USUAL, assert_true_figures, by_name, described, sites, tally_of


def patients(rows=300, seed=0):
    rng = np.random.default_rng(seed)
    return pd.DataFrame(
        {
            "patient_id": rng.permutation(rows) + 1000 * seed,
            "name": [f"Secret {seed} {at}" for at in range(rows)],
            "age": np.where(rng.random(rows) < 0.2, np.nan, rng.integers(20, 90, rows)),
            "pressure": rng.normal(1e6 + 10 * seed, 15, rows).round(1),
            "weight": [f"{value:.1f} kg" for value in rng.normal(70, 9, rows)],
            "ward": rng.choice(["East", "North", "West"], rows),
            "seen": [
                f"{day:%d.%m.%Y}"
                for day in pd.Timestamp("2020-01-01") + pd.to_timedelta(rng.integers(1500, size=rows), "D")
            ],
            "outcome": rng.integers(3, size=rows),
        }
    )


def assert_as_pandas(description, frame, slack):
    """Compare with the pooled rows. A histogram may have up to `slack` rows in another bin."""
    assert description.rows == len(frame)
    for column in description.columns:
        own = frame[column.name]
        assert_true_figures(column, own)
        assert slack or (column.hidden, column.partial) == (None, None)
        if column.bins and own.dtype.kind in "fi":
            wanted = np.histogram(own.dropna(), [-np.inf, *column.edges, np.inf])[0]
            assert np.abs(np.cumsum(column.bins) - wanted.cumsum()).max() <= slack, column.name


def task_of(folder, source):
    (folder / "ward.py").write_text(source)
    return get_task(str(folder / "ward.py"))


# --- statistics


@pytest.mark.parametrize("min_group", [1, 10])
def test_statistics_are_those_of_all_rows(tmp_path, min_group):
    frames = [patients(rows, seed) for seed, rows in enumerate((300, 120, 200))]
    description = described(sites(tmp_path, *frames), min_group)
    assert_as_pandas(description, pooled := pd.concat(frames), 3 * (min_group - 1))
    columns = by_name(description)
    assert [column.kind for column in columns.values()] == [
        "other",
        "other",
        "numbers",
        "numbers",
        "numbers",
        "words",
        "dates",
        "codes",
    ]
    assert (columns["age"].mean, columns["age"].gaps) == (
        pytest.approx(pooled.age.mean(), abs=1e-9 if min_group == 1 else 0.2),
        pooled.age.isna().sum(),
    )
    assert 6 <= len(columns["pressure"].bins) <= 16
    assert (columns["weight"].unit, round(columns["weight"].mean), round(columns["seen"].mean)) == ("kg", 70, 2022)


@pytest.mark.tensorflow
@pytest.mark.parametrize("min_group", [1, 10])
def test_the_four_hospitals(tmp_path, min_group):
    files = sorted(real("heart").glob("*.data"))
    folders = [write_files(tmp_path / file.stem, {file.name: file.read_bytes()}) for file in files]
    frames = [pd.read_csv(file, names=[str(at) for at in range(1, 15)], na_values="?") for file in files]
    description = described(folders, min_group)
    assert_as_pandas(description, pd.concat(frames), 4 * (min_group - 1))
    task = task_of(tmp_path, propose_task_source(description, None, None)[0])
    assert task.labels == ("0", "1", "2", "3", "4")
    for folder, frame in zip(folders, frames, strict=True):
        examples = read_examples(folder, spec_of(task), "site", SiteData(test_share=0))
        np.testing.assert_array_equal(examples.y["y"], frame["14"])


@pytest.mark.tensorflow
@pytest.mark.parametrize("min_group", [1, 10])
def test_the_titanic(tmp_path, min_group):
    frame = pd.read_csv(real("titanic") / "train.csv")
    description = described(sites(tmp_path, frame[:300], frame[300:500], frame[500:]), min_group)
    assert_as_pandas(description, frame, 3 * (min_group - 1))
    task = task_of(tmp_path, propose_task_source(description, "survived", None)[0])
    assert task.columns.names == ("Pclass", "Sex", "Age", "SibSp", "Parch", "Fare", "Embarked")


def test_columns_that_differ_between_sites(tmp_path):
    one = patients()
    other = patients(seed=1)
    other = (
        other.drop(columns="age")
        .rename(columns={"ward": "WARD"})
        .assign(weight=other.weight.str.replace("kg", "lb"), pressure="high")
    )
    description = described(sites(tmp_path, one, other))
    assert sum(by_name(description)["ward"].words.values()) == 600
    assert propose_task_source(description, None, None)[1][4:] == [
        "The column age is left out, because only 1 of 2 sites have it.",
        "The column pressure is left out, because its kind or its unit differs between the sites.",
        "The column weight is left out, because its kind or its unit differs between the sites.",
        "The model is a network, because not all sites may share `sums` "
        "(with --model trees, their owners are asked for them).",
    ]


# --- small groups


def test_nothing_shows_a_few_rows(tmp_path):
    """Two sites that differ only in their few rare values, and in how many these are, give the same answers."""
    one = pd.DataFrame(
        {"dose": [0.0] * 60 + [5] * 40, "ward": ["East"] * 60 + ["West"] * 40, "secret": range(0, 700, 7)}
    )
    other = one.copy()
    one.loc[:2, "dose"] = [87_000, np.nan, -3]
    one.loc[:2, "ward"] = ["Psychiatry", None, "EAST"]
    other.loc[:6, "dose"] = [np.nan, np.nan, 1, 1, 2, 2, 9]
    other.loc[:6, "ward"] = [None, None, None, None, "Prison", "Prison", "Oncology"]
    folders = sites(tmp_path, one, other)
    options = SiteData(ignore_column="secret")
    edges = (-3, -2.9, 0, 1, 6, 87_000, 87_001)
    asked = {"sums": True, "words": ("Psychiatry", "East", "West", "87000", "0"), "edges": edges, "probes": edges}
    question = TallyQuestion(columns=[ColumnQuestion(name=name, **asked) for name in one])
    assert columns_of(folders[0], options, 10) == columns_of(folders[1], options, 10)
    np.testing.assert_array_equal(*(tally_of(folder, options, question, 10) for folder in folders))
    assert not tally_of(folders[0], options, question, 10)[-sum(question.columns[-1].sizes) :].any()
    assert (tally_of(folders[0], options, question, 1) != tally_of(folders[1], options, question, 1)).any()


def test_moving_an_edge_finds_no_single_row(tmp_path):
    (folder,) = sites(tmp_path, frame := patients(95))
    values = np.unique(frame.pressure)
    tally = tally_of(folder, USUAL, TallyQuestion(columns=[ColumnQuestion(name="pressure", edges=values.tolist())]), 10)
    bins = tally[-len(values) - 1 :]
    assert (bins.sum(), bins[bins > 0].min(), bins[0], bins[-1]) == (95, 10, 0, 0)


@given(st.lists(st.integers(-1200, 1200), min_size=8, max_size=60), st.integers(0, 3), st.integers(1, 8), st.booleans())
def test_blocks_bound_every_number_and_are_large_enough(values, decimals, least, is_pooled):
    numbers = np.sort(values) / 10**decimals
    blocks = make_blocks(numbers, least, is_pooled=is_pooled)
    assert ((blocks.lows <= numbers) & (numbers <= blocks.highs)).all()
    shown = [blocks.means] if is_pooled else [blocks.means, blocks.lows, blocks.highs]
    assert all(np.unique(own, return_counts=True)[1].min() >= least for own in shown)
    for bound, end in ((blocks.lows[0], min(values)), (blocks.highs[-1], max(values))):
        assert np.isinf(bound) == (values.count(end) < least)
    left_out = (~choose_summed(numbers, least)).sum()
    assert left_out == 0 or left_out >= least


def every_answer(folder, name, edges, options=USUAL):
    question = TallyQuestion(columns=[ColumnQuestion(name=name, sums=True, edges=edges, probes=edges)])
    return columns_of(folder, options, 10), tally_of(folder, options, question, 10).tolist()


def test_mean_and_deviation_do_not_give_the_sizes_of_rare_codes(tmp_path):
    """Count, sum and sum of squares would be three equations for the rows of the stages 2, 3 and 4."""
    rare = [(7, 3, 1), (6, 4, 1), (9, 1, 1), (8, 3, 0)]
    frames = [pd.DataFrame({"stage": np.repeat(range(5), [60, 40, *sizes])}) for sizes in rare]
    first, *others = (every_answer(folder, "stage", np.arange(0, 5, 0.1)) for folder in sites(tmp_path, *frames))
    assert others == [first] * 3
    assert first[0].columns[0].words == ("0", "1")


@pytest.mark.parametrize("rows", [12, 40, 95, 1000])
@pytest.mark.parametrize("count", [1, 2])
def test_no_answer_depends_on_how_far_an_outlier_is(tmp_path, rows, count):
    usual = np.random.default_rng(rows).normal(70, 10, rows - count).round(1)
    frames = [pd.DataFrame({"income": [*usual, *[far] * count]}) for far in (500, 500.37, 1e6, 1e30)]
    edges = [*np.arange(30, 120), 499, 501, 1e5]
    folders = sites(tmp_path, *frames)
    first, *others = (every_answer(folder, "income", edges) for folder in folders)
    assert others == [first] * 3
    assert first[1][-3:] == [0, 0, 0]
    (column,) = described(folders[:1], 10).columns
    assert column.mean is None
    assert column.partial is None if rows < 20 else column.partial.mean == pytest.approx(usual.mean(), abs=5)


@pytest.mark.parametrize(("days", "parts"), [(100, ("weekday",)), (5, ())])
def test_the_parts_of_dates_do_not_show_one_row(tmp_path, days, parts):
    usual = [f"{pd.Timestamp('2024-01-01') + pd.Timedelta(days=at % days):%Y-%m-%d}" for at in range(100)]
    frames = [pd.DataFrame({"seen": [*usual, one], "age": 50}) for one in (usual[3], "1931-05-05", f"{usual[3]} 03:10")]
    said = {columns_of(folder, USUAL, 10).columns[0] for folder in sites(tmp_path, *frames)}
    assert [column.parts for column in said] == [parts]


def test_the_sizes_of_blocks_do_not_count_the_outliers():
    numbers = np.random.default_rng(0).normal(size=100)
    for outliers in range(5):
        blocks = make_blocks(np.append(numbers[outliers:], np.arange(outliers) + 50.0), 10)
        assert np.unique(blocks.means, return_counts=True)[1].tolist() == [10] * 10


def test_a_small_site_says_only_its_columns_names(tmp_path):
    small, large = sites(tmp_path, patients(9), patients())
    assert {(column.kind, column.words) for column in columns_of(small, USUAL, 10).columns} == {("empty", ())}
    assert described([small, large], 10).rows == 300
    with pytest.raises(DataInvalid, match="no site has enough rows"):
        described([small], 10)


def test_only_frequent_words_and_spellings_are_named(tmp_path):
    wards = ["EAST"] + ["East"] * 20 + ["WeSt"] * 6 + ["west"] * 5 + ["Psychiatry"] * 9 + ["Prison"] * 4
    (folder,) = sites(tmp_path, patients(len(wards)).assign(ward=wards))
    said = columns_of(folder, USUAL, 10)
    assert by_name(said)["ward"].words == ("East", "west")
    assert "Secret" not in said.model_dump_json()
    assert by_name(described([folder], 10))["ward"].words == {"East": 21, "west": 11}


@pytest.mark.parametrize("first", ["Ann,flu\nBob,cold\n", "unknown,45\n1,50\n2,61\n"])
def test_a_first_row_that_may_be_a_person_is_not_sent_as_names(tmp_path, first):
    write_files(tmp_path, {"a.csv": first})
    with pytest.raises(DataFileInvalid, match="expected header = true or header = false"):
        columns_of(tmp_path, USUAL, 10)
    assert [*by_name(columns_of(tmp_path, SiteData(header=False), 10))] == ["1", "2"]


# --- names and identifiers

FIRST = ["Anna", "Ben", "Chloé", "Dmitri", "Emeka", "Fatima", "Goran", "Hana"]


def visits(name, values):
    return patients(12 * len(values)).drop(columns=["patient_id", "name"]).assign(**{name: [*values] * 12})


@pytest.mark.parametrize(
    ("name", "values", "why"),
    [
        ("patient_name", ["anna", "ben"], "its name"),
        *((name, FIRST, "its name") for name in ("LastName", "Vorname", "Prénom", "姓名", "Patient", "seen by")),
        *((name, range(20, 28), "its name") for name in ("MRN", "PatientID", "pat_no", "Fallnummer", "subject")),
        *((name, FIRST, "its name") for name in ("FORENAME", "PATNAME", "Geburtsname", "attending", "next_of_kin")),
        *((name, FIRST, "its name") for name in ("ReferringDoctor", "emergency_contact", "Anschrift", "addr1")),
        *((name, range(20, 28), "its name") for name in ("USUBJID", "PID", "PATMRN", "HospNo", "Aufnahmenummer")),
        *(
            (name, [f"19{year}-03-14" for year in range(50, 58)], "its name")
            for name in ("date_of_birth", "birth_dt", "Geb.-Datum", "BRTHDTC")
        ),
        ("x", ["MILLER^ANNA", "OKAFOR^BEN^J"], "people's names"),
        *(
            ("x", [form.format(first) for first in FIRST], "people's names")
            for form in ("MILLER,{}", "{} van der Berg", "van der Berg, {}", "Miller, {} (12)", "J.{}")
        ),
        ("x", ["756.1234.5678.97", "756.9217.0769.85"], "digits"),
        ("x", ["#12345", "#12346"], "digits"),
        ("x", ["12 High Street", "Lindenstraße 4a"], "addresses"),
        ("x", ["SW1A 1AA", "M1 1AE"], "addresses"),
        ("x", [f"{first} Miller" for first in FIRST], "people's names"),
        ("x", [f"miller, {first.lower()}" for first in FIRST], "people's names"),
        ("x", ["Dr. Who", "Dr No"], "people's names"),
        ("x", [f"{first}{letter}".lower() for first in FIRST for letter in "aeiou"], "more than 20"),
        ("x", ["a@example.com", "b@example.com"], "e-mail"),
        ("x", ["P00123", "P00124"], "five or more digits"),
        ("x", ["078-05-1120", "219-09-9999"], "five or more digits"),
        ("x", range(4_100_231, 4_100_271), "long numbers"),
    ],
)
def test_a_column_that_may_identify_people_is_described_only_if_it_is_listed(tmp_path, name, values, why):
    (folder,) = sites(tmp_path, visits(name, values))
    withheld = {}
    # Otherwise some of these columns would show so few people that nothing is described.
    by_rows = SiteData(person_column="none")
    said = by_name(columns_of(folder, by_rows, 10, withheld))[name]
    assert (said, [*withheld]) == (SiteColumn(name=name, kind="other"), [name])
    assert why in withheld[name]
    asked = ColumnQuestion(name=name, sums=True, words=[*map(str, values)], edges=(24, 1955, 4_100_250))
    for is_pooled in (False, True):
        rows, *tally = tally_of(folder, by_rows, TallyQuestion(columns=[asked], is_pooled=is_pooled), 10)
        counts, sums, words, _, bins = np.split(tally, np.cumsum(asked.sizes)[:-1])
        assert (counts.tolist(), sums.any(), bins.any()) == ([rows, rows, rows, 0, rows, 0], False, False)
        assert words.tolist() == [0] * len(values) + [rows] * len(values), "each word may have none of the rows, or all"
    listed = by_name(described([folder], 10, SiteData(describe_anyway=name.upper())))[name]
    assert listed.kind != "other"
    assert listed.mean is not None or listed.words == dict.fromkeys(values, 12)


def test_the_number_of_one_frequent_visitor_cannot_be_found_with_edges(tmp_path):
    """Most patients come once, so the numbers hardly repeat on average."""
    (folder,) = sites(tmp_path, pd.DataFrame({"x": [*range(4_100_231, 4_100_531, 3), *[4_177_777] * 12]}))
    said, tally = every_answer(folder, "x", (4_177_776.5, 4_177_777.5))
    assert (said.columns[0].kind, tally[-3:]) == ("other", [0, 0, 0])


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("PhoneService", ["Yes", "No"]),
        ("student", [0, 1]),
        ("region", ["North East", "North West", "South East", "South West"]),
        ("pain", ["typical angina", "atypical angina", "no pain", "at rest", "at night", "on stairs"]),
        ("diagnosis", ["I10", "E11.9", "J45.909"]),
        ("salary", range(30_000, 70_000, 1000)),
        ("nominal", ["a", "b"]),
        ("paid", [3, 4]),
        ("patient_age", range(20, 60)),
        ("PT", range(10, 16)),
        ("visit_number", range(1, 6)),
        ("days_to_doctor", range(1, 6)),
        ("stage", ["T1 N0", "T2 N1", "T3 N1", "T4 N2", "Type 1", "Type 2"]),
    ],
)
def test_usual_columns_are_described(tmp_path, name, values):
    withheld = {}
    assert by_name(columns_of(sites(tmp_path, visits(name, values))[0], USUAL, 10, withheld))[name].kind != "other"
    assert withheld == {}


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (SiteData(describe_anyway="drug"), "no column drug: expected one for describe_anyway"),
        (SiteData(describe_anyway="ward", ignore_column="Ward"), "describe_anyway has ward, which is never described"),
    ],
)
def test_a_listed_column_that_cannot_be_described_is_refused(tmp_path, options, message):
    with pytest.raises(DataFileInvalid, match=message):
        columns_of(sites(tmp_path, patients())[0], options, 10)


def test_with_a_person_column_groups_count_people(tmp_path):
    """Three people with many visits, in two files, are a small group like three people with one."""
    people = pd.DataFrame(
        {"who": [f"P-{at:03}" for at in range(60)], "ward": ["East", "West"] * 30, "age": range(30, 90)}
    )
    people.loc[:2, ["ward", "age"]] = ["Psychiatry", 44]
    again = pd.concat([people[:3]] * 20).assign(who=["p0", "P 1", "p-2"] * 20)
    once, often = sites(tmp_path, people, people)
    again.to_csv(often / "visits.csv", index=False)
    options = SiteData(person_column="who")
    description = described([often], 10, options)
    assert description == described([once], 10, options)
    assert (description.rows, [*by_name(description)]) == (60, ["ward", "age"])
    assert sorted(by_name(description)["ward"].bound_words()) == ["East", "West"]
    assert by_name(described([often], 10))["ward"].words["Psychiatry"] == 63


def test_each_visit_is_as_likely_to_stand_for_its_person(tmp_path):
    frame = pd.DataFrame({"who": np.repeat(range(900), 3), "visit": ["first", "second", "last"] * 900})
    words = described(sites(tmp_path, frame), 10, SiteData(person_column="who")).columns[0].words
    assert words == pytest.approx({"first": 300, "second": 300, "last": 300}, abs=45)


# --- limits and refusals


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda frame: frame.assign(pressure=frame.pressure * 1e30), "pressure has a number of 1e.19 or more"),
        (lambda frame: frame.rename(columns={"age": "x" * 201}), "leave some out with ignore_column"),
        (lambda frame: frame.rename(columns={"age": "Ward"}), "several columns are named ward"),
        (lambda frame: frame.assign(seen="01/02/2024"), 'expected date_order = "day-first" or month-first'),
        (lambda frame: frame[:0], "have no rows"),
    ],
)
def test_tables_that_cannot_be_described(tmp_path, change, message):
    with pytest.raises(DataFileInvalid, match=message):
        columns_of(sites(tmp_path, change(patients()))[0], USUAL, 10)


def test_messages_are_bounded():
    words = tuple(f"word {at}" for at in range(100))
    with pytest.raises(ValidationError, match="at most 16,384"):
        TallyQuestion(columns=[ColumnQuestion(name="a", words=words)] * 160, is_pooled=False)
    with pytest.raises(ValidationError, match="rising edges"):
        ColumnQuestion(name="a", edges=(1, 1))
    with pytest.raises(ValidationError, match="at most 65,536 bytes"):
        SiteColumns(columns=[SiteColumn(name="a", kind="words", words=words)] * 70, min_group=1)


def test_the_largest_question_in_a_log_of_release_0_8_opens_unchanged():
    column = {"name": "a", "sums": False, "words": [f"word {at}" for at in range(100)], "edges": []}
    logged = {"columns": [column] * 159}
    assert TallyQuestion.model_validate(logged).model_dump(mode="json") == logged


def test_the_words_of_many_sites_take_several_tallies():
    def site(number):
        words = tuple(f"{number}{at}" for at in range(10))
        return SiteColumns(
            columns=[SiteColumn(name=f"c{at}", kind="words", words=words) for at in range(200)], min_group=1
        )

    def tally(question):
        sizes.append(question.size)
        return np.array([100, *([100, 100, 100, 0, 0, 0] + [1] * 200) * len(question.columns)])

    sizes = []
    description = describe(lambda: [*map(site, range(10))], tally)
    assert Counter(len(column.words) for column in description.columns) == {100: 200}
    assert (len(sizes), max(sizes) <= limits.TALLY_NUMBERS) == (3, True)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda tally, _: tally[1:], "expected .* numbers"),
        (lambda tally, _: -tally, "impossible counts"),
        (lambda tally, question: tally * (1 + bool(question.columns[0].probes)), "first had 300 rows, and then 600"),
    ],
)
def test_answers_that_cannot_be_true_are_refused(tmp_path, change, message):
    (folder,) = sites(tmp_path, patients())
    with pytest.raises(DataInvalid, match=message):
        describe(
            lambda: [columns_of(folder, USUAL, 1)],
            lambda question: change(tally_of(folder, USUAL, question, 1), question),
        )


# --- the task


@pytest.mark.parametrize(("label", "learn"), [(None, None), ("ward", None), ("age", None), ("outcome", "numbers")])
def test_without_a_limit_the_task_is_that_of_an_import(tmp_path, label, learn):
    frames = [patients(seed=seed) for seed in range(2)]
    pooled = write_files(tmp_path / "all", {f"{at}.csv": frame.to_csv(index=False) for at, frame in enumerate(frames)})
    source, _ = propose_task_source(described(sites(tmp_path, *frames)), label, learn)
    assert source == task_source(survey_tables(tables_in(pooled, label), learn))


@pytest.mark.parametrize(
    ("shared", "named", "has_trees"),
    [
        ((True, True), None, True),
        ((True, False), None, False),
        ((True, True), "network", False),
        ((False, False), "trees", True),
    ],
)
def test_a_described_task_has_trees_if_all_sites_share_sums(tmp_path, shared, named, has_trees):
    folders = sites(tmp_path, patients(), patients(seed=1))
    said = [
        columns_of(folder, USUAL, 10).model_copy(update={"shares_sums": shares})
        for folder, shares in zip(folders, shared, strict=True)
    ]
    description = describe(lambda: said, lambda question: sum(tally_of(one, USUAL, question, 10) for one in folders))
    reasons = write_task(description, tmp_path / "ward.py", "outcome", None, named)
    assert ("learner = Trees(" in (tmp_path / "ward.py").read_text()) == has_trees
    assert any("`sums`" in reason for reason in reasons) == (not all(shared))


def test_trees_train_on_a_described_task(tmp_path):
    folders = sites(tmp_path, patients(), patients(seed=1))
    write_task(described(folders, 10), tmp_path / "ward.py", "outcome", None, "trees")
    spec = load_or_build(get_task(str(tmp_path / "ward.py")), None).spec
    program = StandaloneProgram(spec)
    own = read_examples(folders[0], spec, "a", USUAL)
    first = program.learner.make_initial_model()
    model, _ = train_alone(program, first, own.x, own.y, spec.client, 5, seed=0, client="a")
    assert metrics_on(program, model, own.x, own.y)["loss"] < metrics_on(program, first, own.x, own.y)["loss"]


@pytest.mark.tensorflow
def test_the_task_reads_each_sites_files_with_its_settings(tmp_path):
    frame = patients().rename(columns={"outcome": "died"}).assign(sample_weight=np.arange(300) / 7)
    american = frame.assign(seen=pd.to_datetime(frame.seen, dayfirst=True).dt.strftime("%m/%d/%Y"))
    folders = sites(tmp_path, frame, american)
    source, reasons = propose_task_source(described(folders, 10), "died", None)
    assert not any("may be missing" in reason for reason in reasons), "all rows have a named class"
    rare = sites(tmp_path / "rare", frame.assign(died=[7, *frame.died[1:]]))
    reasons = propose_task_source(described(rare, 10), "died", None)[1]
    assert "A class with fewer than 10 rows at each site may be missing" in reasons[-2]
    spec = spec_of(task_of(tmp_path, source))
    first = read_examples(folders[0], spec, "a", USUAL)
    second = read_examples(folders[1], spec, "a", SiteData(date_order="month-first"))
    assert first.y.keys() == {"y", "sample_weight"}
    np.testing.assert_array_equal(first.x, second.x)


@pytest.mark.parametrize(
    ("label", "learn", "message"),
    [
        ("town", None, "no column town: expected --label-column with one of patient_id, name"),
        ("name", None, "name cannot be learned, because it has ids"),
        ("seen", None, "seen cannot be learned, because it has dates"),
        ("ward", "numbers", "ward has words: expected a number"),
        ("pressure", "classes", "the sites name no classes of pressure"),
        (None, None, "may be in the last column, died, or in one with words, such as ward"),
    ],
)
def test_a_label_that_cannot_be_learned_is_refused(tmp_path, label, learn, message):
    description = described(sites(tmp_path, patients().rename(columns={"outcome": "died"})), 10)
    with pytest.raises(UsageError, match=message):
        propose_task_source(description, label, learn)


@pytest.mark.tensorflow
def test_names_from_sites_stay_text(tmp_path, capsys):
    name = '[red]"""\\N{x}\x1b[2J\nimport os'
    description = described(
        sites(tmp_path, patients().assign(outcome=["[b]yes", "no"] * 150).rename(columns={"outcome": name})), 10
    )
    show_description(description)
    printed = capsys.readouterr()
    lines = [" ".join(line.split()) for line in printed.out.splitlines()]
    assert lines[0] == "300 rows at 1 site"
    assert lines[-1] == '[red]"""\\N{x}\ufffd[2J import os words 300 0 [b]yes: 150, no: 150'
    assert lines[4].startswith("age numbers 2")
    assert re.search(r" 20 [▁-█]{7} 90$", lines[4]), lines[4]
    assert "in blocks of 10 rows" in printed.err
    assert task_of(tmp_path, propose_task_source(description, name, None)[0]).label_column == name


# --- sites that write things differently


def test_spellings_of_yes_and_no_are_counted_together(tmp_path):
    spellings = [("no", "yes"), (0, 1), ("FALSE", "TRUE")]
    frames = [patients(100, seed).assign(outcome=[no, yes, yes, yes] * 25) for seed, (no, yes) in enumerate(spellings)]
    description = described(sites(tmp_path, *frames), 10)
    assert (by_name(description)["outcome"].words, description.notes) == ({"yes": 225, "no": 75}, ())
    assert 'labels = ("no", "yes")' in propose_task_source(description, "outcome", None)[0]


def test_other_words_another_unit_and_a_stray_class_are_reported(tmp_path):
    glucose = np.random.default_rng(0).normal(5.5, 1, 100).round(2)
    north = patients(100, 0).assign(glucose=glucose, outcome=["ill."] + ["ill", "well", "well"] * 33)
    south = patients(100, 1).assign(glucose=glucose * 18, ward=["Ost", "Nord"] * 50, outcome=["ill", "well"] * 50)
    description = described(sites(tmp_path, north, south))
    words, scale = description.notes
    assert words.endswith(
        "of ward, so check that they write it alike: east, north, west at site 1; nord, ost at site 2"
    )
    assert re.match(r"The scale of glucose may differ .* 100 values are near [456].*, and 100 near \d{2,3}$", scale)
    assert (
        "Classes with only one example, which may be typos: 'ill.'."
        in propose_task_source(description, "outcome", None)[1]
    )


def test_a_property_of_each_site_and_small_whole_numbers_are_not_reported(tmp_path):
    frames = [
        patients(300, seed).assign(sector=sector, stay=np.random.default_rng(seed).integers(1, 31, 300))
        for seed, sector in enumerate(["public", "private"])
    ]
    assert described(sites(tmp_path, *frames)).notes == ()


@pytest.mark.parametrize(
    ("claims", "lowest", "lines"),
    [(0.2, 0, {"metrics", "non_negative"}), (0.2, -500, {"metrics"}), (1, 0, {"non_negative"}), (1, -500, set())],
)
def test_amounts_that_are_mostly_zero_get_a_score_that_rewards_the_mean(tmp_path, claims, lowest, lines):
    rng = np.random.default_rng(0)
    amounts = (rng.random(800) < claims) * (rng.lognormal(6, 1.2, 800) + lowest).round(2)
    frame = pd.DataFrame({"age": rng.integers(20, 90, 800), "amount": amounts})
    description = described(sites(tmp_path, frame[:300], frame[300:]), min_group=10)
    amount = by_name(description)["amount"]
    assert (len(amount.bins), sum(amount.bins)) == (len(amount.edges) + 1, 800)
    source, _ = propose_task_source(description, "amount", "numbers")
    assert set(re.findall(r"^(metrics|non_negative) = ", source, re.MULTILINE)) == lines
