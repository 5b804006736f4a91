"""The list of tasks, and a task's first screen from its first device to a roll-out."""

import re
import shlex
import uuid
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from playwright.sync_api import Locator, Page, expect

import edgetrain
from edgetrain.server.api.task_state.messages import Gap
from tests.helpers.browser.keyboard import tab_to
from tests.helpers.browser.site import DESKTOP, PHONE, Open, Site
from tests.helpers.browser.views import look_at
from tests.helpers.cloud.shell import Shell
from tests.helpers.fakes.task_facts import answer_with, state_of, with_clients, with_run, with_versions
from tests.helpers.project import ROOT

PUMPS = ROOT / "examples" / "pumps"


def find_step(tab: Page) -> Locator:
    """Return the control of the next step. Using it fails if there are several."""
    return tab.get_by_role("region", name="Next step").locator("a, button")


def find_answer(tab: Page, name: str) -> Locator:
    return tab.locator(".task-figures > div").filter(has=tab.locator(f"dt:text-is('{name}')")).locator("dd")


def take_step(tab: Page, action: str) -> None:
    """Take the next step by keyboard, and confirm its dialog."""
    expect(find_step(tab)).to_have_text(action)
    tab_to(tab, find_step(tab))
    tab.keyboard.press("Enter")
    tab.get_by_role("dialog").locator("[type=submit]").press("Enter")


def roll_out_in_two_steps(tab: Page) -> None:
    """Offer version 2 to half of the devices, on a small phone, and then to all."""
    expect(find_step(tab)).to_have_text("Roll out version 2")
    tab.set_viewport_size({"width": 390, "height": 600})
    find_step(tab).click()
    confirm = tab.get_by_role("dialog").locator("[type=submit]")
    expect(confirm).to_be_in_viewport(ratio=1)
    look_at("task-roll-out", tab)
    confirm.click()
    expect(find_answer(tab, "Needs a person")).to_contain_text("until it is extended or rolled back")
    look_at("task-partly", tab)
    take_step(tab, "Extend the roll-out")
    expect(find_answer(tab, "On devices")).to_contain_text(re.compile("^Version 2.*Offered to all of them"))


def test_the_next_step_leads_from_a_new_task_to_a_roll_out(site: Site, see: Open, tmp_path: Path) -> None:
    task = f"pumps-{uuid.uuid4().hex[:4]}"
    file = tmp_path / "task.py"
    shell = Shell(site.api.cloud.data_dir)
    shell.run("tasks", "new", task, "--sample", str(PUMPS / "sample.csv"), "--out", str(file))
    shell.run("tasks", "build", str(file), "--out", str(tmp_path / "built"))
    tab = see(person=site.operator).page
    tab.goto(f"{site.url}/#overview")
    expect(tab.get_by_role("row").filter(has_text=task)).to_contain_text("no clients")
    tab.get_by_role("link", name=task).click()
    expect(find_step(tab)).to_have_text("Add devices")
    look_at("task-new", tab)
    take_step(tab, "Add devices")
    lines = tab.get_by_role("dialog").locator("pre").first.inner_text()
    expect(tab.get_by_role("dialog").locator("pre code")).to_have_count(2)
    assert len(lines.splitlines()) == 2
    look_at("task-code", tab)
    enrolment = shlex.split(lines.splitlines()[0])[1:]
    tab.keyboard.press("Escape")

    deployment = edgetrain.connect(data_dir=site.api.cloud.data_dir, progress=False)
    with ExitStack() as running:
        devices = []
        for name in ("north", "south"):
            folder = tmp_path / name
            shell.run(*enrolment, "--folder", str(folder))
            devices.append(running.enter_context(edgetrain.Device(task, folder, train=PUMPS / name, every=1)))
        expect(find_answer(tab, "Data and clients")).to_contain_text(
            "2 devices300 examples The data stay on the devices."
        )
        expect(find_step(tab)).to_have_attribute("href", f"#tasks/{task}/runs/new")
        find_step(tab).click()
        tab.get_by_text("More settings").click()
        expect(tab.get_by_label("Seed", exact=True)).to_be_visible()
        for needs_import in ("Patience", "Imported clients that test each model"):
            expect(tab.get_by_label(needs_import)).to_be_disabled()
            expect(tab.get_by_label(needs_import)).to_be_hidden()
        tab.go_back()

        deployment.federate(task, rounds=2).wait()
        tab.reload()
        take_step(tab, "Roll out version 1")
        accuracy = deployment.models.show(task, 1).metrics["accuracy"]
        expect(find_answer(tab, "On devices")).to_contain_text(f"Version 1Accuracy {100 * accuracy:.1f} %")
        expect(find_step(tab)).to_be_focused()
        expect(find_step(tab)).to_have_text("Set a schedule")
        assert [device.update() for device in devices] == [1, 1]
        fleet = tab.get_by_role("list", name="Devices by version and health")
        expect(fleet).to_have_text(re.compile(r"^Version 1 rolled out2 devices2 healthy"))
        deployment.federate(task, rounds=2).wait()
        tab.reload()
        expect(find_answer(tab, "On devices")).to_have_text(
            re.compile(rf"^Version 1Accuracy {100 * accuracy:.1f}\s% Offered to all of them")
        )
        take_step(tab, "Compare version 2")
        expect(tab.locator("#comparison")).to_contain_text("Both were measured on the devices", timeout=120_000)
        look_at("task-compared", tab)
        tab.keyboard.press("Escape")
        roll_out_in_two_steps(tab)
        accuracy = deployment.models.show(task, 2).metrics["accuracy"]
    expect(find_answer(tab, "Running")).to_contain_text("No run")
    expect(find_answer(tab, "Needs a person")).to_contain_text("Nothing")
    expect(tab.get_by_role("figure", name="Accuracy")).to_contain_text(f"{100 * accuracy:.1f} %")
    look_at("task", tab)
    take_step(tab, "Set a schedule")
    expect(find_step(tab)).to_have_text("Show the devices")
    deployment.models.promote(task, 1)
    tab.reload()
    take_step(tab, "Promote version 2")
    expect(find_answer(tab, "Live")).to_contain_text(f"Version 2Accuracy {100 * accuracy:.1f} %")
    expect(find_step(tab)).to_be_focused()
    expect(find_step(tab)).to_have_text("Try the model")
    expect(find_answer(tab, "Running")).to_contain_text("The next attempt is on")
    shell.run("schedule", task, "--remove")

    tab.reload()
    for screen in (PHONE, DESKTOP):
        tab.set_viewport_size(screen)
        for part in (find_step(tab), tab.locator(".task-figures")):
            expect(part).to_be_in_viewport(ratio=1)


