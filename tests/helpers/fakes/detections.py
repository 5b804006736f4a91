"""The API for detections, as the SDK calls it."""

import json

import numpy as np

from edgetrain.cloud.api_client import DetectionApi
from edgetrain.common.http import Reply
from edgetrain.inputs.images.decoding import DecodedImage

IMAGE = DecodedImage(np.zeros((30, 40, 3), np.uint8), "image/png")


class FakeApi:
    """Returns prepared responses in order, and records requests."""

    def __init__(self, *replies):
        self.replies = list(replies)
        self.asked = []

    def __call__(self, method, url, headers, body):
        self.asked.append((method, url, dict(headers), body))
        status, document, *more = self.replies.pop(0)
        body = document if isinstance(document, bytes) else json.dumps(document).encode()
        return Reply(status, more[0] if more else {}, body)

    def detect(self, **settings):
        return DetectionApi("https://api.example/api/", "token", self).detect(
            b"file", IMAGE, task="objects", **settings
        )
