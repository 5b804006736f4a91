"""Seeded plans from outside: random ones, and changed copies.

Each must be refused, or run. This module does not import TensorFlow.
"""

import ctypes
import json
import sys
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from copy import deepcopy
from math import prod
from random import Random
from typing import get_args

import numpy as np
from pydantic import ValidationError

from edgetrain.contracts import SAMPLE_WEIGHT, Kind, PlanStep, TaskSpec
from edgetrain.contracts.plans import CellActivation, CellKind, PlannedActivation
from edgetrain.errors import DataInvalid, ProgramInvalid
from edgetrain.models.detection.centres import LOSSES as OF_DETECTORS
from edgetrain.models.runtime.native import structures
from edgetrain.models.runtime.native.engine import NativeEngine
from edgetrain.models.runtime.native.layout import LOSSES, laid_out
from edgetrain.models.runtime.native.shapes import GATES, KINDS, Image, Misfit, image_of
from tests.helpers.engines.cases import batch_of, set_weights
from tests.helpers.engines.rules import RULES, KnownNoise, rule_of
from tests.helpers.engines.splitting import FINEST, magnified

#: A larger network is only laid out.
MAX_BYTES = 4 << 20
EXTENTS = (1, 1, 2, 2, 3, 3, 4, 5, 7, 8, 9, 16, 17, 33)
EXTREMES = (-(2**31), 1 - 2**31, -1, 0, 255, 46_341, 65_536, 65_537, 2**30, 2**31 - 1, 2**31, 2**32 + 1, 2**64)
NUMBERS = (0.0, 1e-45, 0.1, 0.5, 1 - 1e-9, 1.0, 6.0, 1e38, 1e300, -1.0)
STRANGE = np.float32([np.nan, np.inf, -np.inf, 3e38, -3e38, 2**31, 2**63, -1, -0.5, 1e-45])


def setting(name: str, rng: Random, source: Image):
    """Return a value for a field of a step. Most are valid."""
    if name in ("strides", "size", "dilation", "pool_strides"):
        return [rng.choice((1, 1, 2, 2, 3, 5) if rng.random() < 0.95 else (40, 65_536)) for _ in range(2)]
    if name == "cell":
        flags = {flag: rng.random() < 0.5 for flag in ("backwards", "sequences", "flipped", "zeroed")}
        curves = {curve: rng.choice(get_args(CellActivation)) for curve in ("activation", "gate_activation")}
        return {"kind": rng.choice(get_args(CellKind)), **flags, **rng.choice(({}, curves))}
    choices = {
        "padding": ("same", "same", "valid"),
        "activation": get_args(PlannedActivation),
        "groups": (1, 2, 3, source.channels),
        "shape": (
            rng.sample(source, 3),
            [rng.choice(EXTENTS[:8]) for _ in source],
            [rng.choice((1, n)) for n in source],
        ),
        "start": ([rng.randint(-4, 4), rng.randint(-4, 4), rng.randint(0, 1)], [2**31 - 1, 1 - 2**31, 0]),
        "values": ([0.5], [0.5] * source.size),
        **dict.fromkeys(("relu", "causal", "unscaled"), (True,)),
    }
    return rng.choice(choices.get(name, NUMBERS))


