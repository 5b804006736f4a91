"""An endpoint's error about one example reaches the caller with its row."""

import json
from typing import Any

import pytest
from botocore.exceptions import ClientError

from edgetrain.inputs.refusals import name_unnamed_example
from edgetrain.notes import Note, describe_fault, find_note
from edgetrain.server.state.central.endpoints import _mistake
from training_jobs.serve.app import _make_error_response


def receive(body: str) -> str:
    """Return the message that the caller gets for the container's error."""
    response: Any = {"Error": {"Code": "ModelError"}, "OriginalStatusCode": 400, "OriginalMessage": body}
    return _mistake(ClientError(response, "InvokeEndpoint"))[1]


def send(message: str) -> str:
    return _make_error_response(400, "input_invalid", message).get_data(as_text=True)


@pytest.mark.parametrize(
    "body",
    [
        send(describe_fault(name_unnamed_example(12), " is wrong")),
        send(describe_fault(Note("a reworded name", "unnamed_example", amount=12), " is wrong")),
    ],
    ids=["today", "reworded"],
)
def test_the_row_and_the_fault_arrive(body: str) -> None:
    example = find_note(receive(body), "unnamed_example")
    assert example is not None
    assert (example.amount, example.subject) == (12, " is wrong")


def test_another_error_has_no_row() -> None:
    body = send("the body is empty")
    assert json.loads(body) == {"error": {"code": "input_invalid", "message": "the body is empty"}}
    assert find_note(receive(body), "unnamed_example") is None
