"""Helpers for tests of the tab Handwriting."""

from typing import Any

from playwright.sync_api import Request

from edgetrain.cli.demos.learn_page import LearnPage
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.cloud.player import TASK, Player


def start_open(player: Player, run_id: str, *, task: str = TASK, **run_input: Any) -> str:
    """Start a run, and wait until its first round accepts browsers."""
    run = player.start(run_id, task=task, rounds=1, device_wait_seconds=120, **run_input)
    wait_until_open(player, run_id, task)
    return run


def wait_until_open(player: Player, run_id: str, task: str = TASK) -> None:
    """Wait until a round accepts browsers. A browser that asks earlier only retries after half a minute."""
    eventually(lambda: player.federation.tickets.opened(task, run_id), f"{run_id} has an open round", pause=LONG_PAUSE)


def requests_of(page: LearnPage, *methods: str) -> list[Request]:
    """Record the page's requests from now on."""
    made: list[Request] = []
    page.page.on("request", lambda request: made.append(request) if request.method in methods else None)
    return made
