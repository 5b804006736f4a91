"""The code in `USAGE.md` cuts the logs on which a forecast was trained into the windows that `predict` answers."""

import csv
import io
import json

import numpy as np
import pandas as pd
import pytest

from edgetrain.common.text.durations import DAY, MONTH
from edgetrain.exporting.usage import programs
from edgetrain.exporting.usage.facts import describe_windows, list_example_rows
from edgetrain.inputs import Windows
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.logs.encode import encode_file

HOURLY = Windows(channels=("y", "z"), rate=1 / 3600, length=12, hop=1, ahead=1, has_calendar=True, version=2)
MONTHS = {"rate": 1 / MONTH, "steps": "months"}
QUARTERS = {"rate": 1 / (3 * MONTH), "steps": "months"}
DAYS = {"rate": 1 / DAY, "steps": "days"}
WEEKS = {"rate": 1 / (7 * DAY), "steps": "days", "has_calendar": False}
WORKING = {**DAYS, "working_days": ("Mon", "Tue", "Wed", "Thu", "Fri")}
SHORT = {"has_short_dates": True}


@pytest.mark.parametrize("order", [1, -1], ids=["oldest first", "newest first"])
@pytest.mark.parametrize(
    ("step", "clock", "form", "fields"),
    [
        ("MS", "time", "%Y-%m", MONTHS | SHORT),
        ("MS", "time", "%Y%m", MONTHS | SHORT),
        ("MS", "time", "%b %Y", MONTHS | SHORT),
        ("MS", "time", "%b %d %Y", MONTHS),
        ("ME", "time", "%d/%m/%Y", MONTHS | {"day_first": True}),
        ("MS", "Year+Month", "%Y,%m", MONTHS | SHORT),
        ("QS", "time", "%YQ{quarter}", QUARTERS | SHORT),
        ("QS", "time", "Q{quarter} %Y", QUARTERS | SHORT),
        ("QS", "Year+Quarter", "%Y,{quarter}", QUARTERS | SHORT),
        ("W-MON", "time", "%G-W%V", WEEKS | SHORT),
        ("B", "time", "%m/%d/%Y", WORKING | {"day_first": False}),
        ("D", "1", "%d.%m.%Y %H:%M:%S", DAYS),
        ("h", "time", "%Y-%m-%dT%H:%M:%S.000+01:00", {}),
        ("h", "time", "%Y%m%d%H", SHORT),
        ("h", "time", "{unix}000", {}),
        ("h", "time", "%m/%d/%Y %I:%M %p", {"day_first": False}),
        ("h", "Date+Time", "%Y-%m-%d,%H:%M", {}),
    ],
)
def test_the_windows_of_a_long_table_are_those_of_predict(step, clock, form, fields, order):
    settings = HOURLY.model_copy(update={**fields, "time_column": clock, "series_columns": ("city",)})
    times = pd.date_range("2021-01-01", periods=60, freq=step)
    if settings.steps:  # a holiday, and a gap that no window spans
        times = times.delete([15, *range(32, 39)])
    cells = [time.strftime(form.format(quarter=time.quarter, unix=int(time.timestamp()))) for time in times]
    lines = [
        f"{cell},{city},{row + len(city) / 8},{-row}" for row, cell in enumerate(cells) for city in ("Rome", "Paris")
    ]
    text = "\n".join([f"{clock.replace('+', ',').strip('1')},city,y,z", *lines[::order]])
    expected = np.concatenate(
        [one.x for one in encode_file(settings, io.BytesIO(text.encode()), InputOrigin("log.csv"))]
    )

    usage = {"windows": describe_windows(settings), "example": list_example_rows(settings)}
    names = {"np": np, "usage": json.loads(json.dumps(usage))}
    exec(programs.CLOCK + programs.WINDOWS, names)  # noqa: S102 (the page's own code)
    assert names["encode"](csv.DictReader(io.StringIO(text))).tolist() == expected.tolist()
    assert names["encode"](names["rows"]).shape == (1, *settings.shape)
