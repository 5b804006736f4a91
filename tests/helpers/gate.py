"""Ask the gate about scores, where a test is not about earlier versions."""

from dataclasses import replace

from edgetrain.contracts.yardsticks import ReleaseTerms, Yardstick
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.facts import Scores, TrackRecord
from edgetrain.server.comparison.gate import decide_going_live


def decide_today(scores: Scores, *, margin: float = 0, is_change_accepted: bool | None = None) -> Decision:
    """Return the decision on scores from 100 examples, with a track record that has no results."""
    record = TrackRecord(Yardstick(), ReleaseTerms(live_version=scores.live_version))
    return decide_going_live(
        replace(scores, examples=100), record, margin=margin, is_change_accepted=is_change_accepted
    )
