"""Page tokens (`nextToken`) for the list operations of Step Functions, which `queries.py` and `activities.py` answer.

A token has a *position*: the values by which the last row of a page is sorted. The next page begins after it. The token
also has a hash of the *query*, a text that identifies the list, so that it is refused for another list. Its form is the
JSON list `[hash, *position]` in URL-safe base64.
"""

import base64
import binascii
import hashlib
import json
from typing import Any

from localcloud.json_api import Refused


def _digest(query: str) -> str:
    """Return a short hash of a query. `surrogatepass` accepts the lone surrogates that a request's JSON may have."""
    return hashlib.sha256(query.encode(errors="surrogatepass")).hexdigest()[:16]


def write_token(query: str, position: list[Any]) -> str:
    """Return the token of the page after `position`."""
    return base64.urlsafe_b64encode(json.dumps([_digest(query), *position]).encode()).decode()


def read_token(token: str | None, query: str, length: int) -> list[Any]:
    """Return the position in a token, or an empty list without a token.

    `query` is the text that `write_token` got, and `length` the number of values in a position.

    Raises:
        Refused: InvalidToken, if the token is malformed or belongs to another query.
    """
    if token is None:
        return []
    try:
        content = json.loads(base64.b64decode(token, altchars=b"-_", validate=True))
    except ValueError, binascii.Error:
        content = None
    if not isinstance(content, list) or len(content) != length + 1 or content[0] != _digest(query):
        raise Refused("InvalidToken", f"Invalid Token: '{token}'")
    position = content[1:]
    # The values become parameters of an SQL query, which takes no lists or objects.
    if not all(isinstance(value, str | int | float) for value in position):
        raise Refused("InvalidToken", f"Invalid Token: '{token}'")
    return position
