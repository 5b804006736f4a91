"""The tab Predict with logs and sound: files, a fake microphone and emulated motion sensors get Python's answers."""

import math
from datetime import datetime, timedelta

import numpy as np
import pytest
import soundfile
from playwright.sync_api import expect

from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import read_file
from tests.helpers.browser.predict_page import VERSIONS, look_at, phone, served
from tests.helpers.browser.site import play_tones
from tests.helpers.browser.views import axe
from tests.helpers.meters import make_meter

__all__ = ["phone", "served"]  # fixtures

#: Keeps the tracks that the page gets.
TRACK_SPY = """() => {
    const devices = navigator.mediaDevices, open = devices.getUserMedia.bind(devices);
    window.tracks = [];
    devices.getUserMedia = (wish) => open(wish).then((stream) => (tracks.push(...stream.getTracks()), stream));
}"""
#: As on iOS only a user's gesture may ask.
ASK_AS_IOS = """(answer) => {
    DeviceMotionEvent.requestPermission = async () => (window.event?.isTrusted ? answer : "denied");
}"""
FEEDS = {
    "ax": ("Accelerometer y", "g"),
    "<i>az</i>": ("z without gravity", "\u2212m/s²"),
    "gx": ("Gyroscope x", "rad/s"),
}


def compare_with_python(page, task, file):
    page.choose(file)
    page.answered(f"{file.name} answered by version 1 on the service")
    predictor = Predictor(VERSIONS / task)
    wanted = predictor.predict(read_file(predictor, file))
    rows = page.saved()[1:]
    assert [row[: len(wanted.spans[0])] for row in rows] == [
        [str(time).removesuffix(".0") for time in span] for span in wanted.spans
    ]
    np.testing.assert_allclose(page.numbers(wanted.values.shape[-1]), wanted.values, atol=1e-5, err_msg=file.name)
    return [row[2] for row in rows], [one.get("label") or "" for one in wanted.to_documents()]


def expect_problem(page, words):
    expect(page.page.get_by_role("alert").filter(has_text=words)).to_be_visible()


def choose_sensors(page):
    for column, (sensor, unit) in FEEDS.items():
        page.field(f"Sensor for {column}").select_option(label=sensor)
        page.field(f"Unit of {column}").select_option(label=unit)


def test_sound_files(phone, watch, tmp_path):
    watch.expect("400")
    page = phone("tones")
    for name, rate, subtype in (
        ("narrow.wav", 8_000, "PCM_16"),
        ("deep.wav", 96_000, "PCM_24"),
        ("scipy.wav", 16_000, "DOUBLE"),
        ("sound.flac", 44_100, None),
        ("sound.ogg", 22_050, None),
        ("sound.mp3", 24_000, None),
    ):
        samples = play_tones(rate)
        soundfile.write(tmp_path / name, np.stack([1.5 * samples, 0.5 * samples], 1), rate, subtype)
        labels, wanted = compare_with_python(page, "tones", tmp_path / name)
        assert (labels, {*labels}) == (wanted, {"low", "<b>high</b>", ""})
    expect(page.answers.get_by_role("row")).to_contain_text(["Time", "low", "<b>high</b>", "Silence"])
    assert axe(page.page) == []
    look_at(page, "sound")

    soundfile.write(clip := tmp_path / "clip.wav", play_tones(8_000)[:3_000], 8_000)
    assert compare_with_python(page, "tones", clip) == (["low"], ["low"])
    expect(page.page.get_by_role("list", name="Probabilities")).to_be_visible()
    clip.write_bytes(clip.read_bytes()[:40])
    page.choose(clip)
    expect_problem(page, "clip.wav")


def test_a_log(phone, watch, tmp_path):
    watch.expect("400")
    first = datetime.fromisoformat("2026-03-02T09:00:00")
    times = np.delete(np.arange(900) / 30 + np.random.default_rng(0).uniform(0, 0.01, 900), range(400, 450)).round(3)
    rows = [f"{first + timedelta(seconds=at)},{np.sin(at / 3):.3f},{np.cos(at / 2):.3f},0.1,Ada" for at in times]
    (file := tmp_path / "day.csv").write_text("\n".join(["time,gx,ax,<i>az</i>,who", *rows]))
    page = phone("moves")
    labels, wanted = compare_with_python(page, "moves", file)
    assert (labels, len({*labels})) == (wanted, 3)
    notes = page.page.get_by_role("list", name="Notes").get_by_role("listitem")
    expect(notes).to_contain_text(["Gaps in time", "higher rate"])
    assert axe(page.page) == []
    look_at(page, "log")

    page = phone("speeds")
    compare_with_python(page, "speeds", file)
    look_at(page, "log-numbers")
    file.write_text(file.read_text().replace("time", "other"))
    page.choose(file)
    expect_problem(page, "there is no column time")
    page.field("Rate").fill("20")
    page.field("Rate").blur()
    page.answered("84 windows of day.csv")