def make_responses(count: int) -> dict[str, Any]:
    """Return the API's responses for `count` tasks, by path. Two of three have a model, and one has a failed run."""
    runs = dict(zip(reversed(range(count)), ("SUCCEEDED", "RUNNING", "FAILED"), strict=False))
    states = []
    for at in range(count):
        facts = {"task": f"line-{at}", "title": f"Faults on line {at}", **with_clients(at)}
        facts |= with_versions(2, 2) if at % 3 else {}
        facts |= with_run(runs[at]) if at in runs else {}
        states.append(state_of(facts))
    return {"/state": answer_with(*states)}


def open_home(site: Site, tab: Page, responses: dict[str, Any]) -> list[str]:
    """Open the list of tasks with these responses, and return the list that collects its requests."""
    requests: list[str] = []
    tab.goto(f"{site.url}/#handwriting")
    expect(tab.locator("#guess-words")).not_to_be_empty()  # that place has made its own requests
    tab.on("request", lambda request: requests.append(request.url) if "/api/" in request.url else None)
    tab.route(
        lambda url: urlsplit(url).path.removeprefix("/api") in responses,
        lambda route: route.fulfill(json=responses[urlsplit(route.request.url).path.removeprefix("/api")]),
    )
    tab.goto(f"{site.url}/#overview")
    return requests


def test_without_a_task_the_list_gives_the_command_that_makes_one(site: Site, see: Open) -> None:
    tab = see(person=site.operator).page
    open_home(site, tab, make_responses(0))
    expect(tab.locator("#home-state pre").first).to_contain_text("edgetrain tasks new")
    look_at("tasks-none", tab)


def test_fifty_tasks_take_one_request_and_the_troubled_one_comes_first(site: Site, see: Open) -> None:
    tab = see(person=site.operator).page
    requests = open_home(site, tab, make_responses(50))
    rows = tab.get_by_role("table", name="Tasks").locator("tbody tr")
    expect(rows).to_have_count(50)
    assert len(requests) == 1
    expect(rows.first).to_contain_text(re.compile(r"line-47.*needs attentionVersion 2Accuracy 92\.0.%47 devices"))
    expect(rows.nth(1)).to_contain_text(re.compile("line-48.*running"))
    look_at("tasks-fifty", tab)

    tab_to(tab, tab.get_by_role("searchbox"))
    tab.keyboard.type("LINE 4")
    expect(tab.locator("#tasks-count")).to_have_text("11 of 50 tasks.")
    tab.get_by_role("button", name="New task").press("Enter")
    expect(tab.get_by_role("dialog")).to_contain_text("edgetrain tasks new")


def test_a_source_that_cannot_be_read_is_named(site: Site, see: Open) -> None:
    gap = Gap(source="attention", sentence="Drift and alarms cannot be shown.")
    state = state_of({"task": "objects", "gaps": (gap,), **with_versions(1, 1)})
    tab = see(person=site.operator).page
    tab.route("**/state?*", lambda route: route.fulfill(json=answer_with(state)))
    tab.goto(f"{site.url}/#tasks/objects")
    expect(tab.locator("#at-task")).to_contain_text(gap.sentence)
    expect(find_answer(tab, "Live")).to_contain_text("Version 1")
    expect(find_answer(tab, "Needs a person")).to_have_text("Unknown")
    expect(find_step(tab)).to_have_text("Try again")
