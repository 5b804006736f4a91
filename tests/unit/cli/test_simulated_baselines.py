"""What federating is worth. The trainer learns the mean of its labels, so each figure can be computed by hand."""

import json
import shlex

import numpy as np
import pytest
from safetensors.numpy import load_file

import edgetrain
from edgetrain.contracts import ClientSettings, TaskSpec, TensorSpec
from edgetrain.models.runtime.metrics import evaluation
from edgetrain.models.runtime.metrics.tallies import tally_answers, tally_size
from edgetrain.simulation.baselines import measuring, rows
from edgetrain.simulation.baselines.differences import compare_tallies, count_gains
from tests.helpers.fakes.workers import without_workers
from tests.helpers.personal import LEVELS, make_prices

__all__ = ["without_workers"]  # a fixture

MEAN = """import numpy as np
kind, example_shape, labels = "regression", (1,), ["level"]
def initial_weights():
    return {"body.unused": np.zeros(1), "head.mean": np.zeros(1)}
def train(weights, x, y):
    return weights | {"head.mean": y.mean(0)}
def predict(weights, x):
    return np.tile(weights["head.mean"], (len(x), 1))
"""
MAE = "mean_absolute_error"
RNG = np.random.default_rng(0)
DATA = {
    name: (RNG.random((size, 1)), RNG.normal(level, 0.05, (size, 1)))
    for name, size, level in (("a", 100, 0), ("b", 200, 1), ("c", 300, 3))
}


@pytest.fixture
def simulate(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "mean.py").write_text(MEAN)
    usual = {"data": DATA, "rounds": 2, "seed": 3, "processes": 1, "progress": False, "baselines": True}
    return lambda **options: edgetrain.simulate("mean.py", **usual | options)


def test_each_row_has_its_own_figure_and_the_model_keeps_its_bytes(simulate, tmp_path):
    result = simulate(folder="out", secure_aggregation=True)
    plain = simulate(baselines=None)
    assert (plain.baselines, plain.run.model.sha256) == (None, result.run.model.sha256)
    index = json.loads(next(tmp_path.glob("out/data/**/index.json")).read_text())
    train, test = (
        {one["client"]: load_file(f"out/data/{one['key']}")["y"] for one in index[part]}
        for part in ("clients", "client_tests")
    )
    for row, teaches in (("pooled", lambda *_: True), ("alone", str.__eq__), ("new_client", str.__ne__)):
        errors = [
            y - np.concatenate([train[one] for one in train if teaches(one, name)]).mean() for name, y in test.items()
        ]
        found = getattr(result.baselines, row)
        assert found.metrics[MAE] == pytest.approx(np.abs(np.concatenate(errors)).mean(), abs=1e-4), row
        assert found.federated[MAE] == pytest.approx(result.history[MAE][-1], abs=1e-4), row
    assert not result.baselines.new_client.is_due_to_size
    assert (result.baselines.alone.gaining, result.baselines.alone.losing) == (0, 3)
    assert "about as good as pooling the data; clients do better alone" in (tmp_path / "out/report.html").read_text()


def test_an_advised_command_keeps_the_users_options_and_helps(simulate, edgetrain_, tmp_path):
    (tmp_path / "my data").mkdir()
    for name, (x, y) in DATA.items():
        np.savez(f"my data/{name}.npz", x=x, y=y)
    typed = [
        "simulate",
        "--task",
        "mean.py",
        "--npz",
        "my data",
        "--baselines",
        "--cores",
        "1",
        "--json",
        "--input",
        "-",
        "--out",
    ]
    first = edgetrain_(*typed, "out", stdin='{"rounds": 2}')
    command = first.document["baselines"]["advice"][0]["command"]
    _, *words, _, document = shlex.split(command)
    assert command in first.stderr
    assert (words, document) == ([*typed, "out-local-layers", "--local-layers", "head"], '{"rounds": 2}')
    second = edgetrain_(*words, stdin=document).document["baselines"]
    assert (second["alone"]["outcome"], second["pooled"]["outcome"], second["advice"]) == ("similar", "worse", [])


