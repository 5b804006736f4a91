"""The table of what can interrupt a user of the web app. A flow's test tries each row at each of its steps."""

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager

import pytest
from playwright.sync_api import Route

from tests.helpers.browser.page import TestedPage
from tests.helpers.browser.site import PASSWORD

#: Gets the page and its user's name. The interruption lasts for the block, and the user is signed in again after it.
Interruption = Callable[[TestedPage, str], AbstractContextManager[None]]


@contextmanager
def cut_network(page: TestedPage, _user: str) -> Iterator[None]:
    page.watch.expect("net::ERR_INTERNET_DISCONNECTED", "net::ERR_FAILED")
    page.page.context.set_offline(True)
    yield
    page.page.context.set_offline(False)


@contextmanager
def reload(page: TestedPage, _user: str) -> Iterator[None]:
    page.page.reload()
    page.page.get_by_role("button", name="Sign out").wait_for()
    yield


@contextmanager
def expire_session(page: TestedPage, user: str) -> Iterator[None]:
    """Let the API refuse the token. If the page has noticed that by the end of the block, its user signs in again."""
    page.watch.expect("401")
    api = re.compile(re.escape(page.url.rstrip("/")) + "/api/")

    def refuse(route: Route) -> None:
        route.fulfill(status=401, json={"message": "Unauthorized"})

    tab = page.page
    tab.route(api, refuse)
    yield
    tab.unroute(api, refuse)
    again = tab.get_by_role("button", name="Sign in again")
    if again.is_visible():
        again.click()
        tab.get_by_label("Name or e-mail address").fill(user)
        tab.get_by_label("Password", exact=True).fill(PASSWORD)
        tab.get_by_role("button", name="Sign in").click()
        tab.get_by_role("button", name="Sign out").wait_for()


INTERRUPTIONS: dict[str, Interruption] = {"no network": cut_network, "reload": reload, "expired": expire_session}


def at_every_step(steps: Iterable[str]) -> pytest.MarkDecorator:
    """Parametrise a test's arguments `step` and `interrupt` with all pairs of a flow's steps and the table's rows."""
    pairs = [pytest.param(step, row, id=f"{step}, {name}") for step in steps for name, row in INTERRUPTIONS.items()]
    return pytest.mark.parametrize(("step", "interrupt"), pairs)
