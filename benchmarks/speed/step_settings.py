"""The cost of client settings for `benchmarks.speed.step`: the same steps of a small dense network with each,
and with plain SGD.
"""

from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import numpy as np

from benchmarks.speed.step_figures import milliseconds, ratio
from benchmarks.speed.step_program import program_in, weights_in
from benchmarks.speed.step_turns import alternately, timed
from edgetrain.contracts import ClientSettings
from edgetrain.contracts.privacy.examples import ExamplePrivacy
from edgetrain.models.runtime.engines import engine_of
from edgetrain.models.runtime.steps import Correction

ROUNDS: Final = 25
STEPS: Final = 60
BATCH: Final = 10
SGD: Final = ClientSettings(steps=STEPS, batch_size=BATCH, optimizer="sgd", learning_rate=0.01)
BASELINE: Final = "SGD"
PRIVACY: Final = ExamplePrivacy(clip_norm=1.0, noise_multiplier=1.0, sampling_rate=1 / STEPS)


class Variant(NamedTuple):
    """Changes to `SGD`, and whether a strategy adds a constant to each gradient."""

    changes: Mapping[str, Any]
    is_corrected: bool = False


VARIANTS: Final = {
    BASELINE: Variant({}),
    "momentum": Variant({"momentum": 0.9}),
    "Adam": Variant({"optimizer": "adam", "learning_rate": 0.001}),
    "FedProx": Variant({"proximal_mu": 0.01}),
    "clip_norm": Variant({"clip_norm": 0.1}),  # so small that every step is clipped
    "correction": Variant({}, is_corrected=True),
    "DP-SGD": Variant({"example_privacy": PRIVACY}),
}


def compare_settings(folder: Path) -> list[dict[str, Any]]:
    """Measure all variants alternately with the program in `folder`, on as many examples of noise as the steps need."""
    program = program_in(folder)
    base = weights_in(folder)
    rng = np.random.default_rng(0)
    x = rng.random((STEPS * BATCH, *program.spec.x.shape), np.float32)
    y = {"y": rng.integers(0, len(program.spec.labels), len(x)).astype(np.int32)}
    constant = {name: np.asarray(rng.normal(0, 1e-3, array.shape), np.float32) for name, array in base.items()}
    turns = {}
    for name, variant in VARIANTS.items():
        settings = SGD.changed(variant.changes)
        correction = Correction(constant) if variant.is_corrected else None
        train = partial(program.train, base, x, y, settings, rng, deadline=None, correction=correction)
        train()  # not measured: allocates memory
        turns[name] = partial(timed, train)
    cpu = alternately(turns, ROUNDS)["cpu_seconds"]
    engine = engine_of(program.spec)
    return [
        {
            "setting": name,
            "cpu_milliseconds": milliseconds(cpu[name]),
            "ratio": ratio(cpu, name, BASELINE),
            "engine": engine,
        }
        for name in VARIANTS
    ]
