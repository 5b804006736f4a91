"""The services that a state machine's Task states can call: names, actions, parameters and error names.

Step Functions has two ways to call a service. An *AWS SDK integration* (`aws-sdk:s3:getObject`) offers the service's
API as it is. An *optimised integration* (`dynamodb:putItem`) has selected actions, and other names for errors. The
tables imitate AWS's names, because state machines match errors by them.

A *pattern* is the suffix of a resource that says when the state ends: "" with the response, `sync` and `sync:2` when
the job or execution that it has started ends, and `waitForTaskToken` when its token comes back. `sync:2` returns an
execution's output as JSON, and `sync` as text. A *model* is botocore's description of an API.
"""

from dataclasses import dataclass
from typing import Any, Final

from localcloud.service_models import service_model
from localcloud.stepfunctions.definition import Resource


@dataclass(frozen=True)
class Service:
    """A service. `model` is its name in botocore, and `prefix` that of its errors in AWS SDK integrations."""

    model: str
    prefix: str


#: Supported services, by their names in AWS SDK integrations.
SERVICES: Final = {
    "apigatewayv2": Service("apigatewayv2", "ApiGatewayV2"),
    "cloudformation": Service("cloudformation", "CloudFormation"),
    "cloudfront": Service("cloudfront", "CloudFront"),
    "cloudwatch": Service("cloudwatch", "CloudWatch"),
    "cloudwatchlogs": Service("logs", "CloudWatchLogs"),
    "cognitoidentityprovider": Service("cognito-idp", "CognitoIdentityProvider"),
    "dynamodb": Service("dynamodb", "DynamoDb"),
    "ecr": Service("ecr", "Ecr"),
    "iam": Service("iam", "Iam"),
    "lambda": Service("lambda", "Lambda"),
    "s3": Service("s3", "S3"),
    "sagemaker": Service("sagemaker", "SageMaker"),
    "sfn": Service("stepfunctions", "Sfn"),
    "sqs": Service("sqs", "Sqs"),
    "sts": Service("sts", "Sts"),
}


@dataclass(frozen=True)
class Optimised:
    """A service with an optimised integration: its actions, patterns and error names.

    `service` is a key of `SERVICES`, and `actions` maps each action to its patterns ("" is the plain call). `prefix`
    begins the names of its errors, and `shown` is the service's name in their causes.
    """

    service: str
    actions: dict[str, tuple[str, ...]]
    prefix: str
    shown: str
    #: The error's name if the service's model does not list its code.
    unmodelled: str
    #: Appended to the name of an error that the model lists, unless that already ends with it.
    suffix: str = ""


@dataclass(frozen=True)
class Job:
    """Describes how to poll (with an interval in seconds) and stop a job that `.sync` waits for, by name.

    `taken` is the error for a name that is in use. `name`, `arn` and `status` are the API's members with these values,
    and `describe` and `stop` are its actions. `completed` and `failed` have the statuses in which the job has ended.
    """

    service: str
    name: str
    arn: str
    taken: str
    describe: str
    stop: str
    status: str
    completed: frozenset[str]
    failed: frozenset[str]
    seconds: float = 0.2


# By the service and the action that start the job.
JOBS: Final = {
    ("sagemaker", "createTrainingJob"): Job(
        "sagemaker",
        "TrainingJobName",
        "TrainingJobArn",
        "ResourceInUse",
        "describeTrainingJob",
        "stopTrainingJob",
        "TrainingJobStatus",
        frozenset({"Completed"}),
        frozenset({"Failed", "Stopped"}),
    ),
}

#: The optimised integrations, by the service's name in a resource's ARN.
OPTIMISED: Final = {
    "dynamodb": Optimised(
        "dynamodb",
        dict.fromkeys(("getItem", "putItem", "updateItem", "deleteItem"), ("",)),
        "DynamoDB",
        "AmazonDynamoDBv2",
        "AmazonDynamoDBException",
    ),
    "sagemaker": Optimised(
        "sagemaker",
        {
            "createTrainingJob": ("", "sync"),
            **dict.fromkeys(("createModel", "createEndpointConfig", "createEndpoint", "updateEndpoint"), ("",)),
        },
        "SageMaker",
        "AmazonSageMaker",
        "AmazonSageMakerException",
        "Exception",
    ),
    "sqs": Optimised(
        "sqs", {"sendMessage": ("", "waitForTaskToken")}, "SQS", "AmazonSQS", "AmazonSQSException", "Exception"
    ),
    "states": Optimised(
        "sfn",
        {"startExecution": ("", "sync", "sync:2", "waitForTaskToken")},
        "StepFunctions",
        "AWSStepFunctions",
        "AWSStepFunctionsException",
        "Exception",
    ),
}


def model_of(service: str) -> Any:
    """Return botocore's model of a service (a key of `SERVICES`)."""
    return service_model(SERVICES[service].model)


def service_of(resource: Resource) -> str:
    """Return the key of `SERVICES` for a resource."""
    # `resource.service` is `aws-sdk:NAME`, or else a key of `OPTIMISED`.
    sdk, _, name = resource.service.partition(":")
    return name if sdk == "aws-sdk" else OPTIMISED[resource.service].service


def operation_of(service: str, action: str) -> Any:
    """Return botocore's model of an action (`putItem`), or None if the service does not have it."""
    model = model_of(service)
    name = upper(action)
    return model.operation_model(name) if name in model.operation_names else None


def upper(name: str) -> str:
    """Capitalise a name as Step Functions does."""
    return name[:1].upper() + name[1:]


def error_class(service: str, code: str) -> str | None:
    """Return the error name in a service's model for a code, or None."""
    shape = model_of(service).shape_for_error_code(code)
    return None if shape is None else str(shape.name)
