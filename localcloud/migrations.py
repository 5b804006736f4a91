"""Open what earlier releases have written into a data directory. No other module knows about them.

All versions of the store have the same table. Version 2 had each of moto's back ends in one row, which is read like a
row without parts. Version 1 had other rows for KMS keys and Cognito user pools.

These are put into the back ends of moto, the library that imitates these services in memory. The caller,
`moto_keeping/keeper.py`, then saves them in the current format and deletes the old rows.

Version 1 has a row of JSON for each key, pool and user, whose `owner` is the pool's id for the last two. An object in a
pool is written as `{"$type": its class, "fields": its content}`. moto's classes are imported inside the functions,
because that takes up to a second for each service.
"""

import base64
import json
from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any, Final

from cryptography.hazmat.primitives.serialization import load_pem_private_key
from joserfc.jwk import RSAKey

from localcloud.cognito.pools import backend as pools
from localcloud.durable import Row, Store
from localcloud.errors import StoreUnreadable
from localcloud.kms.keys import backend as kms

KEY: Final = "key"
POOL: Final = "pool"
USER: Final = "user"
#: The classes of moto that may be restored from a pool's or a user's row.
RECORDS: Final = frozenset(
    {
        *("CognitoIdpGroup", "CognitoIdpIdentityProvider", "CognitoIdpUser", "CognitoIdpUserPool"),
        *("CognitoIdpUserPoolAttribute", "CognitoIdpUserPoolClient", "CognitoIdpUserPoolDomain"),
        "CognitoResourceServer",
    }
)


def rename_item(store: Store, row: Row, name: str) -> None:
    """Store a table's item under the `name` that follows from its key.

    Long numbers were rounded in names. Under such a name, the row would outlive its item.
    """
    if row.name != name:
        with store.together():
            store.delete(*row[:3])
            store.put(row._replace(name=name))


def read_first_format(store: Store) -> Iterator[Row]:
    """Add keys and user pools to moto's back ends, and yield the rows that contained them.

    This is a generator: nothing is added until it is consumed.
    """
    for row in store.rows(KEY):
        _read_key(json.loads(row.text))
        yield row
    for row in store.rows(POOL):
        _read_pool(row.owner, json.loads(row.text))
        yield row
    for row in store.rows(USER):
        _read_user(pools().user_pools[row.owner], row.name, json.loads(row.text))
        yield row


def _read_key(row: dict[str, Any]) -> None:
    """Let moto create a key of the same kind, and replace its content by the saved one."""
    from localcloud.moto_internals import Grant

    key = kms().create_key(row["policy"], row["key_usage"], row["key_spec"], row["description"], None)
    # moto has registered the key under a new random id. It is registered below under the saved one.
    kms().keys.pop(key.id)
    # Most entries of the row are attributes of moto's key under the same name.
    vars(key).update(
        {name: value for name, value in row.items() if name in vars(key) and name not in _CONVERTED_FIELDS}
    )
    if row["regions"]:
        key.multi_region_configuration = row["regions"]
    key.key_material = base64.b64decode(row["material"])
    key.deletion_date = datetime.fromisoformat(row["deletion"]) if row["deletion"] else None
    if row["private"]:
        key.private_key.private_key = load_pem_private_key(row["private"].encode(), None)
    for fields in row["grants"]:
        # The constructor is skipped, because the saved fields are all of the grant's attributes, including its id.
        grant = object.__new__(Grant)
        vars(grant).update(fields)
        key.grants[grant.id] = grant
    kms().keys[key.id] = key
    for name in row["aliases"]:
        kms().create_alias(key.id, name)
    if row["tags"]:
        kms().tagger.tag_resource(key.id, row["tags"])


#: Entries of a key's row that have the name of one of moto's attributes, but another form. They are not copied.
_CONVERTED_FIELDS: Final = frozenset({"aliases", "grants"})


def _read_pool(pool_id: str, row: Mapping[str, Any]) -> None:
    pool = _read(row["pool"])
    # These were not saved with the pool. Users have their own rows, and tokens are not restored.
    for name in ("users", "refresh_tokens", "access_tokens", "id_tokens"):
        setattr(pool, name, {})
    pools().user_pools[pool_id] = pool
    if row["domain"] is not None:
        domain = _read(row["domain"])
        pools().user_pool_domains[domain.domain] = domain


def _read_user(pool: Any, name: str, row: Mapping[str, Any]) -> None:
    user = pool.users[name] = _read(row["user"])
    user.groups = {pool.groups[group] for group in row["groups"]}
    for group in user.groups:
        group.users.add(user)


def _read(value: Any) -> Any:
    """Return a parsed JSON value in which each `$type` object is replaced by the object that it describes."""
    if isinstance(value, list):
        return [_read(item) for item in value]
    if not isinstance(value, Mapping):
        return value
    if "$type" not in value:
        return {name: _read(item) for name, item in value.items()}
    return _typed(value["$type"], value["fields"])


def _typed(name: str, written: Any) -> Any:
    """Return an object of the class `name`. For one of `RECORDS`, `written` has its attributes by name."""
    from localcloud.moto_internals import cognito_models

    if name == "datetime":
        return datetime.fromisoformat(written)
    if name == "RSAKey":
        return RSAKey.import_key(written)
    if name == "UserStatus":
        return cognito_models.UserStatus(written)
    if name not in RECORDS:
        raise StoreUnreadable(f"the store has an unexpected {name} in a user pool")
    record = object.__new__(getattr(cognito_models, name))
    vars(record).update({field: _read(value) for field, value in written.items()})
    if name == "CognitoIdpGroup":
        # `_read_user` adds the members.
        record.users = set()
    return record
