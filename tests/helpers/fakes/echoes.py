"""Programs whose answers a test chooses."""

from dataclasses import dataclass
from functools import cache

import numpy as np

from edgetrain.contracts import TaskSpec, TensorSpec
from edgetrain.models.runtime.metrics.evaluation import detections_in
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.kinds import LOSS_OF_KIND
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.programs import SPEC


@dataclass
class Echo:
    """A program whose answers are its examples. If it is masked, a step whose first answer is 0 is padding."""

    spec: TaskSpec

    @property
    def classes(self):
        return len(self.spec.labels)

    def infer(self, weights, x):
        return x

    def counted(self, x):
        return x[..., 0] != 0 if self.spec.masked else None

    def loss(self, weights, x, y, sample_weight=None):
        return float(np.abs(x).mean(dtype=np.float64))

    def measure(self, labels, answers, counted):
        return {
            name: float(np.average(answers[..., 0].astype(float), weights=counted)) for name in self.spec.own_metrics
        }


def echo(kind, width, metrics, steps=(), **more):
    y = TensorSpec(name="y", shape=steps if kind == "classification" else (width,))
    labels = tuple(map(str, range(width)))
    return Echo(
        SPEC.model_copy(
            update={"kind": kind, "labels": labels, "metrics": metrics, "y": (y,), "loss": LOSS_OF_KIND[kind], **more}
        )
    )


def sample(kind, width, rows=(600,), seed=0):
    """Return a mediocre model's answers, and the labels."""
    rng = np.random.default_rng(seed)
    noise = rng.normal(size=(*rows, width))
    if kind == "regression":
        y = rng.uniform(5, 9, noise.shape).astype(np.float32)
        return (y + noise).astype(np.float32), y
    y = rng.integers(width, size=rows) if kind == "classification" else rng.integers(2, size=noise.shape)
    has = np.eye(width)[y] if kind == "classification" else y
    return (2 * has - 1 + 1.5 * noise).astype(np.float32), y


@cache
def detections():
    """Return a detector, its answers and the objects.

    Objects have high scores and nearly the right size, among wrong detections with lower scores.
    """
    spec = task_spec(get_task("detection").with_labels(("cat", "dog", "absent")), "model", ())
    rng = np.random.default_rng(0)
    cells = 8
    x = rng.normal(0, 0.15, (200, cells, cells, 3 + 4)).astype(np.float32)
    x[..., :3] = rng.normal(-8, 2.5, (200, cells, cells, 3))
    y = np.zeros((200, *spec.y[0].shape), np.float32)
    y[..., 0] = -1
    for image in range(200):
        x[image, rng.integers(cells), rng.integers(cells), image % 2] = rng.normal(0.5, 1.5)
        best = max(detections_in(spec, x[image : image + 1])[0], key=lambda one: one.score * rng.uniform(0.2, 1))
        box = np.array([best.xmin, best.ymin, best.xmax, best.ymax])
        box[2] -= rng.uniform(0, 0.55) * (box[2] - box[0])
        y[image, 0] = (best.label % 2, *box, image % 17 == 0)
    return Echo(spec), x, y
