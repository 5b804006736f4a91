"""Decide whether a new version may *go live*, that is, replace the version that a task serves (ADR 86).

This is the only gate. Runs, central trainings and schedules all ask `decide_going_live`, and get the same rules
(docs/reference/guarantees.md). A promotion of a version by its name asks `decide_choice`. The rules are in
`score_rules.py` and `trust.py`, which `.importlinter` lets no other module import.

The gate first judges the results on *today's* examples, the current test examples. It then considers the *track
record*: what earlier versions have reached, and on which data. A *schedule* retrains a task without an operator, and
each retraining is an *attempt*. A version's *interface* is its inputs and answers. A *constant box* is the baseline for
detectors, which gives the same box for every image.
"""

from collections.abc import Mapping

from edgetrain.contracts.verdicts import Comparison
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.facts import Scores, TrackRecord, Unmeasured
from edgetrain.server.comparison.score_rules import check_conclusive as check_conclusive
from edgetrain.server.comparison.score_rules import check_constant_box, judge_scores, judge_unmeasured
from edgetrain.server.comparison.trust import judge_track_record


def decide_going_live(
    today: Scores | Unmeasured, track_record: TrackRecord, *, margin: float = 0, is_change_accepted: bool | None = None
) -> Decision:
    """Decide whether a version that has just been trained goes live, is rejected, or is left to a person.

    The gate judges results, and changes nothing. Its caller still has to test that the version's files can be served,
    and to wait for any stages of a roll-out.

    Args:
        today: The results of the new and the live version on the same examples, or why there are none.
        track_record: Winning today is not enough, because today's data may lack clients or classes. The version must
            also keep up with earlier ones.
        margin: How much worse than the live version the user allows the new one to be. If the metric is an error, the
            margin is a fraction of that error.
        is_change_accepted: The user's answer to a change of interface. Without one, a change passes unless the new
            version would refuse input that the live version takes.
    """
    # A schedule's terms are from the beginning of its attempt. If another version is live by now, they say nothing
    # about it, and a schedule never undoes a person's promotion.
    if today.live_version not in (None, track_record.terms.live_version):
        return Decision(("overtaken",), f"version {today.live_version} went live during the schedule's attempt")
    if isinstance(today, Unmeasured):
        decision = judge_unmeasured(today)
    else:
        decision = judge_scores(today, margin=margin, is_change_accepted=is_change_accepted)
    return judge_track_record(track_record, decision)


def decide_choice(
    metrics: Mapping[str, float],
    comparison: Comparison | None = None,
    *,
    previous_version: int | None = None,
    force: bool = False,
) -> Decision:
    """Decide whether a version that a person or a script has named goes live.

    Naming it settles the doubts that `decide_going_live` leaves to a person, but not what that function rejects.

    Args:
        metrics: Those with which the version was published.
        comparison: Its comparison with the live version. None if it would replace none.
        previous_version: The version that the last promotion has replaced, if that is known.
        force: Whether it goes live even if it is worse than the live version, or than a constant box.
    """
    chosen = Decision(("chosen_by_person",), "a person has chosen it")
    if force:
        return chosen
    if (rejection := check_constant_box(metrics)) is not None:
        return rejection
    if comparison is None or not comparison.is_worse:
        return chosen
    # A rollback answers a fault that the scores have missed. After one, the previous version is the newer one, and a
    # script that promotes the newest version must not bring it back.
    if comparison.version == previous_version and comparison.version < comparison.other_version:
        return chosen
    summary = comparison.summary.removesuffix(".")
    return Decision(("worse",), summary[0].lower() + summary[1:])
