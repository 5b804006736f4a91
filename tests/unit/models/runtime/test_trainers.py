"""A task's own trainer: what it gets, how its faults are reported, and who may run it."""

from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.common.archives import pack
from edgetrain.contracts import RunInput
from edgetrain.errors import InvalidRunInput, ProgramInvalid, TrainingFailed
from edgetrain.models.runtime.trainers.code import Code
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.validation.combinations import check_combinations
from edgetrain.server.validation.features import Draft
from edgetrain.storage.folder import FolderStore
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.files.loading import task_of_file
from tests.helpers.devices.machines import Client, X, Y

HEAD = """import numpy as np
example_shape, labels = (3,), range(2)
initial_weights = lambda: {"kernel": np.zeros((3, 2)), "bias": np.zeros(2)}
evaluate = lambda weights, x, y: {"loss": 1.0, "accuracy": 0.5}
def train(weights, x, y):
    return """
FLOWER = """weights
from edgetrain import from_flower
class Client:
    def fit(self, parameters, config):
        return [array + config["by"] for array in parameters], 9, {"train_loss": 2.0}
client = lambda x, y: Client()
initial_weights, train, evaluate = from_flower(client, lambda: [np.ones(2)], config={"by": 3})
"""


def built(folder: Path, body: str = "weights") -> tuple:
    (file := folder / "toy.py").write_text(HEAD + body)
    program = load_or_build(task_of_file(file))
    return program.files["trainer.tar.gz"], program.spec


def trained(folder: Path, body: str):
    code, spec = built(folder, body)
    base = {tensor.name: np.ones(tensor.shape, np.float32) for tensor in spec.weights}
    rng = np.random.default_rng(0)
    return load_program(code, spec).train(base, X, {spec.y[0].name: Y}, spec.client, rng, deadline=None)


@pytest.mark.parametrize(
    ("body", "message"),
    [("1 / 0", "line 6: train fails: ZeroDivisionError"), ("weights | {'bias': x}", r"line 5: .* bias with the shape")],
)
def test_a_fault_has_file_and_line(tmp_path: Path, body: str, message: str) -> None:
    with pytest.raises(TrainingFailed, match=f"toy.py, {message}"):
        trained(tmp_path, body)


def test_a_flower_client_gets_its_parameters_and_config(tmp_path: Path) -> None:
    outcome = trained(tmp_path, FLOWER)
    assert (outcome.weights["0"].tolist(), outcome.loss) == ([4, 4], 2)


@pytest.mark.parametrize(
    ("options", "remedy"),
    [
        ({"epochs": 2}, "`epochs`"),
        ({"strategy": "fedprox"}, "`correct`"),
        ({"strategy": "ditto"}, "`correct`"),
        ({"strategy": "fednova"}, "uses_sgd"),
        ({"strategy": "scaffold"}, "uses_sgd"),
        ({"example_epsilon": 2}, "whose steps Edgetrain cannot clip"),
    ],
)
def test_what_train_would_ignore_is_refused(tmp_path: Path, options: dict, remedy: str) -> None:
    built(tmp_path)
    data = {name: (np.tile(X, (3, 1)), np.tile(Y, 3)) for name in "ab"}
    with pytest.raises(InvalidRunInput, match=remedy):
        edgetrain.simulate(tmp_path / "toy.py", data=data, test=(X, Y), progress=False, **options)


def test_a_file_without_a_name_cannot_lend_its_hash() -> None:
    with pytest.raises(ProgramInvalid, match="only Python files"):
        Code.of_archive(pack({"other.py": b"", "": b"allowed"}), "other.py")


@pytest.mark.parametrize(("named", "allowed"), [("own", None), (None, "own"), ("a" * 64, "a" * 64), ("own", "own")])
def test_a_device_loads_only_the_code_that_it_has_allowed(tmp_path: Path, named: str, allowed: str) -> None:
    code, spec = built(tmp_path)
    client = Client(tmp_path)
    client.program = load_program(code, spec)
    hashes = {"own": spec.trainer.code}
    file = client.cloud.file
    files = {"program": file(code), "spec": file(spec.model_dump_json().encode())}
    ticket = client.cloud.open_round(trainer=hashes.get(named, named), **files)
    done = client.start(codes=[hashes.get(allowed, allowed)] if allowed else []).take_part(ticket)
    assert (done.state, client.loaded) == (("counted", [code]) if named == allowed == "own" else ("refused", []))


