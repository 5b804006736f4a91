"""A trainer's own DP-SGD: what it may declare, its secret random numbers, and the epsilon that a run shows."""

import sys
from pathlib import Path
from types import ModuleType

import numpy as np
import pytest

import edgetrain
from edgetrain.cli.display.run_result import spent_privacy
from edgetrain.contracts import ClientSettings, ExamplePrivacy
from edgetrain.errors import DataInvalid, TaskInvalid, TrainingFailed
from edgetrain.federated.privacy.examples import compute_tight_epsilon
from edgetrain.models.runtime.trainers.calls import Misused
from edgetrain.models.runtime.trainers.dp_sgd import call_train
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.files.loading import task_of_file
from tests.helpers.devices.machines import X, Y
from tests.helpers.fakes.dp_sgd import AS_ASKED, noisy_trainer

STEP = ExamplePrivacy(clip_norm=1, noise_multiplier=2, sampling_rate=0.25)
PRIVATE = ClientSettings(example_privacy=STEP, steps=8)


def trained(folder: Path, declared: str = AS_ASKED, parameters: str = "dp_sgd=None", settings=PRIVATE):
    built = load_or_build(task_of_file(noisy_trainer(folder, declared, parameters)))
    program = load_program(built.files["trainer.tar.gz"], built.spec)
    spec = built.spec
    base = {tensor.name: np.zeros(tensor.shape, np.float32) for tensor in spec.weights}
    return program.train(base, X, {spec.y[0].name: Y}, settings, np.random.default_rng(0), deadline=None)


@pytest.mark.parametrize(
    "declared",
    [
        AS_ASKED,
        "[(2, 0.25, 5), [np.float32(2), 0.25, np.int64(3)]]",
        "[(2.0, 0.25000001, 8)]",
        "[(2, 0.025, 80)]",  # as many epochs in smaller batches
        "[(float('inf'), 1e-9, 1)]",
    ],
)
def test_steps_that_reveal_no_more_than_the_rounds_are_accepted_without_their_loss(tmp_path: Path, declared) -> None:
    outcome = trained(tmp_path, declared)
    assert (outcome.loss, outcome.notes) == (None, ())


@pytest.mark.parametrize(
    ("declared", "message"),
    [
        ("(2, 0.25, 9)", "reveals more .* --example-noise-multiplier 2.0 --sampling-rate 0.25 --steps 9"),
        ("(1.99, 0.25, 8)", "reveals more"),
        ("(2, 0.26, 8)", "reveals more"),
        ("[(2, 0.25, 8), (10, 0.1, 1)]", "and further steps, which reveals more"),
        ("[]", "declares no steps"),
        ("3.0", "as float: expected weights"),
        ("(2, 0.25)", r"with \(2, 0.25\): expected"),
        ("(2, 0.25, 7.5)", "expected weights"),
        ("[(2, 0.25, 16), (2, 0.25, -8)]", "expected steps from 1"),
        ("(0, 0.25, 8)", "noise from 0.3"),
        ("(float('nan'), 0.25, 8)", "noise from 0.3"),
        ("(2, float('nan'), 8)", "a rate above 0"),
    ],
)
def test_any_other_declaration_is_refused(tmp_path: Path, declared: str, message: str) -> None:
    with pytest.raises(TrainingFailed, match=f"toy.py, line 5: .*{message}"):
        trained(tmp_path, declared)


def test_a_declaration_has_to_be_announced(tmp_path: Path) -> None:
    with pytest.raises(DataInvalid, match="with the parameter dp_sgd"):
        trained(tmp_path, "(2, 0.25, 8)", "")
    with pytest.raises(TrainingFailed, match="expected the parameter dp_sgd"):
        trained(tmp_path, "(2, 0.25, 8)", "", ClientSettings())


@pytest.mark.parametrize("parameters", ["dp_sgd, seed", "dp_sgd=True"])
def test_neither_a_seed_nor_a_default_goes_with_it(tmp_path: Path, parameters: str) -> None:
    with pytest.raises(TaskInvalid, match="train takes dp_sgd: expected"):
        task_of_file(noisy_trainer(tmp_path, parameters=parameters))


def test_the_runs_seed_repeats_the_noise_only_if_no_epsilon_is_claimed(tmp_path: Path) -> None:
    secret, repeated = (
        [trained(tmp_path, "(2, 0.25, 8)", settings=settings) for _ in range(2)]
        for settings in (PRIVATE, ClientSettings())
    )
    assert not np.array_equal(*(one.weights["kernel"] for one in secret))
    assert np.array_equal(*(one.weights["kernel"] for one in repeated))
    assert "no epsilon per example, which it gets with --example-noise-multiplier 2.0" in repeated[0].notes[0]


def test_a_framework_that_is_imported_too_late_to_be_seeded_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(sys.modules, "torch", raising=False)
    with pytest.raises(Misused, match="import it at the top"):
        call_train(lambda: monkeypatch.setitem(sys.modules, "torch", ModuleType("torch")), PRIVATE)


def test_a_simulation_composes_the_rounds_and_says_whose_word_that_is(tmp_path: Path) -> None:
    noise = {"example_noise_multiplier": 2, "sampling_rate": 0.25, "steps": 8, "rounds": 3}
    given = {"data": {"a": (X, Y)}, "test": (X, Y), "processes": 1, "progress": False, "folder": tmp_path / "run"}
    run = edgetrain.simulate(noisy_trainer(tmp_path), **noise, **given).run

    words = (
        f"epsilon {compute_tight_epsilon([(STEP, 24)], 1e-5):.3g} per example at delta 1e-05, "
        "as declared by the trainer"
    )
    assert spent_privacy(run).startswith(words)
    (report,) = (tmp_path / "run").rglob("report.html")
    assert words in report.read_text()
