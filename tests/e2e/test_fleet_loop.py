"""Once a task exists, an operator takes three real devices from a code to a second version and a schedule,
in the browser.
"""

import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pandas as pd
import pytest
from playwright.sync_api import Locator, Page, expect

import edgetrain
from edgetrain.contracts.devices import StagePlan
from edgetrain.sdk.deployment import Deployment
from edgetrain.server.state.schedules import is_rollout_allowed
from edgetrain.server.state.trained_tasks import is_trained
from tests.helpers.browser.keyboard import tab_to
from tests.helpers.browser.page import Watch
from tests.helpers.browser.runs_page import figure
from tests.helpers.browser.site import DESKTOP, PHONE, Open, Site
from tests.helpers.browser.views import look_at
from tests.helpers.cloud.shell import Shell
from tests.helpers.project import ROOT

TASK = "loop"
PLACES = ("north", "south", "west")
PUMPS = ROOT / "examples" / "pumps"
#: A shell would split or expand this, unless the page quotes it.
EXAMPLES = "checked $rows"
RUN_MS = 180_000


@pytest.fixture
def operator(site: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Deployment]:
    """Make the task, which is all that needs a terminal, and give each device its files."""
    monkeypatch.chdir(tmp_path)
    shell = Shell(site.api.cloud.data_dir, tmp_path)
    shell.run("tasks", "new", TASK, "--sample", str(PUMPS / "sample.csv"))
    shell.run("tasks", "build", f"{TASK}.py")
    assert is_trained(site.api.cloud.federation.models, TASK)
    rows = pd.concat(map(pd.read_csv, sorted(PUMPS.glob("*/checked.csv"))))
    rows.iloc[::7, -1] = rows.iloc[::7, -1].map({"ok": "worn", "worn": "ok"})  # so that no version is perfect
    for index, place in enumerate(PLACES):
        (tmp_path / place / EXAMPLES).mkdir(parents=True)
        (tmp_path / place / "input").mkdir()
        rows[index :: len(PLACES)].to_csv(tmp_path / place / EXAMPLES / "rows.csv", index=False)
    deployment = edgetrain.connect(data_dir=site.api.cloud.data_dir, progress=False)
    yield deployment
    if deployment.schedules.list(TASK).schedules:
        deployment.schedules.remove(TASK)
    deployment.devices.revoke(TASK, fleet=True)


def paste(lines: str, folder: Path, stack: ExitStack) -> "subprocess.Popen[bytes]":
    """Give the copied lines to a device's shell. It only asks for work more often than usual."""
    command = f'edgetrain() {{ {shlex.quote(sys.executable)} -m edgetrain "$@"; }}\n{lines} --every 1'
    log = stack.enter_context((folder / "log").open("w"))
    process = subprocess.Popen(["sh", "-ec", command], cwd=folder, stdout=log, stderr=log, start_new_session=True)
    stack.callback(stop, process)
    return process


def stop(process: "subprocess.Popen[bytes]") -> None:
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def press(tab: Page, target: Locator) -> None:
    """Reach a button or a link with the keyboard, and press it."""
    target.wait_for()
    tab_to(tab, target)
    tab.keyboard.press("Enter")


def press_button(tab: Page, name: str) -> None:
    dialog = tab.get_by_role("dialog")
    press(tab, (dialog if dialog.count() else tab).get_by_role("button", name=name, exact=True))


def open_dialog(tab: Page, button: str) -> Locator:
    press_button(tab, button)
    tab.get_by_role("dialog").wait_for()
    return tab.get_by_role("dialog")


def open_section(tab: Page, name: str) -> None:
    press(tab, tab.get_by_role("navigation", name="Sections").get_by_role("link", name=name))


def train(tab: Page, rounds: int, version: int) -> None:
    press(tab, tab.get_by_role("link", name="Train", exact=True))
    if version == 1:
        tab.get_by_label("Devices and browsers per round").fill("50")
        expect(tab.locator("#estimate")).to_contain_text("Each round wants 50 devices, and this task has only 3.")
        look_at("loop-too-many", tab)
        tab.get_by_label("Devices and browsers per round").fill("3")
    tab.get_by_label("Rounds", exact=True).fill(str(rounds))
    tab.locator("#estimate:not([aria-busy])").wait_for()
    open_dialog(tab, "Start")
    press_button(tab, "Start the run")
    expect(tab.locator("#run-status")).to_contain_text(f"version {version}", timeout=RUN_MS)
    if version == 1:
        by_class = tab.get_by_role("table", name="Results by class")
        by_class.wait_for()
        look_at("loop-finished", tab)
        tab.set_viewport_size(PHONE)
        assert by_class.evaluate("table => table.offsetWidth <= table.parentElement.clientWidth")
        tab.set_viewport_size(DESKTOP)
    press(tab, tab.get_by_role("link", name=f"Use version {version}"))


