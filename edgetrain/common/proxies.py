"""Choose the proxy for a request: the environment's (`https_proxy`) for the internet, and none for local hosts.

A proxy could not reach an embedded cloud on this machine, or a camera in this network.
"""

from ipaddress import ip_address
from urllib.parse import urlsplit
from urllib.request import getproxies, proxy_bypass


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


def _is_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True
