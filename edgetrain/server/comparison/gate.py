"""Decide whether a new version may *go live*, that is, replace the version that a task serves (ADR 86).

This is the only gate. Its *entrances* are all the ways to a promotion: commands, the console, runs, central trainings
and schedules. docs/reference/guarantees.md has the outcome for each. The rules are in `score_rules.py` and `trust.py`,
which `.importlinter` lets no other module import.

The gate first judges the results on *today's* examples, the current test examples. It may then consider the *track
record*: what earlier versions have reached, and on which data. A *schedule* retrains a task without an operator, and
each retraining is an *attempt*. A version's *interface* is its inputs and answers. A *constant box* is the baseline for
detectors, which gives the same box for every image.
"""

from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.facts import Scores, TrackRecord, Unmeasured
from edgetrain.server.comparison.score_rules import judge_choice, judge_scores, judge_unmeasured
from edgetrain.server.comparison.trust import judge_track_record


def decide_going_live(
    today: Scores | Unmeasured,
    *,
    margin: float = 0,
    min_examples: int = 0,
    is_change_accepted: bool | None = None,
    track_record: TrackRecord | None = None,
    is_chosen_by_person: bool = False,
    force: bool = False,
) -> Decision:
    """Decide whether a version goes live, is rejected, or is left to a person.

    The entrances differ only in the keyword arguments that they pass.

    The gate judges results, and changes nothing. Its caller still has to test that the version's files can be served,
    and to wait for any stages of a roll-out.

    Args:
        today: The results of the new and the live version on the same examples, or why there are none.
        margin: How much worse than the live version the new one may be. If the metric is an error, the margin is a
            fraction of that error. Only a central training has one, because it is an option of its input.
        min_examples: With fewer independent test examples, a person decides. It is given if the results come from runs
            that only measure, because the number then depends on which clients have answered, and on their data.
        is_change_accepted: The user's answer to a change of interface. Without one, a change passes unless the new
            version would refuse input that the live version takes.
        track_record: If given, winning today is not enough: the version must also keep up with earlier ones. It is
            given where no person has looked at today's data, which may lack clients or classes: for schedules, and for
            comparisons on devices or at sites. A person who starts a run or a training on an import has chosen it.
        is_chosen_by_person: A person has named this version. Then it may be worse than the live one, as in a rollback,
            and the caller only warns of that. A detector still has to beat a constant box.
        force: With `is_chosen_by_person`, the constant box is waived too.
    """
    if isinstance(today, Unmeasured):
        decision = judge_unmeasured(today)
    elif is_chosen_by_person:
        decision = judge_choice(today, force=force)
    else:
        decision = judge_scores(today, margin=margin, min_examples=min_examples, is_change_accepted=is_change_accepted)
    if track_record is None:
        return decision
    # `track_record.terms` are from the beginning of the attempt. If another version is live by now, they say nothing
    # about it, and a schedule never undoes a person's promotion.
    if today.live_version not in (None, track_record.terms.live_version):
        return Decision(("overtaken",), f"version {today.live_version} went live during the schedule's attempt")
    return judge_track_record(track_record, decision)
