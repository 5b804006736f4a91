"""A page object for tests: detections, error messages, and problems reported by the browser."""

import re
from collections.abc import Iterable
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from playwright.sync_api import BrowserContext, ConsoleMessage, Locator, Page, Request

from edgetrain.cli.demos.learn_page import drag_finger
from edgetrain.cli.demos.see_page import SeePage

#: Records violations of the content security policy for the tests.
POLICY_SPY = """
window.__violations = [];
document.addEventListener("securitypolicyviolation", (event) =>
    window.__violations.push(`${event.effectiveDirective}: ${event.blockedURI}`));
"""
#: The browser's message for an unsuccessful response. A test that causes one expects its status.
FAILED = re.compile(r"Failed to load resource: .*?(?:status of (?P<status>\d+)|(?P<network>net::\w+))")
#: Playwright's message in contexts that block service workers.
WITHOUT_WORKER = "Service Worker registration blocked by Playwright"
#: Chromium's message if the page is left for the sign-in while the app's icon is still loading.
WITHOUT_ICON = "Error while trying to use the following icon from the Manifest"


@dataclass(frozen=True)
class Seen:
    """An entry in the page's list of detections."""

    what: str
    #: From 0 to 1. The page rounds it to hundredths.
    score: float
    where: str


@dataclass
class Watch:
    """Records console messages, requests and policy violations of a context's pages."""

    errors: list[str] = field(default_factory=list)
    requests: list[str] = field(default_factory=list)
    #: Statuses ("503") and network errors ("net::ERR_FAILED") that the test causes.
    expected: set[str] = field(default_factory=set)

    def start(self, context: BrowserContext) -> None:
        context.add_init_script(POLICY_SPY)
        context.on("console", self._said)
        context.on("weberror", lambda error: self.errors.append(f"uncaught: {error.error}"))
        context.on("request", self._asked)

    def expect(self, *failures: str) -> None:
        self.expected.update(failures)

    def _said(self, message: ConsoleMessage) -> None:
        if message.type not in {"error", "warning"} or message.text == WITHOUT_WORKER:
            return
        if message.text.startswith(WITHOUT_ICON) and "code_challenge=" in message.location.get("url", ""):
            return
        failed = FAILED.search(message.text)
        if failed and (failed["status"] or failed["network"]) in self.expected:
            return
        if failed and failed["status"] == "403" and message.location.get("url", "").endswith("/download"):
            return  # a version that browsers have trained is closed, which a page learns by asking
        self.errors.append(f"{message.type}: {message.text} ({message.location.get('url')})")

    def _asked(self, request: Request) -> None:
        if urlsplit(request.url).scheme not in {"data", "blob"}:
            self.requests.append(request.url)

    def strangers(self) -> list[str]:
        """Return requests to other hosts than this machine."""
        return [url for url in self.requests if urlsplit(url).hostname != "127.0.0.1"]


class TestedPage(SeePage):
    """`SeePage` with additional methods for tests."""

    __test__ = False  # not a test class, despite its name

    def __init__(self, page: Page, url: str, watch: Watch) -> None:
        super().__init__(page, url)
        self.watch = watch

    def seen(self) -> list[Seen]:
        """Return the listed detections, best first."""
        lines = self.page.get_by_role("list", name="Detections").get_by_role("listitem").all()
        return [self._seen(line) for line in lines]

    @staticmethod
    def _seen(line: Locator) -> Seen:
        what, score, where = (line.locator(f".{part}").inner_text() for part in ("what", "score", "where"))
        return Seen(what, int(score.removesuffix("%").strip()) / 100, where)

    def show_boxes_of(self, source: str) -> None:
        self.page.get_by_role("radio", name=source).check()

    def boxes(self) -> list[list[float]]:
        """Return [xmin, ymin, xmax, ymax] of each drawn box, best first, as fractions of the image."""
        return self.page.evaluate(
            """() => {
                const stage = document.querySelector("#boxes").getBoundingClientRect();
                return [...document.querySelectorAll("#boxes .box")].reverse().map((box) => {
                    const at = box.getBoundingClientRect();
                    return [(at.left - stage.left) / stage.width, (at.top - stage.top) / stage.height,
                            (at.right - stage.left) / stage.width, (at.bottom - stage.top) / stage.height];
                });
            }"""
        )

    @property
    def detector(self) -> Locator:
        """The selection of the detector, if there are several."""
        return self.page.get_by_role("combobox", name="Detector")

    def correct(self) -> None:
        """Start correcting the detections."""
        self.page.get_by_role("button", name="Correct").click()

    def corrected(self) -> list[tuple[str, list[float]]]:
        """Return name and [xmin, ymin, xmax, ymax] of each corrected box, as fractions of the image."""
        found = self.page.evaluate(
            """() => {
                const host = [...document.querySelectorAll(".editing")].find((each) => each.checkVisibility());
                const stage = host.getBoundingClientRect();
                return [...host.querySelectorAll(".thing")].map((box) => {
                    const at = box.getBoundingClientRect();
                    return [box.textContent, [(at.left - stage.left) / stage.width, (at.top - stage.top) / stage.height,
                            (at.right - stage.left) / stage.width, (at.bottom - stage.top) / stage.height]];
                });
            }"""
        )
        return [(name, box) for name, box in found]

    def at(self, x: float, y: float) -> tuple[float, float]:
        """Convert a point of the image, in fractions, to window coordinates."""
        stage = self.page.get_by_role("group", name="Boxes on the image").bounding_box()
        return stage["x"] + x * stage["width"], stage["y"] + y * stage["height"]

    def drag(self, start: tuple[float, float], end: tuple[float, float]) -> None:
        """Drag with the mouse from one point of the image to another."""
        self.page.mouse.move(*self.at(*start))
        self.page.mouse.down()
        self.page.mouse.move(*self.at(*end), steps=5)
        self.page.mouse.up()

    def drag_by_finger(self, start: tuple[float, float], end: tuple[float, float]) -> None:
        """Drag as `drag` does, on a touch screen."""
        steps = [tuple(a + (b - a) * step / 5 for a, b in zip(start, end, strict=True)) for step in range(6)]
        drag_finger(self.page, [self.at(x, y) for x, y in steps])

    @property
    def alert(self) -> Locator:
        return self.page.get_by_role("alert")

    def message(self) -> str:
        """Wait for an error message, and return it."""
        self.alert.wait_for()
        return self.alert.locator("p").inner_text()

    def violations(self) -> list[str]:
        return self.page.evaluate("() => window.__violations")


def overlap(one: Iterable[float], other: Iterable[float]) -> float:
    """Return the intersection over union of two boxes [xmin, ymin, xmax, ymax]."""
    left, top, right, bottom = one
    left_, top_, right_, bottom_ = other
    shared = max(0.0, min(right, right_) - max(left, left_)) * max(0.0, min(bottom, bottom_) - max(top, top_))
    both = (right - left) * (bottom - top) + (right_ - left_) * (bottom_ - top_) - shared
    return shared / both if both > 0 else 0.0
