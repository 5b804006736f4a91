"""People with unmistakable values in each kind of input, and a search for those values in any bytes.

Their numbers are large and negative, unlike sizes, times and weights.
All belong to the client `PLANTED`, except for the caller's.
"""

import io
import json
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

import numpy as np
import pandas as pd
import soundfile
from PIL import Image
from safetensors import SafetensorError
from safetensors.numpy import load

from edgetrain import limits
from tests.helpers.cloud.traces import IMAGE, unpack_all

CLIENTS = ("ada", "bo", "cy")
PLANTED = "bo"
ROWS = 100
FILES = 48
#: A cell and a label of each of the client's people. Other clients have other numbers of the same size.
CELLS, LABELS = -np.random.default_rng(1).integers(4_000_000, 8_000_000, (2, ROWS))
#: Of its first and its last person, who are far from everybody else. One is for training, and one for testing.
EXTREMES = (-537_145_600, -862_931_200)
#: In names of people and files, and in free text.
WORD = "quillfeather"
#: Only one person has it.
CATEGORY = "falconer"
#: That person's cell. It is also the name of a file in the folder where the tasks are generated, which has `WORD`.
NAMED_FILE = f"{CATEGORY}.txt"
#: The colour of its images, and the wave of its sounds.
PATTERN = np.array([251, 37, 149])
#: What only a caller of the API sends.
CALLERS_NUMBER = -69_413_273_600
CALLERS_WORD = "thistledown"
CALLERS_PATTERN = np.array([239, 181, 59])
UNITS = (1e-3, 1e-2, 1, 1e2, 1e3)
NUMBER = re.compile(r"(?<![\w.])-?\d+(?:\.\d+)?(?:e[-+]?\d+)?")
THOUSANDS = re.compile(r"(?<=\d),(?=\d{3}(?!\d))")
MAX_USUAL_DEBT = 100_000
#: The scale of a column by its name, and that of the second channel of a log or an array.
SCALES = (
    re.compile(r'"debt",[^{}()]*?(?:mean|centre)\W+?(-?\d[\d.e+]*),[^{}()]*?(?:deviation|scale)\W+(\d[\d.e+]*)'),
    re.compile(r"means = \[\S+, (\S+)\]\ndeviations = \[\S+, (\S+)\]"),
)
COUNTS = re.compile(r'"(?:bins|categories)": ?(\{(?:"[^"]*": ?\d+,? ?)+\})')


def draw_people(client: str) -> pd.DataFrame:
    rng = np.random.default_rng([*client.encode()])
    balance, label = -rng.integers(4_000_000, 8_000_000, (2, ROWS))
    people = pd.DataFrame({"balance": balance, "debt": rng.normal(-45_000, 9000, ROWS).round(), "label": label})
    if client == PLANTED:
        people = people.assign(balance=CELLS, label=LABELS)
        people.loc[[0, ROWS - 1], "debt"] = EXTREMES
    return people


def write_table(folder: Path, client: str) -> None:
    word = WORD if client == PLANTED else client
    people = draw_people(client).assign(
        name=[f"{word}{row}" for row in range(ROWS)],
        job=np.resize(["baker", "nurse"], ROWS),
        remark=[f"called {word} on day {row}" for row in range(ROWS)],
    )
    if client == PLANTED:
        people.loc[0, "job"] = NAMED_FILE
    people.to_csv(folder / f"{client}.csv", index=False)


def write_times(folder: Path, client: str) -> None:
    """Write a table for survival. A censored row's signed time is its planted label."""
    people = draw_people(client)
    people.assign(label=-people.label, death=np.arange(ROWS) % 2).to_csv(folder / f"{client}.csv", index=False)


def write_own_rule(folder: Path, client: str) -> None:
    """Write a table whose rule is reversed for the planted client, so that it needs a model of its own."""
    people = draw_people(client)
    is_high = (people.balance > -6_000_000) != (client == PLANTED)
    people.assign(label=np.where(is_high, "high", "low")).to_csv(folder / f"{client}.csv", index=False)


def write_arrays(folder: Path, client: str) -> None:
    people = draw_people(client)
    np.savez(folder / client, x=people[["balance", "debt"]].to_numpy(np.float32), y=np.arange(ROWS) % 2)


def write_log(folder: Path, client: str) -> None:
    """Write a log in which each person lasts for one window of a second."""
    log = draw_people(client).loc[np.arange(ROWS).repeat(10)]
    log = log.assign(time=np.arange(len(log)) / 10, label=np.where(log.index % 10 < 5, "rest", "walk"))
    log.to_csv(folder / f"{client}.csv", index=False)


def encode_image(rng, colour=None) -> bytes:
    pixels = rng.integers(0, 120, (32, 32, 3), np.uint8)
    file = io.BytesIO()
    if colour is not None:
        pixels[:16] = colour
    Image.fromarray(pixels).save(file, "PNG")
    return file.getvalue()


def encode_sound(rng, wave=None) -> bytes:
    samples = rng.integers(-9000, 9000, 4000, np.int16)
    file = io.BytesIO()
    if wave is not None:
        samples[1000:2500] = np.tile(100 * wave, 500)
    soundfile.write(file, samples, 16_000, format="WAV")
    return file.getvalue()


