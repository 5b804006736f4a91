"""Compare the ticks and a rollback in a fleet of a million devices and in one of 10,000:
`python -m benchmarks.scale.million`.

The deployment is that of `benchmarks.scale.ticks`, with two tasks.
The exit status is 1 if a job needs more than twice as much.
"""

import argparse
import gc
import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Final, NamedTuple

from benchmarks.scale.memory_services import MemoryServices
from benchmarks.scale.ticks import NOW, name_task, store_deployment
from benchmarks.tables import add_write_option, markdown, show
from edgetrain.aws.telemetry import Measures
from edgetrain.server.operations.run_schedules import run_schedules
from edgetrain.server.operations.schedules.services import EdgeServices
from edgetrain.server.operations.watch_fleet import watch_fleet
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.server.state.fleet.rollouts import Rollouts

SMALL = 10_000
LARGE = 1_000_000
MAX_RATIO: Final = 2


class Cost(NamedTuple):
    """What one call has needed."""

    rows: int
    seconds: float


def measure_call(cloud: MemoryServices, call: Callable[[], object]) -> Cost:
    """Return the rows that a call reads, and its processor seconds."""
    gc.collect()
    cloud.rows_read = 0
    began = time.process_time()
    call()
    return Cost(cloud.rows_read, time.process_time() - began)


def measure_jobs(devices: int) -> dict[str, Cost]:
    """Return the cost of each job in a fleet of this size, where everything is due."""
    cloud = store_deployment(devices, tasks=2, days=2)
    rollouts = Rollouts(cloud.devices, cloud.models, Publisher(cloud.client("kms"), "publisher"), lambda: NOW)
    jobs: dict[str, Callable[[], object]] = {
        "WatchFleet": partial(watch_fleet, cloud.devices, cloud.models, Measures(), NOW),
        "RunSchedules": partial(run_schedules, EdgeServices(cloud, cloud.executions, None), {}, NOW),
        "a rollback": partial(rollouts.roll_back, name_task(0)),
    }
    return {name: measure_call(cloud, job) for name, job in jobs.items()}


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.scale.million", description=__doc__)
    add_write_option(parser, "benchmarks/README.md")
    options = parser.parse_args()
    small = measure_jobs(SMALL)
    large = measure_jobs(LARGE)
    rows: list[list[object]] = []
    ratios: list[float] = []
    for job, few in small.items():
        many = large[job]
        ratios.append(max(many.rows / few.rows, many.seconds / few.seconds))
        rows.append(
            [job, f"{few.rows:,}", f"{many.rows:,}", f"{few.seconds:.2f}", f"{many.seconds:.2f}", f"{ratios[-1]:.2f}"]
        )
    head = [
        "job",
        f"rows read with {SMALL:,}",
        f"with {LARGE:,}",
        f"processor seconds with {SMALL:,}",
        f"with {LARGE:,}",
    ]
    show(markdown([*head, "larger ratio"], rows), "million", options.write)
    sys.exit(max(ratios) > MAX_RATIO)


if __name__ == "__main__":
    main()
