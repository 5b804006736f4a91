"""Private runs of generated and of `Linear` tasks: what they learn, and what they spend by another accountant."""

import re
import secrets
from collections import Counter
from contextlib import chdir

import dp_accounting
import numpy as np
import pandas as pd
import pytest
from keras import Input, Sequential, layers
from sklearn.linear_model import LinearRegression
from sklearn.metrics import r2_score

import edgetrain
from edgetrain import DataOptions, keys
from edgetrain.contracts import ClientSettings, ExamplePrivacy, Receipt, RunRecord
from edgetrain.contracts.scaling import SCALING_TENSOR
from edgetrain.datasets.tables.propose import propose_from_bounds
from edgetrain.errors import TaskInvalid
from edgetrain.federated import weights
from edgetrain.federated.scaling.next_model import compute_mean_noise
from edgetrain.models.evaluation.verdicts import SPENDS_MORE
from edgetrain.models.runtime.native.noise import SecretNoise
from edgetrain.models.runtime.private_steps import UNITS
from edgetrain.models.runtime.scaled_training import compute_scaled_change
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.base import read_record
from edgetrain.storage.folder import FolderStore
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.compiler.preparing import prepared
from edgetrain.tasks.registry import get_task
from tests.helpers.scaling import draw_houses

pytestmark = pytest.mark.tensorflow

CLIENTS = 3
PUBLIC = {
    "label_column": "price",
    "bounds": {"area": (0, 1000), "age": (0, 100), "price": (0, 4e6)},
    "categories": {"kind": ["flat", "house"]},
}
QUIET = {"processes": 1, "progress": False}


def make_table(count: int, seed: int) -> pd.DataFrame:
    x, y = draw_houses(count, seed)
    area = np.where(x[:, 1], np.nan, x[:, 0])
    return pd.DataFrame({"area": area, "age": x[:, 4], "kind": np.where(x[:, 3], "house", "flat"), "price": y[:, 0]})


@pytest.fixture(scope="module")
def houses(tmp_path_factory):
    """Return the folder of a simulation at epsilon 3 with masks, and its result."""
    folder = tmp_path_factory.mktemp("houses")
    make_table(3000, 0).to_csv(folder / "rows.csv", index=False)
    make_table(300, 1).to_csv(folder / "test.csv", index=False)
    data = DataOptions(csv="rows.csv", public_test="test.csv", clients=CLIENTS, **PUBLIC)
    with chdir(folder):
        options = {"example_epsilon": 3, "secure_aggregation": True, "run_id": "run", "folder": "kept"}
        result = edgetrain.simulate("homes", data=data, **options, **QUIET)
    return folder, result


@pytest.fixture(scope="module")
def built(houses):
    return load_or_build(get_task(str(houses[0] / "homes.py")))


def compute_change(built, client, size: int, round_number: int):
    """Return the change of the first weights by a client whose examples are all zero."""
    program = TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec)
    base = weights.decode(built.files[keys.WEIGHTS_FILE]) | {SCALING_TENSOR: np.zeros((3, 3), np.float32)}
    x = np.zeros((size, built.spec.x.size), np.float32)
    y = {"y": np.zeros((size, 1), np.float32)}
    return compute_scaled_change(program, base, x, y, client, round_number, deadline=np.inf, clock=lambda: 0).weights


def test_the_served_model_is_nearly_as_good_as_a_line_without_privacy(houses):
    rows = make_table(3000, 0).dropna()
    new = make_table(500, 2).dropna()
    inputs = [pd.get_dummies(table.drop(columns="price")) for table in (rows, new)]
    line = LinearRegression().fit(inputs[0], rows["price"]).score(inputs[1], new["price"])
    assert r2_score(new["price"], houses[1].predict(new.drop(columns="price")).values) > line - 0.1


def test_a_gap_gets_the_usual_value_and_not_the_middle_of_the_bounds(houses):
    new = make_table(2000, 3)
    gaps = new[new["area"].isna()]
    assert np.mean(houses[1].predict(gaps.drop(columns="price")).values) == pytest.approx(gaps["price"].mean(), rel=0.1)


