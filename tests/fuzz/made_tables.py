"""Make tables and logs as programs and people write them, with a few odd cells and lines,
at sizes beyond each buffer.
"""

import json
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from random import Random

ODD_NUMBERS = (
    *("NA", "?", "-", "nan", "inf", "-inf", "None", "#DIV/0!", "-999", "true", "1_000", "0x1F", "+5", "-0.0", "007"),
    *("1.", ".5", "1e", " 7 ", "1 2", "1.250", "1,250", "1.013,25", "(4)", "4-", "5 %", "$3", "1e5", "1d5", "1j"),
    *(
        "1e308",
        "-1e308",
        "1e999",
        "1e-320",
        "1e38",
        "3.5e38",
        "1e18",
        "-1e17",
        "1e19",
        "9" * 19,
        "9" * 400,
        "9" * 5_000,
    ),
    *("\u22123", "\u0663", "\u00b2", "\u2460", "\uff11\uff12", "0", "1e-300", "nan(1)", "infinity"),
)
ODD_TIMES = (
    *("2024-02-30 10:00:00", "2023-02-29T00:00", "2024-13-01 00:00", "2024-00-10 00:00", "2024-01-00 00:00:00"),
    *("2024-01-31 24:00", "2024-12-31T24:00:00", "2024-01-01 24:00:01", "2024-01-01 24:30", "2024-01-01 25:00:00"),
    *("2024-01-01 10:60:00", "2016-12-31 23:59:60", "9999-12-31 24:00", "9999-12-31 23:59:59.999999", "0001-01-01"),
    *(
        "0000-00-00 00:00:00",
        "0001-01-01T00:00+23:59",
        "9999-12-31T23:59-23:59",
        "1970-01-01 00:00:00",
        "2999-12-31 23:59",
    ),
    *("2024-01-01T10:00:00.123456789", "2024-01-01 10:00:00,5", "2024-01-01T24:00:00.000Z", "2024-01-01T10:00+24:00"),
    *("24:00", "24:00:00", "24:00 pm", "0:00 am", "13:00 pm", "99:99", "59:59.9", "31.02.2024", "1/2/70", "13/13/2024"),
    *(
        "31 Feb 2024",
        "Mar 1, 2024",
        "1 Mayhem 24",
        "2024-01-01 10:00 UTC",
        "10:00pmz",
        "\u0662\u0660\u0662\u0664-\u0660\u0661-\u0660\u0661",
    ),
    *("1700000000000", "-99999999999999", "86400000", "2024-1-1", "20240101", "2024-01", "45000.5", "1:00-23", "NaT"),
)
ODD_TEXTS = (
    *(
        "",
        " ",
        "\xa0",
        "Total",
        "average",
        "#",
        "x" * 900,
        "x" * 140_000,
        "gr\u00f6\u00dfer",
        "\U0001f600",
        "\ufeff",
        "\0",
    ),
    *(
        '"',
        '5"',
        '"a ""b"""',
        '"two\nlines"',
        '"1,5"',
        '"1;5"',
        '""',
        "\x1a",
        "\x85",
        "\u2028",
        "{0}",
        "%s",
        "\\",
        "'''",
    ),
    *("a+b", "\ud800", "sep=;", "Unnamed: 0", "1", "2", "sample_weight", "../a", "\u0130"),
)
#: Valid cells, which pass the parsers and reach the sums and the windows behind them.
EXTREME_NUMBERS = ("", "0", "1e308", "-1e308", "1e200", "3e38", "-3e38", "1e18", "-1e17", "1e-320", "1e-40", "9" * 19)
EXTREME_TIMES = ("", "0001-01-01 00:00", "1970-01-01 00:00", "2024-01-31 24:00", "9999-12-31 23:59:59.999999")
ODD_CELLS = (ODD_NUMBERS, ODD_TIMES, ODD_TEXTS)
ODD_VALUES = (None, True, 0, -0.0, 2**63, -(2**64), 10**400, 1e308, 5e-324, [], [1], {}, {"data": ""})
#: Around the sizes at which NumPy is used for times (8) and for lines (256), releases the lock (500),
#: and buffers (8,192).
ROW_COUNTS = (0, 1, 2, 7, 9, 30, 60, 101, 101, 150, 150, 257, 300, 300, 501, 501, 700, 1_025, 1_500)
RARE_ROW_COUNTS = (8_193, 10_001, 66_000)

MakeCell = Callable[[int], str]


def choose_numbers(random: Random) -> MakeCell:
    scale = 10.0 ** random.choice((0, 0, 0, 1, 3, -8, 12))
    return random.choice(
        (
            lambda _: f"{random.gauss(0, scale):.2f}",
            lambda _: repr(random.gauss(0, scale)),
            lambda _: str(random.randint(0, 2_000)),
            lambda _: f'"{random.gauss(0, 9):.2f}"'.replace(".", ","),
            lambda _: f"{random.uniform(0, 99):.1f}",
            lambda row: str(row % 24),
            lambda _: "1",
        )
    )


