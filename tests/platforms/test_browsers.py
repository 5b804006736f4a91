"""The web app's main flows in Firefox and WebKit. Each test leaves a picture of the screen in `build/platforms/`."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from PIL import ImageGrab

from edgetrain.cli.commands.up import furnish
from edgetrain.cli.demos.photographs import photograph
from edgetrain.sdk.sign_in import connect_sign_in
from edgetrain.sdk.users import invite
from tests.deployed_devices import enrolled_device
from tests.integration.federation.conftest import TASK, Player
from tests.platforms.drivers import BROWSERS, screen
from tests.platforms.masked_runs import check_masked_round, open_masked_round
from tests.platforms.tab import Tab
from tests.session_cloud import Cloud, say

# The first test also waits for the deployment and the web app's build.
pytestmark = pytest.mark.timeout(1200)

PICTURES = Path(__file__).parents[2] / "build" / "platforms"
PASSWORD = "Correct-horse-battery-1"


@pytest.fixture(scope="module")
def url(cloud: Cloud) -> str:
    return furnish(cloud.connection, say)


@pytest.fixture(scope="module")
def display() -> Iterator[str]:
    with screen() as name:
        yield name


@pytest.fixture(scope="module", params=BROWSERS)
def signed_in(request, display: str, cloud: Cloud, url: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tab]:
    """Start a browser, and sign in as a new admin."""
    name = request.param
    invite(connect_sign_in(cloud.connection), name, password=PASSWORD, groups=["admins"])
    with BROWSERS[name](display, tmp_path_factory.mktemp(name)) as send:
        tab = Tab(name, send)
        tab.sign_in(url, name, PASSWORD)
        yield tab


@pytest.fixture
def tab(signed_in: Tab, display: str, request) -> Iterator[Tab]:
    """Return the browser's tab. An uncaught error or a violation of the policy fails the test."""
    yield signed_in
    PICTURES.mkdir(parents=True, exist_ok=True)
    ImageGrab.grab(xdisplay=display).save(PICTURES / f"{signed_in.browser}-{request.node.originalname}.png")
    if signed_in.text("#notice-text"):  # it would also fail the next test
        signed_in.click("#notice-close")
    assert signed_in.problems() == []


@pytest.fixture(scope="module")
def finished(player: Player) -> str:
    """Return a masked run that has published a model."""
    ended = player.play("shown", rounds=2, clients_per_round=3, secure_aggregation=True)
    assert (ended.status, ended.cause) == ("SUCCEEDED", None)
    return "shown"


def test_service_and_device_detect_the_same_cat(tab: Tab, tmp_path: Path) -> None:
    (picture := tmp_path / "cat.jpg").write_bytes(photograph("chelsea"))
    tab.click("#to-see")
    tab.wait("#workbench")
    tab.type("#file", str(picture))
    tab.wait("#status", "Found:")
    assert tab.text("#found .what") == "cat"
    tab.click("#on-device")
    agreement = re.match(r"Service and device agree on .* overlap by (\d+)", tab.wait("#agreement"))
    assert agreement, tab.text("#agreement")
    assert int(agreement[1]) > 95
    tab.click("#source-device")
    assert tab.text("#found .what") == "cat"


def test_drawings_train_a_masked_round(tab: Tab, player: Player) -> None:
    tab.click("#to-learn")
    for digit in "1717":
        tab.draw(digit)
    run = open_masked_round(player, tab.browser)
    tab.click("#join")
    tab.wait("#round-ended", "Round 1: your update counts")
    assert tab.text("#sent-masked")
    check_masked_round(player, run, tab.browser, "browser")