def test_if_clients_do_better_alone_the_next_command_has_personal(edgetrain_, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "data").mkdir()
    for client in LEVELS:
        make_prices(client).to_csv(f"data/{client}.csv", index=False)
    typed = ["simulate", "--task", "prices", "--csv", "data", "--model", "trees", "--rounds", "20", "--json"]
    first = edgetrain_(*typed).document["baselines"]
    assert (first["advice"][0]["options"], first["alone"]["outcome"]) == ({"personal": True}, "better")
    _, *words = shlex.split(first["advice"][0]["command"])
    assert words == [*typed, "--personal"]
    assert edgetrain_(*words).document["baselines"]["personal"]["outcome"] == "better"


def test_a_failure_and_an_interrupt_keep_the_run_and_the_finished_rows(simulate, monkeypatch, tmp_path):
    for name, error in (("measure_pooled", MemoryError("full")), ("measure_new_client", KeyboardInterrupt())):

        def fail(_rows, error=error):
            raise error

        monkeypatch.setattr(rows.Rows, name, fail)
    monkeypatch.setattr(rows, "MAX_ALONE", 2)
    found = simulate(folder="out").baselines
    assert (found.pooled.reason, found.new_client.reason) == ("MemoryError: full", "interrupted")
    assert "of 2 of the 3 clients" in (tmp_path / "out/report.html").read_text()
    assert (tmp_path / "out/state_dict.safetensors").exists()


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"data": {"a": DATA["a"]}}, "only one client"),
        ({"test": DATA["a"]}, "belong to no client"),
    ],
)
def test_a_row_without_a_figure_says_why(simulate, options, reason):
    found = simulate(**options).baselines
    assert reason in found.alone.reason
    assert reason in found.new_client.reason
    assert bool(found.pooled.metrics) == (found.clients > 1)


def test_with_test_clients_each_clients_own_model_is_measured_on_them(simulate):
    found = simulate(test_clients=["b"]).baselines
    errors = [np.abs(DATA["b"][1] - DATA[name][1].mean()).mean() for name in "ac"]
    assert found.alone.metrics[MAE] == pytest.approx(np.mean(errors), abs=1e-4)
    assert (found.alone.examples, found.alone.gaining, found.alone.losing) == (200, 1, 1)
    assert "with test clients" in found.new_client.reason
    assert found.pooled.metrics


@pytest.mark.parametrize(("levels", "outcome"), [((1, 9), "unclear"), ((0.9, 0.95, 1, 1.05, 1.1, 1), "worse")])
def test_many_rows_of_a_few_test_clients_do_not_show_that_federating_helps(simulate, levels, outcome):
    """The run answers 1, and each own model 0 or 2. At the level 9, they are as good on average."""
    names = [f"test{number}" for number in range(len(levels))]
    of_clients = {f"client{number}": number % 2 * 2 for number in range(10)} | dict(zip(names, levels, strict=True))
    data = {name: (RNG.random((200, 1)), RNG.normal(level, 0.01, (200, 1))) for name, level in of_clients.items()}
    if outcome == "unclear":  # over the models alone, the loss would be clear
        data["test1"] = tuple(part[:60] for part in data["test1"])
    assert simulate(data=data, test_clients=names).baselines.alone.outcome == outcome


