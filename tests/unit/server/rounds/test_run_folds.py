"""A run whose clients all train states the result for new clients, from folds of them."""

from dataclasses import replace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import DataIndex, Manifest, PublishModelRequest, TensorSpec
from edgetrain.contracts.datasets import CLIENT_FOLDS, KNOWN_CLIENTS
from edgetrain.federated import weights
from edgetrain.importing.task_data import store_part
from edgetrain.inputs import Sound
from edgetrain.models.evaluation.verdicts import read_published_result, verdict_on
from edgetrain.models.runtime.metrics.client_folds import deal_clients
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from edgetrain.server.rounds import run_folds
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.train_client import ProgramCache
from edgetrain.storage.base import read_record
from tests.helpers import linear
from tests.helpers.rounds.federation import RUN, put_data, put_program
from tests.helpers.rounds.privacy import world

OWNERS = np.repeat(np.arange(5), 200)
IS_TEST = np.arange(1000) % 10 == 0


def make_patients(common=1.5):
    """Return inputs and labels.

    The illness shows by `common` in the last input, and clearly in each patient's own one.
    """
    rng = np.random.default_rng(3)
    y = np.int32(rng.random(1000) < 0.4)
    signs = np.hstack([5 * np.eye(5)[OWNERS], np.full((1000, 1), common)])
    return np.float32(y[:, None] * signs + rng.normal(size=signs.shape)), y


def publish(x, y, *, has_folds=True, spec=None, **options):
    """Return the stores after a run on these examples, and its version."""
    spec = spec or linear.make_spec(6, int(y.max()) + 1)
    made = replace(world(), programs=ProgramCache(lambda *_: linear.Program(spec)))
    data = made.stores.data
    put_program(made.stores, made=spec)
    put_data(made.stores, clients=0, source={"kind": "csv", **({CLIENT_FOLDS: True} if has_folds else {})})

    def store(key_of, client, rows):
        body = weights.encode({"x": x[rows], "label": y[rows]})
        return store_part(data, key_of("toy", "d1", client), client, body, int(rows.sum()))

    index = read_record(data, keys.dataset_index("toy", "d1"), DataIndex)
    test = store(keys.client_test_data, "all", IS_TEST)
    parts = {
        "clients": tuple(store(keys.client_data, f"p{at}", (at == OWNERS) & ~IS_TEST) for at in range(5)),
        "client_tests": tuple(store(keys.client_test_data, f"p{at}", (at == OWNERS) & IS_TEST) for at in range(5)),
        "test": index.test.model_copy(update={"key": test.key, "sha256": test.sha256}),
        "test_examples": test.num_examples,
    }
    data.put(keys.dataset_index("toy", "d1"), index.model_copy(update=parts).model_dump_json().encode())
    made.start(**{"clients_per_round": None, "seed": 4, **options})
    made.play()
    published = publish_model(made.stores, PublishModelRequest(run_id=RUN))
    return made.stores, read_record(made.stores.models, published.manifest_key, Manifest)


def predict_left_out(fit_and_predict, x, y):
    """Return the answers for each patient of a model that has learned from the others' training examples."""
    others = [(at != OWNERS) & ~IS_TEST for at in range(5)]
    return np.concatenate([fit_and_predict(x[rows], y[rows], x[at == OWNERS]) for at, rows in enumerate(others)])


def test_the_figures_for_new_clients_are_those_of_scikit_learn():
    from sklearn.discriminant_analysis import LinearDiscriminantAnalysis

    x, y = make_patients()
    answers = predict_left_out(lambda x, y, new: LinearDiscriminantAnalysis().fit(x, y).predict(new), x, y)
    verdict = verdict_on(publish(x, y)[1])
    assert verdict.new_clients.scores["accuracy"] == pytest.approx((answers == y).mean(), abs=0.01)
    assert verdict.new_clients.classes["1"].recall == pytest.approx(answers[y == 1].mean(), abs=0.02)
    assert verdict.new_clients.classes["1"].recall < 0.5 < 0.7 < verdict.assessment.classes["1"].recall


