"""An operator reads what Python has changed, in the same words, on a page that stays current."""

import getpass

from playwright.sync_api import expect

import edgetrain
from tests.helpers.browser.site import Open, Site
from tests.helpers.browser.views import look_at


def test_a_change_reads_alike_everywhere_and_the_page_follows(site: Site, see: Open) -> None:
    deployment = edgetrain.connect(data_dir=site.api.cloud.data_dir, progress=False)
    deployment.devices.enrol("shed", count=3)
    (change,) = deployment.users.changes(1).changes
    assert change.sentence == "Created a code for the fleet shed (3 devices)."
    assert (change.kind, change.who) == ("command", getpass.getuser())

    tab = see(person=site.operator).page
    newest = tab.get_by_role("table", name="Changes").get_by_role("row").nth(1)
    tab.goto(f"{site.url}/#changes")
    expect(newest).to_contain_text(change.sentence)
    tab.reload()
    expect(newest).to_contain_text(change.sentence)
    fetched = tab.evaluate("performance.getEntriesByType('resource').map(({ name }) => name)")
    assert [url.rpartition("/api")[2] for url in fetched if "/api/" in url] == ["/changes"]

    deployment.devices.revoke("shed")
    tab.evaluate("document.dispatchEvent(new Event('visibilitychange'))")  # as when the user returns to the tab
    expect(newest).to_contain_text("Cancelled the unused code of shed.")
    look_at("changes-of-commands", tab)