def choose_words(*words: str) -> Callable[[Random], MakeCell]:
    def choose(random: Random) -> MakeCell:
        stretch = random.choice((1, 40, 40, 100))
        return lambda row: words[row // stretch % len(words)]

    return choose


def choose_times(random: Random, step: float = 3_600) -> MakeCell:
    """Return the cells of a clock, which mostly has this step in seconds."""
    step *= random.choice((*[1] * 12, -1, 0, 0.001, 7))
    start = random.choice((datetime(2024, 2, 27), datetime(2023, 12, 31, 23), datetime(1969, 12, 31)))
    write = random.choice(
        (
            *[str] * 6,
            datetime.isoformat,
            lambda moment: f"{moment:%Y-%m-%dT%H:%M:%S.%f}Z",
            lambda moment: f"{moment:%Y-%m-%d %H:%M:%S.%f}+02:00",
            lambda moment: f"{moment:%d.%m.%Y %H:%M}",
            lambda moment: f"{moment:%m/%d/%Y %I:%M:%S %p}",
            lambda moment: f"{moment:%H:%M:%S.%f}",
            lambda moment: f"{moment:%M:%S.%f}",
            lambda moment: str((moment - datetime(1970, 1, 1)).total_seconds()),
            lambda moment: str((moment - start) // timedelta(milliseconds=1)),
        )
    )
    return lambda row: write(start + timedelta(seconds=step * row))


Columns = Mapping[str, Callable[[Random], MakeCell]]
#: The columns of the golden versions of these names, with their labels.
PUMPS: Columns = {
    "Heat": choose_numbers,
    "Line": choose_words("A", "B", "<i>C</i>"),
    "Age": choose_numbers,
    "Serviced": choose_times,
    "label": choose_words("fine", "<b>worn</b>", "=broken"),
}
MOVES: Columns = {
    "time": lambda random: choose_times(random, 0.05),
    "ax": choose_numbers,
    "<i>az</i>": choose_numbers,
    "gx": choose_numbers,
    "label": choose_words("walk", "sit", "climb"),
}
USAGE: Columns = {"time": choose_times, "kwh": choose_numbers}
#: Logs that only a new task reads: with a clock in several columns, and with sensors that take turns.
DATE_AND_HOUR: Columns = {
    "Date": lambda _: lambda row: str(datetime(2024, 1, 1).date() + timedelta(days=row // 24)),
    "Hour": lambda random: random.choice((lambda row: str(row % 24 + 1), lambda row: f"{row % 24}:00")),
    "kwh": choose_numbers,
}
SENSORS: Columns = {**MOVES, "sensor": lambda _: lambda row: ("acc", "gyro")[row % 2]}


def make_rows(random: Random, columns: Columns) -> list[list[str]]:
    """Return the names and the rows."""
    count = random.choice(ROW_COUNTS)
    if random.random() < 0.003:
        count = random.choice(RARE_ROW_COUNTS)
    makers = [choose(random) for choose in columns.values()]
    rows = [[*columns], *([make(row) for make in makers] for row in range(count))]
    for _ in range(random.choice((0, 0, 1, 1, 1, 3))):
        _put_odd_cells(random, rows)
    if random.random() < 0.2:
        name = random.choice((*columns, *ODD_TEXTS))
        make = random.choice((choose_numbers, choose_times, choose_words("a short text", "b")))(random)
        rows = [[*cells, make(at) if at else name] for at, cells in enumerate(rows)]
    return rows


def _put_odd_cells(random: Random, rows: list[list[str]]) -> None:
    """Replace one cell, or a stretch of a column."""
    place = random.randrange(len(rows[0]))
    first = random.choice((1, len(rows) - 1, random.randrange(len(rows)), random.randrange(len(rows))))
    pools = (*ODD_CELLS, *[EXTREME_NUMBERS] * 3)
    if rows[0][place] in ("time", "Serviced", "Date"):
        pools = (*pools, *[ODD_TIMES] * 4, *[EXTREME_TIMES] * 4)
    odd = random.choices(random.choice(pools), k=random.choice((1, 2)))
    length = random.choice((1, 1, 1, 3, 600))
    if max(map(len, odd)) > 1_000:
        length = 1
    for at, cells in enumerate(rows[first : first + length]):
        cells[place] = odd[at % len(odd)]


def make_csv(random: Random, columns: Columns) -> bytes:
    separator = random.choice((",", ",", ",", ", ", ";", "\t", "|"))
    lines = [separator.join(cells) for cells in make_rows(random, columns)]
    empty = separator * (len(columns) - 1)
    for _ in range(random.choice((0, 0, 0, 0, 0, 1, 3))):
        odd = random.choice(("", "# a remark", lines[0], empty, f"Total{empty}", f"{empty}{empty}", "sep=;", '"'))
        lines.insert(random.choice((0, 1, len(lines), random.randint(0, len(lines)))), odd)
    ending = random.choice(("\n", "\n", "\r\n", "\r"))
    encoding = random.choice(("utf-8", "utf-8", "utf-8", "utf-8-sig", "utf-16", "utf-16-le", "windows-1252"))
    return (ending.join(lines) + ending).encode(encoding, "replace")


def make_objects(random: Random, columns: Columns) -> list[str]:
    """Return each row as an object of JSON."""
    names, *rows = make_rows(random, columns)
    objects = [dict(zip(names, map(_convert_to_value, cells), strict=True)) for cells in rows]
    for _ in range(random.choice((0, 0, 1, 3)) if objects else 0):
        changed = random.choice(objects)
        name = random.choice(names)
        if random.random() < 0.3:
            changed.pop(name, None)
        else:
            changed[name] = random.choice(ODD_VALUES)
    return [json.dumps(one) for one in objects]


def _convert_to_value(cell: str) -> object:
    try:
        return json.loads(cell, parse_constant=str)
    except ValueError:
        return cell
