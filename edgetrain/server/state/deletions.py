"""Delete objects of a round with all their S3 versions, and leave a record of the cause.

There are two causes: ExpireUpdates deletes the updates of old rounds, and `edgetrain data erase` those of one client,
with all from which they could be computed (`operating/erasure/updates.py`). `runs` is RunsBucket.
"""

from collections import defaultdict
from collections.abc import Sequence

from edgetrain import keys
from edgetrain.contracts import Deletion
from edgetrain.storage.base import ObjectStore, StoredVersion, write_record


def content_of(runs: ObjectStore, run_id: str) -> dict[int, list[StoredVersion]]:
    """Return the stored updates, tallies and partial sums of a run, by round."""
    rounds = defaultdict(list)
    for version in runs.versions(keys.rounds_prefix(run_id)):
        if found := keys.ROUND_CONTENT.fullmatch(version.key):
            rounds[int(found["round"])].append(version)
    return dict(rounds)


def delete_content(runs: ObjectStore, run_id: str, deletion: Deletion, versions: Sequence[StoredVersion]) -> None:
    """Write the record of a deletion, and then delete these versions.

    The record comes first, so that a verification of the run never finds an object missing without a recorded cause.
    """
    write_record(runs, keys.deletion(run_id, deletion.round, deletion.client, deletion.part), deletion)
    runs.delete(versions)