def test_a_recipe_is_chosen_on_whole_sources(simulate, monkeypatch):
    marked = []
    monkeypatch.setattr(rows.SideRuns, "read_training_sources", lambda side: np.arange(count_training(side)) // 10)
    monkeypatch.setattr(
        rows.Rows, "_choose_recipe", lambda own, one, _: marked.append(own._mark_validation()) or one[0]
    )
    simulate()
    held = marked[0][: len(marked[0]) // 10 * 10].reshape(-1, 10)
    assert (np.ptp(held * 1, axis=1).any(), round(held.mean(), 1)) == (False, 0.2)


def count_training(side):
    return sum(member.num_examples for member in side.index.clients)


def test_the_test_set_does_not_choose_the_pooled_model(simulate, monkeypatch):
    """The other recipe always answers 9, which suits only the test set."""
    other = rows.Recipe(None, ClientSettings(epochs=7), 1)
    nine = {"body.unused": np.float32([0]), "head.mean": np.float32([9])}
    train = rows.SideRuns.train
    monkeypatch.setattr(rows.SideRuns, "train", lambda *given: nine if given[1] is other else train(*given))
    monkeypatch.setattr(rows, "list_pooled", lambda *_: [other])
    monkeypatch.setattr(measuring.FinishedRun, "is_pooled", True)
    pooled = simulate(test=(np.zeros((40, 1)), np.full((40, 1), 9.0))).baselines.pooled
    assert pooled.metrics[MAE] == pooled.federated[MAE] > 7


@pytest.mark.parametrize(("answer", "is_shown"), [(8, True), (-8, False)])
def test_many_examples_get_one_pooled_training_unless_it_is_worse_than_the_run(simulate, monkeypatch, answer, is_shown):
    other = rows.Recipe(None, ClientSettings(epochs=7), 1)
    model = {"body.unused": np.float32([0]), "head.mean": np.float32([answer])}
    sizes = []

    def train(_side, _recipe, _client, examples):
        sizes.append(len(examples[0]))
        return model

    monkeypatch.setattr(rows.SideRuns, "train", train)
    monkeypatch.setattr(rows, "list_pooled", lambda *_: [other])
    monkeypatch.setattr(rows, "MAX_TRIED_EXAMPLES", 599)
    monkeypatch.setattr(measuring.FinishedRun, "is_pooled", True)
    pooled = simulate(test=(np.zeros((40, 1)), np.full((40, 1), 9.0))).baselines.pooled
    assert sizes == [600]
    assert (pooled.metrics[MAE], pooled.outcome) == ((1, "better") if is_shown else (pooled.federated[MAE], "similar"))


def test_the_model_for_new_clients_takes_turns_on_parts_of_the_other_clients_examples(simulate, monkeypatch):
    federate = rows.SideRuns.federate
    found = []

    def watch(side, recipe, clients):
        parts = dict(clients)
        model = federate(side, recipe, parts.items())
        if recipe.input.cohorts:
            found.append((recipe.input.cohorts, [y["y"] for _, y in parts.values()], model["head.mean"]))
        return model

    monkeypatch.setattr(rows.SideRuns, "federate", watch)
    monkeypatch.setattr(rows, "MIN_STEP_EXAMPLES", 100)
    monkeypatch.setattr(rows, "MAX_PARTS", 2)
    monkeypatch.setattr(measuring.FinishedRun, "is_pooled", True)
    assert simulate(rounds=3).baselines.new_client.reason is None
    levels = set()
    for cohorts, (first, second), mean in found:
        assert cohorts == (("part0",), ("part1",), ("part0",))
        assert mean == pytest.approx(first.mean(), abs=1e-4)
        assert np.intersect1d(first, second).size < 3  # a few labels are equal by chance
        assert {*first.round().ravel()} == {*second.round().ravel()}  # each part has examples of both other clients
        levels.add(frozenset(first.round().ravel().tolist()))
    assert levels == {frozenset(pair) for pair in ((0, 1), (0, 3), (1, 3))}


@pytest.mark.parametrize("has_own_levels", [True, False])
def test_fewer_examples_are_not_mistaken_for_recognising_clients(tmp_path, monkeypatch, has_own_levels):
    """Either each client has its own input and label, or only all clients together fill two leaves."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "steps.py").write_text(
        "from edgetrain import Trees\nfrom edgetrain.contracts import TensorSpec\n"
        "kind, labels, x = 'regression', ('y',), TensorSpec(name='x', shape=(1,))\n"
        f"learner = Trees(version=1, depth=3, min_examples={5 if has_own_levels else 290})"
    )
    inputs = np.random.default_rng(0).random((4, 200, 1))
    data = {f"c{at}": (x + at, 0 * x + at % 2) if has_own_levels else (x, x.round()) for at, x in enumerate(inputs)}
    found = edgetrain.simulate("steps.py", data=data, rounds=6, processes=1, progress=False, baselines=True).baselines
    assert found.new_client.outcome == "worse"
    assert any("recognises" in one.text for one in found.advice) == has_own_levels
    assert ("more data may help" in found.conclusion) != has_own_levels


def test_a_private_run_has_baselines_only_on_request_and_in_no_file(simulate, monkeypatch, tmp_path):
    monkeypatch.setattr("edgetrain.simulation.baselines.measuring.FinishedRun.is_cheap", True)
    private = {"noise_multiplier": 1.0, "privacy_clip_norm": 1.0}
    assert simulate(baselines=None, **private).baselines is None
    found = simulate(folder="out", **private).baselines
    assert found.alone.metrics[MAE] < 0.1
    assert "Epsilon does not cover" in found.caveats[0]
    files = b"".join(file.read_bytes() for file in tmp_path.glob("out/**/*") if file.is_file())
    assert b"trained alone" not in files
    assert b"new_client" not in files


@pytest.mark.parametrize(
    ("examples", "wins", "losses", "outcome"),
    [
        (10, 9, 0, "unclear"),
        (50, 6, 2, "unclear"),
        (1000, 120, 40, "better"),
        (1000, 40, 120, "worse"),
        (1000, 10, 0, "similar"),
    ],
)
def test_a_difference_counts_if_it_is_neither_chance_nor_small(examples, wins, losses, outcome):
    x = TensorSpec(name="x", shape=(1,))
    y = TensorSpec(name="y", shape=())
    about = {"task": "t", "title": "", "model": "", "program_batch": 1, "loss": "softmax_cross_entropy"}
    spec = TaskSpec(**about, x=x, y=(y,), weights=(), labels=("a", "b"), metrics=("accuracy",), client=ClientSettings())
    order = np.random.default_rng(0).permutation(examples).reshape(10, -1)
    wrong = order >= examples - losses, order < wins

    def tally(is_wrong):
        piece = evaluation.Tested(np.zeros(len(is_wrong), int), np.eye(2, dtype="f4")[is_wrong * 1], None, 0.0)
        return tally_answers(spec, [piece], len(is_wrong))[: tally_size(spec)]

    pairs = [(tally(own), tally(run)) for own, run in zip(*wrong, strict=True)]
    assert compare_tallies(spec, pairs).outcome == outcome
    assert count_gains(spec, [pairs]) == {"gaining": losses > wins, "losing": wins > losses}


@pytest.mark.parametrize(("rare", "outcome"), [(10, "unclear"), (100, "worse")])
def test_a_difference_below_the_worth_of_one_rare_example_is_unclear(rare, outcome):
    """Both models find all rare examples, and the baseline has false alarms on 6 % of the others."""
    x = TensorSpec(name="x", shape=(1,))
    y = TensorSpec(name="y", shape=())
    about = {"task": "t", "title": "", "model": "", "program_batch": 1, "loss": "softmax_cross_entropy"}
    about |= {"labels": ("a", "b"), "metrics": ("balanced_accuracy",), "client": ClientSettings()}
    spec = TaskSpec(**about, x=x, y=(y,), weights=())
    truth = np.repeat([0, 1], [100, rare // 10])

    def tally(answers):
        piece = evaluation.Tested(truth, np.eye(2, dtype="f4")[answers], None, 0.0)
        return tally_answers(spec, [piece], len(truth))[: tally_size(spec)]

    with_alarms = np.concatenate([np.ones(6, int), truth[6:]])
    row = compare_tallies(spec, [(tally(with_alarms), tally(truth))] * 10)
    assert row.metrics["balanced_accuracy"] == pytest.approx(0.97)
    assert (row.outcome, row.margin) == (outcome, pytest.approx(0.5 / rare))
