"""Golden vectors for predictions in the browser: how the predictor reads typed input, and what it makes of logits.

`expected` is null if the predictor refuses the input.
A browser has to read the rows that are `plain`. It may refuse any other, but must never read it differently.
"""

import json
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain.contracts import ClientSettings, InputSpec, Kind, TaskSpec, TensorSpec
from edgetrain.errors import DataFileInvalid, DataInvalid, InputInvalid
from edgetrain.inputs.answers import EVERY
from edgetrain.inputs.arrays.examples import checked_inputs
from edgetrain.inputs.tables.columns import Category, Column, Columns, Date, Number, Text
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.table import Table
from edgetrain.models.inference.answers import Answers, logits_to_probabilities
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.reading import read_input_file
from edgetrain.models.scoring.decisions import decide_classes

Case = dict[str, Any]
PARTS: Final = ("hour", "weekday", "season", "year")
NUMBER: Final = Number("A", mean=7.0, gaps=True)
FLAG: Final = Number("A", mean=0.25)
WORD: Final = Category("A", ["Straße", "B 1", "1.5", "7", "1e+20", "1e-05", "\u0131", "Σοφός", "none"], gaps=True)
TEXT: Final = Text("A", 37, gaps=True)
DAY_FIRST = Date("A", PARTS, mean=24.5, day_first=True, gaps=True)
MONTH_FIRST = Date("A", PARTS, mean=24.5, day_first=False)
#: A column, and what is typed into its field, separated by `|`.
TYPED: Final[Sequence[tuple[Column, str]]] = (
    (
        NUMBER,
        (
            "81.5| 81,5 |1.234|1,234|1,234.5|1.234,5|1 "
            "234,5|1'234|-1e3|+.5|5.|1_000|(4.5)|4.5-|\u22123|\uff11\uff12|TRUE|1e39"
        ),
    ),
    (NUMBER, "|NA|n/a|#DIV/0!|?|-999|-999.0|Unknown|none|yes|warm|inf|0x10|1,2,3|12 kg"),
    (Number("A"), "|2"),
    (
        TEXT,
        (
            "Don\u2019t DELAY_it!|caf\u00e9s|CAFE\u0301S|Straße \u1e9e|ΣΟΦΌΣ \u0390|\u0130Y\u0130 "
            "\u0131|\uab70\u13a0|a\u200bb\nc\x85d"
        ),
    ),
    (TEXT, "很好。ok手机 好|ｶﾞｲド𠮷|ไม่ดี|좋아요|नमस्ते जी|مَرحبا|\u0663|\u2764\ufe0f👍🏽a\U0001faff|\u0301|𐐀𐐁𐐂𐐃𐐄"),
    (TEXT, "|NA|None|-999.0|7.0|007|-0|1e3|1,50|1e999|12345678901234567890|TRUE|" + "so long " * 40),
    (Text("A", 8), "|a"),
    (Number("A", mean=7.0, unit="kg"), "12 kg|12,5kg|kg|12|12 g"),
    (FLAG, "yes|No|wahr|Y|F|1|"),
    (
        WORD,
        "STRASSE| b\u00a0 1|\uff22 1|B\u200b 1|1,50|7.0|100000000000000000000|0.00001|I|\u0131|ΣΟΦΌΣ|None|other||-999",
    ),
    (Category("A", ["no", "yes"]), "Y|0|-0.0|TRUE|nein|maybe"),
    (Category("A", ["1.23456789012346e+15", "1.23456789012344e+15"]), "1234567890123445|1234567890123455"),
    (
        DAY_FIRST,
        "2024-02-29|2024/2/3 7:05|2024-02-03T19:05:09.25Z|2024-02-03 19:05+02:00|01.02.2024|31/12/1999 12:30 AM",
    ),
    (DAY_FIRST, "12/31/2024|2023-02-29|24:00|7:05 pm|0:00|today|"),
    (DAY_FIRST, "2024-02-29 24:00|31.12.2024 24:00:00.0|2024-02-03T24:00Z|2024-02-03 24:01|2024-02-03 24:00:00.5"),
    (MONTH_FIRST, "01/02/2024|12-31-2024 12:00pm|31/12/2024||07.02.2023|13.02.2023|02.02.2023"),
    (
        Date("A", PARTS),
        "07.02.2023|02.13.2023|07/02/2023|13/02/2023|02/13/2023|02/02/2023|2023-02-07 06:00+09:00|6:00|None",
    ),
    (
        Date("A", PARTS, zone="+09:00"),
        "2023-02-07 06:00|2023-02-06T21:00Z|2023-02-06 21:00:00+00|2023-02-06 17:30-0330|1675717200000",
    ),
    (
        Date("A", PARTS, zone="local"),
        "2023-02-07T06:00Z|2023-02-07 06:00+09:00|1675749600000|-86400000|1675749600|20230207|0",
    ),
    (Date("A", ["hour"], zone="-05:00"), "7:05 pm|0:00|24:00|06:00:00+00|06:00 UTC|2023-02-07 06:00"),
    (Number("A", mean=1.2), "1,025|1.025|-nan"),
    (Number("A", mean=1300.0, deviation=200.0), "1,250|1.250"),
    (Number("A", mean=88.0, deviation=250.0), "9,999"),
    (Number("A", mean=88.0, deviation=250.0, thousands=","), "9,999|9.999"),
    (Number("A", mean=1.2, decimal=","), "1,025|1.025|1.5"),
    (Number("A", mean=400.0, deviation=900.0, decimal=","), "1,025|1.025"),
    (Number("A", mean=400.0, deviation=900.0, decimal=",", thousands="."), "1,025|1.025|1.025,5"),
    (
        Category("A", ["007", "7", "250.1", "250.10", "012", "NA", "None"]),
        "007|7|07|7.0|250.1|250.10|250.100|12|NA|None|nil|?",
    ),
    (Category("A", ["1", "2", "0"]), "None|yes|TRUE|-0|2,0"),
    (Category("A", ["-0", "0", "0.1"]), "-0.0|0.0|-0"),
    (Category("A", ["maybe", "no", "yes"]), "Y|n|1|2"),
    (Category("A", ["no", "yes"]), "|".join(EVERY)),
    (NUMBER, "\u0663"),
    (WORD, "\u0667"),
    (DAY_FIRST, "1.2.24|3 Feb 2024"),
)
PLAIN: Final[Sequence[tuple[Column, str]]] = (
    (NUMBER, "81.5| 81,5 |1.234|-1e3|+.5|5.||NA|-999|-999.0|Unknown"),
    (Number("A", mean=7.0, unit="kg"), "12 kg|12,5kg|12"),
    (Number("A", mean=1.2, decimal=","), "1,025|1.5"),
    (WORD, "STRASSE| b\u00a0 1|1.5|None|other||-999"),
    (DAY_FIRST, "2024-02-29|2024-02-03 07:05|2024-02-03T19:05:09|"),
    (Date("A", PARTS, zone="+09:00"), "2023-02-07 06:00"),
    (TEXT, "so long|7.0|"),
)
ARRAYS: Final = (
    "[[[1, 2, 3], [4, 5, 6]]]",
    "[[1, 2, 3, 4, 5, 6]]",
    '{"instances": [[1, 2, 3, 4, 5, 6], [0.1, 0, 0, 0, 0, true]]}',
    "[[[1, 2, 3], [4, 5, 6]], [[6, 5, 4], [3, 2, 1]]]",
    "[[1, 2], [3, 4], [5, 6]]",
    "[[1, 2, 3], [4, 5]]",
    "[[1, 2, 3, 4, 5, null]]",
    "[[1, 2, 3, 4, 5, 11]]",
    "[]",
    "1, 2",
)


