"""The interfaces of the SageMaker endpoints and the buckets that the API's routes use.

Routes depend on these protocols and not on AWS clients, so tests can pass fakes. Their methods raise `ServiceBusy`, or
the `TransientError` of which it is a subclass, when a service cannot answer. The API then returns status 503.

In a deployment, `edgetrain/deployment/handlers/stores.py` creates the implementations:

- `Endpoints`: `SageMakerEndpoints` in `edgetrain/server/state/central/endpoints.py`.
- `ImageStore`: the class in `edgetrain/server/state/central/incoming_images.py`.
- `VersionStore` and `Uploads`: ModelsBucket and RunsBucket, through `edgetrain/storage/s3.py`.
"""

from collections.abc import Collection, Iterator, Mapping
from typing import Protocol

from edgetrain.common.pieces import Parted
from edgetrain.federated.headers import ByteSource
from edgetrain.storage.base import StoredObject, Written
from edgetrain.storage.parts import PartsStore

#: One detection: [class, score, xmin, ymin, xmax, ymax]. The edges are fractions of the image's width and height.
Row = list[int | float]


class Found(Protocol):
    """The objects that an endpoint has found in one image: the result of `Endpoints.detect`."""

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
    """The result of `Endpoints.predict`."""

    @property
    def body(self) -> bytes:
        """Return the predictions as the endpoint's JSON, unparsed."""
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
        """Detect the objects in a JPEG or PNG image with the task's live version.

        None for `min_score` or `max_detections` selects the detector's default. If `count` is False, the request is
        left out of the histograms that monitor the version.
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
        """Return the live version's answers to a request's body, such as JSON, a CSV file or an image.

        `min_score` and `max_detections` are for detectors, as in `detect`. `notation` has further options for the
        endpoint by name, such as the separator of a CSV file.
        """
        ...


class ImageStore(Protocol):
    """Stores the images of detection requests for one day, so that feedback can refer to them."""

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
    """The bucket to which clients upload their updates. `PartsStore` adds the methods for an upload in parts."""

    def find(self, key: str) -> StoredObject | None:
        """Return the object under a key, or None."""
        ...

    def open(self, key: str, *, version_id: str, size: int) -> ByteSource:
        """Open one S3 version of an object of `size` bytes, for reading by ranges."""
        ...

    def put_once(self, key: str, body: bytes) -> Written:
        """Store an object unless the key has one. The result has the stored object, and whether this call wrote it."""
        ...

    def put_hashed_once(self, key: str, body: Parted, sha256: bytes) -> Written:
        """Store an object unless the key has one. Raises `DataInvalid` if the body has another SHA-256."""
        ...

    def presigned_put(self, key: str, *, size: int, sha256: str | None, seconds: int) -> tuple[str, dict[str, str]]:
        """Return a URL for one upload of `size` bytes, valid for `seconds`, and the headers that the upload needs.

        Unless `sha256` is None, the URL accepts only bytes with this checksum.
        """
        ...
