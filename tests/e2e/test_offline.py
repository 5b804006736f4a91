"""A phone detects without a network, and with the live version."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import Browser, BrowserContext, Locator, Route, expect

from edgetrain.cli.demos.see_page import open_tab
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.browser.corrections import TASK, only, press, store
from tests.helpers.browser.detectors import make_live, publish_other_detector, serve_other_detector
from tests.helpers.browser.interruptions import at_every_step
from tests.helpers.browser.page import TestedPage, Watch
from tests.helpers.browser.site import PASSWORD, PATIENCE_MS, SCREENS, Site
from tests.helpers.browser.views import Looking

__all__ = ["store"]  # fixtures

PHONE = SCREENS["phone"]
MODEL = "**/model.tflite?*"
#: The browser resolves no address, but believes that it is online, as in a network that leads nowhere.
NOWHERE = "--host-resolver-rules=MAP * ~NOTFOUND"
#: Replaces the memory that the browser reports, in GB.
MEMORY = "Object.defineProperty(Navigator.prototype, 'deviceMemory', {get: () => %d})"


@pytest.fixture(scope="module")
def bees(site: Site) -> Iterator[str]:
    """Serve version 1 of a task. Version 2 has a low threshold, and version 3 is never promoted."""
    with serve_other_detector(site, "bees"):
        publish_other_detector(site, "bees", 2, padding=16, min_score=0.13)
        publish_other_detector(site, "bees", 3, padding=32)
        yield "bees"


def find_status(tab: TestedPage) -> Locator:
    return tab.page.locator("#device-status")


def switch_on(tab: TestedPage) -> None:
    tab.page.get_by_role("switch", name="On this device").check()


def expect_stored(tab: TestedPage, version: int) -> None:
    expect(find_status(tab)).to_contain_text(f"Model version {version} runs on this device, also without a network.")


def detect_alone(tab: TestedPage) -> str:
    """Detect without the service, and return the status line."""
    tab.choose_sample("Astronaut")
    expect(tab.page.get_by_text("this answer comes from this device")).to_be_visible()
    expect(tab.alert).to_be_hidden()
    return tab.wait_until_found()


@pytest.fixture
def start_browser(seeing: Browser, program: str, watch: Watch, tmp_path: Path):
    """Return a function that starts a browser with these options, always on the same profile."""
    watch.expect("net::ERR_NAME_NOT_RESOLVED", "net::ERR_FAILED")

    @contextmanager
    def start(*options: str) -> Iterator[BrowserContext]:
        launch = seeing.browser_type.launch_persistent_context
        with launch(tmp_path, executable_path=program, args=["--disable-gpu", *options], **PHONE) as context:
            context.set_default_timeout(PATIENCE_MS)
            watch.start(context)
            yield context

    return start


@pytest.fixture
def open_app(site: Site, watch: Watch):
    def go(context: BrowserContext) -> TestedPage:
        tab = TestedPage(context.new_page(), site.url, watch)
        tab.page.goto(tab.url)
        return tab

    return go


def test_a_correction_from_a_browser_without_a_network_arrives_once_after_its_restart(
    site, start_browser, open_app, watch, store, bees
):
    with start_browser() as context:
        tab = open_app(context)
        tab.sign_in(site.person, PASSWORD)
        tab.detector.select_option(TASK)
        switch_on(tab)
        expect_stored(tab, 1)

    with start_browser(NOWHERE) as context:
        tab = open_app(context)
        detect_alone(tab)
        tab.correct()
        press(tab.page, "Add a box")
        boxes = len(tab.corrected())
        press(tab.page, "Send")
        expect(tab.page.locator("#outbox")).to_contain_text("1 correction is saved on this device")

    with start_browser() as context:
        tab = open_app(context)
        press(tab.page, "Sign in")  # it joins the session, without a password
        eventually(lambda: tab.page.wait_for_timeout(50) or [*store.rows(TASK, "PENDING")], "it has arrived")
        expect(tab.page.locator("#outbox")).not_to_contain_text("is saved")
    assert len(only(store).objects) == boxes
    assert watch.errors == []


def test_a_restarted_browser_detects_without_a_network_until_its_user_signs_out(
    site, start_browser, open_app, watch, bees
):
    with start_browser() as context:
        tab = open_app(context)
        tab.sign_in(site.person, PASSWORD)
        tab.detector.select_option(bees)
        switch_on(tab)
        expect_stored(tab, 1)
        tab.choose_sample("Astronaut")
        tab.agreement.wait_for()
        online = tab.seen()[0].what, tab.boxes()[0]
        # Only what the app has stored may help later.
        context.new_cdp_session(tab.page).send("Network.clearBrowserCache")
        expect(open_app(context).page.get_by_role("button", name="Sign in", exact=True)).to_be_visible()

    with start_browser(NOWHERE) as context:
        tab = open_app(context)
        expect(tab.page.get_by_role("button", name=re.compile("Account of ada"))).to_be_visible()
        expect(tab.detector).to_have_value(bees)
        detect_alone(tab)
        assert (tab.seen()[0].what, tab.boxes()[0]) == (online[0], pytest.approx(online[1], abs=0.02))
        expect(find_status(tab)).to_contain_text("checks for another live version when it reaches the service")
        assert Looking("phone").at("offline", tab.page) == []
        press(tab.page, "Sign out")
        expect(tab.page.get_by_role("button", name="Sign in", exact=True)).to_be_visible()

    with start_browser(NOWHERE) as context:
        page = open_app(context).page
        expect(page.get_by_role("button", name="Sign in", exact=True)).to_be_visible()
        assert [name for name in page.evaluate("() => caches.keys()") if "models" in name] == []
        assert not re.search(f'{bees}|"ada', page.evaluate("() => JSON.stringify(localStorage)"))
    assert watch.errors == []


@at_every_step(["downloading", "running"])
def test_the_detector_outlasts_an_interruption(site, visit, watch, image_files, step, interrupt):
    watch.expect("net::ERR_FAILED", "net::ERR_INTERNET_DISCONNECTED")
    tab = visit(service_workers="allow", **PHONE)
    tab.sign_in(site.person, PASSWORD)
    held: list[Route] = []
    if step == "downloading":
        tab.page.route(MODEL, lambda route: held.append(route), times=1)
    switch_on(tab)
    if step == "downloading":
        eventually(lambda: tab.page.evaluate("1") and held, "the download has begun")
    else:
        expect_stored(tab, 1)
    with interrupt(tab, site.person):
        for route in held:
            route.abort()
        tab.choose(image_files["astronaut"])
        tab.status.filter(has_text=re.compile("Found: person|could not be processed")).wait_for()
        tab.page.locator("#agreement:visible, #device-alone:visible, #notice:visible").wait_for()
        assert step == "downloading" or tab.wait_until_found().startswith("Found: person")
    expect_stored(tab, 1)
    tab.page.context.set_offline(True)
    tab.page.reload()
    assert detect_alone(tab).startswith("Found: person")


def test_promotion_and_rollback_reach_the_phone(site, visit, new_context, watch, bees, image_files):
    watch.expect("net::ERR_FAILED", "net::ERR_INTERNET_DISCONNECTED")
    context = new_context(service_workers="allow", **PHONE)
    tab = visit(context)
    tab.sign_in(site.person, PASSWORD)
    tab.detector.select_option(bees)
    switch_on(tab)
    expect_stored(tab, 1)

    # The answer of the service shows the promotion, and its threshold is below the usual request's.
    make_live(site, bees, 2)
    tab.choose(image_files["astronaut"])
    expect_stored(tab, 2)
    expect(tab.agreement).to_contain_text("Service and device agree")
    expect(tab.page.get_by_role("slider", name="Minimum score")).to_have_value("13")
    for source in ("service", "this device"):
        tab.show_boxes_of(source)
        assert 0.13 <= tab.seen()[-1].score < 0.2

    # A new tab without a network gets the rollback when the network returns, although it shows another place.
    context.set_offline(True)
    tab.page.close()
    make_live(site, bees, 1)
    tab = visit(context)
    expect_stored(tab, 2)
    open_tab(tab.page, "Handwriting")
    context.set_offline(False)
    expect_stored(tab, 1)

    refusal = {"error": {"code": "version_closed", "message": "only operators may download it"}}
    tab.page.route("**/download", lambda route: route.fulfill(status=403, json=refusal))
    open_tab(tab.page, "Detection")
    expect(find_status(tab)).to_contain_text("No model runs on this device. An operator has not opened this version")
    assert f"edgetrain-models-{bees}" not in tab.page.evaluate("() => caches.keys()")


def test_a_large_model_is_offered_where_the_browser_can_hold_it(site, see, watch):
    with serve_other_detector(site, "coco"):
        publish_other_detector(site, "coco", 2, padding=51_000_000)
        make_live(site, "coco", 2)
        tabs = {gigabytes: see(**PHONE) for gigabytes in (1, 4)}
        for gigabytes, tab in tabs.items():
            tab.page.evaluate(f"() => void {MEMORY % gigabytes}")
            switch_on(tab)
            expect(find_status(tab)).to_contain_text('runs the small detector "objects", version 1')
        offer = re.compile(r"Download coco \(61\sMB\)")
        expect(find_status(tabs[1])).to_contain_text("needs more memory than this device has")
        expect(tabs[1].page.get_by_role("button", name=offer)).to_be_hidden()
        tab = tabs[4]
        assert Looking("phone").at("large-model", tab.page) == []
        tab.page.goto(f"{tab.url}#predict/coco")
        tab.page.get_by_role("switch", name="On this device").check()
        expect(tab.page.get_by_role("dialog").get_by_role("button", name=offer)).to_be_visible()
        press(tab.page, "Cancel")
        assert tab.message().startswith("The model was not downloaded.")
        open_tab(tab.page, "Detection")
        assert not [url for url in watch.requests if re.search(r"coco/.*model\.tflite", url)]
        tab.page.get_by_role("button", name=offer).click()
        expect(find_status(tab)).to_have_text("Model version 2 runs on this device.")
        tab.page.reload()
        tab.choose_sample("Astronaut")
        expect(tab.agreement).to_contain_text("Service and device agree")


def test_the_stored_version_answers_while_a_large_one_is_offered(site, visit, watch):
    watch.expect("net::ERR_FAILED", "net::ERR_INTERNET_DISCONNECTED")
    with serve_other_detector(site, "wasps"):
        tab = visit(service_workers="allow", **PHONE)
        tab.sign_in(site.person, PASSWORD)
        tab.detector.select_option("wasps")
        switch_on(tab)
        expect_stored(tab, 1)
        publish_other_detector(site, "wasps", 2, padding=25_000_000)
        make_live(site, "wasps", 2)
        tab.page.reload()
        expect(find_status(tab)).to_contain_text("Version 2 is live and can run here, too")
        expect(tab.page.get_by_role("button", name="Download wasps")).to_be_visible()
        tab.page.context.set_offline(True)
        tab.page.reload()
        expect_stored(tab, 1)
        assert detect_alone(tab).startswith("Found: ")


def test_predict_does_not_start_a_version_that_was_rolled_back(site, see, bees):
    make_live(site, bees, 2)
    tab = see(**PHONE)
    tab.page.goto(f"{tab.url}#predict/{bees}")
    expect(tab.page.get_by_text("Version 2 is live")).to_be_visible()
    make_live(site, bees, 1)
    switch_on(tab)
    expect(tab.page.get_by_text("Version 1 is ready on this device")).to_be_visible()
    expect(tab.page.get_by_text("Version 1 is live")).to_be_visible()
    expect(tab.alert).to_be_hidden()


def test_an_error_stays_in_its_place(see, watch, image_files):
    watch.expect("net::ERR_FAILED")
    tab = see()
    held: list[Route] = []
    tab.page.route("**/api/detections*", lambda route: held.append(route))
    tab.choose(Path(__file__))
    tab.alert.wait_for()
    open_tab(tab.page, "Handwriting")
    expect(tab.alert).to_be_hidden()

    open_tab(tab.page, "Detection")
    tab.choose(image_files["chelsea"])
    eventually(lambda: tab.page.evaluate("1") and held, "the image is on its way")
    open_tab(tab.page, "Handwriting")
    held[0].abort()
    expect(tab.page.locator("#status")).to_have_text("The image could not be processed.")
    expect(tab.alert).to_be_hidden()
    open_tab(tab.page, "Detection")
    assert tab.message().startswith("The service cannot be reached.")
