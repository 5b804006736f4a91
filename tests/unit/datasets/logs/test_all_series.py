"""A task for logs is chosen from all of them, whatever their order, and an import checks later ones against it."""

import numpy as np
import pandas as pd
import pytest

from edgetrain import DataOptions
from edgetrain.common.text.durations import DAY
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.kinds import TaskRequest
from edgetrain.datasets.logs.propose import propose_task
from edgetrain.datasets.logs.series_survey import is_running_total, recognise_calendar
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.datasets.task_text import OF_CLIENTS
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.steps import WEEKDAYS
from tests.helpers.meters import describe_forecaster

DAYS = pd.date_range("2024-01-01", periods=140)
HOURS = pd.date_range("2024-01-01", periods=200, freq="h")
WAVE = np.sin(np.arange(200) * np.pi / 12)


def make_log(times, values=None):
    return pd.DataFrame({"time": times, "value": np.sin(range(len(times))) if values is None else values})


def make_store(days):
    """Return a log for the first `days` of each week, whose readings are their weekdays."""
    times = DAYS[DAYS.day_of_week < days]
    return make_log(times, times.day_of_week + 0.5)


def make_motion(rate, pulse_every=1):
    rows = np.arange(400)
    pulse = np.where(rows % pulse_every == 0, 70 + np.cos(rows), np.nan)
    labels = np.where(rows < 200, "sit", "walk")
    return pd.DataFrame({"time_s": rows / rate, "x": np.sin(rows), "pulse": pulse, "label": labels})


METER = make_log(HOURS, 1000 + np.cumsum(1.5 + WAVE))
THERMOMETER = make_log(HOURS, 12 + 6 * WAVE)


@pytest.fixture
def write(tmp_path_factory):
    """Return a function that writes logs as a file each, or as one long table, and returns their folder."""

    def run(logs, *, is_long=False):
        folder = tmp_path_factory.mktemp("logs")
        if is_long:
            logs = [pd.concat(log.assign(store=f"s{number:02}") for number, log in enumerate(logs))]
        for number, log in enumerate(logs):
            log.to_csv(folder / f"{number:02}.csv", index=False)
        return folder

    return run


def generate(folder, **given):
    options = DataOptions(csv=folder, **given)
    request = TaskRequest(file=folder / "task.py", folder=open_named_data(options), options=options, say=print)
    exec(propose_task(request).source, names := {})  # noqa: S102
    return names["input_kind"]


def read(folder, settings, origin=OF_CLIENTS):
    task = make_reader_task(describe_forecaster(settings)).changed(task_origin=origin)
    return [*open_named_data(DataOptions(csv=folder)).source(task)]


@pytest.fixture
def generate_in_both_orders(write):
    def run(logs, *, is_long=False, **given):
        settings = generate(write(logs, is_long=is_long), **given)
        assert generate(write(logs[::-1], is_long=is_long), **given) == settings
        return settings

    return run


@pytest.mark.parametrize("is_long", [False, True])
@pytest.mark.parametrize("days", [5, 6, 7])
def test_one_store_that_opens_longer_adds_its_days(generate_in_both_orders, days, is_long):
    settings = generate_in_both_orders([*[make_store(5)] * 25, make_store(days)], is_long=is_long, ahead="1d")
    assert settings.working_days == WEEKDAYS[:days]


def test_each_store_learns_to_forecast_all_its_days(write):
    folder = write([*[make_store(5)] * 5, make_store(7)])
    parts = read(folder, generate(folder, ahead="1d"))
    learned = {part.client: {*part.y[:].ravel().astype(int).tolist()} for part in parts if not part.held_out}
    assert (learned["00"], learned["05"]) == ({*range(5)}, {*range(7)})


def test_sparse_series_have_no_days_off():
    rng = np.random.default_rng(0)
    logs = [np.flatnonzero(rng.random(70) < share) * float(DAY) for share in rng.uniform(0.05, 0.6, 300)]
    assert recognise_calendar(logs).working_days == ()


@pytest.mark.parametrize("is_long", [False, True])
@pytest.mark.parametrize(
    ("last", "is_total"),
    [(METER, True), (THERMOMETER, False), (make_log(HOURS, np.arange(200) % 24), False)],
    ids=["meter", "thermometer", "reset each night"],
)
def test_a_column_is_a_total_only_if_it_is_one_in_every_series(generate_in_both_orders, last, is_total, is_long):
    settings = generate_in_both_orders([*[METER] * 6, last], is_long=is_long, ahead="1h", label_column="value")
    assert settings.is_total == is_total


def test_one_thermometer_counts_among_a_thousand_meters_and_a_few_glitches_do_not():
    meter = METER.value.to_numpy()
    glitchy = meter - 5 * (np.arange(200) % 40 == 20)
    assert not is_running_total([*[meter] * 1000, THERMOMETER.value.to_numpy()], 48)
    assert is_running_total([*[meter] * 1000, glitchy], 48)


@pytest.mark.parametrize(("ahead", "step"), [("1h", 3600), ("15min", 60)])
def test_the_rate_is_the_median_of_the_series_that_can_be_forecast(generate_in_both_orders, ahead, step):
    minutes = make_log(pd.date_range("2024-01-01", periods=200, freq="min"))
    settings = generate_in_both_orders([*[minutes] * 5, *[THERMOMETER] * 6], ahead=ahead)
    assert settings.rate == pytest.approx(1 / step)


def test_the_zones_are_those_of_all_logs(generate_in_both_orders):
    logs = [make_log(HOURS.tz_localize(zone)) for zone in [*["UTC"] * 5, "Asia/Tokyo"]]
    assert generate_in_both_orders(logs, ahead="1h").zones == ("+00:00", "+09:00")


