"""Read AWS's service descriptions once in a process: that is most of the cost of creating a boto3 client."""

from typing import Final

from botocore.loaders import create_loader
from botocore.session import Session

DESCRIPTIONS: Final = create_loader()


def new_session() -> Session:
    """Return a botocore session with cached service descriptions."""
    session = Session()
    session.register_component("data_loader", DESCRIPTIONS)
    return session
