"""Say in words what has changed in a source's or a fleet's input and answers.

A *source* is a device or the endpoint. It counts histograms of its model's input and *answers* (predictions), and
`drift.py` judges each day's counts. A day may have *changed* from the source's *baseline*, its own first days. It may
also *differ* from the version's *reference*, the counts of all clients' examples. Only a *fault* raises an alarm: input
far outside the training data, a stuck sensor, or a changed unit. The last two show in a column's *steps*, the
differences between consecutive values.
"""

import math
from collections.abc import Sequence
from typing import Final

from edgetrain.common.text.names import listed
from edgetrain.contracts.drift import RARE, Drift, Fault, HistogramDifference, Place
from edgetrain.federated.fleet.drift import FleetDrift

BLIND_SPOT: Final = "Counts cannot see labels that change their meaning: only an evaluation on new labels can"


def describe_drift(drift: Drift) -> str:
    """Return a day's judgement as the rest of a sentence after a singular subject, without a full stop.

    An example is "is steady, over 500 answers".
    """
    if drift.is_faulty:
        return _describe_faults(drift)
    if drift.state == "changed" and drift.from_baseline is not None:
        usual = _format_share(drift.from_baseline.usual_share)
        return f"has changed: {_describe_share(drift.from_baseline, drift.answers)}, usually {usual}"
    if drift.state == "differs" and drift.from_reference is not None:
        share = _describe_share(drift.from_reference, drift.answers)
        usual = _format_share(drift.from_reference.usual_share)
        return (
            "differs from the version's reference, which is no alarm: "
            f"{share}, and in {usual} of all clients' examples together"
        )
    if drift.state == "learning":
        return f"has counted its first day, of {drift.answers:,} answers"
    return f"is steady, over {drift.answers:,} answers"


def describe_fleet(place: Place, fleet: FleetDrift, names: Sequence[str], changed: Sequence[tuple[str, Drift]]) -> str:
    """Say whether single devices or the fleet have changed, and how.

    `names` are all sources with recent counts. `changed` has those that have changed or have a fault, with their
    judgements: the faulty ones first, and then the most changed. `fleet` is the judgement of all sources together.
    """
    if place == "endpoint":
        return f"The endpoint {describe_drift(fleet.drift)}." if names else "The endpoint has no recent counts."
    if not names:
        return "No device has recent counts."
    if len(names) == 1:
        return f"Device {names[0]} {describe_drift(fleet.drift)}."
    if faulty := [name for name, drift in changed if drift.is_faulty]:
        others = "It is the only one" if len(faulty) == 1 else f"Faults show on {len(faulty):,}"
        named = "" if len(faulty) == 1 else f": {listed(faulty)}"
        return f"Device {faulty[0]} {describe_drift(changed[0][1])}. {others} of {len(names):,} devices{named}."
    # The scope is "fleet" if most devices have changed, or if the others have changed together.
    if not changed or (fleet.scope == "fleet" and fleet.drift.state == "changed"):
        return f"The fleet of {len(names):,} devices {describe_drift(fleet.drift)}."
    name, drift = changed[0]
    others = "It is the only one" if len(changed) == 1 else f"Changes show on {len(changed):,}"
    return f"Device {name} {describe_drift(drift)}. {others} of {len(names):,} devices."


def _describe_faults(drift: Drift) -> str:
    """Describe a day's first fault, and name the columns of the others."""
    faults = drift.faults or ()
    # Faults of input outside the training data come first, and `outside` describes the first of them. So both branches
    # describe `faults[0]`.
    if drift.outside is None:
        first = _describe_steps(faults[0])
    else:
        # For numbers, `bounds` is the known range, so the faulty values are those that are not in it.
        values = ("not " if drift.outside.bounds else "") + _describe_values(drift.outside)
        # Here `distance` is the share of the faulty values.
        share = f"{_format_share(drift.outside.distance)} of {drift.answers:,} answers"
        # If nothing is known about the training data, the source's first days take their place.
        known = "that of its first days" if drift.outside.is_from_first_days else "the training data"
        first = f"gets input far outside {known}: {drift.outside.name} is {values} in {share}"
    if others := [f"{one.name} ({one.kind})" for one in faults[1:]]:
        return f"{first}; also faulty: {listed(others)}"
    return first


def _describe_steps(fault: Fault) -> str:
    """Describe a changed unit, for which the fault has a `factor`, or else a stuck sensor."""
    if fault.factor is None:
        return f"may have a stuck sensor: {fault.name} used to move, and now keeps one value"
    return f"may get another unit: {fault.name} moves in steps of {fault.factor:,g} times the usual size"


def _describe_share(difference: HistogramDifference, answers: int) -> str:
    """Return a text such as "pressure is between 4.1 and 5.9 in 3 % of 500 answers"."""
    subject = difference.name
    if difference.subject in ("answer", "confidence"):
        subject = f"the {difference.subject} for {subject}" if subject else f"the {difference.subject}"
    return f"{subject} is {_describe_values(difference)} in {_format_share(difference.share)} of {answers:,} answers"


def _describe_values(difference: HistogramDifference) -> str:
    """Return the category or the range, with as many digits as tell its bounds apart."""
    # A category has no bounds. `RARE` stands for all categories that were too rare to be counted by name.
    if difference.bounds is None:
        return "a rare value" if difference.category == RARE else str(difference.category)
    low, high = difference.bounds
    if difference.subject == "confidence":  # its bins are of logits
        # This is the logistic function, in a form that cannot overflow.
        low, high = ((1 + math.tanh(logit / 2)) / 2 for logit in (low, high))
    # Two significant digits of the range's width.
    decimals = 1 - math.floor(math.log10(high - low)) if 0 < high - low < math.inf else 4
    # Adding 0 turns -0.0 into 0.0.
    return f"between {round(low, decimals) + 0:,.12g} and {round(high, decimals) + 0:,.12g}"


def _format_share(share: float) -> str:
    return f"{100 * share:.0f} %"
