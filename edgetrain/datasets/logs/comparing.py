"""Compare the clients' logs during an import, to warn of different units or signs, and of copied recordings.

A *log* is a table of sensor readings over time. It is cut into *windows* [samples, channels], which are the examples. A
*stretch* is a run of consecutive windows from one file. `window_source.py` adds each client's stretches, and at the end
shows the sentences to the user as notes. No finding stops the import.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.spool import JoinedRows, SpooledArray
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.tables.differences import Differences
from edgetrain.inputs.tables.examples import Form
from edgetrain.tasks.base import Task
from edgetrain.tasks.example_identity import hash_rows

#: The most windows of a client whose unit and sign are compared with those of the other clients.
MAX_WINDOWS: Final = 100


class LogComparison:
    """Compares clients one after the other, without keeping their windows."""

    def __init__(self, task: Task, form: Form) -> None:
        """`form` has the task's input `columns`, which are the log's channels, and the `learned` label columns."""
        #: Compares the units and signs of each channel.
        self._differences = Differences(task, form.columns, form.learned, are_owners=True)
        #: The first client that has each stretch, by the hash of its first window.
        self._owners: dict[int, str] = {}
        #: Collects the names of the suspected files, for one sentence about each pair of clients.
        self._copies = Remarks()

    def add(self, client: str, stretches: Sequence[tuple[Path | None, Array | SpooledArray]]) -> None:
        """Add a client's stretches, each as its file and its windows [n, samples, channels].

        The file is None for a DataFrame. A `SpooledArray` is on disk, so only the selected windows are read.
        """
        every = JoinedRows([x for _, x in stretches])
        # The step is rounded up, so there are at most `MAX_WINDOWS` windows [samples, channels]. They are then joined
        # to one list of readings.
        sample = every.select(np.arange(0, len(every), -(-len(every) // MAX_WINDOWS)))[:]
        self._differences.add_readings(client, sample.reshape(-1, sample.shape[-1]))
        for file, x in stretches:
            # Only a stretch's first window [1, samples, channels] is compared. It must have at least half as many
            # different values as samples, because two resting sensors may be equal by chance.
            first = x[:1]
            if len(np.unique(first)) < first.shape[1] / 2:
                continue
            owner = self._owners.setdefault(int(hash_rows(first)[0]), client)
            if owner != client:
                remark = f"Logs of {client} that have the same readings as those of {owner}, and may be copies"
                self._copies.name(remark, client if file is None else file.name)

    def list_sentences(self) -> list[str]:
        """Return what the user should check before training."""
        return [*self._differences.sentences(), *self._copies.sentences()]
