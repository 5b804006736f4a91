"""Corrections and reviews survive every interruption, stay with their account, and reach the service once."""

import itertools
import re

import pytest
from playwright.sync_api import Page, Route, expect

from edgetrain.cli.demos.see_page import open_tab
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.browser.corrections import FINISHED, TASK, THANKS, add_pending, only, press, store
from tests.helpers.browser.interruptions import at_every_step, cut_network, expire_session
from tests.helpers.browser.page import TestedPage
from tests.helpers.browser.site import PASSWORD, SCREENS
from tests.helpers.browser.views import Looking

__all__ = ["store"]  # fixtures

STEPS = ("editing", "before the request", "before the reply")
SENDING = re.compile(r"/api/feedback(/.*/review)?$")
#: Equal corrections are stored once, so each one gets another top edge, in per cent.
TOPS = itertools.count(31)


@pytest.fixture
def phone(visit):
    """Return a function that signs a user in on a phone. The session is its own, because a test may end it."""

    def go(user: str) -> TestedPage:
        page = visit(**SCREENS["phone"])
        page.sign_in(user, PASSWORD)
        return page

    return go


def add_box(page: TestedPage) -> float:
    """Add a second box, wait until that is stored, and return its top edge."""
    top = next(TOPS)
    press(page.page, "Add a box")
    page.page.get_by_role("spinbutton", name="Top").fill(str(top))
    held = "async () => (await navigator.locks.query()).held.some(({name}) => name.includes('.work.'))"
    eventually(lambda: not page.page.evaluate(held), "the draft is stored")
    return top / 100


def begin_correction(page: TestedPage, image_files) -> float:
    page.choose(image_files["chelsea"])
    page.wait_until_found()
    page.correct()
    return add_box(page)


def hold_reply(tab: Page, button: str) -> Route:
    """Press a button, and let its request reach the service. The page gets no reply until the route is handled."""
    held: list[Route] = []
    tab.route(SENDING, lambda route: held.append(route), times=1)
    press(tab, button)
    eventually(lambda: tab.evaluate("1") and held, "the request has left")
    assert held[0].fetch().ok
    return held[0]


def end_pause(tab: Page) -> None:
    tab.evaluate("() => dispatchEvent(new Event('online'))")


def expect_nothing_saved(tab: Page) -> None:
    count = """() => new Promise((resolve) => {
        indexedDB.open("edgetrain-corrections").onsuccess = ({target}) => {
            const rows = target.result.transaction("corrections").objectStore("corrections").count();
            rows.onsuccess = () => resolve(rows.result);
        };
    })"""
    eventually(lambda: tab.evaluate(count) == 0, "the browser keeps nothing")


def send_despite(page: TestedPage, user: str, button: str, step: str, interrupt) -> None:
    """Send the two boxes that are being edited, with an interruption at this step."""
    tab = page.page
    page.watch.expect("net::ERR_FAILED")
    held = hold_reply(tab, button) if step == "before the reply" else None
    with interrupt(page, user):
        if step == "editing":
            expect(tab.get_by_role("button", name="Box 2:")).to_be_visible()
        elif held is None:
            press(tab, button)
        else:
            held.abort()
        if step != "editing" and interrupt is cut_network:
            expect(tab.locator("#outbox")).to_contain_text("is saved on this device")
        if step != "editing" and interrupt is expire_session:
            expect(tab.locator("#outbox")).to_be_visible()
            end_pause(tab)
            expect(tab.locator("#outbox")).to_contain_text("after you sign in again")
    if step == "editing":
        press(tab, button)
    expect_nothing_saved(tab)
    expect(tab.locator("#outbox")).not_to_contain_text("is saved")


@at_every_step(STEPS)
def test_a_correction(phone, site, store, image_files, step, interrupt):
    page = phone(site.person)
    top = begin_correction(page, image_files)
    send_despite(page, site.person, "Send", step, interrupt)
    row = only(store)
    assert (len(row.objects), row.objects[1][2], row.width) == (2, top, 451)
    expect(page.page.get_by_text("waits to be sent")).to_be_hidden()


@at_every_step(STEPS)
def test_a_review(phone, site, store, step, interrupt):
    name = add_pending(store)
    page = phone(site.reviewer)
    open_tab(page.page, "Feedback")
    top = add_box(page)
    send_despite(page, site.reviewer, "Accept", step, interrupt)
    row = store.get(TASK, name)
    assert (row.status, len(row.objects), row.objects[1][2]) == ("ACCEPTED", 2, top)
    expect(page.status).to_have_text(FINISHED)
    expect(page.alert).to_be_hidden()


