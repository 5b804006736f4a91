"""Remove account numbers and secrets from a message, so that it can be published."""

import re
from typing import Final

from edgetrain.common.text.printable import printable

MAX_CHARACTERS: Final = 600
#: Pattern -> replacement, in order.
HIDDEN: Final = {
    # After a wrong signature, AWS quotes the request with its session token.
    r"(?i) ?(The Canonical String|The String-to-Sign|<CanonicalRequest|<StringToSign).*": "",
    # A URL loses its user and password, and its query, which may have a signature.
    r"(https?://)[^/\s]*@": r"\1",
    r"(https?://[^\s?]*)\?\S*": r"\1",
    # A JSON Web Token: `eyJ` is how JSON begins in base64.
    r"eyJ[\w-]+\.[\w-]+\.[\w-]*": "<secret>",
    (
        r"(?i)((?:(?:security|session)[-_]?token|secret\w*|password)['\"]? ?[=:] ?['\"]?|"
        r"(?:signature|credential)=)[^\s,&'\"]+"
    ): r"\1<secret>",
    r"((?:Bearer|Basic) )\S{16,}": r"\1<secret>",
    # The id of an access key or a role encodes the account's number.
    r"(?:AKIA|ASIA|AROA|AIDA)[A-Z0-9]{12,}": "<key>",
    # A signature in hexadecimal digits, or a long token in base64.
    r"[0-9a-f]{64}|[A-Za-z0-9+/=%]{100,}": "<secret>",
    # An account's number has 12 digits, which may be written in groups of four.
    r"\d{12,}|(?<![\w-])\d{4}-\d{4}-\d{4}(?![\w-])": "<account>",
    # Single sign-on names a session after its person.
    r"[\w.+-]{1,64}@[\w-]+\.[\w.-]+": "<person>",
}


def redact(text: str) -> str:
    """Return the text in one short line, without account numbers, credentials, signatures and e-mail addresses."""
    text = " ".join(text.split())
    for pattern, replacement in HIDDEN.items():
        text = re.sub(pattern, replacement, text)
    return printable(text if len(text) <= MAX_CHARACTERS else text[:MAX_CHARACTERS] + "...")
