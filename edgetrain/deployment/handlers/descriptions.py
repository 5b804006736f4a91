"""Read AWS's service descriptions once in a process: that is most of the cost of creating a boto3 client."""

from contextlib import suppress
from datetime import datetime
from email.utils import parsedate_to_datetime
from typing import Any, Final

from botocore.loaders import create_loader
from botocore.session import Session
from botocore.utils import parse_timestamp

#: A loader caches the descriptions that it has read, so all sessions share this one.
DESCRIPTIONS: Final = create_loader()


def new_session() -> Session:
    """Return a botocore session with cached service descriptions."""
    session = Session()
    session.register_component("data_loader", DESCRIPTIONS)
    session.get_component("response_parser_factory").set_parser_defaults(timestamp_parser=timestamp_of)
    return session


def timestamp_of(value: Any) -> datetime:
    """Parse a time in a response as botocore does, with a shortcut for HTTP dates.

    Each S3 object comes with such a date, and botocore would try every other format first.
    """
    if isinstance(value, str) and value.endswith(" GMT"):
        with suppress(ValueError):
            return parsedate_to_datetime(value)
    return parse_timestamp(value)
