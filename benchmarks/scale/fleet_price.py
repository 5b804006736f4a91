"""Estimate the cost on AWS of an idle fleet:
`python -m benchmarks.scale.fleet_price [--devices 1000] [--detectors | --both] [--json]`.

No cloud is needed: list prices (`edgetrain/server/reports/prices.py`), without any free tier, are
multiplied by what the requests use. The result is compared with a fleet whose devices ask every 30 seconds. Intervals,
caches and samples are those of the code. Durations and sizes are assumptions, which are printed with the figures.
"""

import argparse
import json
import math
from collections import Counter
from pathlib import Path
from typing import Any, Final

from rich.console import Console
from rich.table import Table

from edgetrain import limits
from edgetrain.clients.device.api import SPARE_SECONDS
from edgetrain.common.http import MAX_IDLE_SECONDS
from edgetrain.federated.fleet.pace import COUNTED_SECONDS, RENEWED_SECONDS, SAMPLE
from edgetrain.federated.fleet.sleep import REPORTS_PER_STAGE, compute_idle_pause
from edgetrain.server.api.rounds import pacing
from edgetrain.server.api.routes.base import SMALL_MB
from edgetrain.server.operations.health_sweep import PAGE_DEVICES, PAUSE_SECONDS
from edgetrain.server.reports import prices
from edgetrain.server.state.fleet.task_devices import IDLE_SECONDS_PER_DEVICE, SUMMARY_SECONDS_PER_DEVICE
from tools import pages

PAGE: Final = Path(__file__).parents[2] / "docs" / "fleets.md"
REFERENCE: Final = PAGE.parent / "reference" / "devices.md"
DAY_SECONDS: Final = 86_400
MONTH_SECONDS: Final = 30 * DAY_SECONDS
WORK = "GetNextTask"
MODEL = "GetDeviceModel"
FLEETS: Final = {"wait for work": (WORK,), "run a model": (MODEL,), "do both": (WORK, MODEL)}
#: Assumed for warm functions.
SECONDS: Final = {WORK: 0.020, MODEL: 0.010, "AddDeviceReport": 0.025, "AuthoriseDevice": 0.010, "tick": 0.050}
#: Assumed: the share of cold starts, which AWS puts below this; their billed time;
#: and at least one for each function in this time.
COLD_SHARE = 0.01
COLD_SECONDS = 1.5
WARM_SECONDS = 600
#: Assumed for one request: the API's access log with the lines of both functions; the answer;
#: the certificates of a new connection.
LOG_BYTES = 1_400
ANSWER_BYTES = 500
HANDSHAKE_BYTES = 5_000
#: Read units, write units: a poll for work without its check-in, a poll for a model, and a report.
UNITS: Final = {WORK: (1.5, 0), MODEL: (1, 0), "AddDeviceReport": (2, 2)}
#: Assumed: processes of a function that keep a copy of the fleet's sample, and its rows in a read unit.
PROCESSES = 5
ROWS_IN_UNIT = 14
#: The size of a part of a device's counts with 20 columns, and of its row with three days and the history of its steps.
COUNTS_KB: Final = 6
WATCH_KB: Final = 21
#: WatchFleet and RunSchedules, and the mean reads of each while nothing is due.
TICKS = 2
TICK_QUERIES = 6
#: Read units with which WatchFleet checks one device's health.
SWEEP_UNITS: Final = 1.1
#: For each device in a summary: the read units of its row, report, check-in and counts, and the size of its id.
SUMMARY_UNITS: Final = 4
ID_KB: Final = 0.035
PRICES: Final = {
    "API Gateway: requests": prices.HTTP_API_REQUEST,
    "API Gateway: data out": prices.DATA_OUT_GB,
    "Lambda: the routes and the authoriser": prices.LAMBDA_REQUEST,
    "Lambda: their time": prices.LAMBDA_GB_SECOND,
    "Lambda: cold starts": prices.LAMBDA_GB_SECOND,
    "DynamoDB: reads": prices.DYNAMODB_READ_UNIT,
    "DynamoDB: writes": prices.DYNAMODB_WRITE_UNIT,
    "the sample: reads": prices.DYNAMODB_READ_UNIT,
    "the sample: writes": prices.DYNAMODB_WRITE_UNIT,
    "shared counts: reads": prices.DYNAMODB_READ_UNIT,
    "shared counts: writes": prices.DYNAMODB_WRITE_UNIT,
    "shared counts: judging": prices.LAMBDA_GB_SECOND,
    "summaries: reads": prices.DYNAMODB_READ_UNIT,
    "summaries: writes": prices.DYNAMODB_WRITE_UNIT,
    "ticks: calls": prices.LAMBDA_REQUEST,
    "ticks: their time": prices.LAMBDA_GB_SECOND,
    "ticks: reads": prices.DYNAMODB_READ_UNIT,
    "CloudWatch: logs": prices.LOGS_GB,
    "CloudWatch: logs, kept for a month": prices.LOGS_GB_MONTH,
    "CloudWatch: metrics": prices.METRIC_MONTH,
}


