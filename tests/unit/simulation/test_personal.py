"""`personal=True` in a simulation: the clients' models, their row among the baselines, and the saved folder."""

import csv
import gc
import json
import tempfile
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.exporting import sources
from edgetrain.simulation import local_step
from edgetrain.simulation.baselines.training import SideRuns
from tests.helpers.fakes.workers import without_workers
from tests.helpers.personal import LEVELS, make_prices, measure_error

__all__ = ["without_workers"]  # a fixture

MAE = "mean_absolute_error"
DATA = {client: make_prices(client) for client in LEVELS}
NEW = make_prices("west", seed=1)


@pytest.fixture
def simulate(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    usual = {"data": DATA, "model": "trees", "rounds": 20, "seed": 3, "processes": 1, "progress": False}
    return lambda **options: edgetrain.simulate("prices", **usual | {"personal": True} | options)


@pytest.fixture
def steps(monkeypatch):
    """Each client for which the local step has run, with its result."""
    found = []
    make = local_step.make_personal_model

    def watch(*given, **options):
        found.append((options["client"], make(*given, **options)))
        return found[-1][1]

    monkeypatch.setattr(local_step, "make_personal_model", watch)
    return found


def test_each_client_gets_a_better_model_once_and_the_shared_one_keeps_its_bytes(simulate, steps, monkeypatch):
    plain = simulate(personal=None)
    assert plain.baselines.personal is None
    assert "personal" not in plain.baselines.model_dump()
    with pytest.raises(UsageError, match="has no models of single clients"):
        plain.for_client("west")
    trained = []
    train = SideRuns.train
    monkeypatch.setattr(SideRuns, "train", lambda *given: trained.append(given[2]) or train(*given))

    result = simulate(save="out")
    own = result.for_client("west")
    assert result.run.model.sha256 == plain.run.model.sha256
    assert measure_error(own.predict(NEW).values, NEW) < measure_error(result.predict(NEW).values, NEW) / 4
    assert (result.personal_choice, own.personal_choice) == (None, dict(steps)["west"].choice)
    assert np.array_equal(edgetrain.predict("out-clients/west", NEW).values, own.predict(NEW).values)
    assert sorted(client for client, _ in steps) == sorted(LEVELS)
    assert {*trained} >= {*LEVELS}

    row = result.baselines.personal
    assert (row.outcome, row.losing, row.gaining, sum(row.choices.values())) == ("better", 3, 0, 3)
    assert row.examples == result.baselines.alone.examples
    assert row.federated == pytest.approx(result.baselines.alone.federated, rel=1e-9)  # the order of the sums differs
    assert row.against_alone is not None
    assert not any("personal" in one.options for one in result.baselines.advice)
    for page in (Path("out/report.html").read_text(), result._repr_html_()):
        assert "Personal models are better than the shared one" in page
        assert "3 tested clients have a personal model" in page


def test_the_row_of_clients_alone_does_not_use_the_models_of_the_local_step(simulate, monkeypatch):
    make = local_step.make_personal_model

    def train_otherwise(program, shared, *given, **options):
        return replace(make(program, shared, *given, **options), alone=shared)

    monkeypatch.setattr(local_step, "make_personal_model", train_otherwise)
    assert simulate().baselines.alone == simulate(personal=None).baselines.alone


def test_the_row_is_not_measured_with_the_models_that_its_examples_chose(simulate, monkeypatch):
    make = local_step.make_personal_model

    def choose_by_luck(program, shared, *given, **options):
        """The kept model is good, but without any one example, the shared one would have been chosen."""
        made = make(program, shared, *given, **options)
        return replace(made, folds=tuple(fold._replace(weights=shared) for fold in made.folds))

    monkeypatch.setattr(local_step, "make_personal_model", choose_by_luck)
    row = simulate().baselines.personal
    assert row.metrics[MAE] == pytest.approx(row.federated[MAE])


def keep_shared_at(monkeypatch, clients):
    """These clients keep the shared model in the end, although each of their folds has chosen a personal one."""
    make = local_step.make_personal_model

    def decide(program, shared, *given, **options):
        made = make(program, shared, *given, **options)
        kept = replace(made, weights=shared, choice="shared", reason="no_clear_gain")
        return kept if options["client"] in clients else made

    monkeypatch.setattr(local_step, "make_personal_model", decide)


def test_a_client_that_keeps_the_shared_model_neither_gains_nor_loses(simulate, monkeypatch):
    fitted = simulate().baselines.personal
    keep_shared_at(monkeypatch, {"north", "south"})
    notes = []
    row = simulate(say=notes.append).baselines.personal
    assert (row.losing, row.gaining, row.metrics) == (1, 0, fitted.metrics)
    assert any(note.endswith("1 tested client has a personal model, and 2 keep the shared one") for note in notes)

    keep_shared_at(monkeypatch, {"west"})
    found = simulate().baselines
    assert (found.personal.outcome, found.personal.losing) == ("similar", 0)
    assert found.personal.metrics == found.personal.federated
    assert "No tested client has gained clearly from a personal model." in found.conclusion


def test_each_folder_and_result_says_whose_model_it_is_and_takes_the_name_in_the_data(simulate, monkeypatch):
    keep_shared_at(monkeypatch, {"north", "south"})
    exported = []
    remake = sources.remake_model_file
    monkeypatch.setattr(sources, "remake_model_file", lambda *given: exported.append(1) or remake(*given))
    notes = []
    data = {"north": DATA["north"], "south": DATA["south"], "Far West": DATA["west"]}
    result = simulate(data=data, save="out", say=notes.append)
    assert len(exported) == 1  # the slowest part of saving
    assert Path("out-clients/north/model.tflite").read_bytes() == Path("out/model.tflite").read_bytes()
    assert any("1 client has a personal model (Far-West), and 2 keep the shared one" in note for note in notes)
    with Path("out-clients/personal_models.csv").open() as file:
        kept = {row["client"]: row["choice"] == "shared" for row in csv.DictReader(file)}
    assert kept == {"north": True, "south": True, "Far-West": False}

    own = result.for_client("Far West")
    keeping = result.for_client("north")
    assert np.array_equal(own.predict(NEW).values, edgetrain.predict("out-clients/Far-West", NEW).values)
    own.save("own")
    edgetrain.export("out-clients/Far-West", "copy")
    pages = [Path(folder, "USAGE.md").read_text() for folder in ("out-clients/Far-West", "own", "copy")]
    for text in (*pages, str(own.verdict), repr(own), own._repr_html_()):
        assert "Client Far-West has a personal model" in text
    assert json.loads(Path("own/client_model.json").read_text())["choice"] == own.personal_choice
    assert not Path("own/personal_models.csv").exists()
    assert own.verdict.assessment is None
    assert result.verdict.summary not in own.verdict.summary
    assert keeping.verdict.summary.startswith("Client north keeps the shared model, because")
    assert keeping.verdict.assessment == result.verdict.assessment
    assert "Client north keeps the shared model" in Path("out-clients/north/USAGE.md").read_text()
    assert "Client" not in Path("out/USAGE.md").read_text()


def test_the_first_save_lists_each_choice_with_the_classes_that_a_client_lacks(simulate):
    data = {name: one.assign(label=np.where(one["size"] > 7, "large", "small")) for name, one in DATA.items()}
    data["west"] = data["west"].query("label == 'small'")
    simulate(data=data, baselines=False).save("first")
    with Path("first-clients/personal_models.csv").open() as file:
        naming = {row["client"]: '"large"' in row["description"] for row in csv.DictReader(file)}
    assert naming == {"north": False, "south": False, "west": True}
    assert 'too few examples to test a model on "large"' in Path("first-clients/west/USAGE.md").read_text()


def test_a_model_is_made_on_request_and_the_examples_go_with_the_result(simulate, steps, tmp_path, monkeypatch):
    (scratch := tmp_path / "scratch").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(scratch))
    result = simulate(baselines=False)
    assert (result.baselines, steps) == (None, [])
    assert measure_error(result.for_client("west").predict(NEW).values, NEW) < 8
    with pytest.raises(UsageError, match="no client 'east'"):
        result.for_client("east")
    del result
    gc.collect()
    assert not [*scratch.iterdir()]


