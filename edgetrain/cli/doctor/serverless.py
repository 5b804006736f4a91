"""Check that a deployment's serverless endpoints fit into what an account's quotas have left.

SageMaker limits the number of serverless endpoints, and their total concurrency. An update needs more than its result,
because old and new endpoints exist together for a while, and so may its rollback. If only that peak does not fit, the
finding advises deploying in steps.

A deployment has one *shared* endpoint, and one more for each task in the setting `serve`. Settings are given as `-c
NAME=VALUE` (docs/reference/settings.md). An `EndpointChoice` describes the endpoints that some settings give, and an
`Allocation` maps the id of each serverless endpoint to its concurrency. A *step* is an intermediate deployment.
"""

import sys
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from edgetrain.cloud.findings import Finding, fail, ok, warn
from edgetrain.cloud.outputs import ENDPOINT, parse_endpoints, stack_outputs
from edgetrain.deployment.endpoint_updates import Allocation, EndpointChoice, Usage, count_peak, find_steps
from edgetrain.deployment.naming import prefix_of

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection

#: Parts of the names of SageMaker's quotas.
CONCURRENCY_QUOTA = "total concurrency"
NUMBER_QUOTA = "number of serverless endpoints"
WITHOUT_SERVERLESS: Final = (
    "deploy with -c endpoints=no, which leaves out predictions, or with -c shared_instance_type=ml.c5.large "
    "(and -c instance_type=ml.c5.large if tasks have their own endpoints), which costs money while it is deployed"
)
ONLY_SHARED: Final = "deploy with -c endpoints=shared -c serve="
MORE: Final = "request an increase (Service Quotas, SageMaker)"
UPDATE: Final = "update of the endpoints"

#: Returns the advice to deploy with each of these changes to the wanted settings, and then without any.
DescribeSteps = Callable[[Sequence[Mapping[str, str]]], str]


@dataclass(frozen=True, kw_only=True)
class Existing:
    """An account's serverless endpoints: those that are `deployed` here, and the concurrency of all `others`.

    `tasks` have their own endpoint in this deployment, of either kind.
    """

    deployed: Allocation
    others: Collection[int] = ()
    tasks: Collection[str] = ()

    def guess_tasks(self, count: int | None) -> tuple[str, ...]:
        """Return names for this number of served tasks, assuming that as many as possible keep their endpoints.

        Without a number, these are the tasks that have one now.
        """
        if count is None:
            return tuple(self.tasks)
        return tuple(dict.fromkeys((*self.tasks, *(f"new{index}" for index in range(count)))))[:count]


def find_quota(quotas: Mapping[str, int], words: str) -> int | None:
    """Return the value of the serverless quota whose name, in lower case, has these words."""
    return next((quota for name, quota in quotas.items() if words in name and "serverless" in name), None)


def read_existing(connection: "Connection") -> Existing:
    """Return the serverless endpoints of the account."""
    outputs = stack_outputs(connection, f"{prefix_of()}EdgetrainInference")
    # For this deployment's endpoints: the name in SageMaker -> the id, with which the name of its output begins.
    ids = {value: name.removesuffix(ENDPOINT) for name, value in outputs.items() if name.endswith(ENDPOINT)}
    sagemaker = connection.client("sagemaker")
    concurrencies = {}
    for page in sagemaker.get_paginator("list_endpoints").paginate():
        for endpoint in page["Endpoints"]:
            name = endpoint["EndpointName"]
            variants = sagemaker.describe_endpoint(EndpointName=name).get("ProductionVariants", [])
            configs = (
                variant.get("DesiredServerlessConfig") or variant.get("CurrentServerlessConfig") for variant in variants
            )
            if concurrency := sum(config["MaxConcurrency"] for config in configs if config):
                concurrencies[name] = concurrency
    return Existing(
        deployed={ids[name]: share for name, share in concurrencies.items() if name in ids},
        others=[share for name, share in concurrencies.items() if name not in ids],
        tasks=list(parse_endpoints(outputs)),
    )


def describe_steps_in_general(steps: Sequence[Mapping[str, str]]) -> str:
    """Return the advice to deploy in steps, for a user whose command is not known."""
    options = ", then with ".join(" ".join(f"-c {name}={value}" for name, value in step.items()) for step in steps)
    return f"deploy first with {options}, and then set these back (-c NAME= restores a default)"


