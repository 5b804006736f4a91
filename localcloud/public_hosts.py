"""Replace public host names of AWS by URLs of this cloud.

Host names keep AWS's form (`d1abc.cloudfront.net`), and a URL `https://<such a name>` in a resource's properties
or in a stack's outputs is rewritten. Two things are left unchanged: host names without a scheme (CloudFront's origins),
and the issuer of tokens (`https://cognito-idp...`), which is only compared.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

#: Path of the HTTP APIs on the cloud's endpoint, followed by the API's id and the path with its stage.
APIS: Final = "/_api"

_LABEL: Final = r"[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?"
_REGION: Final = r"[a-z]{2}(?:-[a-z]+)+-\d+"
#: Kinds of public hosts. The host must end where the URL's authority ends,
#: which excludes `https://d1.cloudfront.net.example.org`.
_HOSTS: Final = re.compile(
    rf"""https://(?:
      (?P<web>{_LABEL}\.cloudfront\.net)
    | (?P<api>{_LABEL})\.execute-api\.{_REGION}\.amazonaws\.com
    | (?P<sign_in>{_LABEL}\.auth\.{_REGION}\.amazoncognito\.com)
    | (?P<bucket>[a-z0-9][a-z0-9.-]*[a-z0-9]\.s3(?:\.{_REGION})?\.amazonaws\.com)
    )(?::443)?(?![A-Za-z0-9.:@-])""",
    re.VERBOSE,
)
#: Properties with origins: scheme, host and port, without a path.
_ORIGINS: Final = frozenset({"ContentSecurityPolicy", "AllowOrigins", "AllowedOrigins"})


@dataclass(frozen=True)
class PublicHosts:
    """The URLs of this cloud: `endpoint` (`http://127.0.0.1:4566`) and `web` (`http://127.0.0.1:4567`)."""

    endpoint: str
    web: str

    def rewrite(self, text: str, *, origins: bool = False) -> str:
        """Replace the beginning of every public URL in a text. With `origins`, the replacement has no path."""

        def local(match: "re.Match[str]") -> str:
            if match["web"]:
                return self.web
            if match["api"] and not origins:
                return f"{self.endpoint}{APIS}/{match['api']}"
            # Sign-in pages, buckets and the origin of an API are all served at the cloud's endpoint.
            return self.endpoint

        return _HOSTS.sub(local, text) if "https://" in text else text

    def localise(self, value: Any) -> Any:
        """Rewrite all strings in a resolved template value, except for the keys of mappings."""
        return self._localise(value, origins=False)

    def _localise(self, value: Any, *, origins: bool) -> Any:
        if isinstance(value, str):
            return self.rewrite(value, origins=origins)
        if isinstance(value, Mapping):
            return {name: self._localise(member, origins=origins or name in _ORIGINS) for name, member in value.items()}
        return [self._localise(element, origins=origins) for element in value] if isinstance(value, list) else value


def api_id_of(host: str) -> str | None:
    """Return the id in an HTTP API's host name (`ID.execute-api.REGION.amazonaws.com`), or None."""
    return _group(host, "api")


def bucket_of(host: str) -> str | None:
    """Return the name in a bucket's host name (`BUCKET.s3.REGION.amazonaws.com`), or None."""
    named = _group(host, "bucket")
    return None if named is None else named.rsplit(".s3.", 1)[0]


def _group(host: str, kind: str) -> str | None:
    match = _HOSTS.fullmatch(f"https://{host}")
    return match[kind] if match else None
