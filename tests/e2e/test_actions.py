"""In the console, a change happens once, starts with the present values, and is refused if those have changed."""

from collections.abc import Iterator

import pytest
from playwright.sync_api import Route, expect

import edgetrain
from edgetrain.sdk.schedules.public import Schedules
from tests.helpers.browser.page import Watch
from tests.helpers.browser.runs_page import RunsPage
from tests.helpers.browser.site import Open, Site
from tests.helpers.browser.views import look_at
from tests.helpers.cloud.player import TASK, Player


def test_a_lost_reply_to_the_start_of_a_run_gives_one_run(site: Site, see: Open, player: Player, watch: Watch) -> None:
    page = RunsPage(see(person=site.admin).page)
    tab = page.page
    started = []

    def lose_reply(route: Route) -> None:
        if route.request.method != "POST":
            route.fallback()
            return
        reply = route.fetch()
        started.append(reply.json()["run_id"])
        # The page does not repeat a request by itself after this status.
        route.fulfill(response=reply, status=500, json={"message": "Internal Server Error"})

    watch.expect("500")
    page.fill(Rounds=1, Imported_clients_per_round=2)
    tab.route("**/runs", lose_reply)
    tab.get_by_role("button", name="Start", exact=True).click()
    tab.get_by_role("button", name="Start the run").click()
    expect(tab.get_by_role("dialog").get_by_role("alert")).to_be_visible()
    tab.unroute("**/runs")
    tab.get_by_role("button", name="Cancel").click()
    assert [page.start()] == started
    expect(tab.locator("#run-status")).to_contain_text("published as version", timeout=120_000)


@pytest.fixture
def schedules(site: Site, player: Player) -> Iterator[Schedules]:
    made = edgetrain.connect(data_dir=site.api.cloud.data_dir, progress=False).schedules
    made.set(TASK, every="7d", at="03:00", monthly_dollars=5, rounds=2, seed=7)
    yield made
    made.remove(TASK)


def test_a_stale_form_does_not_end_a_pause_and_the_next_one_keeps_all_values(
    site: Site, see: Open, watch: Watch, schedules: Schedules
) -> None:
    tab = see(person=site.operator).page
    tab.goto(f"{site.url}/#models/{TASK}")
    change = tab.get_by_role("button", name="Change: scheduled retraining")
    submit = tab.get_by_role("button", name="Set the schedule")
    change.click()
    tab.get_by_label("Time between attempts").fill("3")
    before = schedules.pause(TASK).schedule
    watch.expect("409")
    submit.click()
    expect(tab.locator("#notice")).to_contain_text(
        "the schedule has changed meanwhile: it is now paused by an operator"
    )
    expect(tab.get_by_role("dialog")).to_have_count(0)
    expect(tab.get_by_role("button", name="Resume: scheduled retraining")).to_be_visible()
    look_at("changed-meanwhile", tab)
    assert schedules.list(TASK).schedules[0].schedule == before

    change.click()
    expect(tab.get_by_role("dialog")).to_contain_text("It stays paused until you resume it.")
    tab.get_by_text("Time of day, sites and privacy").click()
    expect(tab.get_by_label("Time of day")).to_have_value("03:00")
    tab.get_by_label("Time between attempts").fill("3")
    look_at("schedule-change", tab)
    submit.click()
    expect(tab.get_by_role("dialog")).to_have_count(0)
    after = schedules.list(TASK).schedules[0].schedule
    changed = {"every_seconds", "next_at", "set_at"}
    assert after.model_dump(exclude=changed) == before.model_dump(exclude=changed)
    assert (after.every_seconds, after.next_at[11:19]) == (3 * 86_400, "03:00:00")
