"""The tab Handwriting says what has left the phone and whether it counted, wherever a round is interrupted."""

import hashlib
import json
import re
import uuid
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import pytest
from playwright.sync_api import APIResponse, Error, Locator, Page, Route, expect

from edgetrain import keys
from edgetrain.cli.demos.learn_page import LearnPage
from edgetrain.contracts import ClosedRound
from edgetrain.storage.base import read_record
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.browser.interruptions import INTERRUPTIONS, Interruption, at_every_step, cut_network, reload
from tests.helpers.browser.learn_page import requests_of, start_open
from tests.helpers.browser.page import TestedPage
from tests.helpers.browser.site import PASSWORD, SCREENS, Open, Site
from tests.helpers.browser.views import Looking
from tests.helpers.cloud.player import Player

#: A step -> its request's method and URL, and how many such requests come before it.
STEPS = {
    "download": ("GET", "/globals/", 0),
    "offer": ("POST", "/updates$", 0),
    "upload": ("PUT", "/updates/", 0),
    "confirmation": ("POST", "/updates$", 1),
}
#: What the record shows during each interruption at a step. Only the confirmation's answer is lost in any case.
SHOWN = {
    "download": {"no network": None, "reload": None, "expired": "not sent, not counted"},
    "offer": {"no network": "not sent, not counted", "reload": "not sent, not counted", "expired": "sent, not counted"},
    "upload": {
        "no network": "sent, not counted",
        "reload": "possibly sent, not counted",
        "expired": "sent, not counted",
    },
    "confirmation": {"no network": "sent, not confirmed", "reload": "sent, counted", "expired": "sent, not confirmed"},
}
NOTICED = {"no network": "You are offline", "reload": "Learning was interrupted", "expired": "Learning was interrupted"}
STOPPED = "Stopped. This browser sends no further update."


@dataclass
class Held:
    """Lets a step's request reach the service, and keeps the answer from the page."""

    tab: Page
    step: str
    seen: int = 0
    answers: list[tuple[Route, APIResponse]] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.tab.route(re.compile(STEPS[self.step][1]), self._hold)

    def _hold(self, route: Route) -> None:
        method, _, earlier = STEPS[self.step]
        self.seen += route.request.method == method
        if route.request.method == method and self.seen == earlier + 1:
            self.answers.append((route, route.fetch()))
        else:
            route.fallback()

    def wait(self) -> None:
        # Playwright calls the routes' handlers only during its own calls.
        eventually(lambda: self.tab.title() and self.answers, f"the {self.step} has arrived")

    def release(self) -> None:
        ((route, answer),) = self.answers
        with suppress(Error):  # the page may have given up the request
            if self.step == "confirmation":
                route.abort()
            else:
                route.fulfill(response=answer)


@pytest.fixture
def tab(learner: str, visit: Open, player: Player) -> TestedPage:
    """Return a phone's page. All have the same browser id, because few new browsers may join for one user."""
    assert player.federation
    tab = visit(**SCREENS["phone"])
    tab.sign_in(learner, PASSWORD)  # these tests end sessions, so they cannot share one
    tab.page.evaluate("id => localStorage.setItem('edgetrain.browser', id)", "0" * 32)
    tab.watch.expect("net::ERR_FAILED")
    return tab


@pytest.fixture
def page(tab: TestedPage) -> LearnPage:
    page = LearnPage(tab.page)
    page.draw("1")
    page.draw("7")
    return page


@pytest.fixture
def run(player: Player) -> Iterator[str]:
    """Return the id of a run with secure aggregation, whose only round waits for the browser."""
    run_id = f"record-{uuid.uuid4().hex[:6]}"
    execution = start_open(player, run_id, cohort={"lambda": 2, "device": 1}, secure_aggregation=True)
    yield run_id
    player.federation.executions.stop(execution, "the test has ended")


def titles(tab: Page) -> Locator:
    """Return the titles of the updates in the record, newest first."""
    return tab.get_by_role("list", name="Updates").locator("summary")


def open_second_tab(tab: TestedPage, visit: Open) -> LearnPage:
    other = visit(tab.page.context).page
    other.get_by_role("button", name="Sign in", exact=True).click()
    other.get_by_role("button", name="Sign out").wait_for()
    return LearnPage(other)


def press_stop(tab: Page) -> None:
    tab.get_by_role("button", name="Stop learning").click()


def expect_counted(tab: Page, run: str) -> None:
    expect(tab.locator("#round-ended")).to_have_text("Round 1: your update counts. Thank you.")
    expect(titles(tab).filter(has_text="sent, counted")).to_have_text([f"Round 1 of {run}: sent, counted"])


@at_every_step(STEPS)
def test_the_record_is_true_at_every_step(
    tab: TestedPage, page: LearnPage, learner: str, player: Player, run: str, step: str, interrupt: Interruption
) -> None:
    name = next(name for name, row in INTERRUPTIONS.items() if row is interrupt)
    uploads = requests_of(page, "PUT")
    held = Held(tab.page, step)
    page.join.click()
    held.wait()
    with interrupt(tab, learner):
        held.release()
        expect(tab.page.locator("#learning")).to_contain_text(NOTICED[name])
        shown = SHOWN[step][name]
        expect(titles(tab.page)).to_have_text([] if shown is None else [f"Round 1 of {run}: {shown}"])
    if name != "no network" and step != "confirmation":
        expect(tab.page.locator("#learning")).to_contain_text("does not take part now")
        page.join.click()
    expect_counted(tab.page, run)
    closed = read_record(player.federation.runs, keys.closed_round(run, 1), ClosedRound)
    counted = [update.sha256 for update in closed.updates if update.kind == "browser"]
    assert [hashlib.sha256(upload.post_data_buffer or b"").hexdigest() for upload in uploads] == counted


