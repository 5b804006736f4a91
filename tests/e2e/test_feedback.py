"""Correct detections, send the corrections, and review those of others."""

import pytest
from playwright.sync_api import expect

from edgetrain.contracts import Feedback
from edgetrain.sdk.feedback.access import connect_feedback
from tests.helpers.browser.keyboard import tab_to
from tests.helpers.browser.site import PHONE

TASK = "objects"
THANKS = "Thank you. After a review, your correction can be used for training."


@pytest.fixture
def store(site):
    """Return the cloud's feedback store, without pending items."""
    made = connect_feedback(site.api.cloud.connection)
    for row in made.rows(TASK, "PENDING"):
        made.review(TASK, row.id, "REJECTED", reviewed_at="2026-01-01T00:00:00+00:00")
    return made


@pytest.fixture
def correcting(see, image_files):
    """Return a function that opens the page with a photograph, and starts correcting its boxes.

    Each test sends different content, because equal corrections are stored once and can be reviewed once only.
    """

    def go(image="chelsea", **options):
        page = see(**options)
        page.choose(image_files[image])
        page.wait_until_found()
        page.correct()
        return page

    return go


def only(store, status="PENDING") -> Feedback:
    (row,) = store.rows(TASK, status)
    return row


def send(page) -> None:
    page.page.get_by_role("button", name="Send").click()
    page.status.filter(has_text=THANKS).wait_for()


def near(*box):
    return pytest.approx(box, abs=0.012)


def test_by_mouse(correcting, store):
    """Move, resize, draw, add and remove boxes. The sent boxes are the displayed ones."""
    page = correcting()
    page.page.get_by_role("button", name="Nothing here").click()
    page.drag((0.2, 0.2), (0.5, 0.6))
    page.drag((0.3, 0.4), (0.4, 0.5))
    page.drag((0.6, 0.7), (0.8, 0.9))
    page.page.get_by_role("combobox", name="Box 1 shows").select_option("cat")
    page.drag((0.95, 0.1), (0.85, 0.05))
    page.page.get_by_role("combobox", name="Box 2 shows").select_option("dog")
    page.page.get_by_role("button", name="Add a box").click()
    page.page.get_by_role("button", name="Remove box 3").click()
    (first, second) = page.corrected()
    assert first == ("cat", near(0.3, 0.3, 0.8, 0.9))
    assert second == ("dog", near(0.85, 0.05, 0.95, 0.1))
    send(page)
    row = only(store)
    assert [row.labels[obj[0]].lower() for obj in row.objects] == ["cat", "dog"]
    assert [obj[1:] for obj in row.objects] == [near(*first[1]), near(*second[1])]
    assert (row.source, row.model_version, row.picture_key) == ("person", 1, f"feedback/{TASK}/{row.id}.jpg")


def test_by_keyboard(correcting, store):
    """Change a box with arrow keys and numbers, change its class, and add a box, without losing the focus."""
    page = correcting()
    tab = page.page
    keys = page.page.keyboard
    box = tab.get_by_role("button", name="Box 1: cat")
    tab.get_by_role("spinbutton", name="Left").fill("20")
    tab.get_by_role("spinbutton", name="Right").fill("60")
    box.focus()
    ((_, before),) = page.corrected()
    for key in ("ArrowRight", "ArrowRight", "Shift+ArrowRight", "Shift+ArrowUp"):
        keys.press(key)
    ((_, after),) = page.corrected()
    assert after == near(before[0] + 0.02, before[1], before[2] + 0.03, before[3] - 0.01)
    expect(tab.get_by_role("spinbutton", name="Left")).to_have_value("22")
    keys.press("Delete")
    expect(tab.get_by_role("button", name="Add a box")).to_be_focused()
    keys.press("Enter")
    expect(tab.get_by_role("combobox", name="Box 1 shows")).to_be_focused()
    keys.type("laptop")
    tab_to(tab, tab.get_by_role("button", name="Send"))
    keys.press("Enter")
    page.status.filter(has_text=THANKS).wait_for()
    expect(tab.get_by_role("button", name="Correct")).to_be_focused()
    row = only(store)
    assert [(row.labels[obj[0]], obj[1:]) for obj in row.objects] == [("Laptop", (0.3, 0.3, 0.7, 0.7))]


