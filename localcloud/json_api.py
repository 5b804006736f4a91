"""JSON responses and errors of AWS's services."""

import json
from collections.abc import Mapping
from typing import Any, Final

from localcloud.wsgi import Reply

JSON: Final = "application/json"
JSON_1_0: Final = "application/x-amz-json-1.0"
JSON_1_1: Final = "application/x-amz-json-1.1"


class Refused(Exception):
    """A request is rejected with AWS's code and message. `more` has additional members of the body."""

    def __init__(self, code: str, message: str, status: int = 400, **more: Any) -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.status = status
        self.more = more

    def reply(self, media_type: str = JSON_1_1) -> Reply:
        """Build the response. Some clients read the code from the body, others from the header."""
        # AWS's services differ in whether they spell the member `message` or `Message`, so both are sent.
        body = {"__type": self.code, "message": self.message, "Message": self.message, **self.more}
        return json_reply(body, media_type, self.status, {"x-amzn-ErrorType": self.code})


def invalid(message: str) -> Refused:
    """Return a ValidationException, which most services use for an invalid request."""
    return Refused("ValidationException", message)


def json_reply(
    answer: Mapping[str, Any], media_type: str = JSON_1_1, status: int = 200, headers: Mapping[str, str] | None = None
) -> Reply:
    """Build a response with a JSON document."""
    return Reply.of(status, json.dumps(answer).encode(), media_type, headers)
