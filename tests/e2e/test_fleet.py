"""An operator enrols and invites, suspends and revokes devices and sites."""

import json
import re
import shlex
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

import edgetrain
from edgetrain.cli.demos.see_page import open_tab
from tests.helpers.browser.keyboard import tab_to
from tests.helpers.browser.page import Watch
from tests.helpers.browser.runs_page import RunsPage
from tests.helpers.browser.site import SCREENS, Open, Site
from tests.helpers.browser.views import Looking
from tests.helpers.cloud.player import TASK, Player
from tests.helpers.cloud.shell import Shell


def found(tab: Page, name: str) -> Locator:
    """Search for a device or a site, and return its row."""
    tab.get_by_role("searchbox").fill(name)
    with tab.expect_response(lambda answer: f"prefix={name}" in answer.url):
        tab.get_by_role("searchbox").press("Enter")
    return tab.get_by_role("row").filter(has=tab.get_by_role("rowheader", name=name))


def test_a_device_from_its_code_to_its_revocation(
    site: Site, see: Open, player: Player, watch: Watch, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """On a phone's screen. The changes are made by keyboard."""
    monkeypatch.setenv("EDGETRAIN_DEVICE_DIR", str(tmp_path / "device"))
    tab = see(person=site.operator, **SCREENS["phone"]).page
    look = Looking("phone")
    open_tab(tab, "Devices")
    enrol(tab, "porch")
    Shell(player.cloud.data_dir).run(*shlex.split(tab.get_by_role("dialog").locator("pre").inner_text())[1:])
    tab.get_by_role("button", name="Close", exact=True).click()
    row = found(tab, "porch")
    expect(row).to_contain_text("enrolled")
    assert look.at("devices", tab) == []

    watch.expect("409")
    enrol(tab, "porch")
    expect(tab.get_by_role("dialog").get_by_role("alert")).to_contain_text("The service refused this:")
    tab.keyboard.press("Escape")

    tab_to(tab, tab.get_by_role("button", name="Suspend porch"))
    tab.keyboard.press("Enter")
    expect(row).to_contain_text("suspended")
    expect(tab.get_by_role("button", name="Restore porch")).to_be_focused()
    tab.keyboard.press("Enter")
    expect(row).to_contain_text("enrolled")

    tab_to(tab, tab.get_by_role("button", name="Revoke porch"))
    tab.keyboard.press("Enter")
    expect(tab.get_by_role("button", name="Cancel")).to_be_focused()
    assert look.at("revoke", tab) == []
    tab_to(tab, tab.get_by_label("Type the device's name"))
    tab.keyboard.type("por\n")
    assert not [url for url in watch.requests if url.endswith("/revoke")]
    tab.keyboard.type("ch\n")
    expect(row).to_contain_text("revoked")
    tab.reload()
    expect(found(tab, "porch")).to_contain_text("revoked")
    expect(row.get_by_role("button")).to_have_count(0)


def test_a_fleet_from_its_code_to_its_revocation(site: Site, see: Open, player: Player, tmp_path: Path) -> None:
    tab = see(person=site.operator, **SCREENS["phone"]).page
    shell = Shell(player.cloud.data_dir)
    open_tab(tab, "Devices")
    enrol(tab, "valves", "3")
    words = shlex.split(tab.get_by_role("dialog").locator("pre").inner_text())[1:]
    for folder in ("first", "second"):
        shell.run(*words, "--folder", str(tmp_path / folder))
    tab.get_by_role("button", name="Close", exact=True).click()
    rows = found(tab, "valves")
    rows.first.get_by_role("button", name="Rename").click()
    tab.get_by_label("New name").fill("valves-north")
    tab.get_by_role("dialog").get_by_role("button", name="Rename").click()
    expect(rows.first).to_contain_text("valves-north")
    assert Looking("phone").at("fleet", tab) == []
    for change, state in (("Suspend", "suspended"), ("Restore", "enrolled"), ("Revoke", "revoked")):
        tab.get_by_role("button", name="Manage fleet valves").first.click()
        tab.get_by_label("What to do").select_option(label=change)
        confirmation = tab.get_by_label("Type the fleet's name")
        expect(confirmation).to_be_visible(visible=change == "Revoke")
        if change == "Revoke":
            confirmation.fill("valves")
        tab.get_by_role("button", name="Change all").click()
        expect(rows).to_contain_text([state, state])


def enrol(tab: Page, name: str, count: str = "") -> None:
    tab.get_by_role("button", name="Enrol a device").click()
    tab.get_by_label("Name of the device").fill(name)
    tab.get_by_label("Number of devices").fill(count)
    tab.get_by_role("button", name="Create its code").click()


def test_a_site_from_its_invitation_to_its_revocation(site: Site, see: Open, player: Player, tmp_path: Path) -> None:
    assert player.federation
    tab = see(person=site.operator).page
    open_tab(tab, "Sites")
    tab.get_by_role("button", name="Invite a site").click()
    tab.get_by_label("Name", exact=True).fill("north")
    tab.get_by_label("Tasks", exact=True).fill(TASK)
    tab.get_by_role("button", name="Create the invitation").click()
    with tab.expect_download() as saving:
        tab.get_by_role("button", name="Save north.json").click()
    saving.value.save_as(tmp_path / "north.json")
    assert list(json.loads((tmp_path / "north.json").read_text())["tasks"]) == [TASK]
    tab.get_by_role("button", name="Close", exact=True).click()
    policy = edgetrain.new_site(tmp_path / "north.json", str(tmp_path), file=tmp_path / "site.toml").file
    policy.write_text(policy.read_text().replace("\nmask_keeper", "\n# mask_keeper"))  # a single site cannot mask
    edgetrain.open_site(policy).join()
    row = found(tab, "north")
    expect(row).to_contain_text("its own server")
    expect(row).to_contain_text("no recent work")
    expect(row).to_contain_text("0 of 8")
    expect(row).to_contain_text("not required")
    assert Looking("desktop").at("sites", tab) == []

    runs = RunsPage(tab)
    with tab.expect_request(lambda request: '"sites":["north"]' in (request.post_data or "")):
        runs.fill(Who_trains="sites")
    expect(runs.estimate).to_contain_text("No estimate:")
    expect(runs.estimate).to_contain_text("The privacy budget of north goes from epsilon 0 to ")

    edgetrain.open_site(policy).peer("south", "0pfH5bGYxNiGHmnBbwpQ3oraGxWeTI156USqHhyIUl8=")
    open_tab(tab, "Sites")
    expect(row).to_contain_text("among peers")
    tab.get_by_role("button", name="Suspend north").click()
    expect(row).to_contain_text("suspended")
    tab.get_by_role("button", name="Revoke north").click()
    tab.get_by_label("Type the site's name").fill("north")
    tab.get_by_role("dialog").get_by_role("button", name="Revoke").click()
    expect(row).to_contain_text("left or revoked")

    open_tab(tab, "Changes")
    changes = tab.get_by_role("table", name="Changes").get_by_role("row")
    expect(changes.nth(1)).to_contain_text(re.compile(f"Revoked the site north\\..*{site.operator}"))
    expect(changes.nth(2)).to_contain_text("Suspended the site north.")
    assert Looking("desktop").at("changes", tab) == []
    shown = Shell(player.cloud.data_dir).run("users", "changes", "--last", "1").stdout
    assert re.search(rf"{site.operator} \(person\) +Revoked the site north\.", shown)
    checked = Shell(player.cloud.data_dir).run("doctor").stdout
    assert re.search(f"warn  operators: no second factor: .*{site.operator}", checked)
