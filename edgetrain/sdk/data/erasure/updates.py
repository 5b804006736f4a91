"""Erase a client's updates and tallies from a run, with the partial sums that contain them.

This is one step of erasing a client from a task (`erase.py`). `runs` is always RunsBucket. A *partial sum* is what
AggregateTile has stored for a tile of a round. A round's models and records stay.

The bucket keeps S3 versions, so each `StoredVersion` of an object is deleted. Before that, a `Deletion` is recorded for
the round, by which `edgetrain verify` knows why the objects are missing. Every function can be repeated.
"""

from edgetrain import keys
from edgetrain.contracts import Deletion, SealedRound
from edgetrain.server.state.deletions import RoundContent, content_of, delete_content
from edgetrain.storage.base import ObjectStore, StoredVersion, find_record


def _find_updates(runs: ObjectStore, run_id: str, client: str) -> dict[int, RoundContent]:
    """Return what is left of the client in each round, by the round's number.

    That includes the partial sums that contain its update, because such a sum minus the other updates would reveal it.
    """
    by_round = {}
    # An interrupted erasure may have deleted a round's updates, but not yet its sums.
    begun = list_erased_rounds(runs, run_id, client)
    for number, content in content_of(runs, run_id).items():
        client_updates = [version for version in content.updates if keys.sender_of(version.key) == client]
        if client_updates or (number in begun and content.sums):
            # The sums contain the update only if the round was sealed with it. A refused or late one is in none.
            sealed = find_record(runs, keys.sealed_round(run_id, number), SealedRound)
            is_summed = sealed is not None and any(receipt.client == client for receipt in sealed.accepted)
            by_round[number] = RoundContent(client_updates, content.sums if is_summed else [])
    return by_round


def _find_parts(runs: ObjectStore, run_id: str, client: str) -> list[StoredVersion]:
    """Return the stored parts of the client's unfinished uploads. Devices and sites may upload an update in parts."""
    # The folder of a part is named after its client.
    return [part for part in runs.versions(keys.run_uploads(run_id)) if part.key.split("/")[-2] == client]


def has_updates(runs: ObjectStore, run_id: str, client: str) -> bool:
    """Return whether anything of the client is left in a run."""
    return bool(_find_updates(runs, run_id, client) or _find_parts(runs, run_id, client))


def delete_updates(runs: ObjectStore, run_id: str, client: str, now: float) -> int:
    """Delete what is left of the client in a run, and return the number of deleted objects.

    `now` is the time for the records of the deletion, in seconds since the epoch.
    """
    parts = _find_parts(runs, run_id, client)
    runs.delete(parts)
    deleted = len(parts)
    for number, content in _find_updates(runs, run_id, client).items():
        delete_content(runs, run_id, Deletion(round=number, client=client, deleted_at=now), content)
        deleted += len({version.key for version in (*content.updates, *content.sums)})
    return deleted


def list_erased_rounds(runs: ObjectStore, run_id: str, client: str) -> list[int]:
    """Return the numbers of the rounds that have a `Deletion` for this client, whether or not that erasure finished."""
    records = (keys.DELETION.fullmatch(key) for key in runs.keys(keys.deletions_prefix(run_id)))
    return [int(found["round"]) for found in records if found and found["client"] == client]
