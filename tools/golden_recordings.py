"""Golden vectors for the web app's windows of logs and of sound.

Each window is its times, and a weighted sum of its numbers.
"""

import io
from collections.abc import Callable, Iterable, Iterator
from datetime import datetime, timedelta
from typing import Any

import numpy as np

from edgetrain.errors import DataFileInvalid
from edgetrain.inputs import Sound, Windows
from edgetrain.inputs.audio.encode import SoundStream
from edgetrain.inputs.audio.wav_stream import Block
from edgetrain.inputs.examples import ExampleBatch, InputOrigin
from edgetrain.inputs.logs.encode import encode_file
from tools.golden_clocks import write_clock_logs
from tools.golden_forecasts import write_forecast_logs

LOG = Windows(channels=("ax", "gz"), rate=10, length=12, hop=7, time_unit="s", missing=("-999",), decimal=".")
SENSORS = LOG.model_copy(
    update={"channels": ("acc.x", "gyro.x", "hr.x"), "sensors": ("acc", "gyro", "hr"), "slow_channels": {"hr.x": 1.25}}
)
SOUND = Sound(window=8_000, hop=3_000)
#: Rates and lengths: short and long clips, the longest clip, the shortest recording, and one that ends with a window.
SOUNDS = (
    *((16_000, count) for count in (1, 4_001, 16_000, 16_001, 17_000)),
    *((8_000, 6_001), (11_025, 33_000), (44_100, 39_000), (48_000, 130_000), (22_051, 24_000)),
)


def list_sound_cases() -> list[dict[str, Any]]:
    """Return the windows of a chirp that swells and fades, which the web app's test computes, too."""
    cases = []
    for rate, count in SOUNDS:
        at = np.arange(count)
        stream = SoundStream(SOUND, "sound")
        samples = np.cos(1.5 * at * at / count) * np.cos(2 * at / count - 1.2)
        batches = stream.cut_blocks([Block(rate, samples.astype(np.float32))]), stream.finish()
        cases.append({"settings": SOUND.to_json(), "rate": rate, "count": count, "expected": _summarise(batches)})
    return cases


def list_log_cases() -> list[dict[str, Any]]:
    """Return the windows and notes of logs as loggers write them. `expected` is None for one that is refused."""
    cases: list[dict[str, Any]] = []
    logs = [(LOG, *log) for log in _write_logs()] + [(SENSORS, *log) for log in _write_sensors()]
    logs.append((LOG.model_copy(update={"label_at": "end"}), "labels at the end", logs[0][2]))
    for settings, name, text in [*logs, *write_forecast_logs(), *write_clock_logs()]:
        rate = 20 if "given rate" in name else None
        case = {"name": name, "settings": settings.to_json(), "rate": rate, "csv": text}
        try:
            batches = [
                *encode_file(settings, io.BytesIO(text.encode()), InputOrigin("log.csv", options={"rate": rate}))
            ]
        except DataFileInvalid:
            cases.append({**case, "expected": None, "notes": []})
        else:
            cases.append({**case, "expected": _summarise(batches), "notes": batches[-1].notes})
    return cases


def _summarise(batches: Iterable[ExampleBatch]) -> list[list[Any]]:
    return [
        [*span, round(float(x.ravel() @ np.cos(np.arange(x.size) ** 2)), 7)]
        for batch in batches
        for span, x in zip(batch.spans, batch.x, strict=True)
    ]


