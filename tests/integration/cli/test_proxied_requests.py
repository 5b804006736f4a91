"""Requests and downloads pass the chosen proxy, here a server on the loopback that is also their origin."""

import socket
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread
from types import SimpleNamespace

import pytest

from edgetrain.common.http import Connections
from edgetrain.errors import ApiUnavailable, SignInFailed
from edgetrain.operating.users.sign_in import Machine
from edgetrain.operating.users.tokens import ask_for_token


@pytest.fixture
def proxy(monkeypatch):
    """A proxy that notes the URL and the range of each request, and redirects those below `/moved`."""
    state = SimpleNamespace(asked=[])

    class Proxy(BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            state.asked.append((self.path, self.headers["Range"]))
            self.send_response(302 if "/moved" in self.path else 200)
            self.send_header("Location", f"{state.url}/file")
            self.end_headers()
            self.wfile.write(b"content")

        def do_POST(self):
            self.do_GET()

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Proxy) as server:
        state.url = f"http://127.0.0.1:{server.server_port}"
        monkeypatch.setattr("edgetrain.common.http.proxy_for", lambda _url: state.url)
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield state
        server.shutdown()


def test_a_download_follows_a_redirect_only_on_request(proxy):
    with Connections().download(f"{proxy.url}/moved", 3) as response:
        assert response.status == 302
    with Connections().download(f"{proxy.url}/moved", 3, follows_redirects=True) as response:
        assert response.read() == b"content"
    # Only a proxy is asked for a whole URL.
    assert proxy.asked == [(f"{proxy.url}/{path}", "bytes=3-") for path in ("moved", "moved", "file")]


def test_a_machines_secret_follows_no_redirect(proxy):
    machine = Machine(name="scanner", client_id="id", secret="secret", scopes=())
    with pytest.raises(SignInFailed, match="status 302"):
        ask_for_token(f"{proxy.url}/moved", machine)
    assert proxy.asked == [(f"{proxy.url}/moved/oauth2/token", None)]


def test_an_error_names_cause_and_remedy_and_no_signature():
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}/file?signature=secret"
        with pytest.raises(ApiUnavailable) as caught:
            Connections(remedy="start it").request("GET", url, {}, None)
    assert str(caught.value) == "127.0.0.1 does not respond (Connection refused): start it"
