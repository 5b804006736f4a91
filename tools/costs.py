"""Write the table of docs/deploying.md from the list prices."""

from pathlib import Path
from typing import Final

from edgetrain.contracts import RunInput
from edgetrain.server.history.facts import CountedRound
from edgetrain.server.reports import prices
from edgetrain.server.reports.costs import CostLine, kept_bytes, lines_of
from tools import pages

PAGE: Final = Path(__file__).parents[1] / "docs" / "deploying.md"
#: The example: what the page says above the table.
COHORTS: Final = (10, 100, 1_000)
MAX_FUNCTIONS: Final = 100
ROUNDS: Final = 10
MODEL_BYTES: Final = 4_000_000
CLIENT_SECONDS: Final = 10.0
#: Seconds from the last update to the next model, to its metrics, and to the next cohort.
CLOSING = 2.0
EVALUATING = 1.0
SELECTING = 0.5
#: Column -> how the names of its lines in a report begin. The last one takes the rest.
COLUMNS: Final = {
    "clients' training": "Lambda, time of TrainClient",
    "state transitions": "Step Functions,",
    "requests and other functions": "",
}


def write() -> None:
    """Write the table into the page."""
    pages.put(PAGE, table(), "costs")


def table() -> str:
    """Return one row for each size of a cohort."""
    head = ["clients in each round", "functions at once", *COLUMNS, "total", "left in S3", "storage, each month"]
    rows = [f"| {' | '.join(head)} |", f"| {' | '.join(['---:'] * len(head))} |"]
    for clients in COHORTS:
        functions = min(clients, MAX_FUNCTIONS)
        run_input = RunInput(task="example", rounds=ROUNDS, clients_per_round=clients, max_concurrency=functions)
        rounds = example_rounds(clients, functions, run_input.updates_per_tile)
        lines = lines_of(rounds, run_input, MODEL_BYTES)
        gigabytes = kept_bytes(rounds, MODEL_BYTES) / prices.BYTES_PER_GB
        cells = [
            f"{clients:,}",
            str(functions),
            *map(_dollars, by_column(lines)),
            f"**{_dollars(sum(line.dollars for line in lines))}**",
            f"{gigabytes:,.1f} GB",
            _dollars(prices.S3_GB_MONTH.of(gigabytes)),
        ]
        rows.append(f"| {' | '.join(cells)} |")
    return "\n".join(rows)


def by_column(lines: tuple[CostLine, ...]) -> list[float]:
    """Return the dollars of each column. A line counts in the first column that takes it."""
    sums = dict.fromkeys(COLUMNS, 0.0)
    for line in lines:
        sums[next(name for name, beginning in COLUMNS.items() if line.what.startswith(beginning))] += line.dollars
    return list(sums.values())


def example_rounds(clients: int, functions: int, updates_per_tile: int) -> list[CountedRound]:
    """Return the rounds of the example, one after another."""
    training = CLIENT_SECONDS * -(-clients // functions)
    length = training + CLOSING + EVALUATING + SELECTING
    return [
        CountedRound(
            clients=clients,
            accepted=clients,
            tiles=-(-clients // updates_per_tile),
            state_arrays=0,
            client_seconds=clients * CLIENT_SECONDS,
            update_bytes=clients * MODEL_BYTES,
            started_at=number * length,
            sealed_at=number * length + training,
            closed_at=number * length + training + CLOSING,
            evaluated_at=number * length + training + CLOSING + EVALUATING,
        )
        for number in range(ROUNDS)
    ]


def _dollars(amount: float) -> str:
    return f"${amount:,.2f}"
