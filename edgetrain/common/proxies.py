"""Choose the proxy for a request: the environment's (`https_proxy`) for the internet, and none for local hosts.

A proxy could not reach an embedded cloud on this machine, or a camera in this network.

The HTTP clients of devices and of the Python API use this module. `pools` is for code that uses urllib3, `urlopen` for
code that uses the standard library, and `proxy_for` for any other library.
"""

from functools import cache, partial
from ipaddress import ip_address
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote, urlsplit
from urllib.request import ProxyHandler, Request, build_opener, getproxies, proxy_bypass

if TYPE_CHECKING:
    from collections.abc import Callable

    from urllib3 import PoolManager


def proxy_for(url: str) -> str | None:
    """Return the proxy for a URL. Return None if none is set, `no_proxy` names the URL's host, or the host is local.

    Local hosts are this machine, private addresses (`192.168.1.20`) and names of a local network (`camera`,
    `camera.local`).
    """
    parts = urlsplit(url)
    host = parts.hostname or ""
    if _is_address(host):
        is_local = not ip_address(host).is_global
    else:
        is_local = "." not in host or host.endswith((".local", ".localhost"))
    if is_local or proxy_bypass(host):
        return None
    proxy = getproxies().get(parts.scheme)
    # The variable may have only `host:port`, and urllib3 needs a scheme.
    return f"http://{proxy}" if proxy and "://" not in proxy else proxy


def pools(**settings: Any) -> "Callable[[str], PoolManager]":
    """Return a function that chooses urllib3's connection pool for a URL; `settings` are those of `PoolManager`.

    urllib3 itself does not use the environment's proxy.
    """
    # There is one manager for each proxy, and one for direct requests, so that connections are reused.
    pool_by = cache(partial(_pool_by, **settings))
    return lambda url: pool_by(proxy_for(url))


def _pool_by(proxy: str | None, **settings: Any) -> "PoolManager":
    """Return a new manager of connections through `proxy`, or of direct connections if that is None."""
    import urllib3

    if proxy is None:
        return urllib3.PoolManager(**settings)
    parts = urlsplit(proxy)
    # urllib3 does not send the user and the password of a proxy's URL by itself, so they become a header.
    account = f"{unquote(parts.username)}:{unquote(parts.password or '')}" if parts.username else None
    headers = urllib3.make_headers(proxy_basic_auth=account)
    return urllib3.ProxyManager(proxy, proxy_headers=headers, **settings)


def urlopen(request: Request, timeout: float) -> Any:
    """Open a URL as `urllib.request.urlopen` does, but without a proxy if `proxy_for` returns none."""
    # By default, an opener uses the environment's proxies. A `ProxyHandler` with an empty table turns that off.
    direct = [] if proxy_for(request.full_url) else [ProxyHandler({})]
    return build_opener(*direct).open(request, timeout=timeout)


def _is_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True
