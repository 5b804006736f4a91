"""Say what a column's name suggests: the id of a person, that of a thing, or an ordinary input (ADR 61)."""

import re
from enum import IntEnum
from typing import Final

from edgetrain.common.text.names import plain

PERSON: Final = "pat|patient|person|participant|respondent|volunteer|subject|user|customer|member|employee|student"
#: Further words for people, also in other languages.
OTHER_PERSON: Final = (
    "subjects|patients|subj|usubj|pt|speaker|writer|author|player|driver|child|individual|"
    "proband|paciente|patienten|kunde|kunden|cliente"
)
THING: Final = (
    "machine|engine|unit|device|session|video|clip|recording|school|household|family|account|animal|vehicle|"
    "battery|trip|run|trial|batch|case|encounter|admission|serial|groups?|sources?|sequence|series|file|lesion|molecule"
)
NUMBER: Final = r"[ ._-]?(u?id|no\.?|nr|number|name|#)"
#: The plain names of columns that say whose each row is. Other ids, such as `store_id`, are not those of people.
NAMES_PEOPLE: Final = re.compile(
    rf"(.*[ ._-])?({PERSON}){NUMBER}|patient|participant|respondent|mrn|e-?mail( address)?"
)
NAMES_OTHER_PEOPLE: Final = re.compile(
    rf"(.*[ ._-])?(({OTHER_PERSON}){NUMBER}|({PERSON}|{OTHER_PERSON})[ ._-]?(nbr|num|code|key))|"
    r"speaker|proband|paciente"
)
#: `subject` may be a topic, `student` a flag, and `id` a row's.
MAY_NAME_PEOPLE: Final = re.compile(rf"{PERSON}|id")
MAY_NAME_OTHER_PEOPLE: Final = re.compile(rf"{OTHER_PERSON}|(full[ ._-]?)?name|pid")
#: `unit` may be that of a measurement, and `school` a number of years.
MAY_NAME_THINGS: Final = re.compile(rf"({THING})({NUMBER})?|.*[ ._-](u?id|uuid)|id[ ._-].*")
#: Words for categories, places, times and measurements. New examples have the same values again.
ORDINARY: Final = re.compile(
    r"\b(type|category|class|label|status|kind|gender|sex|country|state|region|county|city|zip|zipcode|postcode|postal|"
    r"store|shop|product|item|brand|model|year|yr|month|week|day|hour|minute|date|time|age|count|price)\b"
)


class Naming(IntEnum):
    """What a name suggests. A higher one is a better reason to take its column for the sources."""

    ORDINARY = 0
    UNKNOWN = 1
    THING = 2
    MAYBE_PERSON = 3
    PERSON = 4


def judge_name(name: str) -> Naming:
    """Return what a column's name suggests, in any letter case, and also in camelCase."""
    spellings = plain(name), plain(re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name))

    def matches(*patterns: re.Pattern[str]) -> bool:
        return any(pattern.fullmatch(spelling) for pattern in patterns for spelling in spellings)

    if matches(NAMES_PEOPLE, NAMES_OTHER_PEOPLE):
        return Naming.PERSON
    if matches(MAY_NAME_PEOPLE, MAY_NAME_OTHER_PEOPLE):
        return Naming.MAYBE_PERSON
    if ORDINARY.search(spellings[1].replace("_", " ")):
        return Naming.ORDINARY
    return Naming.THING if matches(MAY_NAME_THINGS) else Naming.UNKNOWN
