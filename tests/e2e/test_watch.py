"""Follow runs while they are in progress. An administrator starts and stops them."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Open, Site
from tests.e2e.page import Watch
from tests.e2e.watch_page import WatchPage
from tests.integration.federation.conftest import Player


def test_a_run_is_watched_to_its_end(site: Site, see: Open, player: Player) -> None:
    """Every signed-in user can follow a run, without seeing names of clients or being able to change it."""
    run = player.start("watched", rounds=3, clients_per_round=4, evaluation_clients=10)
    page = WatchPage(see(person=site.person).page)
    page.run("watched").click()
    assert player.wait(run).status == "SUCCEEDED"
    page.says("Finished after 3 rounds. The model was published as version")
    expect(page.rounds).to_have_count(3)
    newest = player.document("watched").rounds[-1]
    row = page.rounds.first
    expect(row.get_by_role("rowheader")).to_have_text("3")
    expect(row).to_contain_text(f"{newest.metrics['accuracy']:.0%}".replace("%", " %"))
    expect(row).to_contain_text("4 functions")
    expect(page.page.locator("#course-words")).to_contain_text("10 clients on their own examples")
    assert not page.page.get_by_role("main").filter(has_text="client-").count()
    for name in ("Stop", "Resume", "Start"):
        expect(page.page.get_by_role("button", name=name, exact=True)).to_be_hidden()


def test_updates_that_do_not_count_are_shown_with_the_reason(
    site: Site, see: Open, player: Player, unsound: str
) -> None:
    """No client is named."""
    assert player.play("unsound", rounds=2, clients_per_round=12, min_clients=11).status == "SUCCEEDED"
    page = WatchPage(see(person=site.person).page)
    page.run("unsound").click()
    refused = page.page.get_by_role("list", name="Refused updates").get_by_role("listitem")
    expect(refused).to_have_text([re.compile(r"^2 x ")])
    assert unsound not in page.page.get_by_role("main").inner_text()
    expect(page.rounds.first).to_contain_text("11 functions")


@pytest.mark.slow
def test_an_administrator_starts_stops_and_resumes_a_run(site: Site, see: Open, player: Player) -> None:
    page = WatchPage(see(person=site.admin).page)
    page.start(Rounds=200, Lambda_functions_per_round=2)
    page.says(re.compile(r"Round \d+ of 200"))
    run_id = page.page.locator("#run-title").inner_text()
    expect(page.run(run_id)).to_have_attribute("aria-current", "true")
    page.page.get_by_role("button", name="Stop", exact=True).click()
    page.says("Stopped after")
    stopped = player.document(run_id)
    assert (stopped.status, stopped.input.rounds) == ("ABORTED", 200)
    page.page.get_by_role("button", name="Resume", exact=True).click()
    page.says(re.compile(r"Round \d+ of 200"))
    page.page.get_by_role("button", name="Stop", exact=True).click()
    page.says("Stopped after")


def test_what_is_wrong_with_a_new_run(site: Site, see: Open, watch: Watch, player: Player) -> None:
    """Errors are reported by the form, by the service before the run starts, and by the run itself."""
    page = WatchPage(see(person=site.admin).page)
    page.start(Rounds=0)
    assert page.page.get_by_role("spinbutton", name="Rounds").evaluate("field => field.validity.rangeUnderflow")
    watch.expect("400")
    page.start(Rounds=1, Lambda_functions_per_round=0)
    expect(page.page.get_by_role("alert")).to_contain_text("The service refused the run:")
    page.start(Lambda_functions_per_round=5000)
    page.says(re.compile("Failed after 0 of 1 round.*expected at most 12", re.DOTALL))
