"""Delete a round's updates and partial sums with all their versions, and leave a record of the cause."""

from collections import defaultdict
from dataclasses import dataclass, field

from edgetrain import keys
from edgetrain.contracts import Deletion
from edgetrain.storage.base import ObjectStore, StoredVersion, write_record


@dataclass
class RoundContent:
    """The objects of a round that are made from clients' data, without its records and its model."""

    #: With the tallies of devices.
    updates: list[StoredVersion] = field(default_factory=list)
    sums: list[StoredVersion] = field(default_factory=list)


def content_of(runs: ObjectStore, run_id: str) -> dict[int, RoundContent]:
    """Return the stored updates and partial sums of a run, by round."""
    rounds: dict[int, RoundContent] = defaultdict(RoundContent)
    for version in runs.versions(keys.rounds_prefix(run_id)):
        if found := keys.ROUND_CONTENT.fullmatch(version.key):
            content = rounds[int(found["round"])]
            if found["client"]:
                content.updates.append(version)
            else:
                content.sums.append(version)
    return dict(rounds)


def delete_content(runs: ObjectStore, run_id: str, deletion: Deletion, content: RoundContent) -> None:
    """Write the record of a deletion, and then delete the updates and the sums.

    The record comes first, so that a verification never finds an object missing without a recorded cause.
    """
    write_record(runs, keys.deletion(run_id, deletion.round, deletion.client), deletion)
    runs.delete(content.updates)
    runs.delete(content.sums)
