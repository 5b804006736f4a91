"""The gate's answer: whether a version goes live, with codes for programs and a sentence for people."""

from dataclasses import dataclass
from typing import Final, Literal

Reason = Literal[
    # The version may go live.
    "first_version",
    "no_worse",
    "chosen_by_person",
    # It stays unpromoted, and no person is asked.
    "worse",
    "worse_than_constant",  # a detector that does not beat a constant box
    "overtaken",  # another version went live during a schedule's attempt
    # Today's examples do not settle it, so a person has to decide.
    "not_comparable",
    "inconclusive",
    "unconfirmed_change",
    # Its track record raises a doubt, so a person has to decide.
    "lower_result",
    "lacking_data",
    "lost_class",
    "poor_verdict",
]
PASSING: Final[frozenset[Reason]] = frozenset({"first_version", "no_worse", "chosen_by_person"})
REJECTING: Final[frozenset[Reason]] = frozenset({"worse", "worse_than_constant", "overtaken"})


@dataclass(frozen=True)
class Decision:
    """Whether a version goes live, and why."""

    #: Any doubts from the track record, and then the result on today's examples. Programs read these, and never `why`.
    reasons: tuple[Reason, ...]
    why: str
    #: What to do before another training, if the reasons show that.
    remedy: str = ""

    @property
    def is_good_enough(self) -> bool:
        """Return whether the version may go live."""
        return PASSING.issuperset(self.reasons)

    @property
    def needs_person(self) -> bool:
        """Return whether the version is held back for a person to look at, and not simply rejected."""
        return not (PASSING | REJECTING).issuperset(self.reasons)

    def explain(self, task: str, version: int) -> str:
        """Return `why`, with the command that promotes the version if a person has to decide."""
        if self.needs_person:
            return add_promotion_command(self.why, task, version)
        return self.why


def add_promotion_command(why: str, task: str, version: int) -> str:
    """Return why a version is held back, followed by the command with which a person promotes it."""
    return f"{why}. To promote it, run `edgetrain models promote {task} --version {version}`"
