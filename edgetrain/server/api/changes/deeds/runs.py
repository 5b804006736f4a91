"""The words for starting and stopping runs and central trainings."""

from collections.abc import Callable
from typing import Final

from edgetrain.common.text.figures import counted
from edgetrain.server.api.changes.words import Deed, Known, join, name, name_version, spell_cause


def _launch(known: Known) -> Deed:
    facts = known.facts
    run = known.run + known.of_task
    remarks = ("Its result is promoted if it is good enough." if facts.promote else "",)
    if facts.how == "complete":
        return Deed("resume", "asked to resume", run, ", which was complete already")
    if facts.how == "attached":
        return Deed("join", "joined", run, ", which was running already")
    # A request that names only a run resumes it.
    if facts.is_resumed or (facts.task is None and facts.run_id is not None):
        outcome = ""
        if facts.previous_rounds is not None and (facts.rounds or 0) > facts.previous_rounds:
            outcome = f", for {facts.rounds:,} rounds instead of {facts.previous_rounds:,}"
        return Deed("resume", "resumed", run, outcome, remarks)
    if facts.rounds == 0:
        run += f" to measure {name_version(facts.base_version)}"
    else:
        run += "" if facts.rounds is None else f" with {counted(facts.rounds, 'round')}"
        run += _spell_base(known)
    sites = f" at {join(facts.sites)}" if facts.sites else ""
    return Deed("start", "started", run + sites + spell_cause(facts), remarks=remarks)


def _start_training(known: Known) -> Deed:
    training = name("central training", known.facts.training) + known.of_task
    return Deed("start", "started", training + _spell_base(known) + spell_cause(known.facts))


def _spell_base(known: Known) -> str:
    return "" if known.facts.base_version is None else f" from {name_version(known.facts.base_version)}"


def _stop(known: Known) -> Deed:
    run = known.run + known.of_task
    if known.facts.status in (None, "ABORTED"):
        return Deed("stop", "stopped", run)
    return Deed("stop", "asked to stop", run, ", which had ended already")


DEEDS: Final[dict[str, Callable[[Known], Deed]]] = {
    "LaunchRun": _launch,
    "StopRun": _stop,
    "WriteRunReport": lambda known: Deed("write", "wrote", f"the report of {known.run}{known.of_task}"),
    "StartTraining": _start_training,
}
