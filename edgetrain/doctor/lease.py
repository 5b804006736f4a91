"""The *lease*: a row in the state table that lets only one check of a deployment run at a time.

Its holder changes the row every few seconds. The row also names what the check creates, so that the next check can
clean up after one that was killed.
"""

import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from typing import Final

from pydantic import Field

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import Contract, Identifier
from edgetrain.errors import TransientError
from edgetrain.storage.rows import TableRows

BEAT_SECONDS: Final = 2
#: A check whose row has not changed for this long is dead. This is the API's time-out, so its last requests have ended,
#: too. The waiting check measures the time itself, so the clocks of two machines are never compared.
SILENT_SECONDS: Final = limits.HTTP_API_TIMEOUT_SECONDS


class Lease(Contract):
    """A running check. Its machine user, its device, its image, its task and its run all have its `name`."""

    name: str = Field(pattern="^doctor-[a-z]{12}$")
    device: Identifier
    # The size of its image, by which a stored copy is searched for.
    image_bytes: int
    # Counts the renewals, so that each of them changes the row.
    beats: int = 0


def acquire(rows: TableRows, mine: Lease, clean_up: Callable[[Lease], None], say: Callable[[str], None]) -> None:
    """Take the lease. If another check has it, wait until that ends, or `clean_up` after it if it is dead."""
    # `seen` is the other check's row as it was last read, and `since` is when it was last found changed.
    seen = None
    since = time.monotonic()
    while not rows.claim(*row_keys.DYNAMO_DOCTOR, mine):
        other = rows.get(*row_keys.DYNAMO_DOCTOR, Lease)
        if other is None:
            continue
        if seen is None:
            say(f"another check is running or was killed: waiting until it ends, or is silent for {SILENT_SECONDS} s")
        if other != seen:
            seen = other
            since = time.monotonic()
        elif time.monotonic() - since > SILENT_SECONDS:
            clean_up(other)
            release(rows, other)
            continue
        time.sleep(BEAT_SECONDS)


@contextmanager
def keep_renewing(rows: TableRows, mine: Lease) -> Iterator[None]:
    """Keep changing the row during the block, unless another check has taken it over."""
    ended = threading.Event()

    def count(row: Lease | None) -> Lease:
        # A missing row is written again.
        row = row or mine
        return row.model_copy(update={"beats": row.beats + 1}) if row.name == mine.name else row

    def beat() -> None:
        while not ended.wait(BEAT_SECONDS):
            with suppress(TransientError):  # the next beat is its retry
                rows.change(*row_keys.DYNAMO_DOCTOR, Lease, count)

    with ThreadPoolExecutor(1) as thread:
        try:
            beating = thread.submit(beat)
            yield
        finally:
            ended.set()
    # This raises the error of the thread, if it had one.
    beating.result()


def release(rows: TableRows, lease: Lease) -> None:
    """Delete the row if it is still this check's."""
    if (row := rows.get(*row_keys.DYNAMO_DOCTOR, Lease)) is not None and row.name == lease.name:
        # With `known`, the row is deleted only if it has not changed since it was read.
        rows.delete(*row_keys.DYNAMO_DOCTOR, known=row)
