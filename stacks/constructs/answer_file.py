"""AnswerFile: the function that reads a file which was sent for predictions, and has an endpoint answer it.

`stacks/edge.py` calls `create_answer_file`, and the logic is in `edgetrain.server.operations.answer_file`. It cannot
read a model's weights.
"""

from pathlib import Path
from typing import Final

from aws_cdk import Duration, Stack

from edgetrain import limits
from edgetrain.common import key_patterns as patterns
from edgetrain.common.grants import Access, Objects
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.targets import Target
from edgetrain.server.api.predictions.routes import KEEPS_FILES
from stacks.inference import Inference

#: A log is read as a whole. This is the most that a new account allows.
MEMORY_MB: Final = 3008
DESCRIPTIONS: Final = Objects(
    reads=(
        patterns.SERVED,
        patterns.VERSION_SPECS,
        patterns.DETECTORS,
        patterns.ONNX_SPECS,
        patterns.VERSION_REFERENCES,
    )
)


def create_answer_file(
    stack: Stack, *, storage: Storage, inference: Inference, target: Target, layers: Layers, lambdas: Path
) -> LeastPrivilegeFunction:
    """Create the function AnswerFile. `lambdas` is the folder with the handlers' code."""
    buckets = {"RUNS_BUCKET": storage.runs.bucket_name, "MODELS_BUCKET": storage.models.bucket_name}
    made = LeastPrivilegeFunction(
        stack,
        "AnswerFileFunction",
        kind="job",
        name="AnswerFile",
        target=target,
        # A site reads the same formats: tables, workbooks, logs and sound.
        layers=layers.select_layers("site"),
        access=Access(runs=KEEPS_FILES, models=DESCRIPTIONS, endpoints=inference.arns),
        storage=storage,
        environment=buckets | inference.make_environment(stack),
        memory_mb=MEMORY_MB,
        timeout=Duration.seconds(limits.LAMBDA_TIMEOUT_SECONDS),
        lambdas=lambdas,
    )
    # The first attempt deletes the file, so a second one would have nothing to read.
    made.function.configure_async_invoke(
        retry_attempts=0, max_event_age=Duration.seconds(limits.PREDICTION_FILE_EVENT_SECONDS)
    )
    return made
