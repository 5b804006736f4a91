"""A simulated reviewer, who knows the true objects of the generated images."""

from collections.abc import Mapping
from datetime import UTC, datetime

from edgetrain.cli.demos.loop.device import TASK
from edgetrain.cli.demos.loop.night_scenes import Sight
from edgetrain.server.state.central.feedback import FeedbackStore


def review(feedback: FeedbackStore, wrong: Mapping[str, Sight], most: int) -> int:
    """Correct and accept pending images with wrong detections, reject the rest, and return how many were accepted.

    Args:
        feedback: The store with the images that the device has sent.
        wrong: The images with wrong detections, by their SHA-256.
        most: The most images to accept.
    """
    accepted = 0
    now = datetime.now(UTC).isoformat(timespec="seconds")
    for row in list(feedback.rows(TASK, "PENDING")):
        image = wrong.get(row.sha256)
        if image is None or accepted == most:
            feedback.review(TASK, row.id, "REJECTED", reviewed_at=now)
            continue
        feedback.review(TASK, row.id, "ACCEPTED", objects=image.objects, reviewed_at=now)
        accepted += 1
    return accepted
