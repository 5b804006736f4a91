"""Recognise yes and no in a column, however its owners spell them: `yes`/`no`, `1`/`0`, `TRUE`/`FALSE`, `Y`/`N`.

An "answer" is a value that means yes or no. A task knows one spelling of each, and these functions map the other
spellings to it. Short ones are ambiguous, so the column's other values decide whether they are answers.

A value's *plain form* (`plain`) ignores letter case and spacing. `known` are the task's own values for a column: its
classes, or the column's categories.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from edgetrain.common.text.names import plain
from edgetrain.common.text.values import ANSWERS, BOOLEANS, number_of

DIGITS: Final = {"1": True, "0": False}
#: The unambiguous spellings: `yes`, `no`, and the words for true and false in several languages.
WORDS: Final = {**BOOLEANS, "yes": True, "no": False}
#: All spellings, including ambiguous ones such as `on`, `F` (a sex) and `N` (a direction).
EVERY: Final = {**ANSWERS, **DIGITS}


def answers_among(values: Iterable[str]) -> dict[str, bool]:
    """Return those of a column's values that mean yes or no, by their plain form.

    `WORDS` always count. 1 and 0 count unless there are other numbers, because the column is then a quantity or a code.
    Ambiguous spellings count only if every value is an answer, with as many spellings of yes as of no.
    """
    keys = [*dict.fromkeys(map(plain, values))]
    meanings = [EVERY.get(key) for key in keys]
    if None not in meanings and meanings.count(True) == meanings.count(False):
        return {key: EVERY[key] for key in keys}
    has_numbers = any(key not in DIGITS and number_of(key) is not None for key in keys)
    return {key: EVERY[key] for key in keys if key in WORDS or (key in DIGITS and not has_numbers)}


def one_spelling(values: Iterable[str]) -> dict[str, str]:
    """Return the spelling that stands for each value: itself, or for an answer the first word with its meaning."""
    # 1 and 0 go last, so that a word is preferred as the spelling.
    values = sorted(values, key=lambda value: plain(value) in DIGITS)
    answers = answers_among(values)
    first = dict[bool, str]()
    return {
        value: first.setdefault(answers[plain(value)], value) if plain(value) in answers else value for value in values
    }


def same_answers(known: Sequence[str], values: Sequence[str]) -> dict[str, int]:
    """Map each of a column's `values` that is an answer to the position of the only `known` value with its meaning."""
    known_meanings = answers_among(known)
    meanings = answers_among(values)
    # The task knows exactly two values (`len(DIGITS)`), both answers, and the column has nothing but spellings of yes
    # and no. All spellings then count, even if these rows have only `Y` and no `N`.
    if len(known_meanings) == len(known) == len(DIGITS) and all(plain(value) in EVERY for value in values):
        meanings = EVERY
    places = {
        meaning: [place for place, name in enumerate(known) if known_meanings.get(plain(name)) is meaning]
        for meaning in (False, True)
    }
    candidates = {value: places[meanings[plain(value)]] for value in values if plain(value) in meanings}
    return {value: same[0] for value, same in candidates.items() if len(same) == 1}


def place_answers(known: Sequence[str]) -> dict[str, int]:
    """Map the spellings of yes and no to the position of the only `known` value with their meaning.

    Unlike `same_answers`, this does not look at a column, so a prediction reads each row in the same way in any batch.
    """
    known_meanings = answers_among(known)
    # Ambiguous spellings such as `Y` and `N` count only if the task knows both a yes and a no.
    spellings = EVERY if len({*known_meanings.values()}) == len(DIGITS) else WORDS | DIGITS
    # If the task knows other numbers, 1 and 0 are numbers too, and are not mapped.
    has_numbers = any(plain(name) not in DIGITS and number_of(name) is not None for name in known)
    places = {
        meaning: [place for place, name in enumerate(known) if known_meanings.get(plain(name)) is meaning]
        for meaning in (False, True)
    }
    return {
        word: places[meaning][0]
        for word, meaning in spellings.items()
        if len(places[meaning]) == 1 and not (has_numbers and word in DIGITS)
    }


def in_order(classes: Iterable[str]) -> list[str]:
    """Sort the names of classes. If they include one no and one yes, these come first, and get the numbers 0 and 1."""
    names = sorted(classes, key=plain)
    answers = answers_among(names)
    if sorted(answers.values()) != [False, True]:
        return names
    # No gets the key 0, yes 1, and any other class 2. The sort is stable, so these stay in alphabetical order.
    return sorted(names, key=lambda name: int(answers.get(plain(name), len(answers))))
