"""Answer Cognito's ListUsers with a filter on the e-mail address, in user pools that ignore letter case.

The embedded cloud's Cognito is built on moto, a library that imitates AWS. moto compares the exact spelling, and so
would miss `Ada@example.org` in a search for `ada@example.org`. `control.py` therefore tries `list_by_email` first, and
passes the request on to moto if that returns None.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

from localcloud.cognito.pools import reply_with
from localcloud.json_api import Refused
from localcloud.wsgi import Reply

# `email = "..."` asks for the whole address, and `email ^= "..."` for its beginning. A backslash escapes a character.
FILTER: Final = re.compile(r'\s*email\s*(?P<prefix>\^?)=\s*"(?P<value>(?:[^"\\]|\\.)*)"\s*')
MAX_PAGE_SIZE: Final = 60


def list_by_email(pool: Any, body: Mapping[str, Any]) -> Reply | None:
    """Answer ListUsers, or return None if the pool is case-sensitive or the filter is not on the e-mail address.

    `pool` is moto's record of the user pool, and `body` the request's JSON. Unverified addresses match, too.

    Raises:
        Refused: the pagination token is invalid.
    """
    condition = FILTER.fullmatch(str(body.get("Filter") or ""))
    if condition is None or pool.extended_config.get("UsernameConfiguration", {}).get("CaseSensitive", True):
        return None
    wanted = re.sub(r"\\(.)", r"\1", condition["value"]).casefold()
    matches = str.startswith if condition["prefix"] else str.__eq__
    users = [
        user
        for user in list(pool.users.values())
        if matches(str(user.attribute_lookup.get("email", "")).casefold(), wanted)
    ]
    # The token of a page is the number of matching users before it.
    token = str(body.get("PaginationToken") or 0)
    if not token.isdecimal():
        raise Refused("InvalidParameterException", "Invalid pagination token.")
    end = int(token) + min(body.get("Limit") or MAX_PAGE_SIZE, MAX_PAGE_SIZE)
    page = [
        user.to_json(extended=True, attributes_to_get=body.get("AttributesToGet")) for user in users[int(token) : end]
    ]
    answer = {"Users": page, **({"PaginationToken": str(end)} if end < len(users) else {})}
    return reply_with(answer)