def test_by_finger_on_a_phone(correcting, store):
    """A box follows the finger, and the page does not scroll meanwhile."""
    page = correcting(viewport=PHONE, has_touch=True, is_mobile=True, device_scale_factor=2)
    page.page.get_by_role("button", name="Nothing here").tap()
    page.page.get_by_role("button", name="Add a box").tap()
    page.drag_by_finger((0.5, 0.5), (0.5, 0.3))
    assert page.corrected()[0][1] == near(0.3, 0.1, 0.7, 0.5)
    page.drag_by_finger((0.7, 0.5), (0.9, 0.8))
    assert page.corrected()[0][1] == near(0.3, 0.1, 0.9, 0.8)
    send(page)
    assert only(store).objects[0][1:] == near(0.3, 0.1, 0.9, 0.8)


def test_nothing_is_there(correcting, store):
    page = correcting()
    page.page.get_by_role("button", name="Nothing here").click()
    expect(page.page.get_by_text("No boxes: the image has no objects that the model knows.")).to_be_visible()
    send(page)
    assert only(store).objects == ()


def test_an_image_that_expired_is_sent_again(site, correcting, store, watch):
    page = correcting()
    s3 = site.api.cloud.connection.client("s3")
    bucket = site.api.outputs.data_bucket
    for entry in s3.list_objects_v2(Bucket=bucket, Prefix="incoming/").get("Contents", []):
        s3.delete_object(Bucket=bucket, Key=entry["Key"])
    watch.expect("404")
    page.page.get_by_role("button", name="Add a box").click()
    send(page)
    assert len(only(store).objects) == 2


def test_cancel_sends_nothing(correcting, store):
    page = correcting()
    page.page.get_by_role("button", name="Cancel").click()
    expect(page.page.get_by_role("button", name="Correct")).to_be_focused()
    assert len(page.boxes()) == 1
    assert not list(store.rows(TASK, "PENDING"))


# --- reviews


def test_a_reviewer_corrects_accepts_and_rejects(correcting, see, site, store):
    page = correcting("coffee")
    page.page.get_by_role("button", name="Add a box").click()
    send(page)
    page.correct()
    page.page.get_by_role("button", name="Nothing here").click()
    send(page)
    assert page.page.get_by_role("link", name="Feedback", exact=True).count() == 0, (
        "who may not review is not led there"
    )

    judge = see(person=site.reviewer)
    judge.page.get_by_role("link", name="Feedback", exact=True).click()
    for _ in range(2):
        judge.status.filter(has_text="Sent by a person on").wait_for()
        if "no objects" in judge.status.inner_text():
            judge.page.get_by_role("button", name="Reject").click()
        else:
            judge.page.get_by_role("button", name="Remove box 2, coffee cup").click()
            judge.page.get_by_role("button", name="Accept").click()
    judge.status.filter(has_text="There are no corrections to review.").wait_for()
    expect(judge.page.get_by_role("button", name="Check again")).to_be_focused()
    newest = sorted(store.rows(TASK), key=lambda row: row.reviewed_at or "")[-2:]
    assert {(row.status, len(row.objects)) for row in newest} == {("ACCEPTED", 1), ("REJECTED", 0)}


def test_two_reviewers(correcting, see, site, store, watch):
    page = correcting()
    send(page)
    judge = see(person=site.reviewer)
    judge.page.get_by_role("link", name="Feedback", exact=True).click()
    judge.status.filter(has_text="Sent by a person on").wait_for()
    row = only(store)
    store.review(TASK, row.id, "ACCEPTED", reviewed_at="2026-01-01T00:00:00+00:00")
    watch.expect("409")
    judge.page.get_by_role("button", name="Reject").click()
    assert judge.message() == "Another reviewer has already decided about this image. Skip it."
    judge.page.get_by_role("button", name="Skip").click()
    judge.status.filter(has_text="There are no corrections to review.").wait_for()
    assert store.get(TASK, row.id).status == "ACCEPTED"


def test_the_page_for_reviewers_is_not_found_for_others(see, site):
    page = see()
    page.page.goto(f"{site.url}/#review")
    page.page.reload()
    expect(page.page.get_by_role("heading", name="Detect objects in an image")).to_be_visible()


def test_nothing_is_cut_off_on_the_narrowest_screen(correcting, site):
    """The width is 320 CSS pixels, with the additional link for reviewers."""
    page = correcting(person=site.reviewer, viewport={"width": 320, "height": 640})
    assert page.page.evaluate("() => document.documentElement.scrollWidth") <= 320
    page.page.get_by_role("link", name="Feedback", exact=True).click()
    page.status.filter(has_not_text="Looking").wait_for()
    assert page.page.evaluate("() => document.documentElement.scrollWidth") <= 320
