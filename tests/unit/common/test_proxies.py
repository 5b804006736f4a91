"""Requests to the internet use the environment's proxy, and requests to an embedded cloud do not."""

import pytest
import urllib3

from edgetrain.common import proxies
from edgetrain.common.http import Connections
from localcloud.proxies import reached_directly

API = "https://abc.execute-api.eu-west-1.amazonaws.com/detections"


@pytest.fixture(autouse=True)
def _company(monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulate a company's network."""
    for name in ("no_proxy", "NO_PROXY", "all_proxy", "ALL_PROXY", "REQUEST_METHOD", "HTTP_PROXY", "HTTPS_PROXY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("http_proxy", "http://proxy.example:3128")
    monkeypatch.setenv("https_proxy", "proxy.example:3129")


@pytest.mark.parametrize(
    "near",
    [
        *("http://127.0.0.1:4566/x", "http://localhost:4567", "http://[::1]:4566", "https://192.168.1.20:8443/api"),
        *("http://camera/snap.jpg", "http://porch.local/snap.jpg", "http://d1abc.localhost:4567"),
    ],
)
def test_what_is_near_is_asked_directly(near: str) -> None:
    assert proxies.proxy_for(near) is None
    assert type(Connections()._choose_pool(near)) is urllib3.PoolManager


def test_aws_is_asked_by_the_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    assert proxies.proxy_for("http://example.org") == "http://proxy.example:3128"
    assert proxies.proxy_for(API) == "http://proxy.example:3129"
    pool = Connections()._choose_pool
    chosen = pool(API)
    assert isinstance(chosen, urllib3.ProxyManager)
    assert (chosen.proxy.host, chosen.proxy.port, chosen.proxy_headers) == ("proxy.example", 3129, {})
    assert pool(API) is chosen
    monkeypatch.setenv("no_proxy", ".amazonaws.com")
    assert proxies.proxy_for(API) is None


def test_a_proxy_may_want_a_name_and_a_password(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("https_proxy", "http://ada:p%40ss@proxy.example:3129")
    chosen = Connections()._choose_pool(API)
    assert isinstance(chosen, urllib3.ProxyManager)
    assert chosen.proxy_headers == urllib3.make_headers(proxy_basic_auth="ada:p@ss")


@pytest.mark.parametrize(
    ("environment", "named"),
    [
        ({}, "127.0.0.1,localhost"),
        ({"no_proxy": "a.example, .b"}, "a.example,.b,127.0.0.1,localhost"),
        ({"NO_PROXY": "localhost,a.example", "no_proxy": "a.example"}, "a.example,localhost,127.0.0.1"),
        ({"no_proxy": "*"}, "*"),
    ],
)
def test_other_clients_bypass_the_proxy_for_this_machine(environment: dict[str, str], named: str) -> None:
    result = reached_directly(environment)
    assert result == {"no_proxy": named, "NO_PROXY": named}
    assert reached_directly(result) == result
