"""Each view on phone and desktop, in light and dark mode: no findings from axe. Screenshots are in build/e2e/."""

import re

import pytest
from playwright.sync_api import expect

from edgetrain.cli.demos.learn_page import LearnPage
from edgetrain.cli.demos.see_page import open_tab
from tests.helpers.browser.runs_page import RunsPage
from tests.helpers.browser.site import SCREENS
from tests.helpers.browser.views import Looking, axe
from tests.helpers.cloud.player import TASK
from tests.helpers.project import ROOT
from tests.helpers.reports.trainings import stored_training


@pytest.fixture(scope="module")
def run(player):
    """Complete a run whose clients tested the models, and one with other settings."""
    assert player.play("seen", rounds=4, clients_per_round=5, evaluation_clients=10).status == "SUCCEEDED"
    faster = {"strategy": {"name": "fedadam"}, "client": {"learning_rate": 0.2}}
    assert player.play("seen-again", rounds=2, clients_per_round=2, **faster).status == "SUCCEEDED"


@pytest.mark.usefixtures("second_detector", "run")
@pytest.mark.parametrize("screen", SCREENS)
def test_every_view(site, visit, see, image_files, screen):
    options = SCREENS[screen]
    look = Looking(screen)

    before = visit(**options)
    before.page.get_by_role("button", name="Sign in", exact=True).wait_for()
    look.at("welcome", before.page)
    before.page.get_by_role("button", name="Sign in", exact=True).click()
    before.page.get_by_label("Password", exact=True).wait_for()
    look.at("sign-in", before.page)

    page = see(**options)
    expect(page.detector).to_be_visible()
    look.at("nothing-yet", page.page)
    page.use_camera()
    look.at("camera", page.page)
    page.take()
    page.wait_until_found()
    look.at("person", page.page)
    page.choose(ROOT / "LICENSE")
    page.alert.wait_for()
    look.at("failure", page.page)
    page.choose(image_files["chelsea"])
    page.wait_until_found()
    page.run_on_this_device()
    look.at("this-device", page.page)
    page.correct()
    page.page.get_by_role("button", name="Add a box").click()
    # Equal corrections are stored once, and may already be reviewed.
    page.page.get_by_role("spinbutton", name="Left").fill(str(10 + list(SCREENS).index(screen)))
    look.at("correcting", page.page)
    page.page.get_by_role("button", name="Send").click()
    page.status.filter(has_text="Thank you").wait_for()

    learn = LearnPage(page.page)
    learn.draw("4")
    learn.draw("2")
    expect(learn.guess).to_contain_text(re.compile(r"Version \d+ of the model reads your last drawing as"))
    look.at("learn", page.page)

    judge = see(person=site.reviewer, **options)
    judge.page.get_by_role("link", name="Feedback", exact=True).click()
    judge.status.filter(has_text="Sent by").wait_for()
    look.at("review", judge.page)
    assert {view: broken for view, broken in look.found.items() if broken} == {}


@pytest.mark.usefixtures("run")
@pytest.mark.parametrize("screen", SCREENS)
def test_the_views_of_runs_and_models(site, see, screen):
    """test_fleet.py looks at devices and sites."""
    look = Looking(screen)
    tab = see(person=site.operator, **SCREENS[screen]).page
    runs = RunsPage(tab)
    tab.locator("#compared figure").first.wait_for()
    tab.locator("#differences details").evaluate("details => { details.open = true }")
    look.at("runs", tab)
    runs.run("seen-again").click()
    tab.get_by_role("link", name="Start a run like this").click()
    expect(runs.estimate).to_contain_text("cost")
    look.at("run-like", tab)
    runs.list()
    runs.run("seen").click()
    tab.get_by_role("heading", name="Settings").wait_for()
    look.at("run", tab)
    runs.list()
    runs.fill(Differential_privacy="privacy")
    expect(runs.estimate).to_contain_text("epsilon")
    look.at("new-run", tab)
    with stored_training(site.api.cloud.federation.runs) as training:
        runs.list()
        tab.get_by_role("link", name="Central trainings").click()
        expect(tab.get_by_role("row").filter(has_text=training)).to_contain_text("promoted")
        look.at("trainings", tab)
        tab.get_by_role("row").filter(has_text=training).get_by_role(
            "link", name=re.compile(r"^Training \d+, ")
        ).click()
        expect(tab.locator("#training-status")).to_have_text("promoted endpoint e serves it")
        expect(tab.locator("figure").last.locator("polyline[points*=',']")).to_have_count(2)
        look.at("training", tab)
    open_tab(tab, "Tasks")
    tab.get_by_role("link", name="objects", exact=True).click()
    open_tab(tab, "Versions")
    expect(tab.get_by_role("table", name="Versions")).to_contain_text("SSD MobileNetV2")
    look.at("models", tab)
    tab.goto(f"{site.url}/#tasks/{TASK}/clients")
    expect(tab.locator("#at-task .figures")).to_contain_text(re.compile("Imported|Last changed"))
    look.at("data", tab)
    assert {view: broken for view, broken in look.found.items() if broken} == {}


def test_axe_finds_errors(visit):
    page = visit()
    page.page.get_by_role("button", name="Sign in", exact=True).evaluate("button => { button.textContent = '' }")
    assert any(finding.startswith("light: button-name") for finding in axe(page.page))
    # Such text is only visible on a light page.
    page.page.evaluate("() => document.documentElement.style.setProperty('--ink', '#111')")
    colours = [finding.partition(": ")[0] for finding in axe(page.page) if "color-contrast" in finding]
    assert set(colours) == {"dark"}
