"""Errors are shown with a helpful message. Their causes are real, if a single machine can produce them."""

import pytest
from playwright.sync_api import expect

from tests.helpers.browser.site import PASSWORD
from tests.helpers.cloud.session import throttled_function, throttled_route

DETECT = "POST /detections"


def test_no_camera(see, blind):
    page = see(on=blind)
    page.page.get_by_role("button", name="Use the camera").click()
    assert page.message() == "No camera was found. Connect one, or choose an image instead."


def test_camera_denied(see):
    page = see(permissions=[])
    page.page.get_by_role("button", name="Use the camera").click()
    assert page.message().startswith("This page may not use the camera. Allow it in the browser's settings")


def test_offline_and_back(see, image_files, watch):
    watch.expect("net::ERR_INTERNET_DISCONNECTED")
    page = see()
    page.page.context.set_offline(True)
    page.choose(image_files["chelsea"])
    assert page.message() == "You are offline. Connect to the internet and try again."
    page.page.context.set_offline(False)
    page.page.get_by_role("button", name="Try again").click()
    assert page.wait_until_found().startswith("Found: cat")
    expect(page.alert).to_be_hidden()


def test_a_file_that_is_too_large(see, tmp_path):
    large = tmp_path / "film.jpg"
    with large.open("wb") as file:
        file.truncate(81_000_000)
    page = see()
    page.choose(large)
    assert page.message().startswith("This file is too large")


def test_a_file_that_is_no_image(see, tmp_path):
    text = tmp_path / "letter.jpg"
    text.write_text("Dear Sir or Madam")
    page = see()
    page.choose(text)
    assert page.message() == "This file is not an image that the browser can read. Choose a JPEG or PNG."


def test_the_session_is_over(see, watch):
    """The service rejects the token, here because of its signature. The page says so before an image is taken."""
    watch.expect("401")

    def spoil(kept):
        kept["access"] = kept["access"][:-8] + "AAAAAAAA"

    page = see(spoil)
    assert page.message() == "Your session has expired. Sign in again, then repeat the last step."
    page.page.get_by_role("button", name="Sign in again").click()
    expect(page.page.get_by_label("Password", exact=True)).to_be_visible()


def test_an_account_that_may_not_detect(site, visit, image_files, watch, new_context):
    """If users sign in without the API's scopes, the gateway rejects their tokens everywhere."""
    watch.expect("403")
    context = new_context()

    def without_scopes(route):
        answer = route.fetch()
        config = answer.json()
        config["signIn"]["scopes"] = ["openid"]
        route.fulfill(response=answer, json=config)

    context.route("**/config.json", without_scopes)
    page = visit(context=context)
    page.sign_in(site.person, PASSWORD)
    page.choose(image_files["chelsea"])
    assert page.message().startswith("Your account may not do this.")


def test_too_many_requests(site, see, image_files, watch):
    watch.expect("429")
    page = see()
    with throttled_route(site.api, DETECT):
        page.choose(image_files["chelsea"])
        assert page.message() == "Too many requests at once. Try again in a moment."
    page.page.get_by_role("button", name="Try again").click()
    assert page.wait_until_found().startswith("Found: cat")


def test_the_service_is_busy(site, see, image_files, watch):
    watch.expect("503")
    page = see()
    with throttled_function(site.api, "Predictions"):
        page.choose(image_files["chelsea"])
        assert page.message() == "The service is busy. Try again in a moment."
    page.page.get_by_role("button", name="Try again").click()
    assert page.wait_until_found().startswith("Found: cat")


def test_the_service_gives_a_retry_time(see, image_files, watch):
    watch.expect("503")
    page = see()
    refusal = {"error": {"code": "endpoint_unavailable", "message": "the endpoint does not respond"}}
    page.page.route(
        "**/api/detections*", lambda route: route.fulfill(status=503, headers={"Retry-After": "7"}, json=refusal)
    )
    page.choose(image_files["chelsea"])
    assert page.message() == "The service is busy. Try again in 7 seconds."


def test_a_cold_start_is_explained_and_outlasted(see, watch):
    watch.expect("503")
    page = see()
    refusal = {"error": {"code": "too_slow", "message": "no response within 25 seconds"}}
    page.page.route(
        "**/api/detections*", lambda route: route.fulfill(status=503, headers={"Retry-After": "1"}, json=refusal)
    )
    page.choose_sample("Astronaut")
    explanation = page.page.get_by_text("the endpoint has to start")
    expect(explanation).to_be_visible()
    page.page.unroute("**/api/detections*")
    assert page.wait_until_found().startswith("Found: person")
    expect(explanation).to_be_hidden()
    expect(page.alert).to_be_hidden()


def test_a_model_that_is_not_the_published_one(see, image_files):
    """A single bit of ten million differs, so the page discards the file."""
    page = see()

    def alter(route):
        answer = route.fetch()
        body = bytearray(answer.body())
        body[len(body) // 2] ^= 1
        route.fulfill(response=answer, body=bytes(body))

    page.page.route("**/model.tflite?*", alter)
    page.page.get_by_role("switch", name="On this device").click()
    expect(page.page.locator("#device-status")).to_contain_text(
        "No model runs on this device. The downloaded model is not the published one (its SHA-256 differs)"
    )
    page.page.unroute("**/model.tflite?*")
    page.page.get_by_role("button", name="Load the model again").click()
    expect(page.page.locator("#device-status")).to_contain_text("Model version 1 runs on this device")


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        ({"status": 404, "body": ""}, "This page is not set up: config.json is missing (404)."),
        ({"status": 200, "body": "{}"}, "This page is not set up: config.json is wrong"),
        ({"status": 200, "body": "<html>"}, "This page is not set up: config.json is wrong (not JSON)"),
    ],
)
def test_a_page_that_is_not_set_up(visit, watch, new_context, answer, words):
    watch.expect("404")
    context = new_context()
    context.route("**/config.json", lambda route: route.fulfill(**answer))
    page = visit(context=context)
    message = page.message()
    assert message.startswith(words)
    assert message.endswith("Publish it with: edgetrain web publish")


def test_an_answer_of_a_sign_in_that_was_not_started_here(site, visit):
    page = visit()
    page.page.goto(f"{site.url}/?code=stolen&state=made-up")
    assert page.message() == "This sign-in was not started on this page, or has expired. Sign in again."
    assert page.page.evaluate("() => location.search") == ""
