"""Run a command, and adopt its orphans on Linux, so that their processor time counts:
`python reaper.py COMMAND ...`.
"""

import ctypes
import os
import signal
import sys

PR_SET_CHILD_SUBREAPER = 36


def main() -> None:
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    signal.signal(signal.SIGINT, lambda *_: None)  # the command gets Ctrl-C itself, and then stops its clouds
    child = os.posix_spawn(sys.argv[1], sys.argv[1:], os.environ)
    while (ended := os.wait())[0] != child:
        pass
    code = os.waitstatus_to_exitcode(ended[1])
    sys.exit(code if code >= 0 else 128 - code)


if __name__ == "__main__":
    main()
