"""A sign-out ends the session everywhere, the next person finds nothing, and passwords can be changed and reset."""

import json
import re
import uuid
from collections.abc import Iterator
from email import message_from_bytes

import pytest
import requests
from playwright.sync_api import Browser, Page, expect

from edgetrain.cli.demos.learn_page import LearnPage
from edgetrain.cli.demos.see_page import open_tab
from edgetrain.operating.users.accounts import invite, reset_password
from edgetrain.operating.users.sign_in import connect_sign_in
from localcloud.nearby.doors import open_doors
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.browser.page import TestedPage
from tests.helpers.browser.site import PASSWORD, SCREENS, TOKENS, Site, refresh
from tests.helpers.browser.views import Looking

NEW = "Another-horse-battery-2"
#: Records in the tab's storage what a page shows at the moment when it returns from the back/forward cache.
RESTORED = """addEventListener("pageshow", ({persisted}) => {
    const image = document.querySelector("#image[src]");
    if (persisted && image) sessionStorage.setItem("restored", image.checkVisibility({visibilityProperty: true}));
})"""


@pytest.fixture(scope="module")
def caching(program: str, seeing: Browser) -> Iterator[Browser]:
    """Start a browser with its back/forward cache, which Playwright otherwise turns off."""
    off = ["--disable-back-forward-cache"]
    with seeing.browser_type.launch(
        executable_path=program, args=["--disable-gpu"], ignore_default_args=off
    ) as running:
        yield running


@pytest.fixture
def name(site: Site) -> str:
    made = f"person-with-a-long-name-{uuid.uuid4().hex[:8]}"
    invite(connect_sign_in(site.api.cloud.connection), made, email=f"{made}@example.org", password=PASSWORD)
    return made


def press(page: Page, name: str) -> None:
    page.get_by_role("button", name=name, exact=True).click()


def expect_signed_out(page: Page) -> None:
    expect(page.get_by_role("button", name="Sign in", exact=True)).to_be_visible()
    assert page.locator("#image[src], #boxes .box, #who:not(:empty)").count() == 0


def sign_out(page: Page) -> None:
    press(page, "Sign out")
    expect_signed_out(page)


def type_password(page: Page, name: str, password: str) -> None:
    page.get_by_label("Name or e-mail address").fill(name)
    page.get_by_label("Password", exact=True).fill(password)
    press(page, "Sign in")


def refresh_token_of(page: Page) -> str:
    return json.loads(page.evaluate(f"() => sessionStorage.getItem('{TOKENS}')"))["refresh"]


def expect_revoked(site: Site, page: Page, token: str) -> None:
    def is_revoked() -> bool:
        page.evaluate("1")  # lets Playwright handle the browser's events
        return refresh(site, token) == {"error": "invalid_grant"}

    eventually(is_revoked, "the refresh token is revoked")


def leave(page: Page, site: Site) -> None:
    """Follow a link to another page, which puts the app into the back/forward cache."""
    page.goto(f"{site.url}/licences.txt")


def test_back_shows_no_photograph(site, visit, caching, image_files):
    tab = visit(on=caching)
    page = tab.page
    page.add_init_script(RESTORED)
    tab.sign_in(site.person, PASSWORD)
    tab.choose(image_files["chelsea"])
    tab.wait_until_found()
    # The page with the photograph stays in the cache, while a later page of the same tab signs out.
    leave(page, site)
    tab.open()
    sign_out(page)
    tab.sign_in(site.reviewer, PASSWORD)
    with page.expect_event("load", lambda _: page.url == tab.url):
        page.evaluate("() => history.go(-4)")
    expect(page.get_by_role("button", name=f"Account of {site.reviewer}")).to_be_visible()
    assert page.evaluate("() => sessionStorage.getItem('restored')") == "false", "it was restored, and hidden"
    assert page.locator("#image[src]").count() == 0


