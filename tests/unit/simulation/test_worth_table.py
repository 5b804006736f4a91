"""The table "What federating is worth": how it reads, and how many clients it tests."""

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.contracts.baselines import Baseline, Baselines, PersonalBaseline
from edgetrain.server.reports.baselines import build_section, conclude, explain_personal_score, list_lines
from edgetrain.simulation.baselines import differences, rows
from edgetrain.simulation.baselines.training import SideRuns
from tests.helpers.fakes.workers import without_workers

__all__ = ["without_workers"]  # a fixture

MAE = "mean_absolute_error"


def make_row(own: float, run: float, examples: int, clients: int = 0, kind=Baseline, **fields) -> Baseline:
    names = tuple(map(str, range(clients)))
    return kind(metrics={MAE: own}, federated={MAE: run}, examples=examples, clients=names, **fields)


def make_table(**changes) -> Baselines:
    choices = {"continued": 2, "alone": 1, "shared": 5}
    found = {
        "federated": make_row(5.59, 5.59, 56),
        "pooled": make_row(5.59, 5.59, 56, outcome="similar"),
        "alone": make_row(5.37, 5.59, 56, 8, outcome="unclear", gaining=3, losing=5),
        "personal": make_row(6.07, 5.59, 56, 8, PersonalBaseline, outcome="unclear", choices=choices),
        "new_client": make_row(6.18, 4.25, 28, 4, outcome="worse"),
    }
    table = Baselines(metric=MAE, clients=8, is_personal=False, **found | changes)
    return table.model_copy(update={"conclusion": conclude(table)})


def test_each_score_of_the_shared_model_stands_once_below_its_test_examples():
    assert list_lines(make_table()) == [
        "What federating is worth (mean absolute error, lower is better):",
        "  Tested on 56 examples:",
        "    the shared model                               5.59",
        "    a model trained on all data in one place       5.59",
        "    each client's model, trained alone             5.37  better for 5 clients, worse for 3",
        (
            "    personal models                                6.07  3 tested clients have a personal model, "
            "and 5 keep the shared one"
        ),
        "  Tested on 28 examples of 4 of the 8 clients:",
        "    the shared model                               4.25",
        "    the shared model if the client had not joined  6.18",
        "Federating is about as good as pooling the data; the model is worse for new clients. "
        "The test is too small to tell whether clients gain by federating. "
        "Personal models are not clearly different from the shared one.",
    ]
    assert "can also differ at clients that keep the shared model" in explain_personal_score(make_table())[0]


def test_rows_without_figures_share_a_sentence_in_the_terminal_and_the_report():
    missing = Baseline(reason="there is only one client")
    table = make_table(alone=missing, new_client=missing)
    sentence = "Not measured for each client alone or new clients: there is only one client."
    assert f"  {sentence}" in list_lines(table)
    assert sentence in build_section(table)


@pytest.fixture
def simulate(tmp_path, monkeypatch):
    """Simulate 20 clients, each with about 6 test examples, of which 10 train alone at first."""
    monkeypatch.chdir(tmp_path)
    rng = np.random.default_rng(0)
    sizes = rng.random((20, 80))
    data = {
        f"c{at}": pd.DataFrame({"size": size, "label": size + rng.normal(0, 0.1, 80)}) for at, size in enumerate(sizes)
    }
    given = {"data": data, "model": "trees", "rounds": 5, "processes": 1, "progress": False, "personal": True}

    def run(first_outcome: str, **options) -> Baselines:
        measure = rows.Rows.measure_alone
        with monkeypatch.context() as patch:
            patch.setattr(
                rows.Rows, "measure_alone", lambda one: measure(one).model_copy(update={"outcome": first_outcome})
            )
            return edgetrain.simulate("sizes", **given, **options).baselines

    return run


def test_more_small_clients_train_alone_only_if_the_first_ones_cannot_tell(simulate, monkeypatch):
    assert len(simulate("worse").alone.clients) == 10
    trained = []
    train = SideRuns.train
    monkeypatch.setattr(SideRuns, "train", lambda *given: trained.append(given[2]) or train(*given))
    found = simulate("unclear")
    assert len(found.alone.clients) == 20
    assert (found.personal.clients, found.alone.examples) == (found.alone.clients, found.federated.examples)
    assert found.alone.federated[MAE] == pytest.approx(found.federated.metrics[MAE])
    assert all(trained.count(client) <= 1 for client in found.alone.clients)
    assert not any("larger test" in caveat for caveat in found.caveats)


def test_large_clients_are_added_only_on_request_and_the_table_says_so(simulate, monkeypatch):
    monkeypatch.setattr(rows, "ALONE_TEST_EXAMPLES", 30)
    found = simulate("unclear")
    assert len(found.alone.clients) == 10
    assert any("larger test" in caveat for caveat in found.caveats)
    assert len(simulate("unclear", baselines=True).alone.clients) == 20


def test_personal_models_are_not_called_worse_for_clients_that_do_not_use_them(monkeypatch):
    """A tally is a sum of errors and a count. All losses are those of clients that keep the shared model in the end."""
    spec = type("Spec", (), {"score": MAE, "learner": None})
    monkeypatch.setattr(differences, "metrics_of", lambda _spec, tally, **_: {MAE: tally[0] / tally[1]})
    monkeypatch.setattr(differences, "examples_of", lambda tally: int(tally[1]))
    found = {str(at): [(np.array([20.0 if at else 9.0, 10]), np.array([10.0, 10]))] for at in range(8)}
    row = differences.compare_personal(spec, found, {"0"})
    assert (row.metrics[MAE], row.outcome, row.losing, row.gaining) == (149 / 80, "unclear", 1, 0)
    assert differences.compare_personal(spec, found, found.keys()).outcome == "worse"
