"""The paragraphs of `USAGE.md`, the page in a model's folder that says how to use its files without Edgetrain.

`page.py` chooses those that apply to a model, and fills their placeholders with `str.format`. They are Markdown. A
backslash at the end of a line joins it to the next one in the page.

"The code" is the Python program on that page (`programs.py`), which defines functions such as `plain` and
`split_words`. Names such as `gap_numbers` and `word_codes` are keys of `usage.json` (`facts.py`). A *gap* is a missing
value. The paragraphs restate how `edgetrain.inputs` encodes examples, so they have to change with it.
"""

from typing import Final

from edgetrain import keys
from edgetrain.models.inference.answer_parts import CLASSES, PROBABILITIES, VALUES

INTRODUCTION: Final = f"""
This page says how to get the answers of `edgetrain.predict` without Edgetrain. \
`{keys.USAGE_FACTS_FILE}` has the same facts for
programs. Names are written as strings of JSON, and positions count from 0.
"""

COEFFICIENTS: Final = f"""
The model is a regression. `{keys.COEFFICIENTS_FILE}` has a row for each term with an estimate, in its column's own \
unit.
`low` and `high` are the ends of the estimate's 95 % interval, and `ratio` is e to the power of the estimate.
"""

#: The kinds of columns -> what an ONNX graph with an input for each column takes for them.
GRAPH_INPUTS: Final = {
    ("number",): """
**A number** is given as it is, and a gap as NaN or as one of `gap_numbers`. The graph reads no text here: \
remove units and marks
between thousands, and give 1 for yes and 0 for no. \
It cannot refuse a row, as `predict` does if a number is beyond float32, or is
missing where no gap may be. Such a row gets NaN and an empty class.
""",
    ("category",): """
**A category** is given as text, in any letter case and with any spaces around and between its words. \
One that is a number may have
a decimal point or comma and further zeros, and yes and no may be `true`, `N` or `1`. An unknown category is allowed. \
A gap is an empty
text, `nan`, `NA`, or any other of the texts below. \
**Replace Python's `None` by an empty text**, because ONNX Runtime would pass on
the word `None`.

Some spellings that `predict` accepts count as unknown in the graph: with invisible or full-width characters, \
with other ligatures or
superscripts than the category has, and numbers with marks between thousands, an unusual exponent, \
brackets or a trailing minus sign.
If two categories are the same number, such as `007` and `7`, a third spelling is unknown, and `predict` refuses it.
""",
    ("date", "text"): """
**Dates and free text** cannot be read by a graph. \
Such a column's input is its numbers from [the table below](#the-input), which
[the code](#code) computes. With Edgetrain, `edgetrain.encode_columns(FOLDER, frame)` returns all inputs.
""",
}
#: Follows them if the columns have a tokenizer.
GRAPH_TOKENS: Final = "The input for a text ends in its own {length} token ids, with their padding."
#: What each output of such a graph contains.
GRAPH_OUTPUTS: Final = {
    CLASSES: "the predicted class, by the rule [below](#the-output)",
    PROBABILITIES: "the probability of each label",
    VALUES: "the predicted number for each label",
}

#: Begins the section on the input, for every model. One of the following groups comes after it: for a table, for a log,
#: or for other inputs.
EXAMPLES: Final = """
Unless a model takes your columns, it takes float32 of the shape [examples, {shape}]; \
`model.tflite` takes one example in a call. Do
not scale the numbers: the model does that. With Edgetrain, `edgetrain.encode(FOLDER, rows)` returns this array.
"""

#: Replaces it for the graph that a trainer with `text_input` has exported.
TRAINERS_TOKENS: Final = """
`model.onnx` takes the token ids of one text in a call, as whole numbers of the shape [1, tokens]. \
If it has a fixed length, fill that with
the id {pad_id}, and otherwise leave the padding out. If it has these inputs, \
`attention_mask` is 1 for a token and 0 for padding, and
`token_type_ids` is 0. The ids come from this example, which `edgetrain.encode(FOLDER, rows)` also returns:
"""

