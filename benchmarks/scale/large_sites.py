"""Measure the functions' memory when two sites in accounts train a large model with masks, over a link that breaks.

    python -m benchmarks.scale.large_sites [--megabytes 500] [--breaks-after 6]

The trainer adds a constant, so the result is known. The figures are the largest `Max Memory Used` in the functions'
REPORT lines, in a new embedded cloud. 500 MB take 10 GB of disk space while it runs.
"""

import argparse
import io
import re
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final
from urllib.parse import urlsplit

import numpy as np
from safetensors.numpy import load_file

import edgetrain
from benchmarks.scale.breaking_link import BreakingLink
from benchmarks.scale.large_model import MEMORY
from benchmarks.tables import Table, add_write_option
from edgetrain.cli.demos.sites import PLACES
from edgetrain.cloud.accounts import start_account
from edgetrain.cloud.connection import Connection

SITES: Final = tuple(PLACES)[:2]
STEP: Final = 2**-10
TRAINER: Final = """import numpy as np

example_shape, labels = (4,), range(2)


def initial_weights():
    return {{f"w{{number}}": np.zeros({numbers}, np.float32) for number in range(10)}}


def train(weights, x, y):
    return {{name: tensor + np.float32({step}) for name, tensor in weights.items()}}


def evaluate(weights, x, y):
    return {{"loss": 1.0, "accuracy": 0.5}}
"""
LOG_SECONDS: Final = 5


@dataclass(frozen=True)
class Measured:
    """A run's seconds, whether its model is the expected one, the link,
    and the peak MB of each log group's function.
    """

    seconds: float
    is_right: bool
    link: BreakingLink
    peaks: dict[str, int]


def measure(folder: Path, megabytes: float, breaks_after: float) -> Measured:
    """Train one round in the embedded cloud `folder / "cloud"`, which the caller stops."""
    operator = edgetrain.up(folder / "cloud", stacks=["EdgetrainEdge"], progress=False)
    (file := folder / "large.py").write_text(TRAINER.format(numbers=int(megabytes * 25_000), step=STEP))
    url = operator.outputs()["ApiUrl"]
    with closing(BreakingLink(url, int(breaks_after * 1e6))) as link:
        for name in SITES:
            _join(operator, folder, name, link)
        began = time.monotonic()
        operator.federate(file, rounds=1, sites=SITES, secure_aggregation=True, device_wait_seconds=3600).wait()
        seconds = time.monotonic() - began
    operator.models.download("large", folder / "model")
    is_right = all((tensor == STEP).all() for tensor in load_file(folder / "model" / "weights.safetensors").values())
    time.sleep(LOG_SECONDS)
    clients = [start_account(folder / "cloud", PLACES[name][0]).client("logs") for name in SITES]
    peaks: dict[str, int] = {}
    for name, peak in _read_peaks([Connection.embedded(f"http://{urlsplit(url).netloc}").client("logs"), *clients]):
        peaks[name] = max(peak, peaks.get(name, 0))
    return Measured(seconds, is_right, link, peaks)


def _join(operator: edgetrain.Deployment, folder: Path, name: str, link: BreakingLink) -> None:
    account = PLACES[name][0]
    examples = io.BytesIO()
    rng = np.random.default_rng(0)
    np.savez(examples, x=rng.normal(size=(100, 4)), y=rng.integers(0, 2, 100))
    s3 = start_account(folder / "cloud", account).client("s3")
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="large/part.npz", Body=examples.getvalue())
    invitation = operator.sites.invite(name, task=folder / "large.py", account=account)
    invitation = invitation.model_copy(update={"api": link.divert(invitation.api)})
    file = folder / name / "site.toml"
    edgetrain.new_site(
        invitation, f"s3://{name}/large/", file, epsilon=False, data_dir=folder / "cloud", progress=False
    )
    policy = re.sub(r"(?m)^min_steps = .*", 'min_steps = 1\norder = "trainer"', file.read_text())
    file.write_text('instance_type = "ml.m5.2xlarge"\n' + policy.replace("# trainers", "trainers"))
    site = edgetrain.open_site(file, data_dir=folder / "cloud", progress=False)
    site.deploy()
    site.join()


def _read_peaks(clients: list[Any]) -> Iterator[tuple[str, int]]:
    """Yield the function's name and its peak MB for each invocation."""
    for logs in clients:
        for group in logs.get_paginator("describe_log_groups").paginate().search("logGroups[].logGroupName"):
            lines = logs.get_paginator("filter_log_events").paginate(logGroupName=group).search("events[].message")
            yield from ((_name_in(group), int(found[2])) for line in lines if (found := MEMORY.search(line)))


def _name_in(group: str) -> str:
    found = re.search(r"(?:Site(?=Site))?([A-Za-z]+?)(Function|Logs)", group)
    return found[1] if found else group


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--megabytes", type=float, default=500)
    parser.add_argument("--breaks-after", type=float, default=6, help="megabytes of a connection")
    add_write_option(parser, "benchmarks/README.md")
    given = parser.parse_args()
    with TemporaryDirectory() as folder:
        try:
            found = measure(Path(folder), given.megabytes, given.breaks_after)
        finally:
            edgetrain.down(Path(folder, "cloud"))
    if not found.is_right:
        raise SystemExit("the published model is not the mean of the sites' models")
    table = Table("large_sites", f"{given.megabytes:g} MB, {found.link.breaks} breaks", "MB", "times the model")
    rows = {f"peak of {name}": peak for name, peak in sorted(found.peaks.items(), key=lambda item: -item[1])[:6]}
    rows |= {
        f"{direction}loaded by a site": round(size / 1e6 / len(SITES)) for direction, size in found.link.carried.items()
    }
    for name, size in rows.items():
        table.add_row(name, f"{size:,}", f"{size / given.megabytes:.2f}")
    table.show(given.write)
    print(f"The run took {found.seconds:.0f} s.")


if __name__ == "__main__":
    main()
