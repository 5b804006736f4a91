"""Limits of AWS's services that the cloud enforces (service quotas, 2026).

The embedded cloud applies them so that an application which would fail on AWS fails here, too. Each is a maximum,
unless its name or its comment says otherwise, and most names end with their unit.
"""

from typing import Final

KIB: Final = 1024
MIB: Final = 1024 * KIB

# Amazon S3.
S3_BODY_BYTES: Final = 5 * 1024 * MIB  # of one request
S3_KEY_BYTES: Final = KIB
S3_METADATA_BYTES: Final = 2 * KIB  # names and values of an object's user metadata

# AWS Step Functions (service quotas, 2026).
STATE_PAYLOAD_BYTES: Final = 262_144  # of a state's input or output
HISTORY_EVENTS: Final = 25_000  # of one execution
TASK_TOKEN_CHARACTERS: Final = 2048
# To redrive an execution is to restart it from where it failed. That is refused if it has too many events, or ended
# too long ago.
REDRIVABLE_EVENTS: Final = 24_999
REDRIVABLE_SECONDS: Final = 14 * 86_400
EXECUTION_NAME_CHARACTERS: Final = 80
INLINE_MAP_CONCURRENCY: Final = 40
DISTRIBUTED_MAP_CONCURRENCY: Final = 10_000
STATE_MACHINE_DEFINITION_BYTES: Final = MIB
STATE_NAME_CHARACTERS: Final = 80
MAP_LABEL_CHARACTERS: Final = 40
STATE_SECONDS: Final = 99_999_999  # maximum wait, timeout or retry interval
ERROR_CHARACTERS: Final = 256  # of a failure's name
CAUSE_CHARACTERS: Final = 32_768  # of a failure's explanation
INTRINSIC_CHARACTERS: Final = 10_000  # of the text that some intrinsic functions take, such as States.Hash
INTRINSIC_RANGE_LENGTH: Final = 1_000  # of the result of States.ArrayRange
DEFAULT_EXECUTIONS_PAGE: Final = 100  # entries in a page of a list, such as executions, if the request names no number
ACTIVITY_POLL_SECONDS: Final = 60  # how long GetActivityTask waits for a task

# AWS Lambda.
LAMBDA_SYNC_PAYLOAD_BYTES: Final = 6 * MIB
LAMBDA_ASYNC_PAYLOAD_BYTES: Final = MIB
LAMBDA_RESPONSE_BYTES: Final = LAMBDA_SYNC_PAYLOAD_BYTES + 100
LAMBDA_CONCURRENT_EXECUTIONS: Final = 1_000  # an account's usual quota; new accounts have 10
LAMBDA_MIN_UNRESERVED: Final = 100  # of that quota, what functions cannot reserve
LAMBDA_INIT_SECONDS: Final = 10  # a slower initialisation takes from the function's own timeout
LAMBDA_VCPU_MB: Final = 1_769  # memory that corresponds to one vCPU
LAMBDA_LOG_TAIL_BYTES: Final = 4 * KIB  # the end of its log that an invocation can return
LAMBDA_LOG_EVENT_BYTES: Final = 256 * KIB  # a longer line is split
LAMBDA_EVENT_AGE_SECONDS: Final = 6 * 3_600  # how long an asynchronous invocation may wait and be retried
LAMBDA_UNPACKED_BYTES: Final = 250 * MIB  # of a function's unzipped code

# Amazon EventBridge.
EVENTS_AT_ONCE: Final = 10  # entries of one PutEvents
EVENTS_BYTES: Final = 256 * KIB  # total of one PutEvents

# Amazon API Gateway (HTTP APIs) and SageMaker.
HTTP_API_PAYLOAD_BYTES: Final = 10 * MIB
HTTP_API_HEADER_BYTES: Final = 10 * KIB  # total of the request line and headers
HTTP_API_TIMEOUT_SECONDS: Final = 30
HTTP_API_AUTHORIZER_SECONDS: Final = 10  # maximum duration of an authorizer's function
HTTP_API_AUTHORIZER_TTL_SECONDS: Final = 3_600  # maximum time for which its response is cached
SAGEMAKER_SERVERLESS_PAYLOAD_BYTES: Final = 4 * MIB
SAGEMAKER_REALTIME_PAYLOAD_BYTES: Final = 25 * MIB
SAGEMAKER_MODEL_SECONDS: Final = 60  # for an endpoint's container to answer an invocation
SAGEMAKER_MESSAGE_CHARACTERS: Final = 2_048  # of a ModelError's Message and OriginalMessage

#: CloudFormation: a template with this many uses of Fn::GetStackOutput is refused as throttled. Each use calls
#: DescribeStacks, and AWS has throttled such a template (aws/aws-cdk, issue 38010).
THROTTLED_LOOK_UPS: Final = 75
