"""The gate's answer: whether a version goes live, with codes for programs and a sentence for people.

The *gate* (`gate.py`) decides whether a new version replaces the *live* one, which is being served. To *promote* a
version makes it live. The gate compares both on *today's examples*, the current test examples. It also considers the
*track record*: what earlier versions of the task have reached, and on which data.
"""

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
    "not_comparable",  # it was not measured, or the live version cannot be compared with it
    "inconclusive",  # it has no score, or its results may be chance
    "unconfirmed_change",  # its inputs or classes have changed, and the user has not accepted that
    # Its track record raises a doubt, so a person has to decide.
    "lower_result",  # it falls short of an earlier result
    "lacking_data",  # data that an earlier version had are missing
    "lost_class",  # it no longer recognises a class
    "poor_verdict",  # it is judged a poor model, and no earlier result can serve as the measure
]
PASSING: Final[frozenset[Reason]] = frozenset({"first_version", "no_worse", "chosen_by_person"})
REJECTING: Final[frozenset[Reason]] = frozenset({"worse", "worse_than_constant", "overtaken"})


@dataclass(frozen=True)
class Decision:
    """Whether a version goes live, and why."""

    #: Any doubts from the track record, and then the result on today's examples. Programs read these, and never `why`.
    reasons: tuple[Reason, ...]
    #: The explanation for people.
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

    @property
    def needs_force(self) -> bool:
        """Return whether a person can promote the version only by forcing it."""
        return not {"worse", "worse_than_constant"}.isdisjoint(self.reasons)

    def explain(self, task: str, version: int) -> str:
        """Return `why`, with the command that promotes the version if a person has to decide."""
        if self.needs_person:
            return add_promotion_command(self.why, task, version, needs_force=self.needs_force)
        return self.why


def add_promotion_command(why: str, task: str, version: int, *, needs_force: bool) -> str:
    """Return why a version is held back, followed by the command with which a person promotes it."""
    if needs_force:
        return f"{why}. To promote it, run `edgetrain models promote {task} --version {version} --force`"
    return f"{why}. To promote it, run `edgetrain models promote {task} --version {version}`"
