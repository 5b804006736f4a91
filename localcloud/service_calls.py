"""Call AWS services through boto3 clients, with the parameter names of Step Functions."""

from typing import Any
from urllib.parse import urlsplit

from botocore.client import BaseClient
from botocore.exceptions import BotoCoreError, ClientError
from botocore.response import StreamingBody

from localcloud.stepfunctions import ServiceError, Unreachable
from localcloud.stepfunctions.documents import to_text
from localcloud.stepfunctions.services import operation_of, upper


def call_service(client: BaseClient, service: str, action: str, parameters: dict[str, Any]) -> dict[str, Any]:
    """Call an action (`putItem`) of a service (a key of `services.SERVICES`) through its client,
    and return the response.

    Raises:
        ServiceError: the service rejected the request, or the parameters are invalid.
        Unreachable: the URL of a queue is invalid.
    """
    if service == "sqs":
        _check_queue(parameters.get("QueueUrl"))
    operation = operation_of(service, action)
    arguments = {} if operation.input_shape is None else to_model(operation.input_shape, parameters)
    try:
        # botocore's generated methods all call this one, which takes the operation's name from the model.
        answer = client._make_api_call(operation.name, arguments)  # type: ignore[attr-defined]
    except ClientError as error:
        details: dict[str, Any] = dict(error.response["Error"])
        status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 400)
        # Some services also return a code of their older protocol. The errors in the model use the newer one.
        code = details.get("QueryErrorCode") or details.get("Code", "Unknown")
        raise ServiceError(code, details.get("Message", ""), status_code=status) from error
    except BotoCoreError as error:
        raise ServiceError("ValidationException", str(error)) from error
    answer.pop("ResponseMetadata", None)
    return {} if operation.output_shape is None else from_model(operation.output_shape, answer)


def _check_queue(url: Any) -> None:
    """Reject queue URLs without account and name. AWS would contact the URL's host."""
    address = urlsplit(url) if isinstance(url, str) else None
    if address is not None and address.hostname and not address.path.strip("/"):
        raise Unreachable(f"Unable to execute HTTP request: {address.hostname}: Name or service not known")


def to_model(shape: Any, value: Any) -> Any:
    """Convert a value for botocore: original member names, content as bytes, JSON where the API expects a string.

    Null values are omitted. Streamed content is always JSON, so a string keeps its quotation marks.
    """
    if shape.type_name == "structure" and isinstance(value, dict):
        # Step Functions capitalises all member names, even for APIs that do not. Unknown names are passed on unchanged,
        # so that botocore rejects them.
        names = {upper(name): name for name in shape.members}
        return {
            names.get(name, name): to_model(shape.members[names[name]], member) if name in names else member
            for name, member in value.items()
            if member is not None
        }
    if shape.type_name == "list" and isinstance(value, list):
        return [to_model(shape.member, element) for element in value]
    if shape.type_name == "map" and isinstance(value, dict):
        return {name: to_model(shape.value, member) for name, member in value.items()}
    if shape.type_name == "string" and not isinstance(value, str):
        return to_text(value)
    if shape.type_name == "blob" and not isinstance(value, bytes):
        streamed = shape.serialization.get("streaming", False)
        return (value if isinstance(value, str) and not streamed else to_text(value)).encode()
    return value


def from_model(shape: Any, value: Any) -> Any:
    """Convert botocore's response for Step Functions: capitalised names, content as text."""
    if shape.type_name == "structure" and isinstance(value, dict):
        return {
            upper(name): from_model(shape.members[name], member)
            for name, member in value.items()
            if name in shape.members
        }
    if shape.type_name == "list":
        return [from_model(shape.member, element) for element in value]
    if shape.type_name == "map":
        return {name: from_model(shape.value, member) for name, member in value.items()}
    if isinstance(value, StreamingBody):
        value = value.read()
    return value.decode("utf-8", "replace") if isinstance(value, bytes) else value
