"""Everybody finds and downloads models. An operator promotes them, rolls them out and rolls them back."""

import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

import edgetrain
from edgetrain import keys
from edgetrain.cloud.registry import find_model
from edgetrain.cloud.ticks import invoke_tick
from edgetrain.contracts.devices import Rollout, StagePlan
from edgetrain.contracts.drift import ENDPOINT, Counts, CountsPart, Histogram, ReceivedCounts
from edgetrain.contracts.metrics import CONSTANT_AP50
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.storage.rows import TableRows
from tests.helpers.browser.page import Watch
from tests.helpers.browser.runs_page import figure
from tests.helpers.browser.site import Open, Site
from tests.helpers.browser.views import look_at
from tests.helpers.cloud.player import TASK, Player
from tests.helpers.fakes.schedules import store_schedule
from tests.helpers.fakes.task_facts import answer_with
from tests.helpers.pumps import make_pumps


def test_a_version_has_its_origin_and_its_files(site: Site, see: Open, player: Player, tmp_path: Path) -> None:
    assert player.play("origin", rounds=1, clients_per_round=2).status == "SUCCEEDED"
    version = find_model(player.federation, TASK)
    tab = see().page
    tab.goto(f"{site.url}/#models/{TASK}")
    row = tab.get_by_role("row").filter(has=tab.locator("a[href='#runs/origin']"))
    expect(row).to_contain_text(f"{version.metrics['accuracy']:.1%}".replace("%", " %"))
    expect(row.get_by_role("button")).to_have_text(["Details", "Download"])
    row.get_by_role("button", name="Details").click()
    expect(tab.locator("#at-task")).to_contain_text(version.lineage.dataset_id)
    confusion = verdict_on(version).assessment.confusion
    cells = tab.get_by_role("table", name="Confusion matrix").get_by_role("row").nth(4).get_by_role("cell")
    expect(cells).to_have_text([str(confusion["3"].get(str(digit), 0)) for digit in range(10)])
    expect(tab.get_by_role("button", name="Measure")).to_have_count(0)
    tab.go_back()
    row.get_by_role("button", name="Download").click()
    with tab.expect_download() as saving:
        tab.get_by_role("button", name=keys.WEIGHTS_FILE).click()
    saving.value.save_as(tmp_path / "weights")
    stored = player.federation.models.get(keys.model_file(TASK, version.version, keys.WEIGHTS_FILE))
    assert (saving.value.suggested_filename, (tmp_path / "weights").read_bytes()) == (keys.WEIGHTS_FILE, stored)


@pytest.fixture
def two_versions(site: Site, second_detector: str) -> str:
    """Publish the second detector's files again, as version 2, with metrics that do not beat a constant box."""
    federation = site.api.cloud.federation
    task = second_detector
    first = find_model(federation, task, 1)
    entries = tuple(entry.model_copy(update={"key": keys.model_file(task, 2, entry.name)}) for entry in first.files)
    for old, new in zip(first.files, entries, strict=True):
        federation.models.put_once(new.key, federation.models.get(old.key))
    manifest = first.model_copy(update={"version": 2, "files": entries, "metrics": {"ap50": 0.1, CONSTANT_AP50: 0.2}})
    federation.models.put_once(keys.model_file(task, 2, keys.MANIFEST_FILE), manifest.model_dump_json().encode())
    return task


def confirm(tab: Page, button: str, **fields: str) -> None:
    """Press a button, fill in the fields of its dialog, and confirm."""
    tab.get_by_role("button", name=button).click()
    for name, value in fields.items():
        tab.get_by_label(name.replace("_", " ")).fill(value)
    tab.get_by_role("dialog").locator("[type=submit]").click()


def force_rollout(tab: Page) -> None:
    """Repeat a roll-out that the gate has refused."""
    expect(tab.get_by_role("dialog").get_by_role("alert")).to_contain_text("worse than a constant answer")
    tab.get_by_label("Roll it out anyway").check()
    tab.get_by_role("dialog").locator("[type=submit]").click()


