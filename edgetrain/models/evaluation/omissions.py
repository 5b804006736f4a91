"""Say in words what sites or devices have left out of their data, and what to do about it.

Owners skip examples that they cannot use: those without a label, unreadable ones, and those of classes that the task
lacks. The server sees only their counts (`Omissions`). Lacking classes make the figures misleading, so they become a
caveat and a warning. The other reasons become remarks.

An *owner* is a site or a device, and `tested_by` is "sites" or "devices" if they have measured the model. A `Verdict`
is the judgement of a model that the user sees. A *caveat* qualifies its figures, and a *remark* only informs.

In `Omissions`, `used` counts what the owners train or test on, in the `unit`. `other_classes` counts what they have
left out because the task lacks its class. `wrong` are the test examples among these, which count as wrong answers in
all metrics except the loss and those named in `uncorrected`. `owners` have reported their counts, and `unknown_owners`
have not.
"""

from edgetrain.common.text.figures import counted, format_percent
from edgetrain.common.text.names import listed
from edgetrain.common.text.warning_label import remove_label
from edgetrain.contracts.omissions import Omissions
from edgetrain.contracts.results import ModelResults
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.scoring.metric_words import name_metric


def describe_unknown_omissions(owners: str) -> str:
    """Return the remark on owners that hide their counts, or whose release does not send any."""
    return f"It is unknown how many examples {owners} have left out, such as those of classes that the task lacks."


def list_omission_caveats(omissions: Omissions | None, tested_by: str) -> tuple[str, ...]:
    """Return the caveat about examples of classes that the task lacks, if the owners have any."""
    if omissions is None or not omissions.other_classes:
        return ()
    count = omissions.other_classes
    total = omissions.used + omissions.other_classes
    effect = "they were neither learned nor tested"
    if omissions.wrong:
        effect = f"they were not learned, and count as {counted(omissions.wrong, 'wrong test example')}"
    if omissions.uncorrected:
        effect += f", but not in its {listed([*map(name_metric, omissions.uncorrected)])}"
    return (
        f"The {tested_by} have left out {count:,} of {total:,} {omissions.unit} ({format_percent(count / total, 0)}), "
        f"whose classes the task lacks: {effect}.",
    )


def list_omission_advice(omissions: Omissions | None, task: str) -> tuple[str, ...]:
    """Return the remedy for examples of classes that the task lacks, if the owners have any."""
    if omissions is None or not omissions.other_classes:
        return ()
    return (
        "Add the classes that the task lacks, which the owners' logs name, "
        f"with `edgetrain tasks update {task} --classes A,B`, and train again.",
    )


def lead_with_lacking_classes(verdict: Verdict, results: ModelResults | None, task: str) -> Verdict:
    """Return the verdict with a warning and advice that begin with the classes that the task lacks, if any.

    They come first because no other remedy can teach the model these classes.
    """
    if results is None or results.omissions is None or not (advice := list_omission_advice(results.omissions, task)):
        return verdict
    omissions = results.omissions
    warning = (
        f"Warning: this model cannot answer the classes of {omissions.other_classes:,} {omissions.unit} of the "
        f"{results.tested_by}, because its task lacks them."
    )
    if verdict.warning is not None:
        other = remove_label(verdict.warning)
        warning += f" {other[0].upper()}{other[1:]}"
    if verdict.advice is not None:
        advice += (f"If that is not enough: {verdict.advice}",)
    return verdict.model_copy(update={"warning": warning, "advice": " ".join(advice)})


def list_omission_remarks(results: ModelResults | None, task: str, *, is_noisy: bool) -> tuple[str, ...]:
    """Return a sentence for each reason, other than lacking classes, for which owners have left out examples.

    Another sentence says if counts are unknown. `is_noisy` is whether sites have added noise to their results.
    """
    if results is None or results.tested_by not in ("devices", "sites"):
        # No results from owners are at hand. Noisy metrics still show that sites have measured the model.
        return (describe_unknown_omissions("the sites"),) if is_noisy else ()
    omissions = results.omissions
    owners = results.tested_by
    if omissions is None:
        return (describe_unknown_omissions(f"the {owners}"),)
    noun = str(omissions.unit)
    beside = f", beside {omissions.used:,} that they use"
    # For detectors, `used` counts objects, but the files that are left out are images, so the two cannot be compared.
    if noun == "objects":
        noun = "images"
        beside = ""
    remarks = []
    if count := omissions.unlabelled:
        remarks.append(
            f"The {owners} have left out {count:,} {noun} without a label{beside}: their owners can label them."
        )
    if count := omissions.unreadable:
        remarks.append(
            f"The {owners} have left out {count:,} {noun} that cannot be read{beside}: their logs name them."
        )
    if count := omissions.beyond_cap:
        remarks.append(
            f"Each round has left out {count:,} training examples of the {owners}: "
            "raise `--max-device-examples` to use all."
        )
    if count := omissions.unknown_categories:
        remarks.append(
            f"{count:,} of the {owners}' {omissions.used:,} {noun} have a category that the task lacks, "
            "which the model ignores. "
            f"The owners' logs name these: add them with `edgetrain tasks update {task} --categories COLUMN=A,B`."
        )
    if count := omissions.unknown_owners:
        remarks.append(describe_unknown_omissions(f"{count:,} of the {count + omissions.owners:,} {owners}"))
    return tuple(remarks)
