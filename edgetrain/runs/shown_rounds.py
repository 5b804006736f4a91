"""Choose the rounds of a long run that get a line, so that its output fits on one screen."""

from typing import Final

#: Up to this number, all rounds of a run get a line.
MAX_ROUNDS: Final = 10
#: A longer run shows its first round and about this many others.
SAMPLED_ROUNDS: Final = 5


def is_round_shown(number: int, rounds: int | None) -> bool:
    """Return whether a round gets a line without `--verbose`. `rounds` is the run's total, or None if it is unknown."""
    if rounds is None or rounds <= MAX_ROUNDS:
        # Without a total, no interval can be chosen, so only the first rounds are shown.
        return number <= MAX_ROUNDS
    interval = -(-rounds // SAMPLED_ROUNDS)  # rounded up
    return number in (1, rounds) or number % interval == 0
