"""Follow runs while they are in progress. An administrator estimates, starts and stops them."""

import re

from playwright.sync_api import Locator, Route, expect

from edgetrain.runs.records import stop_run
from tests.helpers.browser.learn_page import start_open
from tests.helpers.browser.runs_page import RunsPage, figure
from tests.helpers.browser.site import Open, Site
from tests.helpers.cloud.player import Player


def test_a_run_is_watched_to_its_end(site: Site, see: Open, player: Player) -> None:
    """Every signed-in user can follow a run, without seeing names of clients or being able to change it."""
    run = player.start("watched", rounds=3, clients_per_round=4, evaluation_clients=10)
    page = RunsPage(see(person=site.person).page)
    page.run("watched").click()
    assert player.wait(run).status == "SUCCEEDED"
    page.says("Finished after 3 rounds. The model was published as version")
    expect(page.rounds).to_have_count(3)
    newest = player.document("watched").rounds[-1]
    row = page.rounds.first
    expect(row.get_by_role("rowheader")).to_have_text("3")
    expect(row).to_contain_text(f"{newest.metrics['accuracy']:.1%}".replace("%", " %"))
    expect(row).to_contain_text("4 imported clients")
    expect(page.page.locator("#course-words")).to_contain_text("10 clients on their own examples")
    assert not page.page.get_by_role("main").filter(has_text="client-").count()
    expect(figure(page.page, "cost")).to_contain_text("$0.0")
    expect(figure(page.page, "updates accepted")).to_contain_text("12")
    for name in ("Stop", "Resume", "Report", "Start a run like this"):
        expect(page.page.get_by_role("main").get_by_text(name, exact=True).filter(visible=True)).to_have_count(0)
    page.page.reload()
    page.says("Finished after 3 rounds.")
    page.list()
    expect(page.page.get_by_role("link", name="Start a run")).to_be_hidden()


def test_updates_that_do_not_count_are_shown_with_the_reason(
    site: Site, see: Open, player: Player, unsound: str
) -> None:
    """No client is named."""
    assert player.play("unsound", rounds=2, clients_per_round=12, min_clients=11).status == "SUCCEEDED"
    page = RunsPage(see(person=site.person).page)
    page.run("unsound").click()
    refused = page.page.get_by_role("list", name="Refused updates").get_by_role("listitem")
    expect(refused).to_have_text([re.compile(r"^2 x ")])
    assert unsound not in page.page.get_by_role("main").inner_text()
    expect(page.rounds.first).to_contain_text("11 imported clients")


def test_an_administrator_starts_stops_and_resumes_a_run(site: Site, see: Open, player: Player) -> None:
    page = RunsPage(see(person=site.admin).page)
    page.fill(Rounds=200, Imported_clients_per_round=2)
    run_id = page.start()
    page.says(re.compile(r"Round \d+ of 200"))
    page.page.get_by_role("button", name="Stop", exact=True).click()
    page.says("Stopped after")
    stopped = player.document(run_id)
    assert (stopped.status, stopped.input.rounds) == ("ABORTED", 200)
    page.page.get_by_role("button", name="Resume", exact=True).click()
    page.says(re.compile(r"Round \d+ of 200"))
    page.page.get_by_role("button", name="Stop", exact=True).click()
    page.says("Stopped after")


def test_what_is_wrong_with_a_new_run(site: Site, see: Open, player: Player) -> None:
    """The form and the estimate report mistakes before anything starts."""
    assert player.federation
    page = RunsPage(see(person=site.admin).page)
    page.fill(Rounds=0)
    assert page.page.get_by_role("spinbutton", name="Rounds").evaluate("field => field.validity.rangeUnderflow")
    expect(page.estimate).to_contain_text("Correct the form")
    page.fill(Rounds=1, Imported_clients_per_round=0)
    expect(page.estimate).to_contain_text("The service refuses this run:")
    page.fill(Imported_clients_per_round=5000)
    page.page.get_by_role("button", name="Start", exact=True).click()
    expect(page.estimate).to_contain_text(re.compile("The service refuses this run:.*12", re.DOTALL))
    expect(page.page.get_by_role("dialog")).to_be_hidden()


def test_a_run_with_secure_aggregation_ticked_demands_it(site: Site, see: Open, player: Player) -> None:
    """The box follows the service's default, here a pretended one, and the run does not rely on that default."""
    assert player.federation
    page = RunsPage(see(person=site.admin).page)

    def mask_by_default(route: Route) -> None:
        response = route.fetch()
        route.fulfill(response=response, json=response.json() | {"is_masked": True})

    page.page.route("**/plans", mask_by_default)
    page.fill(Name="ticked", Rounds=1, Imported_clients_per_round=3)
    expect(page.page.get_by_label("Secure aggregation")).to_be_checked()
    assert page.start() == "ticked"
    page.says("Finished after 1 round")
    assert player.document("ticked").input.secure_aggregation


