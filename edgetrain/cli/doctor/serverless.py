"""Compare the serverless endpoints that a deployment needs with what an account's quotas have left."""

from collections.abc import Collection, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from edgetrain.deployment.naming import prefix_of
from edgetrain.sdk.cloud.outputs import ENDPOINT, stack_outputs
from edgetrain.sdk.doctor.findings import Finding, fail, ok, warn

if TYPE_CHECKING:
    from edgetrain.sdk.cloud.connection import Connection

#: Parts of the names of SageMaker's quotas.
CONCURRENCY_QUOTA, NUMBER_QUOTA = "total concurrency", "number of serverless endpoints"
WITHOUT_SERVERLESS: Final = (
    "deploy with -c endpoints=no, which leaves out predictions, or with -c shared_instance_type=ml.c5.large "
    "(and -c instance_type=ml.c5.large if tasks have their own endpoints), which costs money while it is deployed"
)
MORE: Final = "request an increase (Service Quotas, SageMaker)"


def find_quota(quotas: Mapping[str, int], words: str) -> int | None:
    """Return the value of the serverless quota whose name, in lower case, has these words."""
    return next((quota for name, quota in quotas.items() if words in name and "serverless" in name), None)


def list_other_concurrency(connection: "Connection") -> list[int]:
    """Return the concurrency of each serverless endpoint of the account, except those of this deployment, which an update keeps."""
    outputs = stack_outputs(connection, f"{prefix_of()}EdgetrainInference")
    own = {value for name, value in outputs.items() if name.endswith(ENDPOINT)}
    sagemaker, found = connection.client("sagemaker"), []
    for page in sagemaker.get_paginator("list_endpoints").paginate():
        for name in (one["EndpointName"] for one in page["Endpoints"] if one["EndpointName"] not in own):
            variants = sagemaker.describe_endpoint(EndpointName=name).get("ProductionVariants", [])
            configs = (one.get("DesiredServerlessConfig") or one.get("CurrentServerlessConfig") for one in variants)
            if concurrency := sum(config["MaxConcurrency"] for config in configs if config):
                found.append(concurrency)
    return found


def check_quotas(quotas: Mapping[str, int], others: Collection[int], endpoints: int, each: int) -> Iterator[Finding]:
    """Check that `endpoints` more fit beside the `others`, with a concurrency of `each`."""
    yield _check_concurrency(find_quota(quotas, CONCURRENCY_QUOTA), sum(others), endpoints, each)
    yield _check_number(find_quota(quotas, NUMBER_QUOTA), len(others), endpoints)


def _check_concurrency(quota: int | None, used: int, endpoints: int, each: int) -> Finding:
    what = "serverless concurrency"
    if quota is None:
        return _warn_of_missing_quota(what)
    free, needed = max(quota - used, 0), endpoints * each
    in_use = f", of which others use {used}" if used else ""
    found = f"{quota} for all endpoints of the account{in_use}; the application needs {needed} ({endpoints} x {each})"
    if free >= needed:
        return ok(what, found)
    if free >= endpoints:
        return fail(what, found, f"{MORE}, or deploy with -c serverless_concurrency={free // endpoints}")
    less = "deploy with -c serve=objects -c serverless_concurrency=1" if free > 1 else WITHOUT_SERVERLESS
    return fail(what, found, f"{MORE}, or {less}")


def _check_number(quota: int | None, used: int, endpoints: int) -> Finding:
    what = "number of serverless endpoints"
    if quota is None:
        return _warn_of_missing_quota(what)
    free = max(quota - used, 0)
    found = (
        f"{quota} in the account{f', of which others use {used}' if used else ''}; the application needs {endpoints}"
    )
    if free >= endpoints:
        return ok(what, found)
    less = f"name at most {free - 1} in -c serve" if free > 1 else WITHOUT_SERVERLESS
    return fail(what, found, f"{MORE}, or {less}")


def _warn_of_missing_quota(what: str) -> Finding:
    return warn(what, "the quota was not found", "check SageMaker's quotas in the AWS console")