def _weights(step, rng: Random, source: Image):
    """Return shapes of weights that probably fit a step."""
    units = rng.choice(EXTENTS)
    channels = source.channels
    window = rng.choice(([3, 3], [5, 5], [rng.randint(1, 4), rng.randint(1, 7)], [rng.randint(1, 4)]))
    kind = step.get("cell", {}).get("kind", "simple")
    sums = GATES[kind] * units
    shapes = {
        "recurrent": [[channels, sums], [units, sums], [2, sums] if kind == "gru" else [sums]],
        "convolution": [[*window, channels, units], [units]],
        "depthwise": [[*window, *rng.choice(([channels, 1], [channels // 2, 2]))], [channels]],
        "dense": [[source.size, units], [units]],
        "pointwise": [[channels, units], [units]],
        "embedding": [[rng.choice(EXTENTS), units]],
        "parameter": [step.get("shape", [])],
    }
    return shapes.get(step["operator"], [[channels]] * 4)[: rng.randint(*KINDS[step["operator"]].weights)]


def grown(rng: Random):
    """Return a `task.json` with random steps. All of their results are joined, and most such plans are valid."""
    x = [rng.choice(EXTENTS) for _ in range(rng.choice((1, 2, 3, 3, 3)))]
    steps = []
    weights = []
    images = [image_of(tuple(x))]
    statistics = []
    noise = 0

    def add(step, shapes=()):
        nonlocal noise
        step["weights"] = list(range(len(weights), len(weights) + len(shapes)))
        sources = [images[number] for number in step["sources"]]
        made = KINDS[step["operator"]].shapes(PlanStep(**step), sources, [*map(tuple, shapes)])
        if min(made.result) > 0 and made.result.size < 20_000:
            weights.extend({"name": f"w{i}", "shape": shape} for i, shape in zip(step["weights"], shapes, strict=True))
            statistics.extend(f"w{i}" for i in step["weights"][-2:] if step["operator"] == "batch_normalization")
            steps.append(step)
            images.append(made.result)
            noise += made.noise

    for _ in range(rng.randint(1, 10)):
        operator = rng.choice([*KINDS, "convolution", "convolution", "attention", "batch_normalization"])
        kind = KINDS[operator]
        last = len(images) - 1
        count = 1 if operator == "recurrent" else rng.randint(kind.sources[0], min(kind.sources[1], 3))
        step = {"operator": operator, "sources": [rng.choice((last, rng.randint(0, last))) for _ in range(count)]}
        source = images[step["sources"][0] if count else last]
        names = [name for name in kind.settings if name in ("shape", "values", "cell") or rng.random() < 0.35]
        if "relu" in kind.settings:
            names = [name for name in names if name not in (("activation",) if "relu" in names else ("leak", "cap"))]
        step |= {name: setting(name, rng, source) for name in names}
        if operator == "attention" and rng.random() < 0.5:  # masks for its queries and keys
            for number in step["sources"][:2]:
                add({"operator": "crop", "sources": [number], "shape": [1, images[number].width, 1]})
                step["sources"].append(len(images) - 1)
        shapes = _weights(step, rng, source)
        if operator == "recurrent":  # its series, its mask and its factors, which may depend on weights
            steps_in = source.height * source.width
            gates = (1, GATES[step["cell"]["kind"]])
            add({"operator": "reshape", "sources": step["sources"], "shape": [1, steps_in, source.channels]})
            step["sources"] = [series := len(images) - 1]
            add(
                {
                    "operator": "crop",
                    "sources": [series],
                    "shape": [1, steps_in, 1],
                    "start": [0, rng.randint(-1, 1), 0],
                }
            )
            step["sources"].append(len(images) - 1)
            add({"operator": "crop", "sources": [series], "shape": [1, rng.choice(gates), source.channels]})
            add({"operator": "constant", "sources": [], "shape": [1, rng.choice(gates), shapes[1][0]], "values": [0.5]})
            step["sources"] += [len(images) - 2, len(images) - 1]
        step["penalties"] = [[0.1, 0.1]] * rng.choice((0, 0, len(shapes)))
        with suppress(Misfit, ValidationError):
            add(step, shapes)
    unread = sorted(set(range(len(images))) - {number for step in steps for number in step["sources"]})
    if unread[1:]:
        for number in unread:
            add({"operator": "flatten", "sources": [number]})
        add({"operator": "concatenate", "sources": list(range(len(images)))[-len(unread) :]})
    if not weights or rng.random() < 0.5:
        units = rng.choice(EXTENTS)
        add({"operator": "pointwise", "sources": [len(images) - 1]}, [[images[-1].channels, units]])
    loss = rng.choice((*LOSSES, LOSSES[0]))
    batch = rng.choice((1, 2, 3, 5, 9))
    kind = "regression"
    y = list(images[-1])
    if loss == LOSSES[0]:
        kind = "classification"
        y = y[:2]
    elif loss in OF_DETECTORS:
        kind = "detection"
        y = [rng.randint(1, 4), 6]
    return {
        "task": "fuzzed",
        "title": "",
        "model": "",
        "client": {},
        "program_batch": batch,
        "noise": noise * batch,
        "x": {"name": "x", "shape": x},
        "y": [{"name": "y", "shape": y}],
        "loss": loss,
        "kind": kind,
        "weights": weights,
        "statistics": statistics,
        "plan": steps,
        "weighted": rng.random() < 0.3,
    }


def _lists(value):
    """Yield all lists within a part of a `task.json`."""
    if isinstance(value, list):
        yield value
    for inner in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from _lists(inner)


def mutate(task, rng: Random) -> None:
    """Change a setting of the task, a step's operator or setting, or an element of any list."""
    what = rng.random()
    step = rng.choice(task["plan"] or [{}])
    if what < 0.25:
        options = {
            "program_batch": (1, 2, 7, 65, *EXTREMES),
            "noise": (1, 6, *EXTREMES),
            "loss": LOSSES,
            "kind": get_args(Kind),
            "weighted": (True, False),
            "features": [{"name": "features", "shape": [rng.choice(EXTENTS)]}],
        }
        name = rng.choice(list(options))
        task[name] = rng.choice(options[name])
    elif what < 0.35:
        step["operator"] = rng.choice(list(KINDS))
    elif what < 0.6:
        names = KINDS[step["operator"]].settings if step and rng.random() < 0.8 else ()
        name = rng.choice(names or list(PlanStep.model_fields)[3:])
        step[name] = setting(name, rng, Image(*rng.choices(EXTENTS, k=3)))
    else:
        values = rng.choice([*_lists([task[name] for name in ("x", "y", "weights", "plan")])][1:])
        place = rng.randrange(len(values) or 1)
        how = rng.random()
        if not values or (how < 0.6 and isinstance(values[place], int)):
            values[place : place + 1] = [rng.choice(EXTREMES if rng.random() < 0.3 else (0, *EXTENTS))]
        elif how < 0.75:
            del values[place]
        elif how < 0.9:
            values.insert(place, deepcopy(values[place]))
        else:
            rng.shuffle(values)


def _numbers(shape, rng, most=1.0):
    """Return numbers between 0 and `most`, and sometimes some that no check has seen."""
    values = (most * rng.random(prod(shape))).astype(np.float32)
    if values.size and rng.random() < 0.15:
        values[rng.integers(values.size, size=3)] = rng.choice(STRANGE, 3)
    return values.reshape(shape)


def run(engine, spec: TaskSpec, seed: int) -> None:
    """Use each function of an engine, and each mode of its steps."""
    rng = np.random.default_rng(seed)
    batch = spec.program_batch
    weights = {str(i): np.array(_numbers(one.shape, rng) - np.float32(0.5)) for i, one in enumerate(spec.weights)}
    x = _numbers((batch + 1, *spec.seen.shape), rng)
    y = {spec.y[0].name: _numbers((batch + 1, *spec.y[0].shape), rng, rng.choice([1, 1, 40]))}
    y[SAMPLE_WEIGHT] = _numbers((batch + 1, *spec.steps), rng)
    if spec.kind == "detection" and spec.y[0].shape[-1:] == (6,):
        y[spec.y[0].name][..., -1] //= 0.7  # otherwise all objects would be crowds
    whole = batch_of(x, y)
    full, short = (batch_of(*whole.part(slice(count))) for count in (batch, rng.integers(batch) + 1))
    with suppress(DataInvalid):
        engine.infer(list(weights.values()), x)
    for name, examples in (("SGD", full), ("Adam", short), (rng.choice(list(RULES)), whole)):
        set_weights(engine, weights)
        with engine.following(rule_of(spec, weights, name)), suppress(DataInvalid):
            engine.step(examples, 0.1, rng)
    if spec.statistics:  # hosts refuse DP-SGD
        return
    set_weights(engine, weights)
    with engine.following(rule_of(spec, weights, rng.choice(list(RULES)))), suppress(DataInvalid):
        engine.private_step(whole, KnownNoise(spec, 1.0), 0.1, rng)


def _editable(spec: TaskSpec):
    """Return a `task.json` with its plan in `plan`, wherever it would be written."""
    plan = [step.model_dump(mode="json") for step in spec.plan]
    return spec.model_copy(update={"plan": ()}).model_dump(mode="json") | {"plan": plan}


def fuzz(library, seeds: range, originals: Sequence[TaskSpec] = ()) -> Counter:
    """Try a plan for each seed.

    Return how many were `refused`, `too large` and `run`, and in how many of those each operator was.
    """
    counts = Counter()
    for seed in seeds:
        rng = Random(seed)
        is_copy = originals and rng.random() < 0.3
        task = _editable(rng.choice(originals)) if is_copy else deepcopy(grown(rng))
        for _ in range(rng.choice((1, 1, 2, 3) if is_copy else (0, 0, 1, 1, 2))):
            with suppress(TypeError):  # an earlier change has put a number in place of a step
                mutate(task, rng)
        sys.stderr.write(f"seed {seed}\n")  # the last line before a crash
        try:
            spec = TaskSpec.model_validate_json(json.dumps(task))
            steps = laid_out(spec)
        except ValidationError, ProgramInvalid:
            counts["refused"] += 1
            continue
        if (
            not 0
            < library.network_bytes(ctypes.byref(structures.described(steps, spec, spec.program_batch)))
            <= MAX_BYTES
        ):
            counts["too large"] += 1
            continue
        with np.errstate(all="ignore"), magnified(rng.choice((1, FINEST))):
            run(NativeEngine(library, spec, threads=rng.choice((1, 3))), spec, seed)
        counts.update({"run", spec.loss, *(step.operator for step in spec.plan)})
    return counts
