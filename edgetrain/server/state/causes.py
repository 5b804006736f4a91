"""Read the causes that Step Functions gives for a failure."""

import json
from typing import Any

from edgetrain.contracts import RunFailure

#: Step Functions' limit for a Fail state's cause is 32,768 characters. A message needs fewer.
CAUSE_CHARACTERS = 2000


def failure_of(error: str, cause: str) -> RunFailure:
    """Extract the error's original name and message from what a `Catch` received.

    A Lambda function's cause is JSON with the message in it. A nested execution's cause is its description,
    which contains the error and the message with which it ended; a training job's is similar.
    Anything else is the message itself.
    """
    document = _object(cause)
    if isinstance(document.get("errorMessage"), str):
        cause = document["errorMessage"]
    elif "ExecutionArn" in document:
        error = document.get("Error") or error
        cause = document.get("Cause") or f"execution {document['ExecutionArn']} ended {document.get('Status')}"
    elif "TrainingJobName" in document:
        error = "TrainingJobFailed"
        cause = (
            document.get("FailureReason")
            or f"the job ended {document.get('SecondaryStatus') or document.get('TrainingJobStatus')}"
        )
    return RunFailure(error=error, cause=cause[:CAUSE_CHARACTERS])


def _object(text: str) -> dict[str, Any]:
    try:
        document = json.loads(text)
    except ValueError:
        return {}
    return document if isinstance(document, dict) else {}
