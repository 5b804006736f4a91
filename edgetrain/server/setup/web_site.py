"""Publish the web app: upload its files to the site's bucket, and invalidate CloudFront's cache.

Publishing must not break a page that is open or loading. So `index.html` is uploaded last, when all files that it names
are there. The files of the previous build are only tagged at first, and a later publishing deletes them after a week.

`edgetrain web publish` calls this through `operating/setup/web_site.py`, and a deployment through its custom resource
(`deployment/handlers/setup_resources.py`). Here *site* means the web app's bucket with its CloudFront distribution, and
not a federated client. A *bundle* is a built web app, with each file's content by its key, and the *page* is its
`index.html`.

S3 has two things called tags. An *entity tag* (ETag) identifies an object's content, and shows whether it has changed.
The *object tag* `SUPERSEDED` marks a file that the current bundle no longer has.
"""

import hashlib
import json
import re
import time
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from mimetypes import guess_type
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from edgetrain.contracts.detectors import PRETRAINED_TASK
from edgetrain.notes import mark_routine
from edgetrain.storage.s3 import delete_objects

if TYPE_CHECKING:
    from mypy_boto3_cloudfront import CloudFrontClient
    from mypy_boto3_s3 import S3Client

INDEX: Final = "index.html"
CONFIG: Final = "config.json"
#: The OAuth scopes that the web app requests when a person signs in.
SCOPES: Final = ("openid", "edgetrain/detect", "edgetrain/contribute")
#: Path of the API on the web app's origin.
API_URL: Final = "/api"
#: Cognito's sign-in page on AWS, and the path at which an embedded cloud has Cognito's API for pages.
SIGN_IN_ON_AWS: Final = re.compile(r"https://[^./]+\.auth\.(?P<region>[^./]+)\.amazoncognito\.com")
EMBEDDED_POOL_API: Final = "/_cognito-idp"

#: File names with a hash of the content: `assets/index-DIoKO1gN.js`.
HASHED: Final = re.compile(r"assets/[^/]+-[A-Za-z0-9_-]{8,}\.[a-z0-9.]+")
#: The Cache-Control of such files: their content never changes under the same name.
FOR_EVER: Final = "public, max-age=31536000, immutable"
#: The Cache-Control of all other files. Browsers revalidate them each time, and CloudFront caches them for a second.
ASK: Final = "no-cache"
CONTENT_TYPES: Final = {
    ".css": "text/css; charset=utf-8",
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".json": "application/json",
    ".mjs": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
    ".tflite": "application/octet-stream",
    ".txt": "text/plain; charset=utf-8",
    ".wasm": "application/wasm",
    ".webmanifest": "application/manifest+json",
}
#: Time for which files of earlier versions are kept, for pages that are still open.
KEPT_SECONDS: Final = 7 * 24 * 3600
#: Tag of files from earlier versions, with the time when they were replaced (seconds since the epoch).
SUPERSEDED: Final = "superseded"
#: Metadata of a page that the user has published from a folder of their own. Deploying leaves such a page alone.
CUSTOM: Final = {"published-from": "own-folder"}
CUSTOM_PAGE_STAYS: Final = "Your own page stays; `edgetrain web publish` replaces it."

#: Shows a message to the user.
Say = Callable[[str], None]


@dataclass(frozen=True, kw_only=True)
class Site:
    """A deployed web site, with the settings for its page (`config.json`)."""

    url: str
    bucket: str
    #: None in a deployment without CloudFront.
    distribution: str | None
    config: Mapping[str, Any]


