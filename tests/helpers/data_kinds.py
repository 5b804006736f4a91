"""The same examples in every format that Edgetrain reads."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
import soundfile
from PIL import Image

from edgetrain.contracts import InputSpec, TensorSpec
from edgetrain.inputs import Sound, Windows
from edgetrain.tables import Columns, Number
from edgetrain.tasks.base import Task
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes import box_sets
from tests.helpers.fakes.tasks import edited

LABELS = ("bus", "train")
COLUMNS = Columns(Number("a"), Number("b"))
ROWS = edited(LABELS, x=TensorSpec(name="x", shape=(2,)))
TABLE = ROWS.changed(columns=COLUMNS, input_spec=InputSpec(columns=COLUMNS.to_json()))
IMAGES = edited(LABELS, x=TensorSpec(name="x", shape=(4, 4, 3)))
DETECTOR = get_task("detection").with_labels(LABELS)
#: Example `n` begins with the number `10 n` and has the class `n % 2`.
EXPECTED = [(10 * n, n % 2) for n in range(12)]
#: The place of a file, and its examples.
FILES = {"north": range(4), "south/2024": range(4, 7), "south/2025/may": range(7, 12)}


def make_image(path, n):
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.new("RGB", (40, 20), (10 * n,) * 3).save(path)


def arrays(folder):
    for name, numbers in FILES.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        np.savez(folder / name, x=[[10 * n, 1] for n in numbers], y=[n % 2 for n in numbers])
    box_sets.write_files(folder, {"index.csv": "file,rows\nnorth,4\n"})


def tables(folder, files=FILES):
    for (name, numbers), order in zip(files.items(), ("b,label,a", "a,b,label", "label,b,a"), strict=False):
        rows = [{"a": 10 * n, "b": 0.5, "label": LABELS[n % 2]} for n in numbers]
        lines = [order, *(",".join(str(row[column]) for column in order.split(",")) for row in rows)]
        box_sets.write_files(folder, {f"{name}.csv": "\n".join(lines)})
    make_image(folder / "plots" / "a.png", 0)
    np.savez(folder / "means.npz", mean=[1.0])


def classes(folder):
    for n in range(12):
        make_image(folder / LABELS[n % 2] / ("", "monday")[n > 7] / f"{n}.png", n)
    box_sets.write_files(folder, {"index.csv": "file,day\n0.png,1\n"})


def logs(folder):
    for name, numbers in FILES.items():
        rows = [f"{n + at / 10},{10 * n},{LABELS[n % 2]}" for n in numbers for at in range(10)]
        box_sets.write_files(folder, {f"{name}.csv": "\n".join(["time,a,label", *rows])})


def sounds(folder):
    for n in range(12):
        path = folder / LABELS[n % 2] / ("", "monday")[n > 7] / f"{n}.{('wav', 'flac')[n % 3 == 0]}"
        make_sound(path, n)
    box_sets.write_files(folder, {"index.csv": "file,day\n1.wav,1\n"})


def declare(settings):
    return edited(LABELS, x=TensorSpec(name="x", shape=settings.shape), input_spec=InputSpec(kind=settings.to_json()))


def boxes(form):
    def write(folder):
        files = {}
        images = []
        things = []
        for n in range(12):
            name = f"{('north', 'south', 'south/may')[n // 4]}/{n}"
            make_image(folder / f"{name}.png", n)
            corners = "<xmin>10</xmin><ymin>5</ymin><xmax>30</xmax><ymax>15</ymax>"
            if form == "voc":
                files[f"{name}.xml"] = box_sets.voc(box_sets.thing(LABELS[n % 2], corners), size=(40, 20))
            if form == "yolo":
                files |= {f"{name}.txt": f"{n % 2} 0.5 0.5 0.5 0.5", "classes.txt": "\n".join(LABELS)}
            images.append({"id": n, "file_name": f"{name}.png", "width": 40, "height": 20})
            things.append({"id": n, "image_id": n, "category_id": n % 2, "bbox": [10, 5, 20, 10]})
        kinds = [{"id": at, "name": name} for at, name in enumerate(LABELS)]
        coco = {"boxes.json": json.dumps({"images": images, "annotations": things, "categories": kinds})}
        box_sets.write_files(folder, files or coco)

    return write


@dataclass(frozen=True)
class Kind:
    format: str
    task: Task
    write: Callable[[Path], None]
    clients: int | None = None


KINDS = {
    "arrays": Kind("npz", ROWS, arrays),
    "tables": Kind("csv", TABLE, tables),
    "one table": Kind("csv", TABLE, lambda folder: tables(folder, {"2025/all": range(12)})),
    "classes": Kind("images", IMAGES, classes, clients=2),
    "logs": Kind("csv", declare(Windows(channels=("a",), rate=10, length=10, hop=10)), logs),
    "sounds": Kind("audio", declare(Sound(window=8000)), sounds, clients=2),
    **{form: Kind(form, DETECTOR, boxes(form)) for form in ("coco", "voc", "yolo")},
}


def write_meters(folder):
    """Write two hourly logs in which hour `n` of a meter has the reading `10 n`. One has the newest row first."""
    for name, hours in {"north": range(20), "south": range(47, 27, -1)}.items():
        rows = [f"2025-03-0{1 + n // 24} {n % 24}:00,{10 * n}" for n in hours]
        box_sets.write_files(folder, {f"{name}.csv": "\n".join(["time,a", *rows])})


HOURLY = Windows(channels=("a",), rate=1 / 3600, length=8, hop=1, ahead=1, has_calendar=True)
METERS = Kind(
    "csv",
    declare(HOURLY).changed(kind="regression", labels=("a",), y=(TensorSpec(name="y", shape=(1,)),)),
    write_meters,
)


def make_sound(path, n):
    path.parent.mkdir(parents=True, exist_ok=True)
    soundfile.write(path, np.full(8000, 10 * n, np.int16), 16_000)


def make_log(path, n):
    rows = "".join(f"{at / 10},{10 * n}\n" for at in range(10))
    side_files = {"meta/device.csv": "property,value\nmodel,X\nbuild,7\n", "Annotation.csv": ""}
    box_sets.write_files(path.parent, {path.name: f"time,a\n{rows}", **side_files})


def make_sensor_files(path, n):
    make_log(path.with_suffix("") / "Acc.csv", n)
    make_log(path.with_suffix("") / "Gyro.csv", 99)


def make_sensor_rows(path, n):
    rows = "".join(f"{at / 10},gyro,99\n{at / 10},acc,{10 * n}\n" for at in range(10))
    box_sets.write_files(path.parent, {path.name: f"time,sensor,a\n{rows}"})


def write_layout(make, form, folder):
    """Write each example to the path `form`. If that has no class, a table gets it."""
    for n in range(12):
        make(folder / form.format(label=LABELS[n % 2], n=n), n)
    if "{label}" not in form:
        rows = "".join(f"{n % 3},{Path(form.format(n=n)).name},{LABELS[n % 2]}\n" for n in range(12))
        box_sets.write_files(folder, {"meta/list.csv": f"fold,file,vehicle\n{rows}"})


SENSORS = declare(Windows(channels=("acc.a", "gyro.a"), sensors=("acc", "gyro"), rate=10, length=10, hop=10))
#: Every kind of file that has one class, in every way to name that class.
LAYOUTS = {
    f"{make.__name__} {form}": Kind(name, task, partial(write_layout, make, form + ending))
    for name, task, make, ending in (
        ("images", IMAGES, make_image, ".png"),
        ("audio", KINDS["sounds"].task, make_sound, ".wav"),
        ("csv", KINDS["logs"].task, make_log, ".csv"),
        ("csv", SENSORS, make_sensor_files, ".csv"),
        ("csv", SENSORS, make_sensor_rows, ".csv"),
    )
    for form in ("{label}/take{n}", "anna/{label}/take{n}", "{label}.{n}", "files/take{n}")
}


def read_first_number(example):
    """Return an example's first number; a sound's in steps of 16 bits."""
    return round(float(example.flat[0]) * (2**15 if example.shape == (8000,) else 1))


def pairs(*parts):
    """Return the first number and the class of each example; an image's class is that of its first box."""
    return sorted(
        (read_first_number(one), int(np.ravel(label)[0])) for x, y in parts for one, label in zip(x, y, strict=True)
    )
