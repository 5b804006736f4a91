"""A device that forecasts a meter: each row is answered at once, and only once."""

import itertools

import pandas as pd
import pytest

from edgetrain.clients.device.answered import Answered
from edgetrain.clients.device.feeds import PIECE_BYTES
from edgetrain.clients.device.folders import Files
from edgetrain.clients.device.keeping import Keeper, KeepOptions
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.sources import StandardInput
from edgetrain.errors import UsageError
from edgetrain.inputs.logs import follow
from edgetrain.operating.fleet.devices import list_devices
from tests.helpers.fakes.pipes import Pipe
from tests.helpers.fakes.predictors import use_matrices
from tests.helpers.meters import (
    FORECAST,
    expect_forecasts,
    list_forecasts,
    list_named_forecasts,
    make_forecaster,
    make_long_table,
    make_meter,
)

METER = make_meter(20)
EXPECTED = expect_forecasts(METER)
HEADER, *ROWS = METER.to_csv(index=False).splitlines(keepends=True)


class Forecaster:
    """A started device, and its answers."""

    def __init__(self, machine):
        self.machine = machine
        self.device = machine.start(send=None)
        self.lines = []
        self.update(1)

    def update(self, version, /, **changes):
        cloud = self.machine.cloud
        files = make_forecaster(FORECAST.model_copy(update=changes))
        cloud.rollouts.roll_out(cloud.versions.publish("objects", version, files), 100)
        self.device.sync()

    def answer(self, source, *, is_last=False):
        runner = Runner(self.device, source, pauses=Pauses(), tell=self.lines.append, say=self.machine.messages.append)
        runner._answer_input(is_last=is_last)
        return list_forecasts(self.lines)

    def listen(self, *pieces):
        return self.answer(StandardInput(Pipe(*pieces)), is_last=True)


@pytest.fixture
def forecaster(machine, monkeypatch):
    use_matrices(monkeypatch)
    return Forecaster(machine)


@pytest.fixture
def log(tmp_path):
    (tmp_path / "meter").mkdir()
    return tmp_path / "meter" / "log.csv"


@pytest.mark.parametrize("form", ["csv", "json", "split clock"])
def test_each_row_of_a_pipe_is_answered_before_the_next(forecaster, machine, form):
    rows = [HEADER + ROWS[0], *ROWS[1:]]
    if form == "json":
        rows = METER.astype({"time": str}).to_json(orient="records", lines=True).splitlines(keepends=True)
    elif form == "split clock":
        forecaster.update(2, time_column="day+time")
        rows = [row.replace(" ", ",").replace("time", "day,time") for row in rows]
    source = StandardInput(Pipe(*rows))
    assert [len(forecaster.answer(source)) for _ in rows] == [0] * 11 + [*range(1, 10)]
    assert forecaster.answer(source, is_last=True) == EXPECTED
    assert sum("needs a whole window of 12 h" in message for message in machine.messages) == 1


@pytest.mark.parametrize("form", ["csv", "json"])
def test_each_series_of_a_long_table_has_its_own_history(forecaster, form):
    forecaster.update(2, series_columns=("meter",))
    table, expected = make_long_table(16)
    text = table.to_csv(index=False)
    if form == "json":
        text = table.astype({"time": str}).to_json(orient="records", lines=True)
    forecaster.listen(*text.splitlines(keepends=True))
    assert sorted(list_named_forecasts(forecaster.lines), key=lambda one: int(one[0])) == expected


