"""Let tests send Ctrl-C and hang-ups to the processes that they start."""

import signal


def let_children_get_signals() -> None:
    """Ignore by a handler what this process was started to ignore (by `nohup`, or by `&` in a script).

    Children inherit ignored signals, but not handlers.
    """
    for number in (signal.SIGINT, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