def test_a_private_run_from_its_estimate_to_its_report(site: Site, see: Open, player: Player) -> None:
    """The page shows the epsilon that the run's records have, and compares the run with another."""
    plain = player.start("not-private", rounds=1, clients_per_round=2)
    page = RunsPage(see(person=site.admin).page)
    page.fill(Name="private", Rounds=2, Strategy="fedavgm", Differential_privacy="privacy", Epsilon=6)
    page.page.get_by_label("Secure aggregation").check()
    expect(figure(page.estimate, "epsilon")).to_contain_text(re.compile(r"^(6|5\.9\d)per client"))
    expect(figure(page.estimate, "cost")).to_contain_text("$0.0")
    assert page.start() == "private"
    page.says("Finished after 2 rounds")
    done = player.document("private")
    assert (done.input.strategy.name, done.input.secure_aggregation) == ("fedavgm", True)
    expect(figure(page.page, "epsilon")).to_contain_text(f"{done.rounds[-1].epsilon:.3g} of 6")
    expect(page.page.locator("#run-badges")).to_contain_text("masked")
    with page.page.context.expect_page() as opened:
        page.page.get_by_role("link", name="Report").click()
    expect(opened.value.get_by_role("heading", name="Run private")).to_be_visible()

    assert player.wait(plain).status == "SUCCEEDED"
    page.page.goto(f"{site.url}/#compare/private")
    page.page.get_by_role("row").filter(has_text="not-private").get_by_role("checkbox").check()
    expect(page.page.get_by_role("list", name="Runs in the charts").get_by_role("link")).to_have_text(
        [re.compile(rf"^Run \d+, \d+ \w+ \({name}\)$") for name in ("private", "not-private")]
    )
    expect(page.page.locator("#compared figure").first.locator("polyline[points*=',']")).to_have_count(2)
    assert page.page.url.endswith("#compare/private,not-private")


def test_a_diverged_run_is_repeated_with_a_smaller_rate_and_compared(site: Site, see: Open, player: Player) -> None:
    """The second run keeps the settings that have no field, and those of its strategy only while that is chosen."""
    client = {"learning_rate": 100, "shuffle": False}
    given = {"rounds": 1, "clients_per_round": 2, "seed": 5, "max_update_norm": 20}
    strategy = {"name": "fedavgm", "momentum": 0.5}
    assert player.play("rate-huge", client=client, strategy=strategy, **given).status == "FAILED"
    page = RunsPage(see(person=site.admin).page)
    tab = page.page
    page.run("rate-huge").click()
    expect(tab.get_by_role("region", name="Status")).to_contain_text('Choose "Start a run like this"')
    tab.get_by_role("link", name="Start a run like this").click()
    expect(tab.get_by_label("Learning rate")).to_have_value("100")
    expect(tab.get_by_label("Batch size")).to_have_attribute("placeholder", re.compile(r"^\d+ \(default\)"))
    expect(tab.get_by_label("max_update_norm: 20")).to_be_checked()
    page.fill(Strategy="fedavg", Name="rate-huge")
    expect(tab.get_by_label("strategy.momentum: 0.5")).not_to_be_checked()
    tab.get_by_role("button", name="Start", exact=True).click()
    expect(page.estimate).to_contain_text("another run has this name")
    expect(tab.get_by_role("dialog")).to_be_hidden()
    page.fill(Strategy="fedavgm", Name="rate-small", Learning_rate="0.05")
    assert page.start() == "rate-small"
    page.says("Finished after 1 round")

    page.list()
    tab.goto(f"{site.url}/#compare/rate-huge,rate-small")
    differing = tab.get_by_role("table", name="Settings that differ").locator("tbody tr > *")
    expect(differing).to_have_text(["client.learning_rate", "100", "0.05"])
    names = tab.get_by_role("table", name="Runs").get_by_role("rowheader").locator("small")
    tab.get_by_label("Number, id, task, strategy or status").fill("RATE-")
    tab.keyboard.press("Enter")
    expect(tab.locator("#runs-place")).to_have_text("2 runs.")
    expect(names).to_have_text(["rate-small", "rate-huge"])
    tab.get_by_label("Sort by").select_option("oldest")
    expect(names).to_have_text(["rate-huge", "rate-small"])


def opened_report(page: RunsPage) -> Locator:
    """Have the report of the displayed run written, and return its header."""
    with page.page.context.expect_page() as opened:
        page.page.get_by_role("button", name="Report").click()
    return opened.value.get_by_role("banner")


def test_a_round_that_waits_says_for_whom_and_has_a_report(site: Site, see: Open, player: Player) -> None:
    run = start_open(player, "waiting", cohort={"lambda": 1, "device": 3})
    try:
        page = RunsPage(see().page)
        page.run("waiting").click()
        page.says(re.compile(r"Round 1 of 1 waits for 3 devices or browsers, at most until .*\d\d:\d\d"))
        expect(page.page.locator("#live")).to_contain_text("Devices and browsers 0 of 3")
        bar = page.page.get_by_role("progressbar", name="Devices and browsers")
        expect(bar).to_have_attribute("max", "3")
        page = RunsPage(see(person=site.admin).page)
        page.run("waiting").click()
        expect(opened_report(page)).to_contain_text(re.compile("Run waiting.*running"))
    finally:
        stop_run(player.federation, "waiting")
    assert player.wait(run).status == "ABORTED"
    page.says("Stopped after")
    expect(opened_report(page)).to_contain_text(re.compile("Run waiting.*(aborted|failed)"))
