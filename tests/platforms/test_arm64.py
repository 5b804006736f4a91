"""A device on arm64, installed from the wheel, computes what this machine does, trains in its rounds,
and verifies its runs.
"""

import json
from pathlib import Path

import numpy as np
import pytest
from sklearn.datasets import load_digits

from edgetrain.models.runtime.native.library import file_name
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.registry import get_task
from tests.helpers.cloud.player import TASK, Player
from tests.helpers.cloud.shell import Shell
from tests.helpers.engines import reference
from tests.helpers.engines.table import PLANNED
from tests.helpers.platforms import arithmetic
from tests.helpers.platforms.emulator import Arm64, installed
from tests.helpers.platforms.masked_runs import check_masked_round, open_masked_round

# The first test that needs them also waits for the downloads, the wheel or the deployment.
pytestmark = pytest.mark.timeout(1200)

FUZZED_PLANS = 100
DESCRIBE = """
import json, platform
from importlib.util import find_spec
from edgetrain.models.runtime.native.library import library_file
found = [name for name in ("ziglang", "tensorflow", "moto") if find_spec(name)]
print(json.dumps([platform.machine(), str(library_file()), found]))
"""
RUNS = {
    "adaptive": {"strategy": {"name": "fedadam"}},
    "private": {"secure_aggregation": True, "privacy": {"epsilon": 8, "clip_norm": 1}},
}


@pytest.fixture(scope="module")
def arm64(tmp_path_factory: pytest.TempPathFactory) -> Arm64:
    return installed(tmp_path_factory.mktemp("arm64"))


@pytest.fixture(scope="module")
def library(arm64: Arm64) -> Path:
    return arm64.packages / "edgetrain/models/runtime/native" / "libraries" / file_name("linux", "arm64")


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with a convolutional network's program, built on this machine."""
    folder = tmp_path_factory.mktemp("program")
    for name, body in load_or_build(get_task(TASK), "cnn").files.items():
        (folder / name).write_bytes(body)
    return folder


@pytest.fixture(scope="module")
def results(arm64: Arm64, program: Path) -> dict[str, np.ndarray]:
    """Return the results of `arithmetic` on arm64."""
    arm64.python("-m", arithmetic.__name__, program, out := arm64.home / "results.npz", with_tests=True)
    return dict(np.load(out))


def test_the_device_has_the_engine_of_the_wheel_and_no_compiler(arm64: Arm64, library: Path) -> None:
    assert json.loads(arm64.python("-c", DESCRIBE, with_tests=True)) == ["aarch64", str(library), []]
    assert library.is_file()


def test_sums_masks_and_noise_have_the_same_bits(results: dict[str, np.ndarray], program: Path) -> None:
    here = dict(arithmetic.exact(program))
    assert here.keys() == results.keys() - set(arithmetic.ENGINES)
    assert [name for name, values in here.items() if values.tobytes() != results[name].tobytes()] == []


def test_a_training_step_differs_only_by_rounding(results: dict[str, np.ndarray], program: Path) -> None:
    for engine, change in arithmetic.steps(program):
        assert np.abs(results[engine] - change).max() < 1e-4 * np.abs(change).max(), engine


def test_the_engine_in_c_equals_tensorflow_for_the_whole_table(arm64: Arm64, library: Path, tmp_path: Path) -> None:
    """The child also compares the optimisers and DP-SGD with NumPy's, and runs the fuzzer."""
    for name in PLANNED:
        reference.case(name).save(tmp_path / name)
    child = ("-m", "tests.helpers.engines.child", library, 0, FUZZED_PLANS, *sorted(tmp_path.iterdir()))
    assert json.loads(arm64.python(*child, with_tests=True))["run"] > FUZZED_PLANS // 5


def test_a_device_enrols_and_its_masked_update_counts(arm64: Arm64, player: Player, tmp_path: Path) -> None:
    digits = load_digits()
    np.savez(tmp_path / "today.npz", x=digits.images[:60, :, :, None] / 16, y=digits.target[:60])
    enrolment = Shell(player.cloud.data_dir).json("devices", "enrol", "attic")
    arm64.edgetrain("device", "enrol", "--api", enrolment["api"], "--code", enrolment["code"])
    run = open_masked_round(player, "attic")
    printed = arm64.edgetrain("device", "train", "--task", TASK, "--data", tmp_path, "--rounds", 1)
    assert printed.startswith("round 1 of attic: 60 examples")
    assert printed.endswith("counted\n")
    check_masked_round(player, run, "attic", "device")


@pytest.mark.parametrize("run_id", RUNS)
def test_verify_recomputes_the_rounds_of_this_machine(run_id: str, arm64: Arm64, player: Player) -> None:
    ended = player.play(run_id, rounds=2, clients_per_round=6, **RUNS[run_id])
    assert (ended.status, ended.cause) == ("SUCCEEDED", None)
    noise = ["--noise"] if "privacy" in RUNS[run_id] else []
    verdict = json.loads(arm64.edgetrain("verify", run_id, *noise, "--data-dir", player.cloud.data_dir, "--json"))
    assert (verdict["verified"], verdict["findings"]) == (True, [])
    assert [(round_["updates"], round_["recomputed"]) for round_ in verdict["rounds"]] == [(6, True), (6, True)]
