"""A page object for a browser of `drivers`. It finds elements by CSS selectors."""

import time
from dataclasses import dataclass
from typing import Any

from edgetrain.cli.demos.learn_page import SHAPES
from tests.helpers.platforms.drivers import PATIENCE_SECONDS, Send

PAUSE_SECONDS = 0.3
#: WebDriver's key of an element's id.
ELEMENT = "element-6066-11e4-a52e-4f735466cecf"
ENTER = "\ue007"
SHOWN_TEXT = (
    "const found = document.querySelector(arguments[0]); return found?.getClientRects().length ? found.innerText : null"
)
CENTRED = (
    "const found = document.querySelector(arguments[0]); found.scrollIntoView({block: 'center', behavior: "
    "'instant'}); return found"
)
#: WebDriver cannot read the console, so the page records its problems itself.
SPY = """
window.problems = [];
window.addEventListener("error", (event) => window.problems.push(`uncaught: ${event.message}`));
window.addEventListener("unhandledrejection", (event) => window.problems.push(`rejected: ${event.reason}`));
window.addEventListener("securitypolicyviolation", (event) => window.problems.push(`${event.effectiveDirective}: ${event.blockedURI}`));
"""  # noqa: E501


@dataclass(frozen=True)
class Tab:
    browser: str
    send: Send

    def script(self, source: str, *arguments: Any) -> Any:
        return self.send("ExecuteScript", script=source, args=arguments)

    def text(self, selector: str) -> str | None:
        """Return the text of an element, with single spaces; None if it is not shown."""
        text = self.script(SHOWN_TEXT, selector)
        return None if text is None else " ".join(text.split())

    def wait(self, selector: str, words: str = "") -> str:
        """Wait until an element is shown and has these words, and return its text.

        An error message of the page ends the wait.
        """
        deadline = time.monotonic() + PATIENCE_SECONDS
        while (text := self.text(selector)) is None or words not in text:
            assert not (message := self.text("#notice-text")), f"the page shows an error: {message}"
            assert time.monotonic() < deadline, f"{selector} shows {text!r}: expected {words!r}"
            time.sleep(PAUSE_SECONDS)
        return text

    def click(self, selector: str) -> None:
        self.wait(selector)
        self.send("ElementClick", id=self.script(CENTRED, selector)[ELEMENT])

    def type(self, selector: str, text: str) -> None:
        """Type into a field. For a field of files, `text` is the path of the file to choose."""
        self.send("ElementSendKeys", id=self.script(CENTRED, selector)[ELEMENT], text=text)

    def press(self, selector: str) -> None:
        """Press Enter on an element. A click could miss one that moves while other parts of the page load."""
        self.wait(selector)
        self.type(selector, ENTER)

    def answer(self, text: str) -> None:
        """Type into the field of a dialog, and confirm."""
        self.wait("dialog input")
        self.type("dialog input", text)
        self.click("dialog [type=submit]")

    def sign_in(self, url: str, name: str, password: str) -> None:
        """Open the app and sign in. From then on the page records its problems."""
        self.send("Navigate", url=url)
        self.click("#sign-in")
        self.wait("input[type=password]")
        self.type("input[autocomplete=username]", name)
        self.type("input[type=password]", password)
        self.click("form button")
        self.wait("#sign-out")
        self.script(SPY)

    def problems(self) -> list[str]:
        """Return the uncaught errors and the violations of the content security policy since the last call."""
        return self.script("return window.problems.splice(0)")

    def draw(self, digit: str) -> None:
        """Draw a digit with the mouse, and save it."""
        self.wait("#pad")
        box = self.script(CENTRED + ".getBoundingClientRect().toJSON()", "#pad")
        for line in SHAPES[digit]:
            first, *others = (
                {"type": "pointerMove", "x": int(box["x"] + x * box["width"]), "y": int(box["y"] + y * box["height"])}
                for x, y in line
            )
            moves = [first, {"type": "pointerDown", "button": 0}, *others, {"type": "pointerUp", "button": 0}]
            self.send("PerformActions", actions=[{"type": "pointer", "id": "mouse", "actions": moves}])
        self.script("document.querySelector('#letter').value = arguments[0]", digit)
        count = self.script("return document.querySelectorAll('#drawings li').length")
        self.click("#keep")
        self.wait(f"#drawings li:nth-child({count + 1})")