def make_config(sign_in_url: str, client_id: str, own_endpoints: Iterable[str]) -> dict[str, Any]:
    """Return the content of `config.json`, from which the page learns where to sign in and which tasks to offer.

    `sign_in_url` is Cognito's domain, and `client_id` the web app's client there. `own_endpoints` are the names of the
    tasks that have a separate endpoint.
    """
    # The first task is the web app's default: prefer the one with the pretrained model.
    tasks = sorted(own_endpoints, key=lambda task: (task != PRETRAINED_TASK, task)) or [PRETRAINED_TASK]
    on_aws = SIGN_IN_ON_AWS.fullmatch(sign_in_url)
    pool_url = f"https://cognito-idp.{on_aws['region']}.amazonaws.com/" if on_aws else sign_in_url + EMBEDDED_POOL_API
    sign_in = {"url": sign_in_url, "poolUrl": pool_url, "clientId": client_id, "scopes": list(SCOPES)}
    return {"apiUrl": API_URL, "signIn": sign_in, "tasks": tasks}


@dataclass(frozen=True, kw_only=True)
class Published:
    """What publishing has changed.

    `uploaded` and `removed` are keys, `unchanged` is the number of the other files, and `invalidation` is the id of
    CloudFront's invalidation, if there was one.
    """

    url: str
    bucket: str
    uploaded: tuple[str, ...]
    unchanged: int
    removed: tuple[str, ...]
    invalidation: str | None


@dataclass(frozen=True)
class WebFile:
    """A file of the site."""

    key: str
    body: bytes
    metadata: Mapping[str, str] = field(default_factory=dict)

    @property
    def tag(self) -> str:
        """Return the entity tag that S3 gives to the object: for an upload in one piece, its MD5 in quotes."""
        return f'"{hashlib.md5(self.body, usedforsecurity=False).hexdigest()}"'

    @property
    def headers(self) -> dict[str, Any]:
        """Return the headers with which it is served."""
        suffix = Path(self.key).suffix.lower()
        kind = CONTENT_TYPES.get(suffix) or guess_type(self.key)[0] or "application/octet-stream"
        return {"ContentType": kind, "CacheControl": FOR_EVER if HASHED.fullmatch(self.key) else ASK}


def _make_config_file(config: Mapping[str, Any]) -> WebFile:
    return WebFile(CONFIG, (json.dumps(config, indent=2) + "\n").encode())


def _order_files(bundle: Mapping[str, bytes], config: Mapping[str, Any], *, is_custom: bool) -> list[WebFile]:
    """Return the files of a built web app with its configuration, in the order of upload, the page last."""
    return [
        *(WebFile(key, bundle[key]) for key in sorted(bundle.keys() - {CONFIG, INDEX})),
        _make_config_file(config),
        WebFile(INDEX, bundle[INDEX], CUSTOM if is_custom else {}),
    ]


