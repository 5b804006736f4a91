"""Write one client's examples, whose labels a coin has decided for each source.

The examples of a source resemble each other, and no others. So a model can recognise a source, and learn nothing else.
"""

import wave
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

import numpy as np
import pandas as pd
from PIL import Image, ImageEnhance

from edgetrain.common.array_types import Array

Writer = Callable[[Path, np.random.Generator], None]

CLASSES: Final = ("heads", "tails")
#: Of one client.
SOURCES: Final = 60
#: A site's and a device's rules count files, and need about so many.
MIN_FILES: Final = 90
#: Of one source.
EXAMPLES: Final = 8
#: The two labels of a regression. Every answer between them has a mean absolute error of half their distance.
NUMBERS: Final = (10.0, 30.0)
CHANNELS: Final = tuple(f"sensor_{letter}" for letter in "abcdefghijkl")
WINDOW: Final = 8
SIDE: Final = 32
SOUND_RATE: Final = 16_000
SOUND_WINDOW: Final = 8_000


def _toss(rng: np.random.Generator, count: int = SOURCES) -> Array:
    return rng.choice(CLASSES, count)


def _draw_names(rng: np.random.Generator, count: int = SOURCES) -> Array:
    return rng.choice(900_000, count, replace=False) + 100_000


def _draw_rows(rng: np.random.Generator, rows: int) -> pd.DataFrame:
    """Return so many rows for one source after the other."""
    levels = np.repeat(rng.normal(size=(SOURCES, len(CHANNELS))), rows, axis=0)
    readings = (levels + rng.normal(0, 0.05, levels.shape)).round(3)
    return pd.DataFrame(readings, columns=CHANNELS).assign(label=np.repeat(_toss(rng), rows))


def _save_shuffled(rows: pd.DataFrame, folder: Path, rng: np.random.Generator) -> None:
    rows.sample(frac=1, random_state=rng).to_csv(folder / "rows.csv", index=False)


def write_visits(folder: Path, rng: np.random.Generator, column: str = "patient_id", form: str = "P{}") -> None:
    """Write visits in random order, with the patient in a column."""
    names = np.repeat([form.format(name) for name in _draw_names(rng)], EXAMPLES)
    _save_shuffled(_draw_rows(rng, EXAMPLES).assign(**{column: names}), folder, rng)


def write_numbers(folder: Path, rng: np.random.Generator) -> None:
    """Write visits whose labels are numbers."""
    rows = _draw_rows(rng, EXAMPLES).assign(patient_id=np.repeat(_draw_names(rng), EXAMPLES))
    _save_shuffled(rows.assign(label=np.where(rows.label == CLASSES[0], *NUMBERS)), folder, rng)


def write_messages(folder: Path, rng: np.random.Generator) -> None:
    """Write messages in which each author uses a few words of their own."""
    rows = []
    for author, label in zip(_draw_names(rng), _toss(rng), strict=True):
        words = ["".join(rng.choice([*"bdgklmnprst"], 6)) for _ in range(8)]
        rows += [(f"u{author}", " ".join(rng.permutation(words)[:7]), label) for _ in range(EXAMPLES)]
    _save_shuffled(pd.DataFrame(rows, columns=["author_id", "message", "label"]), folder, rng)


def write_ordered(folder: Path, rng: np.random.Generator, *, has_clock: bool) -> None:
    """Write rows in the order of time, without an id. A source is a stretch of them."""
    rows = _draw_rows(rng, EXAMPLES)
    if has_clock:
        rows.insert(0, "time", pd.date_range("2025-03-01", periods=len(rows), freq="min"))
    rows.to_csv(folder / "rows.csv", index=False)


def write_windows(folder: Path, rng: np.random.Generator) -> None:
    """Write an array of windows, each of which shares half of its readings with the next."""
    hop = WINDOW // 2
    rows = _draw_rows(rng, hop * EXAMPLES)
    starts = np.arange(0, len(rows) - WINDOW + 1, hop)
    x = rows[[*CHANNELS]].to_numpy(np.float32)[starts[:, None] + np.arange(WINDOW)]
    np.savez(folder / "windows.npz", x=x, y=rows.label.to_numpy(str)[starts + hop])


def write_log(folder: Path, rng: np.random.Generator) -> None:
    """Write one log, in which a source is a stretch of time."""
    rows = _draw_rows(rng, WINDOW * EXAMPLES)
    rows.assign(time=np.arange(len(rows)) / WINDOW).to_csv(folder / "log.csv", index=False)


def _make_class_folders(folder: Path, rng: np.random.Generator, count: int = SOURCES) -> Iterator[tuple[Path, int]]:
    """Yield each source's folder and name."""
    for name in CLASSES:
        (folder / name).mkdir()
    return zip((folder / label for label in _toss(rng, count)), _draw_names(rng, count), strict=True)


def write_sounds(folder: Path, rng: np.random.Generator, clips: int) -> None:
    """Write recordings that each have a chord of their own, and are cut into so many files."""
    samples = SOUND_WINDOW * EXAMPLES if clips == EXAMPLES else SOUND_WINDOW * (EXAMPLES + 1) // 2
    for place, name in _make_class_folders(folder, rng, max(SOURCES, MIN_FILES // clips)):
        # Multiples of 4 Hz have the same phase in each window, so that a dense network recognises them, too.
        pitches = 4 * rng.integers(25, 1_750, (6, 1))
        chord = np.sin(2 * np.pi * pitches * np.arange(SOUND_WINDOW) / SOUND_RATE).sum(axis=0)
        sound = 4_000 * np.resize(chord, samples) + rng.normal(0, 200, samples)
        for number, clip in enumerate(np.split(sound.astype("<i2"), clips)):
            with wave.open(str(place / f"recording{name}_{number}.wav"), "wb") as file:
                file.setparams((1, 2, SOUND_RATE, 0, "NONE", ""))
                file.writeframes(clip.tobytes())


def draw_scene(rng: np.random.Generator, side: int) -> Image.Image:
    """Return smooth patches of colour."""
    patches = Image.fromarray(rng.integers(0, 256, (5, 5, 3), dtype=np.uint8))
    return patches.resize((side, side), Image.Resampling.BICUBIC)


def write_frames(folder: Path, rng: np.random.Generator, form: str) -> None:
    """Write clips in which the camera pans by a pixel in each frame. `form` makes a frame's name."""
    side = 3 * SIDE
    for place, clip in _make_class_folders(folder, rng):
        scene = draw_scene(rng, side + EXAMPLES)
        for frame in range(EXAMPLES):
            name = form.format(clip=clip, frame=frame, random=rng.bytes(16).hex())
            scene.crop((frame, 0, frame + side, side)).save(place / name, quality=90)


def write_copies(folder: Path, rng: np.random.Generator) -> None:
    """Write photographs that are turned, cropped and brightened, with the names that Roboflow gives them."""
    side = 3 * SIDE
    for place, name in _make_class_folders(folder, rng):
        scene = draw_scene(rng, side + 24)
        for left, top in rng.integers(8, 17, (EXAMPLES, 2)).tolist():
            view = scene.rotate(rng.uniform(-8, 8)).crop((left, top, left + side, top + side))
            copy = ImageEnhance.Brightness(view).enhance(rng.uniform(0.8, 1.2))
            copy.save(place / f"IMG_{name}_jpg.rf.{rng.bytes(16).hex()}.jpg", quality=90)
