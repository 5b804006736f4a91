"""Limits of AWS's services that the cloud enforces (service quotas, 2026)."""

from typing import Final

KIB: Final = 1024
MIB: Final = 1024 * KIB

# Amazon S3.
S3_BODY_BYTES: Final = 5 * 1024 * MIB  # of one request
S3_KEY_BYTES: Final = KIB
S3_METADATA_BYTES: Final = 2 * KIB  # names and values of an object's user metadata

# AWS Step Functions (service quotas, 2026).
STATE_PAYLOAD_BYTES: Final = 262_144
HISTORY_EVENTS: Final = 25_000
TASK_TOKEN_CHARACTERS: Final = 2048
REDRIVABLE_EVENTS: Final = 24_999  # an execution with more events, or that ended longer ago, cannot be redriven
REDRIVABLE_SECONDS: Final = 14 * 86_400
EXECUTION_NAME_CHARACTERS: Final = 80
INLINE_MAP_CONCURRENCY: Final = 40
DISTRIBUTED_MAP_CONCURRENCY: Final = 10_000
STATE_MACHINE_DEFINITION_BYTES: Final = MIB
STATE_NAME_CHARACTERS: Final = 80
MAP_LABEL_CHARACTERS: Final = 40
STATE_SECONDS: Final = 99_999_999  # maximum wait, timeout or retry interval
ERROR_CHARACTERS: Final = 256
CAUSE_CHARACTERS: Final = 32_768
INTRINSIC_CHARACTERS: Final = 10_000
INTRINSIC_RANGE_LENGTH: Final = 1_000
EXECUTIONS_PAGE: Final = 1_000
DEFAULT_EXECUTIONS_PAGE: Final = 100
ACTIVITY_POLL_SECONDS: Final = 60  # how long GetActivityTask waits for a task

# AWS Lambda.
LAMBDA_SYNC_PAYLOAD_BYTES: Final = 6 * MIB
LAMBDA_ASYNC_PAYLOAD_BYTES: Final = MIB
LAMBDA_RESPONSE_BYTES: Final = LAMBDA_SYNC_PAYLOAD_BYTES + 100
LAMBDA_CONCURRENT_EXECUTIONS: Final = 1_000  # an account's usual quota; new accounts have 10
LAMBDA_MIN_UNRESERVED: Final = 100  # of that quota, what functions cannot reserve
LAMBDA_INIT_SECONDS: Final = 10
LAMBDA_VCPU_MB: Final = 1_769  # memory that corresponds to one vCPU
LAMBDA_LOG_TAIL_BYTES: Final = 4 * KIB
LAMBDA_LOG_EVENT_BYTES: Final = 256 * KIB
LAMBDA_EVENT_AGE_SECONDS: Final = 6 * 3_600
LAMBDA_UNPACKED_BYTES: Final = 250 * MIB

# Amazon EventBridge.
EVENTS_AT_ONCE: Final = 10
EVENTS_BYTES: Final = 256 * KIB  # total of one PutEvents

# Amazon API Gateway (HTTP APIs) and SageMaker.
HTTP_API_PAYLOAD_BYTES: Final = 10 * MIB
HTTP_API_HEADER_BYTES: Final = 10 * KIB  # total of the request line and headers
HTTP_API_TIMEOUT_SECONDS: Final = 30
HTTP_API_AUTHORIZER_SECONDS: Final = 10  # maximum duration of an authorizer's function
HTTP_API_AUTHORIZER_TTL_SECONDS: Final = 3_600  # maximum time for which its response is cached
SAGEMAKER_SERVERLESS_PAYLOAD_BYTES: Final = 4 * MIB
SAGEMAKER_REALTIME_PAYLOAD_BYTES: Final = 25 * MIB
SAGEMAKER_MODEL_SECONDS: Final = 60
SAGEMAKER_MESSAGE_CHARACTERS: Final = 2_048  # of a ModelError's Message and OriginalMessage

#: Uses of Fn::GetStackOutput in a template that AWS has throttled (aws/aws-cdk, issue 38010).
THROTTLED_LOOK_UPS: Final = 75
