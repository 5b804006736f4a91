"""The published web app of the session's cloud, users, and a browser in which every console message fails a test."""

import json
import time
import uuid
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path
from typing import Any

import pytest
import soundfile
from playwright.sync_api import Browser, BrowserContext, expect

from edgetrain import keys
from edgetrain.cli.browser import browser
from edgetrain.cli.demos.photographs import PHOTOGRAPHS, photograph
from edgetrain.contracts import DataIndex, DatasetPointer
from edgetrain.importing.client_tests import hold_out
from edgetrain.operating.setup.pretrained import register_first_detector
from edgetrain.operating.setup.web_site import publish_site
from edgetrain.operating.users.accounts import invite
from edgetrain.operating.users.sign_in import connect_sign_in
from edgetrain.storage.base import read_record
from tests.helpers.browser.detectors import serve_other_detector
from tests.helpers.browser.page import TestedPage, Watch
from tests.helpers.browser.site import DESKTOP, PASSWORD, PATIENCE_MS, TOKENS, Open, Site, play_tones, program, refresh
from tests.helpers.cloud.player import TASK, Player
from tests.helpers.cloud.session import DeployedApi, say

__all__ = ["program"]  # fixtures

expect.set_options(timeout=PATIENCE_MS)

#: Signs in a tab once. Later changes of the tokens by the page are kept.
SEED = """(() => {
    if (location.origin !== %s || sessionStorage.getItem("seeded")) return;
    sessionStorage.setItem("seeded", "1");
    sessionStorage.setItem(%s, %s);
})()"""

NewContext = Callable[..., BrowserContext]


@pytest.fixture(scope="session")
def site(api: DeployedApi) -> Site:
    connection = api.cloud.connection
    register_first_detector(api.cloud.federation, say)
    url = publish_site(connection, say).url
    person = "ada@example.org"
    made = Site(api, url, person)
    invite(connect_sign_in(connection), "ada", email=person, password=PASSWORD)
    invite(connect_sign_in(connection), made.reviewer, password=PASSWORD, groups=["reviewers"])
    invite(connect_sign_in(connection), made.admin, password=PASSWORD, groups=["admins"])
    invite(connect_sign_in(connection), made.operator, password=PASSWORD, groups=["operators"])
    return made


@pytest.fixture(scope="module")
def learner(site: Site) -> str:
    """Return a separate user for the module, because only a few new browsers per day may join for one user."""
    name = f"learner-{uuid.uuid4().hex[:8]}"
    invite(connect_sign_in(site.api.cloud.connection), name, password=PASSWORD)
    return name


@pytest.fixture(scope="session")
def player(site: Site) -> Player:
    """Return a player with twelve clients of digits, each with test data."""
    made = Player.with_program(site.api.cloud)
    made.data(clients=12, seed=3)
    hold_out(made.federation, TASK, share=0.2, seed=1)
    return made


@pytest.fixture
def unsound(player: Player) -> Iterator[str]:
    """Corrupt the data of one client during the test, and return its name."""
    data = player.federation.data
    pointer = read_record(data, keys.dataset_pointer(TASK), DatasetPointer)
    victim = read_record(data, pointer.index_key, DataIndex).clients[0]
    body = data.get(victim.key)
    data.put(victim.key, b"not what was imported")
    yield victim.client
    data.put(victim.key, body)


@pytest.fixture(scope="module")
def second_detector(site: Site) -> Iterator[str]:
    """Serve another task while a module's tests run."""
    with serve_other_detector(site, "detection"):
        yield "detection"


@pytest.fixture(scope="session")
def seeing(program: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Browser]:
    """Start a browser whose camera shows a person, and whose microphone hears tones."""
    soundfile.write(tones := tmp_path_factory.mktemp("microphone") / "tones.wav", play_tones(48_000), 48_000)
    options = [f"--use-file-for-fake-audio-capture={tones}"]
    with browser(program, camera=photograph("astronaut"), options=options) as running:
        yield running


