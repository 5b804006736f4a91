"""Note wrong units in a table's columns of numbers, and codes for gaps such as -999 (ADR 54).

Real clients differ, too. So the other columns decide how large a difference in one column has to be.

A client's *middle half* is the range between the lower and the upper quartile of its values in a column. Clients *lie
apart* in a column if the middle halves of two of them do not overlap. A client is *unusual* if it is extreme in many
columns, and a difference that concerns only such clients has to be larger to suggest another unit.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from edgetrain.datasets.tables.client_numbers import ClientNumbers
from edgetrain.datasets.tables.gap_notes import describe_gap_code
from edgetrain.datasets.tables.unit_notes import describe_other_unit

#: Clients differ by their nature if they lie apart in this share of the other columns, and in at least two.
MIN_SHARE_APART: Final = 0.3
#: Among fewer clients, it means little to have the lowest or the highest values.
MIN_RANKED_CLIENTS: Final = 10
#: A client is unusual as a whole if it has the lowest or the highest values in this many columns, and in half of all.
MIN_EXTREME_COLUMNS: Final = 4


def note_numbers(columns: Mapping[str, ClientNumbers]) -> dict[str, str]:
    """Return one sentence for each column that seems to have a code for gaps, or two units."""
    apart = {name for name, numbers in columns.items() if _are_clients_apart(numbers)}
    min_apart = max(2, MIN_SHARE_APART * (len(columns) - 1))

    def describe_unit(name: str, unusual: Collection[str] = ()) -> str | None:
        others_apart = len(apart) - (name in apart)
        return describe_other_unit(
            name, columns[name], clients_differ=others_apart >= min_apart, unusual_clients=unusual
        )

    # Only columns without a suspicion count, so that several wrong units do not excuse each other.
    unusual = _find_unusual_clients([numbers for name, numbers in columns.items() if describe_unit(name) is None])
    notes = {}
    for name, numbers in columns.items():
        sentence = describe_gap_code(name, numbers) or describe_unit(name, unusual)
        if sentence is not None:
            notes[name] = sentence
    return notes


def _are_clients_apart(numbers: ClientNumbers) -> bool:
    """Return whether the middle halves of two clients' values have nothing in common."""
    quartiles = numbers.quartiles.values()
    return bool(quartiles) and min(one.upper for one in quartiles) < max(one.lower for one in quartiles)


def _find_unusual_clients(columns: Sequence[ClientNumbers]) -> list[str]:
    """Return the clients that are extreme in many of these columns."""
    extremes = Counter(client for numbers in columns for client in _find_extreme_clients(numbers))
    return [client for client, count in extremes.items() if count >= max(MIN_EXTREME_COLUMNS, len(columns) / 2)]


def _find_extreme_clients(numbers: ClientNumbers) -> set[str]:
    """Return the clients with the lowest and the highest median, if their middle halves exclude the usual median."""
    quartiles = numbers.quartiles
    if len(quartiles) < MIN_RANKED_CLIENTS:
        return set()
    ranked = sorted(quartiles, key=lambda client: quartiles[client].median)
    usual = quartiles[ranked[len(ranked) // 2]].median
    return {
        client for client in (ranked[0], ranked[-1]) if not quartiles[client].lower <= usual <= quartiles[client].upper
    }
