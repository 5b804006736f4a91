"""The interfaces of the endpoints and buckets that the routes use.

Routes depend on these protocols and not on AWS clients, so tests can pass fakes. Their methods raise `ServiceBusy` when
a service cannot answer.
"""

from collections.abc import Collection, Iterator, Mapping
from typing import Protocol

from edgetrain.common.pieces import Parted
from edgetrain.federated.headers import ByteSource
from edgetrain.storage.base import StoredObject, Written
from edgetrain.storage.parts import PartsStore

Row = list[int | float]


class Found(Protocol):
    """An endpoint's answer."""

    @property
    def rows(self) -> list[Row]:
        """Return rows [class, score, xmin, ymin, xmax, ymax], best first."""
        ...

    @property
    def version(self) -> str | None:
        """Return the live version, if the endpoint named it."""
        ...

    @property
    def notes(self) -> tuple[str, ...]:
        """Return the notes on an image that is far outside the training data."""
        ...


class Predicted(Protocol):
    """An endpoint's predictions."""

    @property
    def body(self) -> bytes:
        """Return them as JSON."""
        ...

    @property
    def version(self) -> str | None:
        """Return the live version, if the endpoint named it."""
        ...


class Endpoints(Protocol):
    """The endpoints of the served tasks."""

    @property
    def tasks(self) -> Collection[str]:
        """Return the tasks that have an endpoint of their own. All others share one."""
        ...

    def detect(
        self,
        task: str,
        image: bytes,
        media_type: str,
        *,
        min_score: float | None,
        max_detections: int | None,
        count: bool = True,
    ) -> Found:
        """Detect the objects in a JPEG or PNG image; None selects the detector's default.

        Without `count`, the request is left out of the monitoring.
        """
        ...

    def predict(
        self,
        task: str,
        body: bytes,
        media_type: str,
        *,
        min_score: float | None,
        max_detections: int | None,
        notation: Mapping[str, str],
    ) -> Predicted:
        """Return the live version's answers to JSON, a CSV file or an image.

        `notation` has options for the endpoint, such as how the cells of rows are written.
        """
        ...


class ImageStore(Protocol):
    """Stores images for one day."""

    def keep(self, key: str, body: bytes, *, content_type: str, name: str) -> None:
        """Store an image with its sender's file name (ASCII, may be empty) as metadata."""
        ...


class VersionStore(Protocol):
    """The bucket of published versions."""

    def get(self, key: str) -> bytes:
        """Return the whole object.

        Raises:
            ObjectNotFound: there is none.
        """
        ...

    def keys(self, prefix: str) -> Iterator[str]:
        """Return the keys that begin with `prefix`, in order."""
        ...

    def list_folders(self, prefix: str) -> Iterator[str]:
        """Return the names of the folders directly below `prefix`, which ends with a slash."""
        ...

    def presigned(self, key: str, *, seconds: int) -> str:
        """Return a URL from which anyone may read the object for `seconds`."""
        ...


class Uploads(VersionStore, PartsStore, Protocol):
    """A bucket to which clients upload."""

    def find(self, key: str) -> StoredObject | None:
        """Return the object under a key, or None."""
        ...

    def open(self, key: str, *, version_id: str, size: int) -> ByteSource:
        """Open an object of `size` bytes for reading by ranges."""
        ...

    def put_once(self, key: str, body: bytes) -> Written:
        """Store an object unless the key has one."""
        ...

    def put_hashed_once(self, key: str, body: Parted, sha256: bytes) -> Written:
        """Store an object unless the key has one. Raises `DataInvalid` if the body has another SHA-256."""
        ...

    def presigned_put(self, key: str, *, size: int, sha256: str | None, seconds: int) -> tuple[str, dict[str, str]]:
        """Return a URL that accepts exactly these bytes, once, for `seconds`, and the headers that the upload needs."""
        ...
