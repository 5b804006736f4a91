"""ExpireUpdates, which a schedule calls: delete old updates that have no noise of their own, and their partial sums."""

import time
from datetime import datetime
from typing import Final

from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import Deletion, ExpireUpdatesRequest
from edgetrain.server.rounds.shared import Clock
from edgetrain.server.state.deletions import content_of, delete_content
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore

DAY_SECONDS: Final = 86_400
RUNS_AT_ONCE: Final = 8


def expire_updates(
    runs: ObjectStore, state_table: StateTable, request: ExpireUpdatesRequest, *, clock: Clock = time.time
) -> dict[str, int]:
    """Delete the updates and partial sums of every round whose first update is older than `days`.

    Returns the number of these rounds.

    Masked updates expire, too, because the mask keeper could unmask them.
    Updates to which clients added noise are kept.
    """
    now = clock()
    cutoff = now - request.days * DAY_SECONDS

    def expire(run_id: str) -> int:
        # `content_of` lists only rounds that still have an update or a partial sum, so `min` always has a value.
        due = {
            number: content
            for number, content in content_of(runs, run_id).items()
            if min(version.stored_at for version in content) <= cutoff
        }
        privacy = read_run_record(runs, run_id).input.privacy if due else None
        # `where` names who adds the noise.
        if privacy is not None and privacy.where == "client":
            return 0
        for number, content in due.items():
            delete_content(runs, run_id, Deletion(round=number, deleted_at=now), content)
        return len(due)

    old = [row.run_id for row in state_table.runs() if datetime.fromisoformat(row.created_at).timestamp() <= cutoff]
    return {"rounds": sum(map_at_once(expire, old, RUNS_AT_ONCE))}
