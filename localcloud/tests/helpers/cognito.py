"""A browser for the pages of user pools, without sockets."""

import base64
import hashlib
import io
import json
from dataclasses import dataclass, field
from html.parser import HTMLParser
from typing import Any
from urllib.parse import parse_qs, urlencode, urlsplit

from localcloud.cognito.messages import FORM
from localcloud.front import Front
from localcloud.wsgi import Reply, call

CALLBACK = "http://127.0.0.1:4567/"
PASSWORD = "Correct-horse-1"
VERIFIER = "a-verifier-that-is-long-enough-for-rfc-7636-which-wants-43"
CHALLENGE = base64.urlsafe_b64encode(hashlib.sha256(VERIFIER.encode()).digest()).rstrip(b"=").decode()


@dataclass
class Form(HTMLParser):
    """The fields and the text of a page's form."""

    page: str
    fields: dict[str, str] = field(default_factory=dict)
    action: str = ""
    text: str = ""

    def __post_init__(self) -> None:
        super().__init__()
        self.feed(self.page)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = {name: value or "" for name, value in attrs}
        if tag == "form":
            self.action = given["action"]
        if tag == "input":
            self.fields[given["name"]] = given["value"]
        assert tag != "script"

    def handle_data(self, data: str) -> None:
        self.text += data


@dataclass
class Browser:
    """A browser that keeps cookies and does not follow redirects."""

    front: Front
    cookies: dict[str, str] = field(default_factory=dict)

    def ask(
        self, method: str, url: str, form: dict[str, str] | str | None = None, *, kind: str = FORM, **headers: str
    ) -> Reply:
        path, _, query = url.partition("?")
        text = form if isinstance(form, str) else urlencode(form or {})
        environ: dict[str, Any] = {
            "REQUEST_METHOD": method,
            "PATH_INFO": path,
            "QUERY_STRING": query,
            "CONTENT_LENGTH": str(len(text)),
            "CONTENT_TYPE": kind if form is not None else "",
            "HTTP_HOST": "127.0.0.1:4566",
            "HTTP_COOKIE": "; ".join(f"{name}={value}" for name, value in self.cookies.items()),
            "wsgi.input": io.BytesIO(text.encode()),
            **{f"HTTP_{name.upper()}": value for name, value in headers.items()},
        }
        reply = call(self.front, environ)
        for cookie in reply.cookies:
            name, _, value = cookie.split(";")[0].partition("=")
            self.cookies[name] = value
        return reply

    def get(self, url: str, **parameters: str) -> Reply:
        return self.ask("GET", f"{url}?{urlencode(parameters)}" if parameters else url)

    def submit(self, page: Reply, **values: str) -> Reply:
        form = Form(text(page))
        return self.ask("POST", form.action, {**form.fields, **values})

    def sign_in(self, name: str = "ann", password: str = PASSWORD, **asked: str) -> Reply:
        """Sign in, from the authorization endpoint to the redirect to the client."""
        reply = self.get("/oauth2/authorize", **asked)
        if not location(reply).startswith("/login"):
            return reply
        return self.submit(self.get(location(reply)), username=name, password=password)


def text(reply: Reply) -> str:
    return b"".join(reply.body).decode()


def document(reply: Reply) -> dict[str, Any]:
    return json.loads(text(reply))


def location(reply: Reply) -> str:
    assert reply.status == 302, text(reply)
    return reply.headers["Location"]


def answer_of(reply: Reply) -> dict[str, str]:
    """Return the parameters that a redirect passes to the client."""
    return {name: values[0] for name, values in parse_qs(urlsplit(location(reply)).query).items()}
