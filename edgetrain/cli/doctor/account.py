"""The doctor's checks of an AWS account: region, credentials, bootstrap, quotas, and what is deployed there.

The checks only read. `edgetrain doctor` and `edgetrain deploy` call `of_the_account`, which runs them all, and compares
the quotas with what is `Wanted`. A check that is denied access gives a warning, so that the others still run.

Each `Finding` is one line of the report. `ok`, `warn` and `fail` create one from a topic, what was found, and, for a
problem, what to do. A `Connection` creates the boto3 clients for the account. The *bootstrap* is the bucket and the
roles that the CDK needs in an account before it can deploy.

A deployment serves models on SageMaker endpoints: one *shared* endpoint, and an *own* one for each task in the setting
`serve`. An endpoint is either serverless or on an instance, and the two forms have different quotas.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from botocore.exceptions import BotoCoreError, ClientError, UnknownRegionError

from edgetrain import limits
from edgetrain.cli.doctor import bootstrap, endpoint_instances, operators, releases, serverless
from edgetrain.cloud.credentials import explain_credentials, load_credentials, needs_mfa_code, open_settings
from edgetrain.cloud.findings import Finding, fail, ok, warn
from edgetrain.cloud.outputs import MASK_KEEPER, stack_names
from edgetrain.deployment.endpoint_updates import EndpointChoice
from edgetrain.deployment.naming import prefix_of
from edgetrain.doctor.stack_failures import WITHOUT_CLOUDFRONT, explain_failure
from edgetrain.federated.batches import choose_concurrency
from edgetrain.storage.failures import code_of, message_of

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection

#: AWS services that the application uses -> their names in botocore's list of endpoints.
#: Not every region has all of them.
SERVICES: Final = {
    "s3": "s3",
    "dynamodb": "dynamodb",
    "lambda": "lambda",
    "stepfunctions": "states",
    "apigatewayv2": "apigateway",
    "cognito-idp": "cognito-idp",
    "sagemaker": "api.sagemaker",
    "cloudwatch": "monitoring",
    "logs": "logs",
    "cloudformation": "cloudformation",
    "ecr": "api.ecr",
}
#: The only supported partition: AWS's commercial regions, without China and GovCloud.
PARTITION: Final = "aws"
#: Code of Lambda's quota of concurrent executions.
LAMBDA_QUOTA: Final = "L-B99A9384"
QUOTAS_PER_PAGE: Final = 100
#: Regions with serverless endpoints, according to AWS's documentation. SageMaker is available in more regions.
SERVERLESS_REGIONS: Final = frozenset(
    {
        *("us-east-1", "us-east-2", "us-west-1", "us-west-2", "ca-central-1", "sa-east-1", "af-south-1", "me-south-1"),
        *("eu-central-1", "eu-west-1", "eu-west-2", "eu-west-3", "eu-north-1", "eu-south-1", "ap-east-1", "ap-south-1"),
        *("ap-northeast-1", "ap-northeast-2", "ap-northeast-3", "ap-southeast-1", "ap-southeast-2"),
    }
)
#: The statuses of a stack that need no warning.
HEALTHY: Final = ("CREATE_COMPLETE", "UPDATE_COMPLETE", "IMPORT_COMPLETE")

Check = Callable[["Connection"], Iterator[Finding]]


@dataclass(frozen=True, kw_only=True)
class Wanted:
    """Capacity that a deployment and its runs need."""

    #: The Lambda functions that a run uses at a time. None means the default of a run in this account.
    max_concurrency: int | None = None
    #: The concurrency of each serverless endpoint. None means the defaults of a deployment.
    serverless_concurrency: int | None = None
    #: The number of tasks with their own endpoint. The shared endpoint is not counted. None means as deployed.
    endpoints: int | None = None
    #: The names of those tasks, or None if only their number is known.
    tasks: tuple[str, ...] | None = None
    #: The instance type of each endpoint that is not serverless.
    endpoint_instances: tuple[str, ...] = ()
    #: Writes the advice to deploy in several steps, for an update that exceeds the quotas only while it is in progress.
    describe_steps: serverless.DescribeSteps = serverless.describe_steps_in_general
    #: Whether the tasks' own endpoints, and the shared one, are serverless. False if they are on instances or absent.
    are_own_serverless: bool = True
    is_shared_serverless: bool = True
    #: The instance type of central trainings, or None if the deployment has no central training.
    training_instance: str | None = "ml.m5.xlarge"
    #: Whether the deployment uses CloudFront.
    cloudfront: bool = True
    #: The qualifier that identifies the CDK's bootstrap in the account, if the command line names one.
    qualifier: str | None = None


def of_the_account(connection: "Connection", wanted: Wanted) -> Iterator[Finding]:
    """Run all checks, or stop after the first ones if the region or the credentials are missing."""
    for finding in check_access(connection):
        yield finding
        if finding.level == "fail":
            return
    yield from run_check(bootstrap.TOPIC, connection, lambda cloud: bootstrap.check_bootstrap(cloud, wanted.qualifier))
    yield from run_check("lambda concurrency", connection, lambda cloud: _lambda(cloud, wanted.max_concurrency))
    yield from run_check("sagemaker", connection, lambda cloud: _sagemaker(cloud, wanted))
    if wanted.cloudfront:
        yield from run_check("cloudfront", connection, _check_cloudfront)
    yield from run_check("stacks", connection, check_stacks)
    yield from run_check("release", connection, releases.check_cloud)
    yield from run_check(operators.TOPIC, connection, operators.second_factors)


def check_access(connection: "Connection") -> Iterator[Finding]:
    """Check the region and then the credentials. The caller stops at the first failure."""
    try:
        yield _region(connection)
        identity = connection.client("sts").get_caller_identity()
    except (BotoCoreError, ClientError) as error:
        yield _explain_access(error)
    else:
        yield ok("credentials", f"{identity['Arn']} in account {identity['Account']}")


def run_check(topic: str, connection: "Connection", check: Check) -> Iterator[Finding]:
    """Run a check, and turn a denied or failed request into a warning."""
    try:
        yield from check(connection)
    except ClientError as error:
        message = error.response.get("Error", {}).get("Message") or code_of(error)
        yield warn(topic, f"unknown: {code_of(error)}: {message}", "use credentials with permission to read this")
    except BotoCoreError as error:
        yield warn(topic, f"unknown: {error}", "check the connection to AWS, and try again")


def _session(connection: "Connection") -> Any:
    """Return a boto3 session with the connection's keys and region. AWS's usual settings supply what is missing."""
    from boto3.session import Session

    keys = (connection.access_key, connection.secret_key)
    return Session(*keys, region_name=connection.region, botocore_session=open_settings())


def _region(connection: "Connection") -> Finding:
    """Check that a region is set, that it is a commercial one, and that it has the application's services."""
    session = _session(connection)
    region = session.region_name
    if not region:
        # A role that needs an MFA code counts as credentials without being loaded, which would ask for the code.
        has_credentials = needs_mfa_code() or load_credentials(session)
        found = "no region is set" if has_credentials else "neither a region nor credentials are set"
        return fail("region", found, "export AWS_REGION=eu-central-1 (or another one)")
    try:
        partition = session.get_partition_for_region(region)
    except UnknownRegionError:
        return fail("region", f"{region} is not an AWS region", "export AWS_REGION=eu-central-1 (or another one)")
    if partition != PARTITION:
        found = f"{region} is not in the partition {PARTITION}"
        return fail("region", found, "choose a region of the commercial partition")
    missing = missing_services(region)
    if missing:
        return warn("region", f"{region} may not offer {', '.join(missing)}", "choose another region, or ask AWS")
    return ok("region", region)