def spec_of(
    shape: tuple[int, ...],
    labels: Sequence[str],
    kind: Kind = "classification",
    steps: tuple[int, ...] = (),
    *,
    table_columns: dict[str, Any] | None = None,
    input_kind: dict[str, Any] | None = None,
    x_range: Any = None,
) -> TaskSpec:
    """Return the `task.json` of a model that is only used."""
    y = TensorSpec(name="y", shape=steps if kind == "classification" else (len(labels),))
    return TaskSpec(
        task="golden",
        title="Golden",
        model="m",
        program_batch=1,
        x=TensorSpec(name="x", shape=shape),
        y=(y,),
        weights=(),
        labels=tuple(labels),
        loss="own",
        client=ClientSettings(),
        kind=kind,
        input_spec=InputSpec(columns=table_columns, kind=input_kind, range=x_range),
    )


def rows_cases() -> list[Case]:
    """Return the encodings of a form's row, whose only field has the text `typed`."""
    cases = []
    for typed, is_plain in ((PLAIN, True), (TYPED, False)):
        for column, cells in typed:
            columns = Columns(column, missing=["-999", "unknown"])
            cases += [{"typed": cell, "plain": is_plain, **_encode_cell(columns, cell)} for cell in cells.split("|")]
    return cases


def arrays_cases() -> list[Case]:
    """Return the examples in typed JSON, for a model of 2 x 3 numbers from 0 to 10."""
    spec = spec_of((2, 3), "ab", x_range=[0, 10])
    cases = []
    for text in ARRAYS:
        try:
            expected = checked_inputs("x", _read(spec, text), (2, 3), (0, 10)).ravel().tolist()
        except InputInvalid, DataFileInvalid, DataInvalid:
            expected = None
        cases.append({"typed": text, "expected": expected})
    return cases


