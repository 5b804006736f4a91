"""Generate lines of plays from a grammar, with different habits for each role. No person wrote them.

Vocabulary and sentences are Edgetrain's, in the style of W. Shakespeare's plays.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

import numpy as np
import numpy.typing as npt

#: The possible expansions of each symbol. Names in braces are symbols too; `line` is the start symbol.
GRAMMAR: Final[Mapping[str, tuple[str, ...]]] = {
    "line": (
        "{cry}, {address}, {statement}{end}",
        "{Statement}{end}",
        "{Statement},",
        "And {statement}{end}",
        "{question}",
        "{cry}! {question}",
        "{command}, {address}{end}",
        "{Statement}; {statement}{end}",
    ),
    "statement": (
        "the {quality} {thing} {does} {when}",
        "my {thing} is {quality} as the {thing}",
        "thou hast a {quality} {thing}",
        "I will {act} the {thing} {when}",
        "no {thing} shall {act} this {quality} {thing}",
        "{person} {does} where the {thing} {does}",
    ),
    "question": (
        "Who {does} {when}?",
        "Wilt thou {act} my {thing}?",
        "What {quality} {thing} is this?",
        "Where is the {thing} of {person}?",
    ),
    "command": ("Go, {act} the {thing}", "Speak of the {quality} {thing}", "Bring me the {thing}", "Stay {when}"),
    "cry": ("Alas", "Nay", "Hark", "Peace", "O", "Come", "Fie", "In truth"),
    "address": ("my lord", "good cousin", "sweet lady", "old friend", "brave captain", "gentle sir", "fool", "child"),
    "person": ("the king", "thy father", "the widow", "a soldier", "the queen", "my brother", "the fool", "no man"),
    "thing": (
        *("crown", "sword", "letter", "storm", "moon", "ring", "garden", "ship"),
        *("heart", "tongue", "candle", "grave", "rose", "wine", "gate", "song"),
    ),
    "quality": ("pale", "weary", "golden", "false", "bitter", "silent", "proud", "merry", "broken", "sweet"),
    "does": ("sleeps", "calls", "burns", "weeps", "waits", "falls", "turns", "sings"),
    "act": ("keep", "break", "follow", "forget", "guard", "praise", "fear", "mend"),
    "when": ("tonight", "before the dawn", "in the rain", "by the river", "at the gate", "no more", "in the dark"),
    "end": (".", "!", ":", " -"),
}
START: Final = "line"
SYMBOL: Final = re.compile(r"\{(\w+)\}")
#: The lower this is, the fewer expansions of a symbol a role uses often.
EVENNESS: Final = 0.5
#: Lines of a role: log-normal, truncated at both ends.
USUAL_LINES = 40
SPREAD_OF_LINES = 0.6
MIN_LINES = 10
MAX_LINES = 250


@dataclass(frozen=True)
class Role:
    """A role: the frequency of each expansion of each symbol, and its number of lines."""

    habits: Mapping[str, npt.NDArray[np.float64]]
    lines: int


def lines_of_role(seed: int, number: int) -> list[str]:
    """Return a role's lines, each with its line break. They depend only on the seed and the role's number."""
    rng = np.random.default_rng([seed, number])
    role = draw_role(rng)
    return [_line(role, rng) for _ in range(role.lines)]


def draw_role(rng: np.random.Generator) -> Role:
    """Draw a role's habits and its number of lines."""
    habits = {symbol: rng.dirichlet(np.full(len(forms), EVENNESS)) for symbol, forms in GRAMMAR.items()}
    lines = round(rng.lognormal(np.log(USUAL_LINES), SPREAD_OF_LINES))
    return Role(habits, int(np.clip(lines, MIN_LINES, MAX_LINES)))


def _line(role: Role, rng: np.random.Generator) -> str:
    def form(match: re.Match[str]) -> str:
        name = match[1].lower()
        chosen = GRAMMAR[name][rng.choice(len(GRAMMAR[name]), p=role.habits[name])]
        text = SYMBOL.sub(form, chosen)
        return text if match[1] == name else text[0].upper() + text[1:]

    return SYMBOL.sub(form, f"{{{START}}}") + "\n"
