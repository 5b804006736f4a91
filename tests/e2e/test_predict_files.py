"""The tab Predict sends a file's bytes, gets the answers of `edgetrain predict`, and leaves nothing in the cloud."""

import json
import re

import numpy as np
import pandas as pd
import pytest
from playwright.sync_api import expect

import edgetrain
from edgetrain import keys, limits
from edgetrain.cloud.ticks import invoke_tick
from edgetrain.contracts.versions import VersionAccess
from tests.helpers.browser.interruptions import at_every_step, cut_network, reload
from tests.helpers.browser.predict_page import NOW, VERSIONS, list_stored_files, look_at, phone, served, serving
from tests.helpers.browser.views import axe
from tests.helpers.meters import make_meter
from tests.helpers.workbooks import write_workbook

__all__ = ["phone", "served"]  # fixtures

#: The request of each step.
STEPS = {"first piece": "offset=0", "last piece": "offset=1000000", "answers": "part=0"}


def write_pumps(file, rows, padding=0):
    lines = [
        f"=A{at}{'.' * padding};{at % 90},5;{'ABZ'[at % 3]};{at % 9 or ''};{at % 28 + 1}.03.2024" for at in range(rows)
    ]
    file.write_text("\n".join(["Id;Heat;Line;Age;Serviced", *lines]))
    return file


def check_answers(page, task, file):
    """Compare the page's answers and notes with those of `edgetrain predict`."""
    page.answered(f"{file.name} answered by version 1 on the service")
    wanted = edgetrain.predict(VERSIONS / task, file)
    values = wanted.values.reshape(-1, len(wanted.labels))
    np.testing.assert_allclose(page.numbers(len(wanted.labels)), values, atol=1e-5, rtol=1e-6)
    notes = page.page.get_by_role("list", name="Notes").get_by_role("listitem")
    expect(notes).to_have_text([f"{note.replace(str(file), file.name)}." for note in wanted.notes])
    return wanted


def test_a_file_beyond_the_limits_of_a_request(site, phone, tmp_path):
    file = write_pumps(tmp_path / "pumps.csv", limits.PREDICTION_ROWS + 1, padding=400)
    assert file.stat().st_size > limits.PREDICTION_BYTES
    page = phone("pumps")
    with page.page.expect_response("**/delete"):
        page.choose(file)
    page.answered("10,001 rows of pumps.csv")
    wanted = check_answers(page, "pumps", file)
    assert [row[0] for row in page.saved()] == ["line", *map(str, wanted.lines)]
    assert list_stored_files(site) == []
    assert axe(page.page) == []
    look_at(page, "file")


def test_a_workbook_and_arrays(phone, tmp_path):
    rows = [["Heat", "Line", "Age", "Serviced"], [70.5, "A", 1, "2024-02-01"], [81, "B", 2, "2024-03-01"]]
    write_workbook(tmp_path / "pumps.xlsx", pumps=rows)
    np.savez_compressed(tmp_path / "activity.npz", x=np.random.default_rng(0).normal(size=(3, 12, 2)))
    for file in (tmp_path / "pumps.xlsx", tmp_path / "activity.npz"):
        page = phone(file.stem)
        page.choose(file)
        check_answers(page, file.stem, file)


def test_a_file_is_not_sent_if_it_is_too_large_or_must_stay_here(phone, tmp_path):
    with (tmp_path / "huge.csv").open("wb") as huge:
        huge.truncate(limits.PREDICTION_FILE_BYTES + 1)
    page = phone("pumps")
    page.choose(tmp_path / "huge.csv")
    expect(page.page.get_by_role("alert").filter(has_text="has 81 MB, and the limit is 80 MB")).to_be_visible()
    look_at(page, "too-large")

    page.run_on("this device")
    expect(page.page.get_by_text("edgetrain predict pumps FILE")).to_be_visible()
    expect(page.page.get_by_text("Choose a file")).to_be_hidden()
    page.answered("ready on this device")
    look_at(page, "private")
    page.choose(write_pumps(tmp_path / "pumps.csv", 3))
    page.answered("Nothing was sent")
    page.run_on("the service")
    page.answered("The answer will appear here.")
    assert phone.sent == []


