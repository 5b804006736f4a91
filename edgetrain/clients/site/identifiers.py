"""Recognise the columns of a site's tables that may name or identify people, by their names and by their values.

These are heuristics. A site does not describe such a column to the operator, unless its owner lists it in
`describe_anyway`. Each `by_` function returns the reason for the owner, or None if it finds none.
"""

import re
from collections.abc import Collection
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.names import plain
from edgetrain.common.text.values import ANSWERS
from edgetrain.inputs.tables.inputs import ID

#: Words that make a column one of names or identifiers wherever they stand in its name, in several languages.
ANYWHERE: Final = re.compile(
    r"\w*names?|initials|(pr[eé])?nom|nombre|apellidos?|(cog|sobre)?nome|(voor|achter)?naam|"
    r"(p|pt|pat|patient|u?subj|subject|person|user|customer|case)id|\w*mrn\w*|ssn\w*|csn|bsn|ahv|kvnr|dni|cpf|iban|passport|guid|"
    r"pseudonym|e?mail|(tele)?phone|telefon|tel|fax|addr(ess)?|adresse|anschrift|street|stra(ss|ß)e|zip(code)?|postcode|plz|"
    r"dob|birth(date|day|dt|dttm)|brthdtc|geb(urts)?dat(um)?|naissance|nacimiento|имя|фамилия|фио|姓名|氏名|名前|이름"
)
#: People, and what stands for one. Such a word counts if it is a column's whole name,
#: or comes with a word for a number.
PERSON: Final = (
    r"(pat|patient|paciente|person|subject|participant|customer|client|user|member|employee|student|doctor|physician|surgeon|nurse|"
    r"arzt|account|record|case|fall|nhs|insurance|social security|med ?rec|attending|consultant|provider|behandler|"
    r"(hospital|hosp|pt|chi|chart|accession|aufnahme|versicherten)(?= ?n))(en)?"
)
#: Other people in a patient's record.
OTHERS: Final = r"(attending|referring|admitting|treating) \w+|next of kin|nok|emergency contact|middle initial"
NUMBER: Final = r"(no|nr|num|number|nummer|code|key|ref|identifier)"
WHOLE_NAME: Final = re.compile(
    rf"(.* )?{PERSON} ?{NUMBER}|{PERSON}|{OTHERS}|identifier|codice fiscale|.* by|"
    r".*(date of birth|birth (date|dt|dttm)|geb dat(um)?|postal code|post code)"
)
#: What most values look like -> what the owner is told.
VALUES: Final = {
    re.compile(r"\S+@\S+\.\w+"): "e-mail addresses",
    re.compile(r"(?=(\D*\d){5})[\w+(#][\w ()/-]*[A-Za-z0-9]"): "codes with five or more digits",
    re.compile(r"(?=(\D*\d){8})\w[\w.-]*\w"): "codes with eight or more digits",
    re.compile(
        r"(?i:\d+\w?,? .* (st|street|rd|road|ave|avenue|lane|drive)\b.*|.*(str\.?|stra(ss|ß)e|weg|gasse) \d.*)|"
        r"[A-Z]{1,2}\d\w? \d[A-Z]{2}"
    ): "addresses",
    re.compile(r"(?i:dr|mr|mrs|ms|miss|prof|herr|frau)\.? \w.*|[^\W\d]{2}[^\d^]*\^[^\W\d]\D*"): "people's names",
}
#: Two to four words without digits. They are taken for a name if each begins with a capital,
#: or if the first ends with a comma.
FULL_NAME: Final = re.compile(r"[^\W\d][^\s\d]*( [^\W\d][^\s\d]*){1,3}")
#: What a name may have besides such words: particles, and a number in brackets.
#: A comma or an initial may lack its space.
BESIDES: Final = re.compile(r"\b(van|von|de[rnl]?|d[aiu]|l[ae]|te[nr]|al|el|bin) | ?[(\[]\w+[)\]]$")
NO_SPACE: Final = re.compile(r"(?<=[,.])(?=\w)")
#: Up to this many values such as "North East" are taken for categories, and up to this many of any other kind.
FEW_NAMES: Final = 5
FEW_WORDS: Final = 20
#: A whole number looks like an identifier if it is at least `LONG` and not a multiple of `ROUND`. If such numbers have
#: `REPEATS` rows each, they probably stand for people or places.
LONG: Final = 10_000
ROUND: Final = 100
REPEATS: Final = 3


def by_name(name: str, values: Collection[str]) -> str | None:
    """Return why a column with this name may identify people, or None.

    If its `values` are only yes and no, it cannot.
    """
    if all(plain(value) in (*ANSWERS, "0", "1") for value in values):
        return None
    # The name is split at camelCase, digits and punctuation: `patientNo_2` gives "patient" and "no". `ID` matches names
    # such as `patient_id` and `PassengerId`.
    words = re.findall(r"[^\W\d_]+", plain(re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name)))
    found = ID.fullmatch(name) or any(map(ANYWHERE.fullmatch, words)) or WHOLE_NAME.fullmatch(" ".join(words))
    return "its name is like that of names or identifiers" if found else None


def by_words(words: Collection[str]) -> str | None:
    """Return why a column with these different words may identify people, or None."""
    many = f"it has more than {FEW_WORDS} different words, which may be names" if len(words) > FEW_WORDS else None
    return by_form(words) or many


def by_form(words: Collection[str]) -> str | None:
    """Return what most of these different words look like, if that identifies people, or None."""
    for pattern, kind in VALUES.items():
        if 2 * sum(bool(pattern.fullmatch(word)) for word in words) > len(words):
            return f"its values look like {kind}"
    if len(words) > FEW_NAMES and 2 * sum(map(_is_full_name, words)) > len(words):
        return "its values look like people's names"
    return None


def by_numbers(numbers: npt.NDArray[np.float64], min_group: int) -> str | None:
    """Return why a column with these numbers may identify people, or None.

    Most of its different numbers must look like identifiers, and they must repeat. One with `min_group` rows is enough
    for that, because it would be a group of its own, and so would leave the site unrounded.
    """
    different, rows = np.unique(numbers, return_counts=True)
    is_long = (different >= LONG) & (different % 1 == 0) & (different % ROUND != 0)
    if 2 * is_long.sum() <= len(different):
        return None
    repeats = rows[is_long].mean() >= REPEATS or rows[is_long].max() >= max(min_group, REPEATS)
    return "its values are long numbers that repeat, like identifiers" if repeats else None


def _is_full_name(text: str) -> bool:
    text = NO_SPACE.sub(" ", BESIDES.sub("", text))
    words = text.split()
    return bool(FULL_NAME.fullmatch(text)) and (words[0].endswith(",") or all(word[0].isupper() for word in words))