def write_classes(encode, ending: str, folder: Path, client: str) -> None:
    rng = np.random.default_rng([*client.encode()])
    word, pattern = (WORD, PATTERN) if client == PLANTED else (client, None)
    for number in range(FILES):
        path = folder / client / ("no", "yes")[number % 2] / f"{word}{number}.{ending}"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(encode(rng, pattern))


class Search:
    """Finds the planted values.
    `scales` are the means and deviations by which a task may have standardised the extreme ones.
    """

    def __init__(self, scales: Iterable[tuple[float, float]] = ()) -> None:
        scales = [*scales]
        ordinary = np.outer([*CELLS, *LABELS], UNITS).ravel()
        self._numbers = {
            "numbers": np.sort([*ordinary, *(form for one in EXTREMES for form in _list_forms(one, scales))]),
            "a request": np.sort(_list_forms(CALLERS_NUMBER, scales)),
        }

    def find(self, body: bytes) -> set[str]:
        """Return the kinds of values that the bytes have, also in the archives, tensors,
        images and sounds within them.
        """
        found = set()
        for part in unpack_all(body):
            words = {"words": WORD, "categories": CATEGORY, "a request": CALLERS_WORD}
            lower = part.lower()
            found |= {kind for kind, word in words.items() if word.encode() in lower}
            if _has_small_count(part):
                found.add("small counts")
            for values in _read_arrays(part):
                found |= {kind for kind, marks in self._numbers.items() if _has_number(values, marks)}
                patterns = {"recordings": PATTERN, "a request": CALLERS_PATTERN}
                found |= {kind for kind, pattern in patterns.items() if _has_pattern(values, pattern)}
        return found


def search_folder(folder: Path) -> dict[str, set[str]]:
    """Return the kinds of values in each file below a folder that has any.

    A mean or a deviation of `debt` that shows the extreme people counts as their numbers.
    """
    bodies = {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    scales = {name: [*_read_scales(body)] for name, body in bodies.items()}
    search = Search(scale for some in scales.values() for scale in some if scale[1])
    found = {name: search.find(body) for name, body in bodies.items()}
    for name, some in scales.items():
        if any(abs(number) > MAX_USUAL_DEBT for scale in some for number in scale):
            found[name].add("numbers")
    return {name: kinds for name, kinds in found.items() if kinds}


def _read_scales(body: bytes) -> Iterator[tuple[float, float]]:
    """Yield the means and deviations of `debt` in a task's file, a `task.json` or a reference."""
    for pattern in SCALES:
        for mean, deviation in pattern.findall(body.decode(errors="replace")):
            yield float(mean), float(deviation)


def _list_forms(value: float, scales: list[tuple[float, float]]) -> list[float]:
    """Return an extreme value in other units, standardised, and rounded up and down to any number of digits."""
    steps = 10.0 ** np.arange(len(str(abs(value))))
    return [
        *np.multiply(value, UNITS),
        *((value - mean) / deviation for mean, deviation in scales),
        *np.floor(value / steps) * steps,
        *np.ceil(value / steps) * steps,
    ]


def _read_arrays(body: bytes) -> Iterator[np.ndarray]:
    """Yield the numbers of a text, of tensors, of an image or of a sound. Any other bytes are read as float32."""
    if b"\0" not in body:
        text = body.decode(errors="replace").replace("\N{MINUS SIGN}", "-")
        for form in {text, THOUSANDS.sub("", text)}:
            yield np.array(NUMBER.findall(form), float)
    elif IMAGE.match(body):
        with suppress(OSError):  # a piece of a file
            yield np.ravel(Image.open(io.BytesIO(body)).convert("RGB"))
    elif body.startswith(b"RIFF") and body[8:12] == b"WAVE":
        yield soundfile.read(io.BytesIO(body))[0].ravel()
    else:
        try:
            yield from map(np.ravel, load(body).values())
        except SafetensorError:
            yield np.frombuffer(body, np.float32, len(body) // 4)


@np.errstate(all="ignore")
def _has_number(values: np.ndarray, marks: np.ndarray) -> bool:
    """Return whether one of the values equals one of the sorted, negative marks, to the precision of float32."""
    values = values[values < marks[-1] / 2].astype(float)
    above = marks.searchsorted(values).clip(1, len(marks) - 1)
    return any((np.abs(values / marks[at] - 1) < 2**-23).any() for at in (above - 1, above))


@np.errstate(all="ignore")
def _has_pattern(values: np.ndarray, pattern: np.ndarray) -> bool:
    """Return whether the values have the pattern eight times in a row, at any scale,
    and as roughly as JPEG keeps it.
    """
    ratios = np.tile(pattern / pattern[0], 8)
    starts = np.flatnonzero(values[: -len(ratios)] > 0)
    for offset, ratio in enumerate(ratios[1:], 1):
        starts = starts[np.abs(values[starts + offset] / values[starts] - ratio) < 0.04]
    return bool(starts.size)


def _has_small_count(body: bytes) -> bool:
    """Return whether JSON, also within a string, has a histogram with a group of too few examples."""
    if b"histograms" not in body:
        return False
    histograms = map(json.loads, COUNTS.findall(body.decode(errors="replace").replace("\\", "")))
    return any(min(counts.values()) < limits.MIN_GROUP for counts in histograms)
