"""The words for changes of schedules."""

from collections.abc import Callable
from typing import Final

from edgetrain.common.text.figures import counted
from edgetrain.server.api.changes.words import Deed, Known, join, spell_interval, spell_stages
from edgetrain.server.reports.numbers import price
from edgetrain.server.state.change_facts import Facts

#: The words for a term that a schedule does not have, by the term's name.
ABSENT: Final = {
    "total_epsilon": "no limit on epsilon",
    "rounds": "the default number of rounds",
    "stages": "no roll-out",
}


def _spell_terms(facts: Facts, prefix: str = "") -> dict[str, str]:
    """Return the words for the terms that are known, by name. With the prefix `previous_`, those for the old terms."""
    wait = getattr(facts, f"{prefix}wait")
    spellings: dict[str, Callable[..., str]] = {
        "every": spell_interval,
        "at": lambda at: f"at {at} UTC",
        "monthly_dollars": lambda dollars: f"at most {price(dollars).removesuffix('.00')} a month",
        "total_epsilon": lambda epsilon: f"a total epsilon of {epsilon:g}",
        "rounds": lambda rounds: counted(rounds, "round"),
        "stages": lambda percents: spell_stages(percents, wait),
    }
    values = {term: getattr(facts, prefix + term) for term in spellings}
    return {term: spellings[term](value) for term, value in values.items() if value is not None}


def _list_differences(facts: Facts) -> list[str]:
    """Return each changed term with its new and its old value."""
    new = ABSENT | _spell_terms(facts)
    old = ABSENT | _spell_terms(facts, "previous_")
    # A schedule that is due several times a day has no time of day to compare with.
    differences = [
        new[term] if term not in old else f"{new[term]} instead of {old[term]}"
        for term in dict.fromkeys([*_spell_terms(facts), *ABSENT])
        if new[term] != old.get(term)
    ]
    if facts.settings:
        differences.append(f"a different value for {join(facts.settings)}")
    return differences


def _remark_on_pause(facts: Facts) -> tuple[str, ...]:
    return ("That ended its pause." if facts.ends_pause else "",)


def _set(known: Known) -> Deed:
    facts = known.facts
    if not facts.is_replacement:
        terms = ", ".join(_spell_terms(facts).values())
        return Deed("set", "set", known.schedule + (f" ({terms})" if terms else ""))
    if differences := _list_differences(facts):
        return Deed("change", "changed", known.schedule, f": {'; '.join(differences)}", _remark_on_pause(facts))
    return Deed("set", "set", known.schedule, " again, with the same values", _remark_on_pause(facts))


def _set_stages(known: Known) -> Deed:
    facts = known.facts
    if facts.is_replacement:
        return _set(known)
    if facts.stages is None:
        return Deed("set", "set", f"{known.schedule} to roll nothing out")
    return Deed("set", "set", f"{known.schedule} to roll out in {spell_stages(facts.stages, facts.wait)}")


def _pause(known: Known) -> Deed:
    outcome = ""
    if known.facts.is_restored:
        outcome = ", because the deployment was restored from a backup"
    elif known.facts.cause == "schedule":
        outcome = ", because the task's roll-out was halted or rolled back"
    return Deed("pause", "paused", known.schedule, outcome)


def _run_now(known: Known) -> Deed:
    return Deed("ask", "asked", f"{known.schedule} for an attempt now", remarks=_remark_on_pause(known.facts))


def _remove(known: Known) -> Deed:
    return Deed("remove", "removed", known.schedule, ", and ended its attempt" if known.facts.stops_attempt else "")


DEEDS: Final[dict[str, Callable[[Known], Deed]]] = {
    "SetSchedule": _set,
    "SetScheduleStages": _set_stages,
    "PauseSchedule": _pause,
    "ResumeSchedule": lambda known: Deed("resume", "resumed", known.schedule),
    "RunSchedule": _run_now,
    "RemoveSchedule": _remove,
}
