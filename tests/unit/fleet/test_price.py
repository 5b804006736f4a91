"""The manual's price of a fleet follows from the list prices, and includes logs and traces."""

import pytest

from benchmarks import fleet_price
from edgetrain import limits
from tools import pages


def test_the_page_has_the_current_table() -> None:
    standing = pages.standing(fleet_price.PAGE, "fleet price")
    assert standing == fleet_price.table(), "run: make generate"


@pytest.mark.parametrize("devices", [10_000, 100_000])
@pytest.mark.parametrize("trains", [True, False])
def test_a_large_fleet_is_priced_at_the_promised_rate(devices: int, trains: bool) -> None:
    cost = fleet_price.month(devices, fleet_price.paced_seconds(devices, trains=trains), trains=trains)
    assert cost["requests"] == limits.CHECK_INS_A_SECOND * fleet_price.MONTH_SECONDS


def test_logs_and_traces_are_priced() -> None:
    """129.6 million requests log 169 GB, and each of two functions has 1 + 0.05 x 49 traces a second."""
    dollars = {row["what"]: row["dollars"] for row in fleet_price.month(100_000, 2_000)["rows"]}
    assert dollars[fleet_price.LOGS] == pytest.approx(169 * 0.50, abs=0.1)
    assert dollars[fleet_price.TRACES] == pytest.approx(2 * 3.45 * 2.592 * 5, abs=0.1)
