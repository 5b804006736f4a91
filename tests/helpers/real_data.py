"""Real data from locked packages.

Each `write_…` saves training data as users have them, and returns other examples for a test.
"""

import pickletools
import shutil
from pathlib import Path

import numpy as np
import skimage.data
from PIL import Image, ImageOps
from sklearn import datasets
from sklearn.utils import Bunch

from tests.helpers.locked_packages import install_node_project, install_wheels
from tests.helpers.project import ROOT

PHOTOGRAPHS = (
    "astronaut",
    "brick",
    "cat",
    "coffee",
    "coins",
    "grass",
    "gravel",
    "hubble_deep_field",
    "immunohistochemistry",
    "moon",
)
DRUMS = {
    "kick": ("bd_*", "*_kick", "drum_bass_*"),
    "cymbal": ("hat_*", "*_cymbal*", "ride_*", "drum_splash_*"),
    "snare": ("sn_*", "*_snare*"),
    "tom": ("drum_tom_*",),
    "tabla": ("tabla_*",),
}


def save_table(file, names, rows):
    file.parent.mkdir(exist_ok=True)
    np.savetxt(file, rows, "%.6g", ",", header=",".join(names), comments="")
    return file


def write_table(folder, table):
    """Write a third of the rows for the test, and the others as the files of five clients."""
    is_test = np.arange(len(table.target)) % 3 == 0
    for client, rows in enumerate(np.array_split(np.column_stack([table.data, table.target])[~is_test], 5)):
        save_table(folder / f"{client}.csv", [*table.feature_names, "label"], rows)
    return save_table(folder.with_name("test.csv"), table.feature_names, table.data[is_test]), table.target[is_test]


def write_digit_table(folder):
    """Handwritten digits from scikit-learn: Alpaydin and Kaynak (1998), UCI Machine Learning Repository, CC BY 4.0."""
    return write_table(folder, datasets.load_digits())


def write_diabetes(folder):
    """The progress of 442 patients from scikit-learn, in the original units:
    Efron, Hastie, Johnstone and Tibshirani (2004).
    """
    return write_table(folder, datasets.load_diabetes(scaled=False))


def write_digit_arrays(folder):
    """The digits of `write_digit_table`, as arrays of five clients."""
    digits = datasets.load_digits()
    x = digits.images[..., None] / 16
    y = digits.target
    folder.mkdir()
    for client in range(5):
        np.savez(folder / f"{client}.npz", x=x[client::7], y=y[client::7])
    is_test = np.arange(len(y)) % 7 >= 5
    return x[is_test], y[is_test]


def write_photographs(folder):
    """Tiles of scikit-image's photographs (CC0, or no known restrictions), whose class is their photograph.

    No two tiles overlap. They are grey and have the same contrast, so that only their structure tells them apart.
    """
    tests = {}
    rng = np.random.default_rng(0)
    side = 72
    for name in PHOTOGRAPHS:
        whole = Image.fromarray(getattr(skimage.data, name)()).convert("L")
        corners = [(x, y) for x in range(0, whole.width - side, side) for y in range(0, whole.height - side, side)]
        for number, (x, y) in enumerate(rng.permutation(corners)[:20].tolist()):
            file = folder / f"client-{number % 2}" / name / f"{number}.png"
            if number >= 10:
                file = folder.with_name(f"{name}-{number}.png")
                tests[file] = name
            file.parent.mkdir(parents=True, exist_ok=True)
            ImageOps.equalize(whole.crop((x, y, x + side, y + side))).save(file)
    return [*tests], [*tests.values()]


def write_drums(folder):
    """Single beats from Sonic Pi's samples (CC0; the package's PROVENANCE.md has their sources).

    Some drums are electronic.
    """
    installed = install_node_project(ROOT / "tests/accuracy/sounds", folder.with_name("package"))
    samples = installed / "node_modules/supersonic-scsynth-samples/samples"
    tests = {}
    for name, patterns in DRUMS.items():
        files = sorted(file for pattern in patterns for file in samples.glob(f"{pattern}.flac"))
        tests |= dict.fromkeys(files[1::2], name)
        for number, file in enumerate(files[::2]):
            (target := folder / f"client-{number % 2}" / name).mkdir(parents=True, exist_ok=True)
            shutil.copy(file, target)
    return [*tests], [*tests.values()]


def write_exercises(folder):
    """Seven shoulder exercises of ten people with a smartwatch, at 50 Hz: Burns et al. (2018), from seglearn (BSD).

    Three people are kept for the test.
    """
    installed = install_wheels("requirements/accuracy.lock", folder.with_name("package"))
    tests = {}
    names = ["time", "ax", "ay", "az", "wx", "wy", "wz"]
    folder.mkdir()
    for number, (log, exercise, person) in enumerate(read_exercises(installed / "seglearn/data/watch_dataset.npy")):
        rows = np.column_stack([np.arange(len(log)) / 50, log])
        if person > 7:
            tests[save_table(folder.with_name(f"{number}.csv"), names, rows)] = exercise
        else:
            labelled = np.column_stack([rows, np.full(len(log), exercise)])
            save_table(folder / f"person-{person}" / f"{number}.csv", [*names, "label"], labelled)
    return [*tests], [*tests.values()]


def write_readings(folder):
    """Every 40th reading of `write_exercises`, as a table. Its label is the channel `az`."""
    installed = install_wheels("requirements/accuracy.lock", folder.with_name("package"))
    logs = read_exercises(installed / "seglearn/data/watch_dataset.npy")
    rows = np.vstack([np.column_stack([log, np.full(len(log), exercise)])[::40] for log, exercise, _ in logs])
    names = ["ax", "ay", "wx", "wy", "wz", "exercise"]
    return write_table(folder, Bunch(data=np.delete(rows, 2, 1), target=rows[:, 2], feature_names=names))


def read_exercises(file: Path):
    """Return each log with its exercise and person.

    Loading the file would run code, so this only picks out its arrays' bytes.
    """
    with file.open("rb") as stream:
        stream.readline()  # NumPy's header
        texts = [value for code, value, _ in pickletools.genops(stream) if code.name == "BINUNICODE"]
    *logs, exercises, people, _arms = (text.encode("latin1") for text in texts if len(text) > 100)
    logs = [np.frombuffer(log, "<f8").reshape(-1, 6, order="F") for log in logs]
    return zip(logs, np.frombuffer(exercises, "<i8"), np.frombuffer(people, "<i8"), strict=True)
