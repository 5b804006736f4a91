"""Read a CloudFront distribution's configuration from a template, for the embedded cloud.

A setting that is not listed in this module is rejected, so that a template cannot silently behave differently here.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from localcloud.cloudfront.policies import CACHE_POLICIES, FORWARDS_ALL_BUT_HOST, CachePolicy
from localcloud.cloudfront.reading import is_true, refuse_unknown
from localcloud.iam.patterns import matches
from localcloud.public_hosts import api_id_of, bucket_of

GET_HEAD: Final = ("GET", "HEAD")
#: Errors that CloudFront caches without a caching header, and for how many seconds.
KEPT_ERRORS: Final = (404, 414, 500, 501, 502, 503, 504)
ERROR_SECONDS: Final = 10.0

#: The accepted settings of a distribution, a cache behaviour and an origin. Those that this module does not read are
#: accepted without effect on serving: for example TLS, protocols, the price class, `CachedMethods`, and an origin's
#: attempts and timeouts.
DISTRIBUTION: Final = frozenset(
    {
        *("Aliases", "CacheBehaviors", "Comment", "CustomErrorResponses", "DefaultCacheBehavior", "DefaultRootObject"),
        *("Enabled", "HttpVersion", "IPV6Enabled", "Origins", "PriceClass", "ViewerCertificate"),
    }
)
BEHAVIOUR: Final = frozenset(
    {
        *("AllowedMethods", "CachePolicyId", "CachedMethods", "Compress", "OriginRequestPolicyId", "PathPattern"),
        *("ResponseHeadersPolicyId", "TargetOriginId", "ViewerProtocolPolicy"),
    }
)
ORIGIN: Final = frozenset(
    {
        *("ConnectionAttempts", "ConnectionTimeout", "CustomOriginConfig", "DomainName", "Id", "OriginAccessControlId"),
        *("OriginPath", "S3OriginConfig"),
    }
)


@dataclass(frozen=True, kw_only=True)
class Origin:
    """The source of the responses: a bucket, or an HTTP API.

    Exactly one of `bucket` (its name) and `api` (its id) is set. `host` is the origin's domain name. `path` is put
    before the path of each request; it may be empty, and has no slash at its end.
    """

    bucket: str | None
    api: str | None
    host: str
    path: str


@dataclass(frozen=True, kw_only=True)
class Behaviour:
    """Settings for requests whose path matches `pattern`.

    `methods` are the allowed HTTP methods, and `compresses` says whether responses may be compressed. `headers_policy`
    is the id of a response headers policy, or empty.
    """

    pattern: str
    origin: Origin
    methods: frozenset[str]
    compresses: bool
    cache: CachePolicy
    headers_policy: str

    def takes(self, path: str) -> bool:
        """Return whether the pattern matches a path. A pattern may omit its first slash."""
        return matches("/" + self.pattern.removeprefix("/"), path)


@dataclass(frozen=True, kw_only=True)
class Distribution:
    """A distribution. `behaviours` are in order of precedence, the default one last.

    `root` is the object that answers the path `/`, or empty. `error_seconds` says, for each HTTP status,
    how long such an error is cached. `domain` is the distribution's own host name, and `aliases` are further ones.
    """

    id: str
    domain: str
    aliases: tuple[str, ...]
    is_enabled: bool
    root: str
    behaviours: tuple[Behaviour, ...]
    error_seconds: Mapping[int, float]

    def behaviour_of(self, path: str) -> Behaviour:
        """Return the first behaviour that matches the path."""
        return next(behaviour for behaviour in self.behaviours if behaviour.takes(path))


def read_distribution(identity: str, domain: str, config: Mapping[str, Any]) -> Distribution:
    """Read the `DistributionConfig` of a template, after its expressions are resolved.

    `identity` is the distribution's id, and `domain` its host name.

    Raises:
        ValueError: a setting is not supported by the embedded cloud.
    """
    refuse_unknown("distribution", config, DISTRIBUTION)
    origins = {origin["Id"]: _origin(origin) for origin in config.get("Origins", [])}
    others = [_behaviour(behaviour, origins) for behaviour in config.get("CacheBehaviors", [])]
    default = _behaviour({**config["DefaultCacheBehavior"], "PathPattern": "*"}, origins)
    return Distribution(
        id=identity,
        domain=domain,
        aliases=tuple(config.get("Aliases", [])),
        is_enabled=is_true(config["Enabled"]),
        root=str(config.get("DefaultRootObject", "")).removeprefix("/"),
        behaviours=(*others, default),
        error_seconds=_error_seconds(config.get("CustomErrorResponses", [])),
    )


def _origin(declared: Mapping[str, Any]) -> Origin:
    refuse_unknown("origin", declared, ORIGIN)
    host = str(declared["DomainName"])
    path = str(declared.get("OriginPath", "")).rstrip("/")
    if "S3OriginConfig" in declared:
        bucket = bucket_of(host)
        if bucket is None:
            raise ValueError(f"origin {host} is not a bucket: expected BUCKET.s3.REGION.amazonaws.com")
        if not declared.get("OriginAccessControlId"):
            raise ValueError(f"origin {host} has no OriginAccessControlId: expected one, for buckets are private")
        return Origin(bucket=bucket, api=None, host=host, path=path)
    api = api_id_of(host)
    if api is None:
        raise ValueError(f"origin {host} is not in the embedded cloud: expected a bucket or an HTTP API")
    return Origin(bucket=None, api=api, host=host, path=path)


def _behaviour(declared: Mapping[str, Any], origins: Mapping[str, Origin]) -> Behaviour:
    refuse_unknown("cache behaviour", declared, BEHAVIOUR)
    target = declared["TargetOriginId"]
    if target not in origins:
        raise ValueError(f"a cache behaviour's origin {target} is not among the distribution's")
    policy = declared.get("CachePolicyId")
    if policy not in CACHE_POLICIES:
        raise ValueError(
            f"cache policy {policy} is not known to the embedded cloud: expected CachingOptimized or CachingDisabled"
        )
    origin = origins[target]
    # `serving.py` always forwards the whole request except `Host` to an API, so no other policy would be true here.
    forwards = declared.get("OriginRequestPolicyId")
    if origin.api is not None and forwards != FORWARDS_ALL_BUT_HOST:
        raise ValueError(
            f"origin request policy {forwards} is not known to the embedded cloud: expected AllViewerExceptHostHeader"
        )
    return Behaviour(
        pattern=str(declared["PathPattern"]),
        origin=origin,
        methods=frozenset(declared.get("AllowedMethods", GET_HEAD)),
        compresses=is_true(declared.get("Compress", False)),
        cache=CACHE_POLICIES[policy],
        headers_policy=str(declared.get("ResponseHeadersPolicyId", "")),
    )


def _error_seconds(declared: Iterable[Mapping[str, Any]]) -> dict[int, float]:
    """Return the seconds for which each error status is cached. Raise `ValueError` for a custom error page."""
    seconds_by_status = dict.fromkeys(KEPT_ERRORS, ERROR_SECONDS)
    for response in declared:
        if response.get("ResponsePagePath") or response.get("ResponseCode"):
            raise ValueError("the embedded cloud's CloudFront has no error pages of one's own")
        seconds_by_status[int(response["ErrorCode"])] = float(response.get("ErrorCachingMinTTL", ERROR_SECONDS))
    return seconds_by_status
