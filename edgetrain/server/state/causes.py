"""Read the causes that Step Functions gives for a failure.

A failure has an `Error`, which is a name, and a `Cause`, which is a text whose form depends on what has failed. The
steps that end a failed run or central training, such as FailRun, call `failure_of` to get a message for the user.
"""

import json
from typing import Any

from edgetrain.contracts import RunFailure

#: A message is cut to this length. That is well below the 32,768 characters which a Fail state's cause may have.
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
    """Return the JSON object in a text, or an empty one if the text is anything else."""
    try:
        document = json.loads(text)
    except ValueError:
        return {}
    return document if isinstance(document, dict) else {}