@pytest.fixture(scope="session")
def blind(program: str, seeing: Browser) -> Iterator[Browser]:
    """Start a browser without a camera. (Playwright can drive all browsers of a process from one place only.)"""
    running = seeing.browser_type.launch(executable_path=program)
    yield running
    running.close()


@pytest.fixture(scope="session")
def image_files(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """Write the photographs to files."""
    folder = tmp_path_factory.mktemp("pictures")
    written = {name: folder / f"{name}.jpg" for name in PHOTOGRAPHS}
    for name, path in written.items():
        path.write_bytes(photograph(name))
    return written


@pytest.fixture
def watch() -> Watch:
    return Watch()


@pytest.fixture
def new_context(seeing: Browser, watch: Watch) -> Iterator[NewContext]:
    """Return a function that creates monitored contexts. Afterwards, unexpected console messages fail the test."""
    made: list[BrowserContext] = []

    def new(on: Browser = seeing, **options: Any) -> BrowserContext:
        # Playwright's routes do not see requests of service workers, so they are blocked,
        # except in tests of the offline page.
        usual = {"viewport": DESKTOP, "permissions": ["camera"], "service_workers": "block"}
        usual["reduced_motion"] = (
            "reduce"  # a page that waits would be painted 60 times a second, without a graphics card
        )
        context = on.new_context(**{**usual, **options})
        context.set_default_timeout(PATIENCE_MS)
        watch.start(context)
        made.append(context)
        return context

    yield new
    broken = [
        violation
        for context in made
        for page in context.pages
        for violation in page.evaluate("() => window.__violations ?? []")
    ]
    for context in made:
        context.close()
    assert watch.errors == []
    assert watch.strangers() == []
    assert broken == []


@pytest.fixture(scope="session")
def tokens_of(site: Site, seeing: Browser) -> Callable[[str], str]:
    """Return a function that signs a user in on the real sign-in page, and returns the tokens that the page stores."""

    @cache
    def sign_in(name: str) -> str:
        context = seeing.new_context(permissions=["camera"])
        context.set_default_timeout(PATIENCE_MS)
        page = TestedPage(context.new_page(), site.url, Watch())
        page.open()
        page.sign_in(name, PASSWORD)
        kept: str = page.page.evaluate(f"() => sessionStorage.getItem('{TOKENS}')")
        context.close()
        return kept

    return sign_in


@pytest.fixture
def visit(site: Site, watch: Watch, new_context: NewContext) -> Open:
    """Return a function that opens the page without signing in,
    in an existing context or a new one with these options.
    """

    def go(context: BrowserContext | None = None, **options: Any) -> TestedPage:
        page = TestedPage((context or new_context(**options)).new_page(), site.url, watch)
        page.open()
        return page

    return go


@pytest.fixture
def see(site: Site, tokens_of: Callable[[str], str], watch: Watch, new_context: NewContext) -> Open:
    """Return a function that opens the page for a user who has just signed in (default: `site.person`)."""

    def go(
        changed: Callable[[dict[str, Any]], None] = lambda _: None, *, person: str = site.person, **options: Any
    ) -> TestedPage:
        kept = json.loads(tokens_of(person))
        if "error" in (fresh := refresh(site, kept["refresh"])):  # an earlier test's page has revoked it
            tokens_of.cache_clear()
            kept = json.loads(tokens_of(person))
            fresh = refresh(site, kept["refresh"])
        kept |= {"access": fresh["access_token"], "expires": (time.time() + fresh["expires_in"]) * 1000}
        changed(kept)
        context = new_context(**options)
        context.add_init_script(SEED % (json.dumps(site.url), json.dumps(TOKENS), json.dumps(json.dumps(kept))))
        page = TestedPage(context.new_page(), site.url, watch)
        page.open()
        # The app fetches its settings after the page has loaded, and shows one of these when it has started.
        page.page.locator("#welcome:visible, #sign-out:visible").wait_for()
        return page

    return go
