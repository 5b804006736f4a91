"""E-mail addresses and generated passwords of people's accounts."""

import re
import secrets
from typing import Final

EMAIL: Final = re.compile(r"[^@\s]+@[^@\s]+\.[^@\s]+")
#: Characters for passwords: none that look alike, and none that need quotes in a shell or an escape in a mail.
KINDS: Final = ("abcdefghijkmnpqrstuvwxyz", "ABCDEFGHJKLMNPQRSTUVWXYZ", "23456789", "-_.+=")
PASSWORD_LENGTH: Final = 20
#: How long the API accepts a person's token, also after a sign-out. Cognito allows no shorter time.
ACCESS_TOKEN_MINUTES: Final = 5
#: How long Cognito accepts the password of an invitation.
TEMPORARY_PASSWORD_DAYS: Final = 3
#: One address to which a mail can be sent: no list, no display name, and no quotes.
MAILBOX: Final = re.compile(
    r"[A-Za-z0-9_%+'=/-][A-Za-z0-9._%+'=/-]{0,63}@(?:[A-Za-z0-9-]{1,63}\.){1,8}[A-Za-z0-9-]{2,63}"
)


def new_password() -> str:
    """Generate a password with more than 100 bits of entropy that satisfies any policy of a user pool."""
    characters = "".join(KINDS)
    while True:
        password = "".join(secrets.choice(characters) for _ in range(PASSWORD_LENGTH))
        # A pool's policy may require a character of each kind.
        if all(set(kind) & set(password) for kind in KINDS):
            return password
