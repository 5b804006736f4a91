"""Publishes the web app: uploads files to the site's bucket, and invalidates CloudFront's cache."""

import hashlib
import json
import re
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from mimetypes import guess_type
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from edgetrain.common.application.places import application_dir
from edgetrain.deployment.web_bundle import web_bundle
from edgetrain.errors import UsageError
from edgetrain.sdk.cloud.outputs import not_deployed, parse_endpoints, read_outputs
from edgetrain.sdk.documents import PublishedDocument
from edgetrain.storage.s3 import delete_objects
from edgetrain.tasks.builtin.objects import TASK as FIRST_TASK

if TYPE_CHECKING:
    from mypy_boto3_cloudfront import CloudFrontClient
    from mypy_boto3_s3 import S3Client

    from edgetrain.sdk.cloud.connection import Connection

INDEX: Final = "index.html"
CONFIG: Final = "config.json"
#: Scopes of tokens for people.
SCOPES: Final = ("openid", "edgetrain/detect", "edgetrain/contribute")
#: Path of the API on the web app's origin.
API_URL: Final = "/api"
#: Outputs that a site needs.
NEEDED: Final = ("WebUrl", "WebBucket", "SignInUrl", "WebClientId")

#: File names with a hash of the content: `assets/index-DIoKO1gN.js`.
HASHED: Final = re.compile(r"assets/[^/]+-[A-Za-z0-9_-]{8,}\.[a-z0-9.]+")
FOR_EVER: Final = "public, max-age=31536000, immutable"
#: Browsers revalidate these files each time; CloudFront caches them for a second.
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
LEFT_OUT: Final = frozenset({".map"})
#: Time for which files of earlier versions are kept, for pages that are still open.
KEPT_SECONDS: Final = 7 * 24 * 3600
#: Tag of files from earlier versions, with the time when they were replaced (seconds since the epoch).
SUPERSEDED: Final = "superseded"

Say = Callable[[str], None]


@dataclass(frozen=True, kw_only=True)
class Site:
    """A deployed web site, with the settings for its page (`config.json`)."""

    url: str
    bucket: str
    #: None in a deployment without CloudFront.
    distribution: str | None
    config: Mapping[str, Any]

    @classmethod
    def from_outputs(cls, flat: Mapping[str, str], connection: "Connection | None" = None) -> "Site":
        """Create the site from the application's outputs.

        Raises:
            NotDeployed: an output is missing.
        """
        # The first task is the web app's default: prefer the one with the pretrained model.
        tasks = sorted(parse_endpoints(flat), key=lambda task: (task != FIRST_TASK, task)) or [FIRST_TASK]
        if missing := [name for name in NEEDED if name not in flat]:
            raise not_deployed("the web site is", missing, connection)
        sign_in = {"url": flat["SignInUrl"], "clientId": flat["WebClientId"], "scopes": list(SCOPES)}
        return cls(
            url=flat["WebUrl"],
            bucket=flat["WebBucket"],
            distribution=flat.get("DistributionId"),
            config={"apiUrl": API_URL, "signIn": sign_in, "tasks": tasks},
        )


@dataclass(frozen=True)
class WebFile:
    """A file of the site."""

    key: str
    body: bytes

    @property
    def tag(self) -> str:
        """Return the entity tag that S3 gives to the object."""
        return f'"{hashlib.md5(self.body, usedforsecurity=False).hexdigest()}"'

    @property
    def headers(self) -> dict[str, Any]:
        """Return the headers with which it is served."""
        suffix = Path(self.key).suffix.lower()
        kind = CONTENT_TYPES.get(suffix) or guess_type(self.key)[0] or "application/octet-stream"
        return {"ContentType": kind, "CacheControl": FOR_EVER if HASHED.fullmatch(self.key) else ASK}


def read_bundle(folder: Path, config: Mapping[str, Any]) -> tuple[WebFile, ...]:
    """Return the files of a built web app with its configuration, in the order of upload, the page last.

    Raises:
        UsageError: the folder has no built web app.
    """
    if not (folder / INDEX).is_file():
        raise UsageError(f"{folder} has no {INDEX}: expected a built web app (`npm run build` in web/)")
    written = WebFile(CONFIG, (json.dumps(config, indent=2) + "\n").encode())
    files = [written, *(file for file in _files(folder) if file.key != CONFIG)]
    return tuple(sorted(files, key=lambda file: (file.key == INDEX, file.key == CONFIG, file.key)))


