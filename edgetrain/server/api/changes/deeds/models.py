"""The words for changes of versions: promotions, roll-outs and rollbacks, and for downloads and reviews."""

from collections.abc import Callable
from typing import Final

from edgetrain.server.api.changes.words import Deed, Known, count_devices, name_version, spell_cause, spell_stages

FORCED: Final = "It was forced, so a worse version would have passed, too."


def _start_promotion(known: Known) -> Deed:
    return Deed("start", "started", f"the promotion of {known.version}", remarks=(FORCED if known.facts.force else "",))


def _promote(known: Known) -> Deed:
    facts = known.facts
    if facts.previous_version is None:
        replaced = ""
    elif facts.previous_version == facts.version:
        replaced = ", which was live already"
    else:
        replaced = f" in place of version {facts.previous_version}"
    causes: dict[str | None, str] = {
        "run": f", as the result of {known.run}",
        "training": f", as the result of the central training {facts.training}",
        "request": ", as requested",
    }
    what = known.version + replaced + causes.get(facts.cause, spell_cause(facts))
    return Deed("promote", "promoted", what, remarks=(FORCED if facts.force else "",))


def _spell_share(percent: int | None) -> str:
    return "all devices" if percent in (None, 100) else f"{percent} % of the devices"


def _spell_selection(known: Known) -> str:
    """Return what follows a share: the number of its devices, and the share that it replaces."""
    facts = known.facts
    # Before any device has reported, none is counted.
    devices = count_devices(facts.devices or None)
    if facts.previous_percent in (None, facts.percent):
        return devices
    return f"{devices} instead of {facts.previous_percent} %"


def _roll_out(known: Known) -> Deed:
    facts = known.facts
    outcome = ""
    if facts.stages is None:
        what = f"{known.version} out to {_spell_share(facts.percent)}"
    else:
        what = f"{known.version} out in {spell_stages(facts.stages, facts.wait)}"
        if facts.percent is not None:
            outcome = f", now to {_spell_share(facts.percent)}"
    outcome += _spell_selection(known)
    if facts.previous_version is not None:
        outcome += f", in place of version {facts.previous_version}"
    remarks = (
        "" if facts.replaced_version is None else f"That ended the roll-out of version {facts.replaced_version}.",
        "" if facts.previous_stages is None else "That ended its stages.",
        FORCED if facts.force else "",
    )
    return Deed("roll", "rolled", what, outcome + spell_cause(facts), remarks)


def _roll_back(known: Known) -> Deed:
    facts = known.facts
    origin = "" if facts.previous_version is None else f" from version {facts.previous_version}"
    target = "" if facts.version is None else f" to version {facts.version}"
    remark = "That pauses its schedule." if facts.pauses_schedule else ""
    return Deed("roll", "rolled", f"the devices{known.of_task} back{origin}{target}", remarks=(remark,))


def _advance(known: Known) -> Deed:
    facts = known.facts
    stage = f"stage {facts.stage} of {len(facts.stages or ())}"
    outcome = f": {_spell_share(facts.percent)}{_spell_selection(known)}"
    return Deed("advance", "advanced", f"the roll-out of {known.version} to {stage}", outcome)


def _complete(known: Known) -> Deed:
    outcome = f": it has passed its last stage, on {_spell_share(known.facts.percent)}"
    return Deed("complete", "completed", f"the roll-out of {known.version}", outcome)


def _halt(known: Known) -> Deed:
    facts = known.facts
    causes: dict[str | None, str] = {
        "failures": ", because it failed on too many devices",
        "stage": f", because it did not pass stage {facts.stage}",
    }
    remark = "" if facts.previous_version is None else f"The devices return to version {facts.previous_version}."
    return Deed("halt", "halted", f"the roll-out of {known.version}", causes.get(facts.cause, ""), (remark,))


def _compare(known: Known) -> Deed:
    # The route is called for each step of a comparison, and only names the next run.
    return Deed("ask", "asked", f"how {known.version} compares with {name_version(known.facts.beside)}")


def _review(known: Known) -> Deed:
    verb = known.facts.decision or "review"
    return Deed(verb, f"{verb}ed", "a correction" + ("" if known.task is None else f" for {known.task}"))


DEEDS: Final[dict[str, Callable[[Known], Deed]]] = {
    "StartPromotion": _start_promotion,
    "PromoteVersion": _promote,
    "RollOutModel": _roll_out,
    "RollBackModel": _roll_back,
    "AdvanceStage": _advance,
    "CompleteStages": _complete,
    "HaltRollout": _halt,
    "CompareVersions": _compare,
    "DownloadModel": lambda known: Deed("download", "downloaded", known.version),
    "GetSiteModel": lambda known: Deed("download", "downloaded", known.version),
    "ReviewFeedback": _review,
}
