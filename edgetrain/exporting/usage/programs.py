"""The Python code in `USAGE.md`, in pieces from which `page.py` chooses those that a model needs.

The code runs without Edgetrain: it needs only NumPy, a runtime, `usage.json`, and `tokenizers` for a model with a
tokenizer. So it repeats how inputs are encoded and answers are decided, and tests check that it gives the answers of
`predict`.

`USAGE.md` is the page in a model's folder that shows how to run the model. `facts.py` makes the content of
`usage.json`, which the code reads as `usage`: `columns` describes each input column of a table, `windows` how a log is
cut, `answers` each part of the output, and `example` has sample rows.

A *gap* is a cell without a value. A *log* is a table of readings over time, a *series* is the rows of one source in it,
and a *channel* is a column that the model reads. A *step* is a row's position on a regular grid of time, and a *window*
is a fixed number of consecutive steps. The *calendar channel* is a further input with the row's month or its hour of
the week. A *head* is one output of a model that has several.
"""

from typing import Final

from edgetrain import keys
from edgetrain.inputs.tables import words

# A page's code is `LOAD`, the pieces that define `encode` and some `rows`, and `ANSWER`, followed by one piece for each
# runtime. Later pieces use the names of earlier ones. Users read this code, including its comments.
LOAD: Final = f"""
import json
import numpy as np

with open("{keys.USAGE_FACTS_FILE}", encoding="utf-8") as file:
    usage = json.load(file)
"""

# For tables: turns a cell into text or a number, and recognises gaps.
CELLS: Final = """
import re
import unicodedata

def read_text(cell):
    if isinstance(cell, float):
        return "" if cell != cell else f"{cell:.15g}"
    return "" if cell is None else str(cell).strip()

def plain(text):
    text = re.sub(r"[\\u00ad\\u200b-\\u200f\\u2060\\ufeff]", "", text)
    return " ".join(unicodedata.normalize("NFKC", text).casefold().split())

def to_number(text):
    try:
        return float(text)
    except ValueError:
        return None

def is_gap(cell):
    text = read_text(cell).lower()
    if text in ("none", "nil", *usage["gap_texts"]) or to_number(text) in usage["gap_numbers"]:
        return True
    return re.fullmatch(usage["gap_pattern"], text) is not None
"""

# Each kind of column has a function that returns a cell's numbers, followed by one that is 1 for a gap.
NUMBER: Final = """
def read_number(cell, column):
    if isinstance(cell, str):
        cell = cell.replace(column["unit"], "", 1).strip()
    if is_gap(cell):
        return np.nan
    if not isinstance(cell, str):
        return float(cell)
    if plain(cell) in usage["yes_and_no"]:
        return usage["yes_and_no"][plain(cell)]
    if column["decimal"] == "," or column["thousands"] == ".":
        return read_number(float(cell.replace(".", "").replace(",", ".")), column)
    return float(cell.replace(",", "") if column["thousands"] else cell)

def encode_number(cell, column):
    number = read_number(cell, column)
    if np.isnan(number) and column["mean"] is None:
        raise ValueError(f"{column['name']} may not be missing")
    return [column["mean"], 1] if np.isnan(number) else [number, 0]
"""

# A one-hot encoding. Categories have codes from 1, the last position marks a gap, and an unknown category is all 0.
CATEGORY: Final = """
def encode_category(cell, column):
    text, gap = plain(read_text(cell)), len(column["values"]) + 1
    code = column["word_codes"].get(text) or dict(column["number_codes"]).get(to_number(text.replace(",", ".")))
    if code is None and re.fullmatch(usage["gap_pattern"], text):
        code = gap
    return [code == position for position in range(1, gap + 1)]
"""

