"""Choose between several detectors."""

from playwright.sync_api import expect

from edgetrain.cli.demos.see_page import open_tab
from edgetrain.operating.feedback import connect_feedback
from tests.helpers.browser.detectors import serve_other_detector
from tests.helpers.browser.keyboard import tab_to
from tests.helpers.browser.page import overlap


def test_a_detector_that_waits_for_its_model_is_not_offered(see, image_files):
    """Every deployment begins in this state, and it must not cause console messages."""
    page = see()
    page.page.wait_for_load_state("networkidle")  # otherwise the response could belong to the previous page load
    with page.page.expect_response("**/labels/detection") as asked:
        page.page.reload()
    assert asked.value.json()["version"] is None
    page.choose(image_files["chelsea"])
    page.wait_until_found()
    expect(page.detector).to_be_hidden()


def test_the_chosen_detector_is_used(site, see, image_files, second_detector):
    """The choice applies to the service and to the device, to boxes, names and corrections, and to the next visit."""
    page = see()
    page.choose(image_files["chelsea"])
    assert page.wait_until_found().startswith("Found: cat")
    (first,) = page.boxes()
    assert page.detector.locator("option").all_inner_texts() == [
        "objects: bicycle, boot, ...",
        "detection: other bicycle, other boot, ...",
    ]

    tab_to(page.page, page.detector)
    page.page.keyboard.type(second_detector)
    page.status.filter(has_text="Found: other cat").wait_for()
    other = page.boxes()[0]
    assert overlap(first, other) < 0.5

    page.run_on_this_device()
    assert page.agreement.inner_text().startswith("Service and device agree on ")
    page.detector.select_option("objects")
    page.agreement.wait_for()
    page.show_boxes_of("this device")
    assert page.wait_until_found().startswith("Found: cat")
    assert overlap(first, page.boxes()[0]) > 0.95
    page.detector.select_option(second_detector)
    page.agreement.wait_for()
    assert page.wait_until_found().startswith("Found: other cat")
    assert overlap(other, page.boxes()[0]) > 0.95

    page.correct()
    page.page.get_by_role("button", name="Send").click()
    page.status.filter(has_text="Thank you").wait_for()
    store = connect_feedback(site.api.cloud.connection)
    (row,) = store.rows(second_detector, "PENDING")
    assert row.labels[row.objects[0][0]] == "Other Cat"
    store.review(second_detector, row.id, "REJECTED", reviewed_at="2026-01-01T00:00:00+00:00")

    page.page.reload()
    expect(page.detector).to_have_value(second_detector)
    page.choose(image_files["chelsea"])
    assert page.wait_until_found().startswith("Found: other cat")


def test_the_slider_follows_the_detector_until_the_user_moves_it(see, image_files):
    page = see()
    labels = {"task": "objects", "version": 1, "labels": ["thing"] * 23, "min_score": 0.8}
    page.page.route("**/labels/objects", lambda route: route.fulfill(json=labels))
    page.page.reload()
    page.choose(image_files["chelsea"])
    page.wait_until_found()
    slider = page.page.get_by_role("slider", name="Minimum score")
    expect(slider).to_have_value("80")
    slider.fill("95")
    page.status.filter(has_text="Nothing above the minimum score").wait_for()
    expect(slider).to_have_value("95")


def test_coco_is_used_when_it_arrives_and_this_device_runs_the_small_detector(site, see, image_files):
    """A copy of the small detector takes DETR's place on the shared endpoint, and is listed with DETR's size."""

    def enlarge(route):
        listed = route.fetch().json()
        route.fulfill(json=listed | {"files": [file | {"size": 61_000_000} for file in listed["files"]]})

    def send_correction():
        page.correct()
        with page.page.expect_response("**/api/feedback") as sent:
            page.page.get_by_role("button", name="Send").click()
        page.status.filter(has_text="Thank you").wait_for()
        return sent.value.json()

    page = see(person=site.reviewer)
    page.page.route("**/models/coco/1/download", enlarge)
    advice = page.page.get_by_text("edgetrain setup --coco")
    about = page.page.locator("#detector-about")
    expect(advice).to_be_visible()
    expect(about).to_contain_text("Detector objects, version 1: 23 classes")
    page.choose(image_files["chelsea"])
    assert page.wait_until_found().startswith("Found: cat")
    with serve_other_detector(site, "coco"):
        page.page.evaluate("() => dispatchEvent(new Event('online'))")  # ends the pause before the next check
        page.status.filter(has_text="Found: other cat").wait_for()
        expect(advice).to_be_hidden()
        expect(about).to_contain_text("other bicycle, other book")

        page.page.reload()
        page.choose_sample("Astronaut")
        assert page.wait_until_found().startswith("Found: other person")
        page.run_on_this_device()
        expect(page.page.locator("#device-status")).to_contain_text('runs the small detector "objects"')
        expect(page.page.get_by_role("button", name="Download coco (61 MB)")).to_be_visible()
        expect(page.agreement).to_contain_text("they are not compared")
        of_service = send_correction()
        page.show_boxes_of("this device")
        expect(about).to_contain_text("Detector objects")
        of_device = send_correction()
        assert (of_service["task"], of_device["task"]) == ("coco", "objects")

        store = connect_feedback(site.api.cloud.connection)
        store.review("objects", of_device["id"], "REJECTED", reviewed_at="2026-01-01T00:00:00+00:00")
        open_tab(page.page, "Feedback")
        page.page.get_by_role("button", name="Reject").click()
        expect(page.page.get_by_text("There are no corrections to review.")).to_be_visible()
        assert [row.id for row in store.rows("coco", "REJECTED")] == [of_service["id"]]