#: A column's kind -> how its numbers are computed.
FORMULAS: Final = {
    "category": """
**Categories.** The number of the cell's category is 1, and the others are 0. \
All are 0 for a gap or an unknown text. Texts are
compared after `plain` in the code: in Unicode's NFKC and `casefold`, with single spaces. \
`word_codes` and then `number_codes` give a
cell's code, which is 1 for the first category, and the number of categories + 1 for a gap.
""",
    "date": """
**Dates.** Let s be the seconds since 2000-01-01 00:00 on the date's own clock. \
If the table names a zone, a time that has another is
first converted to it. A time without a date is on 2000-01-01. \
Sine and cosine are those of 2 * pi * s / p, in float64, and both are 0
for a gap. The period p is 86400 for the hour, 7 * 86400 for the weekday, and 365.2425 * 86400 for the season. \
The years are s divided
by the season's period. The code reads dates that begin with the year, with any separator. \
Convert other notations first.
""",
    "text": """
**Free text** is brought to lower case, and split into pieces: \
each word, the first four letters of a word with at least four followed
by `-`, each other symbol, and in scripts without spaces each letter and each pair of letters (`split_words` in \
the code has the
details). A piece's bucket is the CRC-32 of its UTF-8, modulo the number of buckets. \
If the text has n different buckets, these are
1 / sqrt(n), and the others 0. All are 0 for a gap.
""",
}
#: For columns with a tokenizer. The placeholders are the keys of `tokens` in `usage.json`.
TOKENS: Final = """
**Token ids** are those that Hugging Face's library `tokenizers` gives with `{file}`, for the text without spaces \
around it.
That file adds the model's special tokens, and cuts a text so that it has at most {length} ids with them. \
A shorter text is padded with {padding}.
Buckets, if there are any, cover the whole text. A gap is the empty text. \
A cell that is only a number is first written with at most
15 digits, so that `7.0` is `7`.
"""
SEVERAL_TEXTS: Final = (
    "The texts' ids alternate, in the table's order: id i of text t is at the position {first} + {texts} * i + t."
)
WITHOUT_PADDING: Final = f"""
`{keys.MODEL_FILE}` also takes an example without the padding at its end, as the code shows, \
and answers a short text much sooner.
The other formats need the padding, and take as long for each text as for the longest possible one.
"""
#: Follows the formulas, for every table.
GAPS: Final = """
**A gap** is a cell that is empty, NaN or one of `gap_numbers`, \
or that in lower case is one of `gap_texts` or matches `gap_pattern`:
`?`, `.`, `-`, `--`, `nan`, `nat`, `na`, `n/a`, `n.a.`, `<na>`, `null`, `\\n`, \
or a spreadsheet's error such as `#n/a`. `none` and `nil`
are gaps, too, except among categories that are words. A known category wins over `gap_pattern`.
"""

#: For a log, which is a table of readings in time. The paragraphs up to `FORECAST` are added if the task has what they
#: describe. `MONTH` replaces `CALENDAR` if the log's steps are months.
WINDOWS: Final = """
An example is a window of a log: {length} consecutive readings, oldest first, one every {step}. A reading has these
channels, in the log's own units: {channels}. \
The first window begins with the first reading, and each further one {hop} later.
"""
CALENDAR: Final = """
A further, last channel has the hours since Monday 00:00 on the clock of the reading's time, from 0 to below 168. \
For a Unix time, that
clock is UTC.
"""
SERIES: Final = """
A long table has one series for each value of {columns}, and no window spans two. The answers come series by series, and
`cut_windows` in the code returns each window's last row with it.
"""
MONTH: Final = "A further, last channel has the month of the reading's time, from 0 for January to 11."
WORKING_DAYS: Final = "Only these days have readings: {days}. A holiday repeats the row before it."
FORECAST: Final = "The answer is a forecast of the first channel, {readings} after the window's last one."
#: How the code reads a log. `CALENDAR_LOGS` replaces this if the steps are days or months. `IRREGULAR_LOGS` always
#: follows.
EVEN_LOGS: Final = "The code takes a series' rows in order, at this rate and without gaps."
CALENDAR_LOGS: Final = (
    "The code reads the dates as the training logs have them, and fills a step without a row as `predict` does."
)
IRREGULAR_LOGS: Final = """
`predict` and `edgetrain.encode` also sort and resample other logs, fill empty cells, \
and skip wrong times and the dips of a running
total. Without them, do that first.
"""

#: A kind of input -> what an example is.
OTHER_INPUTS: Final = {
    "images": (
        "An example is an upright image, stretched to [height, width, channels], with grey or RGB pixels from 0 to 255."
    ),
    "audio": "An example is a window of sound in one channel, with 16,000 samples a second, each from -1 to 1.",
}
#: For a kind of input that `OTHER_INPUTS` lacks.
ARRAYS: Final = "An example is an array like those of the training data."

OUTPUT: Final = "For such an example, the model has one output, which LiteRT calls `{output}`."
TRAINERS_OUTPUT: Final = "The answer is the graph's output `{output}`."
HAZARD_RATIO: Final = (
    "The hazard ratio compares a row with the average training row: at 2, the event comes at twice the rate. "
    "It is neither a time nor a probability."
)
#: For a model with several outputs.
HEADS: Final = "Keras has an output for each head. In the other files they are flattened, and follow each other."
#: The kind of an answer, and whether the models give logits for it -> what they give.
OUTPUTS: Final = {
    ("regression", False): "It has the predicted number for each label, in its own unit.",
    ("multilabel", False): "It has each label's probability. A label is present from 0.5 on.",
    (
        "multilabel",
        True,
    ): "It has a logit z for each label, which is present if its probability 1 / (1 + exp(-z)) is 0.5 or more.",
    (
        "classification",
        False,
    ): "It has each class's probability. A single number p stands for the two classes 1 - p and p.",
    (
        "classification",
        True,
    ): "It has logits, whose softmax is each class's probability. A single logit z stands for 0 and z.",
}
#: A classifier gets one of these two. The placeholder takes the threshold of each class, in the order of the labels.
WITHOUT_THRESHOLDS: Final = "The predicted class is the most likely one, and in a tie the first."
THRESHOLDS: Final = """
Their thresholds are {}. **The predicted class is the one with the largest probability / threshold**, \
which need not be the most likely
one. In a tie the smaller threshold wins, and then the first class.
"""

#: Begins the section with the code.
CODE: Final = """
Run this in the model's folder, followed by the code for one runtime. It needs Python 3.14, {packages} and that runtime.
"""
