"""Recognise the columns of a site's tables that may name or identify people, by their names and by their values.

These are heuristics. A site can *describe* its columns to the operator, who generates a task from their categories and
ranges (`describing.py`). It withholds the values of such a column, unless its owner lists the column in the policy's
`describe_anyway`. `site check` also uses these functions, to find a column of people (`owners/site/people.py`).

Each `by_` function returns the reason as words for the owner, or None if it finds none.
"""

import re
from collections.abc import Collection
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.names import plain
from edgetrain.common.text.values import ANSWERS
from edgetrain.inputs.tables.inputs import ID

#: Words that make a column one of names or identifiers wherever they are in its name, in several languages. The
#: abbreviations include medical record numbers (`mrn`) and national numbers of people (`ssn`, `bsn`, `ahv`, `cpf`).
ANYWHERE: Final = re.compile(
    r"\w*names?|initials|(pr[eé])?nom|nombre|apellidos?|(cog|sobre)?nome|(voor|achter)?naam|"
    r"(p|pt|pat|patient|u?subj|subject|person|user|customer|case)id|\w*mrn\w*|ssn\w*|csn|bsn|ahv|kvnr|dni|cpf|iban|passport|guid|"
    r"pseudonym|e?mail|(tele)?phone|telefon|tel|fax|addr(ess)?|adresse|anschrift|street|stra(ss|ß)e|zip(code)?|postcode|plz|"
    r"dob|birth(date|day|dt|dttm)|brthdtc|geb(urts)?dat(um)?|naissance|nacimiento|имя|фамилия|фио|姓名|氏名|名前|이름"
)
#: Words for a person, or for a person's record. Such a word counts if it is a column's whole name, or is followed by
#: one of `NUMBER`. Those in the last group, such as `hospital`, count only before a word that begins with n.
PERSON: Final = (
    r"(pat|patient|paciente|person|subject|participant|customer|client|user|member|employee|student|doctor|physician|surgeon|nurse|"
    r"arzt|account|record|case|fall|nhs|insurance|social security|med ?rec|attending|consultant|provider|behandler|"
    r"(hospital|hosp|pt|chi|chart|accession|aufnahme|versicherten)(?= ?n))(en)?"
)
#: Other people in a patient's record.
OTHERS: Final = r"(attending|referring|admitting|treating) \w+|next of kin|nok|emergency contact|middle initial"
NUMBER: Final = r"(no|nr|num|number|nummer|code|key|ref|identifier)"
#: Matches a column's whole name, as lower-case words with single spaces: `patient no`, `doctor`, `created by`.
WHOLE_NAME: Final = re.compile(
    rf"(.* )?{PERSON} ?{NUMBER}|{PERSON}|{OTHERS}|identifier|codice fiscale|.* by|"
    r".*(date of birth|birth (date|dt|dttm)|geb dat(um)?|postal code|post code)"
)
#: The pattern of a value -> what the owner's message calls such values. `[^\W\d]` stands for a letter of any script.
VALUES: Final = {
    re.compile(r"\S+@\S+\.\w+"): "e-mail addresses",
    # The lookahead counts the digits. This is for phone numbers and codes such as `AB-12345`, and the next pattern also
    # allows dots.
    re.compile(r"(?=(\D*\d){5})[\w+(#][\w ()/-]*[A-Za-z0-9]"): "codes with five or more digits",
    re.compile(r"(?=(\D*\d){8})\w[\w.-]*\w"): "codes with eight or more digits",
    re.compile(
        # An English or a German street with its number, or a British postcode.
        r"(?i:\d+\w?,? .* (st|street|rd|road|ave|avenue|lane|drive)\b.*|.*(str\.?|stra(ss|ß)e|weg|gasse) \d.*)|"
        r"[A-Z]{1,2}\d\w? \d[A-Z]{2}"
    ): "addresses",
    # A name after a title, or in the form `Doe^John` of HL7 and DICOM.
    re.compile(r"(?i:dr|mr|mrs|ms|miss|prof|herr|frau)\.? \w.*|[^\W\d]{2}[^\d^]*\^[^\W\d]\D*"): "people's names",
}
#: Two to four words without digits. They are taken for a name if each begins with a capital,
#: or if the first ends with a comma.
FULL_NAME: Final = re.compile(r"[^\W\d][^\s\d]*( [^\W\d][^\s\d]*){1,3}")
#: What is removed before a text is compared with `FULL_NAME`: particles such as "van", and a last word or number in
#: brackets.
BESIDES: Final = re.compile(r"\b(van|von|de[rnl]?|d[aiu]|l[ae]|te[nr]|al|el|bin) | ?[(\[]\w+[)\]]$")
#: The place after a comma or an initial that lacks its space, as in `Doe,John`.
NO_SPACE: Final = re.compile(r"(?<=[,.])(?=\w)")
#: Up to this many different values that look like full names are taken for categories, such as "North East".
FEW_NAMES: Final = 5
#: A column with more different words than this may have names, whatever they look like.
FEW_WORDS: Final = 20
#: A whole number looks like an identifier if it is at least `LONG` and not a multiple of `ROUND`. If such numbers have
#: `REPEATS` rows each, they probably stand for people or places.
LONG: Final = 10_000
ROUND: Final = 100
REPEATS: Final = 3


