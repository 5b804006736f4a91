"""Promotion: change the version of a task that endpoints serve (docs/adr/0008).

The containers of SageMaker's endpoints follow the *pointer* `models/<task>/served.json` in ModelsBucket, which names
the live version. Promoting an earlier version rolls back. A promotion has three steps, which `promoting.py` and the
state machines' functions put together:

1. `standing` reads the pointer.
2. `test` lets the endpoint run the version's *self-test*: a stored input with the answer that its model has to give.
3. `point` writes the pointer, on condition that no other process has changed it since step 1.

Every function may be called twice, also concurrently: work that is done already is accepted. A `Manifest` describes a
published version.
"""

import hashlib
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import count
from typing import TYPE_CHECKING, Any, Final

from botocore.exceptions import ClientError

from edgetrain import keys, limits
from edgetrain.contracts import Manifest, ServedPointer
from edgetrain.errors import ObjectNotFound, PromotionFailed, SelfTestFailed, ServiceBusy, TransientError
from edgetrain.models.inference.versions import check_usable
from edgetrain.server.state.central.endpoints import STARTING, SageMakerEndpoints
from edgetrain.server.state.change_effects import record_promotion
from edgetrain.server.state.changes import ChangeStore
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.failures import is_precondition, translated

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client

#: A full endpoint has room only for moments, so a test is retried often, with short pauses. It is given up only after
#: both `MIN_TRIES` attempts and `PATIENCE_SECONDS`.
MIN_TRIES: Final = 5
PATIENCE_SECONDS: Final = 15
PAUSE_SECONDS: Final = 0.25
#: The key in a pointer's S3 metadata that names the version which it replaced.
PREVIOUS: Final = "previous-version"


@dataclass(frozen=True)
class _Pointer:
    """The pointer in S3: its content, the ETag for conditional writes, and the metadata `PREVIOUS`."""

    body: str
    etag: str
    previous: str | None

    @property
    def version(self) -> int:
        return ServedPointer.model_validate_json(self.body).version


@dataclass(frozen=True)
class Promotions:
    """Promotes versions in one deployment. `bucket` is the name of its ModelsBucket."""

    s3: "S3Client"
    bucket: str
    sleep: Callable[[float], None] = time.sleep
    #: The record of changes, for a step that promotes. A command has its own entry there.
    changes: ChangeStore | None = None

    def standing(self, task: str) -> str | None:
        """Return the pointer's present content, to pass to `point` later; None if the task has no pointer."""
        pointer = self._read(task)
        return None if pointer is None else pointer.body

    def read_previous(self, task: str) -> int | None:
        """Return the version that the last promotion replaced; None if there was none, or if it was not recorded."""
        pointer = self._read(task)
        return None if pointer is None or pointer.previous is None else int(pointer.previous)

    def test(self, endpoints: SageMakerEndpoints, manifest: Manifest) -> None:
        """Let the task's endpoint load the version and run its self-test.

        A serverless endpoint may have to start first.

        Raises:
            ModelNotFound: endpoints cannot run the version.
            PromotionFailed: it has failed the test.
            TransientError: the endpoint did not answer; a retry may succeed.
        """
        check_usable(manifest)
        what = f"version {manifest.version} of {manifest.task!r}"
        waited = 0.0
        for tries in count(1):
            began = time.monotonic()
            try:
                endpoints.test(manifest.task, manifest.version)
            except SelfTestFailed as error:
                raise PromotionFailed(
                    f"{what} is not promoted, and the endpoint keeps its previous version: {error}"
                ) from error
            except ServiceBusy as error:
                waited += time.monotonic() - began + PAUSE_SECONDS
                if error.code not in STARTING or (tries >= MIN_TRIES and waited > PATIENCE_SECONDS):
                    raise TransientError(f"{what} could not be tested, because {error}") from error
                self.sleep(PAUSE_SECONDS)
            else:
                return

    def point(self, manifest: Manifest, models: ObjectStore, before: str | None) -> None:
        """Make the manifest's version the live one, on condition that the pointer's content is still `before`.

        It then waits until the containers' cached copies of the pointer have expired.
        `before` is an earlier result of `standing`, and None if there was no pointer.

        Raises:
            PromotionFailed: another promotion is in progress.
            TransientError: a retry may succeed.
        """
        body = models.get(keys.model_file(manifest.task, manifest.version, keys.MANIFEST_FILE))
        pointer = ServedPointer(
            task=manifest.task,
            version=manifest.version,
            manifest_sha256=hashlib.sha256(body).hexdigest(),
            promoted_at=datetime.now(UTC).isoformat(timespec="seconds"),
        )
        # If the pointer already names this version, a retry or a concurrent call has done the work. Otherwise `before`
        # detects a change until now, and the ETag in `_write` one between this read and the write.
        current = self._read(manifest.task)
        is_done = current is not None and current.version == manifest.version
        is_unchanged = (None if current is None else current.body) == before
        if not is_done and not (is_unchanged and self._write(manifest.task, pointer.model_dump_json(), current)):
            raise PromotionFailed(
                f"another version of {manifest.task!r} is being promoted: check the live version, and try again"
            )
        self.sleep(limits.POINTER_SECONDS)

    def _read(self, task: str) -> _Pointer | None:
        """Return the pointer, or None. `translated` turns AWS's errors into `ObjectNotFound` and `TransientError`."""
        try:
            with translated(f"the pointer of {task}"):
                reply = self.s3.get_object(Bucket=self.bucket, Key=keys.served_pointer(task))
                return _Pointer(reply["Body"].read().decode(), reply["ETag"], reply.get("Metadata", {}).get(PREVIOUS))
        except ObjectNotFound:
            return None

    def _write(self, task: str, body: str, current: _Pointer | None) -> bool:
        """Replace the current pointer.

        Return whether it names the wanted version afterwards; if not, another promotion has changed it.
        """
        condition: Any = {"IfNoneMatch": "*"} if current is None else {"IfMatch": current.etag}
        version = ServedPointer.model_validate_json(body).version
        previous = None if current is None else current.version
        try:
            with record_promotion(self.changes, task, version, previous), translated(f"the pointer of {task}"):
                self.s3.put_object(
                    Bucket=self.bucket,
                    Key=keys.served_pointer(task),
                    Body=body.encode(),
                    ContentType="application/json",
                    Metadata={} if current is None else {PREVIOUS: str(current.version)},
                    **condition,
                )
        except (ClientError, ObjectNotFound) as error:
            # A failed condition, or a pointer that is gone, means a concurrent change. That may have been a promotion
            # of the same version.
            if isinstance(error, ClientError) and not is_precondition(error):
                raise
            pointer = self._read(task)
            return pointer is not None and pointer.version == version
        return True