def add_devices(tab: Page, folder: Path, stack: ExitStack) -> "list[subprocess.Popen[bytes]]":
    tab.get_by_role("button", name="Add devices").wait_for()
    look_at("loop-empty", tab)
    dialog = open_dialog(tab, "Add devices")
    tab.get_by_label("Number of devices").fill("3")
    look_at("loop-add", tab)
    press_button(tab, "Create its code")
    tab.get_by_label("Folder of labelled examples").fill(EXAMPLES)
    tab.get_by_label("Folder for its key").fill("key")
    press_button(tab, "Copy")
    expect(dialog.get_by_role("button", name="Copied")).to_be_visible()
    lines = tab.evaluate("navigator.clipboard.readText()")
    assert len(lines.splitlines()) == 2
    processes = [paste(lines, folder / place, stack) for place in PLACES[:2]]
    expect(dialog).to_contain_text("2 devices enrolled: loop-", timeout=RUN_MS)
    look_at("loop-code", tab)
    press_button(tab, "Close")
    processes.append(paste(lines, folder / PLACES[2], stack))  # it has to appear in the list by itself
    expect(tab.locator("td[data-title=Examples]")).to_have_text(["100"] * 3, timeout=RUN_MS)
    for number in range(1, 4):
        press(tab, tab.get_by_role("button", name="Rename loop-").first)
        tab.get_by_label("New name").fill("pump one")
        assert "without spaces" in tab.get_by_label("New name").evaluate("field => field.validationMessage")
        tab.get_by_label("New name").fill(f"pump-{number}")
        tab.keyboard.press("Enter")
        expect(tab.get_by_role("link", name=f"pump-{number}")).to_be_visible()
    return processes


def release_two_versions(tab: Page, operator: Deployment) -> None:
    train(tab, 2, 1)
    open_dialog(tab, "Roll out: version 1")
    press_button(tab, "Roll out")
    expect(figure(tab, "devices")).to_contain_text("version 1")
    train(tab, 4, 2)
    dialog = open_dialog(tab, "Compare: version 2")
    look_at("loop-compare", tab)
    press_button(tab, "Measure both on the devices")
    expect(tab.locator("#comparison")).to_contain_text("Both were measured on the devices", timeout=RUN_MS)
    look_at("loop-compared", tab)
    summary = tab.locator("#comparison p").first.inner_text()
    for version in (1, 2):  # the same devices measured each version at the end of its own run
        accuracy = operator.models.show(TASK, version).metrics["accuracy"]
        assert f"{accuracy * 100:.1f}" in summary
    press_button(tab, "Close")
    open_dialog(tab, "Roll out: version 2")
    expect(dialog).to_contain_text("Both were measured on the devices")
    expect(tab.get_by_label("Per cent")).to_have_value("33")
    tab.get_by_label("Per cent").fill("1")
    expect(tab.locator("#reach")).to_contain_text("This reaches 1 of 3 devices.")
    look_at("loop-share", tab)
    confirm_rollout(tab)
    expect(figure(tab, "devices")).to_have_text(re.compile(r"^version 2offered to .*\(1 at the roll-out"))

    # Another operator changes the roll-out while a dialog is open.
    open_dialog(tab, "Roll out: version 1")
    expect(dialog).to_contain_text("This is older than version 2")
    operator.models.rollout(TASK, 2)
    confirm_rollout(tab)
    expect(tab.locator("#notice")).to_contain_text("version 2 is now rolled out to all devices")
    expect(dialog).to_have_count(0)
    expect(figure(tab, "devices")).to_contain_text("version 2offered to 100 %")
    look_at("loop-stale", tab)
    expect(tab.locator("#models-status")).to_be_empty()


def confirm_rollout(tab: Page) -> None:
    for box in tab.get_by_role("dialog").locator("[type=checkbox][required]").all():
        box.check()
    press_button(tab, "Roll out")


