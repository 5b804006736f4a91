"""A `ClientApp` of Flower as a trainer: what it is sent, how its replies count, and what is refused."""

from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.errors import InvalidRunInput, TaskInvalid, TrainingFailed
from edgetrain.models.runtime.own_data import Reader
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.folder import FolderStore
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.files.loading import task_of_file
from tests.helpers.fakes.flower import app_file, node_folder
from tests.helpers.fakes.reading import MEAN, numbers_in

PROJECT = "[tool.flwr.app.config]\nrate = 2\nlocal-epochs = 1\nmodel.depth = 5\n"
OF_PROJECT = 'files = ["pyproject.toml"]\noptions = {"run_config": "pyproject.toml"}\n'


def simulated(folder: Path, more: str = "", /, **options):
    data = {"a": node_folder(folder / "a", 10, 30), "b": node_folder(folder / "b", 30, 10)}
    return edgetrain.simulate(
        app_file(folder, more), **{"data": data, "rounds": 2} | options, processes=1, progress=False
    )


def step_of(folder: Path, more: str, **settings) -> float:
    """Return by how much the app moves its weight in round 3, outside a simulation."""
    (folder / "pyproject.toml").write_text(PROJECT)
    built = load_or_build(task_of_file(app_file(folder, more)))
    program = load_program(built.files["trainer.tar.gz"], built.spec, built.delivery)
    (x,) = program.read({"train": node_folder(folder / "data", 10, 10)}, Reader("north"))
    client = built.spec.client.model_copy(update=settings)
    rng = np.random.default_rng(0)
    outcome = program.train({"mean": np.zeros(1, np.float32)}, x, {}, client, rng, deadline=None, round_number=3)
    return outcome.weights["mean"].item()


@pytest.mark.parametrize("options", [{}, {"secure_aggregation": True}], ids=["plain", "masks"])
def test_updates_and_metrics_are_weighted_by_the_apps_own_numbers(tmp_path: Path, options: dict) -> None:
    found = simulated(tmp_path, folder=tmp_path / "run", evaluation_clients=2, **options)
    assert found.weights["mean"].item() == pytest.approx(2 * (10 * 0.1 + 30 * 0.3) / 40)
    assert [(one.examples, one.metrics) for one in found.run.rounds] == [
        (40, pytest.approx({"loss": number, "accuracy": (30 * 0.3 + 10 * 0.1) / 40})) for number in (1, 2)
    ]
    assert found.run.rounds[-1].client_metrics["accuracy"].weighted_mean == pytest.approx(0.25)
    runs, models = (FolderStore(tmp_path / "run" / bucket) for bucket in ("runs", "models"))
    assert verify_run(runs, models, found.run.run_id).findings == ()
    assert "2 examples" not in (tmp_path / "run" / "report.html").read_text()


def test_a_client_without_test_examples_has_no_part_in_the_metrics(tmp_path: Path) -> None:
    data = {"c": node_folder(tmp_path / "c", 10, 0), "d": node_folder(tmp_path / "d", 10, 20)}
    (only,) = simulated(tmp_path, data=data, rounds=1, evaluation_clients=2).run.rounds
    assert (only.metrics["accuracy"], only.client_metrics["accuracy"].clients) == (pytest.approx(0.2), 1)


def test_a_masked_sum_has_room_for_numbers_that_are_not_known_before(tmp_path: Path) -> None:
    more = "count = lambda *_: 1_000_000\nstep = lambda *_: 7.5"
    assert simulated(tmp_path, more, rounds=1, secure_aggregation=True).weights["mean"].item() == 7.5


def test_a_simulation_without_folders_tells_each_client_its_partition(tmp_path: Path) -> None:
    more = 'count = lambda context, _: 10 * context.node_config["num-partitions"] + context.node_config["partition-id"]'
    (only,) = simulated(tmp_path, more, data=None, clients=3, rounds=1).run.rounds
    assert [update.num_examples for update in only.updates] == [30, 31, 32]


def test_an_app_that_does_not_evaluate_runs_without_metrics(tmp_path: Path) -> None:
    assert simulated(tmp_path, 'options = {"metrics": None}', rounds=1).run.rounds[0].metrics == {}


@pytest.mark.parametrize(
    ("more", "entry", "wanted"),
    [
        ("", 'config["server-round"]', 3),
        ('options["config"] = {"lr": 4}', 'config["lr"]', 4),
        (
            'options["config"] = lambda run_config, server_round: {"lr": run_config["rate"] * server_round}',
            'config["lr"]',
            6,
        ),
        ("", 'context.run_config["model.depth"]', 5),
        ('options["overrides"] = {"model": {"depth": 7}}', 'context.run_config["model.depth"]', 7),
        ('options["overrides"] = lambda epochs=1: {"local-epochs": epochs}', 'context.run_config["local-epochs"]', 9),
        ('options["run_config"] = {"rate": 8}', 'context.run_config["rate"]', 8),
        ('options["node_config"] = {"partition-id": 1}', 'context.node_config["partition-id"]', 1),
    ],
)
def test_an_app_gets_its_configurations(tmp_path: Path, more: str, entry: str, wanted: int) -> None:
    assert step_of(tmp_path, f"{OF_PROJECT}{more}\nstep = lambda config, context: {entry}", epochs=9) == wanted


