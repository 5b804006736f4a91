"""Measure generated tasks on clips, leaving out each client in turn: `python -m benchmarks.accuracy.sounds FOLDER...`.

Each FOLDER has `CLIENT/CLASS/`. All runs are `edgetrain simulate` with its defaults;
the task is generated once, from all clients. The disturbed clips go through `edgetrain predict`.
The reference is a random forest on statistics of mel cepstra, trained in one place.
"""

import argparse
import csv
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import mean, median
from typing import Final

import numpy as np
import soundfile
from sklearn.ensemble import RandomForestClassifier
from sklearn.model_selection import LeaveOneGroupOut, cross_val_score

from benchmarks.tables import add_write_option, markdown, say, show
from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.quiet import quiet
from edgetrain.contracts import TaskSpec
from edgetrain.datasets.audio.source import FILES
from edgetrain.datasets.class_layout import Sorted, find_layout
from edgetrain.inputs.audio.encode import encode_file
from edgetrain.inputs.audio.spec import RATE, Sound
from edgetrain.inputs.declarations import require_settings
from edgetrain.inputs.examples import InputOrigin
from edgetrain.models.runtime.frozen_model import FrozenModel

#: A disturbed clip is moved by up to 0.2 s, and has white noise 30 dB below its peak.
SHIFT = RATE // 5
NOISE = 0.03
BANDS = 40
CEPSTRA = 13
TIMED_CALLS: Final = 30


def run_command(scratch: Path, *arguments: str) -> str:
    """Run `edgetrain` in a folder, and return its output."""
    command = [sys.executable, "-m", "edgetrain.cli", *arguments]
    done = subprocess.run(command, cwd=scratch, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SystemExit(done.stderr)
    return done.stdout


def read_clip(path: Path, settings: Sound) -> Array:
    """Return a file's first example."""
    with path.open("rb") as file:
        return np.asarray(next(encode_file(settings, file, InputOrigin(str(path)))).x[0])


def score_disturbed(model: Path, files: list[Sorted], settings: Sound) -> float:
    """Return a model's accuracy on shifted, noisy versions of these clips."""
    rng = np.random.default_rng(0)
    with tempfile.TemporaryDirectory() as folder:
        for number, one in enumerate(files):
            clip = np.roll(read_clip(one.path, settings), rng.integers(-SHIFT, SHIFT))
            noise = NOISE * np.abs(clip).max() * rng.normal(size=len(clip))
            soundfile.write(Path(folder, f"{number}.wav"), clip + noise, RATE, "FLOAT")
        answers = csv.DictReader(run_command(model, "predict", str(model), folder).splitlines())
    return sum(1 for row in answers if row["prediction"] == files[int(Path(row["file"]).stem)].label) / len(files)


def score_forest(files: list[Sorted], settings: Sound) -> float:
    """Return the reference's mean accuracy on the clients that it leaves out."""
    with quiet():
        from edgetrain.tasks.sound import log_mel

        clips = np.stack([read_clip(one.path, settings) for one in files])
        spectra = log_mel(settings.window, bands=BANDS).predict(clips, verbose=0)
    cepstra = spectra @ np.cos(np.pi / BANDS * np.outer(np.arange(BANDS) + 0.5, np.arange(CEPSTRA)))
    x = np.hstack([cepstra.mean(1), cepstra.std(1)])
    y = [one.label for one in files]
    folds = LeaveOneGroupOut().split(x, groups=[one.client for one in files])
    return float(cross_val_score(RandomForestClassifier(200, random_state=0), x, y, cv=folds).mean())


def time_model(file: Path, settings: Sound) -> dict[str, str]:
    """Return the cells with the size of a `model.tflite`, and its median processor time for a second of sound."""
    with quiet():
        model = FrozenModel(file.read_bytes())
    sound = np.random.default_rng(0).random(settings.shape, np.float32)
    seconds = []
    for _ in range(TIMED_CALLS):
        began = time.process_time()
        model.run(sound, model.output(None))
        seconds.append(time.process_time() - began)
    return {
        "the model's size": f"{file.stat().st_size / 1e6:.1f} MB",
        "time for a second of sound on one core": f"{1000 * median(seconds) * RATE / settings.window:.1f} ms",
    }


def measure(folder: Path, scratch: Path) -> dict[str, str]:
    """Return the cells of a folder's column."""
    files = find_layout(folder, FILES, None).files
    clean = []
    disturbed = []
    for client in sorted({one.client for one in files}):
        out = scratch / client
        options = ("--audio", str(folder), "--test-clients", client, "--out", str(out), "--no-baselines", "--json")
        result = json.loads(run_command(scratch, "simulate", "--task", "sounds", *options))
        settings = require_settings(TaskSpec.model_validate_json(next(out.rglob("task.json")).read_bytes()), Sound)
        clean.append(result["rounds"][-1]["metrics"]["accuracy"])
        disturbed.append(score_disturbed(out, [one for one in files if one.client == client], settings))
        say(f"{client}: {clean[-1]:.1%}, disturbed {disturbed[-1]:.1%}")
    forest = score_forest(files, settings)
    return {
        "**each client left out**": f"**{mean(clean):.1%}**",
        "the worst client": f"{min(clean):.1%}",
        "shifted by up to 0.2 s, with noise 30 dB below the peak": f"{mean(disturbed):.1%}",
        "central `RandomForestClassifier` on mel cepstra": f"{forest:.1%}",
        "accuracy relative to the forest's": f"{mean(clean) / forest:.2f}",
        **time_model(next(out.rglob(keys.MODEL_FILE)), settings),
    }


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.accuracy.sounds", description=__doc__)
    parser.add_argument("folders", type=Path, nargs="+", metavar="FOLDER", help="Clips in CLIENT/CLASS.")
    add_write_option(parser, "benchmarks/README.md")
    options = parser.parse_args()
    columns = {}
    for folder in options.folders:
        with tempfile.TemporaryDirectory() as scratch:
            columns[folder.name] = measure(folder.resolve(), Path(scratch))
    rows = [[name, *(cells[name] for cells in columns.values())] for name in next(iter(columns.values()))]
    show(markdown(["accuracy and cost", *columns], rows).replace("%", " %"), "sounds", options.write)


if __name__ == "__main__":
    main()
