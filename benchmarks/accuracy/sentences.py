"""Compare the models for free text with each other, and with a pooled script, in accuracy and in time.

    python -m benchmarks.accuracy.sentences FOLDER [--sets NAME ...]

benchmarks/README.md names the files that FOLDER has to contain.
"""

import argparse
import json
import sys
import tempfile
import time
from pathlib import Path
from typing import Final

import numpy as np
import pandas as pd
from huggingface_hub import constants

import edgetrain
from benchmarks.speed.commands import ONE_THREAD, measure
from benchmarks.tables import Table, add_write_option
from edgetrain import keys
from edgetrain.common.usage_reports import disable_usage_reports
from edgetrain.contracts import TaskSpec
from edgetrain.models.runtime.features import compute_features
from edgetrain.tables import Columns
from edgetrain.tasks.pretrained.table import HASHING, MULTILINGUAL

PEER: Final = Path(__file__).with_name("sentences_peer.py")
SETS: Final = ("banking-10", "banking", "tweets", "emotion", "german")
CLIENTS: Final = 10


def read_set(folder: Path, name: str) -> list[pd.DataFrame]:
    """Return a set's training rows and test rows, with the columns `text` and `label`."""
    if name == "tweets":
        rows = pd.read_csv(folder / "tweets" / "tweets.csv").rename(columns={"sentiment": "label"})
        rows = rows[["text", "label"]].drop_duplicates("text").sample(frac=1, random_state=0)
        return [rows[:5000], rows[5000:8000]]
    if name.startswith("banking"):
        train, test = (
            pd.read_csv(folder / "banking" / f"{part}.csv").rename(columns={"category": "label"})
            for part in ("train", "test")
        )
        return [train if name == "banking" else train.groupby("label").sample(10, random_state=0), test]

    def read_lines(file: str) -> list[str]:
        return (folder / name / file).read_text(encoding="utf-8").removesuffix("\n").split("\n")

    return [
        pd.DataFrame({"text": read_lines(f"{part}_text.txt"), "label": read_lines(f"{part}_labels.txt")})
        for part in ("train", "test")
    ]


def simulate(folder: Path, name: str, *options: str) -> tuple[float, float]:
    """Return the accuracy and the processor seconds of a first simulation, which finds only the downloads cached."""
    command = [sys.executable, "-m", "edgetrain", "simulate", "--task", name, "--csv", "train.csv", "--save", name]
    command += ["--public-test", "test.csv", "--text-column", "text", "--clients", str(CLIENTS), *options]
    caches = {"XDG_CACHE_HOME": str(folder / f"{name}-cache"), "HF_HUB_CACHE": constants.HF_HUB_CACHE}
    seconds, _ = measure(command, folder, caches)
    test = pd.read_csv(folder / "test.csv", dtype=str, keep_default_na=False)
    answers = edgetrain.predict(folder / name, test[["text"]])
    return float((test["label"] == np.array(answers.classes)).mean()), seconds


def encode(model: Path, rows: pd.DataFrame) -> tuple[np.ndarray, float]:
    """Return the features of rows from a saved model's training program, and the processor seconds for them."""
    spec = TaskSpec.model_validate_json((model / keys.SPEC_FILE).read_bytes())
    program = (model / keys.PROGRAM_FILE).read_bytes()
    began = time.process_time()
    features = compute_features(program, spec, Columns.of_json(spec.input_spec.columns or {}).encode(rows))
    return features, time.process_time() - began


def compare(source: Path, name: str, folder: Path) -> list[str]:
    """Return a set's row of the table."""
    train, test = read_set(source, name)
    train.to_csv(folder / "train.csv", index=False)
    test.to_csv(folder / "test.csv", index=False)
    accuracy, seconds = simulate(folder, "default")
    peer_seconds, _ = measure([sys.executable, "-P", PEER], folder, ONE_THREAD)
    peer = json.loads((folder / "peer.json").read_text())
    features, encoding_seconds = encode(folder / "default", test)
    wanted = np.load(folder / "peer.npy")
    others = [HASHING, MULTILINGUAL.name] if name == "german" else [HASHING]
    scores = [accuracy, peer["accuracy"], *(simulate(folder, other, "--model", other)[0] for other in others)]
    return [
        name,
        f"{len(train):,}",
        f"{len(test):,}",
        *(f"{100 * score:.1f}" for score in scores),
        *[""] * (2 - len(others)),
        f"{(features[:, : wanted.shape[1]] * wanted).sum(1).min():.4f}",
        f"{encoding_seconds / peer['seconds']:.2f}",
        f"{seconds:.0f} s, {seconds / peer_seconds:.2f}",
    ]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--sets", nargs="+", choices=SETS, default=SETS, metavar="NAME")
    add_write_option(parser, "benchmarks/README.md")
    given = parser.parse_args()
    disable_usage_reports()
    scores = ("default", "script", HASHING, MULTILINGUAL.name)
    table = Table("sentences", "set", "rows", "test rows", *scores, "cosine", "encoding", "command", order=SETS)
    for name in given.sets:
        with tempfile.TemporaryDirectory(prefix="edgetrain-") as scratch:
            table.add_row(*compare(given.folder, name, Path(scratch)))
    table.show(given.write)


if __name__ == "__main__":
    main()
