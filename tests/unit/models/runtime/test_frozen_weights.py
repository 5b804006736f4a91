"""A trainer's frozen weights: they reach its functions and the result, but no round."""

from pathlib import Path

import numpy as np
import pytest
import safetensors.numpy

import edgetrain
from edgetrain import keys, limits
from edgetrain.errors import ProgramInvalid, TaskInvalid, TrainingFailed
from edgetrain.models.delivery import Delivery
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.tasks.compiler.specs import INITIAL_SEED
from tests.helpers.devices.machines import Client, X, Y
from tests.helpers.fakes.trainer_files import built_from
from tests.helpers.trainers.owner import Owner

TUNED = """import numpy as np
example_shape, labels = (3,), range(2)
def initial_weights():
    body = {"body.mask": np.array([-np.inf, np.nan], np.float16), "body.step": np.array(3)}
    return {"kernel": np.zeros((3, 2)), **body, "bias": np.zeros(2), "body.scale": np.random.uniform(1, 2, 1)}
def evaluate(weights, x, y):
    return {"loss": weights["body.scale"], "accuracy": 0.5}
def train(weights, x, y):
    assert [(name, one.dtype) for name, one in weights.items()] == [(name, one.dtype) for name, one in initial_weights().items()]
    weights["kernel"] += 1
    weights["bias"] += weights["body.step"]
    return weights
"""  # noqa: E501
FROZEN = 'frozen = ["body.*"]\n'
#: Stands for a module of PyTorch.
MODULE = """class Parameter(np.ndarray):
    requires_grad = True
class Net:
    named_parameters = None
    def state_dict(self, keep_vars):
        weights = {name: np.ones(2).view(Parameter) for name in ("body", "head")}
        weights["body"].requires_grad = False
        return weights | {"buffer": np.ones(2)}
initial_weights = Net
"""
PRIVATE = {"privacy": {"noise_multiplier": 1, "clip_norm": 1}}


def tuned(folder: Path, more: str = FROZEN) -> Path:
    (file := folder / "toy.py").write_text(TUNED + more)
    return file


def simulated(file: Path, **options):
    data = dict.fromkeys("ab", (X, Y))
    return edgetrain.simulate(file, data=data, test=(X, Y), rounds=2, processes=1, **options)


def trained(folder: Path, more: str, delivery: Delivery | None = None, mu: float = 0):
    built = built_from(tuned(folder, FROZEN + more))
    program = load_program(built.files[keys.TRAINER_FILE], built.spec, delivery or built.delivery)
    spec = built.spec
    base = {tensor.name: np.zeros(tensor.shape, np.float32) for tensor in spec.weights}
    settings = spec.client.model_copy(update={"proximal_mu": mu})
    rng = np.random.default_rng(0)
    return program.train(base, X, {spec.y[0].name: Y}, settings, rng, deadline=None)


def test_a_private_run_leaves_them_as_they_are_and_its_result_has_them(tmp_path: Path, capsys) -> None:
    result = simulated(tuned(tmp_path), folder=tmp_path / "run", **PRIVATE)

    saved = safetensors.numpy.load_file(tmp_path / "run/state_dict.safetensors")
    for weights in (result.weights, result.state_dict(), saved):
        assert (weights["body.step"].shape, weights["body.step"], weights["body.mask"].dtype) == ((), 3, np.float16)
        assert weights["body.scale"] == np.random.RandomState(INITIAL_SEED).uniform(1, 2, 1)
    assert list(result.weights) == ["kernel", "body.mask", "body.step", "bias", "body.scale"]
    travelled = [*(tmp_path / "run/runs").rglob("*.safetensors")]
    assert {name for file in travelled for name in safetensors.numpy.load_file(file)} == {"kernel", "bias"}
    assert "has not changed" not in capsys.readouterr().err


def test_a_private_simulation_names_once_what_only_gets_noise_and_publishes_no_word_of_it(
    tmp_path: Path, capsys
) -> None:
    simulated(tuned(tmp_path, 'frozen = ["body.mask", "body.step"]'), folder=tmp_path / "run", **PRIVATE)

    said = " ".join(capsys.readouterr().err.split())
    assert said.count("train has not changed body.scale, but a private run adds noise") == 1
    assert not [
        file for file in (tmp_path / "run").rglob("*") if file.is_file() and b"has not changed" in file.read_bytes()
    ]


def test_another_initial_seed_keeps_the_programs_frozen_weights(tmp_path: Path) -> None:
    first = "first = initial_weights\ninitial_weights = lambda: first() | {'kernel': np.random.rand(3, 2)}\n"
    result = simulated(tuned(tmp_path, FROZEN + first), initial_seed=5, progress=False)
    assert result.history["loss"][-1] == pytest.approx(np.random.RandomState(INITIAL_SEED).uniform(1, 2))


@pytest.mark.parametrize("is_site", [False, True])
def test_an_owner_downloads_them_once(tmp_path: Path, is_site: bool) -> None:
    owner = Owner(Client(tmp_path), is_site)
    owner.offer(tuned(tmp_path))
    (name,) = owner.files
    assert ([owner.turn(1), owner.turn(2)], owner.downloads(name)) == ([3, 3], 1)


def test_they_may_be_left_out_of_the_result_and_get_no_correction(tmp_path: Path) -> None:
    train = """def train(weights, x, y, correct):
    correct(weights, gradients := {"bias": 1, "body.scale": 1})
    del weights["body.mask"]
    return {"kernel": weights["kernel"], "bias": weights["bias"] + gradients["body.scale"]}"""
    assert trained(tmp_path, train, mu=0.5).weights["bias"].tolist() == [1, 1]


@pytest.mark.parametrize(
    "body",
    [
        "return weights | {'body.scale': weights['body.scale'] * 1.000001}",
        "return weights | {'body.scale': weights['body.scale'][0]}",
        "weights['body.scale'] += 1; return {name: weights[name] for name in ('kernel', 'bias')}",
    ],
)
def test_a_train_that_changes_one_is_refused(tmp_path: Path, body: str) -> None:
    with pytest.raises(TrainingFailed, match=r"toy.py, line 14: train changes body.scale, which is frozen"):
        trained(tmp_path, f"def train(weights, x, y): {body}")


def test_a_file_with_other_content_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ProgramInvalid, match=r"not those that task\.json describes"):
        trained(tmp_path, "", Delivery(lambda _: [b"other"]))


def test_parameters_that_require_no_gradient_are_recognised(tmp_path: Path) -> None:
    spec = built_from(tuned(tmp_path, MODULE)).spec
    assert (spec.trainer.frozen.positions, spec.constants, spec.parameters) == ({"body": 0}, 2, 4)


@pytest.mark.parametrize(
    ("more", "message"),
    [
        ('frozen = ["body"]', "frozen has 'body', which matches no weight .* such as 'body.mask'"),
        ('frozen = "body.*"', "expected a list of names or patterns"),
        ("frozen = [0]", "expected a list of names or patterns"),
        ('frozen = ["*"]', "all weights are frozen"),
        ("frozen = True", "body.mask with NaN.* name it in `frozen`"),
        (f"initial_weights = lambda: dict.fromkeys(map(str, range({limits.MAX_TENSORS + 1})), 0.5)", "10,001 weights"),
        ("initial_weights = lambda: {'w' * 2**20: 0.5}", "which no option raises"),
    ],
)
def test_what_cannot_be_frozen_or_cannot_travel_is_refused(tmp_path: Path, more: str, message: str) -> None:
    with pytest.raises(TaskInvalid, match=message):
        built_from(tuned(tmp_path, more))
