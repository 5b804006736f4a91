"""S3's pointer and SageMaker's endpoint, for promotions."""

# ruff: noqa: N803 (the fakes take boto3's own argument names)

import hashlib
import io
import json
from typing import Any

from botocore.exceptions import ClientError

from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from tests.helpers.fakes.stores import MemoryStore

ENDPOINT = "EdgetrainInference-ObjectsServerlessEndpoint0123-0123456789ab"


def failure(code: str, message: str = "") -> ClientError:
    return ClientError({"Error": {"Code": code, "Message": message or code}}, "Call")


class Bucket:
    """S3's conditional writes for a single object, in a store."""

    def __init__(self, store: MemoryStore) -> None:
        self.store = store
        self.metadata: dict[str, str] = {}

    @staticmethod
    def etag(body: bytes) -> str:
        return hashlib.sha256(body).hexdigest()[:16]

    def get_object(self, *, Bucket: str, Key: str) -> dict[str, Any]:
        if Key not in self.store:
            raise failure("NoSuchKey")
        body = self.store.get(Key)
        return {"Body": io.BytesIO(body), "ETag": self.etag(body), "Metadata": self.metadata}

    def put_object(
        self, *, Bucket: str, Key: str, Body: bytes, ContentType: str, Metadata: dict[str, str], **condition: str
    ) -> dict[str, Any]:
        assert len(condition) == 1, "a pointer is never written without a condition"
        if "IfNoneMatch" in condition and Key in self.store:
            raise failure("PreconditionFailed")
        if "IfMatch" in condition and Key not in self.store:
            raise failure("NoSuchKey")
        if "IfMatch" in condition and condition["IfMatch"] != self.etag(self.store.get(Key)):
            raise failure("PreconditionFailed")
        self.store.put(Key, Body)
        self.metadata = Metadata
        return {"ETag": self.etag(Body)}


class SageMaker:
    """The endpoint's self-tests. It is `busy` for that many requests, and with a `reason` every version fails."""

    def __init__(self) -> None:
        self.reason: str | None = None
        self.busy = 0
        self.tested: list[str] = []

    @property
    def endpoints(self) -> SageMakerEndpoints:
        return SageMakerEndpoints(self, {}, ENDPOINT)

    def invoke_endpoint(self, *, CustomAttributes: str, **_: Any) -> dict[str, Any]:
        if self.busy:
            self.busy -= 1
            raise failure("ModelNotReadyException")
        if self.reason is not None:
            error = failure("ModelError")
            message = json.dumps({"error": {"code": "self_test_failed", "message": self.reason}})
            error.response.update(OriginalStatusCode=422, OriginalMessage=message)
            raise error
        self.tested.append(CustomAttributes)
        return {"Body": io.BytesIO(b"{}")}