def answers_cases() -> list[Case]:
    """Return the API's answer for the logits of each kind of task."""
    kinds: Sequence[tuple[Kind, Sequence[str], tuple[int, ...], list[float]]] = (
        ("classification", ("10", "2", "__proto__"), (), [0.5, 2, -1]),
        ("classification", ("no", "yes"), (), [-0.75]),
        ("classification", (), (), [900, 0, 900]),
        ("classification", ("walk", "sit"), (3,), [1, 0, 0, 2, 0.5, 0.25]),
        ("classification", ("sky", "sea"), (2, 2), [1, -1, 0.5, -3]),
        ("multilabel", ("a", "b", "c"), (), [0, -900, 3]),
        ("regression", ("price", "size"), (), [12.5, -0.25]),
    )
    cases = []
    for kind, labels, steps, logits in kinds:
        raw = np.reshape(logits, (1, *steps, -1))
        interface = describe_interface(spec_of((1,), labels, kind, steps))
        (answer,) = Answers(
            interface, raw if kind == "regression" else logits_to_probabilities(kind, raw)
        ).to_documents()
        cases.append({"task": {"kind": kind, "labels": labels, "steps": steps}, "logits": logits, "expected": answer})
    return cases


def decisions_cases() -> list[Case]:
    """Return the class for probabilities and thresholds: below, at and above a threshold, and in ties."""
    given: Sequence[tuple[list[float], list[float] | None]] = (
        ([0.961, 0.039], [0.96, 0.04]),
        ([0.96, 0.04], [0.96, 0.04]),
        ([0.04, 0.96], [0.04, 0.96]),
        ([0.9, 0.1], [0.96, 0.04]),
        ([0.3, 0.7], [0.2, 0.8]),
        ([0.7, 0.2, 0.1], [0.8, 0.15, 0.05]),
        ([0.7, 0.25, 0.05], [0.8, 0.15, 0.05]),
        ([0.2, 0.4, 0.4], [0.5, 0.25, 0.25]),
        ([0.0, 1.0], [0.001, 0.999]),
        ([0.5, 0.5], None),
        ([0.2, 0.5, 0.3], None),
    )
    return [
        {
            "probabilities": shares,
            "thresholds": thresholds,
            "expected": int(decide_classes(np.array(shares), thresholds)),
        }
        for shares, thresholds in given
    ]


def _read(spec: TaskSpec, json_text: str) -> Any:
    form = Form.from_spec(spec)[0] if spec.input_spec.columns is not None else None
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "typed.json")
        file.write_text(json_text, encoding="utf-8")
        return read_input_file(describe_interface(spec), form, file)


def _encode_cell(columns: Columns, cell: str) -> Case:
    spec = spec_of((columns.width,), "ab", table_columns=columns.to_json())
    try:
        table: Table = _read(spec, json.dumps([{"A": cell}]))
        x = columns.encode(table, alone=True).ravel().tolist()
    except InputInvalid, DataFileInvalid:
        return {"columns": columns.to_json(), "expected": None}
    return {"columns": columns.to_json(), "expected": {"x": x, "notes": [remark for remark, _ in table.notes]}}
