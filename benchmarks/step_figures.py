"""Turn the times that `benchmarks.step` measures into its figures."""

import statistics
from collections.abc import Mapping, Sequence
from typing import Any, Final

from benchmarks.networks import OTHERS, TUNED
from benchmarks.step_methods import EXAMPLES, LSTM, SIZES
from benchmarks.step_settings import BASELINE, VARIANTS
from benchmarks.step_turns import TORCH

#: Targets (the ratio to TensorFlow's time).
AIMS: Final = dict.fromkeys(SIZES, 0.45)
#: Targets (the ratio to the faster peer's processor time).
PEER_AIMS: Final = {**dict.fromkeys(SIZES, 0.6), **TUNED, **OTHERS}
PEERS: Final = ("tensorflow", "torch")
#: Client -> its seconds in each round.
Times = Mapping[str, Sequence[float]]


def network_row(name: str, built: Mapping[str, Any], compared: Mapping[str, Any]) -> dict[str, Any]:
    """Return a network's figures. If the build refused it, there are only those of the peers."""
    formats = {kind: times for kind, times in compared["cpu_seconds"].items() if kind.startswith(TORCH)}
    better = min(formats, key=lambda kind: statistics.median(formats[kind]))
    seconds, cpu = (
        {kind: times for kind, times in compared[clock].items() if kind not in formats}
        | {"torch": compared[clock][better]}
        for clock in ("seconds", "cpu_seconds")
    )
    faster = min(PEERS, key=lambda peer: statistics.median(cpu[peer]))
    row = {
        "size": name,
        "group": "LEAF" if name in (*SIZES, LSTM) else "tuned for" if name in TUNED else "others",
        "parameters": compared["parameters"],
        **built,
        "multiply_adds": EXAMPLES * compared["multiply_adds"],
        "milliseconds": milliseconds(seconds),
        "cpu_milliseconds": milliseconds(cpu),
        "torch_format": better.removeprefix(TORCH),
        "faster_peer": faster,
        "aim": AIMS.get(name),
        "aim_faster_peer": PEER_AIMS.get(name),
    }
    if "refused" in built:
        return row
    quartiles = statistics.quantiles(paired(seconds, "program", "tensorflow"), n=4)[::2]
    return row | {
        "ratio": ratio(seconds, "program", "tensorflow"),
        "ratio_cpu": ratio(cpu, "program", "tensorflow"),
        "ratio_quartiles": [round(value, 3) for value in quartiles],
        "ratio_faster_peer": ratio(cpu, "program", faster),
        "weights_apart": compared["weights_apart"],
    }


def shares_of_peak(row: Mapping[str, Any], peak: float) -> dict[str, float]:
    """Return each client's multiply-adds per processor second as a fraction of `peak`."""
    return {kind: round(row["multiply_adds"] / (ms / 1000) / peak, 3) for kind, ms in row["cpu_milliseconds"].items()}


def settings_rows(cpu: Times) -> list[dict[str, Any]]:
    """Return the figures for each variant of the client settings."""
    ms = milliseconds(cpu)
    return [
        {"setting": name, "cpu_milliseconds": ms[name], "ratio": ratio(cpu, name, BASELINE), "aim": variant.aim}
        for name, variant in VARIANTS.items()
    ]


def first_step_summary(runs: Sequence[Mapping[str, Any]]) -> dict[str, float]:
    """Return medians over several new processes."""
    return {
        "seconds": round(statistics.median(run["seconds"] for run in runs), 2),
        "peak_mb": round(statistics.median(run["peak_mb"] for run in runs), 0),
    }


def milliseconds(times: Times) -> dict[str, float]:
    """Return each client's median."""
    return {kind: round(1000 * statistics.median(seconds), 1) for kind, seconds in times.items()}


def paired(times: Times, measured: str, reference: str) -> list[float]:
    """Return the ratio of one client's time to another's in each round."""
    return [ours / theirs for ours, theirs in zip(times[measured], times[reference], strict=True)]


def ratio(times: Times, measured: str, reference: str) -> float:
    """Return the median of the rounds' ratios."""
    return round(statistics.median(paired(times, measured, reference)), 3)
