"""Store the images that are sent for detection, so that feedback can refer to them. DataBucket keeps them for a day."""

from typing import TYPE_CHECKING, Any

from botocore.exceptions import BotoCoreError, ClientError

from edgetrain.errors import ServiceBusy

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client

#: Seconds until a retry. S3 usually recovers soon; if it denies access, an operator has to fix it.
RETRY_AFTER = 5


class S3ImageStore:
    """Writes images. It needs no permission to read them."""

    def __init__(self, client: "S3Client", bucket: str) -> None:
        self._client = client
        self._bucket = bucket

    def keep(self, key: str, body: bytes, *, content_type: str, name: str) -> None:
        """Store an image with its sender's file name (ASCII, may be empty) as metadata. S3 stores all of it or nothing.

        Raises:
            ServiceBusy: S3 refused, or did not answer.
        """
        metadata: Any = {"Metadata": {"name": name}} if name else {}
        try:
            self._client.put_object(Bucket=self._bucket, Key=key, Body=body, ContentType=content_type, **metadata)
        # The response to a detection promises the image's id, so the whole request fails, and the caller may retry.
        except (ClientError, BotoCoreError) as error:
            raise ServiceBusy(
                "the image cannot be stored at the moment, so no objects were detected in it",
                code="storage_unavailable",
                retry_after=RETRY_AFTER,
            ) from error
