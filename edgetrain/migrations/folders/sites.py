"""Check the format of a site's folder or bucket.

No step is needed yet: the policy, the approvals and the audit log of every release since 0.3 are valid as they are. The
log is chained by the hashes of its stored bytes, and is never rewritten. A step must also remember that the functions
in a site's account keep their release until the owner deploys them again, while the owner's commands share the bucket.
"""

from typing import Final

from pydantic import TypeAdapter, ValidationError

from edgetrain.errors import DataInvalid
from edgetrain.migrations.steps import Progress, find_due
from edgetrain.storage.base import ObjectStore

#: The courier and the owner may both read below `audit/`, which outlasts a membership. Only records end in `.json`.
FORMAT_KEY: Final = "audit/format"


def check_site_format(store: ObjectStore, name: str) -> None:
    """Raise `DataInvalid` if a later release has written a site's store. `name` is how the message calls it."""
    if store.find(FORMAT_KEY) is None:
        return
    try:
        progress = TypeAdapter(Progress).validate_json(store.get(FORMAT_KEY))
    except ValidationError as error:
        raise DataInvalid(f"{FORMAT_KEY} in {name} is damaged: restore it") from error
    find_due((), progress, name)