# Reads a date that begins with its year, or a time without a date, by rewriting it in ISO 8601.
MOMENT: Final = """
import re
from datetime import datetime, time

def read_moment(text):
    iso = f"2000-01-01 {text}" if re.match(r"\\d\\d?:", text) else text
    if date := re.fullmatch(r"(\\d{4})\\D(\\d\\d?)\\D(\\d\\d?)(?:,?[ Tt](.*))?", iso):
        clock = re.sub(r"^(?=\\d:)", "0", date[4] or "00:00")
        iso = f"{date[1]}-{date[2]:0>2}-{date[3]:0>2} {clock}"
    try:
        return datetime.fromisoformat(iso)
    except ValueError:
        raise ValueError(
            f"{text!r} is not a date such as 2024-01-31 23:59: convert its column first, as with pandas.to_datetime"
        ) from None
"""

# The year is one number. Each other part of a date is a cycle, given as the sine and the cosine of its angle.
DATE: Final = (
    MOMENT
    + """
def encode_date(cell, column):
    seconds = None
    if not is_gap(cell):
        moment = read_moment(read_text(cell))
        if moment.tzinfo and column["zone"] not in (None, "local"):
            moment = moment.astimezone(time.fromisoformat("00:00" + column["zone"]).tzinfo)
        seconds = (moment.replace(tzinfo=None) - datetime(2000, 1, 1)).total_seconds()
    periods = {"hour": 86400, "weekday": 7 * 86400, "season": 365.2425 * 86400}
    numbers = []
    for part in column["parts"]:
        if part == "year":
            numbers.append(column["mean"] if seconds is None else seconds / periods["season"])
        elif seconds is None:
            numbers += [0, 0]
        else:
            angle = 2 * np.pi * seconds / periods[part]
            numbers += [np.sin(angle), np.cos(angle)]
    return [*numbers, seconds is None]
"""
)

# Words are found by a pattern over the characters' classes: `w` for letters and digits, `u` for those of scripts
# without spaces, `m` for marks, and `s` for symbols. The patterns are those of `words`.
TEXT: Final = f"""
import zlib

def classify(character):
    group = unicodedata.category(character)[0]
    if group in "LN":
        return "u" if re.match(r"{words.UNSPACED.pattern}", character) else "w"
    return "m" if group == "M" else " " if character == " " else "s"

def spell_text(cell):
    text = read_text(cell)
    if re.fullmatch(r"{words.NUMBER.pattern}", text) and np.isfinite(float(text)):
        return read_text(float(text) + 0.0)
    return text

def split_words(text):
    text = re.sub(r"{words.DROPPED.pattern}", "", plain(text).upper().lower())
    text = unicodedata.normalize("NFC", text.replace("\\u03c2", "\\u03c3").replace("\\u2019", "'"))
    last = None
    for match in re.finditer(r"{words.TOKEN.pattern}", "".join(map(classify, text))):
        begin, end = match.span()
        yield text[begin:end]
        if match[0][0] == "u":
            if last and last.end() == begin:
                yield text[last.start() : end]
            last = match
        elif end - begin >= {words.STEM}:
            yield text[begin : begin + {words.STEM}] + "-"

def encode_text(cell, column):
    numbers = np.zeros(column["buckets"] + 1)
    if is_gap(cell):
        numbers[-1] = 1
    elif column["buckets"]:
        buckets = {{zlib.crc32(word.encode()) % column["buckets"] for word in split_words(spell_text(cell))}}
        numbers[list(buckets)] = 1 / np.sqrt(len(buckets) or 1)
    return numbers
"""

#: A column's kind -> the functions that encode one of its cells.
BY_KIND: Final = {"number": NUMBER, "category": CATEGORY, "date": DATE, "text": TEXT}

#: `page.py` fills its placeholder with the entries of a dict from each kind of column to its function.
TABLE: Final = """
def encode_column(rows, column):
    encode_cell = {{{}}}[column["kind"]]
    numbers = np.array([encode_cell(row[column["name"]], column) for row in rows], np.float32)
    return numbers[:, : column["count"]]  # the last one marks a gap, and only some columns have it
"""

# This or `TOKENS` follows, and then `TABLE_ROWS`.
WITHOUT_TOKENS: Final = """
def encode(rows):
    return np.hstack([encode_column(rows, column) for column in usage["columns"]])
"""

