"""Remove account numbers and secrets from a message, so that it can be published.

`examination.py` passes each finding about a deployment through `redact`. Findings may quote AWS's error messages, which
can contain requests, ARNs and tokens.
"""

import re
from typing import Final

from edgetrain.common.text.printable import printable

#: A longer message is cut here, after its secrets have been replaced.
MAX_CHARACTERS: Final = 600
#: Regular expression -> its replacement. They are applied in this order, each to the result of the one before.
HIDDEN: Final = {
    # After a wrong signature, AWS quotes the request with its session token.
    r"(?i) ?(The Canonical String|The String-to-Sign|<CanonicalRequest|<StringToSign).*": "",
    # A URL loses its user and password, and its query, which may have a signature.
    r"(https?://)[^/\s]*@": r"\1",
    r"(https?://[^\s?]*)\?\S*": r"\1",
    # A JSON Web Token: `eyJ` is how JSON begins in base64.
    r"eyJ[\w-]+\.[\w-]+\.[\w-]*": "<secret>",
    # The value after a name such as `SessionToken: `, `password=` or `Signature=`. The name stays.
    (
        r"(?i)((?:(?:security|session)[-_]?token|secret\w*|password)['\"]? ?[=:] ?['\"]?|"
        r"(?:signature|credential)=)[^\s,&'\"]+"
    ): r"\1<secret>",
    # The credentials of an HTTP `Authorization` header.
    r"((?:Bearer|Basic) )\S{16,}": r"\1<secret>",
    # The id of an access key or a role encodes the account's number.
    r"(?:AKIA|ASIA|AROA|AIDA)[A-Z0-9]{12,}": "<key>",
    # A signature in hexadecimal digits, or a long token in base64.
    r"[0-9a-f]{64}|[A-Za-z0-9+/=%]{100,}": "<secret>",
    # An account's number has 12 digits, which may be written in groups of four.
    r"\d{12,}|(?<![\w-])\d{4}-\d{4}-\d{4}(?![\w-])": "<account>",
    # An e-mail address. Single sign-on puts one into the name of a person's session, and thus into ARNs.
    r"[\w.+-]{1,64}@[\w-]+\.[\w.-]+": "<person>",
}


def redact(text: str) -> str:
    """Return the text in one short line, without account numbers, credentials, signatures and e-mail addresses."""
    # The text becomes one line first, so that the `.*` of the first pattern reaches its end.
    text = " ".join(text.split())
    for pattern, replacement in HIDDEN.items():
        text = re.sub(pattern, replacement, text)
    # `printable` replaces control characters.
    return printable(text if len(text) <= MAX_CHARACTERS else text[:MAX_CHARACTERS] + "...")
