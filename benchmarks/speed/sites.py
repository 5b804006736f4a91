"""Measure a round with three sites, for the keeper and as peers, beside one with the same data imported,
in one embedded cloud.

    python -m benchmarks.speed.sites [--rounds 8] [--turns 2] [--json]

The runs alternate. Seconds are the median of all rounds except the first two of each run.
All should produce the same models; the output reports whether they do.
"""

import argparse
import statistics
from collections import defaultdict
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import numpy as np

import edgetrain
from benchmarks.round.reports import DROPPED, show
from edgetrain.cli.demos.sites import PLACES
from edgetrain.cloud.accounts import start_account

TEST_SHARE: Final = 0.2


@dataclass(frozen=True)
class Work:
    """A task, and the options of its runs."""

    task: str
    options: dict[str, Any]


WORK: Final = {
    "two_steps": Work("digits", {"steps": 2, "batch_size": 25}),
    "digits": Work("digits", {}),
    "digits_100_epochs": Work("digits", {"epochs": 100}),
}


def write_parts(task: str, folder: Path) -> None:
    """Write a third of the task's own examples for each site."""
    examples = edgetrain.get_task(task).load()
    folder.mkdir()
    for at, name in enumerate(PLACES):
        np.savez(folder / f"{name}.npz", x=examples.x[at :: len(PLACES)], y=examples.y[at :: len(PLACES)])


def as_simulated(policy: str) -> str:
    """Return a first policy with the order of a simulation or an import."""
    return policy.replace("\nmin_steps", '\norder = "seed"\nmin_steps')


def join(operator: edgetrain.Deployment, folder: Path, name: str) -> edgetrain.Site:
    """Deploy a site with its part of the data."""
    s3 = start_account(folder / "cloud", PLACES[name][0]).client("s3")
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="digits/part.npz", Body=(folder / "parts" / f"{name}.npz").read_bytes())
    invitation = operator.sites.invite(name, task="digits", account=PLACES[name][0])
    file = folder / name / "site.toml"
    edgetrain.new_site(
        invitation, f"s3://{name}/digits/", file, epsilon=False, data_dir=folder / "cloud", progress=False
    )
    file.write_text(as_simulated(file.read_text()))
    site = edgetrain.open_site(file, data_dir=folder / "cloud", progress=False)
    site.deploy()
    site.join()
    return site


def set_peers(sites: Mapping[str, edgetrain.Site], *, are_pinned: bool) -> None:
    """Let all sites pin each other, or unpin, and deploy them again."""
    keys = {name: site.key() for name, site in sites.items()}
    for name, site in sites.items():
        for other in keys.keys() - {name}:
            if are_pinned:
                site.peer(other, keys[other])
            else:
                site.unpin(other)
    with ThreadPoolExecutor(len(sites)) as pool:
        list(pool.map(edgetrain.Site.deploy, sites.values()))


def measure(folder: Path, rounds: int, turns: int) -> dict[str, Any]:
    """Run each work in all ways `turns` times, with masks. Return the figures with their ratios."""
    operator = edgetrain.up(folder / "cloud", stacks=["EdgetrainEdge"], progress=False)
    write_parts("digits", folder / "parts")
    operator.import_data("digits", data=edgetrain.DataOptions(npz=folder / "parts", test_share=TEST_SHARE))
    with ThreadPoolExecutor(len(PLACES)) as pool:
        sites = dict(zip(PLACES, pool.map(partial(join, operator, folder), PLACES), strict=True))
    seconds = defaultdict[tuple[str, str], list[float]](list)
    models = defaultdict[str, set[str | None]](set)

    def play(way: str) -> None:
        clients: dict[str, Any] = {"clients_per_round": len(PLACES)} if way == "imported" else {"sites": list(PLACES)}
        for name, work in WORK.items():
            started = operator.federate(work.task, rounds=rounds, secure_aggregation=True, **clients, **work.options)
            run = started.wait().run
            seconds[name, way] += [round_.seconds for round_ in run.rounds[DROPPED:]]
            models[name].add(run.model.sha256)

    for _ in range(turns):
        play("imported")
        play("sites")
        set_peers(sites, are_pinned=True)
        play("peers")
        set_peers(sites, are_pinned=False)
    found: dict[str, Any] = {}
    for name in WORK:
        imported, keeper, peers = (statistics.median(seconds[name, way]) for way in ("imported", "sites", "peers"))
        found[name] = {
            "imported": round(imported, 3),
            "sites": round(keeper, 3),
            "ratio": round(keeper / imported, 2),
            "peers": round(peers, 3),
            "peers_to_keeper": round(peers / keeper, 2),
            "same_models": len(models[name]) == 1,
        }
    return found


def main() -> None:
    """Measure, and print."""
    parser = argparse.ArgumentParser(description="Compare rounds with sites to rounds with imported data.")
    parser.add_argument("--rounds", type=int, default=8)
    parser.add_argument("--turns", type=int, default=2)
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args()
    with TemporaryDirectory() as folder:
        try:
            show(measure(Path(folder), given.rounds, given.turns), as_json=given.json)
        finally:
            edgetrain.down(Path(folder, "cloud"))


if __name__ == "__main__":
    main()