TOKENS: Final = """
import tokenizers

tokenizer = tokenizers.Tokenizer.from_file(usage["tokens"]["file"])
if hasattr(tokenizer, "compile"):  # from release 1.0
    tokenizer = tokenizer.compile()

def encode_tokens(rows, name):
    ids = np.full((len(rows), usage["tokens"]["length"]), usage["tokens"]["padding"], np.float32)
    for number, row in enumerate(rows):
        text = "" if is_gap(row[name]) else spell_text(row[name])
        found = tokenizer.encode(text.encode(errors="ignore").decode()).ids  # without halves of broken emoji
        ids[number, : len(found)] = found
    return ids

def encode(rows):
    ids = np.stack([encode_tokens(rows, name) for name in usage["tokens"]["columns"]], axis=-1)
    return np.hstack([*(encode_column(rows, column) for column in usage["columns"]), ids.reshape(len(rows), -1)])
"""

TABLE_ROWS: Final = """
rows = usage["example"]  # or csv.DictReader's rows, or frame.to_dict("records")
"""

# For logs: this and `WITHOUT_CLOCK` define `place_rows`, which maps each step to its row and its calendar channel.
# `read_time` takes a bare number for a Unix time, in the first of seconds, milliseconds, microseconds and nanoseconds
# that puts it before 2.2e9 seconds, which is in the year 2039.
CLOCK: Final = r"""
import re
from datetime import datetime, timedelta

MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()

def read_time(row, windows):  # on the clock that the row shows
    names = [windows["time_column"]] if windows["time_column"] in row else windows["clock_columns"]
    cells = [row[name] if name in row or not name.isdigit() else [*row.values()][int(name) - 1] for name in names]
    parts = [str(cell).strip().lower().removesuffix(".0") for cell in cells]
    text = " ".join([part.removesuffix(" 00:00:00") for part in parts])
    is_short = windows["has_short_dates"] and re.fullmatch(r"[12]\d{3}(\d\d){0,2}|(19|20)\d{8}(\d\d){0,2}", text)
    if re.fullmatch(r"[\d.]+", text) and text.count(".") < 2 and not is_short:
        unit = next(unit for unit in (1, 1e3, 1e6, 1e9) if float(text) / unit < 2.2e9)
        return datetime(1970, 1, 1) + timedelta(seconds=float(text) / unit)
    text = re.sub(r"(?<=:\d\d)([.,]\d+)? ?(z|utc|[-+]\d\d:?\d\d)?$", "", text)
    in_digits = re.match(r"\d{6}", text)
    numbers = re.findall(r"^\d{4}|\d\d?" if in_digits else r"\d+", text)
    month = next((at for at, name in enumerate(MONTHS, 1) if name in text), None)
    begins_with_year = len(numbers[0]) == 4
    year = numbers.pop(0 if begins_with_year else min(len(numbers) - 1, 1 if month else 2))
    year = int(year) if len(year) == 4 else datetime.strptime(year, "%y").year
    numbers = [int(number) for number in numbers]
    period = f"{text} {names[-1].lower() if len(names) == 2 else ''}"
    if month:
        numbers.insert(0, month)
    elif len(numbers) == 1 and "q" in period:
        numbers = [3 * numbers[0] - 2]
    elif len(numbers) == 1 and "w" in period:
        return datetime.fromisocalendar(year, numbers[0], 1)
    elif len(numbers) > 1 and not begins_with_year and (windows["day_first"] or "." in text[:3]):
        numbers[:2] = numbers[1], numbers[0]
    month, day, hour, minute, second = numbers[:5] + [1, 1, 0, 0, 0][len(numbers) :]
    if re.search(r"[ap]m$", text):
        hour = hour % 12 + 12 * text.endswith("pm")
    return datetime(year, month, day) + timedelta(hours=hour, minutes=minute, seconds=second)

def count_steps(moment, windows):  # None on a day off
    if windows["steps"] == "months":
        return (12 * moment.year + moment.month - 1) // windows["step_size"]
    weeks, weekday = divmod(moment.toordinal() - 1, 7)
    if not (days := windows["weekdays"]):
        return moment.toordinal() // windows["step_size"]
    return weeks * len(days) + days.index(weekday) if weekday in days else None

def place_rows(rows, windows):  # the row and the season at each step
    timed = [(read_time(row, windows), row) for row in rows]
    if timed[0][0] > timed[-1][0]:
        timed.reverse()
    placed = {}
    for number, (moment, row) in enumerate(timed):
        step = count_steps(moment, windows) if "steps" in windows else number
        hours = 24 * moment.weekday() + moment.hour + moment.minute / 60 + moment.second / 3600
        season = moment.month - 1 if windows.get("steps") == "months" else hours
        if step is not None:
            placed.setdefault(step, (row, [season] if windows["has_calendar"] else []))
    return placed
"""