def test_a_forecast(phone, tmp_path):
    make_meter(72).drop([30, 31])[::-1].to_csv(file := tmp_path / "meter.csv", index=False)
    page = phone("usage")
    expect(page.page.get_by_text("a forecast of kwh 2 hours ahead")).to_be_visible()
    compare_with_python(page, "usage", file)
    assert page.saved()[0] == ["start", "end", "at", "predicted kwh"]
    expect(page.answers.first.get_by_role("row")).to_contain_text(["Forecast", "2025-01-03 01:00", "2025-01-03 00:00"])
    assert axe(page.page) == []
    look_at(page, "forecast")

    make_meter(24).to_csv(day := tmp_path / "day.csv", index=False)
    compare_with_python(page, "usage", day)
    expect(page.page.get_by_text("at 2025-01-01 01:00")).to_be_visible()
    look_at(page, "one-forecast")


def test_the_microphone(phone):
    page = phone("tones")
    page.run_on("this device")
    page.press("Use the microphone")
    expect_problem(page, "may not use the microphone")

    page.page.context.grant_permissions(["microphone"])
    page.page.evaluate(TRACK_SPY)
    page.press("Use the microphone")
    for label in ("low", "<b>high</b>", "Silence"):
        expect(page.answers).to_contain_text(label)
    page.answered("Version 1 is answering on this device")
    settings = page.page.evaluate("() => tracks[0].getSettings()")
    assert not any(settings[name] for name in ("echoCancellation", "noiseSuppression", "autoGainControl"))
    assert axe(page.page) == []
    look_at(page, "microphone")
    page.press("Stop the microphone")
    page.answered("windows answered")
    surest = Predictor(VERSIONS / "tones").predict(play_tones(16_000)[None, :8_000]).values[0, 0]
    assert np.max(page.numbers(2), 0)[0] == pytest.approx(surest, abs=0.01), "the loudness is that of the file"
    assert phone.sent == []

    for leave in (page.switch.click, lambda: phone("moves")):
        page.press("Use the microphone")
        expect(page.page.get_by_role("meter", name="Loudness")).to_be_visible()
        leave()
        assert {*page.page.evaluate("() => tracks.map((track) => track.readyState)")} == {"ended"}


def test_motion_sensors(phone):
    page = phone("moves")
    page.page.context.grant_permissions(["accelerometer", "gyroscope"])
    session = page.page.context.new_cdp_session(page.page)
    readings = {"accelerometer": (1, 4.9, 3), "linear-acceleration": (2, 1, 0.3), "gyroscope": (math.radians(40), 2, 3)}
    for sensor, values in readings.items():
        session.send("Emulation.setSensorOverrideEnabled", {"enabled": True, "type": sensor})
        reading = {"xyz": dict(zip("xyz", values, strict=True))}
        session.send("Emulation.setSensorOverrideReadings", {"type": sensor, "reading": reading})
    page.page.get_by_text("A phone's motion sensors").click()
    page.press("Use the sensors")
    expect(page.field("Sensor for ax")).to_be_focused()  # nothing is guessed
    choose_sensors(page)
    page.page.evaluate(ASK_AS_IOS, "denied")
    page.press("Use the sensors")
    expect_problem(page, "may not use the motion sensors")

    page.page.evaluate(ASK_AS_IOS, "granted")
    page.press("Use the sensors")
    page.answered("Version 1 is answering on the service")
    expect(page.page.locator(".reading")).to_have_text(["0.50", "-0.30", "0.70"])
    assert axe(page.page) == []
    look_at(page, "sensors")
    page.press("Stop the sensors")
    window = np.tile(np.float32([4.9 / 9.80665, -0.3, math.radians(40)]), (1, 20, 1))
    np.testing.assert_allclose(page.numbers(3)[-1:], Predictor(VERSIONS / "moves").predict(window).values, atol=1e-4)
    page.page.reload()
    expect(page.field("Unit of gx").locator(":checked")).to_have_text("rad/s")


def test_a_device_without_sensors(phone):
    page = phone("moves")
    page.page.context.grant_permissions(["accelerometer", "gyroscope"])
    session = page.page.context.new_cdp_session(page.page)
    absent = {"enabled": True, "type": "gyroscope", "metadata": {"available": False}}
    session.send("Emulation.setSensorOverrideEnabled", absent)
    page.page.get_by_text("A phone's motion sensors").click()
    choose_sensors(page)
    page.press("Use the sensors")
    expect_problem(page, "Gyroscope x). Use a phone")


def test_an_unknown_kind_is_named(phone):
    entry = {"task": "scans", "title": "Scans", "version": 1, "kind": "classification", "takes": "lidar"}
    phone("moves").page.route("**/predictions", lambda route: route.fulfill(json={"tasks": [entry]}))
    expect_problem(phone("scans"), "kind of input (lidar)")