def _files(folder: Path) -> Iterator[WebFile]:
    for path in sorted(folder.rglob("*")):
        name = path.relative_to(folder)
        is_hidden = any(part.startswith(".") for part in name.parts)
        if path.is_file() and not is_hidden and path.suffix not in LEFT_OUT:
            yield WebFile(name.as_posix(), path.read_bytes())


class SitePublisher:
    """Publishes to a site."""

    def __init__(
        self, site: Site, s3: "S3Client", cloudfront: "CloudFrontClient", *, clock: Callable[[], float] = time.time
    ) -> None:
        self._site, self._s3, self._cloudfront, self._clock = site, s3, cloudfront, clock

    def publish(self, folder: Path, say: Say) -> PublishedDocument:
        """Update the site to a built web app, and upload only new and changed files.

        Raises:
            UsageError: the folder has no built web app.
        """
        files = read_bundle(folder, self._site.config)
        stored = dict(self._list_objects())
        uploaded = []
        for file in files:
            if not self._is_stored(file, stored.get(file.key)):
                say(f"uploading {file.key}")
                self._s3.put_object(Bucket=self._site.bucket, Key=file.key, Body=file.body, **file.headers)
                uploaded.append(file.key)
        gone = self._retire(sorted(stored.keys() - {file.key for file in files}))
        invalidation = self._invalidate() if uploaded or gone else None
        self._delete(gone)
        return PublishedDocument(
            url=self._site.url,
            bucket=self._site.bucket,
            uploaded=tuple(uploaded),
            unchanged=len(files) - len(uploaded),
            removed=tuple(gone),
            invalidation=invalidation,
        )

    def remove(self) -> PublishedDocument:
        """Empty the bucket, so that CloudFormation can delete it."""
        stored = sorted(key for key, _tag in self._list_objects())
        self._delete(stored)
        return PublishedDocument(
            url=self._site.url,
            bucket=self._site.bucket,
            uploaded=(),
            unchanged=0,
            removed=tuple(stored),
            invalidation=self._invalidate() if stored else None,
        )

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
        return described == file.headers and self._read_superseded_time(file.key) is None

    def _retire(self, keys: list[str]) -> list[str]:
        """Mark files that the site no longer uses. Returns the keys of those that were marked long enough ago to be deleted."""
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
        tags = self._s3.get_object_tagging(Bucket=self._site.bucket, Key=key)["TagSet"]
        return next((float(tag["Value"]) for tag in tags if tag["Key"] == SUPERSEDED), None)

    def _delete(self, keys: list[str]) -> None:
        delete_objects(self._s3, self._site.bucket, [{"Key": key} for key in keys])

    def _invalidate(self) -> str | None:
        """Invalidate all files at once, which AWS bills as one path."""
        if self._site.distribution is None:
            return None
        batch: Any = {"Paths": {"Quantity": 1, "Items": ["/*"]}, "CallerReference": str(uuid.uuid4())}
        made = self._cloudfront.create_invalidation(DistributionId=self._site.distribution, InvalidationBatch=batch)
        return made["Invalidation"]["Id"]


def connect_site(connection: "Connection") -> SitePublisher:
    """Return the publisher of a deployment's web site.

    Raises:
        NotDeployed: the web site is not deployed there.
    """
    site = Site.from_outputs(read_outputs(connection), connection)
    return SitePublisher(site, connection.client("s3"), connection.client("cloudfront"))


def publish_site(connection: "Connection", say: Say, dist: Path | None = None) -> PublishedDocument:
    """Publish the built web app in `dist`, or else that of the application, which is built if its sources changed.

    Raises:
        NotDeployed: the web site is not deployed there.
        NodeMissing, BuildFailed: the web app cannot be built.
    """
    return connect_site(connection).publish(dist or web_bundle(application_dir(), say), say)