def _write_sensors() -> Iterator[tuple[str, str]]:
    def list_rows(delay: float = 0, pulses: Iterable[float] = range(5)) -> list[tuple[float, str]]:
        times = {"acc": np.arange(45) / 10, "Gyro": np.arange(22) / 5 + delay, "hr": pulses}
        return [(time, sensor) for sensor, own in times.items() for time in own]

    def write(rows: Iterable[tuple[float, str]], spell: Callable[[float], object] = "{:.4f}".format) -> str:
        lines = (f"{spell(time)},{sensor},{np.sin(len(sensor) * time):.3f}" for time, sensor in rows)
        return "\n".join(["time,sensor,x", *lines])

    yield "sensors in turns", write(sorted(list_rows()))
    yield "one sensor after the other", write(list_rows(0.03))
    yield "sensors with whole seconds", write(sorted(list_rows()), int)
    yield "sensors with a restart", write(sorted(list_rows(pulses=np.arange(15) * 0.3)) * 2)
    yield "a slow sensor stops", write(list_rows(pulses=[0, 1]))
    yield "a further sensor", write([*list_rows(), (1, "light")])
    yield "sensors with a given rate", write(list_rows(pulses=range(40)) * 2).replace("time", "other")
    yield "no names of sensors", write(list_rows()).replace("sensor", "other")


def _write_logs() -> Iterator[tuple[str, str]]:
    draws = np.random.default_rng(79)
    even = np.arange(45) / 10

    def write(times: Any, clock: str = "time", spell: Callable[[float], str] = "{:.4f}".format) -> str:
        rows = (f"{spell(time)},{np.sin(7 * time):.3f},{2 * np.cos(3 * time):.3f}" for time in times)
        return "\n".join([f"{clock},gz,ax", *rows])

    def write_dates(form: str, times: Any = even) -> str:
        first = datetime.fromisoformat("2026-03-14T23:59:57.300")
        return write(times, spell=lambda time: (first + timedelta(seconds=time)).strftime(form))

    def replace_cells(cell: str, *rows: int) -> str:
        lines = enumerate(write(even).splitlines())
        return "\n".join(f"{line.rpartition(',')[0]},{cell}" if at in rows else line for at, line in lines)

    yield "even", write(even)
    yield "jitter", write(even + draws.uniform(-0.04, 0.04, len(even)))
    yield "faster", write(np.arange(90) / 31)
    yield "slower", write(even[:20] * 2.3)
    yield "a short and a long gap", write(np.delete(even, [5, 6, 7, 8, *range(21, 26)]))
    yield "late rows and copies", write(even[[0, 1, 3, 2, 4, 4, 5, 5, 5, *range(6, 45)]])
    yield "a restart", write([*even[:25], *even[:20]])
    yield "two wrong times", write([*even[:15], -500, *even[16:30], 900, *even[31:]])
    yield "newest first", write(even[::-1])
    yield "shuffled", write(draws.permutation(even))
    yield "milliseconds", write(even, spell=lambda time: f"{1.7e12 + 1000 * time:.0f}")
    yield "nanoseconds", write(even, "Timestamp", lambda time: f"{5e12 + 1e9 * time:.0f}")
    yield "a named unit", write(even, "Time (min)", lambda time: f"{time / 60:.9f}")
    yield "dates", write_dates("%Y-%m-%dT%H:%M:%S.%f", even + 0.000_25)
    yield "a zone", write_dates("%Y-%m-%d %H:%M:%S.%f-03:30")
    yield "UTC", write_dates("%Y-%m-%dT%H:%M:%S.%fZ")
    yield "whole seconds", write_dates("%d.%m.%Y %H:%M:%S", [*even, *even + 8.2])
    yield "times of day", write_dates("%H:%M:%S.%f")
    yield "minutes", write_dates("%M:%S.%f")
    yield "decimal commas", write(even).replace(",", ";").replace(".", ",")
    yield "dates with decimal commas", write_dates("%Y-%m-%d %H:%M:%S.%f").replace(",", ";").replace(".", ",")
    yield "missing values", replace_cells("", 1, 9, 10)
    yield "a silent channel", replace_cells("-999", *range(16, 24))
    yield "a row without a time", write(even).replace("\n0.7000", "\n")
    yield "a row without values", write(even) + "\n4.5,,"
    yield "a given rate", write(even, "other")
    yield "times and a given rate", write(even)
    yield "no times", write(even, "other")
    yield "a word", replace_cells("high", 3)
    yield "no channel", write(even).replace("gz", "gy")
    yield "too short", write(even[:11])
