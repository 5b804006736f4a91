"""Keep a deployment from starting the expiry of object versions that a bucket has kept without a limit."""

from dataclasses import replace
from typing import Final

from botocore.exceptions import ClientError

from edgetrain import limits
from edgetrain.cli.deploying.plan import Plan
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs
from edgetrain.storage.failures import code_of

#: The buckets whose versioning depends on `recovery_days`.
BUCKETS: Final = ("DataBucket", "ModelsBucket")


def keep_old_versions(connection: Connection, plan: Plan) -> Plan:
    """Return the plan with the longest `recovery_days`, if it has none and the default would delete old versions.

    A bucket has such versions if its owner has turned versioning on by hand, or has dropped `recovery_days`.
    """
    if plan.is_new or "recovery_days" in plan.settings:
        return plan
    outputs = read_outputs(connection)
    if not any(_keeps_versions_longer(connection, outputs[name]) for name in BUCKETS):
        return plan
    return replace(plan, settings={**plan.settings, "recovery_days": str(limits.MAX_RECOVERY_DAYS)})


def _keeps_versions_longer(connection: Connection, bucket: str) -> bool:
    """Return whether a bucket has or had versioning, and no rule that ends all its versions by the default time."""
    s3 = connection.client("s3")
    if "Status" not in s3.get_bucket_versioning(Bucket=bucket):
        return False
    try:
        rules = s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    except ClientError as error:
        if code_of(error) != "NoSuchLifecycleConfiguration":
            raise
        return True
    return not any(
        rule["Status"] == "Enabled"
        and not (rule.get("Prefix") or any(rule.get("Filter", {}).values()))
        and 0 < rule.get("NoncurrentVersionExpiration", {}).get("NoncurrentDays", 0) <= limits.DEFAULT_RECOVERY_DAYS
        for rule in rules
    )