def compute_pause(devices: int, route: str, routes: int = 1, *, is_awake: bool = False) -> float:
    """Return the pause that the API requests on a route, in a fleet that polls this many `routes`."""
    rate = limits.CHECK_INS_A_SECOND / routes / devices
    sleep = 0 if is_awake else compute_idle_pause(devices)
    if route == WORK:
        return max(limits.IDLE_PAUSE_SECONDS, sleep, 1 / rate)
    reports = min(rate / 2, 1 / limits.DEVICE_REPORT_SECONDS)
    return max(limits.DEVICE_POLL_SECONDS, sleep, 1 / (rate - reports))


def estimate_polls(
    devices: int, route: str, pause: float, routes: int = 1, *, is_awake: bool = False
) -> dict[str, float]:
    """Return what the polls of one route and their reports use in a second, in the units of `PRICES`."""
    # A device adds its jitter to a requested pause, and varies its own interval in both directions.
    is_requested = route == WORK or pause > limits.DEVICE_POLL_SECONDS
    seconds = pause * (1 + limits.DEVICE_JITTER / 2) if is_requested else pause
    polls = devices / seconds
    reports = 0.0
    calls = {route: polls}
    if route == MODEL:
        between = limits.IDLE_REPORT_SECONDS if is_requested and not is_awake else limits.DEVICE_REPORT_SECONDS
        reports = calls["AddDeviceReport"] = devices / max(seconds, between) + devices / DAY_SECONDS
    reads, writes = (sum(UNITS[name][part] * rate for name, rate in calls.items()) for part in (0, 1))
    # Rare polls miss the authoriser's cache, renew their check-in, and open a connection.
    # Each new token misses the cache, too.
    misses = 1 / limits.DEVICE_AUTHORISED_SECONDS + 1 / (limits.DEVICE_TOKEN_SECONDS - SPARE_SECONDS)
    authorised = calls["AuthoriseDevice"] = min(polls, devices * misses) + reports
    kept = min(polls, devices / limits.CHECK_IN_KEPT_SECONDS) if route == WORK else 0
    connections = polls if pause * (1 + limits.DEVICE_JITTER) > MAX_IDLE_SECONDS else 0
    cold = {name: min(rate, max(COLD_SHARE * rate, 1 / WARM_SECONDS)) for name, rate in calls.items()}
    # A process reads the whole sample at its start, when its copy is old, and after some writes of its own.
    sampled = min(devices, SAMPLE / routes) / max(seconds, COUNTED_SECONDS - RENEWED_SECONDS)
    rows = routes * sampled * (pause * (1 + limits.DEVICE_JITTER) + COUNTED_SECONDS)
    copies = cold[route] + PROCESSES / max(pacing.FRESH_SECONDS, rows / pacing.ROWS_A_SECOND)
    copies += sampled / max(pacing.MIN_GROWTH, pacing.GROWTH * rows)
    appointments = min(polls, cold[route] + PROCESSES / pacing.APPOINTMENTS_FRESH_SECONDS)
    logged = (polls + reports) * LOG_BYTES / prices.BYTES_PER_GB
    return {
        "API Gateway: requests": polls + reports,
        "API Gateway: data out": ((polls + reports) * ANSWER_BYTES + connections * HANDSHAKE_BYTES)
        / prices.BYTES_PER_GB,
        "Lambda: the routes and the authoriser": sum(calls.values()),
        "Lambda: their time": prices.gb_seconds(SMALL_MB, sum(SECONDS[name] * rate for name, rate in calls.items())),
        "Lambda: cold starts": prices.gb_seconds(SMALL_MB, COLD_SECONDS * sum(cold.values())),
        "DynamoDB: reads": reads + authorised + kept + appointments,
        "DynamoDB: writes": writes + kept,
        "the sample: reads": min(polls, copies) * math.ceil(rows / ROWS_IN_UNIT) / 2,  # not strongly consistent
        "the sample: writes": sampled,
        "CloudWatch: logs": logged,
        "CloudWatch: logs, kept for a month": logged,
        "CloudWatch: metrics": (len(calls) - 1) / MONTH_SECONDS,  # the routes' cold starts
    }


