"""Take the same steps in two engines, by a `Rule` or by DP-SGD, and compare the weights.

This module does not import TensorFlow.
"""

from functools import partial

import numpy as np

from edgetrain.contracts import ClientSettings, ExamplePrivacy
from edgetrain.models.runtime.litert_engine import LiteRTEngine
from edgetrain.models.runtime.native.layout import laid_out
from edgetrain.models.runtime.optimizers import optimizer_of
from edgetrain.models.runtime.private_steps import NoisyGradients
from edgetrain.models.runtime.steps import Rule
from tests.helpers.engines.cases import Case, batch_of, labels_of, set_weights

RATE = 0.01
#: With the usual epsilon, a gradient that is only a rounding error would give a whole step.
ADAM = {"optimizer": "adam", "optimizer_epsilon": 1e-2}
RMSPROP = {"optimizer": "rmsprop", "optimizer_epsilon": 1e-4}
#: A client's settings; `corrected` adds a constant to the gradients of every other weight.
RULES = {
    "SGD": {},
    "weight decay": {"weight_decay": 0.5},
    "momentum": {"momentum": 0.9},
    "Nesterov": {"momentum": 0.8, "nesterov": True},
    "RMSprop": RMSPROP,
    "RMSprop with momentum": RMSPROP | {"momentum": 0.5},
    "Adam": ADAM,
    "AdamW": ADAM | {"optimizer": "adamw", "weight_decay": 0.5},
    "FedProx": {"proximal_mu": 2.0},
    "clipped": {"clip_norm": 0.05},
    "not clipped": {"clip_norm": 1e4},
    "corrected": {"corrected": True},
    "all but clipping": ADAM | {"weight_decay": 0.5, "proximal_mu": 2.0, "corrected": True},
    "all": {"momentum": 0.9, "weight_decay": 0.5, "proximal_mu": 2.0, "clip_norm": 0.05, "corrected": True},
}


class InNumPy(LiteRTEngine):
    """The steps that LiteRT's engine takes in NumPy, with the stored gradients of an engine in C.
    It needs no exported program.
    """

    def __init__(self, native, spec):
        self._spec = spec
        self._rule = Rule()
        self.gradients = native.gradients
        self._pairs = [(partial(native.weight, i), partial(native.gradient, i)) for i in range(len(spec.weights))]

    def _each(self, parts, rate_of, draws):
        return ((len(x), self.gradients(x, y, rate_of(len(x)), draws), self._pairs) for x, y in parts)


class KnownNoise(NoisyGradients):
    """DP-SGD with the same noise each time."""

    def __init__(self, spec, clip_norm):
        privacy = ExamplePrivacy(clip_norm=clip_norm, noise_multiplier=1.0, sampling_rate=0.5)
        super().__init__(privacy, spec.weights, 12)
        self._known = np.random.default_rng(1).integers(-(2**12), 2**12, spec.parameters)

    def noise(self, threads=1):
        return self._known.copy()


class ByExample:
    """Random numbers for an engine that calls its program for one example after the other:
    each gets those of its place in a batch.
    """

    def __init__(self, spec, draws):
        self._spec = spec
        self._draws = draws
        self._calls = 0

    def random(self, *, dtype, out):
        batch = self._spec.program_batch
        if not (place := self._calls % batch):
            self._drawn = self._draws.random(self._spec.noise, dtype)
        self._calls += 1
        for laid in laid_out(self._spec):
            own = slice(laid.noise, laid.noise + batch * laid.shapes.noise)
            out[own] = np.roll(self._drawn[own], -place * laid.shapes.noise)


def rule_of(spec, weights, name):
    given = dict(RULES[name])
    rng = np.random.default_rng(2)
    near = [weight + rng.uniform(-0.1, 0.1, weight.shape).astype(np.float32) for weight in weights.values()]
    anchor = [np.array(values) for values in near]
    learned = [i for i, tensor in enumerate(spec.weights) if tensor.name not in spec.statistics]
    constants = {i: anchor[i] for i in learned[::2]} if given.pop("corrected", False) else {}
    settings = ClientSettings(**given)
    optimizer = optimizer_of((anchor[i].shape for i in learned), settings)
    decay = settings.of_optimizer["weight_decay"]
    return Rule(learned, optimizer, decay, settings.proximal_mu, settings.clip_norm, anchor, constants)


def trained(engine, case: Case, rule: str, sizes, clip_norm=None):
    """Return the losses and the weights after a step for each batch size.

    With `clip_norm` the steps are those of DP-SGD.
    """
    examples = case.batches[f"{case.spec.program_batch} random"]
    losses = []
    set_weights(engine, case.weights)
    with engine.following(rule_of(case.spec, case.weights, rule)):
        for number, size in enumerate(sizes):
            rows = (number + np.arange(size)) % len(examples["x"])
            draws = np.random.default_rng(number)
            batch = batch_of(examples["x"][rows], {name: y[rows] for name, y in labels_of(examples).items()})
            if clip_norm is None:
                losses.append(engine.step(batch, RATE, draws))
            else:
                own = ByExample(case.spec, draws) if engine.name == "litert" else draws
                engine.private_step(batch, KnownNoise(case.spec, clip_norm), RATE, own)
    return losses, [engine.weight(i).copy() for i in range(len(case.weights))]


def check_steps(native, other, case: Case, rule: str, clip_norm=None, sizes=None) -> None:
    """Compare steps on a full batch, on one of several parts, and on a short one. For DP-SGD one more is empty."""
    batch = case.spec.program_batch
    sizes = sizes or (batch, 2 * batch + 4, batch - 1, *([] if clip_norm is None else [0]))
    (losses, found), (wanted_losses, wanted) = (trained(one, case, rule, sizes, clip_norm) for one in (native, other))
    where = f"{case.spec.title}, {rule}, clip norm of examples {clip_norm}"
    np.testing.assert_allclose(losses, wanted_losses, rtol=1e-4, err_msg=where)
    for (name, before), own, others in zip(case.weights.items(), found, wanted, strict=True):
        allowed = 2e-4 * np.linalg.norm(others - before) + 2**-21 * np.linalg.norm(before) + 1e-7
        assert np.linalg.norm(own - others) <= allowed, f"{where}: {name}"
