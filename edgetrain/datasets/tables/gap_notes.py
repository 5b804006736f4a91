"""Notice a number such as -999 that some clients write for a missing value (ADR 54).

The model would take such a "gap code" for a measurement. `number_notes.py` calls `describe_gap_code` with the summary
of each column, whose `suspect_values` give the share of each client's rows that have a suspect value.

`numbers` is that summary (`client_numbers.py`). A value is *suspect* at a client if it is the client's only value, or
if it is its lowest or highest one and among the `GAP_CODES`: 0, -1, -9, and 99, 999 and so on with either sign.
`shares` maps each such client to the fraction of its values that equal it. The `ranges` and `quartiles` are by client,
and leave out those codes. `continuous_clients` counts the clients that *measure* the column: their values vary, unlike
those of a flag, a count or a constant.
"""

from collections.abc import Mapping
from statistics import median
from typing import Final

from edgetrain.common.text.figures import format_percent
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.datasets.tables.client_numbers import GAP_CODES, ClientNumbers

#: A value is an outlier if it lies this many interquartile ranges beyond the quartiles (Tukey's fence).
OUTLIER_FENCE: Final = 2.0
#: Zeros are common as real values. They are suspected only from this share of a client's rows.
MIN_SHARE_OF_ZEROS: Final = 0.2


def describe_gap_code(column: str, numbers: ClientNumbers) -> str | None:
    """Return a note about the first suspect value that is unlikely as a measurement, or None if there is none."""
    for value, shares in numbers.suspect_values.items():
        if _is_stuck(value, shares, numbers) or _is_gap_code(value, shares, numbers):
            return _describe_value(column, value, shares)
    return None


def _is_stuck(value: float, shares: Mapping[str, float], numbers: ClientNumbers) -> bool:
    """Return whether a value is constant at a few clients, while others measure the column.

    At most half of the clients may have it as a suspect value, and each of them must have no other value.
    """
    if 2 * len(shares) > numbers.clients or min(shares.values()) < 1:
        return False
    # A usual code for gaps needs less evidence than another constant, for which all other clients have to measure the
    # column.
    if value in GAP_CODES:
        return numbers.continuous_clients >= len(shares)
    return numbers.continuous_clients >= numbers.clients - len(shares)


def _is_gap_code(value: float, shares: Mapping[str, float], numbers: ClientNumbers) -> bool:
    """Return whether a value is one of the `GAP_CODES`, and an outlier.

    A zero also has to be some client's only value, or else be suspect at no more than half of the clients, and frequent
    at one of them.
    """
    if value not in GAP_CODES or not numbers.quartiles:
        return False
    largest_share = max(shares.values())
    is_frequent_at_few = 2 * len(shares) <= numbers.clients and largest_share >= MIN_SHARE_OF_ZEROS
    if value == 0 and largest_share < 1 and not is_frequent_at_few:
        return False
    return _is_outlier(value, numbers)


def _is_outlier(value: float, numbers: ClientNumbers) -> bool:
    """Return whether a value is well separated from the other values of all clients."""
    lowest = min(low for low, _ in numbers.ranges.values())
    highest = max(high for _, high in numbers.ranges.values())
    # A negative code in a column without negative values is clear. -1 has to pass the tests below.
    if value < -1 and lowest >= 0:
        return True
    # How far the value is outside the range of all others. It is negative inside it.
    distance = max(lowest - value, value - highest)
    if not numbers.continuous_clients:  # the quartiles of flags and counts say little
        return value != 0 and distance > OUTLIER_FENCE * max(highest - lowest, 1)
    # A positive code has to exceed the highest other value by more than a quarter.
    if value > 0 and distance <= highest / 4:  # an age of 99 is no code
        return False
    lower = median(quartiles.lower for quartiles in numbers.quartiles.values())
    upper = median(quartiles.upper for quartiles in numbers.quartiles.values())
    spread = upper - lower
    # The value has to be apart from the nearest other one, and also beyond the fence around the typical quartiles.
    return distance > spread / 2 and max(lower - value, value - upper) > OUTLIER_FENCE * spread


def _describe_value(column: str, value: float, shares: Mapping[str, float]) -> str:
    """Return the note, which names the clients that have only this value, and those that have it in some rows."""
    always = [client for client, share in shares.items() if share == 1]
    partly = [f"{client} ({format_percent(share, decimals=None)})" for client, share in shares.items() if share < 1]
    findings = []
    if always:
        findings.append(f"varies at other clients, but is always {value:g} at {listed(always)}")
    if partly:
        findings.append(f"is {value:g}, far from its other values, in rows of {listed(partly)}")
    return (
        f"The column {column} {', and '.join(findings)}: if that stands for a value that was not measured, "
        f"empty these cells, or name it with {option('missing')} if it means that in every column"
    )
