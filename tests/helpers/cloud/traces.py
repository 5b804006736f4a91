"""Search all that a cloud holds for images and their boxes, in the forms in which Edgetrain handles them anywhere."""

import base64
import gzip
import io
import json
import re
import zipfile
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from itertools import compress
from pathlib import Path

import numpy as np
from PIL import Image

from edgetrain.cloud.connection import Connection
from edgetrain.datasets.boxes.checks import encode_objects
from edgetrain.datasets.boxes.images import AnnotatedImage
from edgetrain.inputs.images.decoding import read_image, resize

IMAGE = re.compile(rb"\xff\xd8\xff[\xdb\xe0\xe1]|\x89PNG\r\n")
BASE64 = re.compile(rb"[A-Za-z0-9+/_-]{64,}")
NUMBER = re.compile(rb"(?<![\w.+/-])\d{1,4}(?:\.\d+)?(?![\w.+/-])")
WORD = re.compile(rb"\w+")
ESCAPED_SPACE = re.compile(rb"\\+[nrt]")
#: The most words between two numbers of one box: `</xmin><ymin>` in Pascal VOC,
#: or a field's name and its type in DynamoDB.
MAX_WORDS_BETWEEN = 2
#: Bytes that identify a piece of an image or a box.
PIECE = 16
#: The largest mean difference of two thumbnails of one image, in steps of 255.
ALIKE = 4


def contents(connection: Connection, since: datetime) -> Iterator[tuple[str, bytes]]:
    """Yield the place and the bytes of every table's items, and of all objects,
    log lines and executions since a time.
    """

    def listed(service: str, call: str, field: str, **given: object) -> Iterator:
        for page in connection.client(service).get_paginator(call).paginate(**given):
            yield from page.get(field, ())

    s3 = connection.client("s3")
    for bucket in (bucket["Name"] for bucket in s3.list_buckets()["Buckets"]):
        for one in listed("s3", "list_object_versions", "Versions", Bucket=bucket):
            if one["LastModified"] >= since.replace(microsecond=0):
                version = {} if one["VersionId"] == "null" else {"VersionId": one["VersionId"]}
                body = s3.get_object(Bucket=bucket, Key=one["Key"], **version)["Body"].read()
                yield f"bucket {bucket} {one['Key']}", body
                yield f"bucket {bucket} {one['Key']}", one["Key"].encode()
    for table in listed("dynamodb", "list_tables", "TableNames"):
        for item in listed("dynamodb", "scan", "Items", TableName=table):
            yield f"table {table}", _as_json(item)
    start = int(since.timestamp() * 1000)
    for group in (group["logGroupName"] for group in listed("logs", "describe_log_groups", "logGroups")):
        events = listed("logs", "filter_log_events", "events", logGroupName=group, startTime=start)
        yield f"log {group}", "\n".join(event["message"] for event in events).encode()
    for machine in listed("stepfunctions", "list_state_machines", "stateMachines"):
        for one in listed("stepfunctions", "list_executions", "executions", stateMachineArn=machine["stateMachineArn"]):
            if one["startDate"] >= since:
                events = listed("stepfunctions", "get_execution_history", "events", executionArn=one["executionArn"])
                yield f"execution {one['name']}", _as_json(list(events))


def _as_json(value: object) -> bytes:
    text = json.dumps(value, default=lambda one: base64.b64encode(one).decode() if isinstance(one, bytes) else "")
    return text.encode()