def compute_parts_rate(devices: int, *, is_staged: bool) -> float:
    """Return the parts of counts that these devices share in a second:
    at each day's end, and during stages of one day each.
    """
    return devices * (1 + (REPORTS_PER_STAGE if is_staged else 0)) / DAY_SECONDS


def estimate_watching(sharing: int, *, is_staged: bool = False) -> dict[str, float]:
    """Return what the ticks use in a second, if this many devices share their counts.

    A sample is judged once an hour.
    """
    ticks = TICKS / limits.TICK_SECONDS
    parts = compute_parts_rate(sharing, is_staged=is_staged)
    judged = parts + min(sharing, limits.MAX_POOLED_SOURCES) / 3_600
    swept = sharing / (limits.TICK_SECONDS if sharing < PAGE_DEVICES else PAUSE_SECONDS)
    return {
        "shared counts: reads": (parts * COUNTS_KB + judged * WATCH_KB) / 4,
        # A part is put and deleted, and the device's row is replaced with its small copy.
        "shared counts: writes": parts * (2 * COUNTS_KB + WATCH_KB + 1),
        "shared counts: judging": prices.gb_seconds(
            limits.TICK_MEMORY_MB, parts * SECONDS["tick"] + judged * SECONDS[MODEL]
        ),
        "ticks: calls": ticks,
        "ticks: their time": prices.gb_seconds(
            limits.TICK_MEMORY_MB, ticks * (SECONDS["tick"] + COLD_SHARE * COLD_SECONDS)
        ),
        "ticks: reads": ticks * TICK_QUERIES + swept * SWEEP_UNITS,
        "CloudWatch: metrics": (2 if sharing else 1) / MONTH_SECONDS,  # the distance, and the authoriser's cold starts
    }


def estimate_summaries(devices: int, *, is_awake: bool) -> dict[str, float]:
    """Return what the tick's summaries of a large fleet use in a second."""
    seconds = SUMMARY_SECONDS_PER_DEVICE if is_awake else IDLE_SECONDS_PER_DEVICE
    sampled = 1 / seconds if devices > limits.SMALL_FLEET_DEVICES else 0
    return {"summaries: reads": sampled * SUMMARY_UNITS, "summaries: writes": sampled * ID_KB}


def price_month(
    devices: int, routes: tuple[str, ...], *, is_awake: bool = False, every: float | None = None
) -> dict[str, Any]:
    """Return the calculation for a month.

    A row's `amount` is for one request. A fleet that `is_awake` is in a roll-out's stages.
    """
    used: Any = Counter(estimate_watching(devices if MODEL in routes else 0, is_staged=is_awake))
    used.update(estimate_summaries(devices, is_awake=is_awake))
    pauses = {route: every or compute_pause(devices, route, len(routes), is_awake=is_awake) for route in routes}
    for route, pause in pauses.items():
        used.update(estimate_polls(devices, route, pause, len(routes), is_awake=is_awake))
    requests = used["API Gateway: requests"]
    dollars = {what: round(price.of(used[what] * MONTH_SECONDS), 2) for what, price in PRICES.items()}
    rows = [
        {"what": what, "amount": round(used[what] / requests, 9), "unit": PRICES[what].unit, "dollars": cost}
        for what, cost in dollars.items()
    ]
    return {
        "every_seconds": max(pauses.values()),
        "requests": round(requests * MONTH_SECONDS),
        "rows": rows,
        "dollars": round(sum(dollars.values()), 2),
    }


