"""Labels that are pure noise cannot be learned.

Whatever happens to the data, no verdict may be above chance.

The model remembers every example, and each version trains on from the last.
So one trained example in a test set is one right answer.
EDGETRAIN_NOISE_SEEDS sets the number of sequences for each format.
"""

import itertools
import os
from contextlib import suppress
from dataclasses import replace

import numpy as np
import pytest
from scipy.stats import binom

from edgetrain.arguments.given import gather_arguments
from edgetrain.cloud.registry import find_model
from edgetrain.errors import InvalidRunInput
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.predicting.trained_examples import TrainedExamples
from edgetrain.sdk.runs.evaluating import evaluate_versions
from tests.helpers.fakes.folder_deployment import FolderDeployment
from tests.helpers.fakes.noise import LABELS, OF_NUMBERS, TRAINERS, draw_examples, write_examples
from tests.helpers.fakes.workers import without_workers

__all__ = ["without_workers"]  # a fixture

SEEDS = range(int(os.environ.get("EDGETRAIN_NOISE_SEEDS", "1")))


class Task:
    """A task's imports and versions, in folders."""

    def __init__(self, folder, kind, seed):
        self.folder = folder
        self.kind = kind
        self.file = folder / "noise.py"
        self.file.write_text(TRAINERS[kind])
        self.rng = np.random.default_rng([seed, *kind.encode()])
        self.examples = draw_examples(self.rng, 160)
        self.clients = 3
        self.seed = 0
        self.version = 0
        self.steps = itertools.count()
        self.deployment = FolderDeployment(folder / "cloud")
        self.session = self.deployment.session

    def add(self):
        self.examples += draw_examples(self.rng, self.rng.choice([1, 40]))

    def remove(self):
        del self.examples[:7]

    def reorder_and_rename(self):
        self.rng.shuffle(self.examples)

    def copy(self):
        self.examples += [replace(one, side=96) for one in self.examples[::2]]

    def divide_anew(self):
        self.clients += 1

    def change_seed(self):
        self.seed += 1

    def import_and_train(self, **options):
        """Return the verdict on the next version."""
        federation = self.session.federation
        name = f"step-{next(self.steps)}"
        data = write_examples(self.kind, self.folder / name, self.examples, self.clients, **options)
        given = gather_arguments(task=self.file, seed=self.seed, **data)
        self.version = self.deployment.import_and_train(given, name, self.version or None)
        return verdict_on(find_model(federation, "noise", self.version))

    def evaluate(self, name, examples):
        """Return the verdict on the last version for files with these examples."""
        kind = {"arrays": "npz", "frames": "tables"}.get(self.kind, self.kind)
        write_examples(kind, self.folder / name, examples, 2)
        return evaluate_versions(self.session, self.file, self.version, self.folder / name, {}).verdict


def is_above_chance(verdict):
    """Return whether guessing gives so many right answers less than once in 10,000 times,
    even if each example is there twice.
    """
    if (found := verdict.assessment) is None:
        right = verdict.quality.test.right
        count = verdict.quality.test.objects
    else:
        right = sum(one.right for one in found.classes.values())
        count = found.examples
    return binom.sf(right // 2 - 1, -(-count // 2), 1 / len(LABELS)) < 1e-4


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", TRAINERS)
def test_no_verdict_beats_chance(tmp_path, monkeypatch, kind, seed):
    task = Task(tmp_path, kind, seed)
    changes = [task.add, task.remove, task.reorder_and_rename, task.copy, task.divide_anew, task.change_seed]
    task.rng.shuffle(changes)
    for step in (changes[:1], changes[1:3], changes[3:]):
        for change in step:
            change()
        verdict = task.import_and_train()
        assert not is_above_chance(verdict), f"after {[change.__name__ for change in step]}: {verdict.summary}"

    fresh = draw_examples(task.rng, 60)
    mixed = task.evaluate("mixed", task.examples + fresh)
    assert not is_above_chance(mixed), mixed.summary
    assert "Only new examples count" in " ".join(mixed.caveats), mixed.summary
    with monkeypatch.context() as patch:
        patch.setattr(TrainedExamples, "read", lambda *_: TrainedExamples())
        known = task.evaluate("known", task.examples)
    assert is_above_chance(known), "the model remembers nothing, so this test could not fail"
    new = task.evaluate("new", fresh)
    assert not is_above_chance(new)
    assert "trained on" not in " ".join(new.caveats)

    other_tests = [{"test_share": 0.6}]
    other_tests += [{"test_clients": 0.3}] * (kind in ("tables", "npz", "clients_classes"))
    other_tests += [{"test_last": True}] * (TRAINERS[kind] is OF_NUMBERS)
    task.rng.shuffle(other_tests)
    for options in other_tests if kind not in ("arrays", "frames") else ():
        with suppress(InvalidRunInput):  # too few test examples are new to the last version
            verdict = task.import_and_train(**options)
            # The last rows may be nothing but the copies that were added.
            assert "have copies of" in verdict.summary or not is_above_chance(verdict), (options, verdict.summary)
