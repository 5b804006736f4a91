"""Each kind of client signs its requests to AWS's own hosts as that service expects. Nothing is sent."""

import re
import time

import pytest

from edgetrain.deployment.handlers.lambda_runtime import PATIENT, PROMPT
from edgetrain.storage.aws_clients import ClientOptions, create_client
from localcloud.iam.signatures import verify_signature
from localcloud.loopback import environ_of, session_with
from localcloud.wsgi import Request
from tests.helpers.project import ROOT

CALLS = {
    "s3": ("put_object", {"Bucket": "bucket", "Key": "a:b c", "Body": b"body"}),
    "dynamodb": ("list_tables", {}),
    "stepfunctions": ("list_state_machines", {}),
    "kms": ("get_public_key", {"KeyId": "key"}),
    "lambda": ("invoke", {"FunctionName": "arn:aws:lambda:eu-north-1:444455556666:function:Wake", "Payload": b"{}"}),
    "sagemaker-runtime": ("invoke_endpoint", {"EndpointName": "e", "Body": b"{}"}),
}


class Verified(Exception):
    """Ends a call before it is sent."""


@pytest.mark.parametrize("options", [PATIENT, PROMPT, ClientOptions()], ids=["states", "routes", "commands"])
@pytest.mark.parametrize("service", CALLS)
def test_a_request_is_signed_as_its_service_expects(service, options):
    def verify(request, **_):
        chunked = {"HTTP_TRANSFER_ENCODING": "chunked"} if "Transfer-Encoding" in request.headers else {}
        verify_signature(Request(environ_of(request) | chunked), "secret", time.time())
        raise Verified(request.url)

    client = create_client(session_with("key", "secret"), service, options, region="eu-north-1")
    client.meta.events.register("before-send", verify)
    operation, arguments = CALLS[service]
    with pytest.raises(Verified, match=r"https://.*\.eu-north-1\.amazonaws\.com/"):
        getattr(client, operation)(**arguments)


def test_no_other_module_configures_a_client():
    own = re.compile(r"botocore\.config|botocore\.client import .*Config|boto3\.(client|resource)\(")
    files = (file for top in ("edgetrain", "lambdas", "training_jobs", "stacks") for file in (ROOT / top).rglob("*.py"))
    assert [file.name for file in files if own.search(file.read_text())] == ["aws_clients.py"]
