"""A client for object detection through the deployed HTTP API, with a user's token.

`edgetrain detect` and a demo use `DetectionApi`, with `http_send()` as its transport. `edgetrain doctor` and the local
web server (`operating/setup/local_site.py`) make their own requests with that transport.

The API passes the image to a serverless SageMaker *endpoint*. After a pause, that endpoint may need longer to start
than one request may take, so the client retries for a limited time (`ColdStart`).
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final
from urllib.parse import quote, urlencode

from pydantic import BaseModel, TypeAdapter, ValidationError

from edgetrain.aws.cold_start import ColdStart
from edgetrain.common.http import Connections, Reply
from edgetrain.common.reporter import SILENT
from edgetrain.documents.models import DetectedDocument, DetectionsDocument
from edgetrain.errors import ApiRefused, ApiUnavailable
from edgetrain.inputs.images.decoding import DecodedImage
from edgetrain.server.state.central.endpoints import SOON, STARTING

#: How much of an unexpected response an error message quotes.
SHOWN_CHARACTERS: Final = 200
#: These validate the detections and the notes in a response.
ROWS: Final = TypeAdapter(list[tuple[int, float, float, float, float, float]])
NOTES: Final = TypeAdapter(tuple[str, ...])


class _Labels(BaseModel):
    """The response of `GET /labels/{task}`."""

    labels: tuple[str, ...]


#: Sends a request (method, URL, headers, body) and returns the response. Raises `ApiUnavailable` if there is none.
Send = Callable[[str, str, Mapping[str, str], bytes | None], Reply]


@dataclass(frozen=True)
class DetectionApi:
    """The deployed API at `url`, called with a bearer token. `say` receives a note if the endpoint has to start."""

    url: str
    token: str
    send: Send
    say: Callable[[str], None] = SILENT.note

    def detect(
        self,
        body: bytes,
        image: DecodedImage,
        *,
        task: str,
        min_score: float | None = None,
        max_detections: int | None = None,
    ) -> DetectionsDocument:
        """Detect objects in an image with the task's live version.

        `body` is the image's file, which is sent. `image` gives only its media type and its size. `min_score` and
        `max_detections` are sent only if they are set.

        Raises:
            ApiRefused: the request, or its token, was refused.
            ApiUnavailable: the API does not respond, or is overloaded.
        """
        asked = {"task": task, "min_score": min_score, "max_detections": max_detections}
        query = urlencode({name: value for name, value in asked.items() if value is not None})
        reply = self._call("POST", f"/detections?{query}", body, image.media_type)
        try:
            # The answer is a list with one entry for the image. Its rows are [class, score, xmin, ymin, xmax, ymax].
            found = json.loads(reply.body)[0]
            rows = ROWS.validate_python(found["prediction"])
            notes = NOTES.validate_python(found.get("notes", ()))
        except (ValueError, LookupError, TypeError) as error:
            raise self._make_wrong_api_error(reply) from error
        header = reply.headers.get("x-model-version", "")
        version = int(header) if header.isdecimal() else None
        labels = self._labels(task, version) if rows else ()
        return DetectionsDocument(
            task=task,
            model_version=version,
            # The id under which the API has stored the image, if it stores images.
            picture_id=reply.headers.get("x-picture-id"),
            width=image.width,
            height=image.height,
            detections=tuple(_parse_detection(row, labels) for row in rows),
            out=None,
            notes=notes or None,
        )

    def _labels(self, task: str, version: int | None) -> tuple[str, ...]:
        """Return the labels of the version that detected. During a promotion, that may not be the live one."""
        query = "" if version is None else f"?version={version}"
        reply = self._call("GET", f"/labels/{quote(task, safe='')}{query}")
        try:
            return _Labels.model_validate_json(reply.body).labels
        except ValidationError as error:
            raise self._make_wrong_api_error(reply) from error

    def _call(self, method: str, path: str, body: bytes | None = None, media_type: str | None = None) -> Reply:
        """Send a request, and return its successful response. Retry only while the endpoint is starting or busy."""
        headers = {"Authorization": f"Bearer {self.token}", "Accept": "application/json"}
        if media_type is not None:
            headers["Content-Type"] = media_type
        cold_start = ColdStart(self.say)
        while True:
            reply = self.send(method, self.url.rstrip("/") + path, headers, body)
            if reply.status == 200:
                return reply
            # `STARTING` has the error codes of an endpoint that is starting or busy, and a time-out of the gateway
            # (504) counts as one, too. `pause` waits for Retry-After or else `SOON` seconds, or returns False if the
            # time for retries is over.
            is_starting = reply.status == 504 or reply.read_problem()[0] in STARTING
            if not (is_starting and cold_start.pause(reply.read_seconds("retry-after", SOON))):
                raise self._problem(reply)

    def _problem(self, reply: Reply) -> ApiRefused | ApiUnavailable:
        """Return the error for a failed request: `ApiUnavailable` if a later retry may work, otherwise `ApiRefused`."""
        _, reason = reply.read_problem()
        if reply.status == 401:
            return ApiRefused(
                "the API rejects the token (401): it has expired, or belongs to another deployment; "
                "`edgetrain token NAME` prints a new one"
            )
        if reply.status == 403:
            return ApiRefused(
                "the token lacks the scope edgetrain/detect (403): "
                "create a machine user with it (`edgetrain users add NAME --scopes detect`)"
            )
        if reply.status == 429 or reply.status >= 500:
            after = reply.headers.get("retry-after")
            when = f"in {after} s" if after else "later"
            return ApiUnavailable(f"the API is temporarily unavailable ({reply.status}: {reason}): try again {when}")
        return ApiRefused(f"the API refused the request ({reply.status}): {reason}")

    def _make_wrong_api_error(self, reply: Reply) -> ApiRefused:
        """Return the error for a successful response that has another form than Edgetrain's API gives it."""
        shown = reply.body[:SHOWN_CHARACTERS].decode("utf-8", errors="replace")
        return ApiRefused(f"{self.url} is not an Edgetrain API: it returned {shown!r}")


def _parse_detection(row: tuple[int, float, float, float, float, float], labels: tuple[str, ...]) -> DetectedDocument:
    try:
        return DetectedDocument.from_row(row, labels)
    except ValidationError as error:
        raise ApiRefused(f"the API returned a malformed detection: {row}") from error


def http_send() -> Send:
    """Return a function that sends requests over the network.

    It does not follow redirects, which could leak the token.
    """
    return Connections(remedy="check the cloud with `edgetrain status`").request
