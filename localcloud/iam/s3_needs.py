"""Derive the IAM actions that a request to S3 needs, from its method, its sub-resource and its headers.

https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html

A *sub-resource* is a query parameter such as `?acl` that selects a part of a bucket or an object. A `Need` is one
action on one resource, with the request's condition keys in lower case as its context. The *front* is this cloud's own
code for S3. `operation_of` names the operations that it handles, and returns `Other` for the rest, whose actions are
derived from the method and the sub-resource.
"""

from typing import Final
from urllib.parse import parse_qsl

from localcloud.iam.needs import Need, Values, of_version
from localcloud.s3.addressing import address_of, copy_source, operation_of, use_path_style
from localcloud.wsgi import Request

#: Operations that create an object, for `s3:ObjectCreationOperation`.
CREATES: Final = frozenset({"PutObject", "CopyObject", "CompleteMultipartUpload"})
#: Operations with their own handler in the front -> action.
ACTIONS: Final = {
    **dict.fromkeys(
        ("PutObject", "CopyObject", "CreateMultipartUpload", "UploadPart", "UploadPartCopy", "PostObject"), "PutObject"
    ),
    "CompleteMultipartUpload": "PutObject",
    "AbortMultipartUpload": "AbortMultipartUpload",
    "ListParts": "ListMultipartUploadParts",
    "GetObject": "GetObject",
    "HeadObject": "GetObject",
    "DeleteObject": "DeleteObject",
    "DeleteBucket": "DeleteBucket",
    "GetBucketPolicy": "GetBucketPolicy",
    "PutBucketPolicy": "PutBucketPolicy",
    "DeleteBucketPolicy": "DeleteBucketPolicy",
}
#: Actions with another name for a specific version.
OF_VERSION: Final = {
    **{name: f"{name}Version" for name in ("GetObject", "DeleteObject")},
    **{f"{verb}Object{what}": f"{verb}ObjectVersion{what}" for verb in ("Get", "Put") for what in ("Acl", "Tagging")},
    "DeleteObjectTagging": "DeleteObjectVersionTagging",
    "GetObjectAttributes": "GetObjectVersionAttributes",
}
#: Sub-resources of objects -> (GET, PUT, DELETE); None: the request does not exist.
OF_OBJECT: Final[dict[str, tuple[str | None, str | None, str | None]]] = {
    "acl": ("GetObjectAcl", "PutObjectAcl", None),
    "tagging": ("GetObjectTagging", "PutObjectTagging", "DeleteObjectTagging"),
    "attributes": ("GetObjectAttributes", None, None),
    "legal-hold": ("GetObjectLegalHold", "PutObjectLegalHold", None),
    "retention": ("GetObjectRetention", "PutObjectRetention", None),
    "torrent": ("GetObjectTorrent", None, None),
}
#: Sub-resources of buckets -> the action's name after `Get` or `Put`. `Put` also deletes, except for `website`.
OF_BUCKET: Final = {
    "acl": "BucketAcl",
    "cors": "BucketCORS",
    "location": "BucketLocation",
    "logging": "BucketLogging",
    "notification": "BucketNotification",
    "tagging": "BucketTagging",
    "versioning": "BucketVersioning",
    "website": "BucketWebsite",
    "requestPayment": "BucketRequestPayment",
    "object-lock": "BucketObjectLockConfiguration",
    "encryption": "EncryptionConfiguration",
    "lifecycle": "LifecycleConfiguration",
    "replication": "ReplicationConfiguration",
    "accelerate": "AccelerateConfiguration",
    "analytics": "AnalyticsConfiguration",
    "inventory": "InventoryConfiguration",
    "metrics": "MetricsConfiguration",
    "intelligent-tiering": "IntelligentTieringConfiguration",
    "ownershipControls": "BucketOwnershipControls",
    "publicAccessBlock": "BucketPublicAccessBlock",
    "policyStatus": "BucketPolicyStatus",
}
#: Lists of a bucket's content.
LISTINGS: Final = {"versions": "ListBucketVersions", "uploads": "ListBucketMultipartUploads"}
#: Parameters of lists that are condition keys.
LISTED_BY: Final = ("prefix", "delimiter", "max-keys")
#: Headers that are condition keys.
HEADERS: Final = (
    *("x-amz-acl", "x-amz-copy-source", "x-amz-metadata-directive", "x-amz-server-side-encryption"),
    *("x-amz-server-side-encryption-aws-kms-key-id", "x-amz-storage-class", "x-amz-content-sha256"),
    *("if-none-match", "if-match"),
)
#: Headers of a write that need an additional action.
MORE: Final = {
    "x-amz-tagging": "PutObjectTagging",
    "x-amz-acl": "PutObjectAcl",
    "x-amz-object-lock-mode": "PutObjectRetention",
    "x-amz-object-lock-legal-hold": "PutObjectLegalHold",
}


