"""Run a site on a server: one process polls for work, and calls the courier and the worker in turn.

In an AWS account a state machine does that, and the bucket's life cycle deletes old files. Here `work_once` and `sweep`
take their places.

The *worker* is the part of a site that reads the data and trains. An *attempt* is the random id of one try at a piece
of work, and the *policy* is the owner's rules. The courier *settles* an interrupted attempt: it records it in the audit
log, and *charges* it to the site's limits and privacy budget. `store` has the site's own files, under the keys of
`layout`.
"""

import math
import time
from collections.abc import Callable
from typing import Final

from edgetrain import limits
from edgetrain.clients.device.running import Pauses
from edgetrain.clients.shared import layout
from edgetrain.clients.site.courier import Courier
from edgetrain.clients.site.worker import Worker
from edgetrain.contracts import SitePolicy
from edgetrain.errors import ApiRefused, ApiUnavailable
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.folder import DurableFolder
from edgetrain.storage.parts import delete_parts

#: Work in progress is kept as long as in a site's bucket.
KEPT_SECONDS: Final = limits.SITE_WORK_DAYS * 86_400
SWEEP_SECONDS: Final = 3_600
#: The first pause after work, and the factor by which each further one is longer, up to the usual pause.
FIRST_PAUSE_SECONDS: Final = 0.2
PAUSE_GROWTH: Final = 1.5


def work_once(store: ObjectStore, courier: Courier, worker: Worker, policy: SitePolicy) -> bool:
    """Ask for work, and do it. Returns whether there was some that the policy allows.

    Work that an earlier process has left unfinished is first recorded and charged.

    Raises:
        ApiUnavailable: the API does not answer. The next call continues with the stored result.
        DeviceRefused: the operator has removed the site.
    """
    for left in list(store.versions(layout.UNSETTLED)):
        # A name with a leading dot is a mark that was never completely written, so its work has not begun.
        if "/." not in left.key:
            courier.settle(policy, left.key.removeprefix(layout.UNSETTLED))
        store.delete([left])
    try:
        # None asks for work in any run.
        asked = courier.ask(policy, None)
    except OSError, MemoryError:  # such as a full disk, which ends the process
        # Deleting the unfinished downloads frees space. `give_up` then reports the failure to the operator.
        delete_parts(store, layout.PARTS)
        courier.give_up(policy, None)
        raise
    if asked.attempt is None:
        return False
    # If the process ends during the work, the next call finds this mark, and records and charges the attempt.
    store.put_once(layout.UNSETTLED + asked.attempt, b"")
    worker.work(policy, asked.attempt)
    courier.send(policy, asked.attempt)
    store.delete(list(store.versions(layout.UNSETTLED)))
    # After a run's last evaluation, the site trains on its own data for a comparison. Nothing of that is sent.
    if asked.compares:
        worker.compare(policy, asked.attempt)
    return True


def keep_working(
    once: Callable[[], bool],
    store: ObjectStore,
    say: Callable[[str], None],
    sleep: Callable[[float], None] = time.sleep,
) -> None:
    """Call `once` without end.

    The pauses are short after work, because the run's next round is then about to open. They grow beyond the usual one
    while the API does not answer. Raises `DeviceRefused` as `work_once` does.
    """
    # The usual pause, and the longest one while the API does not answer.
    pauses = Pauses(limits.SITE_POLL_SECONDS, limits.DEVICE_POLL_SECONDS)
    max_pause = math.inf
    last_error = ""
    swept_at = -math.inf
    while True:
        try:
            has_worked = once()
            # The sweep also runs if no work was done, because refused work leaves files, too. It does not run after an
            # error, because an attempt that is not settled yet may still need its files. `abs` allows for a clock that
            # was set back.
            if abs(time.time() - swept_at) >= SWEEP_SECONDS:
                sweep(store, swept_at := time.time())
            if has_worked:
                max_pause = FIRST_PAUSE_SECONDS
            else:
                sleep(min(pauses.after(answered=True), max_pause))
                max_pause *= PAUSE_GROWTH
            last_error = ""
        except (ApiUnavailable, ApiRefused) as error:
            if str(error) != last_error:
                say(last_error := str(error))
            sleep(pauses.after(answered=False))


def sweep(store: ObjectStore, now: float) -> None:
    """Delete the files of earlier work, as a bucket's life cycle does."""
    store.delete(
        [
            version
            for prefix in layout.TEMPORARY
            for version in store.versions(prefix)
            if version.stored_at < now - KEPT_SECONDS
        ]
    )
    # Unlike a bucket, a disk keeps the folders of deleted files.
    if isinstance(store, DurableFolder):
        store.remove_empty_folders(layout.INBOX)
