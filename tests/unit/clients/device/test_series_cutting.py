"""A long table that pauses and then goes on gives each window of each series once."""

import numpy as np
import pandas as pd

from edgetrain.clients.device import recordings
from edgetrain.clients.device.inputs import Instances
from edgetrain.inputs import Windows
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.logs.follow import LogFollower
from edgetrain.inputs.tables.reading import Reading, read_table

FOLLOWER = LogFollower(Windows(channels=("x",), rate=1, length=8, hop=8, series_columns=("machine",)))


def test_one_series_that_goes_on_does_not_repeat_the_windows_of_another(monkeypatch, tmp_path):
    monkeypatch.setattr(recordings, "find_follower", lambda _: FOLLOWER)
    cutting = recordings.Cutting(InputOrigin("log.csv"))

    def cut(machine, first, end):
        rows = pd.DataFrame({"machine": machine, "time": np.arange(first, end), "x": 1.5})
        return cutting.cut(None, read_table(tmp_path / "log.csv", Reading(), rows.to_csv(index=False).encode()))

    parts = [*cut("a", 0, 16), *cut("b", 0, 16), *cutting.flush(None)]
    parts += [*cut("a", 16, 48), *cut("b", 16, 48), *cutting.flush(None)]
    found = [(span[-1], span[0]) for part in parts if isinstance(part, Instances) for span in part.spans]
    assert sorted(found) == [(machine, start) for machine in "ab" for start in range(0, 48, 8)]
