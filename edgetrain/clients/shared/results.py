"""Bind a stored result to the policy and the data from which it was made.

Sites and devices store a result under a hash of the work, and send it again if the work is repeated. The functions here
add the policy and the data to that hash. So after the owner has tightened a rule or deleted a file, the old result is
no longer found, and cannot be sent.

An *order* describes one piece of work, and its field `result` is that hash. A *policy* has the rules of the data's
owner. A file's *version* is its size and time, by which a change is noticed without reading it.
"""

import hashlib
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from edgetrain.clients.shared.rules import choose_metrics_noise
from edgetrain.common.text.addresses import with_addresses
from edgetrain.common.text.folders import files_below
from edgetrain.contracts import SiteOrder, SitePolicy
from edgetrain.errors import WorkRefused

#: The rules that say only whether work is allowed, and do not affect what its result contains. They are checked again
#: whenever work arrives, so they are left out of the hash.
CHECKED_FOR_EACH_TICKET: Final = {"programs", "strategies", "trainers", "mask_keeper", "min_sites", "rounds_per_day"}


class FileVersion(NamedTuple):
    """A file's size in bytes, and the time of its last change in nanoseconds."""

    size: int
    changed_at: int


Versions = Mapping[Path, FileVersion]


def bind_to_policy(order: SiteOrder, policy: SitePolicy) -> SiteOrder:
    """Return the order with a name for its result that changes with each rule about the result's content."""
    # With `exclude_defaults`, a rule that is added to the model does not change the hash while it has its default.
    rules = policy.tasks[order.terms.task].model_dump_json(exclude=CHECKED_FOR_EACH_TICKET, exclude_defaults=True)
    # The noise of metrics follows from the budget, which is not among the task's rules.
    return _rename_result(order, rules, repr(choose_metrics_noise(policy, order.terms)))


def bind_to_data(order: SiteOrder, data_sha256: str) -> SiteOrder:
    """Return the order with a name for its result that changes with the data's files."""
    return _rename_result(order, data_sha256)


def list_versions(place: Path) -> dict[Path, FileVersion]:
    """Return the version of a file, or of each visible file below a folder."""
    versions = {}
    for path in files_below(place) if place.is_dir() else [place]:
        try:
            status = path.stat()
        except FileNotFoundError:  # deleted meanwhile
            continue
        versions[path] = FileVersion(status.st_size, status.st_mtime_ns)
    return versions


def find_last_change(place: Path, files: Iterable[Path]) -> float:
    """Return when a file below `place` was last added, changed, moved or deleted.

    It uses `st_ctime`, because a copied file may keep its old modification time. Moves and deletions show in the times
    of the folders.
    """
    paths = set(files)
    latest = 0.0
    for folder in {file.parent for file in paths}:
        paths.update(parent for parent in (folder, *folder.parents) if parent.is_relative_to(place))
    for path in paths:
        with suppress(FileNotFoundError):  # deleted meanwhile, which the next refresh sees
            latest = max(latest, path.stat().st_ctime)
    return latest


def hash_versions(versions: Versions) -> str:
    """Return a SHA-256 that changes when a file is added, changed or deleted."""
    # A copy from S3 has another path after each start, but the same address.
    named = sorted((with_addresses(str(path)), *version) for path, version in versions.items())
    return hashlib.sha256(repr(named).encode()).hexdigest()


def check_nothing_removed(before: Versions, now: Versions) -> None:
    """Raise `WorkRefused` if a file that some work has read is gone or shorter.

    Files may grow meanwhile, as a sensor's do.
    """
    if any(path not in now or now[path].size < version.size for path, version in before.items()):
        raise WorkRefused(
            "a file was deleted or shortened after it had been read, so the result does not leave: "
            "the next work reads the files anew",
            code="data",
        )


def _rename_result(order: SiteOrder, *parts: str) -> SiteOrder:
    """Return the order with a hash of its result's name and the `parts` as the new name."""
    return order.model_copy(update={"result": hashlib.sha256("\n".join([order.result, *parts]).encode()).hexdigest()})