def test_with_a_separate_test_set_clients_hold_out_examples_to_choose_on(simulate):
    assert simulate(test=NEW).baselines.personal.examples == 90


def test_a_test_client_gets_a_model_as_a_new_client_and_the_others_keep_the_shared_one(simulate):
    notes = []
    result = simulate(test_clients=["west"], say=notes.append)
    assert any("Only the test clients get personal models" in note for note in notes)
    assert result.baselines.personal.clients == ("west",)
    assert result.for_client("north").personal_choice == "shared"
    assert measure_error(result.for_client("west").predict(NEW).values, NEW) < 12


@pytest.mark.tensorflow
def test_a_private_run_measures_no_personal_model_and_says_that_epsilon_does_not_cover_them(simulate):
    import keras

    model = keras.Sequential([keras.Input((1,)), keras.layers.Dense(1)])
    model.compile(keras.optimizers.SGD(0.1), "mse")
    data = {name: (one[["size"]].to_numpy() / 10, one["label"].to_numpy() / 30) for name, one in DATA.items()}
    notes = []
    given = {"data": data, "test": data["west"], "rounds": 2, "processes": 1, "personal": True}
    result = edgetrain.simulate(model, **given, noise_multiplier=1.0, privacy_clip_norm=0.1, say=notes.append)
    assert result.baselines is None
    assert "have a personal model" not in result.report
    assert any("Epsilon does not cover personal models" in note for note in notes)
    assert result.for_client("west").personal_choice != "shared"

    found = edgetrain.simulate(model, **given, strategy="ditto", progress=False).baselines
    assert (found.is_personal, found.personal.examples, found.pooled.reason) == (True, 90, "it needs baselines=True")


@pytest.mark.tensorflow
def test_the_other_rows_of_a_network_do_not_depend_on_personal(simulate):
    plain, found = (simulate(model="network", rounds=3, personal=personal).baselines for personal in (None, True))
    assert (found.pooled, found.alone, found.new_client) == (plain.pooled, plain.alone, plain.new_client)
    assert found.personal.outcome == "better"


def test_a_trainer_is_refused_by_name(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mean.py").write_text(
        "import numpy as np\nkind, example_shape, labels = 'regression', (1,), ['level']\n"
        "def initial_weights():\n    return {'mean': np.zeros(1)}\n"
        "def train(weights, x, y):\n    return {'mean': y.mean(0)}\n"
        "def predict(weights, x):\n    return np.tile(weights['mean'], (len(x), 1))\n"
    )
    data = {name: (one[["size"]].to_numpy(), one[["label"]].to_numpy()) for name, one in DATA.items()}
    with pytest.raises(InvalidRunInput, match="has its own trainer"):
        edgetrain.simulate("mean.py", data=data, personal=True, progress=False)
