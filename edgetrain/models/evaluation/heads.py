"""Combine the verdicts on the heads of a model with several outputs.

A *head* is one named output, such as a class and a number that one network predicts together. Each head is judged like
a separate model (`assessments.py`), so that a good total cannot hide a head that has learned nothing.

A *verdict* says in words how good a model is: a `summary`, whether it `is_poor`, and perhaps a `warning` with `advice`.
`assessments.py` calls this with the verdict on each head.
"""

from collections.abc import Mapping

from edgetrain.common.text.names import listed
from edgetrain.common.text.warning_label import WARNING, remove_label
from edgetrain.contracts.verdicts import HeadVerdict, Verdict


def combine_head_verdicts(summary: str, verdicts: Mapping[str, Verdict], remedy: str) -> Verdict:
    """Return the verdict on a model from the `verdicts` on its heads, by name. It is poor if one of them is.

    `summary` has the result of the whole model, and `remedy` names the settings that may train it better. The heads'
    warnings are joined into one without their names, so each has to name its head itself.
    """
    heads = {}
    # The warning of each head that has one, without the leading `WARNING` label and the full stop.
    faults = {}
    for name, verdict in verdicts.items():
        result = verdict.summary[0].lower() + verdict.summary[1:]
        heads[name] = HeadVerdict(is_poor=verdict.is_poor, summary=f'Head "{name}": {result}')
        if verdict.warning is not None:
            faults[name] = remove_label(verdict.warning).removesuffix(".")
    combined = Verdict(is_poor=any(head.is_poor for head in heads.values()), summary=summary, heads=heads)
    if not faults:
        return combined
    warning = "; ".join(faults.values())
    advice = (
        f"Try {remedy}, or larger `loss_weights` for {listed([*faults])}, "
        "and check that the inputs say something about these labels."
    )
    return combined.model_copy(update={"warning": f"{WARNING}{warning}.", "advice": advice})
