"""CloudFormation's resource types for buckets and their policies, as rows of `ResourceType`.

The functions convert the properties whose structure differs between templates and S3's API.

Each `Call` names an operation of S3's API and the template's properties that it takes. Its `write` converts them to
parameters, and its `undo` is called in its place when a template no longer has them. A type's `changes` are the calls
that update a resource in place; `others` are properties that may change without any call. `attributes` are the values
of `Fn::GetAtt`, `names` the parameters that identify a resource, and `renamed` maps names in templates to those of the
API.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from localcloud.cloudformation.providers.base import chosen
from localcloud.cloudformation.providers.changes import Call
from localcloud.cloudformation.providers.resource_type import ResourceType, TypeProvider
from localcloud.cloudformation.resources import Declared, Made
from localcloud.place import HERE, REGION


def _encryption(properties: Mapping[str, Any]) -> dict[str, Any]:
    rules = properties["BucketEncryption"]["ServerSideEncryptionConfiguration"]
    return {"ServerSideEncryptionConfiguration": {"Rules": rules}}


def _tagging(properties: Mapping[str, Any]) -> dict[str, Any]:
    return {"Tagging": {"TagSet": properties["Tags"]}}


def _life_cycle(properties: Mapping[str, Any]) -> dict[str, Any]:
    rules = properties["LifecycleConfiguration"]["Rules"]
    return {"LifecycleConfiguration": {"Rules": list(map(_life_cycle_rule, rules))}}


def _life_cycle_rule(rule: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a lifecycle rule: the API nests settings that templates list.

    Raises:
        ValueError: the rule has an unknown setting.
    """
    known = {"Status", "Prefix", "Id", "AbortIncompleteMultipartUpload", "NoncurrentVersionExpiration", "Transitions"}
    unknown = set(rule) - known - {"ExpirationInDays", "ExpiredObjectDeleteMarker", "NoncurrentVersionExpirationInDays"}
    if unknown:
        raise ValueError(f"the embedded cloud does not know the life-cycle setting {', '.join(sorted(unknown))}")
    converted: dict[str, Any] = {"Filter": {"Prefix": rule.get("Prefix", "")}}
    converted |= chosen(rule, "Status", "Id", "AbortIncompleteMultipartUpload", "NoncurrentVersionExpiration")
    if expiration := dict(_expiration(rule)):
        converted["Expiration"] = expiration
    if "NoncurrentVersionExpirationInDays" in rule:
        converted["NoncurrentVersionExpiration"] = {"NoncurrentDays": rule["NoncurrentVersionExpirationInDays"]}
    if "Transitions" in rule:
        converted["Transitions"] = [
            {"Days": move["TransitionInDays"], "StorageClass": move["StorageClass"]} for move in rule["Transitions"]
        ]
    return converted


def _expiration(rule: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    if "ExpirationInDays" in rule:
        yield "Days", rule["ExpirationInDays"]
    if "ExpiredObjectDeleteMarker" in rule:
        yield "ExpiredObjectDeleteMarker", rule["ExpiredObjectDeleteMarker"]


BUCKET: Final = ResourceType(
    "AWS::S3::Bucket",
    Call("create_bucket", ("BucketName",), constants=HERE.bucket_location()),
    named_by="BucketName",
    attributes={
        "Arn": "arn:aws:s3:::{name}",
        "DomainName": "{name}.s3.amazonaws.com",
        "DualStackDomainName": f"{{name}}.s3.dualstack.{REGION}.amazonaws.com",
        "RegionalDomainName": f"{{name}}.s3.{REGION}.amazonaws.com",
        "WebsiteURL": f"http://{{name}}.s3-website-{REGION}.amazonaws.com",
    },
    changes=(
        Call("put_bucket_encryption", ("BucketEncryption",), write=_encryption, undo="delete_bucket_encryption"),
        Call("put_bucket_cors", ("CorsConfiguration",), undo="delete_bucket_cors"),
        Call(
            "put_bucket_lifecycle_configuration",
            ("LifecycleConfiguration",),
            write=_life_cycle,
            undo="delete_bucket_lifecycle",
        ),
        Call("put_bucket_ownership_controls", ("OwnershipControls",), undo="delete_bucket_ownership_controls"),
        Call("put_public_access_block", ("PublicAccessBlockConfiguration",), undo="delete_public_access_block"),
        Call("put_bucket_tagging", ("Tags",), write=_tagging, undo="delete_bucket_tagging"),
        Call(
            "put_bucket_versioning",
            ("VersioningConfiguration",),
            # S3 cannot turn versioning off again, only suspend it.
            defaults={"VersioningConfiguration": {"Status": "Suspended"}},
        ),
    ),
    others=("AccessControl",),
    renamed={
        "BucketName": "Bucket",
        "ExposedHeaders": "ExposeHeaders",
        "MaxAge": "MaxAgeSeconds",
        "ServerSideEncryptionByDefault": "ApplyServerSideEncryptionByDefault",
    },
)
BUCKET_POLICY: Final = ResourceType(
    "AWS::S3::BucketPolicy",
    Call("put_bucket_policy", ("Bucket", "PolicyDocument")),
    names=("Bucket",),
    ref="{Bucket}",
    changes=(Call("put_bucket_policy", ("PolicyDocument",)),),
    renamed={"PolicyDocument": "Policy"},
)


class BucketProvider(TypeProvider):
    """Buckets. CreateBucket succeeds if the caller already owns the bucket, but a stack must not take it over."""

    def create(self, declared: Declared) -> Made:
        name = declared.properties.get("BucketName", declared.name)
        if any(bucket["Name"] == name for bucket in self.service.ask("list_buckets", {})["Buckets"]):
            raise ValueError(f"{name} already exists")
        return super().create(declared)
