"""Where each user lands, the entries of the navigation, and the addresses that people may have saved."""

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.helpers.browser.keyboard import tab_to
from tests.helpers.browser.site import PASSWORD, Open, Site
from tests.helpers.cloud.player import TASK, Player

DEMONSTRATIONS = ["Detection", "Handwriting", "Predict"]

#: Every form of address of release 0.7 and earlier -> the entry that it belongs to, and a part of its content.
ADDRESSES = {
    "overview": ("Tasks", "table[aria-label=Tasks]"),
    "data": ("Tasks", "#at-task .figures:has-text('Training examples')"),
    f"data/{TASK}": ("Tasks", "table[aria-label=Clients]"),
    "models": ("Tasks", "table[aria-label=Versions]"),
    "models/objects": ("Tasks", "table[aria-label=Versions]:has-text('SSD MobileNetV2')"),
    "models/objects,v.1": ("Tasks", "#at-task:has-text('Lineage')"),
    "runs": ("Runs", "table[aria-label=Runs]"),
    "runs/saved": ("Runs", "#run-status:has-text('Finished after 1 round')"),
    "compare/saved": ("Runs", "#compared figure"),
    "new-run": ("Runs", "form.new-run"),
    "new-run/saved": ("Runs", "form.new-run"),
    "trainings": ("Runs", "h1:has-text('Central trainings')"),
    "devices": ("Clients", "#at-devices [role=search]"),
    "sites": ("Clients", "#at-sites [role=search]"),
    "predict": ("Try", "#at-predict .trial"),
    "predict/objects": ("Try", "#at-predict .trial"),
    "detection": ("Try", "#camera"),
    "handwriting": ("Try", "#keep"),
    "changes": ("Changes", "#at-changes .card"),
}


def find_links(tab: Page, navigation: str) -> Locator:
    return tab.get_by_role("navigation", name=navigation).get_by_role("link")


def test_a_visitor_learns_what_this_is_and_keeps_the_link_over_the_sign_in(site: Site, visit: Open) -> None:
    page = visit()
    page.page.goto(f"{site.url}/#models")
    expect(page.page.get_by_role("heading", level=1)).to_have_text("Federated training")
    expect(page.page.get_by_role("list", name="What you can do").get_by_role("link")).to_have_text(
        ["Teach a model your handwriting"]
    )
    expect(find_links(page.page, "Views")).to_have_text(["Handwriting"])
    assert not [url for url in page.watch.requests if "/console-" in url], "the console is loaded after sign-in"
    page.sign_in(site.person, PASSWORD)
    expect(page.page.get_by_role("table", name="Versions")).to_be_visible()


@pytest.mark.parametrize(
    ("role", "tabs"),
    [("person", DEMONSTRATIONS), ("admin", DEMONSTRATIONS), ("reviewer", [*DEMONSTRATIONS, "Feedback"])],
)
def test_a_user_who_is_no_operator_lands_on_the_camera(site: Site, see: Open, role: str, tabs: list[str]) -> None:
    tab = see(person=getattr(site, role)).page
    tab.goto(site.url)
    expect(tab.get_by_role("button", name="Use the camera")).to_be_visible()
    expect(find_links(tab, "Views")).to_have_text(["Tasks", "Runs", "Try"])
    expect(find_links(tab, "Sections")).to_have_text(tabs)

    find_links(tab, "Views").first.click()
    tab.get_by_role("link", name="objects", exact=True).click()
    expect(find_links(tab, "Sections")).to_have_text(["Overview", "Runs", "Versions", "Try"])
    tab.get_by_role("link", name="Try the model").click()
    expect(tab.locator("#at-task .trial")).to_be_visible()


def test_an_operator_lands_on_the_tasks_and_has_five_entries_in_one_row(site: Site, see: Open) -> None:
    tab = see(person=site.operator, viewport={"width": 320, "height": 640}).page
    tab.goto(site.url)
    expect(tab.get_by_role("heading", level=1)).to_have_text("Tasks")
    expect(find_links(tab, "Views")).to_have_text(["Tasks", "Runs", "Clients", "Try", "Changes"])
    tab_to(tab, tab.get_by_role("link", name="objects", exact=True))
    tab.keyboard.press("Enter")
    expect(tab.get_by_role("heading", level=1, name="objects")).to_be_focused()
    for navigation in ("Views", "Sections"):
        boxes = [link.bounding_box() for link in find_links(tab, navigation).all()]
        assert len(boxes) == 5
        assert len({round(box["y"]) for box in boxes}) == 1, navigation
        assert boxes[-1]["x"] + boxes[-1]["width"] <= 320

    versions = find_links(tab, "Sections").filter(has_text="Versions")
    tab_to(tab, versions)
    tab.keyboard.press("Enter")
    expect(tab.get_by_role("table", name="Versions")).to_be_visible()
    expect(versions).to_be_focused()
    expect(versions).to_have_attribute("aria-current", "page")
    expect(tab).to_have_title("Versions - objects - Edgetrain")


def test_every_address_leads_to_its_content(site: Site, see: Open, player: Player) -> None:
    assert player.play("saved", rounds=1, clients_per_round=2).status == "SUCCEEDED"
    tab = see(person=site.operator).page
    for address, (entry, content) in ADDRESSES.items():
        tab.goto(f"{site.url}/#tasks/nothing")  # so that the previous address's content is gone
        tab.get_by_role("heading", name="There is no task nothing").wait_for()
        tab.goto(f"{site.url}/#{address}")
        expect(tab.locator(content).first, address).to_be_visible()
        expect(tab.get_by_role("navigation", name="Views").locator("[aria-current]"), address).to_have_text(entry)


def test_a_reviewers_address(site: Site, see: Open) -> None:
    tab = see(person=site.reviewer).page
    tab.goto(f"{site.url}/#feedback")
    expect(tab.locator("#at-review")).to_be_visible()
    expect(tab.get_by_role("navigation", name="Sections").locator("[aria-current]")).to_have_text("Feedback")