def test_back_from_the_page_that_signed_out(site, visit, caching, image_files):
    tab = visit(on=caching)
    tab.sign_in(site.person, PASSWORD)
    tab.choose(image_files["chelsea"])
    tab.wait_until_found()
    open_tab(tab.page, "Handwriting")
    tab.page.evaluate("() => { window.hasPhotograph = true; }")
    sign_out(tab.page)
    tab.page.evaluate("() => history.back()")
    expect(tab.page).to_have_url(f"{tab.url}#detection")
    expect_signed_out(tab.page)
    assert not tab.page.evaluate("() => 'hasPhotograph' in window"), "the page was replaced, and cannot be restored"


def test_all_tabs_end_and_their_tokens_are_revoked(site, visit, new_context, image_files):
    context = new_context()
    frozen = visit(context)
    frozen.sign_in(site.person, PASSWORD)
    frozen.choose(image_files["chelsea"])
    frozen.wait_until_found()
    frozen.run_on_this_device()
    assert frozen.page.evaluate("() => caches.keys()")
    filming = visit(context)
    press(filming.page, "Sign in")  # it joins the session
    filming.use_camera()
    # After an hour, a further tab needs the password, and gets a token of its own.
    last = visit(context)
    last.page.evaluate("() => { const now = Date.now; Date.now = () => now() + 3_600_000; }")
    last.sign_in(site.person, PASSWORD)
    last.page.evaluate("() => localStorage.setItem('edgetrain.browser', 'its id')")
    tokens = {refresh_token_of(tab.page) for tab in (frozen, filming, last)}
    assert len(tokens) == 2
    devtools = context.new_cdp_session(frozen.page)
    devtools.send("Page.setWebLifecycleState", {"state": "frozen"})

    sign_out(last.page)
    expect_signed_out(filming.page)
    for token in tokens:
        expect_revoked(site, last.page, token)
    assert last.page.evaluate("() => caches.keys()") == []
    assert last.page.evaluate("() => localStorage.getItem('edgetrain.browser')") == "its id"
    devtools.send("Page.setWebLifecycleState", {"state": "active"})
    expect_signed_out(frozen.page)


def test_without_a_network(site, visit, new_context, watch, image_files):
    watch.expect("net::ERR_INTERNET_DISCONNECTED", "net::ERR_FAILED")
    context = new_context(service_workers="allow")
    tab = visit(context)
    tab.sign_in(site.person, PASSWORD)
    assert "cognito" not in {cookie["name"] for cookie in context.cookies()}
    tab.page.evaluate("() => navigator.serviceWorker.ready")
    tab.choose(image_files["chelsea"])
    tab.wait_until_found()
    token = refresh_token_of(tab.page)
    context.set_offline(True)
    sign_out(tab.page)
    assert "access_token" in refresh(site, token)
    context.set_offline(False)
    tab.page.reload()
    expect_revoked(site, tab.page, token)
    press(tab.page, "Sign in")
    expect(tab.page.get_by_label("Password", exact=True)).to_be_visible()


def test_a_cookie_that_is_left_signs_nobody_in(site, visit):
    tab = visit()
    settings = requests.get(f"{site.url}/config.json", timeout=60).json()["signIn"]
    asked = {"response_type": "code", "client_id": settings["clientId"], "redirect_uri": tab.url}
    tab.page.goto(requests.Request("GET", f"{settings['url']}/oauth2/authorize", params=asked).prepare().url)
    type_password(tab.page, site.person, PASSWORD)
    tab.alert.wait_for()
    assert "cognito" in {cookie["name"] for cookie in tab.page.context.cookies()}
    press(tab.page, "Sign in")
    expect(tab.page.get_by_label("Password", exact=True)).to_be_visible()


@pytest.mark.usefixtures("player")
def test_drawings_are_for_their_owner_only(site, visit, name, watch):
    tab = visit()
    page = tab.page
    count = page.locator("#drawings-count")

    def expect_drawings(words: str) -> LearnPage:
        learn = LearnPage(page)
        expect(count).to_have_text(words)
        return learn

    expect_drawings("None yet.").draw("1")
    tab.open()
    tab.sign_in(name, PASSWORD)
    learn = expect_drawings("None yet.")
    assert Looking("desktop").at("unclaimed", page) == []
    press(page, "They are mine")
    expect(count).to_have_text("1 drawing.")
    learn.draw("7")
    sign_out(page)
    expect_drawings("None yet.")
    tab.open()
    tab.sign_in(name, PASSWORD)
    learn = expect_drawings("2 drawings.")

    # An operator's reset ends the session, and the next person signs in without a sign-out.
    watch.expect("400")
    reset_password(connect_sign_in(site.api.cloud.connection), name)
    page.evaluate("() => { const now = Date.now; Date.now = () => now() + 300_000; }")
    learn.join.click()
    press(page, "Sign in again")
    type_password(page, site.reviewer, PASSWORD)
    expect(page.get_by_role("button", name=f"Account of {site.reviewer}")).to_be_visible()
    expect_drawings("None yet.").join.click()
    assert tab.message().startswith("There are no drawings yet.")
    expect(page.get_by_role("button", name="They are mine")).to_be_hidden()


