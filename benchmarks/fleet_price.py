"""Estimate the cost on AWS of a fleet that asks for work: `python -m benchmarks.fleet_price [--devices 100000] [--json]`.

No cloud is needed: list prices (`edgetrain/reporting/prices.py`) are multiplied by what one `GET /device/tasks/next` without work uses. The
result is compared with a fleet whose devices ask every 30 seconds, as in a small fleet. The functions' durations are assumptions, which are
printed with the figures: the time of three requests to DynamoDB, and of one.
"""

import argparse
import json
from dataclasses import dataclass
from typing import Any, Final

from rich.console import Console
from rich.table import Table

from edgetrain import limits
from edgetrain.federated.invitations import pause
from edgetrain.reporting import prices
from edgetrain.reporting.prices import Price
from stacks.routes import SMALL_MB

MONTH_SECONDS: Final = 30 * 86_400
#: Assumed for warm functions: some are always warm.
SECONDS: Final = {"GetNextTask": 0.020, "AuthoriseDevice": 0.010}


@dataclass(frozen=True)
class Share:
    """`amount` of something for each request of a device."""

    what: str
    amount: float
    price: Price


def shares(seconds: float) -> list[Share]:
    """Return what each request uses if a device asks every `seconds`."""
    # API Gateway caches a token's device, and the ledger a device's availability, for these times.
    authorised = min(1, seconds / limits.DEVICE_AUTHORISED_SECONDS)
    kept = min(1, seconds / limits.CHECK_IN_KEPT_SECONDS)
    used = SECONDS["GetNextTask"] + authorised * SECONDS["AuthoriseDevice"]
    return [
        Share("API Gateway: the request", 1, prices.HTTP_API_REQUEST),
        Share("Lambda: GetNextTask, and AuthoriseDevice for a new token", 1 + authorised, prices.LAMBDA_REQUEST),
        Share("Lambda: their time", prices.gb_seconds(SMALL_MB, used), prices.LAMBDA_GB_SECOND),
        Share("DynamoDB: reading device, check-in and open rounds", 1.5 + authorised + kept, prices.DYNAMODB_READ_UNIT),
        Share("DynamoDB: writing down that it was there", kept, prices.DYNAMODB_WRITE_UNIT),
    ]


def month(devices: int, seconds: float) -> dict[str, Any]:
    """Return the calculation for a month."""
    times = devices * MONTH_SECONDS / seconds
    needed = shares(seconds)
    dollars = [round(need.price.of(need.amount * times), 2) for need in needed]
    rows = [
        {"what": need.what, "amount": round(need.amount, 6), "unit": need.price.unit, "dollars": price}
        for need, price in zip(needed, dollars, strict=True)
    ]
    return {
        "every_seconds": seconds,
        "requests": round(times),
        "rows": rows,
        "dollars": round(sum(dollars), 2),
    }


def main() -> None:
    """Read the arguments, calculate, and print."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--devices", type=int, default=100_000)
    parser.add_argument("--json", action="store_true", help="one JSON document on standard output")
    arguments = parser.parse_args()
    requested = month(arguments.devices, pause(arguments.devices, live=False))
    often = month(arguments.devices, limits.IDLE_PAUSE_SECONDS)
    if arguments.json:
        print(
            json.dumps(
                {"devices": arguments.devices, "seconds": SECONDS, "as_told": requested, "every_30_s": often}, indent=2
            )
        )
        return
    table = Table(
        "for each time that a device asks", "amount", "unit", "$ a month", f"$ if every {limits.IDLE_PAUSE_SECONDS} s"
    )
    for row, other in zip(requested["rows"], often["rows"], strict=True):
        table.add_row(
            row["what"], f"{row['amount']:g}", row["unit"], f"{row['dollars']:,.2f}", f"{other['dollars']:,.2f}"
        )
    table.add_row("together", "", "", f"{requested['dollars']:,.2f}", f"{often['dollars']:,.2f}")
    console = Console(width=140)
    console.print(table)
    console.print(
        f"{arguments.devices:,} devices that the API asks to poll every {requested['every_seconds']:,.0f} s ask "
        f"{requested['requests'] / 1e6:,.1f} million times in 30 days. Assumed: functions of {SMALL_MB} MB that take "
        + " and ".join(f"{1000 * seconds:g} ms ({name})" for name, seconds in SECONDS.items())
        + f". Prices of {prices.DATE}, {prices.REGION}."
    )


if __name__ == "__main__":
    main()
