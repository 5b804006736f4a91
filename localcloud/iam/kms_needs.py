"""Derive the IAM permissions that a KMS request needs, and those that a DynamoDB request needs on a table's key.

`requests.py` calls both. A `Need` is an action on a resource, with the request's *condition keys*, in lower case, which
a policy's conditions may test. The resource is the key's ARN, although a request may name the key by its id, its ARN,
an alias or a ciphertext.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from localcloud.iam.needs import Need, Values, arn_of
from localcloud.place import ACCOUNT, REGION


def kms_needs(operation: str, parameters: Mapping[str, Any]) -> list[Need]:
    """Return the permissions that a request needs."""
    if operation == "ReEncrypt":
        source = parameters.get("SourceEncryptionContext")
        target = parameters.get("DestinationEncryptionContext")
        return [
            Need("kms:ReEncryptFrom", _key(parameters, "SourceKeyId"), _context(source)),
            Need("kms:ReEncryptTo", _key(parameters, "DestinationKeyId"), _context(target)),
        ]
    if "TargetKeyId" in parameters:  # an alias and its key both need permission
        alias = Need(f"kms:{operation}", arn_of("kms", str(parameters.get("AliasName", ""))))
        return [alias, Need(f"kms:{operation}", _key(parameters, "TargetKeyId"))]
    return [Need(f"kms:{operation}", _key(parameters, "KeyId"), _context(parameters.get("EncryptionContext")))]


def _context(encryption_context: Mapping[str, str] | None) -> Values:
    """Return a request's condition keys: this account as the caller's, and each entry of its encryption context."""
    condition_keys = {
        f"kms:encryptioncontext:{name.lower()}": value for name, value in (encryption_context or {}).items()
    }
    return {"kms:calleraccount": ACCOUNT, **condition_keys}


def _key(parameters: Mapping[str, Any], parameter: str) -> str:
    """Return the ARN of the key that `parameter` names, or else of the key of the request's ciphertext, or `*`."""
    from localcloud.kms.keys import find_key, key_of_ciphertext

    named = parameters.get(parameter)
    # A ciphertext names the key that encrypted it, which is never the destination of ReEncrypt.
    if not named and parameter != "DestinationKeyId":
        named = key_of_ciphertext(parameters.get("CiphertextBlob"))
    if not named:
        return "*"
    key = find_key(str(named))
    # A key that does not exist gets an ARN too, so that the request can still be checked.
    return arn_of("kms", f"key/{named}") if key is None else str(key.arn)


def table_key_needs(needs: list[Need]) -> Iterator[Need]:
    """Yield `kms:Decrypt` on the customer-managed key of each table whose items a DynamoDB request reads or writes.

    `needs` are that request's permissions. A table that is encrypted with a key of AWS needs nothing more.
    """
    from localcloud.kms import find_key, use_of
    from localcloud.moto_internals import dynamodb_backends

    on_items = (need for need in needs if need.action.endswith(("Item", ":Query", ":Scan")))
    # The name is cut from `...:table/NAME`, which may continue with `/index/...`.
    for name in sorted({need.resource.partition(":table/")[2].partition("/")[0] for need in on_items}):
        table = dynamodb_backends[ACCOUNT][REGION].tables.get(name)
        encryption = (table and table.sse_specification) or {}
        key = find_key(encryption.get("KMSMasterKeyId") or "") if encryption.get("Enabled") else None
        if key is not None and key is not find_key("alias/aws/dynamodb"):
            # DynamoDB uses the key on the caller's behalf. The keyword arguments are the encryption context of that
            # use.
            yield use_of(key, "kms:Decrypt", "dynamodb", aws_dynamodb_tablename=name, aws_dynamodb_subscriberid=ACCOUNT)
