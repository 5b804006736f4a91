"""Receive the responses of custom resources, at URLs that stand in for S3's presigned ones.

A *custom resource* is one that a Lambda function creates, updates and deletes for CloudFormation. The function does not
return its result, but uploads it to the `ResponseURL` in its request. `handlers.py` gets such a URL from `expect`,
invokes the function, and calls `wait`. The cloud passes the HTTP requests for `PATHS` to `answer`, in another thread.
"""

import secrets
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from localcloud.cloudformation.errors import Interrupted
from localcloud.wsgi import Reply, Request

FOLDER: Final = "/_cloudformation/responses/"
#: The regular expression of the paths that `Responses.answer` serves.
PATHS: Final = f"{FOLDER}.+"


class Responses:
    """The requests that wait for a response, by their URLs. Thread-safe."""

    def __init__(self, endpoint: str) -> None:
        """`endpoint` is the embedded cloud's own URL, with which each response URL begins."""
        self._endpoint = endpoint
        # URL -> its response, or None while that is awaited.
        self._bodies: dict[str, bytes | None] = {}
        # Guards `_bodies` and `_is_closed`, and is notified whenever a wait may be over.
        self._changed = threading.Condition()
        self._is_closed = False

    @contextmanager
    def expect(self) -> Iterator[str]:
        """Return a new URL, which takes a response until the block ends."""
        url = f"{self._endpoint}{FOLDER}{secrets.token_urlsafe()}"
        with self._changed:
            self._bodies[url] = None
        try:
            yield url
        finally:
            with self._changed:
                del self._bodies[url]
                self._changed.notify_all()

    def wait(self, url: str, seconds: float) -> bytes | None:
        """Return the response at a URL, or None after `seconds`.

        Raise `Interrupted` if the cloud is being shut down.
        """
        with self._changed:
            self._changed.wait_for(lambda: not self._is_awaited(url), seconds)
            if self._is_closed:
                raise Interrupted
            return self._bodies[url]

    def is_awaited_after(self, url: str, seconds: float) -> bool:
        """Wait up to `seconds` for a URL's response, and return whether it is still needed then.

        It is not needed once it has arrived, the block of `expect` has ended, or the cloud is being shut down.
        """
        with self._changed:
            return not self._changed.wait_for(lambda: not self._is_awaited(url), seconds)

    def _is_awaited(self, url: str) -> bool:
        """Return whether a URL is open and has no response yet. The caller holds the lock."""
        return not self._is_closed and url in self._bodies and self._bodies[url] is None

    def put(self, url: str, body: bytes) -> None:
        """Deliver a response. A late or second one has no effect."""
        with self._changed:
            if self._is_awaited(url):
                self._bodies[url] = body
                self._changed.notify_all()

    def answer(self, request: Request) -> Reply:
        """Take a response that a function uploads. As on AWS, the function does not learn whether it was accepted."""
        body = request.body()
        if request.method != "PUT":
            return Reply.of(403, b"This URL is signed for PUT.", "text/plain")
        self.put(f"{self._endpoint}{request.path}", body)
        return Reply.of(200, b"", "text/plain")

    def close(self) -> None:
        """Interrupt all current and future waits."""
        with self._changed:
            self._is_closed = True
            self._changed.notify_all()
