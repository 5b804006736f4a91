"""What a session makes in the second account, and its deletion: a site's stack, and two buckets."""

from botocore.exceptions import ClientError

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.removal import GONE, find_leftovers, list_deployed_stacks, list_retained, remove
from edgetrain.cloud.retained import BUCKET, REMOVERS
from edgetrain.deployment.naming import SITE_STACK
from edgetrain.storage.failures import code_of
from tests.helpers.cloud.session import say

ITS_STACKS = (SITE_STACK,)


def buckets_of(prefix: str) -> tuple[str, str]:
    """Return the bucket with the site's data, and one that its policy does not name."""
    return f"edgetrain-{prefix.lower()}-data", f"edgetrain-{prefix.lower()}-other"


def remove_site(owner: Connection, prefix: str) -> list[str]:
    """Delete everything with this prefix. Returns a message for each thing that is left."""
    left: list[str] = []
    resources = [
        resource
        for stack in list_deployed_stacks(owner, prefix, ITS_STACKS)
        for resource in list_retained(owner, stack)
    ]
    resources += [resource for _, resource in find_leftovers(owner, prefix, ITS_STACKS)]
    own = [resource.name for resource in resources if resource.kind == BUCKET]
    for bucket in (*own, *buckets_of(prefix)):
        try:
            if bucket in own:  # its policy refuses to delete the audit log, and outlives the stack
                owner.client("s3").delete_bucket_policy(Bucket=bucket)
            else:
                REMOVERS[BUCKET].remove(owner, bucket)
        except ClientError as error:
            if code_of(error) not in GONE:
                left.append(f"{BUCKET} {bucket}: {error}")
    return left + remove(owner, prefix, say, ITS_STACKS)