@pytest.mark.parametrize("screen", SCREENS)
def test_a_person_sees_their_name_and_changes_their_password(site, visit, name, watch, screen):
    watch.expect("400")
    look = Looking(screen)
    elsewhere = visit()
    elsewhere.sign_in(name, PASSWORD)
    tab = visit(**SCREENS[screen])
    page = tab.page
    tab.sign_in(name, PASSWORD)
    account = page.get_by_role("button", name=f"Account of {name}")
    for view in ("Tasks", "Runs", "Predict", "Handwriting", "Detection"):
        open_tab(page, view)
        expect(account).to_have_text(name)
        expect(account).to_be_in_viewport(ratio=1)
        expect(page.get_by_role("button", name="Sign out")).to_be_in_viewport(ratio=1)
    assert look.at("signed-in", page) == []
    account.click()
    press(page, "Change password")
    type_password(page, name, PASSWORD)

    def change(*passwords: str) -> None:
        for label, password in zip(("Current password", "New password", "New password, again"), passwords, strict=True):
            page.get_by_label(label, exact=True).fill(password)
        press(page, "Change password")

    for passwords, problem in [
        ((PASSWORD, NEW, PASSWORD), "not the same"),
        ((NEW, NEW, NEW), "The current password is wrong"),
        ((PASSWORD, "Short-1", "Short-1"), "Password not long enough"),
    ]:
        change(*passwords)
        expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text(problem)
    assert look.at("new-password", page) == []
    change(PASSWORD, NEW, NEW)
    expect(page.get_by_role("status")).to_have_text(
        "Your password is changed. Sign in with the new one.", use_inner_text=True
    )
    assert look.at("password-changed", page) == []
    expect_revoked(site, page, refresh_token_of(elsewhere.page))
    tab.sign_in(name, NEW)


def test_a_phone_resets_and_changes_a_password_through_web_share(site, new_context, watch, name):
    look = Looking("phone")
    with open_doors(site.api.outputs.require("sign_in_url"), site.url, "127.0.0.1") as url:
        tab = TestedPage(new_context(ignore_https_errors=True, **SCREENS["phone"]).new_page(), url, watch)
        page = tab.page
        tab.open()
        press(page, "Sign in")
        page.get_by_role("link", name="Forgot your password?").click()
        page.get_by_role("heading", name="Forgot your password?").wait_for()
        page.get_by_label("Name or e-mail address").fill(name)
        press(page, "Reset my password")
        page.get_by_label("Code").wait_for()
        assert look.at("reset-password", page) == []
        mails = [message_from_bytes(file.read_bytes()) for file in (site.api.cloud.data_dir / "mail").glob("*.eml")]
        (mail,) = [mail for mail in mails if mail["To"] == f"{name}@example.org"]
        assert mail["Subject"] == "Reset your password for Edgetrain"
        page.get_by_label("Code").fill(re.search(r"\d{6}", mail.get_payload())[0])
        for label in ("New password", "New password, again"):
            page.get_by_label(label, exact=True).fill(NEW)
        press(page, "Change password")
        type_password(page, name, NEW)
        press(page, f"Account of {name}")
        press(page, "Change password")
        type_password(page, name, NEW)
        page.get_by_label("Current password").fill(NEW)
        for label in ("New password", "New password, again"):
            page.get_by_label(label, exact=True).fill(PASSWORD)
        press(page, "Change password")
        tab.sign_in(name, PASSWORD)
        page.close()
