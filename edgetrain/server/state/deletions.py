"""Delete a round's updates and partial sums with all their S3 versions, and leave a record of the cause.

There are two causes: ExpireUpdates deletes the updates of old rounds, and `edgetrain data erase` those of one client
(`sdk/data/erasure/updates.py`). A *partial sum* is the sum of one tile's updates. It is deleted with them, because such
a sum minus the other updates would reveal the deleted one. `runs` is RunsBucket.
"""

from collections import defaultdict
from dataclasses import dataclass, field

from edgetrain import keys
from edgetrain.contracts import Deletion
from edgetrain.storage.base import ObjectStore, StoredVersion, write_record


@dataclass
class RoundContent:
    """The objects of a round that are made from clients' data, without its records and its model."""

    # The clients' updates, and their tallies.
    updates: list[StoredVersion] = field(default_factory=list)
    # The partial sums.
    sums: list[StoredVersion] = field(default_factory=list)


def content_of(runs: ObjectStore, run_id: str) -> dict[int, RoundContent]:
    """Return the stored updates and partial sums of a run, by round."""
    rounds: dict[int, RoundContent] = defaultdict(RoundContent)
    for version in runs.versions(keys.rounds_prefix(run_id)):
        if found := keys.ROUND_CONTENT.fullmatch(version.key):
            content = rounds[int(found["round"])]
            # Only the keys of updates and tallies have a client's id.
            if found["client"]:
                content.updates.append(version)
            else:
                content.sums.append(version)
    return dict(rounds)


def delete_content(runs: ObjectStore, run_id: str, deletion: Deletion, content: RoundContent) -> None:
    """Write the record of a deletion, and then delete the updates and the sums.

    `deletion` is that record. It names the round, and the erased client, or none if the updates have expired. It comes
    first, so that a verification of the run never finds an object missing without a recorded cause.
    """
    write_record(runs, keys.deletion(run_id, deletion.round, deletion.client), deletion)
    runs.delete(content.updates)
    runs.delete(content.sums)
