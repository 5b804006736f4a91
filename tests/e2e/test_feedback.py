"""Correct detections, send the corrections, and review those of others."""

import io
from importlib.resources import files

import pytest
from PIL import Image
from playwright.sync_api import expect

from edgetrain import keys
from edgetrain.cli.demos.see_page import open_tab
from edgetrain.inputs.images.decoding import ORIENTATION
from edgetrain.inputs.images.photographs import read_header, scale
from edgetrain.server.central.held_out_feedback import find_held_out
from tests.helpers.browser.corrections import FINISHED, TASK, THANKS, add_pending, only, press, store
from tests.helpers.browser.keyboard import tab_to
from tests.helpers.browser.site import PHONE
from tests.helpers.browser.views import FOLDER
from tests.helpers.fakes.stores import MemoryStore

__all__ = ["store"]  # fixtures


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


def test_typed_edges_may_pass_each_other(correcting):
    page = correcting()
    press(page.page, "Add a box")
    for edge, digits in (("Left", "90"), ("Right", "98"), ("Bottom", "65")):
        page.page.get_by_role("spinbutton", name=edge).select_text()
        page.page.keyboard.type(digits)
    assert page.corrected()[1][1] == near(0.9, 0.3, 0.98, 0.65)


def test_the_photograph_has_most_of_a_phones_screen(see, site, store, image_files, tmp_path):
    """One that is turned as the phone is covers half of it. Another one is as wide or as high as the screen."""
    add_pending(store)
    page = see(person=site.reviewer, viewport=PHONE, has_touch=True, is_mobile=True, device_scale_factor=2)
    tab = page.page
    FOLDER.mkdir(parents=True, exist_ok=True)
    for link in tab.get_by_role("navigation").get_by_role("link").all():
        assert link.bounding_box()["height"] >= 44

    def check(name: str, *buttons: str) -> None:
        for width, height in ((740, 360), (360, 740)):
            tab.set_viewport_size({"width": width, "height": height})
            image = tab.get_by_role("group", name="Boxes on the image")
            expect(image).to_be_in_viewport(ratio=0.99)
            for button in buttons:
                expect(tab.get_by_role("button", name=button, exact=True)).to_be_in_viewport(ratio=0.99)
            tab.screenshot(path=FOLDER / f"editor-{name}-{width}.png")
            size = image.bounding_box()
            shares = (size["width"] / width, size["height"] / height)
            is_turned_alike = (size["width"] > size["height"]) == (width > height)
            assert shares[0] * shares[1] > 0.5 if is_turned_alike else max(shares) > 0.95, (name, width, shares)

    for name, size in (("portrait", (2400, 4270)), ("landscape", (640, 480))):
        Image.open(image_files["astronaut"]).resize(size).save(file := tmp_path / f"{name}.jpg")
        page.choose(file)
        expect(tab.get_by_role("img", name=file.name)).to_be_visible()
        page.correct()
        check(name, "Add a box", "Send", "Cancel")
        press(tab, "Cancel")
    open_tab(tab, "Feedback")
    expect(tab.get_by_role("button", name="Accept")).to_be_enabled()
    check("review", "Add a box", "Accept", "Reject", "Skip")


@pytest.mark.parametrize("kind", ["turned and large", "colour profile", "transparent"])
def test_a_corrected_image_of_the_test_set_is_recognised(see, store, image_files, tmp_path, kind):
    """The app encodes an image anew, and training still has to leave it out."""
    image = Image.open(image_files["astronaut"])
    original = io.BytesIO()
    if kind == "turned and large":
        (exif := Image.Exif())[ORIENTATION] = 6
        image.resize((4400, 3000)).save(original, "JPEG", exif=exif)
    elif kind == "colour profile":
        adobe_rgb = Image.open(io.BytesIO((files("skimage.data") / "rocket.jpg").read_bytes())).info["icc_profile"]
        image.save(original, "JPEG", icc_profile=adobe_rgb)
    else:
        image.putalpha(Image.linear_gradient("L").resize(image.size))
        image.save(original, "PNG")
    (file := tmp_path / "original.jpg").write_bytes(original.getvalue())
    page = see()
    page.choose(file)
    page.correct()
    send(page)
    data = MemoryStore()
    imported = scale(original.getvalue()) if read_header(original.getvalue()).is_large else original.getvalue()
    data.put(keys.images_prefix(TASK) + file.name, imported)
    row = only(store)
    assert find_held_out(data, [{"file_name": file.name}], [row], store.image) == {row.sha256}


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


def test_cancel_asks_before_it_discards_an_edit(correcting):
    page = correcting()
    tab = page.page
    press(tab, "Add a box")
    tab.once("dialog", lambda question: question.dismiss())
    press(tab, "Cancel")
    assert len(page.corrected()) == 2
    tab.once("dialog", lambda question: question.accept())
    press(tab, "Cancel")
    expect(tab.get_by_role("button", name="Correct")).to_be_focused()
    assert len(page.boxes()) == 1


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
    for more in ("1", "No"):
        judge.status.filter(has_text=f"{more} more to review.").wait_for()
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
    judge.status.filter(has_text=FINISHED).wait_for()
    assert judge.message().startswith("An image that you reviewed had already been decided")
    assert store.get(TASK, row.id).status == "ACCEPTED"


def test_a_double_tap_decides_once_and_skipped_ones_are_counted(see, site, store, watch):
    names = sorted(add_pending(store) for _ in range(5))
    judge = see(person=site.reviewer)
    tab = judge.page
    open_tab(tab, "Feedback")
    expect(judge.status).to_contain_text("for objects, version 1: 1 box. 4 more to review.")
    # The second tap comes at the worst moment, when the next image has just appeared.
    tab.evaluate("""() => {
        const status = document.querySelector("#review-status");
        const tap = () => status.textContent.includes("3 more") && document.querySelector("#accept").click();
        new MutationObserver(() => setTimeout(tap)).observe(status, {childList: true});
    }""")
    press(tab, "Accept")
    watch.expect("404")
    store.delete(TASK, names[2])
    for rest in ("3 more to review.", "1 more to review, 1 skipped.", "No more to review, 2 skipped."):
        expect(judge.status).to_contain_text(rest)
        press(tab, "Skip")
    expect(judge.status).to_have_text("3 skipped. There are no others to review.")
    expect(judge.alert).to_be_hidden()
    assert [row.id for row in store.rows(TASK, "PENDING")] == [names[1], *names[3:]]


def test_the_page_for_reviewers_is_not_found_for_others(see, site):
    page = see()
    page.page.goto(f"{site.url}/#feedback")
    page.page.reload()
    expect(page.page.get_by_role("heading", name="Detect objects in an image")).to_be_visible()


def test_nothing_is_cut_off_on_the_narrowest_screen(correcting, site):
    """The width is 320 CSS pixels, with the additional link for reviewers."""
    page = correcting(person=site.reviewer, viewport={"width": 320, "height": 640})
    assert page.page.evaluate("() => document.documentElement.scrollWidth") <= 320
    page.page.get_by_role("link", name="Feedback", exact=True).click()
    page.status.filter(has_not_text="Looking").wait_for()
    assert page.page.evaluate("() => document.documentElement.scrollWidth") <= 320