def missing_services(region: str) -> list[str]:
    """Return the application's services that have no endpoint in a region.

    This reads botocore's list of endpoints, because boto3's own function would load each service's whole description.
    """
    from botocore.loaders import create_loader
    from botocore.regions import EndpointResolver

    endpoints = EndpointResolver(create_loader().load_data("endpoints"))
    return [service for service, name in SERVICES.items() if region not in endpoints.get_available_endpoints(name)]


def _explain_access(error: Exception) -> Finding:
    """Return the failure for an error that prevented the first request, with a specific remedy if one is known."""
    if problem := explain_credentials(error):
        return fail("credentials", problem.cause, problem.remedy)
    return fail("credentials", str(error).rstrip("."), "check the connection to AWS, and try again")


def _lambda(connection: "Connection", max_concurrency: int | None) -> Iterator[Finding]:
    """Compare Lambda's quota of concurrent executions with what a run needs."""
    what = "lambda concurrency"
    limit = connection.client("lambda").get_account_settings()["AccountLimit"]
    # The application's functions share the executions that no function in the account has reserved.
    free = int(limit["UnreservedConcurrentExecutions"])
    whole = int(limit["ConcurrentExecutions"])
    # By default a run lowers its concurrency to fit any quota, so it would never get the warning below. Assuming at
    # least a new account's quota (`DEFAULT_MAX_CONCURRENCY`) keeps the warning for an account with far less.
    max_concurrency = max_concurrency or choose_concurrency(max(free, limits.DEFAULT_MAX_CONCURRENCY))
    found = f"{free} of {whole} unreserved; a run with max_concurrency {max_concurrency} needs {max_concurrency}"
    # The spare executions are for the API, and for the functions that run each minute.
    if free >= max_concurrency + limits.SPARE_EXECUTIONS:
        yield ok(what, found)
    elif free >= max_concurrency:
        yield ok(what, f"{found}, so the API may be busy while its clients train")
    else:
        more = f"aws service-quotas request-service-quota-increase --service-code lambda --quota-code {LAMBDA_QUOTA}"
        yield warn(what, found, f"{more} --desired-value 1000; until then run with max_concurrency {max(1, free)}")


