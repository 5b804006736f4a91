"""The numbers by which the windows of logs are monitored."""

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts.drift import MAGNITUDE_OF
from edgetrain.inputs.logs.axes import group_axes
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.summaries import take_log


def summarize(settings: Windows, x: Array) -> dict[str, Array]:
    """Return each channel's mean, standard deviation and roughness, which is its mean step divided by that deviation.

    Each sensor also gets the root mean square of its axes' length, which stays the same if it is turned.
    """
    channels = np.moveaxis(x[..., : len(settings.channels)], -1, 0).astype(float, order="C")
    deviations = take_log(channels.std(-1))
    roughness = take_log(np.abs(np.diff(channels)).mean(-1)) - deviations
    summaries = {
        f"{name} of {channel}": values
        for name, rows in {"mean": channels.mean(-1), "log deviation": deviations, "log roughness": roughness}.items()
        for channel, values in zip(settings.channels, rows, strict=True)
    }
    squares = np.square(channels).mean(-1)
    for axes in group_axes(settings.channels):
        name = " to ".join(settings.channels[at] for at in sorted({axes[0], axes[-1]}))
        summaries[MAGNITUDE_OF + name] = take_log(np.sqrt(squares[axes].sum(0)))
    return summaries