def test_a_review_is_kept_when_its_page_is_left(see, site, store):
    add_pending(store)
    page = see(person=site.reviewer)
    open_tab(page.page, "Feedback")
    press(page.page, "Add a box")
    open_tab(page.page, "Detection")
    open_tab(page.page, "Feedback")
    expect(page.page.get_by_role("button", name="Accept")).to_be_enabled()
    assert len(page.corrected()) == 2


def test_what_is_being_sent_cannot_be_changed_or_cancelled(phone, site, store, image_files):
    page = phone(site.person)
    tab = page.page
    begin_correction(page, image_files)
    before = page.corrected()
    held = hold_reply(tab, "Send")
    for name in ("Cancel", "Sending...", "Add a box"):
        tab.locator("#correcting").get_by_text(name, exact=True).click(force=True)
    tab.mouse.move(5, 5)
    tab.mouse.down()
    tab.mouse.move(180, 120)
    tab.mouse.up()
    assert page.corrected() == before
    held.continue_()
    expect(page.status).to_have_text(f"{THANKS} (2 boxes, for objects, version 1) is stored for a review.")
    sent = [pytest.approx(row[1:], abs=0.01) for row in only(store).objects]
    assert page.boxes() == sent, "the image shows the correction, and not the model's boxes"
    assert Looking("phone").at("corrected", tab) == []
    page.run_on_this_device()
    assert page.boxes() == sent, "a later result does not replace it"
    page.show_boxes_of("this device")
    assert page.wait_until_found().startswith("Found: cat")


def test_two_tabs(phone, visit, site, store, image_files, watch):
    first = phone(site.person)
    begin_correction(first, image_files)
    second = visit(first.page.context)
    second.page.locator("#sign-in:visible, #sign-out:visible").wait_for()
    second.page.evaluate("() => document.querySelector('#welcome:not([hidden]) #sign-in')?.click()")
    expect(second.page.get_by_role("button", name="Use the camera")).to_be_visible()
    with cut_network(first, site.person):
        press(first.page, "Send")
        expect(first.status).to_contain_text("waits to be sent")
        end_pause(second.page)
        expect(second.page.locator("#outbox")).to_contain_text("1 correction is saved on this device")
        assert Looking("phone").at("correction-waits", first.page) == []
        watch.requests.clear()
    for page in (first, second):
        expect(page.page.locator("#outbox")).to_have_text("1 correction that had to wait has been sent.")
    expect(first.status).to_contain_text(THANKS)
    assert len([url for url in watch.requests if SENDING.search(url)]) == 1
    assert len(only(store).objects) == 2


def test_work_waits_for_its_own_account(phone, site, store, image_files, watch):
    page = phone(site.person)
    tab = page.page
    watch.expect("503")
    tab.route(SENDING, lambda route: route.fulfill(status=503))
    begin_correction(page, image_files)
    press(tab, "Send")
    page.correct()
    add_box(page)

    def change_to(user: str) -> None:
        press(tab, "Sign out")
        expect(tab.get_by_role("button", name="Sign in", exact=True)).to_be_visible()
        tab.unroute(SENDING)
        page.open()
        page.sign_in(user, PASSWORD)

    change_to(site.reviewer)
    open_tab(tab, "Feedback")
    expect(page.status).to_have_text(FINISHED)
    assert tab.locator("#image[src], #outbox:not(:empty)").count() == 0
    change_to(site.person)
    expect(tab.locator("#outbox")).to_contain_text("has been sent")
    assert len(only(store).objects) == 2
    expect(tab.get_by_role("button", name="Box 3:")).to_be_visible()
    tab.once("dialog", lambda question: question.accept())  # the edit was made before the sign-out
    press(tab, "Cancel")
    expect(tab.get_by_role("button", name="Use the camera")).to_be_focused()
    expect_nothing_saved(tab)


def test_a_correction_that_is_refused_later_comes_back(see, store, image_files, site, watch):
    page = see()
    tab = page.page
    top = begin_correction(page, image_files)
    watch.expect("403")
    with cut_network(page, site.person):
        press(tab, "Send")
        expect(page.status).to_contain_text("waits to be sent")
        tab.route(SENDING, lambda route: route.fulfill(status=403))
    expect(tab.locator("#outbox")).to_contain_text("was refused, and went back to Detection")
    tab.unroute(SENDING)
    press(tab, "Open your unsent boxes")
    press(tab, "Send")
    expect(page.status).to_contain_text(THANKS)
    assert only(store).objects[1][2] == top
