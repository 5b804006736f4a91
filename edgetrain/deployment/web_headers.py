"""The web app's security headers, which CloudFront or `edgetrain web serve` adds to every response.

Both take the headers from here, so that the page has the same rules with and without CloudFront. The callers are
`stacks/constructs/web_site.py` and `edgetrain/operating/setup/local_site.py`.
"""

from typing import Final

#: The headers for which CloudFront's policy of security headers has no setting. The page itself may use the camera, the
#: microphone and the motion sensors. Location, payments and USB are forbidden.
CUSTOM_HEADERS: Final = {
    "Permissions-Policy": (
        "camera=(self), microphone=(self), accelerometer=(self), gyroscope=(self), geolocation=(), payment=(), usb=()"
    ),
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
}


def build_content_security_policy(connects_to: list[str], shows: list[str]) -> str:
    """Return the web app's content security policy: the page may load its own files, and compile WebAssembly.

    Args:
        connects_to: Further origins to which it may send requests.
        shows: Further origins from which it may show images.
    """
    directives = {
        "default-src": ["'self'"],
        "script-src": ["'self'", "'wasm-unsafe-eval'"],
        "worker-src": ["'self'"],
        "style-src": ["'self'"],
        "img-src": ["'self'", "blob:", "data:", *shows],
        "connect-src": ["'self'", *connects_to],
        "object-src": ["'none'"],
        "base-uri": ["'none'"],
        "frame-ancestors": ["'none'"],
        "form-action": ["'none'"],
    }
    return "; ".join(" ".join([name, *sources]) for name, sources in directives.items())


def list_bucket_origins(bucket: str, region: str) -> list[str]:
    """Return the two origins that a bucket's presigned URLs may have: the regional one and the global one."""
    return [f"https://{bucket}.s3.{region}.amazonaws.com", f"https://{bucket}.s3.amazonaws.com"]


def get_pool_origin(region: str) -> str:
    """Return the origin of Cognito's API, at which the page changes a password."""
    return f"https://cognito-idp.{region}.amazonaws.com"
