"""CloudFormation's providers for CloudFront: distributions, their access to buckets, and their response headers.

A *provider* creates, updates and deletes the resources of one type when a stack is deployed (`Provider` in
`resources.py`). Its `kind` is the type, and `properties` are those that it supports. For all three types, `named_by`
and `immutable` are empty: no property names the resource, and no change replaces it.

`Declared` is a resource as the template wants it, with a generated `name`, from which its id is derived. `Resource` is
the record of an existing one. `Made` has the value of `Ref`, and the attributes for `Fn::GetAtt`. `cloud.py` passes in
`Distributions`, from which this cloud's CloudFront serves its requests.
"""

from collections.abc import Mapping
from typing import Any

from localcloud.cloudformation.resources import Declared, Made, Provider, Resource
from localcloud.cloudfront import api
from localcloud.cloudfront.configuration import read_distribution
from localcloud.cloudfront.distributions import Distributions, domain_of, identity_of
from localcloud.cloudfront.policies import read_headers_policy


def cloudfront_providers(distributions: Distributions) -> tuple[Provider, ...]:
    """Return the providers of CloudFront's types."""
    return (
        DistributionProvider(distributions),
        OriginAccessControlProvider(),
        ResponseHeadersPolicyProvider(distributions),
    )


class DistributionProvider:
    """`AWS::CloudFront::Distribution`."""

    kind = "AWS::CloudFront::Distribution"
    named_by = ""
    immutable: frozenset[str] = frozenset()
    properties = frozenset({"DistributionConfig", "Tags"})

    def __init__(self, distributions: Distributions) -> None:
        self._distributions = distributions

    def create(self, declared: Declared) -> Made:
        return self._create_or_update(identity_of(declared.name), domain_of(declared.name), declared)

    def update(self, resource: Resource, declared: Declared) -> Made:
        return self._create_or_update(resource.physical_id, resource.attributes["DomainName"], declared)

    def _create_or_update(self, identity: str, domain: str, declared: Declared) -> Made:
        config: Mapping[str, Any] = declared.properties["DistributionConfig"]
        distribution = read_distribution(identity, domain, config)
        # A distribution is recorded twice. moto, the library that imitates AWS's APIs, answers calls of CloudFront's
        # API from its record, and `Distributions` serves the browsers' requests.
        api.register(identity, domain, config, reference=declared.name)
        self._distributions.keep(distribution)
        return Made(identity, {"Id": identity, "DomainName": domain})

    def delete(self, resource: Resource) -> None:
        self._distributions.remove(resource.physical_id)
        api.forget(resource.physical_id)


class OriginAccessControlProvider:
    """`AWS::CloudFront::OriginAccessControl`: signed requests to a bucket. This CloudFront always signs them."""

    kind = "AWS::CloudFront::OriginAccessControl"
    named_by = ""
    immutable: frozenset[str] = frozenset()
    properties = frozenset({"OriginAccessControlConfig"})

    def create(self, declared: Declared) -> Made:
        config = declared.properties["OriginAccessControlConfig"]
        asked = (config["OriginAccessControlOriginType"], config["SigningBehavior"], config["SigningProtocol"])
        if asked != ("s3", "always", "sigv4"):
            raise ValueError(f"the embedded cloud's CloudFront signs ('s3', 'always', 'sigv4'), and not {asked}")
        identity = identity_of(declared.name)
        return Made(identity, {"Id": identity})

    def update(self, resource: Resource, declared: Declared) -> Made:
        # `create` stores nothing, and is called only because it checks the settings.
        self.create(declared)
        return Made(resource.physical_id, resource.attributes)

    def delete(self, resource: Resource) -> None:
        """Do nothing: only the id was created."""


class ResponseHeadersPolicyProvider:
    """`AWS::CloudFront::ResponseHeadersPolicy`: the headers that a distribution adds to its responses."""

    kind = "AWS::CloudFront::ResponseHeadersPolicy"
    named_by = ""
    immutable: frozenset[str] = frozenset()
    properties = frozenset({"ResponseHeadersPolicyConfig"})

    def __init__(self, distributions: Distributions) -> None:
        self._distributions = distributions

    def create(self, declared: Declared) -> Made:
        return self._create_or_update(identity_of(declared.name), declared)

    def update(self, resource: Resource, declared: Declared) -> Made:
        return self._create_or_update(resource.physical_id, declared)

    def _create_or_update(self, identity: str, declared: Declared) -> Made:
        policy = read_headers_policy(declared.properties["ResponseHeadersPolicyConfig"])
        self._distributions.keep_policy(identity, policy)
        return Made(identity, {"Id": identity})

    def delete(self, resource: Resource) -> None:
        self._distributions.remove_policy(resource.physical_id)
