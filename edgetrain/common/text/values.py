"""Parse single values in any common spelling: `640`, `640.0` and `"640"` are the same number.

The readers of annotation files, tables and command-line options use these functions. Each returns None for a value that
it cannot parse, so that the caller can raise an error that names the place. A boolean never counts as a number. The
words below are in lower case, so callers fold the case before they look one up.
"""

import math
from typing import Final

#: Spreadsheets' words for true and false in several languages.
TRUE: Final = ("true", "wahr", "vrai", "verdadero", "vero", "verdadeiro", "waar", "prawda", "истина")
FALSE: Final = ("false", "falsch", "faux", "falso", "onwaar", "fałsz", "ложь")
BOOLEANS: Final = {**dict.fromkeys(TRUE, True), **dict.fromkeys(FALSE, False)}
#: The spellings of yes and no that `flag_of` accepts.
FLAGS: Final = {**BOOLEANS, "1": True, "yes": True, "0": False, "no": False, "": False}
#: Answers to a yes-no question that are used as names of classes. Some, such as `f` or `n`, may also mean something
#: else, so `inputs/answers.py` decides by a column's other values whether they count.
YES: Final = ("yes", "y", "t", "positive", "on", "ja", "oui", "sí", "si", "sim", "tak", "да")
NO: Final = ("no", "n", "f", "negative", "off", "nein", "non", "não", "nee", "nie", "нет")
ANSWERS: Final = {**BOOLEANS, **dict.fromkeys(YES, True), **dict.fromkeys(NO, False)}

#: The longest text that `whole_of` passes to `int`, which by default refuses more than 4,300 digits.
DIGITS: Final = 4_000


def number_of(value: object) -> float | None:
    """Parse a finite number, or text that is one. None: it is something else."""
    if isinstance(value, bool) or not isinstance(value, str | int | float):
        return None
    try:
        number = float(value)
    except ValueError, OverflowError:
        return None
    return number if math.isfinite(number) else None


def share_of(value: object) -> float | None:
    """Parse a number; `20%` is 0.2. None: it is something else."""
    if isinstance(value, str) and value.strip().endswith("%"):
        number = number_of(value.strip().removesuffix("%"))
        return None if number is None else number / 100
    return number_of(value)


def whole_of(value: object) -> int | None:
    """Parse a whole number, or text that is one. None: it is something else."""
    if isinstance(value, int) and not isinstance(value, bool):
        return value
    # Plain digits are parsed exactly, because a float would round a long id. Forms such as `640.0` go through a float.
    if isinstance(value, str) and len(value) <= DIGITS and value.strip().removeprefix("-").isdecimal():
        return int(value.strip())
    number = number_of(value)
    return int(number) if number is not None and number.is_integer() else None


def flag_of(value: object) -> bool | None:
    """Parse yes or no: a boolean, 0 or 1, or a word for them.

    Null and empty text are no. None: it is something else.
    """
    if value is None or isinstance(value, bool):
        return bool(value)
    if isinstance(value, str):
        value = value.strip().casefold()
        # The second look-up accepts other spellings of 0 and 1, such as "1.0".
        return FLAGS.get(value, FLAGS.get(str(whole_of(value))))
    return FLAGS.get(str(whole_of(value)))
