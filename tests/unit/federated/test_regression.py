"""The learner of regressions gives the results of statistical packages, and says why a term has none."""

from dataclasses import replace

import numpy as np
import pytest

from edgetrain.errors import DataInvalid, TaskInvalid
from edgetrain.federated import weights
from edgetrain.federated.learners.base import WORK, Step
from edgetrain.federated.learners.linear.products import MAX_LIMB, read_sums, split_sums
from edgetrain.federated.learners.regression.design import restore_decimals
from edgetrain.federated.learners.regression.fit import HIDDEN, Status
from edgetrain.federated.learners.regression.learner import RegressionLearner
from edgetrain.inputs.tables.columns import Category, Columns, Date, Number, Text
from edgetrain.models.runtime.frozen_model import FrozenModel
from tests.helpers.boosting import make_batch, make_spec
from tests.helpers.regressions import (
    EXPECTED,
    FAMILIES,
    PATIENTS,
    fit_regression,
    make_patients,
    make_regression_spec,
    read_expected,
)

CASES = [(family, rows) for family, rows, figure in EXPECTED if figure == "errors"]
WITH_EXTRA = Columns(*PATIENTS.columns, Number("extra"))


def fit_with_extra(family, make_column, change_labels=lambda rows, extra: rows.y):
    rows = make_patients(family)
    extra = make_column(rows)
    rows = rows._replace(x=np.column_stack([rows.x, extra]), y=change_labels(rows, extra))
    return fit_regression(make_regression_spec(family, WITH_EXTRA), rows.divide())


@pytest.mark.parametrize(("family", "rows"), CASES)
def test_estimates_and_errors_are_those_of_the_pooled_rows(family, rows):
    clients = make_patients(family).divide(has_sources=rows == "sources", has_weights=rows == "weights")
    fitted = fit_regression(make_regression_spec(family), clients)
    np.testing.assert_allclose(fitted.get_results(), read_expected(family, rows), rtol=1e-6)
    summary = fitted.fit.summary
    assert (summary.status, summary.rows, summary.is_robust) == (Status.CONVERGED, 900, rows != "plain")
    assert summary.rounds <= 8
    assert summary.freedom == ((299 if rows == "sources" else 895) if family == "least_squares" else 0)
    assert fitted.get_states()["ward=a"] == "REFERENCE"


def test_robust_errors_on_request_are_those_of_one_source_for_each_row():
    rows = make_patients("poisson")
    asked = fit_regression(make_regression_spec("poisson", robust=True), rows.divide())
    doubled = rows._replace(weights=np.full(900, 2.0)).divide(has_weights=True)
    np.testing.assert_allclose(
        asked.get_results(), fit_regression(make_regression_spec("poisson"), doubled).get_results()
    )
    assert not np.allclose(asked.get_results()[1], read_expected("poisson")[1], rtol=0.01)