def set_schedule(tab: Page, site: Site, operator: Deployment) -> None:
    open_dialog(tab, "Set a schedule")
    tab.get_by_label("Time between attempts").fill("2")
    tab.get_by_label("Dollars a month").fill("3")
    tab.get_by_label("Rounds", exact=True).fill("2")
    tab.get_by_label("Roll each version out").check()
    tab.get_by_label("Percentages").fill("50, 100")
    look_at("loop-schedule-form", tab)
    press_button(tab, "Set the schedule")
    expect(tab.locator("#schedules")).to_contain_text("compared with the live one on the devices")
    expect(figure(tab, "this month")).to_contain_text("of $3.00")
    look_at("loop-versions", tab)
    (entry,) = operator.schedules.list(TASK).schedules
    assert (entry.schedule.every_seconds, entry.schedule.input["rounds"]) == (2 * 86_400, 2)
    assert entry.schedule.rollout == StagePlan(percents=(50, 100), wait_seconds=86_400)
    assert is_rollout_allowed(site.api.cloud.federation.models, TASK, entry.schedule.rollout)
    press_button(tab, "Pause: scheduled retraining")
    expect(tab.get_by_role("button", name="Resume: scheduled retraining")).to_be_focused()
    assert operator.schedules.list(TASK).schedules[0].schedule.is_paused
    tab.keyboard.press("Enter")
    expect(tab.locator("#schedule-status")).to_have_text("The schedule is resumed.")
    assert operator.schedules.list(TASK).schedules == (entry,)
    stages = {"stages": "50,100"}
    by_command = operator.schedules.set(TASK, every="2d", monthly_dollars=3, rounds=2, **stages).schedule
    assert by_command.model_dump(exclude={"set_at"}) == entry.schedule.model_dump(exclude={"set_at"})


@pytest.mark.timeout(900)
def test_three_devices_from_a_code_to_a_schedule(
    site: Site, see: Open, watch: Watch, operator: Deployment, tmp_path: Path
) -> None:
    watch.expect("409")  # the roll-out from a stale dialog
    tab = see(person=site.operator, permissions=["clipboard-read", "clipboard-write"]).page
    tab.goto(f"{site.url}/#tasks/{TASK}/clients")
    with ExitStack() as stack:
        processes = add_devices(tab, tmp_path, stack)
        release_two_versions(tab, operator)
        set_schedule(tab, site, operator)
        open_section(tab, "Clients")
        expect(tab.locator("td[data-title=Model]")).to_have_text(["Version 2healthy"] * 3, timeout=RUN_MS)
        stop(processes[0])
        operator.federate(TASK, rounds=1, device_wait_seconds=10, devices=3, min_clients=2).wait()
    absent = tab.get_by_role("row").filter(has_text="absent")
    expect(absent).to_contain_text("it has missed a round")
    look_at("loop-devices", tab)

    name = absent.get_by_role("link").inner_text()
    press(tab, absent.get_by_role("link"))
    expect(tab.get_by_role("heading", level=1)).to_have_text(name)
    expect(figure(tab, "state")).to_contain_text("absent")
    states = tab.get_by_role("table", name="Versions and health").locator("tbody tr")
    expect(states.filter(has_text="healthy").locator("td[data-title=Version]")).to_have_text(["Version 2", "Version 1"])
    rounds = tab.get_by_role("table", name="Rounds")
    expect(rounds.get_by_role("rowheader")).to_have_text([re.compile("Run 2, "), re.compile("Run 1, ")])
    expect(rounds.locator("td[data-title='Updates counted']")).to_have_text(["4", "2"])
    history = [re.compile(rf"^Renamed the device \S+ to {name}\.$"), re.compile(r"^Enrolled the device \S+\.$")]
    expect(tab.locator("td[data-title=What]")).to_have_text(history)
    look_at("loop-device", tab)
    for page in (f"tasks/{TASK}", "overview"):
        tab.goto(f"{site.url}/#{page}")
        expect(tab.locator(".attention:visible")).to_contain_text(f"Device {name}It is absent")
        look_at(f"loop-absent-{page.split('/')[0]}", tab)
    tab.goto(f"{site.url}/#changes")
    expect(tab.locator("#at-changes").get_by_role("link", name="Run 2", exact=True).first).to_be_visible()
    look_at("loop-changes", tab)
    tab.goto(f"{site.url}/#tasks/{TASK}/versions")
    expect(figure(tab, "devices")).to_contain_text("version 2offered")
    operator.models.rollback(TASK)
    tab.evaluate("document.dispatchEvent(new Event('visibilitychange'))")  # as when the user returns to the tab
    expect(figure(tab, "devices")).to_contain_text("version 1offered")
    recorded = {
        one["action"] for one in Shell(site.api.cloud.data_dir).json("users", "changes", "--last", "15")["changes"]
    }
    assert {"SetSchedule", "SetScheduleStages", "PauseSchedule", "ResumeSchedule", "CompareVersions"} <= recorded