def table() -> str:
    """Return the manual's table."""
    lines = [
        "| devices | that | idle, they poll every | dollars for an idle month | dollars for a day awake |",
        "| ---: | --- | ---: | ---: | ---: |",
    ]
    for kind, routes in FLEETS.items():
        for devices in (10, 100, 1_000, 100_000) if len(routes) == 1 else (1_000,):
            idle = price_month(devices, routes)
            awake = price_month(devices, routes, is_awake=True)
            seconds = idle["every_seconds"]
            every = f"{seconds:.0f} s" if seconds < 120 else f"{seconds / 60:.0f} min"
            lines.append(f"| {devices:,} | {kind} | {every} | {idle['dollars']:,.0f} | {awake['dollars'] / 30:,.2f} |")
    return "\n".join(lines)


def sizes_table() -> str:
    """Return the reference's table of large fleets that run a model.

    A rollback needs the longest pause, with its random part.
    """
    lines = [
        (
            "| devices that run a model | dollars for an idle month | dollars for a day awake | a rollback has "
            "arrived, if idle | if awake |"
        ),
        "| ---: | ---: | ---: | ---: | ---: |",
    ]
    for devices in (1_000, 10_000, 100_000, 1_000_000):
        idle, awake = (price_month(devices, (MODEL,), is_awake=is_awake) for is_awake in (False, True))
        minutes = [math.ceil(one["every_seconds"] * (1 + limits.DEVICE_JITTER) / 60) for one in (idle, awake)]
        times = " | ".join(f"{one} min" if one < 120 else f"{math.ceil(one / 60)} h" for one in minutes)
        lines.append(f"| {devices:,} | {idle['dollars']:,.0f} | {awake['dollars'] / 30:,.2f} | {times} |")
    return "\n".join(lines)


def write() -> None:
    """Write the tables into the manual."""
    pages.put(PAGE, table(), "fleet price")
    pages.put(REFERENCE, sizes_table(), "fleet sizes")


def main() -> None:
    """Read the arguments, calculate, and print."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--devices", type=int, default=100_000)
    kinds = parser.add_mutually_exclusive_group()
    for flag, kind, about in (("--detectors", "run a model", "do not train"), ("--both", "do both", "wait for work")):
        kinds.add_argument(
            flag, dest="kind", action="store_const", const=kind, help=f"the devices run a model, and {about}"
        )
    parser.add_argument("--json", action="store_true", help="one JSON document on standard output")
    arguments = parser.parse_args()
    devices = arguments.devices
    routes = FLEETS[arguments.kind or "wait for work"]
    requested = price_month(devices, routes)
    often = price_month(devices, routes, is_awake=True, every=limits.IDLE_PAUSE_SECONDS)
    if arguments.json:
        print(json.dumps({"devices": devices, "seconds": SECONDS, "as_told": requested, "every_30_s": often}, indent=2))
        return
    shown = Table("for each request", "amount", "unit", "$ a month", f"$ if every {limits.IDLE_PAUSE_SECONDS} s")
    for row, other in zip(requested["rows"], often["rows"], strict=True):
        shown.add_row(
            row["what"], f"{row['amount']:g}", row["unit"], f"{row['dollars']:,.2f}", f"{other['dollars']:,.2f}"
        )
    shown.add_row("together", "", "", f"{requested['dollars']:,.2f}", f"{often['dollars']:,.2f}")
    console = Console(width=140)
    console.print(shown)
    console.print(
        f"{devices:,} devices that pause for {requested['every_seconds']:,.0f} s and their jitter "
        f"make {requested['requests'] / 1e6:,.1f} million requests in 30 days, without traces. Assumed for each: "
        f"{LOG_BYTES:,} bytes of logs, {ANSWER_BYTES} for the answer, and {HANDSHAKE_BYTES:,} for a new connection. "
        "Functions take "
        + ", ".join(f"{1000 * seconds:g} ms ({name})" for name, seconds in SECONDS.items())
        + (
            f", in {PROCESSES} processes each; at least {COLD_SHARE:.0%} of the calls are "
            f"cold starts of {COLD_SECONDS} s. Each device that runs a model shares {COUNTS_KB} KB of counts a day. "
            f"Prices of {prices.DATE}, {prices.REGION}, without any free tier."
        )
    )


if __name__ == "__main__":
    main()