@pytest.mark.parametrize("masked", [False, True])
def test_the_verdict_and_the_report_begin_with_new_clients(masked):
    def solve(x, y, new):
        kernel, bias = linear.solve(linear.make_spec(6, 2), x, y)
        return (new @ kernel + bias).argmax(1)

    x, y = make_patients()
    answers = predict_left_out(solve, x, y)
    stores, manifest = publish(x, y, secure_aggregation=masked)
    verdict = verdict_on(manifest)
    accuracy = (answers == y).mean()
    assert verdict.summary.startswith(f"For new clients, its accuracy is {100 * accuracy:.1f} % on 1,000 test examples")
    assert f"it finds {answers[y == 1].sum()} of {y.sum()}." in verdict.summary
    assert (verdict.caveats, verdict.warning) == ((), None)
    assert read_published_result(manifest, is_imported=False).metrics == {"accuracy": accuracy}
    assert read_published_result(manifest).metrics == manifest.metrics
    page = report(read_facts(stores, RUN))
    places = [page.index(words) for words in ("for new clients", "for known clients", ">New clients", ">Known clients")]
    assert places == sorted(places)


def test_data_of_earlier_imports_give_the_same_model_and_their_earlier_record():
    (_, earlier), (_, folded) = (publish(*make_patients(), has_folds=one) for one in (False, True))
    assert earlier.files == folded.files
    assert "new_clients" not in earlier.lineage.model_dump_json()
    assert verdict_on(earlier).summary.startswith("Its accuracy")
    assert not verdict_on(earlier).caveats


def test_a_model_that_only_suits_known_clients_is_poor():
    verdict = verdict_on(publish(*make_patients(common=0))[1])
    assert verdict.is_poor
    assert verdict.warning.startswith("Warning: for new clients, this model is no better than")


def test_a_client_is_not_new_in_what_another_has_trained_on():
    x, y = make_patients()
    x[201:206] = x[1:6]
    y[201:206] = y[1:6]
    verdict = verdict_on(publish(x, y)[1])
    assert verdict.new_clients.examples == 990
    assert "This leaves out 10 examples that another client has, too." in verdict.summary


def test_a_class_of_one_client_is_named_and_not_counted():
    x, y = make_patients()
    y[:50] = 2
    verdict = verdict_on(publish(x, y)[1])
    assert verdict.new_clients.examples == 950
    assert "This leaves out 2, which too few clients have." in verdict.summary


def test_large_data_are_sampled_and_copies_are_not_tested(monkeypatch):
    monkeypatch.setattr(run_folds, "MAX_EXAMPLES", 450)
    monkeypatch.setattr(run_folds, "find_encoding_settings", lambda _: Sound(copies=2))
    assert verdict_on(publish(*make_patients())[1]).new_clients.examples == 450 // 3 + 50


@pytest.mark.parametrize(
    ("options", "limit", "reason"),
    [
        ({"clients_per_round": 1}, None, "too few clients"),
        ({}, "MAX_SECONDS", "take too long"),
        ({}, "MAX_CLIENT_BYTES", "too large"),
    ],
)
def test_a_run_without_folds_says_why_and_names_the_remedy(monkeypatch, options, limit, reason):
    if limit is not None:
        monkeypatch.setattr(run_folds, limit, -1)
    verdict = verdict_on(publish(*make_patients(), **options)[1])
    assert verdict.new_clients is None
    assert verdict.caveats[0] == KNOWN_CLIENTS
    assert reason in verdict.caveats[1]


def test_a_private_run_reads_no_examples_for_folds():
    stores, _ = publish(*make_patients())
    run = read_facts(stores, RUN).record
    known = object()
    private = run.model_copy(update={"input": run.input.model_copy(update={"example_privacy": object()})})
    assert run_folds.add_new_clients(stores, None, None, private, None, known, 0) is known


def test_the_clients_of_a_rare_class_are_in_different_folds():
    folds = deal_clients([{0, 1} if at % 5 == 0 else {0} for at in range(25)])
    assert sorted(at for fold in folds for at in fold) == [*range(25)]
    assert [sum(at % 5 == 0 for at in fold) for fold in folds] == [1] * 5


def test_new_clients_of_a_regression_have_their_naive_answer():
    x, _ = make_patients()
    y = x[:, [2]] + np.float32(0.1) * x[:, [5]]
    label = TensorSpec(name="label", shape=(1,))
    spec = linear.make_spec(6, 1, "regression", y=(label,), loss="mean_squared_error", metrics=("mae",))
    verdict = verdict_on(publish(x, y, spec=spec)[1])
    for found, rows in ((verdict.new_clients, slice(None)), (verdict.assessment, IS_TEST)):
        assert found.naive["input 3"]["mean_absolute_error"] == pytest.approx(0.1 * np.abs(x[rows, 5]).mean())
