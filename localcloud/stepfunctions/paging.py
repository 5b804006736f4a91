"""Page tokens for the list operations.

A token has the sort key of the last row of a page, and a hash of the query, so that it is refused for another one.
"""

import base64
import binascii
import hashlib
import json
from typing import Any

from localcloud.json_api import Refused


def _digest(query: str) -> str:
    return hashlib.sha256(query.encode(errors="surrogatepass")).hexdigest()[:16]


def write_token(query: str, position: list[Any]) -> str:
    """Return the token of the page after `position`."""
    return base64.urlsafe_b64encode(json.dumps([_digest(query), *position]).encode()).decode()


def read_token(token: str | None, query: str, length: int) -> list[Any]:
    """Return the position in a token, or an empty list without a token.

    `query` is the text that `write_token` got, and `length` the number of values in a position.

    Raises:
        Refused: InvalidToken, if it belongs to another query.
    """
    if token is None:
        return []
    try:
        content = json.loads(base64.b64decode(token, altchars=b"-_", validate=True))
    except (ValueError, binascii.Error):
        content = None
    if not isinstance(content, list) or len(content) != length + 1 or content[0] != _digest(query):
        raise Refused("InvalidToken", f"Invalid Token: '{token}'")
    position = content[1:]
    if not all(isinstance(value, str | int | float) for value in position):
        raise Refused("InvalidToken", f"Invalid Token: '{token}'")
    return position
