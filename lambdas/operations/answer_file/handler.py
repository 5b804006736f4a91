"""AnswerFile, which the API starts for each file: `edgetrain.server.operations.answer_file`."""

from typing import Any

from edgetrain.common.telemetry import Measures
from edgetrain.deployment.handlers.lambda_runtime import Telemetry
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.operations.answer_file import answer_file
from edgetrain.server.state.central.prediction_files import PredictionFile

stores = Stores()
runs = stores.runs
models = stores.models
endpoints = stores.endpoints


def answer(event: dict[str, Any]) -> dict[str, Any]:
    answer_file(models, endpoints, PredictionFile(runs, event["sender"], event["file"]))
    return {}


handler = Telemetry(Measures()).observed(answer)