class SitePublisher:
    """Uploads a bundle to one site's bucket, and removes old files. `clock` returns the seconds since 1970."""

    def __init__(
        self, site: Site, s3: "S3Client", cloudfront: "CloudFrontClient", *, clock: Callable[[], float] = time.time
    ) -> None:
        self._site = site
        self._s3 = s3
        self._cloudfront = cloudfront
        self._clock = clock

    def publish(self, bundle: Mapping[str, bytes], say: Say, *, is_custom: bool = False) -> Published:
        """Update the site to the files of a built web app, uploading only new and changed ones.

        Args:
            bundle: The content of each file by its key.
            say: Shows progress to the user.
            is_custom: Whether the files are from a folder of the user's. Later deployments then leave the page as it
                is.
        """
        files = _order_files(bundle, self._site.config, is_custom=is_custom)
        stored = dict(self._list_objects())
        uploaded = [file.key for file in files if self._upload(file, stored, say)]
        # Objects that the bundle lacks are marked now. `gone` has those that were marked at least a week ago.
        gone = self._retire(sorted(stored.keys() - {file.key for file in files}))
        invalidation = self._invalidate() if uploaded or gone else None
        self._delete(gone)
        return Published(
            url=self._site.url,
            bucket=self._site.bucket,
            uploaded=tuple(uploaded),
            unchanged=len(files) - len(uploaded),
            removed=tuple(gone),
            invalidation=invalidation,
        )

    def publish_unless_custom(self, load: Callable[[], Mapping[str, bytes]], say: Say) -> bool:
        """Publish Edgetrain's own web app, unless the user has published another page. Return whether it was published.

        A user's page stays, and only its `config.json` is updated. `load` returns the bundle, and is called only if
        that is needed.
        """
        stored = dict(self._list_objects())
        if INDEX not in stored or self._s3.head_object(Bucket=self._site.bucket, Key=INDEX).get("Metadata") != CUSTOM:
            self.publish(load(), say)
            return True
        if self._upload(_make_config_file(self._site.config), stored, say):
            self._invalidate()
        return False

    def remove(self) -> Published:
        """Empty the bucket, so that CloudFormation can delete it."""
        stored = sorted(key for key, _tag in self._list_objects())
        self._delete(stored)
        return Published(
            url=self._site.url,
            bucket=self._site.bucket,
            uploaded=(),
            unchanged=0,
            removed=tuple(stored),
            invalidation=self._invalidate() if stored else None,
        )

    def _upload(self, file: WebFile, stored: Mapping[str, str], say: Say) -> bool:
        """Upload a file unless it is stored as it should be, and return whether it was uploaded.

        `stored` has the entity tag of each object in the bucket.
        """
        if self._is_stored(file, stored.get(file.key)):
            return False
        say(mark_routine(f"uploading {file.key}"))
        self._s3.put_object(
            Bucket=self._site.bucket, Key=file.key, Body=file.body, Metadata=file.metadata, **file.headers
        )
        return True

    def _list_objects(self) -> Iterator[tuple[str, str]]:
        """Return the keys and entity tags of all objects in the bucket."""
        for page in self._s3.get_paginator("list_objects_v2").paginate(Bucket=self._site.bucket):
            yield from ((entry["Key"], entry["ETag"]) for entry in page.get("Contents", []))

    def _is_stored(self, file: WebFile, tag: str | None) -> bool:
        """Return True if the file is stored with this content and these headers, and not marked as replaced."""
        if tag != file.tag:
            return False
        stored = self._s3.head_object(Bucket=self._site.bucket, Key=file.key)
        described = {"ContentType": stored.get("ContentType"), "CacheControl": stored.get("CacheControl")}
        if described != file.headers or stored.get("Metadata", {}) != file.metadata:
            return False
        # A marked file that is in use again has to be uploaded again, which removes its mark.
        return self._read_superseded_time(file.key) is None

    def _retire(self, keys: list[str]) -> list[str]:
        """Mark files that the site no longer uses.

        Returns the keys of those that were marked long enough ago to be deleted.
        """
        gone = []
        for key in keys:
            since = self._read_superseded_time(key)
            if since is None:
                tags: Any = {"TagSet": [{"Key": SUPERSEDED, "Value": str(int(self._clock()))}]}
                self._s3.put_object_tagging(Bucket=self._site.bucket, Key=key, Tagging=tags)
            elif self._clock() - since >= KEPT_SECONDS:
                gone.append(key)
        return gone

    def _read_superseded_time(self, key: str) -> float | None:
        """Return when an object was marked as superseded, in seconds since 1970, or None if it has no mark."""
        tags = self._s3.get_object_tagging(Bucket=self._site.bucket, Key=key)["TagSet"]
        return next((float(tag["Value"]) for tag in tags if tag["Key"] == SUPERSEDED), None)

    def _delete(self, keys: list[str]) -> None:
        delete_objects(self._s3, self._site.bucket, [{"Key": key} for key in keys])

    def _invalidate(self) -> str | None:
        """Invalidate all files at once, which AWS bills as one path."""
        if self._site.distribution is None:
            return None
        batch: Any = {"Paths": {"Quantity": 1, "Items": ["/*"]}, "CallerReference": str(uuid.uuid4())}
        response = self._cloudfront.create_invalidation(DistributionId=self._site.distribution, InvalidationBatch=batch)
        return response["Invalidation"]["Id"]