@pytest.mark.parametrize("family", sorted(FAMILIES.keys() - {"cox"}))
def test_neither_the_division_of_the_rows_nor_the_tasks_scales_change_the_result(family):
    rows = make_patients(family)
    rough = Columns(Number("age", 500, 290, gaps=True), Number("dose", -3, 0.01, gaps=True), PATIENTS.columns[2])
    fitted = fit_regression(make_regression_spec(family, rough), rows._replace(client=np.arange(900) // 7).divide())
    np.testing.assert_allclose(fitted.get_results(), read_expected(family), rtol=1e-6)


@pytest.mark.parametrize("factor", [2.0**-30, 2.0**30])
def test_labels_of_any_size_are_fitted(factor):
    rows = make_patients("least_squares")
    fitted = fit_regression(make_regression_spec("least_squares"), rows._replace(y=rows.y * factor).divide())
    np.testing.assert_allclose(fitted.get_results() / factor, read_expected("least_squares"), rtol=1e-6)


@pytest.mark.parametrize("family", FAMILIES)
def test_rows_with_gaps_are_left_out_and_counted(family):
    rows = make_patients(family)
    extra = rows._replace(**{name: one[:33].copy() for name, one in rows._asdict().items()})
    extra.x[:30, 1] = 1
    extra.x[30:, 4:] = [0, 0, 0, 1]
    joined = rows._replace(
        **{name: np.concatenate([one, getattr(extra, name)]) for name, one in rows._asdict().items()}
    )
    fitted = fit_regression(make_regression_spec(family), joined.divide())
    np.testing.assert_allclose(fitted.get_results(), read_expected(family), rtol=1e-6)
    assert (fitted.fit.summary.left_out, fitted.fit.gaps.tolist()) == (33, [30, 0, HIDDEN])


def test_marked_gaps_get_a_coefficient():
    rows = make_patients("least_squares")
    rows.x[:40, :2] = 60, 1
    rows.x[40:90, 4:] = [0, 0, 0, 1]
    fitted = fit_regression(make_regression_spec("least_squares", gaps="mark"), rows.divide())
    design = np.column_stack([np.ones(900), rows.x[:, [0, 1, 2, 5, 6, 7]]])
    np.testing.assert_allclose(fitted.get_results()[0], np.linalg.lstsq(design, rows.y)[0], rtol=1e-9)
    assert [*fitted.get_states()][1:3] == ["age", "age=(missing)"]
    answers = fitted.learner.infer(fitted.model, rows.x.astype(np.float32))[:, 0]
    np.testing.assert_allclose(answers, design @ fitted.get_results()[0], atol=1e-5)


@pytest.mark.parametrize("family", FAMILIES)
def test_a_collinear_column_is_named_with_its_partners(family):
    fitted = fit_with_extra(family, lambda rows: 0.1 * rows.x[:, 0] - 0.3 * rows.x[:, 2] + 7)
    np.testing.assert_allclose(fitted.get_results(), read_expected(family), rtol=1e-6)
    assert fitted.get_states()["extra"] == "COLLINEAR"
    assert [fitted.learner.design.terms[term].name for term in fitted.fit.partners[-1] if term >= 0] == ["age", "dose"]


@pytest.mark.parametrize("family", FAMILIES)
def test_a_column_that_only_differs_between_clients_has_no_hazard_ratio(family):
    assert fit_with_extra(family, lambda rows: np.full(900, 3.7)).get_states()["extra"] == "CONSTANT"
    state = fit_with_extra(family, lambda rows: 0.1 + rows.client * 3.3).get_states()["extra"]
    assert state == ("CONSTANT" if family == "cox" else "ESTIMATED")


@pytest.mark.parametrize("family", ["logistic", "poisson", "cox"])
def test_separation_is_named_and_the_other_estimates_are_those_without_the_separated_rows(family):
    has_it = np.arange(900) >= 860
    never = lambda rows, _: np.where(has_it, -np.abs(rows.y) * (family == "cox"), rows.y)  # noqa: E731
    fitted = fit_with_extra(family, lambda _: has_it, never)
    assert fitted.fit.summary.status == Status.SEPARATED
    assert [name for name, state in fitted.get_states().items() if state == "SEPARATED"] == ["extra"]
    rows = make_patients(family)
    others = fit_regression(make_regression_spec(family), rows._make(one[~has_it] for one in rows).divide())
    np.testing.assert_allclose(fitted.get_results(), others.get_results(), rtol=1e-5)


def test_complete_separation_gives_no_estimate_for_its_column_and_still_a_model():
    fitted = fit_with_extra("logistic", lambda _: np.arange(900.0), lambda _, extra: 1.0 * (extra >= 450))
    assert (fitted.fit.summary.status, fitted.get_states()["extra"]) == (Status.SEPARATED, "SEPARATED")
    x = np.column_stack([make_patients("logistic").x, np.arange(900)]).astype(np.float32)
    assert fitted.learner.infer(fitted.model, x).argmax(1).tolist() == [0] * 450 + [1] * 450


def test_very_different_counts_take_few_rounds():
    dose = np.concatenate([np.zeros(20_000), np.ones(20)])
    counts = np.concatenate([np.arange(20_000) % 20 == 0, np.full(20, 5000)])
    fitted = fit_regression(make_regression_spec("poisson", 1), [make_batch(dose[:, None], counts)])
    assert fitted.fit.summary.status == Status.CONVERGED
    assert fitted.fit.summary.rounds <= 10
    np.testing.assert_allclose(fitted.get_results()[0], np.log([1 / 20, 5000 * 20]), rtol=1e-7)


@pytest.mark.parametrize("length", [3, 500])
def test_a_step_that_raises_the_loss_or_overflows_is_halved(length):
    clients = make_patients("poisson").divide()
    learner, best, _ = fit_regression(make_regression_spec("poisson"), clients)
    model = {**best, WORK + "weights": best[WORK + "previous"] + length}
    total = np.sum([learner.compute_sums(model, batch, Step(9, 0)).sums for batch in clients], axis=0)
    halved = learner.compute_next_model(model, total, Step(9, 0))
    np.testing.assert_allclose(halved[WORK + "weights"], best[WORK + "previous"] + length / 2)
    assert not learner.has_finished(halved, Step(9, 0))


@pytest.mark.parametrize("few", [1, 9])
def test_no_tensor_rests_on_a_small_group(few):
    rows = make_patients("least_squares")
    rows.x[:few, 4:] = 0
    is_rare = np.arange(900) % 100 < 1 if few == 9 else np.arange(900) == 77
    rows = rows._replace(x=np.column_stack([rows.x, 437 * is_rare]))
    fitted = fit_regression(make_regression_spec("least_squares", WITH_EXTRA), rows.divide())
    states = fitted.get_states()
    assert (states["extra"], states["ward=(other)"]) == ("SMALL", "SMALL")
    assert fitted.fit.term_rows[-2] == HIDDEN
    # The models are the same, to the last tensor that clients get, as if the rare rows were usual ones.
    rows.x[:few, 4] = 1
    rows.x[:, -1] = 0
    usual = fit_regression(make_regression_spec("least_squares", WITH_EXTRA), rows.divide())
    for name in ("fit_estimate", "fit_error", "linear_weight", WORK + "weights", WORK + "previous"):
        np.testing.assert_allclose(fitted.model[name], usual.model[name], rtol=1e-6)


@pytest.mark.parametrize(("small_groups", "state"), [("sources", "SMALL"), ("rows", "ESTIMATED")])
def test_the_rows_of_a_few_people_are_a_small_group(small_groups, state):
    rows = make_patients("least_squares")
    is_rare = rows.source < 9
    rows.x[is_rare, 4:] = 0
    rows = rows._replace(x=np.column_stack([rows.x, (rows.source >= 291) * np.arange(900)]))
    spec = make_regression_spec("least_squares", WITH_EXTRA, small_groups=small_groups)
    fitted = fit_regression(spec, rows.divide(has_sources=True))
    assert [fitted.get_states()[name] for name in ("ward=(other)", "extra")] == [state, state]
    assert fitted.fit.term_rows[-2] == (HIDDEN if small_groups == "sources" else 27)


def test_the_events_of_a_few_people_are_too_few():
    rows = make_patients("logistic")
    clients = rows._replace(y=1.0 * (rows.source < 9)).divide(has_sources=True)
    assert fit_regression(make_regression_spec("logistic"), clients).fit.summary.status == Status.TOO_FEW


def test_decimal_numbers_are_fitted_as_they_were_written():
    rng = np.random.default_rng(0)
    written = rng.integers(-999_999, 999_999, 5000) / 10.0 ** rng.integers(0, 12, 5000)
    np.testing.assert_array_equal(restore_decimals(written.astype(np.float32)), written)
    others = np.float32([0, -0.0, np.nan, 2**24 - 1, 3.4e38, 1e-45, *rng.normal(size=100)])
    assert restore_decimals(others).astype(np.float32).tobytes() == others.tobytes()


def test_a_small_first_level_is_not_the_reference_and_unknown_words_can_be_a_level():
    rows = make_patients("least_squares")
    is_first = np.flatnonzero(rows.x[:, 4])
    rows.x[is_first[5:], 4] = 0
    fitted = fit_regression(make_regression_spec("least_squares"), rows.divide())
    assert [*fitted.get_states().values()][3:] == ["SMALL", "REFERENCE", "ESTIMATED", "ESTIMATED"]
    design = np.column_stack([np.ones(900), rows.x[:, [0, 2, 6]], ~rows.x[:, 4:].any(1)])
    answers = fitted.learner.infer(fitted.model, rows.x.astype(np.float32))[:, 0]
    np.testing.assert_allclose(answers, design @ np.linalg.lstsq(design, rows.y)[0], atol=1e-5)


def test_a_small_class_is_not_fitted():
    rows = make_patients("logistic")
    rows = rows._make(np.concatenate([one, one[:4]]) for one in rows)
    labels = np.append(rows.y[:900] + 1, np.zeros(4))
    fitted = fit_regression(make_regression_spec("classes"), rows._replace(y=labels).divide())
    np.testing.assert_allclose(fitted.get_results(), read_expected("logistic"), rtol=1e-6)
    assert (fitted.fit.classes[0], fitted.fit.summary.rows) == (HIDDEN, 900)


@pytest.mark.parametrize(
    ("family", "rows"), [("logistic", 24), ("least_squares", 19), ("least_squares", 39), ("cox", 39)]
)
def test_too_few_rows_end_the_run_without_a_coefficient(family, rows):
    x = np.random.default_rng(0).normal(size=(rows, 30))
    fitted = fit_regression(make_regression_spec(family, 30), [make_batch(x, make_patients(family).y[:rows])])
    assert not fitted.fit.estimate.any()
    assert not fitted.model[WORK + "weights"][1:].any()
    with pytest.raises(DataInvalid, match="too few rows for a regression"):
        fitted.learner.check_result(fitted.model, Step(2, 0))


def test_the_column_whose_gaps_leave_too_few_rows_is_named():
    rows = make_patients("logistic")
    rows.x[5:, 3] = 1
    fitted = fit_regression(make_regression_spec("logistic"), rows.divide())
    with pytest.raises(DataInvalid, match="most gaps are in dose"):
        fitted.learner.check_result(fitted.model, Step(1, 0))


@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize("missed", [1, 2, 4])
def test_a_client_that_misses_a_round_changes_nothing(family, missed):
    clients = make_patients(family).divide()
    fitted = fit_regression(make_regression_spec(family), lambda number: clients[number == missed :])
    assert fitted.fit.summary.status == Status.CONVERGED
    np.testing.assert_allclose(fitted.get_results(), read_expected(family), rtol=1e-6)


def test_after_a_client_has_left_the_fit_is_that_of_the_others():
    clients = make_patients("logistic").divide()
    fitted = fit_regression(make_regression_spec("logistic"), lambda number: clients[number > 3 :])
    others = fit_regression(make_regression_spec("logistic"), clients[1:])
    np.testing.assert_allclose(fitted.get_results(), others.get_results(), rtol=1e-6)
    assert fitted.fit.summary.rows == 600


def test_the_sums_of_a_survival_task_depend_only_on_the_order_of_the_times():
    rows = make_patients("cox")
    fitted = fit_regression(make_regression_spec("cox"), rows.divide())
    for step in (Step(1, 0), Step(3, 0)):
        sums = [
            fitted.learner.compute_sums(fitted.model, one.divide()[0], step).sums
            for one in (rows, rows._replace(y=rows.y**3))
        ]
        np.testing.assert_array_equal(*sums)


@pytest.mark.parametrize("family", FAMILIES)
def test_the_model_answers_by_its_coefficients_also_as_a_file(family, tmp_path):
    rows = make_patients(family)
    fitted = fit_regression(make_regression_spec(family), rows.divide())
    x = rows.x[:50].astype(np.float32)
    # A missing number counts as the task's mean, and a missing category as the mixture of all.
    x[0] = 60, 1, 1, 1, 0, 0, 0, 1
    terms = x[:, [0, 2, 5, 6]].astype(np.float64)
    terms[0, 2:] = rows.x[:, 5:7].mean(0)
    estimates = read_expected(family)[0]
    if family == "cox":
        expected = (terms - rows.x[:, [0, 2, 5, 6]].mean(0)) @ estimates[:, None]
    else:
        expected = np.column_stack([np.ones(50), terms]) @ estimates.reshape(-1, 5).T
    if FAMILIES[family][0] == "classification":
        expected = np.column_stack([np.zeros(50), expected])
    expected = np.exp(expected) if family in ("poisson", "cox") else expected
    published = {name: one for name, one in weights.decode(weights.encode(fitted.model)).items() if WORK not in name}
    np.testing.assert_allclose(fitted.learner.infer(published, x), expected, atol=1e-5)
    (tmp_path / "model.tflite").write_bytes(fitted.learner.export(published))
    frozen = FrozenModel(tmp_path / "model.tflite", in_place=True)
    output = "logits" if FAMILIES[family][0] == "classification" else "numbers"
    np.testing.assert_allclose([frozen.run(row, output) for row in x], expected, atol=1e-5)


@pytest.mark.parametrize("family", FAMILIES)
def test_false_totals_give_a_finite_model(family):
    clients = make_patients(family).divide(has_sources=True)
    fitted = fit_regression(make_regression_spec(family), clients)
    learner = fitted.learner
    true = np.sum([learner.compute_sums(fitted.model, batch, Step(2, 0)).sums for batch in clients], axis=0)
    rng = np.random.default_rng(1)
    for share in (0.001, 0.003, 0.01, 0.1, 1) * 6:
        model = fitted.model
        for number in (2, 3, 1):
            false = rng.integers(-(2**62), 2**62, len(true)) >> rng.integers(0, 62, len(true))
            total = np.where(rng.random(len(true)) < share, false, true)
            model = learner.compute_next_model(model, total, Step(number, 0))
            assert all(np.isfinite(one).all() for one in model.values())
            learner.read_fit(model)


def test_sums_keep_all_their_digits_and_stay_within_a_limb():
    values = np.array([0, 1 / 3, -1e-14, 9.9e30, -9.9e30, 12345.678])
    limbs = split_sums(values, 6)
    assert np.abs(limbs).max() <= MAX_LIMB
    np.testing.assert_array_equal(read_sums(limbs + limbs), 2 * values)


def test_the_terms_of_a_date_are_named():
    columns = Columns(Date("visit", ["year", "season"], gaps=True), Category("sex", ["f"]))
    spec = make_regression_spec("logistic", columns, gaps="mark")
    assert [term.name for term in RegressionLearner(spec, spec.learner.settings).design.terms] == [
        "(intercept)",
        "visit (year)",
        "visit (season, sine)",
        "visit (season, cosine)",
        "visit=(missing)",
        "sex=f",
        "sex=(other)",
    ]


@pytest.mark.parametrize(
    ("spec", "settings", "message"),
    [
        (make_spec(Columns(Text("note", 8))), {}, "free text in note"),
        (make_spec(3, "multilabel", 2), {}, "one class or one number"),
        (make_spec(3, "regression", 2), {}, "one class or one number"),
        (make_spec(3, "classification", 2, "balanced"), {}, "`class_weight` would distort"),
        (make_spec(3, "classification", 2), {"counts": True}, "`counts=True` is for a label with numbers"),
        (make_spec(100, "classification", 6), {}, "606 coefficients"),
    ],
)
def test_a_task_that_no_regression_suits_is_refused(spec, settings, message):
    with pytest.raises(TaskInvalid, match=message):
        RegressionLearner(spec, settings)


@pytest.mark.parametrize(
    ("family", "change", "message"),
    [
        ("poisson", {"y": -np.ones(300, np.float32)}, "a label is negative"),
        ("least_squares", {"y": np.full(300, 1e13, np.float32)}, "change the unit"),
        ("logistic", {"x": np.tile(np.float32([1e20, 0, 1, 0, 1, 0, 0, 0]), (300, 1))}, "age has a number that is too"),
    ],
)
def test_values_that_the_sums_cannot_hold_are_refused(family, change, message):
    with pytest.raises(DataInvalid, match=message):
        fit_regression(make_regression_spec(family), [replace(make_patients(family).divide()[0], **change)])
