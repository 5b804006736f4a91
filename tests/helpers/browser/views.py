"""Take screenshots of a page, and check its accessibility with axe."""

import json
from dataclasses import dataclass, field

from PIL import Image
from playwright.sync_api import Page

from tests.helpers.browser.site import SCREENS
from tests.helpers.project import ROOT

FOLDER = ROOT / "build" / "e2e"
AXE = ROOT / "web" / "node_modules" / "axe-core" / "axe.min.js"
#: WCAG 2.2, levels A and AA, and axe's best practices.
RULES = {"runOnly": ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"]}
#: All elements are checked, but only violations are described in full:
#: describing the others takes longer than checking them.
OPTIONS = {**RULES, "resultTypes": ["violations"]}
SCHEMES = ("light", "dark")


@dataclass
class Looking:
    """Checks views by name, and collects the findings."""

    kind: str
    found: dict[str, list[str]] = field(default_factory=dict)

    def at(self, view: str, page: Page) -> list[str]:
        """Return axe's findings for a view in both colour schemes. The screenshots are also checked automatically."""
        FOLDER.mkdir(parents=True, exist_ok=True)
        for scheme in SCHEMES:
            page.emulate_media(color_scheme=scheme)
            path = FOLDER / f"{view}-{self.kind}-{scheme}.png"
            page.screenshot(path=path, full_page=True)
            with Image.open(path) as image:
                assert len(image.convert("RGB").resize((64, 64)).getcolors(4096)) > 20, f"{path} is blank"
        width = page.evaluate("() => document.documentElement.scrollWidth")
        assert width <= page.viewport_size["width"], f"{view} is wider than the {self.kind}'s screen"
        self.found[view] = axe(page)
        return self.found[view]


def look_at(view: str, tab: Page) -> None:
    """Check a view on a phone's screen and on a desktop's."""
    for screen in ("phone", "desktop"):
        tab.set_viewport_size(SCREENS[screen]["viewport"])
        assert Looking(screen).at(view, tab) == []


def axe(page: Page) -> list[str]:
    """Return axe's findings for the current page in both colour schemes."""
    if not page.evaluate("() => 'axe' in window"):
        page.evaluate(AXE.read_text())
    findings = []
    for scheme in SCHEMES:
        page.emulate_media(color_scheme=scheme)
        found = json.loads(page.evaluate("options => axe.run(document, options).then(JSON.stringify)", OPTIONS))
        assert found["passes"], "axe has looked at nothing"
        nodes = ((violation["id"], node) for violation in found["violations"] for node in violation["nodes"])
        findings += [f"{scheme}: {rule}: {node['html']}" for rule, node in nodes]
    return findings
