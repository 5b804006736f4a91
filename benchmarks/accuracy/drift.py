"""Replay real data through the devices' counting and the cloud's judgement, with changed input and without.

FOLDER has `tables/houses.csv.xz`, `tables/wisdm.csv.xz`, and `trash/` with `train/CLASS` and `test/CLASS`. No threshold was chosen on
these data. benchmarks/README.md describes the method.
"""

import argparse
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import chdir
from dataclasses import dataclass
from functools import partial
from itertools import chain
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

import numpy as np
import pandas as pd
from PIL import Image, ImageEnhance, ImageFilter, ImageOps

import edgetrain
from benchmarks.tables import add_write_option, markdown, say, show
from edgetrain import keys, limits
from edgetrain.common.array_types import Array
from edgetrain.contracts.drift import Watch
from edgetrain.federated.fleet.drift import FleetDrift, advance_watch, judge_fleet
from edgetrain.federated.fleet.histograms import hide_small_groups
from edgetrain.inputs.encoders import EncodedInputs, Inputs
from edgetrain.inputs.refusals import name_request_option
from edgetrain.inputs.tables.table import table_of_frame
from edgetrain.models.inference.answers import Answers
from edgetrain.models.inference.predictor import Predictor

#: The columns of the device and of the label.
TABLES: Final = {"houses": ("zipcode", "price"), "wisdm": ("user", "activity")}
TRAINING_SHARE: Final = 0.4
MIN_DEVICE_ROWS: Final = 50
CAMERAS: Final = 20
UNCHANGED_DAYS: Final = 25
#: Answers come in runs of neighbouring rows, and the weight of each class varies by this share from day to day.
RUN_LENGTH, CLASS_VARIATION = 5, 0.25
#: The loss of accuracy or R² from which a change has to be reported.
HARM: Final = 0.1
COLUMNS: Final = {
    "harmful": "harmful changes",
    "reported": "reported",
    "alarms": "with an alarm",
    "days": "unchanged days",
    "named": "falsely reported",
    "false": "false alarms",
    "differs": "far from the reference",
}

