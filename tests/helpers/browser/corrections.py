"""The cloud's feedback, for the tests of correcting and reviewing."""

import hashlib
import uuid
from collections.abc import Iterator

import pytest
from playwright.sync_api import Page

from edgetrain import keys
from edgetrain.cli.demos.photographs import photograph
from edgetrain.contracts import Feedback, FeedbackStatus
from edgetrain.operating.feedback import connect_feedback
from edgetrain.server.state.central.feedback import FeedbackStore
from tests.helpers.browser.site import Site
from tests.helpers.fakes.feedback import waiting_feedback

TASK = "objects"
THANKS = "Thank you. Your correction"
FINISHED = "There are no corrections to review."


@pytest.fixture
def store(site: Site) -> Iterator[FeedbackStore]:
    """Yield the cloud's feedback store. It has no pending items before the test, and none after it."""
    made = connect_feedback(site.api.cloud.connection)
    _reject_pending(made)
    yield made
    _reject_pending(made)


def _reject_pending(feedback: FeedbackStore) -> None:
    for row in feedback.rows(TASK, "PENDING"):
        feedback.review(TASK, row.id, "REJECTED", reviewed_at="2026-01-01T00:00:00+00:00")


def only(feedback: FeedbackStore, status: FeedbackStatus = "PENDING") -> Feedback:
    (row,) = feedback.rows(TASK, status)
    return row


def add_pending(feedback: FeedbackStore) -> str:
    """Store a correction with one box, and return its id."""
    name = str(uuid.uuid4())
    body = photograph("chelsea")
    image = {"picture_key": keys.feedback_image(TASK, name, "jpg"), "sha256": hashlib.sha256(body).hexdigest()}
    feedback.add(waiting_feedback(name, width=451, height=300, **image), body, media_type="image/jpeg")
    return name


def press(tab: Page, name: str) -> None:
    tab.get_by_role("button", name=name, exact=True).click()
