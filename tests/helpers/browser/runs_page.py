"""A page object for the web app's runs."""

import re

from playwright.sync_api import Locator, Page, expect

from edgetrain.cli.demos.see_page import open_tab
from tests.helpers.cloud.player import TASK


class RunsPage:
    """A browser tab that begins with the list of runs."""

    def __init__(self, page: Page) -> None:
        self.page = page
        self.list()

    def list(self) -> None:
        """Go to the list of runs."""
        open_tab(self.page, "Runs")
        self.page.get_by_role("heading", name="All runs").wait_for()

    def run(self, run_id: str) -> Locator:
        """Return the run's link in the list."""
        return self.page.get_by_role("table", name="Runs").locator(f"a[href='#runs/{run_id}']")

    def says(self, words: str | re.Pattern[str]) -> None:
        """Wait until the displayed run has this status."""
        expect(self.page.locator("#run-status")).to_contain_text(words)

    def fill(self, **fields: int | str) -> None:
        """Fill in the form for a run of digits.

        The keyword `Imported_clients_per_round` sets the field of that name.
        """
        if "#new-run" not in self.page.url:
            self.page.get_by_role("link", name="Start a run").click()
            self.page.wait_for_url(re.compile("#new-run$"))
        self.page.locator("details.more-settings").evaluate("details => { details.open = true }")
        for name, value in ({"Task": TASK, **fields} if self.page.url.endswith("#new-run") else fields).items():
            field = self.page.get_by_label(name.replace("_", " "), exact=True)
            if field.evaluate("field => field.tagName") == "SELECT":
                field.select_option(str(value))
            else:
                field.fill(str(value))

    def start(self) -> str:
        """Start the run that the form describes, and return its id."""
        self.page.get_by_role("button", name="Start", exact=True).click()
        self.page.get_by_role("dialog").get_by_role("button", name="Start the run").click()
        self.page.locator("#run-status").wait_for()
        return self.page.url.rpartition("#runs/")[2]

    @property
    def estimate(self) -> Locator:
        return self.page.locator("#estimate:not([aria-busy])")

    @property
    def rounds(self) -> Locator:
        return self.page.get_by_role("table", name="Rounds").locator("tbody").get_by_role("row")


def figure(within: Locator | Page, name: str) -> Locator:
    """Return the value of a headline figure, with its note."""
    return within.locator(f".figures dt:text-is('{name}') + dd")