def test_an_owner_adds_to_the_node_config(tmp_path: Path) -> None:
    (node_folder(tmp_path / "data", 1, 1) / "node_config.toml").write_text("by = 6")
    more = 'options = {"node_config": {"by": 1}}\nstep = lambda config, context: context.node_config["by"]'
    assert step_of(tmp_path, more) == 6


@pytest.mark.parametrize(
    ("more", "message"),
    [
        (
            'step = lambda config, _: config["lr"]',
            "line 21: train fails: KeyError: 'lr' .config has server-round; run_config",
        ),
        (
            'step = lambda _, context: context.node_config["partition-id"]',
            "node_config has data-path.* node_config.toml",
        ),
        ('options = {"overrides": {"rate": 1}}', "overrides has 'rate': expected keys of run_config"),
        (
            "step = lambda _, context: context.state.update(seen=ConfigRecord({})) or 1",
            "writes 'seen' into context.state",
        ),
        ('changed = lambda _, message, __: Message(Error(3, "no disk"), reply_to=message)', "the error 3: no disk"),
        ("changed = lambda *_: None", "returns NoneType: expected a Message"),
        ('changed = lambda reply, *_: reply.content["metrics"].clear() or reply', "expected num-examples"),
        ('changed = lambda reply, *_: reply.content.pop("arrays") and reply', "0 ArrayRecords: expected one"),
        ("count = lambda *_: 0", "0 as num-examples: expected a whole number from 1"),
        ("count = lambda *_: 2.5", "2.5 as num-examples"),
        ("step = lambda *_: np.ones(3)", r"mean with the shape \[3\]"),
    ],
)
def test_a_fault_of_an_app_is_named(tmp_path: Path, more: str, message: str) -> None:
    with pytest.raises(TrainingFailed, match=message):
        step_of(tmp_path, more)


@pytest.mark.parametrize(
    ("more", "message"),
    [
        ('options = {"run_config": "pyproject.toml"}', r'clients do not get: .* files = \["pyproject.toml"\]'),
        ('options = {"run_config": "other.toml"}', "other.toml cannot be read"),
        ('options = {"run_config": {"sizes": [1]}}', "a list for sizes"),
        ("read = lambda folder: [1]", "its own read, but a ClientApp loads its data"),
        ('app, options = lambda x, y: None, {"run_config": {}}', "expected a ClientApp with run_config"),
    ],
)
def test_a_file_that_cannot_work_is_refused(tmp_path: Path, more: str, message: str) -> None:
    with pytest.raises(TaskInvalid, match=message):
        step_of(tmp_path, more)


def test_a_metric_that_the_app_lacks_is_named(tmp_path: Path) -> None:
    with pytest.raises(TaskInvalid, match=r"the metrics \['eval_loss', 'eval_acc'\]: expected f1"):
        simulated(tmp_path, 'options = {"metrics": ["f1"]}')


def test_another_kind_of_accuracy_is_not_taken_for_it(tmp_path: Path) -> None:
    own = 'MetricRecord({"num-examples": 1, "loss": 1, "top5_acc": 1})'
    more = f'changed = lambda reply, *_: "own" in reply.content and reply.content.update(own={own}) or reply'
    with pytest.raises(TaskInvalid, match="expected accuracy, or others"):
        simulated(tmp_path, more)


def test_a_client_side_that_may_use_the_number_of_examples_is_refused(tmp_path: Path) -> None:
    (file := tmp_path / "own.py").write_text(
        "class Own:\n    def init(self, params):\n        return {}\n"
        "    def apply(self, params, state, sums):\n        return params, {}\n"
        "    def client(self, work):\n        return work.train().delta\n"
    )
    with pytest.raises(InvalidRunInput, match=r"work\.examples is not known"):
        simulated(tmp_path, strategy=file)


def test_a_numpy_client_gets_what_read_returns(tmp_path: Path) -> None:
    (file := tmp_path / "mean.py").write_text(f"""{MEAN}from edgetrain import from_flower
class Client:
    def __init__(self, data):
        self.fit = lambda parameters, config: ([np.mean(list(data), keepdims=True)], len(data), {{}})
        self.evaluate = lambda parameters, config: (1.0, len(data), {{"accuracy": config["score"]}})
initial_weights, train, evaluate = from_flower(Client, lambda: [np.zeros(1)], evaluate_config={{"score": 0.5}})
""")
    data = {name: numbers_in(tmp_path / name, range(5)) for name in "ab"}
    test = numbers_in(tmp_path / "t", range(2))
    found = edgetrain.simulate(file, data=data, test=test, rounds=1, processes=1, progress=False)
    assert (found.weights["0"].item(), found.run.rounds[0].metrics) == (2, {"loss": 1, "accuracy": 0.5})


def test_an_entry_of_run_config_can_be_a_setting_of_the_run(tmp_path: Path) -> None:
    more = (
        OF_PROJECT + 'tunable = {"local-epochs": (1, 5)}\nstep = lambda _, context: context.run_config["local-epochs"]'
    )
    assert [step_of(tmp_path, more), step_of(tmp_path, more, tunable={"local-epochs": 4})] == [1, 4]
