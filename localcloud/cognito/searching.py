"""ListUsers with a filter on the e-mail address, in pools that ignore letter case. moto compares the exact spelling."""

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
    """Answer ListUsers, or return None if the pool or the filter is of another kind.

    Unverified addresses match, too.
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
