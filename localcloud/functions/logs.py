"""Send the output of functions to CloudWatch Logs.

The *platform's lines* are those that Lambda itself adds to a function's output, such as `START`, `END` and `REPORT`.
The *tail* is the end of an invocation's log, which Lambda can return with the response.
"""

import logging
import os
import threading
import time
from collections.abc import Callable, Sequence
from typing import Final

from localcloud import limits

LOGGER: Final = logging.getLogger(__name__)
READ_BYTES: Final = 64 * limits.KIB
#: Seconds to collect events of a stream before writing them, which saves processor time for invocations.
GATHER_SECONDS: Final = 1.0
#: Maximum number of events in one PutLogEvents request.
BATCH_EVENTS: Final = 10_000

Event = tuple[int, str]  # (milliseconds since the epoch, text)


class ProcessLog:
    """The log stream of one function process: its output line by line, between the platform's own lines.

    `descriptor` is the reading end of the pipe for the process's standard output and error; this object closes it. Not
    thread-safe, because a process handles one event at a time.
    """

    def __init__(self, descriptor: int, sink: Callable[[Sequence[Event]], None]) -> None:
        os.set_blocking(descriptor, False)
        self._descriptor = descriptor
        self._sink = sink
        # The output after the last line end, which waits for the rest of its line.
        self._partial = b""
        self._tail = bytearray()

    def fileno(self) -> int:
        """Return the descriptor, for polling."""
        return self._descriptor

    def drain(self) -> bool:
        """Read all available output. Return whether more can follow."""
        while True:
            try:
                chunk = os.read(self._descriptor, READ_BYTES)
            except BlockingIOError:
                return True
            if not chunk:
                return False
            *lines, self._partial = (self._partial + chunk).split(b"\n")
            if len(self._partial) > limits.LAMBDA_LOG_EVENT_BYTES:
                lines.append(self._partial)
                self._partial = b""
            self._emit(lines)

    def write_first(self, line: str) -> None:
        """Write the line with which the platform starts a stream.

        Unlike `write`, this does not read the pipe first, so the line precedes what a quick process has printed.
        """
        self._emit([line.encode()])

    def write(self, *lines: str) -> None:
        """Write lines of the platform after all earlier output."""
        self.drain()
        printed = [self._partial] if self._partial else []
        self._partial = b""
        self._emit([*printed, *(line.encode() for line in lines)])

    def tail(self) -> bytes:
        """Return the last 4 KB since `forget`."""
        return bytes(self._tail[-limits.LAMBDA_LOG_TAIL_BYTES :])

    def forget(self) -> None:
        """Clear the tail after an invocation, so that the next one's tail has only later lines."""
        self._tail.clear()

    def close(self) -> None:
        """Close the pipe."""
        os.close(self._descriptor)

    def _emit(self, lines: Sequence[bytes]) -> None:
        now = time.time_ns() // 1_000_000
        events = []
        for line in lines:
            # The runtime client, which calls the handler in the function's process, writes an error as one line with
            # carriage returns, so that it becomes a single event.
            text = line.rstrip(b"\r").replace(b"\r", b"\n")
            self._tail += text + b"\n"
            # `or 1` makes an empty line an event, too.
            for start in range(0, len(text) or 1, limits.LAMBDA_LOG_EVENT_BYTES):
                part = text[start : start + limits.LAMBDA_LOG_EVENT_BYTES]
                events.append((now, part.decode("utf-8", errors="replace")))
        del self._tail[: -limits.LAMBDA_LOG_TAIL_BYTES]
        if events:
            self._sink(events)


class LogWriter:
    """Writes events to log streams on a separate thread, so that invocations do not wait for it.

    `put` works like PutLogEvents: (log group, log stream, events).
    """

    def __init__(self, put: Callable[[str, str, Sequence[Event]], None]) -> None:
        self._put = put
        self._changed = threading.Condition()
        self._pending: dict[tuple[str, str], list[Event]] = {}
        self._writing = False
        # The number of threads that wait in `flush`. While there are any, events are written without gathering.
        self._hurry = 0
        self._closed = False
        self._thread = threading.Thread(target=self._run, name="function-logs", daemon=True)
        self._thread.start()

    def write(self, group: str, stream: str, events: Sequence[Event]) -> None:
        """Add events for a stream. Their order within the stream is preserved."""
        with self._changed:
            if not self._pending:  # else the thread is already awake and collecting
                self._changed.notify_all()
            self._pending.setdefault((group, stream), []).extend(events)

    def flush(self) -> None:
        """Wait until all earlier events are written."""
        with self._changed:
            self._hurry += 1
            self._changed.notify_all()
            self._changed.wait_for(lambda: not self._pending and not self._writing)
            self._hurry -= 1

    def close(self) -> None:
        """Write pending events, and end the thread. Further calls have no effect."""
        with self._changed:
            self._closed = True
            self._changed.notify_all()
        self._thread.join()

    def _run(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._pending or self._closed)
                self._changed.wait_for(lambda: self._hurry or self._closed, timeout=GATHER_SECONDS)
                batch = self._pending
                self._pending = {}
                # Only `close` ends the first wait without events.
                if not batch:
                    return
                self._writing = True
            for (group, stream), events in batch.items():
                self._deliver(group, stream, events)
            with self._changed:
                self._writing = False
                self._changed.notify_all()

    def _deliver(self, group: str, stream: str, events: list[Event]) -> None:
        try:
            for start in range(0, len(events), BATCH_EVENTS):
                self._put(group, stream, events[start : start + BATCH_EVENTS])
        except Exception:  # a log that cannot be written must not stop this thread or a function
            LOGGER.exception("%d log events of %s, %s could not be written", len(events), group, stream)
