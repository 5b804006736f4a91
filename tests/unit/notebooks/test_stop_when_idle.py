"""Decide when a notebook instance is idle."""

from urllib.error import HTTPError, URLError

from notebooks.stop_when_idle import LOOK_SECONDS, last_activity, wait_until_idle

HALF_PAST = "1970-01-01T00:30:00.000000Z"


def session(state, last=HALF_PAST):
    return {"kernel": {"execution_state": state, "last_activity": last}}


def test_a_busy_kernel_keeps_it_however_silent():
    assert last_activity([session("idle"), session("busy")], before=0, now=9000) == 9000


def test_otherwise_the_latest_of_all_that_ran():
    earlier = session("idle", "1970-01-01T00:20:00.000000Z")
    assert last_activity([session("idle"), earlier, {"kernel": None}], before=600, now=9000) == 1800


def test_a_notebook_that_was_closed_has_been_open():
    assert last_activity([], before=8000, now=9000) == 8000


def looks_until_idle(*answers):
    """Return the number of polls before an instance stops that may be idle for two polls.

    The last response is repeated.
    """
    looks = 0

    def ask():
        nonlocal looks
        looks += 1
        answer = answers[min(looks, len(answers)) - 1]
        if isinstance(answer, Exception):
            raise answer
        return answer

    wait_until_idle(ask, 2 * LOOK_SECONDS, clock=lambda: 1e6 + LOOK_SECONDS * looks, sleep=lambda _seconds: None)
    return looks


def test_it_is_stopped_when_nothing_ran_for_long_enough():
    assert looks_until_idle([]) == 2
    assert looks_until_idle([session("busy")], [session("busy")], []) == 2 + 2


def test_a_missing_jupyter_is_idle_and_an_unclear_answer_is_not():
    assert looks_until_idle(URLError("refused")) == 2
    forbidden = HTTPError("https://localhost", 403, "Forbidden", None, None)
    assert looks_until_idle(forbidden, ValueError("a page to sign in"), []) == 2 + 2