def test_an_operator_chooses_a_row_of_the_thresholds(
    site: Site, see: Open, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    deployment = edgetrain.connect(data_dir=site.api.cloud.data_dir, progress=False)
    deployment.import_data("wear", data=make_pumps(5000, seed=0), label_column="state", clients=2, model="trees")
    (trade,) = deployment.federate("wear", rounds=6).wait().verdict.assessment.trades
    row = next(one for one in trade.rows if not one.is_current)
    tab = see(person=site.operator).page
    tab.goto(f"{site.url}/#models/wear")
    tab.get_by_role("button", name="Details").click()
    rows = tab.get_by_role("table", name='Thresholds for "fails"').get_by_role("row")
    expect(rows).to_have_count(1 + len(trade.rows))
    tab.get_by_role("button", name=f"Choose the threshold {row.threshold:g} for fails").click()
    tab.get_by_role("dialog").get_by_role("button", name="Publish").click()
    expect(tab.locator("#run-status")).to_contain_text("published as version 2", timeout=60_000)
    current = [f"{row.found:,}", f"{row.false_alarms:,}", re.compile("%"), "current"]
    expect(rows.filter(has_text="current").get_by_role("cell")).to_have_text(current)
    assert deployment.models.show("wear", 2).lineage["thresholds"]["fails"] == row.threshold


def test_promote_roll_out_and_roll_back(site: Site, see: Open, watch: Watch, two_versions: str) -> None:
    tab = see(person=site.operator).page
    tab.goto(f"{site.url}/#models/{two_versions}")
    confirm(tab, "Roll out: version 1")
    expect(figure(tab, "devices")).to_contain_text("version 1offered to 100 % of the devices")
    watch.expect("409")
    confirm(tab, "Roll out: version 2", Per_cent="25")
    force_rollout(tab)
    expect(figure(tab, "devices")).to_have_text(re.compile(r"version 2.*offered to 25.% of .* get version 1"))
    confirm(tab, "Roll back devices")
    expect(figure(tab, "devices")).to_contain_text("version 1offered to 100 % of the devices")

    confirm(tab, "Promote: version 2")
    expect(tab.get_by_role("dialog").get_by_role("alert")).to_contain_text("worse than a constant answer")
    warning = "Warning: this version is a poor detector: its AP50 is 0.100."
    expect(tab.get_by_role("dialog")).to_contain_text(warning)
    tab.get_by_label("Promote it anyway").check()
    tab.get_by_role("dialog").locator("[type=submit]").click()
    expect(tab.locator("#models-status")).to_have_text(f"The endpoint serves version 2. {warning}")
    expect(tab.get_by_role("rowheader", name="Version 2")).to_contain_text("live")
    expect(tab.get_by_role("rowheader", name="Version 2")).to_contain_text("poor")
    assert site.api.request("GET", f"/labels/{two_versions}").json()["version"] == 2

    tab.get_by_role("button", name="Promote: version 1").click()
    expect(tab.get_by_role("dialog")).to_contain_text("Version 2 answers until then")
    expect(tab.get_by_label("Promote it anyway")).to_be_hidden()
    tab.get_by_role("dialog").locator("[type=submit]").click()
    expect(tab.locator("#models-status")).to_have_text("The endpoint serves version 1.")


@pytest.fixture
def rows(site: Site, player: Player) -> TableRows:
    return TableRows(site.api.cloud.connection.client("dynamodb"), player.federation.outputs.ledger_table)


@pytest.fixture
def _schedule(rows: TableRows, two_versions: str) -> Iterator[None]:
    with store_schedule(ScheduleStore(rows), two_versions):
        yield


@pytest.mark.usefixtures("_schedule")
def test_a_tasks_page_follows_its_stages_and_shows_its_schedule(
    site: Site, see: Open, watch: Watch, rows: TableRows, two_versions: str
) -> None:
    tab = see(person=site.operator).page
    devices = DeviceStore(rows)
    tab.clock.install()
    tab.goto(f"{site.url}/#models/{two_versions}")
    expect(figure(tab, "this month")).to_have_text("$4.90of $5.00")
    expect(tab.locator("td[data-title=Outcome]")).to_have_text(["budget spent", "worse"])
    confirm(tab, "Roll out: version 1", Per_cent="100")
    tab.get_by_role("button", name="Roll out: version 2").click()
    tab.get_by_label("Advance in stages").check()
    tab.get_by_label("Percentages").fill("20 %, 100 %")
    tab.get_by_label("Shortest time").fill("2")
    tab.get_by_label("Unit").select_option("hours")
    tab.get_by_label("Compare their answers").select_option("Never")
    look_at("stages-dialog", tab)
    watch.expect("409")
    tab.get_by_role("dialog").locator("[type=submit]").click()
    force_rollout(tab)
    expect(figure(tab, "devices")).to_contain_text("in stage 1 of 2")
    stages = devices.rollout(two_versions).stages
    assert stages.plan == StagePlan(percents=(20, 100), wait_seconds=7200, needs_counts=False)

    def judge_stage(**times: str) -> Rollout:
        earlier = stages.model_copy(update=times)
        devices.change_rollout(two_versions, lambda row: row.model_copy(update={"stages": earlier}))
        invoke_tick(site.api.cloud.connection, "WatchFleet")
        tab.clock.fast_forward("01:00")
        return devices.rollout(two_versions)

    hours_ago, days_ago = ((datetime.now(UTC) - timedelta(hours=hours)).isoformat() for hours in (3, 72))
    expect(tab.locator("#model-figures .warning")).to_contain_text(judge_stage(began_at=hours_ago).waiting.sentence)
    look_at("stages", tab)
    tab.get_by_role("button", name="Roll out: version 2").click()
    expect(tab.get_by_label("Advance in stages")).to_be_checked()
    expect(tab.get_by_label("Percentages")).to_have_value("20, 100")
    expect(tab.get_by_label("Shortest time")).to_have_value("2")
    tab.get_by_role("button", name="Cancel").click()
    reason = judge_stage(began_at=days_ago, checked_at=hours_ago, waits_for="devices").halt_reason
    expect(figure(tab, "devices")).to_have_text(f"version 1version 2 was halted: {reason}")
    expect(tab.locator("#model-figures .badge")).to_have_text(["20 % halted", "100 %"])
    confirm(tab, "Roll back devices")
    expect(tab.locator("#model-figures .badge")).to_have_count(0)


def test_faulty_counts_lead_from_the_first_screen_to_a_chart(
    site: Site, see: Open, watch: Watch, rows: TableRows, second_detector: str
) -> None:
    store = MonitoringStore(rows)
    store.forget(ENDPOINT, second_detector)
    for day, cats in enumerate((400, 390, 50)):
        answers = Histogram(subject="answer", categories={"cat": cats, "dog": 500 - cats})
        light = Histogram(subject="input", name="brightness", centre=120, scale=5, bins={0 if day < 2 else -15: 500})
        part = CountsPart(
            id=f"day-{day}", version=1, counts=Counts(answers=500, histograms=(answers, light)), ends_day=True
        )
        store.receive(
            ReceivedCounts(task=second_detector, source=ENDPOINT, received_at=datetime.now(UTC).isoformat(), part=part)
        )
        invoke_tick(site.api.cloud.connection, "WatchFleet")
    tab = see(person=site.operator).page
    tab.goto(f"{site.url}/#overview")
    line = tab.locator(".attention li").filter(has_text=f"{second_detector} version 1Alarm since")
    finding = re.compile(r"brightness is not between .* in 100.% of 500 answers")
    expect(line).to_contain_text(finding)
    line.get_by_role("link").click()
    expect(tab.get_by_role("figure", name="Distance at the endpoint").locator("div .alarm").first).to_be_visible()
    tab.get_by_text("Drift by day").click()
    expect(tab.locator("td[data-title=Finding]").first).to_contain_text(finding)
    look_at("monitoring", tab)
    store.forget(ENDPOINT, second_detector)

    unread = {**answer_with(), "gaps": [{"source": "monitoring", "sentence": "It cannot be shown."}]}
    tab.route("**/state?*", lambda route: route.fulfill(json=unread))
    tab.reload()
    expect(tab.locator("#at-task")).to_contain_text(re.compile("MonitoringThis cannot be shown.*Lineage"))


def test_a_worse_version_needs_a_tick_is_named_on_the_first_screen_and_can_be_measured(
    site: Site, see: Open, player: Player
) -> None:
    versions = []
    for name, rate in (("good", 0.2), ("useless", 1e-6)):
        assert player.play(name, rounds=1, clients_per_round=2, client={"learning_rate": rate}).status == "SUCCEEDED"
        versions.append(find_model(player.federation, TASK))
    good, bad = versions
    tab = see(person=site.operator).page
    tab.goto(f"{site.url}/#models/{TASK}")
    confirm(tab, f"Promote: version {good.version}")
    expect(tab.locator("#models-status")).to_contain_text(f"serves version {good.version}", timeout=60_000)
    confirm(tab, f"Promote: version {bad.version}")
    for version in versions:
        expect(tab.get_by_role("dialog")).to_contain_text(f"{100 * version.metrics['accuracy']:.1f}")
    expect(figure(tab, "live")).to_contain_text(f"version {good.version}")
    tab.get_by_label(f"Replace version {good.version} all the same").check()
    tab.get_by_role("dialog").locator("[type=submit]").click()
    expect(tab.locator("#models-status")).to_contain_text(f"worse than version {good.version}", timeout=60_000)

    tab.goto(f"{site.url}/#overview")
    problems = tab.locator("section").filter(has=tab.get_by_role("heading", name="Needs attention"))
    problems.get_by_role("link", name=f"{TASK} version {bad.version}").click()
    confirm(tab, "Measure")
    expect(tab.locator("#run-verdict")).to_contain_text("no better than always answering", timeout=60_000)
    expect(tab.locator("#run-status")).to_have_text("The version is measured.")
    accuracy = f"{100 * bad.metrics['accuracy']:.1f} %"
    expect(figure(tab, "accuracy")).to_contain_text(accuracy)
    tab.go_back()
    expect(tab.get_by_role("figure", name="Accuracy on the test set")).to_contain_text("alarm")
    expect(tab.locator("#at-task td[data-title=Result]")).to_have_text(accuracy)
