"""Replay real tables in their own order through the devices' counting and the cloud's judgement,
with faults and without.

benchmarks/README.md describes the method, and the files in FOLDER.
"""

import argparse
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from contextlib import chdir
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

import numpy as np
import pandas as pd

import edgetrain
from benchmarks.accuracy.ordered_tables import DEVICE, LABEL, PERIOD, TABLES, OrderedTable
from benchmarks.tables import add_write_option, markdown, say, show
from edgetrain import keys, limits
from edgetrain.contracts.drift import Counts, Watch
from edgetrain.federated.fleet.drift import advance_watch, judge_fleet
from edgetrain.federated.fleet.drift_words import describe_drift
from edgetrain.federated.fleet.histograms import hide_small_groups
from edgetrain.inputs.tables.table import table_of_frame
from edgetrain.models.inference.predictor import Predictor

#: The loss of accuracy from which a fault has to be reported, and the periods within which.
HARM: Final = 0.1
PERIODS: Final = 3
#: The first period in which a fault may begin, counted from 0.
FIRST_ONSET: Final = 2

#: Takes a column's values from the fault's beginning on, and returns what the device then reads.
Change = Callable[["pd.Series[float]"], "pd.Series[float]"]
FAULTS: Final[dict[str, Change]] = {
    "times 1,000": lambda values: values * 1000,
    "times 10": lambda values: values * 10,
    "divided by 10": lambda values: values / 10,
    "divided by 1,000": lambda values: values / 1000,
    "stuck at its last value": lambda values: values * 0 + values.iloc[0],
    "stuck at 0": lambda values: values * 0,
}
TEMPERATURE_FAULTS: Final[dict[str, Change]] = {
    "Fahrenheit": lambda values: values * 1.8 + 32,
    "kelvin": lambda values: values + 273.15,
}
#: The rule is not made for these, so they are counted apart.
SMALL_FAULTS: Final[dict[str, Change]] = {"doubled": lambda values: values * 2, "halved": lambda values: values / 2}


class Day(NamedTuple):
    """A device's shared counts for one period, and its number of correct answers."""

    counts: Counts
    right: int


@dataclass
class Findings:
    """The outcome of a replay: periods without a planted fault, and the harmful faults by their kind."""

    periods: int = 0
    changed: int = 0
    alarms: int = 0
    harmful: Counter[str] = field(default_factory=Counter)
    reported: Counter[str] = field(default_factory=Counter)


def train(name: str, table: OrderedTable) -> Predictor:
    """Simulate trees in the current folder, and load their version."""
    table.training[[*table.columns, LABEL]].to_csv(file := Path(f"{name}.csv"), index=False)
    data = edgetrain.DataOptions(csv=file, label_column=LABEL, clients=2)
    edgetrain.simulate(name, data=data, model="trees", rounds=12, baselines=False, folder=name)
    return Predictor(next(Path(name).rglob(keys.MODEL_FILE)).parent)


def join_short_periods(rows: pd.DataFrame) -> pd.DataFrame:
    """Return a device's rows with each period continued until it has enough of them to be judged,
    as a device's day is.
    """
    joined: dict[object, object] = {}
    waiting = []
    size = 0
    for period, count in rows.groupby(PERIOD).size().items():
        waiting.append(period)
        joined |= dict.fromkeys(waiting, period)
        size += count
        if size >= limits.MIN_COUNTED_ANSWERS:
            waiting = []
            size = 0
    return rows.assign(**{PERIOD: rows[PERIOD].map(joined)})


def answer_periods(predictor: Predictor, table: OrderedTable, rows: pd.DataFrame) -> Iterator[tuple[int, Day]]:
    """Answer one device's rows, and yield each period's number with its counts."""
    for _, own in rows.groupby(PERIOD):
        answers = predictor.predict(table_of_frame("readings", own[table.columns]), count=True)
        right = int((np.array(answers.choose_classes()) == own[LABEL].to_numpy()).sum())
        if answers.counts is not None:
            yield int(own[PERIOD].iloc[0]), Day(hide_small_groups(answers.counts, limits.MIN_GROUP), right)


