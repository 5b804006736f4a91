"""Delete the files for predictions, and the answers, that their senders have left behind."""

from collections.abc import Mapping
from datetime import datetime
from itertools import batched
from typing import Any

from edgetrain import keys, limits
from edgetrain.server.operations.expired_images import ALLOWANCE
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.s3 import DELETED_AT_ONCE


def delete_expired_files(runs: ObjectStore, event: Mapping[str, Any], now: datetime) -> None:
    """Delete what is older than an hour in an hour's first tick, or everything if the event has `delete_files`."""
    if event.get("delete_files"):
        oldest = float("inf")
    elif now.minute == 0:
        oldest = now.timestamp() - limits.PREDICTION_FILE_SECONDS
    else:
        # A listing in each minute would cost more than the tick itself.
        return
    stored = ALLOWANCE.take(runs.versions(keys.PREDICTIONS_PREFIX))
    for some in batched((one for one in stored if one.stored_at < oldest), DELETED_AT_ONCE, strict=False):
        runs.delete(some)
