from tests.helpers.browser.site import program

__all__ = ["program"]  # a fixture that builds the task's program before a demo is timed
