"""The web app's main flows in Firefox and WebKit. Each test leaves an image of the screen in `build/platforms/`."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from PIL import ImageGrab

from edgetrain.cli.demos.photographs import photograph
from edgetrain.operating.setup.pretrained import register_first_detector
from edgetrain.operating.setup.web_site import publish_site
from edgetrain.operating.users.accounts import invite
from edgetrain.operating.users.sign_in import connect_sign_in
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.player import TASK, Player
from tests.helpers.cloud.session import Cloud, say
from tests.helpers.cloud.shell import Shell
from tests.helpers.platforms.drivers import BROWSERS, PATIENCE_SECONDS, screen
from tests.helpers.platforms.masked_runs import check_masked_round, open_masked_round
from tests.helpers.platforms.tab import Tab

# The first test also waits for the deployment and the web app's build.
pytestmark = pytest.mark.timeout(1200)

IMAGES = Path(__file__).parents[2] / "build" / "platforms"
PASSWORD = "Correct-horse-battery-1"


@pytest.fixture(scope="module")
def url(cloud: Cloud) -> str:
    register_first_detector(cloud.federation, say)
    return publish_site(cloud.connection, say).url


@pytest.fixture(scope="module")
def display() -> Iterator[str]:
    with screen() as name:
        yield name


@pytest.fixture(scope="module", params=BROWSERS)
def signed_in(request, display: str, cloud: Cloud, url: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tab]:
    """Start a browser, and sign in as a new operator."""
    name = request.param
    invite(connect_sign_in(cloud.connection), name, password=PASSWORD, groups=["operators"])
    with BROWSERS[name](display, tmp_path_factory.mktemp(name)) as send:
        tab = Tab(name, send)
        tab.sign_in(url, name, PASSWORD)
        yield tab


@pytest.fixture
def tab(signed_in: Tab, display: str, request) -> Iterator[Tab]:
    """Return the browser's tab. An uncaught error or a violation of the policy fails the test."""
    yield signed_in
    IMAGES.mkdir(parents=True, exist_ok=True)
    ImageGrab.grab(xdisplay=display).save(IMAGES / f"{signed_in.browser}-{request.node.originalname}.png")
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
    (image := tmp_path / "cat.jpg").write_bytes(photograph("chelsea"))
    tab.click("#entries a[href='#detection']")
    tab.wait("#workbench")
    tab.type("#file", str(image))
    tab.wait("#status", "Found:")
    assert tab.text("#found .what") == "cat"
    tab.click("#on-device")
    agreement = re.match(r"Service and device agree on .* overlap by (\d+)", tab.wait("#agreement"))
    assert agreement, tab.text("#agreement")
    assert int(agreement[1]) > 95
    tab.click("#source-device")
    assert tab.text("#found .what") == "cat"


def test_drawings_train_a_masked_round(tab: Tab, player: Player) -> None:
    tab.click("#entries a[href='#detection']")
    tab.click("#sections a[href='#handwriting']")
    for digit in "1717":
        tab.draw(digit)
    run = open_masked_round(player, tab.browser)
    tab.click("#join")
    tab.wait("#round-ended", "Round 1: your update counts")
    tab.click("#sent-updates summary")
    tab.wait("#sent-updates", "Random numbers were added")
    check_masked_round(player, run, tab.browser, "browser")
    tab.wait("#guess-words", "reads your last drawing as 7")  # which the model has just learned


def test_the_page_of_a_run(tab: Tab, finished: str) -> None:
    tab.click("#entries a[href='#runs']")
    tab.press(f"#at-watch table a[href='#runs/{finished}']")
    tab.wait("#run-status", "Finished after 2 rounds.")
    tab.wait("#played-rounds tr:nth-child(2)")
    assert "masked" in tab.text("#run-badges")
    assert tab.script("return document.querySelector('#at-watch .chart polyline').getBoundingClientRect().width") > 100


def test_a_model_and_its_origin(tab: Tab, finished: str) -> None:
    tab.script("location.hash = arguments[0]", f"#models/{TASK}")
    tab.press(f"#at-task tr:has(a[href='#runs/{finished}']) button[aria-label^=Details]")
    assert finished in tab.wait("#at-task", "Lineage")


def test_a_device_is_enrolled_and_revoked(tab: Tab, cloud: Cloud, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("EDGETRAIN_DEVICE_DIR", str(tmp_path))
    name = f"porch-{tab.browser}"
    shell = Shell(cloud.data_dir)
    tab.click("#entries a[href='#devices']")
    tab.click("#at-devices button.primary")
    tab.answer(name)
    shell.run(*shlex.split(tab.wait("dialog pre"))[1:])
    tab.click("dialog .actions button:last-child")
    tab.click("#at-devices [role=search] [type=submit]")
    tab.click(f"button[aria-label='Revoke {name}']")
    tab.answer(name)
    tab.wait("#roster-status", f"{name} is revoked.")


def test_the_problems_of_a_page_are_noticed(tab: Tab) -> None:
    """Otherwise the other tests would pass in spite of them."""
    tab.script(
        "reportError(new Error('on purpose')); "
        "document.head.append(Object.assign(document.createElement('script'), {text: '1'}))"
    )
    eventually(lambda: tab.script("return window.problems.length") == 2, "both are recorded", PATIENCE_SECONDS)
    assert sorted(problem.partition(":")[0] for problem in tab.problems()) == ["script-src-elem", "uncaught"]
