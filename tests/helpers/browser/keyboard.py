"""Reach an element with the keyboard."""

from playwright.sync_api import Page

#: More than the number of focusable elements on the page.
MAX_STOPS = 60


def tab_to(page: Page, what) -> None:
    """Press Tab until an element has the focus."""
    for _ in range(MAX_STOPS):
        page.keyboard.press("Tab")
        if what.evaluate("element => element === document.activeElement"):
            return
    raise AssertionError(f"{MAX_STOPS} presses of Tab do not lead to {what}")
