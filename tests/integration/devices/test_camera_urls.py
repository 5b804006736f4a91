"""A camera's URL over sockets: authentication, redirects and certificates."""

import base64
import hashlib
import ssl
import threading
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from ipaddress import ip_address
from urllib.parse import quote
from urllib.request import parse_http_list, parse_keqv_list

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from edgetrain.clients.device.feeds import CameraUrl
from edgetrain.clients.device.video import without_password
from edgetrain.errors import ApiUnavailable

pytestmark = pytest.mark.essential
IMAGE = b"an image"


class Camera(BaseHTTPRequestHandler):
    """`/ALGORITHM` wants digest authentication (RFC 7616), `/ENCODING` basic authentication,
    and `/to/URL` redirects.
    """

    def do_GET(self):
        given = self.headers.get("Authorization", "")
        way = self.path[1:]
        self.server.seen.append(given)
        if way.startswith("to/"):
            return self.answer(302, {"Location": way[3:] or self.path})
        if way in ("MD5", "SHA-256"):
            challenge = f'Digest realm="camera", nonce="n", qop="auth", algorithm={way}'
            return self.answer(200 if self.is_digest(given, way) else 401, {"WWW-Authenticate": challenge})
        wanted = "Basic " + base64.b64encode(f"cam:{self.server.password}".encode(way.partition("?")[0])).decode()
        return self.answer(200 if given == wanted else 401, {"WWW-Authenticate": 'Basic realm="camera"'})

    def is_digest(self, given, algorithm):
        def digest(*parts):
            return hashlib.new(algorithm.replace("-", ""), ":".join(parts).encode()).hexdigest()

        if not given.startswith("Digest "):
            return False
        said = parse_keqv_list(parse_http_list(given.removeprefix("Digest ")))
        secret = digest("cam", "camera", self.server.password)
        return said["response"] == digest(secret, "n", said["nc"], said["cnonce"], "auth", digest("GET", self.path))

    def answer(self, status, headers):
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(IMAGE * (status == 200))

    def log_message(self, *_):
        pass


@pytest.fixture
def camera():
    with ThreadingHTTPServer(("127.0.0.1", 0), Camera) as server:
        server.password = "secret"
        server.seen = []
        server.host = f"127.0.0.1:{server.server_port}"
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def fetch(url):
    return b"".join(CameraUrl(url).pieces(5))


@pytest.mark.parametrize("way", ["utf-8", "MD5", "SHA-256", "to//MD5"])
@pytest.mark.parametrize("password", ["tür€5", "a@b:c", "p/a?s#s", "1#2 3"])
def test_any_password_typed_or_encoded(camera, way, password):
    camera.password = password
    for written in (password, quote(password, safe="")):
        url = f"http://cam:{written}@{camera.host}/{way}"
        assert fetch(url) == IMAGE
        assert any(given.startswith("Basic") for given in camera.seen) == (way == "utf-8")
        assert without_password(url) == f"http://USER:PASSWORD@{camera.host}/{way}"


def test_an_older_camera_and_a_wrong_password(camera):
    camera.password = "tür"
    url = CameraUrl(f"http://cam:tür@{camera.host}/latin-1?mail=a@b")
    assert [b"".join(url.pieces(5)) for _ in range(2)] == [IMAGE] * 2
    assert len(camera.seen) == 4, "the way that worked is remembered"
    for way in ("utf-8", "MD5"):
        with pytest.raises(ApiUnavailable, match="status 401: check user and password"):
            fetch(f"http://cam:wrong@{camera.host}/{way}")


def test_a_redirect_takes_the_password_to_no_other_host(camera):
    with pytest.raises(ApiUnavailable, match="status 401"):
        fetch(f"http://cam:secret@{camera.host}/to/http://localhost:{camera.server_port}/utf-8")
    assert camera.seen == ["", ""]
    with pytest.raises(ApiUnavailable, match="redirects more than 5 times"):
        fetch(f"http://{camera.host}/to/")


def test_a_cameras_own_certificate(tmp_path, monkeypatch):
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name.from_rfc4514_string("CN=camera")
    now = datetime.now(UTC)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - timedelta(1), now + timedelta(1))
    address = x509.SubjectAlternativeName([x509.IPAddress(ip_address("127.0.0.1"))])
    certificate = builder.add_extension(address, critical=False).sign(key, hashes.SHA256())
    (file := tmp_path / "camera.pem").write_bytes(
        certificate.public_bytes(serialization.Encoding.PEM)
        + key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    (context := ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)).load_cert_chain(file)
    with ThreadingHTTPServer(("127.0.0.1", 0), Camera) as server:
        server.password = "secret"
        server.seen = []
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        url = f"https://cam:secret@127.0.0.1:{server.server_port}/utf-8"
        with pytest.raises(ApiUnavailable, match=r"no certificate .* that this machine trusts: set SSL_CERT_FILE"):
            fetch(url)
        monkeypatch.setenv("SSL_CERT_FILE", str(file))
        assert fetch(url) == IMAGE
        server.shutdown()
