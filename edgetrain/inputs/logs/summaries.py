"""Reduce each window of a log to a few numbers, whose distributions are monitored for drift.

A *window* is a stretch of a log that makes one example, and a *channel* is one of its columns of readings. A *step* is
the difference between two consecutive readings. Stored references rely on these formulas, so a changed summary needs a
new name (`inputs/summaries.py`).
"""

from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts.drift import MAGNITUDE_OF, RELATIVE_STEP_OF
from edgetrain.inputs.logs.axes import group_axes
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.summaries import take_log

#: The steps with which a forecast's last one is compared.
#: A summary of the whole window would hardly change from row to row.
RECENT_STEPS: Final = 4


def summarize(settings: Windows, x: Array) -> dict[str, Array]:
    """Return the summaries of the windows `x` [examples, length, channels], by name. Each is an array [examples].

    Each channel has its mean, its standard deviation, and its roughness: its mean step divided by that deviation. Each
    sensor also has the root mean square of the length of its axes' vector, which stays the same if it is turned.
    All but the mean are natural logarithms, for which `take_log` adds a tiny number, so that 0 is allowed.

    A forecast depends on neither level nor unit, so its channels have only their relative steps.
    """
    if settings.is_forecast:
        return {RELATIVE_STEP_OF + name: measure_relative_step(x[..., at]) for at, name in enumerate(settings.channels)}
    # [channels, examples, length], copied so that the readings of each window and channel are adjacent in memory.
    channels = np.moveaxis(x, -1, 0).astype(float, order="C")
    deviations = take_log(channels.std(-1))
    roughness = take_log(np.abs(np.diff(channels)).mean(-1)) - deviations
    summaries = {
        f"{name} of {channel}": values
        for name, rows in {"mean": channels.mean(-1), "log deviation": deviations, "log roughness": roughness}.items()
        for channel, values in zip(settings.channels, rows, strict=True)
    }
    squares = np.square(channels).mean(-1)
    # `axes` has the positions of one sensor's channels, such as x, y and z. They are named by the first and the last.
    for axes in group_axes(settings.channels):
        name = " to ".join(settings.channels[at] for at in sorted({axes[0], axes[-1]}))
        summaries[MAGNITUDE_OF + name] = take_log(np.sqrt(squares[axes].sum(0)))
    return summaries


def measure_relative_step(series: Array) -> Array:
    """Return the last step of each series [n, length], divided by the sum of the sizes of its recent steps.

    The result is from -1 to 1, and 0 for a series that does not change.
    """
    steps = np.diff(series[:, -RECENT_STEPS - 1 :].astype(float))
    total = np.abs(steps).sum(1)
    return np.asarray(steps[:, -1] / np.where(total > 0, total, 1))