def _sagemaker(connection: "Connection", wanted: Wanted) -> Iterator[Finding]:
    """Compare SageMaker's quotas with the training instance and the endpoints that are wanted."""
    # Endpoints on instances have other quotas.
    has_serverless = wanted.is_shared_serverless or (wanted.are_own_serverless and wanted.endpoints != 0)
    instance = wanted.training_instance
    if not has_serverless and instance is None and not wanted.endpoint_instances:
        return
    quotas = _sagemaker_quotas(connection, "list_service_quotas")
    needed = [serverless.find_quota(quotas, words) for words in (serverless.CONCURRENCY_QUOTA, serverless.NUMBER_QUOTA)]
    needed += [quotas.get(endpoint_instances.name_quota(instance_type)) for instance_type in wanted.endpoint_instances]
    if None in needed or (instance is not None and _training_quota(quotas, instance) is None):
        # The first list leaves out quotas without a value for this account, so AWS's defaults fill the gaps.
        quotas = _sagemaker_quotas(connection, "list_aws_default_service_quotas") | quotas
    if instance is not None:
        yield _training(quotas, instance)
    yield from endpoint_instances.check_instances(quotas, wanted.endpoint_instances)
    if not has_serverless:
        return
    region = _session(connection).region_name
    if region not in SERVERLESS_REGIONS:
        yield warn(
            "serverless endpoints",
            f"{region} may not offer them",
            f"{serverless.WITHOUT_SERVERLESS}, or choose another region",
        )
    # Serverless endpoints that exist already use part of the quotas, and an update briefly needs both old and new ones.
    existing = serverless.read_existing(connection)
    choice = EndpointChoice(
        tasks=existing.guess_tasks(wanted.endpoints) if wanted.tasks is None else wanted.tasks,
        concurrency=wanted.serverless_concurrency,
        are_own_serverless=wanted.are_own_serverless,
        is_shared_serverless=wanted.is_shared_serverless,
    )
    yield from serverless.check_quotas(quotas, existing, choice, wanted.describe_steps)


def _sagemaker_quotas(connection: "Connection", listing: str) -> dict[str, int]:
    """Return SageMaker's quotas by their names in lower case.

    `listing` is the operation of Service Quotas that lists either the account's values or AWS's defaults.
    There are very many quotas, and few requests a second are allowed, so pages are as large as possible.
    """
    listed = connection.client("service-quotas").get_paginator(listing)
    pages = listed.paginate(ServiceCode="sagemaker", PaginationConfig={"PageSize": QUOTAS_PER_PAGE})
    return {quota["QuotaName"].lower(): int(quota["Value"]) for page in pages for quota in page["Quotas"]}


def _training_quota(quotas: Mapping[str, int], instance: str) -> int | None:
    return quotas.get(f"{instance} for training job usage")


def _training(quotas: Mapping[str, int], instance: str) -> Finding:
    """Check that the account may run at least one training job on this instance type."""
    what = "training instances"
    value = _training_quota(quotas, instance)
    if value is None:
        return warn(what, f"the quota for {instance} was not found", "check SageMaker's quotas in the AWS console")
    if value:
        return ok(what, f"{value} of {instance} at once")
    do = (
        f"request an increase (Service Quotas, SageMaker, `{instance} for training job usage`): "
        "only central training needs it"
    )
    return warn(what, f"the quota for {instance} is 0", do)


def _check_cloudfront(connection: "Connection") -> Iterator[Finding]:
    """Fail if a service control policy of the account's organisation forbids CloudFront, and otherwise yield nothing.

    AWS may also refuse CloudFront to an account that it has not verified, but no read-only request reveals that.
    """
    try:
        connection.client("cloudfront").list_distributions(MaxItems="1")
    except ClientError as error:
        if "service control policy" not in message_of(error):
            raise
        yield fail("cloudfront", message_of(error), WITHOUT_CLOUDFRONT)


def check_stacks(connection: "Connection") -> Iterator[Finding]:
    """Count the deployed stacks, or warn of each that is not complete, with the cause."""
    formation = connection.client("cloudformation")
    names = stack_names()
    deployed = {}
    for name in (prefix_of() + MASK_KEEPER, *names):
        try:
            deployed[name] = formation.describe_stacks(StackName=name)["Stacks"][0]["StackStatus"]
        except ClientError as error:
            if code_of(error) != "ValidationError":  # the stack does not exist
                raise
    unhealthy = {name: status for name, status in deployed.items() if status not in HEALTHY}
    if unhealthy:
        for name, status in unhealthy.items():
            if failure := explain_failure(formation, name):
                cause, remedy = failure
                yield warn("stacks", f"{name} is {status}, because of {cause}", remedy)
                continue
            do = f"wait if it is in progress; otherwise: aws cloudformation describe-stack-events --stack-name {name}"
            yield warn("stacks", f"{name} is {status}", do)
    else:
        # The mask keeper's stack counts only if it exists, because it may be in another account.
        found = f"{len(deployed)} of {len({*names, *deployed})} deployed" if deployed else "not deployed yet"
        yield ok("stacks", found)
