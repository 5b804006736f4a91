"""Make the sentence of a change from its facts. The console, the command line and Python all show this one."""

from typing import Final

from edgetrain.contracts.changes import StoredChange
from edgetrain.server.api.changes.deeds import fleet, models, runs, schedules
from edgetrain.server.api.changes.words import Deed, Known
from edgetrain.server.api.refusals import CODES

DEEDS: Final = fleet.DEEDS | models.DEEDS | runs.DEEDS | schedules.DEEDS
#: The reasons of refusals by their codes, if the API's reference has none, or words it for programmers.
REASONS: Final = {
    "body_invalid": "A value in the request is missing or invalid.",
    "decision_invalid": "The decision is neither to accept nor to reject.",
    "objects_invalid": "The list of objects is invalid.",
    "not_a_reviewer": "Only reviewers may do that.",
    "not_an_admin": "Only administrators may do that.",
    "not_an_operator": "Only operators may do that.",
    "not_confirmed": "The name was not repeated to confirm it.",
    "not_a_detector": "The version cannot be run there.",
    "worse_than_live": "The version is worse than the one in use.",
    "worse_than_constant": "The detector is no better than a constant box.",
    "signing_disabled": "The deployment does not let the API sign roll-outs.",
    "rollout_changed": "The roll-out had changed meanwhile.",
    "changed_meanwhile": "It had been changed since the caller saw it.",
    "device_not_found": "There is no such device.",
    # Only commands have the following codes.
    "promotion_failed": "The version failed its self-test, or another one was being promoted.",
    "not_possible": "A value is invalid, or does not fit the present state.",
}


def make_sentence(change: StoredChange, known: Known) -> str:
    """Return what a change has done, or what was attempted and why that was refused."""
    # A later release may have stored an action or a code that this one does not know.
    describe = DEEDS.get(change.action)
    deed = Deed("make", "made", f"the change {change.action}") if describe is None else describe(known)
    if change.result == "done":
        return " ".join(filter(None, (f"{deed.past.capitalize()} {deed.what}{deed.outcome}.", *deed.remarks)))
    attempt = f"Tried to {deed.verb} {deed.what}"
    if change.error is None:
        return f"{attempt}. It is not known whether that took effect."
    meaning = CODES.get(change.error)
    reason = REASONS.get(change.error, f"The code is {change.error}." if meaning is None else meaning.about)
    return f"{attempt}, but was refused. {reason}"
