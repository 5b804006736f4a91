"""Seeded sequences of an operator's actions on real devices: after each, all screens and the devices agree.

`--life-seeds N` adds N longer sequences.
"""

import re
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import pandas as pd
import pytest
from playwright.sync_api import Page, expect

import edgetrain
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.browser.runs_page import figure
from tests.helpers.browser.site import Open, Site
from tests.helpers.cloud.shell import Shell
from tests.helpers.project import ROOT
from tests.helpers.task_life.devices import DeviceProcess
from tests.helpers.task_life.entrances import RUN_MS, Entrances
from tests.helpers.task_life.model import DEVICES, Model, plan_steps

PUMPS = ROOT / "examples" / "pumps"
#: A seed whose few steps have every kind of action, and a rollback on the page that pauses a schedule.
SHORT = (50, 13)
LONG_STEPS = 30


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    longer = [(1000 + number, LONG_STEPS) for number in range(metafunc.config.getoption("--life-seeds"))]
    if "seed" in metafunc.fixturenames:
        metafunc.parametrize(("seed", "steps"), [SHORT, *longer])


@pytest.fixture
def entrances(site: Site, see: Open, seed: int, tmp_path: Path) -> Iterator[Entrances]:
    task = f"life{seed}"
    shell = Shell(site.api.cloud.data_dir, tmp_path)
    shell.run("tasks", "new", task, "--sample", str(PUMPS / "sample.csv"))
    shell.run("tasks", "build", f"{task}.py")
    deployment = edgetrain.connect(data_dir=site.api.cloud.data_dir, progress=False)
    yield Entrances(task, deployment, shell, see(person=site.operator).page, site.url)
    if deployment.schedules.list(task).schedules:
        deployment.schedules.remove(task)
    deployment.devices.revoke(task, fleet=True)


@pytest.fixture
def devices(entrances: Entrances, tmp_path: Path) -> Iterator[dict[str, DeviceProcess]]:
    task, shell, fleet = entrances.task, entrances.shell, entrances.deployment.devices
    code = fleet.enrol(task, count=len(DEVICES))
    rows = pd.concat(map(pd.read_csv, sorted(PUMPS.glob("*/checked.csv"))))
    with ExitStack() as stack:
        started = {}
        for index, name in enumerate(DEVICES):
            (tmp_path / name / "examples").mkdir(parents=True)
            rows[index :: len(DEVICES)].to_csv(tmp_path / name / "examples" / "rows.csv", index=False)
            said = shell.run("device", "enrol", "--api", code.api, "--code", code.code, "--folder", f"{name}/key")
            fleet.rename(re.search(r"as device (\S+)", said.stdout)[1], f"{task}-{name}")
            started[name] = DeviceProcess(shell, task, tmp_path / name, stack)
        eventually(
            lambda: entrances.deployment.state(task).tasks[0].clients.devices == len(DEVICES),
            "all devices ask for work",
            120,
            pause=LONG_PAUSE,
        )
        yield started


def ask_devices(devices: dict[str, DeviceProcess], model: Model) -> dict[str, int | None]:
    """Wait until the devices answer with the model's versions, and return each one's."""
    if model.offered is None:
        return dict.fromkeys(model.devices)

    def ask() -> dict[str, int | None] | None:
        asked = {name: devices[name].ask() for name in model.devices}
        versions = {name: devices[name].read_version(question) for name, question in asked.items()}
        return versions if Counter(versions.values()) == model.count_versions() else None

    return eventually(ask, f"the devices run {model.count_versions()}")


def check_state(entrances: Entrances, model: Model, versions: dict[str, int | None]) -> None:
    """Compare Python's answer with the model, and the command's with Python's."""
    task, deployment = entrances.task, entrances.deployment

    def read_reports() -> dict[int | None, int]:
        return {one.version: one.devices for one in deployment.state(task).tasks[0].devices.versions}

    eventually(lambda: read_reports() == model.count_versions(), "the devices have reported", pause=LONG_PAUSE)
    states = deployment.state(task)
    (state,) = states.tasks
    shown = [one and one.version for one in (state.newest, state.live, state.offered, state.rejected)]
    assert shown == [model.newest or None, model.live, model.offered, model.rolled_back]
    assert state.offered is None or state.offered.percent == model.percent
    assert (state.devices.total, state.devices.suspended) == (len(model.devices), len(model.suspended))
    assert state.clients.devices == model.trainers
    schedules = ["paused" if one.schedule.is_paused else "active" for one in state.schedules]
    assert schedules == ([model.schedule] if model.schedule else [])
    assert (state.running, state.gaps) == ((), ())
    needs = {need.code for need in state.needs}
    assert ("still_served" in needs) == (model.live is not None and model.live == model.rolled_back)
    assert ("rollout_partial" in needs) == (model.percent < 100)
    assert entrances.shell.json("tasks", "state", task) == states.model_dump(mode="json")
    listed = {one.name: one for one in deployment.devices.list().devices}
    reported = {name: [one.version for one in listed[f"{task}-{name}"].models] for name in model.devices}
    assert reported == {name: [version] for name, version in versions.items()}


def check_list(tab: Page, task: str, model: Model) -> None:
    row = tab.get_by_role("row").filter(has=tab.get_by_role("link", name=task, exact=True))
    in_use = model.live or model.offered or model.newest
    if in_use:
        expect(row.locator("td[data-title=Model]")).to_contain_text(re.compile(rf"^Version {in_use}\D"))
    clients = row.locator("td[data-title=Clients]")
    expect(clients).to_contain_text(f"{len(model.devices)} devices")
    (expect(clients).to_contain_text if model.suspended else expect(clients).not_to_contain_text)("suspended")


