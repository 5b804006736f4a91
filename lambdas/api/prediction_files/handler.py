"""Routes for a file that is sent for predictions. After the last piece, the function invokes itself to answer it."""

import time
from functools import partial
from typing import Any

from aws_lambda_powertools.utilities.typing import LambdaContext

from edgetrain.aws.telemetry import Measures
from edgetrain.deployment.handlers.lambda_runtime import Telemetry
from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.predictions.prediction_files import delete_prediction_file, get_file_answers, send_file_piece
from edgetrain.server.operations.answer_file import answer_file
from edgetrain.server.state.central.prediction_files import PredictionFile, start_answering

stores = Stores()
start = partial(start_answering, stores.client("lambda"), stores.variable("AWS_LAMBDA_FUNCTION_NAME"))
answer = partial(answer_file, stores.models, stores.endpoints)
serve_request = serve_routes(
    SendFilePiece=partial(send_file_piece, stores.runs, start, time.time),
    GetFileAnswers=partial(get_file_answers, stores.runs, time.time),
    DeletePredictionFile=partial(delete_prediction_file, stores.runs),
)


@Telemetry(Measures(), counts_cold_start=False).observed
def serve_job(event: dict[str, Any]) -> dict[str, Any]:
    answer(PredictionFile(stores.runs, event["sender"], event["file"]))
    return {}


def handler(event: dict[str, Any], context: LambdaContext) -> dict[str, Any]:
    return serve_request(event, context) if "routeKey" in event else serve_job(event, context)