class Replay:
    """The judgements of a table's periods as they were published, with a reference or without."""

    def __init__(self, days: dict[str, dict[int, Day]], reference: Counts | None) -> None:
        self.findings = Findings()
        self._reference = reference
        #: By period: what is known of each device before it.
        self._before: dict[int, dict[str, Watch]] = {}
        watches = defaultdict[str, Watch](lambda: Watch(version=1))
        for period in sorted({period for own in days.values() for period in own}):
            self._before[period] = watches.copy()
            for device, own in days.items():
                if period in own:
                    watches[device] = advance_watch(watches[device], own[period].counts, reference, ends_day=True)
                if (drift := watches[device].drift) is not None and drift.is_faulty:
                    say(f"period {period}, without a planted fault: {device} {describe_drift(drift)}")
            fleet = judge_fleet(watches, reference)
            self.findings.periods += 1
            self.findings.changed += fleet.scope != "none"
            self.findings.alarms += fleet.is_alarming

    def try_fault(self, device: str, column: str, kind: str, days: dict[int, Day]) -> None:
        """Count a harmful fault, and whether any of its days names the column as faulty."""
        self.findings.harmful[kind] += 1
        watch = self._before[min(days)][device]
        for day in days.values():
            watch = advance_watch(watch, day.counts, self._reference, ends_day=True)
            if watch.drift is not None and any(fault.name == column for fault in watch.drift.faults or ()):
                self.findings.reported[kind] += 1
                return
        if kind not in SMALL_FAULTS:
            say(
                f"missed {'with' if self._reference else 'without'} a reference: {device}, period {min(days)}, "
                f"{column} {kind}"
            )


def measure(predictor: Predictor, table: OrderedTable, onsets: int) -> list[Findings]:
    """Return the findings with the version's reference and without.

    Each fault begins at `onsets` random devices and periods.
    """
    rows = {str(device): join_short_periods(own) for device, own in table.field.groupby(DEVICE)}
    days = {device: dict(answer_periods(predictor, table, own)) for device, own in rows.items()}
    say(f"accuracy {sum(day.right for own in days.values() for day in own.values()) / len(table.field):.3f}")
    replays = [Replay(days, predictor.reference.counts if predictor.reference else None), Replay(days, None)]
    possible = [
        (device, [*own][at : at + PERIODS])
        for device, own in days.items()
        for at in range(FIRST_ONSET, len(own) - PERIODS + 1)
    ]
    for at in np.random.default_rng(0).permutation(len(possible))[:onsets]:
        device, periods = possible[at]
        clean = rows[device][rows[device][PERIOD].isin(periods)]
        right = sum(days[device][period].right for period in periods)
        for column in table.columns:
            for kind, change in (
                FAULTS | SMALL_FAULTS | (TEMPERATURE_FAULTS if column in table.temperatures else {})
            ).items():
                faulty = dict(answer_periods(predictor, table, clean.assign(**{column: change(clean[column])})))
                if right - sum(day.right for day in faulty.values()) >= HARM * len(clean):
                    for replay in replays:
                        replay.try_fault(device, column, kind, faulty)
    return [replay.findings for replay in replays]


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.accuracy.drift", description=__doc__)
    parser.add_argument("folder", type=lambda text: Path(text).resolve(), metavar="FOLDER")
    parser.add_argument("--onsets", type=int, default=40, help="devices and periods at which each fault begins")
    parser.add_argument("--tables", nargs="+", choices=TABLES, default=[*TABLES])
    add_write_option(parser, "benchmarks/README.md")
    options = parser.parse_args()
    rows = []
    total = Findings()
    for name in options.tables:
        table = TABLES[name](options.folder)
        with TemporaryDirectory() as scratch, chdir(scratch):
            findings = measure(train(name, table), table, options.onsets)
        for has_reference, one in zip(("yes", "no"), findings, strict=True):
            harmful, reported = (
                sum(by_kind[kind] for kind in FAULTS | TEMPERATURE_FAULTS) for by_kind in (one.harmful, one.reported)
            )
            rows.append([name, has_reference, one.periods, one.changed, one.alarms, harmful, reported])
        total.harmful += findings[0].harmful
        total.reported += findings[0].reported
    kinds = ([kind, total.harmful[kind], total.reported[kind]] for kind in FAULTS | TEMPERATURE_FAULTS | SMALL_FAULTS)
    tables = (
        markdown(
            ["data", "reference", "periods", "shown as changed", "with an alarm", "harmful faults", "reported"], rows
        ),
        markdown(["fault, with a reference", "harmful", "reported"], kinds),
    )
    show("\n\n".join(tables), "drift", options.write)


if __name__ == "__main__":
    main()
