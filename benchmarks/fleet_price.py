"""Estimate the cost on AWS of a fleet's polls: `python -m benchmarks.fleet_price [--devices 100000] [--json]`.

No cloud is needed: list prices (`edgetrain/reporting/prices.py`) are multiplied by what the requests use. The result is compared with a
fleet whose devices ask every 30 seconds, as in a small fleet. The functions' durations and the size of their logs are assumptions, which
are printed with the figures.
"""

import argparse
import json
from pathlib import Path
from typing import Any, Final

from rich.console import Console
from rich.table import Table

from edgetrain import limits
from edgetrain.api.rounds.pacing import ROWS_A_SECOND
from edgetrain.api.routes.base import SMALL_MB
from edgetrain.fleet.pace import COUNTED_SECONDS, RENEWED_SECONDS, SAMPLE, model_rate
from edgetrain.reporting import prices
from edgetrain.reporting.prices import Price
from tools import pages

PAGE: Final = Path(__file__).parents[1] / "docs" / "devices.md"
MONTH_SECONDS: Final = 30 * 86_400
#: Assumed for warm functions: some are always warm.
SECONDS: Final = {"GetNextTask": 0.020, "GetDeviceModel": 0.010, "AddDeviceReport": 0.025, "AuthoriseDevice": 0.010}
#: Assumed for one request: the API's access log, and the lines of its function and of the authoriser.
LOG_BYTES: Final = 1_400
#: Lambda traces one invocation of a function in each second, and this fraction of the others.
TRACED: Final = 0.05
#: Read units, write units: a poll for work without its check-in, a poll for a model, and a report.
UNITS: Final = {"GetNextTask": (1.5, 0), "GetDeviceModel": (1, 0), "AddDeviceReport": (1, 2)}
#: Assumed: processes that keep a copy of the fleet's sample, and its rows in a read unit.
PROCESSES, ROWS_IN_UNIT = 5, 16
LOGS, TRACES = "CloudWatch: logs", "X-Ray: traces"


def paced_seconds(devices: int, *, trains: bool) -> float:
    """Return the interval at which a fleet makes as many requests as the API allows, or its default interval if that is longer."""
    rate = limits.CHECK_INS_A_SECOND / devices
    if trains:
        return max(limits.IDLE_PAUSE_SECONDS, 1 / rate)
    reports = min(rate / 2, 1 / limits.DEVICE_REPORT_SECONDS)
    return max(limits.DEVICE_POLL_SECONDS, 1 / (rate - reports))


def usage(devices: int, seconds: float, *, trains: bool) -> list[tuple[str, float, Price]]:
    """Return what a fleet uses in one second if each device polls every `seconds`."""
    polls = devices / seconds
    reports = 0 if trains else devices * model_rate(seconds) - polls
    routes = {"GetNextTask": polls} if trains else {"GetDeviceModel": polls, "AddDeviceReport": reports}
    requests = sum(routes.values())
    # API Gateway caches a token's device, and the state table a device's availability, for these times. Each report has a new token.
    authorised = polls * min(1, seconds / limits.DEVICE_AUTHORISED_SECONDS) + reports
    kept = polls * min(1, seconds / limits.CHECK_IN_KEPT_SECONDS) if trains else 0
    calls = {**routes, "AuthoriseDevice": authorised}
    used = sum(SECONDS[name] * rate for name, rate in calls.items())
    sample_reads = min(polls, PROCESSES * ROWS_A_SECOND / ROWS_IN_UNIT)
    sample_writes = min(devices, SAMPLE) / max(seconds, COUNTED_SECONDS - RENEWED_SECONDS)
    reads, writes = (sum(UNITS[name][part] * rate for name, rate in routes.items()) for part in (0, 1))
    logged = requests * LOG_BYTES / prices.BYTES_PER_GB
    return [
        ("API Gateway: requests", requests, prices.HTTP_API_REQUEST),
        ("Lambda: the routes and the authoriser", sum(calls.values()), prices.LAMBDA_REQUEST),
        ("Lambda: their time", prices.gb_seconds(SMALL_MB, used), prices.LAMBDA_GB_SECOND),
        ("DynamoDB: reads", reads + authorised + kept + sample_reads, prices.DYNAMODB_READ_UNIT),
        ("DynamoDB: writes", writes + kept + sample_writes, prices.DYNAMODB_WRITE_UNIT),
        (LOGS, logged, prices.LOGS_GB),
        (f"{LOGS}, kept for a month", logged, prices.LOGS_GB_MONTH),
        (TRACES, sum(min(rate, 1) + TRACED * max(rate - 1, 0) for rate in calls.values()), prices.XRAY_TRACE),
    ]


