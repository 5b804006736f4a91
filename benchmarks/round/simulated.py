"""The reference work without a cloud: `edgetrain.simulate` runs the deployed steps on this machine.

    python -m benchmarks.round.simulated [--network resnet8] [--rounds 20] [--json]

A round's seconds are from the selection of its clients to its model, according to its record.
The training program is built once and cached.
"""

import time
from importlib import metadata
from pathlib import Path
from typing import Any, Final

import edgetrain
from benchmarks.round.federation import ReferenceClients, task_of
from benchmarks.round.reference_work import cohorts_of, options
from benchmarks.round.reports import report, show
from edgetrain.datasets.owners import format_client_id

PACKAGES: Final = ("edgetrain", "numpy")


def measure(file: Path, rounds: int) -> dict[str, Any]:
    """Run the work in `file` and return the figures."""
    began = time.perf_counter()
    cohorts = [[format_client_id(index) for index in cohort] for cohort in cohorts_of(file, rounds).tolist()]
    simulation = edgetrain.simulate(
        task_of(file),
        data=ReferenceClients(file),
        rounds=rounds,
        clients_per_round=len(cohorts[0]),
        min_clients=len(cohorts[0]),
        cohorts=cohorts,
    )
    seconds = simulation.history["seconds"].tolist()
    metrics = [played.metrics for played in simulation.run.rounds]
    ready = time.perf_counter() - began - sum(seconds)
    return report("simulated", seconds, metrics, ready, {name: metadata.version(name) for name in PACKAGES})


def main() -> None:
    """Measure and print."""
    arguments = options("The reference work in a simulation.", rounds=20).parse_args()
    show(measure(arguments.data, arguments.rounds), as_json=arguments.json)


if __name__ == "__main__":
    main()
