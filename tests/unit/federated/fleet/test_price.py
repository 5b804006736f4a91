"""The manual's price of a fleet follows from the list prices."""

import json
import subprocess
import sys

import pytest

from benchmarks.scale import fleet_price
from edgetrain import limits
from tests.helpers.project import ROOT
from tools import pages


def test_the_page_has_the_current_table() -> None:
    standing = pages.standing(fleet_price.PAGE, "fleet price")
    assert standing == fleet_price.table(), "run: make generate"
    assert pages.standing(fleet_price.REFERENCE, "fleet sizes") == fleet_price.sizes_table(), "run: make generate"


@pytest.mark.parametrize("devices", [10_000, 100_000])
@pytest.mark.parametrize("routes", fleet_price.FLEETS.values())
def test_a_large_fleet_is_priced_at_the_promised_rate_less_its_jitter(devices: int, routes: tuple[str, ...]) -> None:
    rate = fleet_price.price_month(devices, routes, is_awake=True)["requests"] / fleet_price.MONTH_SECONDS
    assert limits.CHECK_INS_A_SECOND / 1.125 - 1e-6 <= rate <= limits.CHECK_INS_A_SECOND


@pytest.mark.parametrize("routes", fleet_price.FLEETS.values())
def test_a_thousand_idle_devices_cost_at_most_40_dollars(routes: tuple[str, ...]) -> None:
    assert fleet_price.price_month(1_000, routes)["dollars"] <= 40


def test_rare_polls_pay_for_logs_the_authoriser_and_a_connection() -> None:
    """Every 675 seconds, 1,000 devices make 3.84 million requests, which log 5.0 GB and receive 19.7 GB."""
    dollars = {row["what"]: row["dollars"] for row in fleet_price.price_month(1_000, (fleet_price.WORK,))["rows"]}
    assert dollars["CloudWatch: logs"] == pytest.approx(5.0 * 0.50, abs=0.01)
    assert dollars["API Gateway: data out"] == pytest.approx(19.7 * 0.09, abs=0.01)
    assert dollars["Lambda: the routes and the authoriser"] == pytest.approx(2 * 3.84 * 0.20, abs=0.01)


def test_a_day_of_stages_is_priced_as_a_devices_process_spends_it(tmp_path) -> None:
    command = [sys.executable, "-m", "tests.helpers.devices.metered_day", str(tmp_path)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=500)
    assert done.returncode == 0, done.stderr
    used = json.loads(done.stdout.splitlines()[-1])
    day = fleet_price.DAY_SECONDS
    priced = fleet_price.price_month(1, (fleet_price.MODEL,), is_awake=True)
    assert used["is_staged"]
    assert used["requests"] == pytest.approx(priced["requests"] / 30, rel=0.03)
    assert 4 <= used["parts"] <= round(day * fleet_price.compute_parts_rate(1, is_staged=True))
    assert 0.5 < used["writes"] / day / fleet_price.estimate_watching(1, is_staged=True)["shared counts: writes"] <= 1