class Traces:
    """Recognises images by name, by their pixels for a network with this `side`, and as files of any size;
    and their boxes.
    """

    def __init__(self, images: Sequence[AnnotatedImage], side: int) -> None:
        self._names = re.compile("|".join(re.escape(Path(image.name).stem) for image in images).encode())
        self._thumbnails = np.stack([_thumbnail(image.read()) for image in images])
        self._pieces: dict[bytes, str] = {}
        self._boxes: list[Sequence[float]] = []
        for image in images:
            pixels = resize(read_image(image.read()).rgb, side, side).reshape(-1, PIECE)
            varied = pixels[np.argmax((np.diff(np.sort(pixels.astype(int))) != 0).sum(1))]
            for kind in (np.uint8, np.float32):
                self._pieces[varied.astype(kind).tobytes()] = "pixels"
            rows = encode_objects(image.boxes, image.width, image.height, len(image.boxes))
            self._pieces |= {row[1:5].tobytes(): "box" for row in rows}
            self.add_boxes(rows[:, 1:5].tolist(), image.width, image.height)

    def add_boxes(self, corners: Iterable[Sequence[float]], width: int, height: int) -> None:
        """Also recognise boxes, given as shares of an image, in the notations of COCO, Pascal VOC,
        YOLO and detections.
        """
        for left, top, right, bottom in corners:
            size = (right - left, bottom - top)
            self._boxes += [(left, top, right, bottom), ((left + right) / 2, (top + bottom) / 2, *size)]
            self._boxes += [np.multiply((left, top, *end), (width, height) * 2) for end in (size, (right, bottom))]

    def found_in(self, places: Iterable[tuple[str, bytes]]) -> set[tuple[str, str]]:
        """Return each place that has a trace, with the kind of trace."""
        boxes = np.sort(self._boxes)
        boxes = boxes[np.argsort(boxes[:, -1])]
        parts = ((place, part) for place, body in places for part in unpack_all(body))
        starts = np.array([_words(piece)[0] for piece in self._pieces])
        return {(place, kind) for place, part in parts for kind in self._kinds(part, boxes, starts)}

    def _kinds(self, body: bytes, boxes: np.ndarray, starts: np.ndarray) -> Iterator[str]:
        # Searching a body for each of thousands of pieces would take minutes.
        likely = compress(self._pieces.items(), _among(starts, _words(body)))
        yield from (kind for piece, kind in likely if piece in body)
        for start in IMAGE.finditer(body):
            with suppress(OSError):  # weights may begin like an image by chance
                if np.abs(self._thumbnails - _thumbnail(body[start.start() :])).mean(1).min() < ALIKE:
                    yield "picture"
        if b"\0" not in body:
            if self._names.search(body):
                yield "name"
            if _has_box(_list_neighbouring_fours(body), boxes):
                yield "box"


def _words(body: bytes) -> np.ndarray:
    """Return the eight bytes at each position, as numbers."""
    return np.ndarray((max(len(body) - 7, 0),), np.uint64, body, strides=(1,))


def _among(wanted: np.ndarray, words: np.ndarray) -> np.ndarray:
    """Return which of the `wanted` numbers are among the `words`."""
    words = np.append(np.sort(words), ~np.uint64(0))
    return words[np.searchsorted(words, wanted)] == wanted


def _list_neighbouring_fours(text: bytes) -> list[list[float]]:
    """Return every four numbers in a row that stand together,
    with only punctuation and the names of fields between them.

    Numbers that lie further apart belong to different things, such as a date and a length in headers,
    and equal some box by chance.
    """
    text = ESCAPED_SPACE.sub(b" ", text)
    fours = []
    row = []
    end = 0
    for number in NUMBER.finditer(text):
        if len(WORD.findall(text, end, number.start())) > MAX_WORDS_BETWEEN:
            row = []
        row = [*row[-3:], float(number[0])]
        end = number.end()
        if len(row) == 4:
            fours.append(row)
    return fours


def _has_box(fours: Sequence[Sequence[float]], boxes: np.ndarray) -> bool:
    """Return whether any of the `fours` is a box, in any order, to three digits.

    `boxes` is sorted by its last column.
    """
    if not fours:
        return False
    ordered = np.unique(np.sort(fours), axis=0)
    # A box with a number above 1 is in pixels, and any other in shares of the image.
    margins = np.where(boxes[:, -1] > 1, 0.06, 0.0006)
    firsts, ends = (np.searchsorted(boxes[:, -1], ordered[:, -1] + sign * margins.max()) for sign in (-1, 1))
    return any(
        (np.abs(boxes[first:end] - four).max(1) < margins[first:end]).any()
        for four, first, end in zip(ordered, firsts, ends, strict=True)
        if first < end
    )


def unpack_all(body: bytes) -> Iterator[bytes]:
    """Yield the bytes, and all that they hold as a zip file, in gzip or in base64."""
    yield body
    if body.startswith(b"PK\3\4"):
        with zipfile.ZipFile(io.BytesIO(body)) as archive:
            for name in archive.namelist():
                yield from unpack_all(archive.read(name))
    elif body.startswith(b"\x1f\x8b\x08"):
        yield from unpack_all(gzip.decompress(body))
    elif b"\0" not in body:
        for text in set(BASE64.findall(body)):
            yield from unpack_all(base64.urlsafe_b64decode(text + b"A" * (-len(text) % 4)))


def _thumbnail(body: bytes) -> np.ndarray:
    return np.asarray(Image.open(io.BytesIO(body)).convert("RGB").resize((16, 16)), np.float32).ravel()
