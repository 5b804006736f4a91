"""A link to an embedded cloud that breaks."""

import socket
import threading
from contextlib import suppress
from typing import Final
from urllib.parse import urlsplit

HOST: Final = "127.0.0.1"


class BreakingLink:
    """Relays connections to the port of `url` on the loopback,
    and cuts each when it has carried `most` bytes in one direction.

    It replaces the port in what passes, so presigned URLs lead through it, too, and keep a valid signature.
    """

    def __init__(self, url: str, most: int) -> None:
        self._cloud = urlsplit(url).port or 0
        self._most = most
        self._server = socket.create_server((HOST, 0))
        self._port = self._server.getsockname()[1]
        if len(str(self._port)) != len(str(self._cloud)):
            raise ValueError(
                f"ports {self._port} and {self._cloud} differ in length, which would change that of messages"
            )
        self.breaks = 0
        self.carried = {"up": 0, "down": 0}
        threading.Thread(target=self._accept, daemon=True).start()

    def divert(self, text: str) -> str:
        """Return the text with the link's port instead of the cloud's."""
        return text.replace(f":{self._cloud}", f":{self._port}")

    def close(self) -> None:
        """Accept no more connections."""
        self._server.close()

    def _accept(self) -> None:
        with suppress(OSError):  # closed
            while True:
                client = self._server.accept()[0]
                threading.Thread(target=self._relay, args=(client,), daemon=True).start()

    def _relay(self, client: socket.socket) -> None:
        with client, socket.create_connection((HOST, self._cloud)) as cloud:
            down = threading.Thread(
                target=self._copy, args=("down", cloud, client, self._cloud, self._port), daemon=True
            )
            down.start()
            self._copy("up", client, cloud, self._port, self._cloud)
            down.join()

    def _copy(self, direction: str, source: socket.socket, sink: socket.socket, old: int, new: int) -> None:
        count = 0
        with suppress(OSError):  # the other direction has been cut
            while count < self._most and (piece := source.recv(1 << 18)):
                count += len(piece)
                self.carried[direction] += len(piece)
                for host in (HOST, "localhost"):
                    piece = piece.replace(f"{host}:{old}".encode(), f"{host}:{new}".encode())
                sink.sendall(piece)
        self.breaks += count >= self._most
        for end in (source, sink):
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