@pytest.mark.parametrize("is_piped", [False, True])
def test_many_series_are_read_in_few_pieces(forecaster, log, monkeypatch, is_piped):
    forecaster.update(2, series_columns=("meter",))
    table = pd.concat(METER.assign(meter=f"{name:0200}") for name in range(100)).sort_values("time", kind="stable")
    log.write_text(text := table.to_csv(index=False))
    pieces = []
    feed = follow.LogStream.feed
    monkeypatch.setattr(follow.LogStream, "feed", lambda self, rows: pieces.append(len(rows)) or feed(self, rows))
    if is_piped:
        forecaster.listen(*(text[at : at + PIECE_BYTES] for at in range(0, len(text), PIECE_BYTES)))
    else:
        forecaster.answer(Files(log, is_watched=False))
    assert (len(pieces), sum(pieces), len(text) // PIECE_BYTES) == (2, 2000, 6)
    answers = sorted(list_named_forecasts(forecaster.lines), key=lambda one: one[0])
    assert [answer for _, answer in answers] == EXPECTED * 100


def test_too_many_series_are_named_once(forecaster, machine, monkeypatch):
    monkeypatch.setattr(follow, "MAX_SERIES", 1)
    forecaster.update(2, series_columns=("meter",))
    table, expected = make_long_table(16)
    forecaster.listen(*table.to_csv(index=False).splitlines(keepends=True))
    assert list_named_forecasts(forecaster.lines) == expected[:5]
    assert sum("more than 1 series" in message for message in machine.messages) == 1


@pytest.mark.parametrize("is_one_piece", [False, True])
def test_no_forecast_follows_dates_that_show_the_other_order(forecaster, machine, is_one_piece):
    forecaster.update(2, day_first=False)
    times = pd.date_range("2016-10-05", periods=72, freq="h").strftime("%d/%m/%Y %H:%M")
    rows = make_meter(72).assign(time=times).to_csv(index=False).splitlines(keepends=True)
    answers = forecaster.listen(*(["".join(rows)] if is_one_piece else rows))
    assert len(answers) == (0 if is_one_piece else 13)
    (message,) = (one for one in machine.messages if "expected --date-order day-first" in one)
    assert ("answers so far may have wrong dates" in message) != is_one_piece


@pytest.mark.parametrize("year", ["1970", "2099"])
def test_a_wrong_time_costs_one_forecast(forecaster, year):
    rows = [*ROWS[:14], year + ROWS[14][4:], *ROWS[15:]]
    assert forecaster.listen(HEADER, *rows) == EXPECTED[:3] + EXPECTED[4:]


def test_a_version_with_another_window_keeps_the_history(forecaster):
    before = HEADER + "".join(ROWS[:15])
    answers = forecaster.listen(before, lambda: forecaster.update(2, length=16, ahead=3), *ROWS[14:])
    assert answers == EXPECTED[:4] + expect_forecasts(METER, length=16, ahead=3)


@pytest.mark.parametrize("restarts", [False, True])
def test_a_growing_file_keeps_its_history_over_pauses_and_restarts(forecaster, machine, log, tmp_path, restarts):
    clock = itertools.count(step=3600).__next__
    source = None
    for count, unfinished in ((5, ""), (13, ""), (14, ROWS[14][:-3]), (14, ROWS[14][:-3]), (20, "")):
        log.write_text("".join([HEADER, *ROWS[:count], unfinished]))
        if restarts or source is None:
            source = Files(log.parent, answered=Answered(tmp_path, log.parent, print), clock=clock)
        assert forecaster.answer(source) == EXPECTED[: max(0, count - 11)]
    assert sum("needs a whole window" in message for message in machine.messages) == 1


def test_a_reading_that_was_taken_as_complete_is_replaced_when_it_grows(forecaster, log):
    source = Files(log.parent, clock=itertools.count(step=60).__next__)
    log.write_text("".join([HEADER, *ROWS[:12]])[:-3])
    (early,) = forecaster.answer(source)
    log.write_text("".join([HEADER, *ROWS]))
    assert forecaster.answer(source) == [early, *EXPECTED]


def test_a_file_whose_clock_was_reset_is_still_followed(forecaster, log):
    source = Files(log.parent)
    reset = METER.assign(time=METER.time - pd.Timedelta(days=400))
    for count in (15, 20):
        pd.concat([METER, reset[:count]]).to_csv(log, index=False)
        assert forecaster.answer(source) == EXPECTED + expect_forecasts(reset[:count])


def test_a_file_with_the_newest_day_first_is_sorted(forecaster, log):
    meter = make_meter(96)
    pd.concat([meter[hour : hour + 24] for hour in (72, 48, 24, 0)]).to_csv(log, index=False)
    assert forecaster.answer(Files(log.parent)) == expect_forecasts(meter)


def test_a_meter_that_sends_only_times_shows_in_the_health(forecaster, cloud):
    silent = [row.partition(",")[0] + ",\n" for row in ROWS[15:]]
    assert forecaster.listen("".join([HEADER, *ROWS[:15], *silent])) == EXPECTED[:4]
    forecaster.device.sync()
    refused = list_devices(cloud.devices).devices[0].tasks[0].refused
    assert (refused.cause, refused.count, refused.total) == ("gaps", 5, 9)


@pytest.mark.usefixtures("forecaster")
def test_windows_are_neither_kept_nor_sent(machine, tmp_path):
    keeper = Keeper(KeepOptions(tmp_path), machine.folder, print)
    with pytest.raises(UsageError, match="leave out --keep"):
        machine.start(send=None, keeper=keeper).predictor()
    with pytest.raises(UsageError, match="leave out --send"):
        machine.start(send="all").predictor()


def test_each_trading_day_is_answered_once_with_the_next_working_day(forecaster):
    working_days = ("Mon", "Tue", "Wed", "Thu", "Fri")
    forecaster.update(2, rate=1 / 86_400, ahead=1, version=2, steps="days", working_days=working_days)
    days = pd.bdate_range("2024-03-04", periods=25).drop(pd.to_datetime(["2024-03-29", "2024-04-01"]))
    answers = forecaster.listen("time,kwh\n", *(f"{day.date()},1\n" for day in days))
    ends = days[FORECAST.length - 1 :]
    assert [pd.Timestamp(end) for _, end, _, _ in answers] == [*ends]
    assert [pd.Timestamp(at) for _, _, at, _ in answers] == [*ends + pd.offsets.BDay()]
