"""Stand in for `edgetrain`, and let server.py run the command: `python -S -I client.py SOCKET WORD ...`.

It passes on its streams, folder, variables and signals, and ends as the command does.
If it is killed, so is the command.
"""

import json
import os
import signal
import socket
import sys

PASSED_ON = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
MAX_ANSWER_BYTES = 64


def main() -> None:
    path, *words = sys.argv[1:]
    server = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    server.connect(path)
    order = {
        "words": words,
        "folder": os.getcwd(),  # noqa: PTH109  # pathlib would double the time of this program
        "variables": dict(os.environ),
        "umask": os.umask(0),
    }
    os.umask(order["umask"])
    socket.send_fds(server, [json.dumps(order).encode()], [0, 1, 2])
    pid = json.loads(server.recv(MAX_ANSWER_BYTES))
    if pid is None:
        os.execv(sys.executable, [sys.executable, "-m", "edgetrain.cli", *words])  # noqa: S606
    for number in PASSED_ON:
        signal.signal(number, lambda received, _frame: os.kill(pid, received))
    code = json.loads(server.recv(MAX_ANSWER_BYTES))
    if code < 0:
        if -code != signal.SIGKILL:
            signal.signal(-code, signal.SIG_DFL)
        signal.raise_signal(-code)
    sys.exit(code)


if __name__ == "__main__":
    main()
