"""The golden events of a site's routes, one after the other: it asks for work, refuses it, and leaves."""

import json
from datetime import UTC, datetime
from functools import partial
from types import SimpleNamespace
from typing import Any

from edgetrain.contracts import DeviceRow, SiteJob, SiteOutcome, SiteRow, SiteTerms
from edgetrain.deployment.handlers.route_entry import Route
from edgetrain.server.api.devices.add_site_answer import add_site_answer
from edgetrain.server.api.devices.declare_site import declare_site
from edgetrain.server.api.devices.get_site_work import get_site_work
from edgetrain.server.api.devices.remove_site import remove_site
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.storage.rows import TableRows
from tests.helpers.api.contributing import EVENTS
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext
from tests.helpers.fakes.devices import MemoryTable

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def event_of(name: str) -> Any:
    return json.loads((EVENTS / f"{name}.json").read_text())


def status_of(name: str, route: Route) -> int:
    event = event_of(name)
    event["requestContext"]["authorizer"]["lambda"]["token"] += name  # each change has its own token
    return int(serve_route(route)(event, FakeContext())["statusCode"])


def test_the_golden_events_follow_one_another() -> None:
    rows = TableRows(MemoryTable(), "ledger")
    sites = SiteStore(rows)
    devices = DeviceStore(rows)
    rounds = SimpleNamespace(now=NOW.timestamp, waiting=None)
    sent = event_of("add_site_answer")
    answer = json.loads(sent["body"])
    device = sent["requestContext"]["authorizer"]["lambda"]["device"]
    row = SiteRow(name="north", device=device, account=None, tasks=("sepsis",), wake=None, joined_at=NOW.isoformat())
    job = SiteJob(
        terms=SiteTerms(work="columns", task="sepsis", run_id=answer["run_id"], round=1, sites=("north",)),
        outcome=SiteOutcome(site="north"),
        ticket=answer["ticket"],
        opened_at=NOW.timestamp(),
        deadline=NOW.timestamp() + 60,
    )
    key = json.loads(event_of("enrol_device")["body"])["public_key"]
    devices.add_device(DeviceRow(device=device, name="north", public_key=key, enrolled_at=row.joined_at, is_site=True))
    sites.change_site("north", lambda _: row)
    sites.change_job("north", answer["run_id"], lambda _: job)
    assert status_of("declare_site", partial(declare_site, sites, devices)) == 204
    assert [one.declared.budget.epsilon for one in sites.sites()] == [8]
    asking = partial(get_site_work, rounds, sites)
    assert status_of("get_site_work", asking) == 200
    assert status_of("add_site_answer", partial(add_site_answer, rounds, sites, devices)) == 200
    assert status_of("get_site_work", asking) == 204
    assert status_of("remove_site", partial(remove_site, sites, devices, rounds.waiting, lambda: NOW)) == 204
    assert [one.left_at for one in sites.sites()] == [NOW.isoformat()]
