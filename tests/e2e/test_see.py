"""Take an image and detect its objects."""

import re

import pytest
from PIL import Image
from playwright.sync_api import expect

from edgetrain.cli.demos.photographs import PHOTOGRAPHS
from tests.helpers.browser.page import overlap
from tests.helpers.browser.site import PASSWORD, PHONE


def test_sign_in_take_an_image_sign_out(site, visit):
    """Use the real sign-in page, and a camera that shows a photograph of a person."""
    page = visit()
    page.sign_in(site.person, PASSWORD)
    assert page.page.url == f"{page.url}#detection"  # the URL has neither code nor state
    page.use_camera()
    page.take()
    assert page.wait_until_found().startswith("Found: person")
    (person,) = page.seen()
    assert person.score > 0.5
    page.page.get_by_role("button", name="Sign out").click()
    expect(page.page.get_by_role("button", name="Sign in", exact=True)).to_be_visible()
    page.page.reload()
    expect(page.page.get_by_role("button", name="Sign in", exact=True)).to_be_visible()


def test_the_first_sign_in_chooses_a_password(site, visit):
    idp = site.api.cloud.connection.client("cognito-idp")
    pool = site.api.outputs.require("user_pool_id")
    idp.admin_create_user(
        UserPoolId=pool, Username="grace", TemporaryPassword="Temporary-12345", MessageAction="SUPPRESS"
    )
    page = visit()
    page.sign_in("grace", "Temporary-12345", new_password=PASSWORD)
    assert idp.admin_get_user(UserPoolId=pool, Username="grace")["UserStatus"] == "CONFIRMED"


def test_a_wrong_password_stays_at_the_sign_in_page(site, visit):
    page = visit()
    page.page.get_by_role("button", name="Sign in", exact=True).click()
    page.page.get_by_label("Name or e-mail address").fill(site.person)
    page.page.get_by_label("Password", exact=True).fill("Not-the-password-1")
    page.page.get_by_role("button", name="Sign in").click()
    expect(page.alert).to_have_text("Incorrect username or password.")


def test_a_reload_stays_signed_in(see):
    page = see()
    page.page.reload()
    expect(page.page.get_by_role("button", name="Use the camera")).to_be_visible()


@pytest.mark.parametrize("name", PHOTOGRAPHS)
def test_a_chosen_file(see, image_files, name):
    page = see()
    page.choose(image_files[name])
    found = page.wait_until_found()
    assert found.startswith(f"Found: {PHOTOGRAPHS[name].lower()}")
    best = page.seen()[0]
    assert (best.what, best.score > 0.5) == (PHOTOGRAPHS[name].lower(), True)
    assert len(page.boxes()) == len(page.seen())


def test_service_and_device_agree(see, image_files):
    """The same model processes the same pixels in Python behind the API and in the browser.

    Labels and boxes must agree.
    """
    page = see()
    page.choose(image_files["chelsea"])
    page.wait_until_found()
    page.run_on_this_device()
    page.page.get_by_role("slider", name="Minimum score").fill("30")
    for name, label in PHOTOGRAPHS.items():
        page.choose(image_files[name])
        page.agreement.wait_for()
        page.show_boxes_of("service")
        by_service = page.seen()
        service_boxes = page.boxes()
        page.show_boxes_of("this device")
        by_device = page.seen()
        device_boxes = page.boxes()
        assert by_service[0].what == label.lower()
        assert [detection.what for detection in by_device] == [detection.what for detection in by_service]
        for one, other in zip(by_service, by_device, strict=True):
            assert other.score == pytest.approx(one.score, abs=0.021)  # the page rounds both to hundredths
        assert min(overlap(*pair) for pair in zip(service_boxes, device_boxes, strict=True)) > 0.95
        assert page.agreement.inner_text().startswith("Service and device agree on ")
        for time in ("#time-service", "#time-device"):
            assert re.fullmatch(r"\d+ ms|\d+\.\d s", page.page.locator(time).inner_text())


def test_the_model_is_fetched_once(see, image_files, watch):
    page = see()
    page.choose(image_files["chelsea"])
    page.wait_until_found()
    page.run_on_this_device()
    page.page.reload()
    page.choose(image_files["chelsea"])
    page.agreement.wait_for()  # the switch is still on
    assert len([url for url in watch.requests if "/model.tflite?" in url]) == 1


def test_a_turned_photograph_is_upright(see, image_files, tmp_path):
    """A phone held upright stores rotated pixels with an orientation tag."""
    upright = Image.open(image_files["coffee"])
    exif = Image.Exif()
    exif[0x0112] = 6
    turned = tmp_path / "turned.jpg"
    upright.transpose(Image.Transpose.ROTATE_90).save(turned, quality=95, exif=exif)
    page = see()
    page.choose(turned)
    assert page.wait_until_found().startswith("Found: coffee cup")
    size = page.page.get_by_role("img", name="Your image").bounding_box()
    assert size["width"] / size["height"] == pytest.approx(upright.width / upright.height, rel=0.02)


def test_a_large_photograph_is_scaled_in_the_browser(see, image_files, tmp_path):
    large = tmp_path / "large.jpg"
    Image.open(image_files["chelsea"]).resize((4_200, 2_794)).save(large, quality=90)
    page = see()
    page.choose(large)
    assert page.wait_until_found().startswith("Found: cat")
    assert "from 4200 x 2794 to 4096 x" in page.page.get_by_role("note").inner_text()


def test_an_image_in_which_nothing_is_found(see, tmp_path):
    plain = tmp_path / "plain.png"
    Image.new("RGB", (400, 300), (120, 130, 140)).save(plain)
    page = see()
    page.choose(plain)
    page.status.filter(has_text="No objects detected.").wait_for()
    assert page.seen() == []


def test_the_minimum_score_hides(see, image_files):
    page = see()
    page.choose(image_files["chelsea"])
    page.wait_until_found()
    page.page.get_by_role("slider", name="Minimum score").fill("95")
    page.status.filter(has_text="Nothing above the minimum score").wait_for()
    assert page.boxes() == []


def test_on_a_phone_the_camera_works_too(see):
    page = see(viewport=PHONE, has_touch=True, is_mobile=True, device_scale_factor=2)
    page.use_camera()
    page.take()
    assert page.wait_until_found().startswith("Found: person")
    wide = page.page.evaluate("() => [document.documentElement.scrollWidth, innerWidth]")
    assert wide[0] <= wide[1]


def test_the_device_is_switched_off_during_a_detection(see, image_files):
    """The service continues. Here, the model on this device stops answering."""
    page = see()
    page.choose(image_files["chelsea"])
    page.wait_until_found()
    page.run_on_this_device()
    page.page.evaluate("""() => {
        const send = Worker.prototype.postMessage;
        Worker.prototype.postMessage = function (message, moved) {
            if (message.do !== "detect") send.call(this, message, moved);
        };
    }""")
    page.choose(image_files["astronaut"])
    page.page.get_by_role("switch", name="On this device").click()
    assert page.wait_until_found().startswith("Found: person")
