"""Run reports in a real browser: no findings from axe, no requests, no overflow on a small screen.

Screenshots are in build/e2e/.
"""

from dataclasses import replace
from pathlib import Path

import pytest

from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.comparison import comparison
from edgetrain.server.reports.page import report
from tests.helpers.browser.views import FOLDER, SCHEMES, axe
from tests.helpers.reports.runs import made
from tests.helpers.reports.trainings import promoted
from tests.helpers.rounds.federation import RUN

SCREENS = {"phone": {"width": 320, "height": 700}, "desktop": {"width": 1280, "height": 900}}


@pytest.fixture(scope="module")
def pages(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """Return reports as files: a run with a rejected update, two runs side by side, and a central training."""
    world = made()
    world.start(rounds=3, evaluation_clients=5, min_clients=3)
    world.play(1)
    world.select(2)
    *others, odd = world.cohort(2)
    world.train(others, 2)
    world.send(odd, b"no tensors", 2)
    for tile in world.seal(2):
        world.aggregate(tile, 2)
    world.close(2)
    world.evaluate(2)
    facts = read_facts(world.stores, RUN)
    generated = facts.data.model_copy(update={"source": {"kind": "generated", "writers": 10, "seed": 0}})
    other = replace(
        facts, data=generated, record=facts.record.model_copy(update={"run_id": "b" * 64}), status="FAILED", error="E"
    )
    folder = tmp_path_factory.mktemp("reports")
    bodies = {
        "report": report(facts),
        "report-failed": report(other),
        "report-comparison": comparison([facts, other]),
        "report-training": str(promoted().written()),
    }
    for name, body in bodies.items():
        (folder / f"{name}.html").write_text(body)
    return {name: folder / f"{name}.html" for name in bodies}


@pytest.mark.parametrize("screen", SCREENS)
@pytest.mark.parametrize("name", ["report", "report-failed", "report-comparison", "report-training"])
def test_everybody_can_read_it(seeing, pages, name: str, screen: str) -> None:
    FOLDER.mkdir(parents=True, exist_ok=True)
    context = seeing.new_context(viewport=SCREENS[screen])
    result = []
    asked = []
    page = context.new_page()
    page.on("console", lambda message: result.append(message.text))
    page.on("pageerror", lambda error: result.append(str(error)))
    page.on("request", lambda request: asked.append(request.url))
    address = pages[name].as_uri()
    page.goto(address)
    for scheme in SCHEMES:
        page.emulate_media(color_scheme=scheme)
        page.screenshot(path=FOLDER / f"{name}-{screen}-{scheme}.png", full_page=True)
    assert page.evaluate("() => document.documentElement.scrollWidth") == SCREENS[screen]["width"]
    assert result == []
    assert asked == [address]
    for summary in page.locator("summary").all():  # includes collapsed sections
        summary.click()
    assert axe(page) == []
    context.close()