def test_any_log_may_show_that_dates_begin_with_the_day(generate_in_both_orders):
    early, late = (make_log(times.strftime("%d/%m/%Y %H:%M")) for times in (HOURS, HOURS + pd.Timedelta(days=15)))
    assert generate_in_both_orders([early, late, late], ahead="1h").day_first


def test_a_later_file_shows_the_column_that_names_series(generate_in_both_orders):
    def make_shop(*items):
        return pd.concat(THERMOMETER.assign(item=item) for item in items)

    settings = generate_in_both_orders([make_shop(1), make_shop(1, 2, 3, 4, 5)], ahead="1h", label_column="value")
    assert (settings.series_columns, settings.channels) == (("item",), ("value",))
    assert settings.length <= len(HOURS) / 3


def test_a_channel_that_is_constant_in_the_first_log_stays_a_channel(generate_in_both_orders):
    logs = [THERMOMETER.assign(fan=0), THERMOMETER.assign(fan=np.arange(200) // 50)]
    settings = generate_in_both_orders(logs, ahead="1h", label_column="value")
    assert (settings.series_columns, settings.channels) == ((), ("value", "fan"))


def test_labelled_logs_get_the_median_rate_of_all(generate_in_both_orders):
    assert generate_in_both_orders([*[make_motion(10)] * 5, *[make_motion(50)] * 6], window="2s").rate == 50


@pytest.mark.parametrize(("pulse_every", "slow"), [(20, {"pulse": 6.0}), (300, {})], ids=["slow", "broken"])
def test_a_channel_is_slow_if_a_later_log_shows_it(generate_in_both_orders, pulse_every, slow):
    settings = generate_in_both_orders([*[make_motion(10)] * 5, make_motion(10, pulse_every)], window="2s")
    assert dict(settings.slow_channels) == slow


def test_a_short_series_without_a_step_does_not_stop_the_others(generate_in_both_orders):
    settings = generate_in_both_orders([make_log(HOURS[[0, 0]], 1.5), THERMOMETER], ahead="1h")
    assert settings.rate == 1 / 3600


@pytest.mark.parametrize(
    ("usual", "other", "ahead", "message"),
    [
        (METER, THERMOMETER, "1h", "01.csv: value often falls.*remove is_total"),
        (make_store(5), make_store(6), "1d", "01.csv has 20 readings on other days than Mon, .*Fri: add"),
    ],
    ids=["total", "working days"],
)
def test_an_import_refuses_a_series_that_contradicts_a_generated_task(write, usual, other, ahead, message):
    settings = generate(write([usual, usual]), ahead=ahead)
    assert read(write([usual, usual, usual]), settings)
    with pytest.raises(DataFileInvalid, match=message):
        read(write([usual, other]), settings)
    assert read(write([usual, other]), settings, origin=None)


def test_a_few_rows_on_days_off_are_only_skipped(write):
    odd = pd.concat([make_store(5), make_log(DAYS[[5]], 5.5)]).sort_values("time")
    folder = write([make_store(5), odd])
    settings = generate(folder, ahead="1d")
    assert settings.working_days == WEEKDAYS[:5]
    assert read(folder, settings)


FOUR_DAYS = pd.date_range("2016-10-05", periods=96, freq="h")


@pytest.mark.parametrize(
    ("times", "ahead"), [(FOUR_DAYS, "1h"), (pd.date_range("2016-01-01", periods=72, freq="MS"), "1month")]
)
def test_a_new_task_does_not_take_dots_for_the_day_first_against_the_rows(write, times, ahead):
    folder = write([make_log(times.strftime("%m.%d.%Y %H:%M"))] * 2)
    with pytest.raises(DataFileInvalid, match="regular only with the month first: expected --date-order month-first"):
        generate(folder, ahead=ahead)
    assert generate(folder, ahead=ahead, date_order="month-first").day_first is False


def test_a_new_task_refuses_logs_whose_orders_differ(write):
    american = make_log((HOURS + pd.Timedelta(days=15)).strftime("%m/%d/%Y %H:%M"))
    german = make_log(FOUR_DAYS[:24].strftime("%d.%m.%Y %H:%M"))
    with pytest.raises(DataFileInvalid, match=r"02\.csv seem to begin with the day, and dates in .*00\.csv with the"):
        generate(write([american, american, german]), ahead="1h")


@pytest.mark.parametrize("files", [1, 4])
def test_an_import_refuses_a_client_whose_files_show_the_other_order(write, tmp_path, files):
    settings = generate(write([THERMOMETER]), ahead="1h", window="8h").model_copy(update={"day_first": False})
    log = make_log(FOUR_DAYS.strftime("%d/%m/%Y %H:%M"))
    for client in ("anna", "ben"):
        (tmp_path / client).mkdir()
        for number, rows in enumerate(np.split(np.arange(96), files)):
            log.iloc[rows].to_csv(tmp_path / client / f"{number}.csv", index=False)
    with pytest.raises(DataFileInvalid, match=r"0\.csv, line 2: .* expected --date-order day-first"):
        read(tmp_path, settings)


def test_a_task_records_that_the_files_of_its_clients_have_the_month_first(tmp_path):
    for client in ("anna", "ben"):
        (tmp_path / client).mkdir()
        for days in (15, 45):
            log = make_log((HOURS + pd.Timedelta(days=days)).strftime("%m/%d/%Y %H:%M"))
            log.to_csv(tmp_path / client / f"{days}.csv", index=False)
    assert generate(tmp_path, ahead="1h").day_first is False
