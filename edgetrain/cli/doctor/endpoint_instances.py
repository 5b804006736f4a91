"""Compare the instances of a deployment's endpoints with an account's quotas."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping

from edgetrain.cli.doctor.serverless import MORE
from edgetrain.cloud.findings import Finding, fail, ok, warn


def name_quota(instance: str) -> str:
    """Return the name of the quota for endpoints on this type of instance."""
    return f"{instance} for endpoint usage"


def check_instances(quotas: Mapping[str, int], instances: Iterable[str]) -> Iterator[Finding]:
    """Check each type of the endpoints' `instances`.

    SageMaker updates an endpoint on a new instance, before it stops the old one.
    """
    for instance, count in Counter(instances).items():
        what = f"endpoints on {instance}"
        quota = quotas.get(name_quota(instance))
        if quota is None:
            yield warn(what, "the quota was not found", "check SageMaker's quotas in the AWS console")
            continue
        found = f"{quota} in the account; the application needs {count}, and {2 * count} during an update"
        # `MORE` is the beginning of the advice: "request an increase ...".
        remedy = f"{MORE} of `{name_quota(instance)}` to {2 * count}"
        if quota >= 2 * count:
            yield ok(what, found)
        elif quota >= count:
            yield warn(what, found, remedy)
        else:
            yield fail(what, found, remedy)