# For a log whose times are not needed: each row is one step.
WITHOUT_CLOCK: Final = """
def place_rows(rows, windows):
    return {step: (row, []) for step, row in enumerate(rows)}
"""

# Cuts each series into windows [length, channels]. An absent step repeats the row before it. If that row is before the
# window, only the first channel does, and the others take the window's first own row.
WINDOWS: Final = """
def cut_series(rows, windows):
    placed = place_rows(rows, windows)
    steps = np.array(sorted(placed))
    rows, seasons = zip(*(placed[step] for step in steps))
    samples = np.hstack([[[float(row[name]) for name in windows["channels"]] for row in rows], seasons])
    for row, end in zip(rows, steps):
        wanted = np.arange(end + 1 - windows["length"], end + 1)
        places = np.searchsorted(steps, wanted, "right") - 1  # an absent step repeats the row before it
        is_due = places[0] >= 0 and (wanted[0] - steps[0]) % windows["hop"] == 0
        if is_due and (wanted - steps[places]).max() < windows["max_gap"]:
            window = samples[np.maximum(places, np.searchsorted(steps, wanted[0]))]
            window[:, 0] = samples[places, 0]
            yield row, window

def cut_windows(rows):  # each window after its last row, series by series
    windows, series = usage["windows"], {}
    for row in rows:
        series.setdefault(tuple(str(row.get(name)) for name in windows["series_columns"]), []).append(row)
    return [pair for own in series.values() for pair in cut_series(own, windows)]

def encode(rows):
    return np.array([window for _, window in cut_windows(rows)], np.float32)

rows = usage["example"] * (usage["windows"]["length"] // len(usage["example"]))  # or csv.DictReader's rows
"""

ARRAYS: Final = """
def encode(rows):
    return np.asarray(rows, np.float32).reshape(-1, *usage["shape"])

rows = np.zeros([1, *usage["shape"]])
"""

# Turns the output [examples, numbers] into each head's classes, probabilities or values.
ANSWER: Final = """
def read_part(output, part):
    values = output[:, part["first"] : part["first"] + part["count"]].reshape(len(output), *part["steps"], -1)
    if part["kind"] == "regression":
        return {"values": values}
    if part["kind"] == "multilabel":
        return {"probabilities": np.exp(-np.logaddexp(0, -values)) if part["are_logits"] else values}
    if values.shape[-1] < len(part["labels"]):
        values = np.concatenate([0 * values if part["are_logits"] else 1 - values, values], -1)
    if part["are_logits"]:
        values = np.exp(values - values.max(-1, keepdims=True))
        values /= values.sum(-1, keepdims=True)
    thresholds = np.array(part["thresholds"] or [1] * len(part["labels"]))
    order = np.argsort(thresholds, kind="stable")
    best = order[(values / thresholds)[..., order].argmax(-1)]
    return {"classes": np.array(part["labels"])[best], "probabilities": values}

def answer(output):
    output = np.asarray(output, np.float64).reshape(len(output), -1)
    return {part["prefix"] + name: one for part in usage["answers"] for name, one in read_part(output, part).items()}
"""

#: Marks where a runtime's piece gets further lines for tokens: `ONNX_TOKENS` or `CUT_PADDING`.
SLOT: Final = "<tokens>"