def test_the_record_has_every_number_and_stays_with_its_account(
    site: Site, tab: TestedPage, page: LearnPage, learner: str, run: str, tmp_path: Path
) -> None:
    requests = requests_of(page, "GET", "POST", "PUT")
    page.join.click()
    expect_counted(tab.page, run)
    ended = re.compile(rf"The run {run} has ended, and has published version \d+ of the model\.")
    expect(tab.page.locator("#run-ended")).to_have_text(ended)
    with reload(tab, learner):
        titles(tab.page).click()
    record = tab.page.get_by_role("region", name="What was sent")
    offer = next(request.post_data_json for request in requests if request.url.endswith("/updates"))
    for name in offer.keys() - {"ticket"}:
        row = record.get_by_role("row").filter(has_text=f"({name})")
        expect(row.get_by_role("cell")).to_have_text(str(offer[name]))
    record.get_by_text("Requests for work").click()
    asked = next(dict(parse_qsl(urlsplit(one.url).query)) for one in requests if "/tasks/next" in one.url)
    for name in asked.keys() - {"browser", "features"}:
        expect(record).to_contain_text(f"{name}: {asked[name]}")
    expect(record).to_contain_text("The changes before random numbers were added")
    with tab.page.expect_download() as saving:
        record.get_by_role("button", name="Save the update to a file").click()
    saving.value.save_as(tmp_path / "update")
    assert [(tmp_path / "update").read_bytes()] == [one.post_data_buffer for one in requests if one.method == "PUT"]
    assert Looking("phone").at("sent", tab.page) == []

    for person, count in ((site.reviewer, 0), (learner, 1)):
        tab.page.get_by_role("button", name="Sign out").click()
        tab.sign_in(person, PASSWORD)
        expect(LearnPage(tab.page).drawings).to_have_count(2 * count)
        expect(titles(tab.page)).to_have_count(count)
        expect(record).to_be_visible(visible=bool(count))


@pytest.mark.parametrize(("step", "shown"), [("offer", "not sent"), ("upload", "possibly sent")])
def test_a_stop_in_any_tab_stops(
    tab: TestedPage, page: LearnPage, visit: Open, player: Player, run: str, step: str, shown: str
) -> None:
    other = open_second_tab(tab, visit).page
    requests = requests_of(page, "POST", "PUT")
    held = Held(tab.page, step)
    page.join.click()
    held.wait()
    expect(other.locator("#learning")).to_have_text("Learning was started in another tab of this browser.")
    before = len(requests)
    with tab.page.expect_request(lambda one: one.url.endswith("/heartbeat") and "has_stopped" in str(one.post_data)):
        press_stop(tab.page if step == "offer" else other)
    held.release()
    for one in (tab.page, other):
        expect(one.locator("#learning")).to_have_text(STOPPED)
        expect(titles(one)).to_have_text([f"Round 1 of {run}: {shown}, not counted"])
    assert [request.url for request in requests[before:] if not request.url.endswith("/heartbeat")] == []
    assert [ticket.state for ticket in player.federation.tickets.tickets(run, 1)] == ["GIVEN"]

    other.get_by_role("button", name="Learn with others").click()
    for one in (other, tab.page):
        expect_counted(one, run)


@pytest.mark.usefixtures("run")
def test_a_download_that_stalls_beyond_the_deadline(page: LearnPage) -> None:
    def shorten(route: Route) -> None:
        route.fulfill(json=route.fetch().json() | {"seconds": 0.5})

    page.page.route("**/tasks/next?*", shorten)
    page.page.route("**/globals/*", lambda _: None)
    page.join.click()
    expect(page.page.locator("#round-ended")).to_have_text(
        "Round 1: The round ended before this browser was ready, so no update was sent."
    )
    expect(page.page.get_by_text("The record has no update yet.")).to_be_visible()
    press_stop(page.page)
    page.page.unroute_all(behavior="ignoreErrors")


def test_messages_go_when_they_no_longer_apply(tab: TestedPage, learner: str) -> None:
    page = LearnPage(tab.page)
    letters = tab.page.get_by_label("This is a").get_by_role("option")
    expect(letters).to_have_count(10)
    page.join.click()
    assert tab.message().startswith("There are no drawings yet.")
    page.draw("1")
    expect(tab.alert).to_be_hidden()
    expect(page.guess).to_contain_text(re.compile("reads your last drawing|No model"))
    expect(tab.page.locator("#guess-letter")).to_have_text("?")

    tab.page.route("**/api/**", lambda route: route.abort())
    with reload(tab, learner), cut_network(tab, learner):
        expect(page.guess).to_contain_text(re.compile("cannot be reached|offline"))
        expect(letters).to_have_count(10)
        tab.page.unroute("**/api/**")
    expect(page.guess).to_contain_text(re.compile("the model guesses|No model"))


def test_saved_drawings_can_be_loaded(tab: TestedPage, page: LearnPage, visit: Open, tmp_path: Path) -> None:
    other = open_second_tab(tab, visit)
    file = tmp_path / "drawings.json"
    with tab.page.expect_download() as saving:
        tab.page.get_by_role("button", name="Save them to a file").click()
    saving.value.save_as(file)
    tab.page.get_by_role("button", name="Delete this 7").click()
    expect(other.drawings).to_have_count(1)
    chooser = tab.page.get_by_label("Load drawings from a file")
    chooser.set_input_files(file)
    expect(tab.page.locator("#pad-status")).to_have_text("Loaded 1 drawing. You already had 1 of those in the file.")
    expect(other.page.get_by_role("img", name="Your 7")).to_be_visible()
    file.write_text(json.dumps({"users": []}))
    chooser.set_input_files(file)
    assert "user_data is not an object" in tab.message()
    expect(page.drawings).to_have_count(2)
