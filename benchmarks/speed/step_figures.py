"""Turn the times that `benchmarks.speed.step` measures into its figures."""

import statistics
from collections.abc import Mapping, Sequence
from typing import Any, Final

PEERS: Final = ("tensorflow", "torch")
#: The ends of the workers' names.
ONE = "on one core"
ALL = "on all cores"
#: Client -> its seconds in each round.
Times = Mapping[str, Sequence[float]]


def step_figures(times: Mapping[str, Times], steps: int) -> dict[str, Any]:
    """Return a network's figures: by processor time on one core, and by elapsed time on all.

    Clients are named `WORKER/CLIENT`.

    A peer that is faster with one thread than with several may use one on all cores, too.
    """
    cpu = times["cpu_seconds"]
    elapsed = times["seconds"]
    one = {kind: _fastest(cpu, f"{kind} {ONE}/") for kind in ("program", *PEERS)}
    every = {"program": _fastest(elapsed, f"program {ALL}/")} | {peer: _fastest(elapsed, f"{peer} ") for peer in PEERS}
    return {
        "steps": steps,
        "one_core": _compared(cpu, one, steps),
        "all_cores": _compared(elapsed, every, steps) | {"speed_up": ratio(elapsed, one["program"], every["program"])},
    }


def _compared(times: Times, clients: Mapping[str, str], steps: int) -> dict[str, Any]:
    ms = {kind: milliseconds(times[client], steps) for kind, client in clients.items()}
    faster = min(PEERS, key=ms.__getitem__)
    return {
        "step_milliseconds": ms,
        "best_clients": {peer: clients[peer].removesuffix("/") for peer in PEERS},
        "faster_peer": faster,
        "ratio_faster_peer": ratio(times, clients["program"], clients[faster]),
    }


def _fastest(times: Times, beginning: str) -> str:
    """Return the client with the lowest median among those whose names have this beginning."""
    return min((name for name in times if name.startswith(beginning)), key=lambda name: statistics.median(times[name]))


def share_of_peak(row: Mapping[str, Any], peak: float) -> float:
    """Return Edgetrain's multiply-adds per processor second on one core, as a fraction of `peak`."""
    share: float = row["multiply_adds"] / (row["one_core"]["step_milliseconds"]["program"] / 1000) / peak
    return round(share, 3)


def medians(runs: Sequence[Mapping[str, float]]) -> dict[str, float]:
    """Return the median of each figure over several runs."""
    return {key: round(statistics.median(run[key] for run in runs), 2) for key in runs[0]}


def milliseconds(seconds: Sequence[float], steps: int = 1) -> float:
    """Return the median, divided by the number of steps."""
    return round(1000 * statistics.median(seconds) / steps, 2)


def ratio(times: Times, measured: str, reference: str) -> float:
    """Return the median of the rounds' ratios."""
    pairs = zip(times[measured], times[reference], strict=True)
    return round(statistics.median(ours / theirs for ours, theirs in pairs), 3)