def test_all_noise_that_a_client_draws_has_the_stated_epsilon_by_googles_accountant(houses, built, monkeypatch):
    folder, result = houses
    run = read_record(FolderStore(folder / "kept/runs"), keys.run_record("run"), RunRecord)
    drawn = Counter()
    fill = SecretNoise.fill

    def count_noise(noise, *arguments, **options):
        drawn[noise._sigma / UNITS] += 1
        return fill(noise, *arguments, **options)

    monkeypatch.setattr(SecretNoise, "fill", count_noise)
    for number in range(1, 61):
        compute_change(built, run.client, 10, number)
    ((multiplier, count),) = drawn.items()
    assert count == 60 * 2
    accountant = dp_accounting.pld.PLDAccountant(value_discretization_interval=1e-4)
    accountant.compose(dp_accounting.GaussianDpEvent(multiplier), count)
    assert accountant.get_epsilon(1e-5) == pytest.approx(result.run.rounds[-1].example_epsilon, abs=0.005)
    assert 2.98 < result.run.rounds[-1].example_epsilon <= 3


def test_the_run_verifies_and_its_version_has_no_scaling(houses):
    folder, result = houses
    verdict = verify_run(FolderStore(folder / "kept/runs"), FolderStore(folder / "kept/models"), "run")
    assert (verdict.findings, len(verdict.rounds)) == ((), 60)
    assert SCALING_TENSOR not in result.weights


def test_an_import_and_tasks_new_give_the_same_model_and_recipe(houses):
    def read_recipe(source):
        return re.findall(r"label_scale = .*|dp_sgd=[^)]*|layers\..*", source)

    generated = (houses[0] / "homes.py").read_text()
    assert read_recipe(generated) == read_recipe(propose_from_bounds(DataOptions(**PUBLIC)).source)
    assert len(read_recipe(generated)) == 7
    assert "optimizer_epsilon=0.06," in generated


@pytest.mark.parametrize("weighting", ["examples", "uniform"])
def test_the_server_knows_how_much_noise_the_clients_moments_have(houses, built, weighting):
    run = read_record(FolderStore(houses[0] / "kept/runs"), keys.run_record("run"), RunRecord)
    privacy = ExamplePrivacy(clip_norm=7, noise_multiplier=40, sampling_rate=0.5)
    client = run.client.model_copy(update={"example_privacy": privacy, "steps": 3})
    strategy = run.input.strategy.model_copy(update={"weighting": weighting})
    run = run.model_copy(update={"client": client, "input": run.input.model_copy(update={"strategy": strategy})})
    sizes = (10, 40)

    def measure(size):
        change = compute_change(built, client, size, 1)
        assert not any(values.any() for name, values in change.items() if name != SCALING_TENSOR)
        return change[SCALING_TENSOR]

    means = [np.average([*map(measure, sizes)], 0, sizes if weighting == "examples" else None) for _ in range(150)]
    receipts = [Receipt.model_construct(num_examples=size) for size in sizes]
    assert np.std(means, 0).mean() == pytest.approx(compute_mean_noise(run, receipts), rel=0.1)


@pytest.mark.parametrize("engine", ["native", "litert"])
def test_a_step_is_that_of_standardised_labels_and_the_loss_keeps_their_unit(built, engine):
    spec = built.spec
    first = weights.decode(built.files[keys.WEIGHTS_FILE])
    program = TrainingProgram(built.files[keys.PROGRAM_FILE], spec, engine)
    bias = spec.weights[-1].name
    assert spec.plan
    x = np.ones((2, spec.x.size), np.float32)
    y = np.float32([[3e5], [5e5]])
    errors = program.infer(first, x) - y
    expected = 0.1 * 2 * errors.mean() / spec.label_scale.deviation
    plain = program.train(first, x, {"y": y}, ClientSettings(steps=1), np.random.default_rng(0), deadline=None)
    assert (first[bias] - plain.weights[bias])[0] == pytest.approx(expected, rel=1e-3)
    assert plain.loss == pytest.approx(np.mean(errors**2), rel=1e-4)
    # No gradient reaches this clip norm, and with so many examples the noise is small.
    privacy = ExamplePrivacy(clip_norm=100, noise_multiplier=0.3, sampling_rate=1)
    many = np.tile(x, (1000, 1)), {"y": np.tile(y, (1000, 1))}
    noisy = program.train(first, *many, ClientSettings(steps=1, example_privacy=privacy), None, deadline=None)
    assert (first[bias] - noisy.weights[bias])[0] == pytest.approx(expected, abs=0.01)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("layers.Normalization(mean=columns.means, variance=columns.variances),", ""),
        ('layers.Dense(32, activation="relu"),', 'layers.Activation("tanh"), layers.Dense(32),'),
        ("layers.Dense(1),", 'layers.Dense(1, activation="tanh"),'),
        ("Rescaling(label_scale.deviation, label_scale.mean)", "Rescaling(2 * label_scale.deviation)"),
    ],
)
def test_an_edited_model_into_which_no_scaling_folds_is_trained_without_and_its_build_says_so(tmp_path, old, new):
    source = propose_from_bounds(DataOptions(**PUBLIC)).source
    said = []
    assert old in source
    (tmp_path / "edited.py").write_text(source.replace(old, new))
    with prepared(get_task(str(tmp_path / "edited.py")), "model") as model:
        said += model.remarks
    assert model.spec.run_defaults.dp_sgd.scaling_rounds == 0
    assert any("cannot centre and scale" in remark for remark in said)


