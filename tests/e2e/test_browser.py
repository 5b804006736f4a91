"""The options of the browser that demonstrations and tests drive."""

import re

from edgetrain.cli.browser import UNUSED_FEATURES


def disabled_features(browser):
    command = browser.new_browser_cdp_session().send("SystemInfo.getInfo")["commandLine"]
    return set(re.findall(r"--disable-features=(\S+)", command)[-1].split(","))


def test_features_that_playwright_disables_stay_disabled(seeing, blind):
    """Some of them contact other hosts. `blind` has Playwright's default options."""
    assert disabled_features(seeing) == disabled_features(blind) | set(UNUSED_FEATURES)
