"""The web app without CloudFront, in a deployment on AWS."""

import io
from types import SimpleNamespace

import pytest

from edgetrain.cloud.outputs import Outputs
from edgetrain.common.http import Reply
from edgetrain.errors import ApiUnavailable
from edgetrain.operating.setup.local_site import LocalSite

OUTPUTS = Outputs(
    *("data", "runs", "models", "table", "arn:aws:states:eu-west-1:1:stateMachine:m"),
    web_url="http://localhost:4580",
    api_url="https://api.example/api",
    sign_in_url="https://sign-in.example",
)


def ask(uri, send=pytest.fail, **more):
    request = {
        "REQUEST_METHOD": "GET",
        "HTTP_HOST": "localhost:4580",
        "REQUEST_URI": uri,
        "PATH_INFO": uri.partition("?")[0],
    }
    started = []
    site = LocalSite(OUTPUTS, SimpleNamespace(get=str.encode), send)
    body = site(request | {"wsgi.input": io.BytesIO(b"sent")} | more, lambda *given: started.extend(given))
    return Reply(int(started[0][:3]), dict(started[1]), b"".join(body))


def test_the_page_may_reach_the_sign_in_and_the_buckets():
    reply = ask("/?code=1")
    assert (reply.body, reply.headers["content-type"]) == (b"index.html", "text/html; charset=utf-8")
    assert (
        "connect-src 'self' https://sign-in.example https://models.s3.eu-west-1.amazonaws.com"
        in reply.headers["content-security-policy"]
    )
    assert " https://cognito-idp.eu-west-1.amazonaws.com;" in reply.headers["content-security-policy"]


def test_the_api_gets_the_persons_token_and_no_cookie():
    def send(*request):
        assert request == ("POST", "https://api.example/api/a%2Fb?task=x", {"Authorization": "Bearer t"}, b"sent")
        return Reply(503, {"retry-after": "2", "transfer-encoding": "chunked"}, b"busy")

    reply = ask(
        "/api/a%2Fb?task=x", send, REQUEST_METHOD="POST", HTTP_AUTHORIZATION="Bearer t", HTTP_COOKIE="of=others"
    )
    assert (reply.status, reply.headers["retry-after"], reply.body) == (503, "2", b"busy")
    assert "transfer-encoding" not in reply.headers


def test_what_it_does_not_serve():
    def fail(*_):
        raise ApiUnavailable("no network")

    assert ask("/api/runs", HTTP_HOST="other.example:4580").headers["location"] == "http://localhost:4580/"
    assert ask("/../data/secret").status == 404
    assert ask("/", REQUEST_METHOD="PUT").status == 405
    assert ask("/api/runs", fail).status == 502
