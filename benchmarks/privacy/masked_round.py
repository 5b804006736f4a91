"""Measure what secure aggregation adds to a round: simulations of the reference work, alternately plain and masked.

    python -m benchmarks.privacy.masked_round [--rounds 4] [--turns 2] [--json]

Seconds are the median of all rounds except the first two of each simulation. Processor time is that of whole
simulations with their processes. Both should produce the same models; the output reports whether they do.
"""

import os
import statistics
from pathlib import Path
from typing import Any

import edgetrain
from benchmarks.round.federation import ReferenceClients, task_of
from benchmarks.round.reference_work import cohorts_of, options
from benchmarks.round.reports import DROPPED, show
from edgetrain.datasets.owners import format_client_id


def used_until_now() -> float:
    """Return the processor time of this process and of its finished children."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


def measure(file: Path, rounds: int, turns: int) -> dict[str, Any]:
    """Run both kinds `turns` times. Return the figures with their ratios."""
    cohorts = [[format_client_id(index) for index in cohort] for cohort in cohorts_of(file, rounds).tolist()]
    seconds: dict[bool, list[float]] = {False: [], True: []}
    used: dict[bool, list[float]] = {False: [], True: []}
    models = set()
    for _ in range(turns):
        for secure in (False, True):
            before = used_until_now()
            found = edgetrain.simulate(
                task_of(file),
                data=ReferenceClients(file),
                rounds=rounds,
                clients_per_round=len(cohorts[0]),
                min_clients=len(cohorts[0]),
                cohorts=cohorts,
                secure_aggregation=secure,
            )
            used[secure].append(used_until_now() - before)
            seconds[secure] += found.history["seconds"].tolist()[DROPPED:]
            models.add(found.run.model.sha256)
    plain, masked = (statistics.median(seconds[secure]) for secure in (False, True))
    return {
        "seconds_per_round_plain": round(plain, 3),
        "seconds_per_round_masked": round(masked, 3),
        "ratio": round(masked / plain, 3),
        "cpu_ratio": round(min(used[True]) / min(used[False]), 3),
        "same_models": len(models) == 1,
    }


def main() -> None:
    """Measure, and print."""
    parser = options("Compare rounds with secure aggregation to plain ones.", rounds=4)
    parser.add_argument("--turns", type=int, default=2)
    given = parser.parse_args()
    show(measure(given.data, given.rounds, given.turns), as_json=given.json)


if __name__ == "__main__":
    main()