def test_label_scale_is_refused_with_another_loss(tmp_path):
    (tmp_path / "other.py").write_text(propose_from_bounds(DataOptions(**PUBLIC)).source + 'loss = "huber"\n')
    with pytest.raises(TaskInvalid, match="label_scale is for the loss mean_squared_error"):
        get_task(str(tmp_path / "other.py"))


def draw_features(count: int, seed: int, *, has_numbers: bool):
    """Return inputs whose differences are small next to their common part."""
    differences = np.random.default_rng(seed).normal(size=(count, 20))
    score = differences[:, :4].sum(1)
    return np.float32(40 + differences), np.float32(9000 + 100 * score) if has_numbers else np.int64(score > 0)


@pytest.mark.parametrize(("has_numbers", "metric"), [(False, "accuracy"), (True, "r2_score")])
def test_a_linear_task_learns_privately_from_features_far_from_zero(has_numbers, metric):
    ending = [layers.Dense(1), layers.Rescaling(1000, 8000)] if has_numbers else [layers.Dense(2)]
    model = Sequential([Input((20,)), layers.Rescaling(0.5), *ending])
    result = edgetrain.simulate(
        model,
        data=[draw_features(1000, seed, has_numbers=has_numbers) for seed in range(CLIENTS)],
        test=draw_features(500, CLIENTS, has_numbers=has_numbers),
        learner=edgetrain.Linear(),
        example_epsilon=3,
        baselines=True,
        **QUIET,
    )
    assert result.history[metric][-1] > 0.85
    assert result.run.rounds[-1].example_epsilon == pytest.approx(3, abs=0.02)
    assert result.baselines.pooled.metrics[metric] > 0.95


def draw_patients(count: int, seed: int) -> tuple[pd.DataFrame, np.ndarray]:
    """Return rows whose risk rises with age, whether or not they have a rare condition, and these risks."""
    rng = np.random.default_rng(seed)
    age = (50 + rng.gamma(2, 7, count)).clip(max=100).round()
    risks = 1 / (1 + np.exp(9 - 0.11 * age))
    death = np.where(rng.random(count) < risks, "yes", "no")
    return pd.DataFrame({"age": age, "condition": np.int64(rng.random(count) < 0.03), "death": death}), risks


def test_a_generated_classifier_gives_the_true_risks_of_the_young_the_old_and_a_rare_group(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(secrets, "token_bytes", np.random.default_rng(0).bytes)
    rows, own_risks = draw_patients(7500, 2)
    is_rare = rows["condition"] == 1
    # The group has about 230 rows. A draw whose deaths differ from their risk by chance could not teach it.
    assert (rows["death"][is_rare] == "yes").mean() == pytest.approx(own_risks[is_rare].mean(), rel=0.1)
    rows.to_csv("rows.csv", index=False)
    new, risks = draw_patients(5000, 1)
    new[:300].to_csv("test.csv", index=False)
    public = {"label_column": "death", "classes": ["no", "yes"], "bounds": {"age": (50, 100), "condition": (0, 1)}}
    data = DataOptions(csv="rows.csv", public_test="test.csv", clients=CLIENTS, **public)
    result = edgetrain.simulate("death", data=data, example_epsilon=8, **QUIET)
    predicted = result.predict(new.drop(columns="death")).values[:, 1]
    for group, tolerance in ((new["age"] < 60, 0.2), (new["age"] >= 80, 0.1), (new["condition"] == 1, 0.4)):
        assert predicted[group].mean() == pytest.approx(risks[group].mean(), rel=tolerance)


def test_advice_after_a_poor_private_run_says_that_another_spends_more(houses, monkeypatch):
    monkeypatch.chdir(houses[0])
    data = DataOptions(csv="rows.csv", public_test="test.csv", clients=CLIENTS)
    verdict = edgetrain.simulate("homes.py", data=data, rounds=1, example_epsilon=3, **QUIET).verdict
    assert verdict.is_poor
    assert verdict.advice.endswith(SPENDS_MORE)
    assert "more rounds" not in verdict.advice
