"""The settings `retrain` and `retrain_feedback`, with which releases up to 0.8 retrained the detector without a budget.

They are refused if a user gives them. If only the last deployment had them, they are dropped with a note, and
`schedules.py` leaves a paused schedule in their place.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

RETIRED: Final = ("retrain", "retrain_feedback")
DEFAULT_FEEDBACK: Final = 50
#: The terms of the schedule that replaces the settings, as far as these do not say.
EVERY_DAYS: Final = 7
MONTHLY_DOLLARS: Final = 5


def format_schedule_command(settings: Mapping[str, Any]) -> str:
    """Return the command that sets a schedule like that of these settings."""
    rate = re.fullmatch(r"rate\((\d+) ([a-z]+)\)", str(settings.get("retrain")))
    every = f"{EVERY_DAYS}d" if rate is None else rate[1] + rate[2]
    least = settings.get("retrain_feedback") or DEFAULT_FEEDBACK
    terms = f"--every {every} --monthly-dollars {MONTHLY_DOLLARS}"
    return f"edgetrain schedule detection --central --min-feedback {least} {terms}"


def explain_retired(last: Mapping[str, str]) -> str | None:
    """Return what becomes of the retraining of a deployment with these settings; None if it had none."""
    if "retrain" not in last:
        return None
    return (
        f"The setting retrain={last['retrain']} is gone, so the detector's retraining pauses. To continue it within "
        f"a budget, run `{format_schedule_command(last)}` after this deployment."
    )