def test_functions_do_not_run_a_trainer(tmp_path: Path) -> None:
    _, spec = built(tmp_path)
    with pytest.raises(InvalidRunInput, match=r"which functions do not run: expected only devices \(--devices N\)"):
        check_combinations(Draft(RunInput(task="toy"), "deployment", spec))


def test_a_module_beside_the_file_travels_with_it_and_counts_in_its_hash(tmp_path: Path) -> None:
    body = "{name: step_size.BY + values for name, values in weights.items()}\nimport step_size\n"
    hashes = set()
    for by in (1, 2):
        (folder := tmp_path / str(by)).mkdir()
        (module := folder / "step_size.py").write_text(f"BY = {by}\n")
        code, spec = built(folder, body)
        module.unlink()
        base = {tensor.name: np.ones(tensor.shape, np.float32) for tensor in spec.weights}
        program = load_program(code, spec)
        outcome = program.train(base, X, {spec.y[0].name: Y}, spec.client, np.random.default_rng(0), deadline=None)
        assert outcome.weights["bias"].tolist() == [1 + by] * 2
        hashes.add(spec.trainer.code)
    assert len(hashes) == 2


@pytest.mark.parametrize(
    ("options", "wanted"),
    [
        ({}, (1 + 2 + 6) / 3),
        ({"secure_aggregation": True}, (1 + 2 + 6) / 3),
        ({"strategy": "median"}, 2),
        ({"local_layers": ["bias"]}, 0),
    ],
)
def test_a_round_combines_a_trainers_updates_like_any_others(tmp_path: Path, options: dict, wanted: float) -> None:
    built(tmp_path, "{name: values + x[0, 0] for name, values in weights.items()}")
    data = {f"c{by}": (np.full((20, 3), by, np.float32), np.arange(20) % 2) for by in (1, 2, 6)}
    given = {"rounds": 1, "clients_per_round": 3, "folder": tmp_path / "run", "processes": 1, "progress": False}
    found = edgetrain.simulate(tmp_path / "toy.py", data=data, test=(X, Y), **given, **options)
    assert found.weights["bias"].tolist() == [wanted] * 2
    runs, models = (FolderStore(tmp_path / "run" / bucket) for bucket in ("runs", "models"))
    verdict = verify_run(runs, models, found.run.run_id)
    assert (verdict.findings, [one.recomputed for one in verdict.rounds]) == ((), [True])


def test_two_trainers_in_one_process_each_get_their_own_module(tmp_path: Path) -> None:
    programs = {}
    for by in (1, 2):
        (folder := tmp_path / str(by)).mkdir()
        (folder / "step_size.py").write_text(f"BY = {by}\n")
        programs[by] = built(folder, "weights\nfrom step_size import BY\n")[0]
    assert [Code.of_archive(programs[by], "toy.py").run().BY for by in (1, 2, 1)] == [1, 2, 1]


@pytest.mark.parametrize(
    "body",
    [
        (
            "weights\ndef train(weights, x, y, round):\n"
            "    return {name: 2 * old + round for name, old in weights.items()}"
        ),
        FLOWER.replace("array + ", "2 * array + ")
        .replace("np.ones(2)]", "np.zeros(2)]")
        .replace('{"by": 3}', 'lambda server_round: {"by": server_round}')
        .replace("9,", "20,")
        .replace("client =", "    evaluate = lambda self, parameters, config: (1.0, 1, {'accuracy': 0.5})\nclient ="),
    ],
    ids=["train", "flower"],
)
def test_train_gets_the_number_of_the_round(tmp_path: Path, body: str) -> None:
    built(tmp_path, body)
    data = {name: (np.zeros((20, 3), np.float32), np.arange(20) % 2) for name in "ab"}
    found = edgetrain.simulate(tmp_path / "toy.py", data=data, test=(X, Y), rounds=3, processes=1, progress=False)
    assert {float(value) for array in found.weights.values() for value in array.flat} == {(1 * 2 + 2) * 2 + 3}