def check_quotas(
    quotas: Mapping[str, int], existing: Existing, wanted: EndpointChoice, describe_steps: DescribeSteps
) -> Iterator[Finding]:
    """Check that the `wanted` endpoints fit beside those of others, and if so, that every moment of the update does."""
    concurrency = find_quota(quotas, CONCURRENCY_QUOTA)
    number = find_quota(quotas, NUMBER_QUOTA)
    # The concurrency of each wanted endpoint.
    shares = sorted(wanted.allocate().values(), reverse=True)
    at_the_end = (
        _check_concurrency(concurrency, sum(existing.others), shares),
        _check_number(number, len(existing.others), len(shares)),
    )
    yield from at_the_end
    if existing.deployed and all(finding.level != "fail" for finding in at_the_end):
        # What the quotas leave to this deployment: concurrent requests, and endpoints. An unknown quota limits nothing.
        free = Usage(
            sys.maxsize if concurrency is None else concurrency - sum(existing.others),
            sys.maxsize if number is None else number - len(existing.others),
        )
        yield _check_update(existing, wanted, free, describe_steps)


def _check_concurrency(quota: int | None, used: int, shares: Collection[int]) -> Finding:
    what = "serverless concurrency"
    if quota is None:
        return _warn_of_missing_quota(what)
    free = max(quota - used, 0)
    needed = sum(shares)
    in_use = f", of which others use {used}" if used else ""
    parts = f" ({' + '.join(map(str, shares))})" if len(shares) > 1 else ""
    found = f"{quota} for all endpoints of the account{in_use}; the application needs {needed}{parts}"
    if free >= needed:
        return ok(what, found)
    # Each endpoint needs a concurrency of at least 1.
    if free >= len(shares):
        return fail(what, found, f"{MORE}, or deploy with -c serverless_concurrency={free // len(shares)}")
    less = f"{ONLY_SHARED} -c serverless_concurrency={free}" if free else WITHOUT_SERVERLESS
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
    # One of the free endpoints is the shared one.
    less = {0: WITHOUT_SERVERLESS, 1: ONLY_SHARED}.get(free, f"name at most {free - 1} in -c serve")
    return fail(what, found, f"{MORE}, or {less}")


def _check_update(existing: Existing, wanted: EndpointChoice, free: Usage, describe_steps: DescribeSteps) -> Finding:
    """Fail if the update does not fit, or if its rollback does not, and steps would avoid that."""
    peak = count_peak(existing.deployed, wanted)
    found = f"old and new ones together take up to {peak.concurrency} concurrent requests in {peak.endpoints} endpoints"
    if peak.fits(free):
        return ok(UPDATE, found)
    left = f"{free.endpoints} endpoints" if peak.endpoints > free.endpoints else f"{free.concurrency} requests"
    found += f", and the quota leaves {left}"
    steps = find_steps(existing.deployed, existing.tasks, wanted, free)
    # Steps avoid the risk only if the first of them fits together with its own rollback.
    is_avoidable = bool(steps) and count_peak(existing.deployed, steps[0]).fits(free)
    if not is_avoidable and count_peak(existing.deployed, wanted, with_rollback=False).fits(free):
        return warn(UPDATE, f"the update fits, but its rollback may not: {found}", f"{MORE}, to be safe")
    if not steps:
        return fail(UPDATE, found, f"{MORE}, or first deploy only the removal of tasks from -c serve")
    return fail(UPDATE, found, f"{describe_steps([_list_changes(step, wanted) for step in steps])}; or {MORE}")


def _list_changes(step: EndpointChoice, wanted: EndpointChoice) -> dict[str, str]:
    """Return the settings that give the endpoints of `step` in place of the `wanted` ones."""
    changes = {} if step.concurrency is None else {"serverless_concurrency": str(step.concurrency)}
    if step.tasks != wanted.tasks:
        changes["serve"] = ",".join(step.tasks)
        if not step.tasks:
            changes["endpoints"] = "shared"
    if step.are_own_serverless != wanted.are_own_serverless:
        # An empty value restores the default, which is serverless.
        changes["instance_type"] = ""
    return changes


def _warn_of_missing_quota(what: str) -> Finding:
    return warn(what, "the quota was not found", "check SageMaker's quotas in the AWS console")