def month(devices: int, seconds: float, *, trains: bool = True) -> dict[str, Any]:
    """Return the calculation for a month. A row's `amount` is for one poll."""
    polls, used = devices / seconds, usage(devices, seconds, trains=trains)
    dollars = [round(price.of(amount * MONTH_SECONDS), 2) for _, amount, price in used]
    rows = [
        {"what": what, "amount": round(amount / polls, 9), "unit": price.unit, "dollars": cost}
        for (what, amount, price), cost in zip(used, dollars, strict=True)
    ]
    requests = round(used[0][1] * MONTH_SECONDS)
    return {"every_seconds": seconds, "requests": requests, "rows": rows, "dollars": round(sum(dollars), 2)}


def table() -> str:
    """Return the manual's table."""
    lines = [
        "| devices | that | poll every | dollars a month | of these, logs and traces |",
        "| ---: | --- | ---: | ---: | ---: |",
    ]
    for trains in (True, False):
        for devices in (10, 1_000, 100_000):
            seconds = paced_seconds(devices, trains=trains)
            cost = month(devices, seconds, trains=trains)
            observed = sum(row["dollars"] for row in cost["rows"] if row["what"].startswith((LOGS, TRACES)))
            every = f"{seconds:.0f} s" if seconds < 120 else f"{seconds / 60:.0f} min"
            kind = "wait for work" if trains else "run a detector"
            lines.append(f"| {devices:,} | {kind} | {every} | {cost['dollars']:,.0f} | {observed:,.0f} |")
    return "\n".join(lines)


def write() -> None:
    """Write the table into the manual."""
    pages.put(PAGE, table(), "fleet price")


def main() -> None:
    """Read the arguments, calculate, and print."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--devices", type=int, default=100_000)
    parser.add_argument("--detectors", action="store_true", help="the devices run a detector, and do not train")
    parser.add_argument("--json", action="store_true", help="one JSON document on standard output")
    arguments = parser.parse_args()
    devices, trains = arguments.devices, not arguments.detectors
    requested = month(devices, paced_seconds(devices, trains=trains), trains=trains)
    often = month(devices, limits.IDLE_PAUSE_SECONDS, trains=trains)
    if arguments.json:
        print(json.dumps({"devices": devices, "seconds": SECONDS, "as_told": requested, "every_30_s": often}, indent=2))
        return
    shown = Table("for each poll", "amount", "unit", "$ a month", f"$ if every {limits.IDLE_PAUSE_SECONDS} s")
    for row, other in zip(requested["rows"], often["rows"], strict=True):
        shown.add_row(
            row["what"], f"{row['amount']:g}", row["unit"], f"{row['dollars']:,.2f}", f"{other['dollars']:,.2f}"
        )
    shown.add_row("together", "", "", f"{requested['dollars']:,.2f}", f"{often['dollars']:,.2f}")
    console = Console(width=140)
    console.print(shown)
    console.print(
        f"{devices:,} devices that poll every {requested['every_seconds']:,.0f} s make {requested['requests'] / 1e6:,.1f} million "
        f"requests in 30 days. Assumed: {LOG_BYTES:,} bytes of logs for each, and functions of {SMALL_MB} MB that take "
        + ", ".join(f"{1000 * seconds:g} ms ({name})" for name, seconds in SECONDS.items())
        + f". Prices of {prices.DATE}, {prices.REGION}."
    )


if __name__ == "__main__":
    main()
