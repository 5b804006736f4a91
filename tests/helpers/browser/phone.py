"""`python -m tests.helpers.browser.phone`: perform the phone's steps of docs/tutorials/raspberry_pi.md,
after `edgetrain web share`.
"""

import signal
import subprocess
import sys

from edgetrain.cli.browser import browser, find_browser
from edgetrain.cli.demos.learn_page import LearnPage
from edgetrain.cli.demos.see_page import SeePage
from edgetrain.errors import NetworkMissing
from localcloud.nearby.addresses import own_address

ROUNDS = 3
PATIENCE_MS = 120_000


def main() -> int:
    """Draw, take part in all rounds, and print the page's messages."""
    share = subprocess.Popen(["edgetrain", "web", "share", "--host", host()], stdout=subprocess.PIPE, text=True)
    assert share.stdout is not None
    program = find_browser()
    assert program is not None
    try:
        with browser(program) as running:
            # Accept the unknown certificate, as the tutorial's reader does.
            context = running.new_context(
                viewport={"width": 360, "height": 740}, is_mobile=True, has_touch=True, ignore_https_errors=True
            )
            context.set_default_timeout(PATIENCE_MS)
            tab = SeePage(context.new_page(), share.stdout.readline().strip())
            tab.open()
            tab.sign_in("ada", "Learn-with-me-1")
            page = LearnPage(tab.page, by_finger=True)
            page.draw_all("0147")
            page.join.click()
            ended = page.page.get_by_text(f"Round {ROUNDS}: your update counts")
            ended.wait_for()
            sys.stdout.write(f"{ended.inner_text()}\nfrom {tab.page.url}\n")
    finally:
        share.send_signal(signal.SIGINT)
    return share.wait(PATIENCE_MS / 1000)


def host() -> str:
    """Return this machine's address, or the loopback address without a network."""
    try:
        return own_address()
    except NetworkMissing:
        return "127.0.0.1"


if __name__ == "__main__":
    sys.exit(main())
