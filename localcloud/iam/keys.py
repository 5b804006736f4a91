"""The IAM condition keys that the embedded cloud knows: those that requests can have, and those that are absent.

A *condition key* names a fact about a request that a policy can test, such as `aws:SourceArn`. `Policy.parse` rejects a
policy with any other key, unless it parses leniently, because the cloud could not evaluate the condition as AWS does.
The keys are in lower case, since IAM ignores their case.

Listing a key here only makes policies with it acceptable. Its value has to be added to a request's context elsewhere,
as `dynamodb_needs.py` does for DynamoDB's keys.
"""

from typing import Final

#: Keys that a request to any service can have.
GLOBAL: Final = frozenset(
    {
        *("aws:currenttime", "aws:epochtime", "aws:securetransport", "aws:sourceip", "aws:useragent"),
        *("aws:principalarn", "aws:principalaccount", "aws:principaltype", "aws:userid", "aws:username"),
        *("aws:principalisawsservice", "aws:principalservicename", "aws:requestedregion", "aws:resourceaccount"),
        *("aws:tagkeys", "aws:viaawsservice", "aws:calledvia", "aws:sourcearn", "aws:sourceaccount"),
        *("aws:tokenissuetime", "aws:referer"),
    }
)
#: Keys that never occur here, because there are no organisations, private networks or second factors.
ABSENT: Final = frozenset(
    {
        *("aws:sourcevpc", "aws:sourcevpce", "aws:vpcsourceip", "aws:multifactorauthpresent"),
        *("aws:multifactorauthage", "aws:principalorgid", "aws:principalorgpaths", "aws:resourceorgid"),
        *("aws:resourceorgpaths", "aws:sourceorgid", "aws:sourceorgpaths", "aws:calledviafirst", "aws:calledvialast"),
    }
)
#: Keys of requests to S3.
S3: Final = frozenset(
    {
        *("s3:prefix", "s3:delimiter", "s3:max-keys", "s3:versionid", "s3:if-none-match", "s3:if-match"),
        *("s3:objectcreationoperation", "s3:tlsversion", "s3:resourceaccount", "s3:x-amz-acl", "s3:authtype"),
        *("s3:x-amz-copy-source", "s3:x-amz-metadata-directive", "s3:x-amz-server-side-encryption"),
        *("s3:x-amz-server-side-encryption-aws-kms-key-id", "s3:x-amz-storage-class", "s3:x-amz-content-sha256"),
        *("s3:signatureversion", "s3:signatureage", "s3:requestobjecttagkeys"),
    }
)
#: Keys of requests to the other services.
SERVICES: Final = frozenset(
    {
        *("dynamodb:leadingkeys", "dynamodb:attributes", "dynamodb:select", "dynamodb:returnvalues"),
        *("dynamodb:returnconsumedcapacity", "dynamodb:enclosingoperation", "dynamodb:fulltablescan"),
        *("sts:externalid", "sts:rolesessionname", "sts:transitivetagkeys", "sts:sourceidentity"),
        *("iam:passedtoservice", "iam:permissionsboundary", "iam:associatedresourcearn", "iam:policyarn"),
        *("cloudwatch:namespace", "lambda:functionarn", "states:statemachinequalifier"),
        *("kms:viaservice", "kms:calleraccount", "cloudformation:rolearn"),
    }
)
KNOWN: Final = GLOBAL | ABSENT | S3 | SERVICES
#: Prefixes of keys that end with a user-defined name.
FAMILIES: Final = ("aws:principaltag/", "aws:requesttag/", "s3:requestobjecttag/", "kms:encryptioncontext:")


def is_known_key(key: str) -> bool:
    """Return whether a condition key, in lower case, is known."""
    return key in KNOWN or key.startswith(FAMILIES)
