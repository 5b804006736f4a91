"""`--model regression` with no further option: the generated task, its family, its sources and its run."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.errors import DataFileInvalid, DataInvalid, EdgetrainError, UsageError
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from tests.helpers.fakes.workers import without_workers
from tests.helpers.regressions import VISITS, make_patients, make_visits, read_expected, read_results

__all__ = ["without_workers"]  # a fixture
pytestmark = pytest.mark.usefixtures("without_workers")


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def simulate(data, task="study", **options):
    given = {"model": "regression", "test_share": 0, "progress": False, "processes": 1, **VISITS}
    return edgetrain.simulate(task, data=data, **given | options)


def change(data, function):
    return {client: function(table) for client, table in data.items()}


def without_ids(data):
    return change(data, lambda table: table.drop(columns="patient_id"))


@pytest.mark.parametrize("family", ["least_squares", "logistic", "classes", "poisson"])
def test_the_labels_choose_the_family_and_repeated_ids_the_errors(family):
    result = simulate(make_visits(family))
    np.testing.assert_allclose(read_results(result), read_expected(family, "sources"), rtol=1e-6)
    assert len(result.run.rounds) <= 8
    assert result.run.model.stopped_because


def test_one_table_gives_the_same_errors_although_it_is_divided_among_clients():
    result = simulate(pd.concat(make_visits("logistic").values()))
    np.testing.assert_allclose(read_results(result), read_expected("logistic", "sources"), rtol=1e-6)


def test_clients_that_are_people_are_the_sources():
    result = simulate(pd.concat(make_visits("logistic").values()), client_column="patient_id")
    np.testing.assert_allclose(read_results(result), read_expected("logistic", "sources"), rtol=1e-6)


def test_a_few_schools_are_no_small_group():
    table = pd.concat(make_visits("least_squares").values())
    table = table.assign(school=table.patient_id // 20, private=table.patient_id < 100).drop(columns="patient_id")
    assert simulate(table, sources="school").coefficients["private"].std_error > 0


def test_a_year_and_a_date_are_trends():
    def add_times(table):
        days = pd.to_timedelta(np.random.default_rng(0).integers(0, 300, 300), "D")
        return table.assign(year=1990 + np.arange(300) // 30, seen=(pd.Timestamp("2020-01-01") + days).astype(str))

    table = simulate(change(without_ids(make_visits("logistic")), add_times)).coefficients.to_frame()
    assert [*table.term][-2:] == ["year", "seen (year)"]


@pytest.mark.parametrize(
    ("column", "options", "message"),
    [
        ({"big": 1e7 + np.random.default_rng(0).normal(size=300)}, {}, "big differ only in their last digits"),
        ({"tstart": 0.5, "death": np.arange(300) % 2}, {"event_column": "death"}, "every row at risk from 0"),
    ],
)
def test_a_column_that_would_be_fitted_wrongly_is_refused(column, options, message):
    with pytest.raises(UsageError, match=message):
        simulate(change(make_visits("poisson"), lambda table: table.assign(**column)), **options)


def test_the_order_of_the_rows_makes_no_sources():
    data = change(without_ids(make_visits("logistic")), lambda table: table.sort_values(["outcome", "age"]))
    np.testing.assert_allclose(read_results(simulate(data)), read_expected("logistic"), rtol=1e-6)


def test_masks_and_single_updates_change_no_estimate():
    result = simulate(make_visits("poisson"), secure_aggregation=True)
    np.testing.assert_allclose(read_results(result), read_expected("poisson", "sources"), rtol=1e-6)


def test_arrays_are_fitted_like_tables():
    table = pd.concat(make_visits("least_squares").values())
    x = np.column_stack([table.age, table.dose, table.ward == "b", table.ward == "c"])
    result = edgetrain.simulate("plain", data=(x, table.outcome.to_numpy()), model="regression", test_share=0)
    np.testing.assert_allclose(read_results(result), read_expected("least_squares"), rtol=1e-6)


def test_a_column_of_sample_weights_is_used():
    data = without_ids(make_visits("logistic"))
    weighted = change(data, lambda table: table.assign(sample_weight=make_patients("logistic").weights[table.index]))
    np.testing.assert_allclose(read_results(simulate(weighted)), read_expected("logistic", "weights"), rtol=1e-6)


def test_a_mostly_empty_column_is_left_out_and_a_later_gap_is_not_fitted_as_the_mean():
    data = without_ids(make_visits("logistic"))
    with_cause = change(data, lambda table: table.assign(cause=table.ward.where(table.outcome == 1)))
    np.testing.assert_allclose(read_results(simulate(with_cause)), read_expected("logistic"), rtol=1e-6)
    later = change(data, lambda table: pd.concat([table, table[:20].assign(age=np.nan)]))
    np.testing.assert_allclose(read_results(simulate(later)), read_expected("logistic"), rtol=1e-6)


@pytest.mark.parametrize(
    ("labels", "learn", "expected"),
    [
        (lambda counts: counts, None, "counts=True"),
        (lambda counts: counts, "numbers", "counts=False"),
        (lambda counts: counts + 90, None, "counts=False"),
        (lambda counts: counts + 90, "counts", "counts=True"),
        (lambda counts: counts.max() - counts, None, "counts=False"),
        (lambda counts: counts / 8, None, "counts=False"),
        (lambda counts: counts.clip(0, 4), None, 'labels = ("0", "1", "2", "3", "4")'),
    ],
)
def test_only_small_whole_numbers_from_zero_are_taken_for_counts(labels, learn, expected):
    simulate(change(make_visits("poisson"), lambda table: table.assign(outcome=labels(table.outcome))), learn=learn)
    assert expected in Path("study.py").read_text()


def test_by_default_rows_are_held_out_and_the_last_round_is_published():
    result = simulate(make_visits("logistic"), test_share=None)
    assert result.run.model.round == len(result.run.rounds)
    assert result.run.model.metrics["accuracy"] > 0.6
    assert result.run.rounds[-1].examples < 900


def test_a_task_from_public_values_gives_the_same_estimates():
    data = without_ids(make_visits("poisson"))
    public = {"bounds": ["age=0:1000", "dose=0:9", "outcome=0:99"], "categories": ["ward=a,b,c"], "learn": "counts"}
    np.testing.assert_allclose(read_results(simulate(data, **public)), read_expected("poisson"), rtol=1e-6)


@pytest.mark.parametrize("family", ["classes", "poisson"])
def test_the_onnx_file_answers_as_the_model(family):
    data = without_ids(make_visits(family))
    result = simulate(data)
    result.save("saved", format="onnx")
    rows = data["c0"].drop(columns="outcome")
    session = load_onnx_runtime().InferenceSession("saved/model.onnx")
    kinds = {"tensor(string)": object, "tensor(float)": np.float32, "tensor(double)": np.float64}
    inputs = {one.name: rows[one.name].to_numpy(kinds[one.type]) for one in session.get_inputs()}
    inputs = {one.name: inputs[one.name].reshape(-1, *one.shape[1:]) for one in session.get_inputs()}
    (output,) = session.run(["probabilities"] if family == "classes" else None, inputs)
    np.testing.assert_allclose(output.ravel(), result.predict(rows).values.ravel(), rtol=1e-4)


@pytest.mark.parametrize(
    ("options", "error", "message"),
    [
        ({"model": "trees", "learn": "counts"}, UsageError, "is for Poisson's regression"),
        ({"model": "trees"}, DataFileInvalid, "only a regression does without them"),
        ({"label_column": ["outcome", "dose"]}, UsageError, "learns one class or number"),
        ({"text_column": "ward"}, UsageError, "no coefficient for the free text in ward"),
        ({"keep": "best", "test_share": None}, EdgetrainError, "right only when it has converged"),
        ({"patience": 2, "test_share": None}, EdgetrainError, "right only when it has converged"),
        ({"target": "accuracy=0.5", "test_share": None}, EdgetrainError, "right only when it has converged"),
        ({"personal": True, "test_share": None}, EdgetrainError, "one table of coefficients"),
        ({"example_epsilon": 3}, EdgetrainError, "train a network"),
    ],
)
def test_what_a_regression_cannot_use_is_refused(options, error, message):
    with pytest.raises(error, match=message):
        simulate(make_visits("logistic"), **options)


def test_too_few_events_fail_the_run():
    data = change(make_visits("logistic"), lambda table: table.assign(outcome=np.arange(300) < 3))
    with pytest.raises(DataInvalid, match="10 rows in each of two classes"):
        simulate(data)
