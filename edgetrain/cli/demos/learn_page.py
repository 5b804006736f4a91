"""Page object for the web app's tab Handwriting, for the demo and the tests."""

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from edgetrain.cli.demos.see_page import open_tab

if TYPE_CHECKING:
    from playwright.sync_api import Locator, Page

#: The digits that can be drawn, as strokes through points (x, y), in fractions of the pad's size from its top left.
SHAPES: Final[dict[str, list[list[tuple[float, float]]]]] = {
    "0": [[(0.5, 0.15), (0.32, 0.3), (0.3, 0.7), (0.5, 0.85), (0.7, 0.7), (0.68, 0.3), (0.5, 0.15)]],
    "1": [[(0.4, 0.28), (0.52, 0.15), (0.52, 0.85)]],
    "2": [[(0.32, 0.3), (0.5, 0.15), (0.68, 0.32), (0.32, 0.85), (0.7, 0.85)]],
    "3": [[(0.33, 0.2), (0.6, 0.16), (0.64, 0.35), (0.48, 0.48), (0.67, 0.65), (0.6, 0.83), (0.33, 0.82)]],
    "4": [[(0.6, 0.85), (0.6, 0.15), (0.3, 0.62), (0.72, 0.62)]],
    "6": [[(0.6, 0.15), (0.36, 0.45), (0.34, 0.75), (0.5, 0.86), (0.66, 0.72), (0.55, 0.55), (0.36, 0.62)]],
    "7": [[(0.3, 0.16), (0.7, 0.16), (0.45, 0.85)]],
}


class LearnPage:
    """A browser tab with the view Handwriting."""

    def __init__(self, page: "Page", *, by_finger: bool = False) -> None:
        """Open the view. `by_finger`: draw with touch events."""
        self.page = page
        self._by_finger = by_finger
        open_tab(self.page, "Handwriting")
        self.page.get_by_role("application", name="Pad").wait_for()

    @property
    def join(self) -> "Locator":
        """Return the button with which the browser takes part in federated rounds."""
        return self.page.get_by_role("button", name="Learn with others")

    @property
    def drawings(self) -> "Locator":
        """Return the saved drawings."""
        return self.page.get_by_role("list", name="Your drawings").get_by_role("listitem")

    @property
    def guess(self) -> "Locator":
        """Return the sentence about the model's guess."""
        return self.page.locator("#guess-words")

    def sketch(self, digit: str, slant: float = 0.0) -> None:
        """Draw a digit on the pad, without saving it.

        `slant` leans it to the right: the pad's top edge is shifted against its bottom by this fraction of its width.
        """
        pad = self.page.get_by_role("application", name="Pad")
        pad.scroll_into_view_if_needed()
        box = pad.evaluate("pad => pad.getBoundingClientRect().toJSON()")
        for line in SHAPES[digit]:
            self._line(
                [(box["x"] + (x + slant * (0.5 - y)) * box["width"], box["y"] + y * box["height"]) for x, y in line]
            )

    def draw(self, digit: str, slant: float = 0.0) -> None:
        """Draw a digit and keep it."""
        before = self.drawings.count()
        self.sketch(digit, slant)
        self.page.get_by_label("This is a").select_option(digit)
        self.page.get_by_role("button", name="Save drawing").click()
        # `nth` counts from 0, so this waits until the list has one more drawing.
        self.drawings.nth(before).wait_for()

    def _line(self, places: list[tuple[float, float]]) -> None:
        if self._by_finger:
            drag_finger(self.page, places)
            return
        mouse = self.page.mouse
        mouse.move(*places[0])
        mouse.down()
        for place in places[1:]:
            # `steps` sends intermediate movements, as a real mouse does.
            mouse.move(*place, steps=4)
        mouse.up()

    def draw_all(self, digits: str) -> None:
        """Draw each digit twice, the second time with a slant."""
        for slant in (0.0, 0.12):
            for digit in digits:
                self.draw(digit, slant)

    @property
    def rounds(self) -> list[int]:
        """Return the rounds that this browser took part in, newest first."""
        heads = self.report.get_by_role("rowheader").all_inner_texts()
        return [int(head) for head in heads]

    def known(self, round_number: int) -> int:
        """Return the percentage of the drawings that the model recognised before a round."""
        head = self.page.get_by_role("rowheader", name=str(round_number), exact=True)
        row = self.report.get_by_role("row").filter(has=head)
        return int(row.get_by_role("cell").first.inner_text().removesuffix("%"))

    @property
    def report(self) -> "Locator":
        """Return the table of recognised drawings by round."""
        return self.page.get_by_role("table", name="How many of your drawings")


def drag_finger(page: "Page", places: Iterable[tuple[float, float]]) -> None:
    """Drag a finger over the given points of the window."""
    # Playwright's own touchscreen can only tap, so the events are sent through Chromium's DevTools protocol.
    devtools = page.context.new_cdp_session(page)
    kind = "touchStart"
    for x, y in places:
        devtools.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": [{"x": x, "y": y}]})
        kind = "touchMove"
    devtools.send("Input.dispatchTouchEvent", {"type": "touchEnd", "touchPoints": []})
    devtools.detach()
