"""Measure what the API adds to a predictor: `python -m benchmarks.speed.predict`. Linux only.

A table with numbers, categories and gaps is federated and promoted in a separate embedded cloud.
Each body is sent through API Gateway, Lambda and the endpoint, and alternately to the predictor in this process (read,
encode, run, write JSON). Prints the processor time of a request,
which is that of all processes of the cloud for the API, and the time until the answer.
"""

import argparse
import json
import statistics
import tempfile
import time
from collections.abc import Callable
from contextlib import chdir
from functools import partial
from pathlib import Path
from typing import Final

import numpy as np
import pandas as pd

from benchmarks.deployed import deployed_cloud
from benchmarks.speed.detect import WARM_UP, Api, play
from benchmarks.tables import markdown
from benchmarks.trees import Tree
from edgetrain.cli.demos.photographs import photograph
from edgetrain.common.reporter import SILENT
from edgetrain.inputs.encoders import CSV
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import JSON, read_body
from edgetrain.sdk.deployment import Deployment

TASK: Final = "pumps"
ROWS: Final = 1_000
HEAD: Final = ("request", "predictor", "whole way", "added", "until the answer, p50 (p99)")


def table() -> pd.DataFrame:
    """Return rows with eight numbers, one of them with gaps, two categories, and the label `fails`."""
    random = np.random.default_rng(0)
    rows = pd.DataFrame({f"sensor {number}": random.normal(50, 10, ROWS).round(2) for number in range(8)})
    rows["line"] = random.choice([*"ABCDE"], ROWS)
    rows["shift"] = random.choice(["early", "late", "night"], ROWS)
    rows["fails"] = np.where(rows["sensor 0"] + 10 * (rows["line"] == "B") > 55, "yes", "no")
    rows.loc[random.random(ROWS) < 0.1, "sensor 7"] = np.nan
    return rows


def bodies(rows: pd.DataFrame) -> dict[str, tuple[str, bytes, str]]:
    """Return the task, the body and the content type of each kind of request."""

    def as_json(some: pd.DataFrame) -> bytes:
        return f'{{"instances": {some.to_json(orient="records")}}}'.encode()

    return {
        "1 row, JSON": (TASK, as_json(rows[:1]), JSON),
        f"{ROWS:,} rows, JSON": (TASK, as_json(rows), JSON),
        f"{ROWS:,} rows, CSV": (TASK, rows.to_csv(index=False).encode(), CSV),
        "a photograph, for a detector": ("objects", photograph("astronaut"), "image/jpeg"),
    }


def answer(predictor: Predictor, body: bytes, media_type: str) -> bytes:
    """Do the container's work on a request."""
    return json.dumps(predictor.predict(read_body(predictor, body, media_type)).reply()).encode()


def compared(bare: Callable[[], bytes], api: Api, cloud: Tree, requests: int, repeats: int) -> tuple[str, ...]:
    """Return the figures of one kind of request."""
    assert api() == json.loads(bare()), "the API and the predictor give different answers"
    play([api], WARM_UP)
    here = 0.0
    there = 0.0
    seconds = list[float]()
    for _ in range(repeats):
        began = time.process_time()
        play([bare], requests)
        here += time.process_time() - began
        cloud.look()
        there -= cloud.cpu_seconds
        seconds += play([api], requests).seconds
        cloud.look()
        there += cloud.cpu_seconds
    processor = (f"{1000 * spent / len(seconds):.1f} ms" for spent in (here, there, there - here))
    return (*processor, f"{1000 * statistics.median(seconds):.0f} ({1000 * np.percentile(seconds, 99):.0f}) ms")


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--requests", type=int, default=40, help="of each kind in a turn")
    parser.add_argument("--repeats", type=int, default=3, help="turns")
    chosen = parser.parse_args()
    rows = table()
    results = []
    with tempfile.TemporaryDirectory() as scratch, deployed_cloud(Path(scratch)) as cloud, chdir(scratch):
        deployment = Deployment(lambda: cloud.connection, SILENT)
        deployment.import_data(TASK, data=rows, label_column="fails", clients=2, model="network")
        deployment.federate(TASK, rounds=1).wait()
        deployment.models.promote(TASK)
        for task in (TASK, "objects"):
            deployment.models.download(task, task)
        tree = Tree(cloud.pid, memory=False)
        token = cloud.token()
        for name, (task, body, media_type) in bodies(rows.drop(columns="fails")).items():
            bare = partial(answer, Predictor(Path(task)), body, media_type)
            api = Api(f"{cloud.api_url}/predictions?task={task}", token, body, media_type)
            results.append((name, *compared(bare, api, tree, chosen.requests, chosen.repeats)))
    print(markdown(HEAD, results))


if __name__ == "__main__":
    main()
