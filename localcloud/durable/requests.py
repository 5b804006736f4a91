"""Save the requests that configured something, such as a bucket or a table, and repeat them after a restart.

moto, the library that imitates these services, keeps its records only in memory.
Repeating the requests lets moto rebuild its own records, so their format need not be stored. A request is saved in a
*slot* of its resource, such as a bucket's policy or its CORS rules. A later request in the same slot replaces it, so
the number of rows does not grow with each change.
"""

import base64
import json
from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple
from urllib.parse import quote

from botocore.awsrequest import AWSPreparedRequest

from localcloud.durable.store import Row, Store
from localcloud.errors import StoreUnreadable
from localcloud.loopback import ENDPOINT, KEY, environ_of
from localcloud.place import REGION
from localcloud.wsgi import Environ, Reply, Request

#: Headers that are saved, because they are part of what a request asks for. So are those that begin with `x-amz-`.
SAID: Final = ("content-type", "x-amz-target")
#: The beginnings of the `x-amz-` headers that are not saved: the time, the credentials, and verified checksums.
NOT_SAID: Final = (
    "x-amz-date",
    "x-amz-security-token",
    "x-amz-content-",
    "x-amz-checksum-",
    "x-amz-sdk-",
    "x-amz-trailer",
)


class KeptRequest(NamedTuple):
    """A saved request. `owner` is the resource that it configures."""

    owner: str
    environ: Environ


class KeptRequests:
    """The saved requests to one service. In each slot, the last request counts.
    The slot "" has the request that creates the owner.
    """

    def __init__(self, store: Store, kind: str, service: str) -> None:
        """`kind` is the kind of their rows, and `service` the service's name in signatures."""
        self._store = store
        self._kind = kind
        self._service = service

    def keep(self, owner: str, slot: str, request: Request, body: bytes) -> None:
        """Save a successful request with its (verified, decoded) body."""
        headers = {name: request.header(name) for name in SAID if request.header(name)}
        headers |= {n: v for n, v in request.headers("x-amz-").items() if not n.startswith(NOT_SAID)}
        kept = {
            "method": request.method,
            "path": request.environ.get("PATH_INFO", "/"),
            "query": request.environ.get("QUERY_STRING", ""),
            "headers": headers,
            "body": base64.b64encode(body).decode(),
        }
        self._store.put(Row(self._kind, owner, slot, json.dumps(kept)))

    def forget(self, owner: str, slot: str) -> None:
        """Remove the request in a slot."""
        self._store.delete(self._kind, owner, slot)

    def drop(self, owner: str) -> None:
        """Remove all requests of an owner."""
        self._store.drop(self._kind, owner)

    def all(self) -> Iterator[KeptRequest]:
        """List all requests by owner, beginning with the one that creates it."""
        # The store sorts by owner and slot, so the slot "" comes first.
        for row in self._store.rows(self._kind):
            yield KeptRequest(row.owner, self._environ(json.loads(row.text)))

    def make_again(self, answer: Callable[[Environ], Reply]) -> None:
        """Repeat every request by calling `answer`, which passes it to the service.

        Raises:
            StoreUnreadable: a request is rejected.
        """
        for kept in self.all():
            reply = answer(kept.environ)
            if not reply.succeeded:
                message = b"".join(reply.body).decode("utf-8", "replace")
                raise StoreUnreadable(f"{self._kind} {kept.owner} of the store cannot be restored: {message}")

    def _environ(self, kept: dict[str, Any]) -> Environ:
        """Return a saved request as a WSGI environment. Its signature is empty, and only names the service."""
        # Any date will do, because the repeated request does not pass IAM's check of signatures.
        credential = f"Credential={KEY}/20260101/{REGION}/{self._service}/aws4_request"
        signed = {"authorization": f"AWS4-HMAC-SHA256 {credential}, SignedHeaders=host, Signature="}
        # WSGI has the path's bytes as Latin-1 characters, so this encoding restores the original bytes.
        url = f"{ENDPOINT}{quote(kept['path'], encoding='latin-1')}?{kept['query']}"
        body = base64.b64decode(kept["body"])
        return environ_of(AWSPreparedRequest(kept["method"], url, kept["headers"] | signed, body, stream_output=False))
