"""Find the KMS keys of a site's data, and compare them with those that its policy lets the site use.

A *site* trains on its owner's data, here in the owner's AWS account. `owner` is a connection with the owner's
credentials. The site's `policy` lists in `data_keys` the keys that its role is granted, and `rules` is that policy's
section for one task, which says where the data are.
"""

import json
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from typing import Any, Final

from botocore.exceptions import ClientError

from edgetrain.clients.site.mirror import COPIES, data_objects
from edgetrain.cloud.connection import Connection
from edgetrain.contracts import SitePolicy, TaskPolicy
from edgetrain.errors import DataFileInvalid
from edgetrain.storage.failures import code_of, translated
from edgetrain.storage.s3 import S3ObjectStore

#: The objects of each task at which `site new` looks. `site check` looks at all.
SAMPLE: Final = 100


def find_kms_keys(owner: Connection, rules: TaskPolicy, most: int | None = None) -> dict[str, str]:
    """Return the customer-managed keys of a task's objects, or of the first `most`, each with the URL of one object.

    Each object keeps the key with which it was written, whatever the bucket's default is now.
    Asking for it needs no right on the key.
    """
    s3 = owner.client("s3")
    # The data of a site in an account are always in S3. The empty texts are only for the type.
    bucket, prefix = rules.in_s3 or ("", "")

    def fetch_key_id(name: str) -> Any:
        with translated(f"s3://{bucket}/{name}"):
            return s3.head_object(Bucket=bucket, Key=name).get("SSEKMSKeyId")

    names = [one.key for one in islice(data_objects(S3ObjectStore(s3, bucket), prefix).values(), most)]
    found: dict[str, str] = {}
    # `COPIES` is the number of objects that a site copies at once, and also suits these requests.
    with ThreadPoolExecutor(COPIES) as pool:
        for name, key in zip(names, pool.map(fetch_key_id, names), strict=True):
            if key is not None:
                found.setdefault(key, f"s3://{bucket}/{name}")
    return {key: url for key, url in found.items() if not _is_managed_by_aws(owner, key)}


def check_keys(owner: Connection, policy: SitePolicy, rules: TaskPolicy) -> None:
    """Raise `DataFileInvalid` if one of a task's objects has a key that the site's role would not be granted."""
    others = {key: url for key, url in find_kms_keys(owner, rules).items() if key not in policy.data_keys}
    if others:
        key, url = next(iter(others.items()))
        wanted = json.dumps(as_setting([*policy.data_keys, *others]))
        raise DataFileInvalid(
            f"{url} is encrypted with the KMS key {key}, which the site may not use: "
            f"write data_key = {wanted} above the policy's first [tasks.NAME], and deploy the site"
        )


def as_setting(keys: Iterable[str]) -> str | list[str] | None:
    """Return the value of the policy's `data_key` for these keys: none, one text, or a list."""
    listed = sorted(set(keys))
    if not listed:
        return None
    return listed[0] if len(listed) == 1 else listed


def _is_managed_by_aws(owner: Connection, key: str) -> bool:
    """Return whether this is S3's own key, `aws/s3`, which needs no grant.

    A key that the owner may not describe counts as customer-managed, so that the site gets a grant for it.
    """
    try:
        return bool(owner.client("kms").describe_key(KeyId=key)["KeyMetadata"]["KeyManager"] == "AWS")
    except ClientError as error:
        if code_of(error) not in {"AccessDeniedException", "NotFoundException"}:
            raise
        return False
