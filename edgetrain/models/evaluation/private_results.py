"""Write the sentences about a private model's calibration, and about the limits of its noisy score.

`verdicts.py` adds them to a verdict, so that commands, Python, reports and the console all say the same.
"""

from collections.abc import Sequence
from typing import Final

from edgetrain.common.text.figures import format_percent, plain
from edgetrain.common.text.names import listed
from edgetrain.common.text.warning_label import WARNING
from edgetrain.contracts.private_results import Calibration, PrivateResults, ProbabilityGroup
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.evaluation.probabilities import DISTORTED

FINDINGS: Final = {
    "true": "Its probabilities are true: they are close to the shares among the test examples.",
    "off": "Its probabilities are not true.",
    "unknown": "The test examples are too few to tell whether its probabilities are true.",
}
#: This replaces the sentence for `unknown` if a group's interval does not include its probability.
MAY_BE_OFF: Final = "Its probabilities may be off, but the test examples are too few to be sure that it matters."


def add_private_results(verdict: Verdict, results: PrivateResults | None) -> Verdict:
    """Return the verdict with remarks on these results, and with a warning if the probabilities are clearly off.

    A model that already has a warning gets no second one.
    """
    if results is None:
        return verdict
    calibration = results.calibration
    remarks = (*list_private_remarks(results), *verdict.remarks)
    verdict = verdict.model_copy(update={"calibration": calibration, "remarks": remarks})
    if calibration is None or calibration.finding != "off" or verdict.warning:
        return verdict
    faults = (group for group in calibration.groups if group.is_off)
    worst = max(faults, key=lambda group: abs(group.share - group.probability))
    fault = f"where it gives {_name_event(calibration)} {_percent(worst.probability)}, the share is {_span(worst)}"
    return verdict.model_copy(update={"warning": f"{WARNING}its probabilities are off: {fault}.", "advice": DISTORTED})


def list_private_remarks(results: PrivateResults | None) -> list[str]:
    """Return a verdict's remarks on these results."""
    if results is None:
        return []
    remarks = [] if results.calibration is None else [_describe_calibration(results.calibration)]
    if results.by_clients:
        remarks.append("In these figures each client counts the same, whatever its number of test examples.")
    if results.max_error is not None:
        remarks.append(
            f"The score leaves out errors above {plain(results.max_error, 2)}, because the noise hides so few. "
            "If the errors have a long tail, it is too low."
        )
    if results.lacks_histogram:
        cause = describe_missing_histograms(results.sites_without_histogram)
        remarks.append(f"Its probabilities were not checked, and noise allows only an accuracy, because {cause}.")
    return remarks


def describe_missing_histograms(sites: Sequence[str]) -> str:
    """Say that these sites keep the score histograms from having a sum. Their names may be left out."""
    return f"the Edgetrain at {listed(sites) if sites else 'a site'} is too old to send a score histogram: upgrade it"


def _describe_calibration(calibration: Calibration) -> str:
    finding = FINDINGS[calibration.finding]
    if not calibration.groups:
        return finding
    is_outside = any(not group.interval[0] <= group.probability <= group.interval[1] for group in calibration.groups)
    if calibration.finding == "unknown" and is_outside:
        finding = MAY_BE_OFF
    first, *others = calibration.groups
    rest = "".join(f"; at {_percent(group.probability)}, {_span(group)}" for group in others)
    return (
        f"{finding} Where it gives {_name_event(calibration)} about {_percent(first.probability)}, "
        f"the share is {_span(first)}{rest} (95 % confidence)."
    )


def _name_event(calibration: Calibration) -> str:
    return "its most likely class" if calibration.label is None else f'"{calibration.label}"'


def _span(group: ProbabilityGroup) -> str:
    low, high = map(_percent, group.interval)
    return f"{low.removesuffix(' %')} to {high}"


def _percent(share: float) -> str:
    """Format a share, with a decimal only near 0 and 100 %."""
    return format_percent(share, 0 if 0.095 <= share <= 0.99 else 1)
