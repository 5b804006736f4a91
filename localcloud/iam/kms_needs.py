"""Derive the actions of KMS requests. They apply to the key, which is named by id, ARN, alias or ciphertext."""

from collections.abc import Iterator, Mapping
from typing import Any

from localcloud.iam.needs import Need, Values, arn_of
from localcloud.place import ACCOUNT, REGION


def kms_needs(operation: str, asked: Mapping[str, Any]) -> list[Need]:
    """Return the permissions that a request needs."""
    if operation == "ReEncrypt":
        source = asked.get("SourceEncryptionContext")
        target = asked.get("DestinationEncryptionContext")
        return [
            Need("kms:ReEncryptFrom", _key(asked, "SourceKeyId"), _context(source)),
            Need("kms:ReEncryptTo", _key(asked, "DestinationKeyId"), _context(target)),
        ]
    if "TargetKeyId" in asked:  # an alias and its key both need permission
        alias = Need(f"kms:{operation}", arn_of("kms", str(asked.get("AliasName", ""))))
        return [alias, Need(f"kms:{operation}", _key(asked, "TargetKeyId"))]
    return [Need(f"kms:{operation}", _key(asked, "KeyId"), _context(asked.get("EncryptionContext")))]


def _context(encryption_context: Mapping[str, str] | None) -> Values:
    own = {f"kms:encryptioncontext:{name.lower()}": value for name, value in (encryption_context or {}).items()}
    return {"kms:calleraccount": ACCOUNT, **own}


def _key(asked: Mapping[str, Any], parameter: str) -> str:
    from localcloud.kms.keys import find_key, key_of_ciphertext

    named = asked.get(parameter) or (
        "" if parameter == "DestinationKeyId" else key_of_ciphertext(asked.get("CiphertextBlob"))
    )
    if not named:
        return "*"
    key = find_key(str(named))
    return arn_of("kms", f"key/{named}") if key is None else str(key.arn)


def table_key_needs(needs: list[Need]) -> Iterator[Need]:
    """Yield the permission to decrypt for each table with a customer-managed key whose items these
    DynamoDB actions use.
    """
    from localcloud.kms import find_key, use_of
    from localcloud.moto_internals import dynamodb_backends

    on_items = (need for need in needs if need.action.endswith(("Item", ":Query", ":Scan")))
    for name in sorted({need.resource.partition(":table/")[2].partition("/")[0] for need in on_items}):
        table = dynamodb_backends[ACCOUNT][REGION].tables.get(name)
        encryption = (table and table.sse_specification) or {}
        key = find_key(encryption.get("KMSMasterKeyId") or "") if encryption.get("Enabled") else None
        if key is not None and key is not find_key("alias/aws/dynamodb"):
            yield use_of(key, "kms:Decrypt", "dynamodb", aws_dynamodb_tablename=name, aws_dynamodb_subscriberid=ACCOUNT)