COLUMN_CHANGES: Final[dict[str, Callable[[Array, np.random.Generator], Array]]] = {
    "times 14.5": lambda values, _: 14.5 * values,
    "halved": lambda values, _: values / 2,
    "zero": lambda values, _: 0 * values,
    "negated": lambda values, _: -values,
    "plus half a deviation": lambda values, _: values + np.nanstd(values) / 2,
    "plus a deviation": lambda values, _: values + np.nanstd(values),
    "stuck at its mean": lambda values, _: np.full_like(values, np.nanmean(values)),
    "noise": lambda values, rng: rng.normal(values, np.nanstd(values)),
    "zero in 30 % of the rows": lambda values, rng: np.where(rng.random(len(values)) < 0.3, 0, values),
}
IMAGE_CHANGES: Final[dict[str, Callable[[Image.Image, np.random.Generator], Image.Image]]] = {
    "dark": lambda image, _: ImageEnhance.Brightness(image).enhance(0.3),
    "overexposed": lambda image, _: ImageEnhance.Brightness(image).enhance(1.8),
    "pale": lambda image, _: ImageEnhance.Contrast(image).enhance(0.3),
    "blurred": lambda image, _: image.filter(ImageFilter.GaussianBlur(3)),
    "noise": lambda image, rng: Image.fromarray(rng.normal(np.asarray(image), 25).clip(0, 255).astype(np.uint8)),
    "cropped": lambda image, _: ImageOps.crop(image, (image.width // 4, image.height // 4)),
    "upside down": lambda image, _: image.rotate(180),
    "grey": lambda image, _: ImageEnhance.Color(image).enhance(0),
    "red and blue swapped": lambda image, _: Image.merge("RGB", image.split()[::-1]),
}


class Layout(NamedTuple):
    """A fleet's devices, the daily answers of each, and how many of them get the changed input."""

    devices: int
    answers: int
    changed: int


LAYOUTS: Final = {
    "1 with 500": Layout(1, 500, 1),
    "3 with 165": Layout(3, 165, 3),
    "10 with 50": Layout(10, 50, 10),
    "10 with 500, one changes": Layout(10, 500, 1),
}


class Answered(NamedTuple):
    """For each row: what is counted of its input, the model's output, and its term in the accuracy or R²."""

    inputs: Array
    outputs: Array
    scores: Array


@dataclass(frozen=True)
class FieldData:
    """A version, and rows that it was not trained on. `devices` has the rows of each. A change has a kind, a place, and all rows."""

    predictor: Predictor
    inputs: Inputs
    labels: Array
    classes: Array
    devices: Sequence[Array]
    changes: Iterable[tuple[str, str, Inputs]]

    def answer(self, inputs: Inputs) -> Answered:
        """Run the model once on all rows, so that any number of days can be drawn from them."""
        (batch,) = self.predictor.encoder.encode(inputs, name_request_option)
        x = batch.x if isinstance(batch.x, np.ndarray) else np.stack([batch.x[row] for row in range(len(batch))])
        answers = self.predictor.answer_examples(EncodedInputs(x))
        if answers.interface.kind == "regression":
            scores = 1 - (answers.values[:, 0] - self.labels) ** 2 / self.labels.var()
        else:
            scores = (np.array(answers.choose_classes()) == self.labels).astype(float)
        return Answered(self.predictor.monitor.meter.measure(x), answers.values, scores)


class Fleet:
    """Some of the devices, with what the cloud knows of each."""

    def __init__(self, data: FieldData, layout: Layout, seed: int) -> None:
        self._data, self._layout, self._rng = data, layout, np.random.default_rng([seed, *layout])
        self._rows = [data.devices[at] for at in self._rng.choice(len(data.devices), layout.devices, replace=False)]
        self._watches = {str(device): Watch(version=1) for device in range(layout.devices)}

    def pass_day(self, answered: Answered) -> FleetDrift:
        """Count a day on all devices, and judge it."""
        self._watches = self._count_day(answered, self._layout.devices)
        reference = self._data.predictor.reference
        return judge_fleet(self._watches, None if reference is None else reference.counts)

    def try_change(self, changed: Answered) -> FleetDrift:
        """Judge a day with changed input, and forget it."""
        return judge_fleet(self._watches | self._count_day(changed, self._layout.changed), None)

    def compute_score(self, answered: Answered) -> float:
        """Return the mean score of the devices that get the changed input."""
        return float(np.mean([answered.scores[rows].mean() for rows in self._rows[: self._layout.changed]]))

    def _count_day(self, answered: Answered, devices: int) -> dict[str, Watch]:
        predictor, watches = self._data.predictor, {}
        for name, own in zip(self._watches, self._rows[:devices], strict=False):
            rows = self._draw_day(own)
            counts = predictor.monitor.count(
                answered.inputs[rows], Answers(predictor.interface, answered.outputs[rows])
            )
            shared = hide_small_groups(counts, limits.MIN_REFERENCE_GROUP)
            watches[name] = advance_watch(self._watches[name], shared, None, ends_day=True)
        return watches

    def _draw_day(self, rows: Array) -> Array:
        classes = self._data.classes[rows]
        weights = self._rng.gamma(CLASS_VARIATION**-2, size=classes.max() + 1)[classes]
        starts = self._rng.choice(len(rows), self._layout.answers // RUN_LENGTH, p=weights / weights.sum())
        return np.take(rows, (starts[:, None] + np.arange(RUN_LENGTH)).ravel(), mode="wrap")


def train(name: str, data: edgetrain.DataOptions, model: str | None = None) -> Predictor:
    """Simulate a generated task with its defaults in the current folder, and load its version."""
    edgetrain.simulate(name, data=data, model=model, baselines=False, folder=name)
    return Predictor(next(Path(name).rglob(keys.MODEL_FILE)).parent)


def prepare_table(folder: Path, name: str) -> FieldData:
    """Train on some of a table's rows. Each postcode or person is a device with its other rows, and each column gets every change."""
    (device, label), rng = TABLES[name], np.random.default_rng(0)
    table = pd.read_csv(folder / "tables" / f"{name}.csv.xz", na_values="?")
    is_training = rng.random(len(table)) < TRAINING_SHARE
    table[is_training].to_csv(file := Path(f"{name}.csv"), index=False)
    predictor = train(name, edgetrain.DataOptions(csv=file, client_column=device, label_column=label))
    rest = table[~is_training]
    frame, labels = rest.drop(columns=[device, label]), rest[label].to_numpy()
    classes = pd.factorize(pd.qcut(labels, 3) if predictor.interface.kind == "regression" else labels)[0]
    devices = [np.asarray(rows) for rows in rest.groupby(device).indices.values() if len(rows) >= MIN_DEVICE_ROWS]
    changes = (
        (kind, column, table_of_frame(name, frame.assign(**{column: change(frame[column].to_numpy(float), rng)})))
        for kind, change in COLUMN_CHANGES.items()
        for column in frame.columns
    )
    return FieldData(predictor, table_of_frame(name, frame), labels, classes, devices, changes)


def prepare_images(folder: Path, name: str) -> FieldData:
    """Train on the training images. Each device sees its own random share of each class's test images."""
    predictor = train(name, edgetrain.DataOptions(images=folder / name / "train", clients=5), "mobilenet")
    files, rng = sorted((folder / name).glob("test/*/*")), np.random.default_rng(0)
    images, labels = [Image.open(file).convert("RGB") for file in files], np.array([file.parent.name for file in files])
    names, classes = np.unique(labels, return_inverse=True)
    devices = [np.flatnonzero(rng.random(len(files)) < rng.random(len(names))[classes]) for _ in range(CAMERAS)]
    changes = (
        (kind, "", [np.asarray(change(image, rng)) for image in images]) for kind, change in IMAGE_CHANGES.items()
    )
    return FieldData(predictor, [*map(np.asarray, images)], labels, classes, devices, changes)


def replay(data: FieldData, seeds: int, misses: dict[str, list[float]]) -> Iterator[list[str]]:
    """Yield the cells of each layout's row. The cost of each harmful change that was not reported is added to `misses`, by its kind."""
    fleets = [(name, Fleet(data, layout, seed)) for name, layout in LAYOUTS.items() for seed in range(seeds)]
    clean, totals = data.answer(data.inputs), {name: Counter[str]() for name in LAYOUTS}
    task = data.predictor.interface.task
    say(f"{task}: unchanged input has the score {clean.scores.mean():.3f}")
    for name, fleet in fleets:
        for _ in range(UNCHANGED_DAYS):
            day = fleet.pass_day(clean)
            far = day.drift.from_reference
            differs = far is not None and far.distance >= limits.DRIFT_OF_SOURCE
            totals[name].update(
                days=1, false=int(day.is_alarming), named=int(day.scope != "none"), differs=int(differs)
            )
    for kind, place, inputs in data.changes:
        changed = data.answer(inputs)
        for name, fleet in fleets:
            if (cost := fleet.compute_score(clean) - fleet.compute_score(changed)) < HARM:
                continue
            day = fleet.try_change(changed)
            is_reported = day.scope == "fleet" or any(int(one) < LAYOUTS[name].changed for one in day.changed)
            totals[name].update(harmful=1, reported=int(is_reported), alarms=int(is_reported and day.is_alarming))
            if not is_reported:
                misses[kind].append(cost)
                say(f"{task}, missed by {name}: {place} {kind}, which costs {100 * cost:.0f} points")
    for name, total in totals.items():
        yield [name, *(str(total[key]) for key in COLUMNS)]


def measure(folder: Path, seeds: int, name: str) -> tuple[list[list[str]], list[list[object]]]:
    """Return a data set's rows for the table of results, and for that of missed changes."""
    misses, prepare = defaultdict[str, list[float]](list), prepare_table if name in TABLES else prepare_images
    with TemporaryDirectory() as scratch, chdir(scratch):
        rows = [[name, *cells] for cells in replay(prepare(folder, name), seeds, misses)]
    say(f"finished: {rows}")
    return rows, [[f"{name}: {kind}", len(costs), round(100 * max(costs))] for kind, costs in misses.items()]


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.accuracy.drift", description=__doc__)
    parser.add_argument("folder", type=lambda text: Path(text).resolve(), metavar="FOLDER")
    parser.add_argument("--seeds", type=int, default=4, help="fleets for each row of the table")
    add_write_option(parser, "benchmarks/README.md")
    options, names = parser.parse_args(), [*TABLES, "trash"]
    with ProcessPoolExecutor(len(names)) as pool:
        rows, missed = zip(*pool.map(partial(measure, options.folder, options.seeds), names), strict=True)
    tables = (
        markdown(["data", "devices, and daily answers of each", *COLUMNS.values()], chain(*rows)),
        markdown(["not reported", "cases", "largest cost in points"], chain(*missed)),
    )
    show("\n\n".join(tables), "drift", options.write)


if __name__ == "__main__":
    main()
