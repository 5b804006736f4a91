"""CloudFront's API. moto answers it from its records of all distributions; an invalidation also empties our cache.

moto is the library that imitates AWS's APIs, but it serves no content. `Distributions` does that, and has a cache from
which an *invalidation* removes paths. So a distribution from a template exists twice: CloudFormation's provider
(`cloudformation/providers/cloudfront.py`) also calls `register` and `forget`, so that the API knows it.
"""

import re
import xml.etree.ElementTree as ET
from collections.abc import Mapping
from typing import Any, Final

from localcloud.cloudfront.distributions import Distributions, arn_of
from localcloud.moto_internals import Distribution as MotoDistribution
from localcloud.moto_internals import cloudfront_backends
from localcloud.place import ACCOUNT, PARTITION, REGION
from localcloud.wsgi import Application, Reply, Request, call

#: The path of CreateInvalidation. The date is the API's version, and the group is the distribution's id.
INVALIDATIONS: Final = re.compile(r"/2020-05-31/distribution/([^/]+)/invalidation")
#: Settings with different names in CloudFormation's templates and in the API.
RENAMED: Final = {"OriginSSLProtocols": "OriginSslProtocols", "IPV6Enabled": "IsIPV6Enabled"}
#: Lists that the API writes as a quantity and items.
LISTS: Final = frozenset({"Aliases", "CacheBehaviors", "CustomErrorResponses", "Origins", "OriginSslProtocols"})


class CloudFrontApi:
    """Answers requests to CloudFront."""

    def __init__(self, moto: Application, distributions: Distributions) -> None:
        self._moto = moto
        self._distributions = distributions

    def answer(self, request: Request) -> Reply:
        """Let moto answer a request. If it has accepted an invalidation, also remove its paths from the cache."""
        body = request.body()
        reply = call(self._moto, request.environ)
        invalidates = INVALIDATIONS.fullmatch(request.path.rstrip("/"))
        if request.method == "POST" and invalidates and reply.succeeded:
            self._distributions.cache.invalidate(invalidates.group(1), _paths(body))
        return reply


def _paths(body: bytes) -> list[str]:
    """Return the paths of an accepted invalidation."""
    root = ET.fromstring(body)  # noqa: S314 (expat expands no external entities)
    # ElementTree writes a tag as `{namespace}Path`.
    return [element.text or "" for element in root.iter() if element.tag.rsplit("}", 1)[-1] == "Path"]


def register(identity: str, domain: str, config: Mapping[str, Any], reference: str) -> None:
    """Add a distribution from a template to moto's records, or replace the one with this id.

    `identity` is its id, `domain` its domain name, and `config` the template's `DistributionConfig`. `reference` is the
    `CallerReference`, which the API requires and a template lacks.
    """
    record: Any = MotoDistribution(ACCOUNT, REGION, {**_as_api(config), "CallerReference": reference})
    # moto has generated an id, an ARN and a domain. They are replaced by those under which the distribution is served.
    record.id = record.distribution_id = identity
    record.arn = arn_of(identity)
    record.domain_name = domain
    record.status = "Deployed"
    _backend().distributions[identity] = record


def forget(identity: str) -> None:
    """Remove a distribution from moto's records."""
    _backend().distributions.pop(identity, None)


def _backend() -> Any:
    return cloudfront_backends[ACCOUNT][PARTITION]


def _as_api(config: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a template's configuration to the form of the API."""
    result: dict[str, Any] = {}
    for declared, value in config.items():
        name = RENAMED.get(declared, declared)
        converted: Any = _as_api(value) if isinstance(value, Mapping) else value
        if isinstance(value, list):
            items = [_as_api(element) if isinstance(element, Mapping) else element for element in value]
            converted = {"Quantity": len(items), "Items": items} if name in LISTS else items
        result[name] = converted
    # A template has these two lists side by side. The API has the cached methods inside the allowed ones.
    if "AllowedMethods" in result:
        cached = result.pop("CachedMethods", ["GET", "HEAD"])
        result["AllowedMethods"] = {
            "Quantity": len(result["AllowedMethods"]),
            "Items": result["AllowedMethods"],
            "CachedMethods": {"Quantity": len(cached), "Items": cached},
        }
    return result
