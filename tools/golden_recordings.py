"""Golden vectors for the web app's windows of motion sensors and of the microphone.

Each window is its times, and a weighted sum of its numbers.
"""

import io
import math
from collections.abc import Container, Iterable, Iterator
from typing import Any

import numpy as np

from edgetrain.inputs import Sound, Windows
from edgetrain.inputs.audio.encode import SoundStream
from edgetrain.inputs.audio.wav_stream import Block
from edgetrain.inputs.examples import ExampleBatch, InputOrigin
from edgetrain.inputs.logs.encode import encode_file

LOG = Windows(channels=("ax", "gz"), rate=10, length=12, hop=7, time_unit="s")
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


def list_sensor_cases() -> list[dict[str, Any]]:
    """Return the windows and notes of a sensor's readings. A row has a time, and each channel's value or None."""
    cases = []
    for name, rows in _list_readings():
        lines = (",".join("" if cell is None else str(cell) for cell in row) for row in rows)
        text = "\n".join(["time,ax,gz", *lines])
        batches = [*encode_file(LOG, io.BytesIO(text.encode()), InputOrigin("log.csv"))]
        expected = {"expected": _summarise(batches), "notes": batches[-1].notes}
        cases.append({"name": name, "settings": LOG.to_json(), "rows": rows, **expected})
    return cases


def _summarise(batches: Iterable[ExampleBatch]) -> list[list[Any]]:
    return [
        [*span, round(float(x.ravel() @ np.cos(np.arange(x.size) ** 2)), 7)]
        for batch in batches
        for span, x in zip(batch.spans, batch.x, strict=True)
    ]


def _list_readings() -> Iterator[tuple[str, list[list[float | None]]]]:
    even = np.arange(45) / 10

    def read(times: Any, silent: Container[int] = ()) -> list[list[float | None]]:
        return [
            [round(time, 4), None if at in silent else round(2 * math.cos(3 * time), 3), round(math.sin(7 * time), 3)]
            for at, time in enumerate(times.tolist())
        ]

    yield "even", read(even)
    yield "jitter", read(even + np.random.default_rng(79).uniform(-0.04, 0.04, len(even)))
    yield "faster", read(np.arange(90) / 31)
    yield "slower", read(even[:20] * 2.3)
    yield "a short and a long gap", read(np.delete(even, [5, 6, 7, 8, *range(21, 26)]))
    yield "missing values", read(even, (0, 8, 9))
    yield "a silent channel", read(even, range(15, 23))
    yield "a row without values", [*read(even), [4.5, None, None]]