def check_overview(tab: Page, _task: str, model: Model) -> None:
    in_use = model.live or model.offered
    title = "On devices" if model.live is None and model.offered else "Live"
    expect(figure(tab, title)).to_contain_text(re.compile(f"^Version {in_use}" if in_use else "^No version"))
    expect(figure(tab, "Data and clients")).to_contain_text(f"{len(model.devices)} devices")
    schedule = {"active": "The next attempt", "paused": "The schedule is paused", None: "No run"}[model.schedule]
    expect(figure(tab, "Running")).to_contain_text(schedule)


def check_versions(tab: Page, _task: str, model: Model) -> None:
    if model.schedule is not None:
        button = "Pause" if model.schedule == "active" else "Resume"
        expect(tab.get_by_role("button", name=f"{button}: scheduled retraining")).to_be_visible()
    rows = tab.get_by_role("table", name="Versions").get_by_role("rowheader")
    expect(rows).to_have_count(model.newest)
    for version, row in zip(range(model.newest, 0, -1), rows.all(), strict=True):
        badges = {
            "live": version == model.live,
            "rolled out": version == model.offered and model.percent == 100,
            f"rolled out to {model.percent} %": version == model.offered and model.percent < 100,
            "on the other devices": version == model.previous and model.percent < 100,
            "rolled back": version == model.rolled_back,
        }
        expect(row.locator(".badge").filter(has_not_text="poor")).to_have_text([one for one in badges if badges[one]])


def check_clients(tab: Page, task: str, model: Model, versions: dict[str, int | None]) -> None:
    for name, version in versions.items():
        row = tab.get_by_role("row").filter(has=tab.get_by_role("link", name=f"{task}-{name}", exact=True))
        state = row.locator("td[data-title=State]")
        (expect(state).to_contain_text if name in model.suspended else expect(state).not_to_contain_text)("suspended")
        if version is not None:
            expect(row.locator("td[data-title=Model]")).to_contain_text(f"Version {version}")


def check_device_page(entrances: Entrances, name: str) -> None:
    """A device's page names its runs within two requests, and follows another operator's change."""
    tab, fleet = entrances.tab, entrances.deployment.devices
    device = next(one.device for one in fleet.list().devices if one.name == f"{entrances.task}-{name}")
    tab.goto("about:blank")
    asked = set()
    tab.on("request", lambda request: asked.add(urlsplit(request.url).path) if "/api/" in request.url else None)
    tab.goto(f"{entrances.url}/#devices/{device}")
    expect(tab.get_by_role("table", name="Versions and health")).to_be_visible()
    fleet.rename(device, f"{entrances.task}-moved")
    tab.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    expect(tab.get_by_role("heading", level=1)).to_have_text(f"{entrances.task}-moved")
    expect(tab.get_by_role("table", name="Changes")).to_contain_text(f"{entrances.task}-moved")
    assert asked == {"/api/devices", "/api/changes"}


def check_measuring(entrances: Entrances, version: int) -> None:
    """The defaults of Measure succeed on a task that has only devices."""
    tab = entrances.tab
    tab.goto(f"{entrances.url}/#tasks/{entrances.task}/versions/v.{version}")
    tab.get_by_role("button", name="Measure", exact=True).click()
    expect(tab.get_by_label("Measure it on").locator("option")).to_have_text(["Devices"])
    tab.get_by_role("dialog").get_by_role("button", name="Measure").click()
    expect(tab.locator("#run-badges")).to_contain_text("finished", timeout=RUN_MS)


def test_the_short_sequence_has_every_kind_of_action() -> None:
    actions = {step.action for step, _ in plan_steps(*SHORT)}
    assert actions >= {"train", "promote", "roll_out", "roll_back", "schedule", "pause", "suspend", "revoke"}


@pytest.mark.timeout(1800)
def test_screens_and_devices_agree(
    site: Site, see: Open, entrances: Entrances, devices: dict[str, DeviceProcess], seed: int, steps: int
) -> None:
    task = entrances.task
    # These tabs are another operator's, and are never reloaded.
    tabs = {}
    for link in ("overview", f"tasks/{task}", f"tasks/{task}/versions", f"tasks/{task}/clients"):
        tabs[link] = see(person=site.operator).page
        tabs[link].goto(f"{site.url}/#{link}")
    *state_tabs, clients_tab = tabs.values()
    model = Model()
    for number, (step, entrance) in enumerate(plan_steps(seed, steps), 1):
        print(f"step {number} by {entrance}: {step}")  # noqa: T201
        entrances.take(step, entrance)
        model.apply(step)
        versions = ask_devices(devices, model)
        check_state(entrances, model, versions)
        for tab in tabs.values():
            tab.evaluate("document.dispatchEvent(new Event('visibilitychange'))")  # as when the user returns to it
        for tab, check in zip(state_tabs, (check_list, check_overview, check_versions), strict=True):
            check(tab, task, model)
        check_clients(clients_tab, task, model, versions)
        assert [link for link, tab in tabs.items() if "`" in tab.locator("main").inner_text()] == []
    check_device_page(entrances, model.devices[0])
    if model.trainers == len(model.devices):
        check_measuring(entrances, model.newest)
