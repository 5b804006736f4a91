"""Operate the web app's sign-in and its page for object detection, in a browser that Playwright controls.

The demos `see` and `edge` (`see.py`, `browsers.py`), `tools/screenshots.py` and the tests use it. The names and ids by
which elements are found are those in `web/`, so a changed text there has to be changed here, too.

The page sends an image to the API for detection. With the switch "On this device", it also runs the model in the
browser, and compares the two results.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from edgetrain.common.whole_files import save_file

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Locator, Page

#: The navigation has two levels. This maps a tab of the second level to the top-level entry that has to be opened
#: first.
ENTRIES: Final = {
    **dict.fromkeys(("Devices", "Sites"), "Clients"),
    **dict.fromkeys(("Detection", "Handwriting", "Predict", "Feedback"), "Try"),
}


class SeePage:
    """A browser tab. Elements are found by role and name, as a screen reader does."""

    def __init__(self, page: "Page", url: str) -> None:
        """Use the page of the web app at `url`."""
        self.page = page
        self.url = url.rstrip("/") + "/"

    def open(self) -> None:
        """Load the page for detection. A user who is not signed in gets there after signing in."""
        self.page.goto(f"{self.url}#detection")

    def sign_in(self, name: str, password: str, new_password: str | None = None) -> None:
        """Sign in. At the first sign-in, set `new_password`."""
        # The first button is the web app's, and leads to the sign-in page. The second one submits that page's form.
        self.page.get_by_role("button", name="Sign in", exact=True).click()
        self.page.get_by_label("Name or e-mail address").fill(name)
        self.page.get_by_label("Password", exact=True).fill(password)
        self.page.get_by_role("button", name="Sign in").click()
        if new_password is not None:
            self.page.get_by_label("New password", exact=True).fill(new_password)
            self.page.get_by_label("New password, again").fill(new_password)
            self.page.get_by_role("button", name="Set password and sign in").click()
        self.page.get_by_role("button", name="Sign out").wait_for()

    def choose(self, image: Path) -> None:
        """Choose an image file, once the page is ready."""
        self.page.locator("#workbench").wait_for()
        self.page.get_by_label("Choose an image").set_input_files(image)

    def choose_sample(self, name: str) -> None:
        """Choose one of the page's sample photographs."""
        self.page.get_by_role("group", name="Samples").get_by_role("button", name=name).click()

    def use_camera(self) -> None:
        """Open the camera and wait for its image."""
        self.page.get_by_role("button", name="Use the camera").click()
        self.page.get_by_role("button", name="Take the image").wait_for()

    def take(self) -> None:
        """Take an image with the camera."""
        self.page.get_by_role("button", name="Take the image").click()

    def run_on_this_device(self) -> None:
        """Turn on the model in the browser, and wait for the detections of both models."""
        self.page.get_by_role("switch", name="On this device").click()
        self.page.get_by_role("group", name="Boxes from").wait_for()

    @property
    def status(self) -> "Locator":
        """Return the status line."""
        return self.page.get_by_role("status")

    @property
    def agreement(self) -> "Locator":
        """Return the comparison of the detections of the service and of this device."""
        return self.page.locator("#agreement")

    def screenshot(self, path: Path) -> str:
        """Save a screenshot of the whole page, and return its path."""
        save_file(path, self.page.screenshot(full_page=True))
        return str(path)

    def wait_until_found(self) -> str:
        """Wait for the detections, and return the text of the status line."""
        self.status.filter(has_text="Found:").wait_for()
        return self.status.inner_text()


def open_tab(page: "Page", name: str) -> None:
    """Follow a link of the navigation. If it is a tab below one of the entries, open that entry first."""
    entries = page.get_by_role("navigation", name="Views")
    entries.wait_for()
    wanted = page.get_by_role("navigation").get_by_role("link", name=name, exact=True)
    if wanted.count() == 0:
        entries.get_by_role("link", name=ENTRIES[name]).click()
    wanted.first.click()


@contextmanager
def signed_in(
    running: "Browser", url: str, name: str, password: str, patience_ms: int, options: Mapping[str, Any]
) -> Iterator[SeePage]:
    """Open the web app at `url` in a new browser context, sign in, and yield the page.

    `running` is the launched browser. A context has its own cookies and storage, and `options` are its settings for
    Playwright, such as `viewport`. `patience_ms` is the time-out of each action on the page.
    """
    context = running.new_context(**options)
    context.set_default_timeout(patience_ms)
    page = SeePage(context.new_page(), url)
    page.open()
    page.sign_in(name, password)
    yield page
    context.close()