def by_name(name: str, values: Collection[str]) -> str | None:
    """Return why a column with this name may identify people, or None.

    `values` are texts from its cells. If they are only forms of yes and no, the column identifies no one.
    """
    if all(plain(value) in (*ANSWERS, "0", "1") for value in values):
        return None
    # The name is split at camelCase, digits and punctuation: `patientNo_2` gives "patient" and "no". `ID` matches names
    # such as `patient_id` and `PassengerId`.
    words = re.findall(r"[^\W\d_]+", plain(re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name)))
    found = ID.fullmatch(name) or any(map(ANYWHERE.fullmatch, words)) or WHOLE_NAME.fullmatch(" ".join(words))
    return "its name is like that of names or identifiers" if found else None


def by_words(words: Collection[str]) -> str | None:
    """Return why a column of categories may identify people, or None. `words` are its different values."""
    many = f"it has more than {FEW_WORDS} different words, which may be names" if len(words) > FEW_WORDS else None
    return by_form(words) or many


def by_form(words: Collection[str]) -> str | None:
    """Return the reason if more than half of these different values have a form that identifies people, or None."""
    for pattern, kind in VALUES.items():
        if 2 * sum(bool(pattern.fullmatch(word)) for word in words) > len(words):
            return f"its values look like {kind}"
    if len(words) > FEW_NAMES and 2 * sum(map(_is_full_name, words)) > len(words):
        return "its values look like people's names"
    return None


def by_numbers(numbers: npt.NDArray[np.float64], min_group: int) -> str | None:
    """Return why a column with these numbers may identify people, or None.

    More than half of its different numbers must look like identifiers, and these must repeat. `min_group` is the fewest
    rows about which the policy lets the site report anything. One number with that many rows is enough, because it
    would be a group of its own, and so would leave the site unrounded.
    """
    # `rows` has the number of rows with each of the different numbers.
    different, rows = np.unique(numbers, return_counts=True)
    is_long = (different >= LONG) & (different % 1 == 0) & (different % ROUND != 0)
    if 2 * is_long.sum() <= len(different):
        return None
    repeats = rows[is_long].mean() >= REPEATS or rows[is_long].max() >= max(min_group, REPEATS)
    return "its values are long numbers that repeat, like identifiers" if repeats else None


def _is_full_name(text: str) -> bool:
    """Return whether a text looks like `Ada Lovelace` or `Lovelace, Ada`."""
    text = NO_SPACE.sub(" ", BESIDES.sub("", text))
    words = text.split()
    return bool(FULL_NAME.fullmatch(text)) and (words[0].endswith(",") or all(word[0].isupper() for word in words))
