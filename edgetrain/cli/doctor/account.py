"""Checks of an AWS account: region, credentials, bootstrap, quotas, deployed stacks and their operators."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from botocore.exceptions import BotoCoreError, ClientError

from edgetrain import limits
from edgetrain.cli.doctor import operators, serverless
from edgetrain.sdk.cloud.outputs import stack_names
from edgetrain.sdk.doctor.findings import Finding, fail, ok, warn
from edgetrain.storage.failures import code_of

if TYPE_CHECKING:
    from edgetrain.sdk.cloud.connection import Connection

BOOTSTRAP: Final = "/cdk-bootstrap/hnb659fds/version"
#: Minimum version that the templates require.
BOOTSTRAP_VERSION: Final = 6
#: AWS services that the application uses -> their names in botocore's list of endpoints. Not every region has all of them.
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
HEALTHY: Final = ("CREATE_COMPLETE", "UPDATE_COMPLETE", "IMPORT_COMPLETE")

Check = Callable[["Connection"], Iterator[Finding]]


@dataclass(frozen=True, kw_only=True)
class Wanted:
    """Capacity that a deployment and its runs need."""

    max_concurrency: int = limits.DEFAULT_MAX_CONCURRENCY
    #: None: the endpoints divide a new account's quota, as in a deployment.
    serverless_concurrency: int | None = None
    #: Besides the shared one.
    endpoints: int = 2
    training_instance: str = "ml.m5.xlarge"


def of_the_account(connection: "Connection", wanted: Wanted) -> Iterator[Finding]:
    """Run all checks, or stop after the first ones if the region or the credentials are missing."""
    for check in (_region, _credentials):
        found = check(connection)
        yield found
        if found.level == "fail":
            return
    yield from run_check("bootstrap", connection, _bootstrap)
    yield from run_check("lambda concurrency", connection, lambda cloud: _lambda(cloud, wanted.max_concurrency))
    yield from run_check("sagemaker", connection, lambda cloud: _sagemaker(cloud, wanted))
    yield from run_check("stacks", connection, _stacks)
    yield from run_check(operators.TOPIC, connection, operators.second_factors)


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
    from boto3.session import Session

    return Session(connection.access_key, connection.secret_key, region_name=connection.region)


def _region(connection: "Connection") -> Finding:
    session = _session(connection)
    region = session.region_name
    if not region:
        found = "no region is set" if session.get_credentials() else "neither a region nor credentials are set"
        return fail("region", found, "export AWS_REGION=eu-central-1 (or another one)")
    if session.get_partition_for_region(region) != PARTITION:
        found = f"{region} is not in the partition {PARTITION}"
        return fail("region", found, "choose a region of the commercial partition")
    missing = missing_services(region)
    if missing:
        return warn("region", f"{region} may not offer {', '.join(missing)}", "choose another region, or ask AWS")
    return ok("region", region)


def missing_services(region: str) -> list[str]:
    """Return the services that have no endpoint in a region. boto3's own function would load each service's whole description."""
    from botocore.loaders import create_loader
    from botocore.regions import EndpointResolver

    endpoints = EndpointResolver(create_loader().load_data("endpoints"))
    return [service for service, name in SERVICES.items() if region not in endpoints.get_available_endpoints(name)]


def _credentials(connection: "Connection") -> Finding:
    do = "run aws configure (or aws sso login), or set AWS_PROFILE; the other checks of the account were skipped"
    if _session(connection).get_credentials() is None:
        return fail("credentials", "no AWS credentials found", do)
    try:
        found = connection.client("sts").get_caller_identity()
    except ClientError as error:
        return fail("credentials", f"AWS rejects the credentials: {code_of(error)}", do)
    except BotoCoreError as error:
        return fail("credentials", str(error).rstrip("."), do)
    return ok("credentials", f"{found['Arn']} in account {found['Account']}")


def _bootstrap(connection: "Connection") -> Iterator[Finding]:
    do = "cdk bootstrap (once for each account and region)"
    try:
        version = int(connection.client("ssm").get_parameter(Name=BOOTSTRAP)["Parameter"]["Value"])
    except ClientError as error:
        if code_of(error) != "ParameterNotFound":
            raise
        yield fail("bootstrap", "this account and region are not bootstrapped for the CDK", do)
        return
    if version < BOOTSTRAP_VERSION:
        yield fail("bootstrap", f"version {version}: expected {BOOTSTRAP_VERSION} or later", do)
    else:
        yield ok("bootstrap", f"version {version}")


def _lambda(connection: "Connection", max_concurrency: int) -> Iterator[Finding]:
    what = "lambda concurrency"
    limit = connection.client("lambda").get_account_settings()["AccountLimit"]
    free, whole = int(limit["UnreservedConcurrentExecutions"]), int(limit["ConcurrentExecutions"])
    found = f"{free} of {whole} unreserved; a run with max_concurrency {max_concurrency} needs {max_concurrency}"
    if free >= max_concurrency + limits.CONCURRENT_BESIDE_CLIENTS:
        yield ok(what, found)
    elif free >= max_concurrency:
        yield ok(what, f"{found}, so the API may be busy while its clients train")
    else:
        more = f"aws service-quotas request-service-quota-increase --service-code lambda --quota-code {LAMBDA_QUOTA}"
        yield warn(what, found, f"{more} --desired-value 1000; until then run with max_concurrency {max(1, free)}")


def _sagemaker(connection: "Connection", wanted: Wanted) -> Iterator[Finding]:
    quotas = _sagemaker_quotas(connection, "list_service_quotas")
    needed = (serverless.find_quota(quotas, words) for words in (serverless.CONCURRENCY_QUOTA, serverless.NUMBER_QUOTA))
    if None in (*needed, _training_quota(quotas, wanted.training_instance)):
        # The first list leaves out quotas without a value for this account.
        quotas = _sagemaker_quotas(connection, "list_aws_default_service_quotas") | quotas
    region = _session(connection).region_name
    if region not in SERVERLESS_REGIONS:
        yield warn(
            "serverless endpoints",
            f"{region} may not offer them",
            f"{serverless.WITHOUT_SERVERLESS}, or choose another region",
        )
    yield _training(quotas, wanted.training_instance)
    others = serverless.list_other_concurrency(connection)
    yield from serverless.check_quotas(quotas, others, wanted.endpoints + 1, wanted.serverless_concurrency)


def _sagemaker_quotas(connection: "Connection", listing: str) -> dict[str, int]:
    """Return name in lower case -> value. There are very many, and few requests a second are allowed, so pages are as large as possible."""
    listed = connection.client("service-quotas").get_paginator(listing)
    pages = listed.paginate(ServiceCode="sagemaker", PaginationConfig={"PageSize": QUOTAS_PER_PAGE})
    return {quota["QuotaName"].lower(): int(quota["Value"]) for page in pages for quota in page["Quotas"]}


def _training_quota(quotas: Mapping[str, int], instance: str) -> int | None:
    return quotas.get(f"{instance} for training job usage")


def _training(quotas: Mapping[str, int], instance: str) -> Finding:
    what, value = "training instances", _training_quota(quotas, instance)
    if value is None:
        return warn(what, f"the quota for {instance} was not found", "check SageMaker's quotas in the AWS console")
    if value:
        return ok(what, f"{value} of {instance} at once")
    do = f"request an increase (Service Quotas, SageMaker, `{instance} for training job usage`): only central training needs it"
    return warn(what, f"the quota for {instance} is 0", do)


def _stacks(connection: "Connection") -> Iterator[Finding]:
    formation, names, deployed = connection.client("cloudformation"), stack_names(), {}
    for name in names:
        try:
            deployed[name] = formation.describe_stacks(StackName=name)["Stacks"][0]["StackStatus"]
        except ClientError as error:
            if code_of(error) != "ValidationError":  # the stack does not exist
                raise
    unhealthy = {name: status for name, status in deployed.items() if status not in HEALTHY}
    if unhealthy:
        for name, status in unhealthy.items():
            do = f"wait if it is in progress; otherwise: aws cloudformation describe-stack-events --stack-name {name}"
            yield warn("stacks", f"{name} is {status}", do)
    else:
        found = f"{len(deployed)} of {len(names)} deployed" if deployed else "not deployed yet"
        yield ok("stacks", found)