SESSION: Final = f"""
import onnxruntime

session = onnxruntime.InferenceSession("{keys.ONNX_FILE}")

def run(inputs, size=32):  # in batches, because a large network needs much memory for each example
    firsts = range(0, len(next(iter(inputs.values()))), size)
    batches = [session.run(None, {{name: x[at : at + size] for name, x in inputs.items()}}) for at in firsts]
    return [np.concatenate(parts) for parts in zip(*batches)]
"""

# The pieces for the runtimes each define `predict`. This one is for an ONNX file that has an input for each column,
# encodes numbers and categories itself, and returns finished answers.
ONNX_WITH_COLUMNS: Final = f"""{SESSION}
def make_input(rows, column):
    cells = [row[column["name"]] for row in rows]
    if column["kind"] == "number":
        return np.array([read_number(cell, column) for cell in cells], np.float64)
    if column["kind"] == "category":
        return np.array([read_text(cell) for cell in cells], object){SLOT}
    return encode_column(rows, column)

def predict(rows):
    inputs = {{column["onnx_input"]: make_input(rows, column) for column in usage["columns"]}}
    return dict(zip(usage["onnx_outputs"], run(inputs)))

print(predict(rows))
"""
ONNX_TOKENS: Final = """
    if column["kind"] == "text":
        return np.hstack([encode_column(rows, column), encode_tokens(rows, column["name"])])"""

ONNX: Final = f"""{SESSION}
def predict(rows):
    return answer(run({{"input": encode(rows)}})[0])

print(predict(rows))
"""

# For the graph that a trainer with `text_input` has exported. An input with another name than these two takes the ids.
TRAINERS_ONNX: Final = f"""
import onnxruntime

session = onnxruntime.InferenceSession("{keys.ONNX_FILE}")
sources = session.get_inputs()
length = max(one.shape[1] if isinstance(one.shape[1], int) else 0 for one in sources)  # 0 if it is open

def run(example):
    found = example[example != usage["tokens"]["padding"]]
    ids = np.full((1, length or len(found) or 1), usage["tokens"]["onnx_padding"])
    ids[0, : len(found)] = found
    others = {{"attention_mask": np.indices(ids.shape)[1] < len(found), "token_type_ids": 0 * ids}}
    types = {{one.name: one.type.replace("float)", "float32)")[len("tensor(") : -1] for one in sources}}
    return session.run([usage["output"]], {{name: others.get(name, ids).astype(kind) for name, kind in types.items()}})

def predict(rows):
    return answer([run(example) for example in encode(rows)])

print(predict(rows))
"""

KERAS: Final = f"""
import keras

model = keras.models.load_model("{keys.KERAS_FILE}", compile=False)

def predict(rows):
    outputs = model.predict(encode(rows), verbose=0)
    if isinstance(outputs, dict):
        outputs = [outputs[part["prefix"][:-1]] for part in usage["answers"]]
    return answer(np.hstack([one.reshape(len(one), -1) for one in keras.tree.flatten(outputs)]))

print(predict(rows))
"""

LITERT: Final = f"""
from ai_edge_litert.interpreter import Interpreter

interpreter = Interpreter("{keys.MODEL_FILE}")
interpreter.allocate_tensors()
(source,) = interpreter.get_input_details()
(target,) = [one for one in interpreter.get_output_details() if one["name"] == usage["output"]]

def predict(rows):
    outputs = []
    for example in encode(rows):{SLOT}
        interpreter.set_tensor(source["index"], example.reshape(source["shape"]))
        interpreter.invoke()
        outputs.append(interpreter.get_tensor(target["index"])[0])
    return answer(outputs)

print(predict(rows))
"""
CUT_PADDING: Final = """
        example = example[: np.flatnonzero(example != usage["tokens"]["padding"])[-1] + 1]
        source["shape"] = [1, len(example)]
        interpreter.resize_tensor_input(source["index"], source["shape"])
        interpreter.allocate_tensors()"""