def s3_needs(request: Request) -> list[Need]:
    """Return the permissions that a request needs; none for DeleteObjects, which checks each object separately."""
    request = use_path_style(request)
    address = address_of(request)
    if not address.bucket:
        return [Need("s3:ListAllMyBuckets")]
    operation = operation_of(request, address)
    if operation == "DeleteObjects":
        return []
    context = _context(request, operation)
    action = ACTIONS.get(operation) or (_object_action(request) if address.key else _bucket_action(request))
    if "versionId" in request.query:
        action = OF_VERSION.get(action, action)
    needs = [Need(f"s3:{action}", address.arn, context)]
    # AWS also requires the permission to read the object itself.
    if action in {"GetObjectAttributes", "GetObjectVersionAttributes"}:
        needs.append(Need(f"s3:{action.removesuffix('Attributes')}", address.arn, context))
    if action == "PutObject":
        needs += [Need(f"s3:{more}", address.arn, context) for header, more in MORE.items() if request.header(header)]
    # A copy writes its target, and has to be allowed to read its source.
    if source := request.header("x-amz-copy-source"):
        copied, version = copy_source(source)
        needs.append(
            Need("s3:GetObject" if version is None else "s3:GetObjectVersion", copied.arn, of_version(version))
        )
    return needs


def _context(request: Request, operation: str) -> Values:
    context: dict[str, str | tuple[str, ...]] = {
        f"s3:{header}": value for header in HEADERS if (value := request.header(header))
    }
    query = request.query
    if ACTIONS.get(operation) == "PutObject":
        context["s3:objectcreationoperation"] = str(operation in CREATES).lower()
    context |= {f"s3:{name}": query[name] for name in LISTED_BY if name in query}
    if "versionId" in query:
        context["s3:versionid"] = query["versionId"]
    if tagging := request.header("x-amz-tagging"):
        tags = dict(parse_qsl(tagging, keep_blank_values=True))
        context |= {f"s3:requestobjecttag/{key.lower()}": value for key, value in tags.items()}
        context["s3:requestobjecttagkeys"] = tuple(tags)
    return context


def _object_action(request: Request) -> str:
    """Return the action for a sub-resource of an object."""
    # The other POST to an object that gets here is SelectObjectContent, which reads it.
    if request.method == "POST":
        return "RestoreObject" if "restore" in request.query else "GetObject"
    for name, actions in OF_OBJECT.items():
        if name in request.query:
            action = actions[{"GET": 0, "HEAD": 0, "PUT": 1, "DELETE": 2}.get(request.method, 0)]
            # A request that S3 does not have gets an invented action, which only a wildcard in a policy allows.
            return action or f"{request.method.title()}Object{name.title()}"
    return {"GET": "GetObject", "HEAD": "GetObject", "DELETE": "DeleteObject"}.get(request.method, "PutObject")


def _bucket_action(request: Request) -> str:
    query = request.query
    reads = request.method in {"GET", "HEAD"}
    for name, action in LISTINGS.items():
        if name in query and reads:
            return action
    for name, what in OF_BUCKET.items():
        if name in query:
            if name == "website" and request.method == "DELETE":
                return "DeleteBucketWebsite"
            return ("Get" if reads else "Put") + what
    return "ListBucket" if reads else {"PUT": "CreateBucket", "DELETE": "DeleteBucket"}.get(request.method, "PutObject")
