"""Use the app with a keyboard, with a screen reader, and on a small screen. (test_views.py runs axe.)"""

import pytest
from playwright.sync_api import expect

from tests.helpers.browser.keyboard import tab_to
from tests.helpers.browser.site import PASSWORD


@pytest.fixture(params=["light", "dark"])
def scheme(request):
    return request.param


def test_everything_by_keyboard(site, visit, image_files):
    """Sign in, take an image, choose a file, change the score, switch to the device and back, and sign out,
    without a mouse.
    """
    page = visit()
    tab = page.page
    keys = page.page.keyboard
    # Playwright intercepts file dialogs some time after the first listener is added.
    # A key press could come before that.
    tab.on("filechooser", lambda _: None)
    tab_to(tab, tab.get_by_role("button", name="Sign in", exact=True))
    keys.press("Enter")
    expect(tab.get_by_label("Name or e-mail address")).to_be_focused()
    keys.type(site.person)
    keys.press("Tab")
    keys.type(PASSWORD)
    keys.press("Enter")

    camera = tab.get_by_role("button", name="Use the camera")
    camera.wait_for()
    tab_to(tab, camera)
    keys.press("Enter")
    expect(tab.get_by_role("button", name="Take the image")).to_be_focused()
    keys.press("Space")
    assert page.wait_until_found().startswith("Found: person")

    tab_to(tab, tab.get_by_label("Choose an image"))
    with tab.expect_file_chooser() as opened:
        keys.press("Space")
    opened.value.set_files(image_files["chelsea"])
    tab.get_by_role("listitem").filter(has_text="cat").wait_for()

    slider = tab.get_by_role("slider", name="Minimum score")
    tab_to(tab, slider)
    keys.press("End")
    page.status.filter(has_text="Nothing above the minimum score").wait_for()
    keys.press("Home")
    page.wait_until_found()

    tab_to(tab, tab.get_by_role("switch", name="On this device"))
    keys.press("Space")
    page.agreement.wait_for()
    tab_to(tab, tab.get_by_role("radio", name="service"))
    keys.press("ArrowRight")
    expect(tab.get_by_role("radio", name="this device")).to_be_checked()
    tab_to(tab, tab.get_by_role("button", name="Sign out"))
    keys.press("Enter")
    expect(tab.get_by_role("button", name="Sign in", exact=True)).to_be_visible()


@pytest.mark.usefixtures("player")  # without its task, the page stops learning at once
def test_drawing_and_learning_by_keyboard(learner, see):
    """Draw a line, label it, save it, and take part in a round, without a mouse."""
    tab = see(person=learner).page
    keys = tab.keyboard
    tab_to(tab, tab.get_by_role("link", name="Handwriting"))
    keys.press("Enter")
    tab_to(tab, tab.get_by_role("application", name="Pad"))
    keys.press("Space")
    for _ in range(12):
        keys.press("ArrowDown")
    keys.press("Space")
    tab_to(tab, tab.get_by_label("This is a"))
    keys.type("1")
    tab_to(tab, tab.get_by_role("button", name="Save drawing"))
    keys.press("Enter")
    expect(tab.get_by_role("img", name="Your 1")).to_be_visible()
    tab_to(tab, tab.get_by_role("button", name="Learn with others"))
    keys.press("Enter")
    expect(tab.locator("#learning")).to_contain_text("Waiting for the next round")
    expect(tab.get_by_role("button", name="Stop learning")).to_be_focused()


def test_starting_a_run_by_keyboard(site, see, player):
    """The focus moves to the heading of each new view, and a dialog returns it.
    (test_fleet.py revokes a device by keyboard.)
    """
    assert player.federation
    tab = see(person=site.admin).page
    keys = tab.keyboard
    for name in ("Runs", "Start a run"):
        tab_to(tab, tab.get_by_role("link", name=name, exact=True))
        keys.press("Enter")
    expect(tab.get_by_role("heading", name="Start a run")).to_be_focused()
    tab_to(tab, tab.get_by_label("Task", exact=True))
    keys.type("digits")
    tab_to(tab, tab.get_by_label("Rounds", exact=True))
    keys.type("7")
    keys.press("Enter")
    expect(
        tab.get_by_role("dialog", name="Train digits for 7 rounds?").get_by_role("button", name="Start the run")
    ).to_be_focused()
    keys.press("Escape")
    expect(tab.get_by_label("Rounds", exact=True)).to_be_focused()
    tab.get_by_role("link", name="Skip to the content").press("Enter")
    expect(tab.get_by_role("main")).to_be_focused()
    assert tab.url.endswith("#new-run")


def test_the_focus_can_be_seen(visit, scheme):
    page = visit(color_scheme=scheme)
    button = page.page.get_by_role("button", name="Sign in", exact=True)
    tab_to(page.page, button)
    outline = button.evaluate(
        "element => getComputedStyle(element).outlineStyle + getComputedStyle(element).outlineWidth"
    )
    assert outline.startswith("solid")
    assert int(outline.removeprefix("solid").removesuffix("px")) >= 2


def test_a_screen_reader_announces_changes(see, image_files):
    """Progress and results are in a polite live region, errors in an assertive one,
    and the image has an alternative text.
    """
    page = see()
    page.choose(image_files["chelsea"])
    page.wait_until_found()
    tree = page.page.get_by_role("main").aria_snapshot()
    assert '- status: "Found: cat.' in tree
    assert 'list "Detections"' in tree
    assert "fills the image" in tree
    assert 'img "Your image: chelsea.jpg"' in tree


def test_nothing_is_cut_off_on_the_narrowest_screen(see, image_files):
    """The width is 320 CSS pixels, which corresponds to a desktop at 400 % zoom (WCAG 1.4.10)."""
    page = see(viewport={"width": 320, "height": 640})
    page.choose(image_files["astronaut"])
    page.wait_until_found()
    assert page.page.evaluate("() => document.documentElement.scrollWidth") <= 320