def test_a_closed_version_is_not_offered_on_this_device(site, phone):
    files = {file.name: file.read_bytes() for file in (VERSIONS / "prices").iterdir()}
    with serving(site, {"closed": files}):
        access = VersionAccess(is_open=False, decided_at=NOW).model_dump_json().encode()
        site.api.cloud.federation.models.put(keys.model_file("closed", 1, keys.ACCESS_FILE), access)
        phone("prices").run_on("this device")
        page = phone("closed")
        page.type({"Numbers as JSON": "[2, 54.5, 1]"})
        page.answered("Nothing was sent")
        assert phone.sent == []
        page.run_on("the service")
        expect(page.switch).to_be_disabled()
        expect(page.switch).to_have_accessible_description(re.compile("has not opened this version"))
        look_at(page, "closed")


@pytest.mark.parametrize("form", ["%-m/%-d/%y %-H:%M", "%d.%m.%y %H:%M", "%d.%m.%Y, %H:%M"])
def test_logs_with_dates_as_people_save_them(phone, tmp_path, form):
    times = pd.date_range("2016-10-10", periods=120, freq="h").strftime(form)
    make_meter(120).assign(time=times).to_csv(file := tmp_path / "meter.csv", index=False)
    page = phone("usage")
    page.choose(file)
    assert check_answers(page, "usage", file).at[-1].startswith("2016-10-15T01:00")
    expect(page.page.locator(".verdict")).to_contain_text("at 2016-10-15 01:00")


def test_a_meter_with_unix_times_shows_dates_and_its_change(phone, tmp_path):
    hours = np.arange(48)
    meter = pd.DataFrame({"time": 1_735_689_600 + 3_600 * hours, "kwh": 46_720 + 0.3 * hours})
    meter.to_csv(file := tmp_path / "meter.csv", index=False)
    page = phone("usage")
    page.choose(file)
    wanted = check_answers(page, "usage", file).values.ravel()
    assert 0.01 < wanted[-1] - wanted[-2] < 0.1
    rows = page.answers.first.get_by_role("row")
    expect(rows.nth(1)).to_have_text(f"2025-01-03 01:00 UTCkwh: {wanted[-1]:.3f}")
    expect(page.switch).to_be_disabled()  # no sensor gives a forecast's log
    look_at(page, "meter")


def test_a_monthly_forecast_is_described_in_months(site, phone):
    files = {file.name: file.read_bytes() for file in (VERSIONS / "usage").iterdir()}
    spec = json.loads(files[keys.SPEC_FILE])
    spec["input_spec"]["kind"] |= {"rate": 1 / 2_629_746, "steps": "months", "version": 2}
    with serving(site, {"monthly": files | {keys.SPEC_FILE: json.dumps(spec).encode()}}):
        words = "at least 2 years, in steps of 1 month. From then on, each row gets a forecast of kwh 2 months ahead."
        expect(phone("monthly").page.get_by_text(words)).to_be_visible()


@at_every_step(STEPS)
def test_an_interrupted_file(site, phone, watch, tmp_path, step, interrupt):
    """A lost network only delays the answers. After another interruption, the page shows none until it is asked."""
    file = write_pumps(tmp_path / "pumps.csv", 30, padding=40_000)
    page = phone("pumps")
    held = []
    page.page.route(re.compile(f"prediction-files.*{STEPS[step]}"), lambda route: held.append(route), times=1)
    watch.expect("net::ERR_FAILED")
    with page.page.expect_request(re.compile(STEPS[step])):
        page.choose(file)
    page.page.evaluate("0")  # lets the route's handler run
    with interrupt(phone.tested, "ada"):
        if interrupt is not reload:
            held[0].abort()
        page.answered(re.compile("You are offline|No answer|The answer will appear here"))
    if interrupt is not cut_network:
        expect(page.answers).to_have_count(0)
        page.choose(file)
    check_answers(page, "pumps", file)
    invoke_tick(site.api.cloud.connection, "WatchFleet", {"delete_files": "now"})
    assert list_stored_files(site) == []
