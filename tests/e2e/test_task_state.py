"""The screens that show a task's state: their requests, that they stay current, and that the command agrees."""

import re
from datetime import UTC, datetime, timedelta
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Page, expect

import edgetrain
from edgetrain.aws import row_keys
from edgetrain.storage.rows import TableRows
from tests.helpers.browser.runs_page import figure
from tests.helpers.browser.site import Open, Site
from tests.helpers.browser.views import look_at
from tests.helpers.cloud.player import TASK, Player
from tests.helpers.cloud.shell import Shell
from tests.helpers.fakes.task_facts import answer_with, offer, state_of, with_clients, with_versions

RUNS = ("state-first", "state-second")


@pytest.fixture(scope="module")
def versions(site: Site, player: Player) -> list[int]:
    """Publish two versions, each by its own run."""
    for name in RUNS:
        assert player.play(name, rounds=1, clients_per_round=2).status == "SUCCEEDED"
    deployment = edgetrain.connect(data_dir=site.api.cloud.data_dir, progress=False)
    return [deployment.state(TASK).tasks[0].newest.version - back for back in (1, 0)]


def update(tab: Page) -> None:
    """Let a screen do now what it does by itself within a minute."""
    tab.evaluate("() => document.dispatchEvent(new Event('visibilitychange'))")


def test_each_screen_takes_at_most_two_requests(site: Site, see: Open, versions: list[int]) -> None:
    tab = see(person=site.operator).page
    tab.clock.install()
    tab.goto(f"{site.url}/#changes")
    expect(tab.locator("#at-changes .card").first).to_be_visible()
    tab.wait_for_load_state("networkidle")
    tab.clock.pause_at(datetime.now(UTC) + timedelta(seconds=1))  # so that a slow machine counts no update
    asked: list[str] = []
    tab.on("request", lambda request: asked.append(urlsplit(request.url).path) if "/api/" in request.url else None)
    of_versions = {"/api/state", f"/api/models/{TASK}/versions"}
    first, second = RUNS
    a_run = re.compile(r"Run \d+, ")
    screens = {
        "overview": ({"/api/state"}, "table[aria-label=Tasks]", a_run),
        f"tasks/{TASK}": (of_versions, ".task-figures", a_run),
        f"tasks/{TASK}/versions": (of_versions, "td[data-title=Origin]", a_run),
        f"tasks/{TASK}/versions/v.{versions[0]}": (of_versions, ".card:has(h2:text-is('Lineage'))", a_run),
        f"tasks/{TASK}/clients": ({"/api/plans/options", "/api/devices"}, "#at-task .figures", "Last changed"),
        f"compare/{first},{second}": ({"/api/runs", f"/api/runs/{first}"}, "#differences", "Settings"),
        f"runs/{first}": ({f"/api/runs/{first}", f"/api/runs/{first}/details"}, "#run-figures", "cost"),
        f"new-run/{first}": ({"/api/plans/options", "/api/plans"}, "#estimate", "cost"),
        "trainings": ({"/api/trainings"}, "#at-watch", "All trainings"),
        "devices": ({"/api/devices"}, "#at-devices", "Name begins with"),
    }
    for link, (paths, part, words) in screens.items():
        asked.clear()
        tab.goto(f"{site.url}/#{link}")
        expect(tab.locator(part).first).to_contain_text(words)
        assert sorted(asked) == sorted(paths), (link, asked)


def test_versions_follows_a_schedule_and_a_rollback_and_the_command_agrees(
    site: Site, see: Open, versions: list[int]
) -> None:
    shell = Shell(site.api.cloud.data_dir)
    deployment = edgetrain.connect(data_dir=site.api.cloud.data_dir, progress=False)
    first, second = versions
    tab = see(person=site.operator).page
    tab.goto(f"{site.url}/#tasks/{TASK}/versions")
    cards = tab.locator("#schedules")
    expect(cards).to_contain_text("Set a schedule")
    deployment.schedules.set(TASK, every="7d", monthly_dollars=5)
    try:
        update(tab)
        expect(cards.locator("#pause-retrain")).to_have_text("Pause")
        deployment.schedules.pause(TASK)
        update(tab)
        expect(cards).to_contain_text("An operator has paused it.")
        for version in versions:
            deployment.models.rollout(TASK, version, force=True)
        deployment.models.rollback(TASK)
        update(tab)
        expect(cards).to_contain_text(f"It is paused, because version {second} was rolled back.")
        expect(tab.get_by_role("rowheader", name=f"Version {second} ")).to_contain_text("rolled back")
        expect(tab.get_by_role("rowheader", name=f"Version {first} ")).to_contain_text("rolled out")
        look_at("versions-rolled-back", tab)
        tab.get_by_role("button", name=f"Details: version {second}", exact=True).click()
        expect(tab.locator("#version-uses")).to_have_text("rolled back")
        look_at("version-rolled-back", tab)
        with tab.expect_response(f"**/state?task={TASK}") as response:
            tab.goto(f"{site.url}/#tasks/{TASK}")
        assert shell.json("tasks", "state", TASK) == response.value.json()
    finally:
        deployment.schedules.remove(TASK)
        # Other tests expect a task without a roll-out.
        table = TableRows(site.api.cloud.connection.client("dynamodb"), site.api.outputs.ledger_table)
        table.delete(row_keys.DYNAMO_ROLLOUTS, TASK)


def test_the_list_and_the_overview_show_the_offered_version_and_a_suspended_fleet(site: Site, see: Open) -> None:
    state = state_of(
        {"task": "objects"} | with_versions(7, None, offer(1), rolled_back=7) | with_clients(3, suspended=3)
    )
    tab = see(person=site.operator).page
    tab.route(lambda url: urlsplit(url).path == "/api/state", lambda route: route.fulfill(json=answer_with(state)))
    tab.goto(f"{site.url}/#overview")
    row = tab.get_by_role("row").filter(has=tab.get_by_role("link", name="objects", exact=True))
    expect(row).to_contain_text(re.compile(r"rolled outVersion 1 \(newest: 7\)Accuracy 91\.0.%3 devices, suspended"))
    row.get_by_role("link").click()
    expect(figure(tab, "On devices")).to_contain_text(re.compile(r"Version 1Accuracy 91\.0"))
    expect(figure(tab, "Data and clients")).to_contain_text("3 devices, suspended")
    expect(tab.locator(".next-step")).to_contain_text("The devices are suspended")
    look_at("task-suspended", tab)
