"""Routes POST /prediction-files/{file}, GET /prediction-files/{file} and POST /prediction-files/{file}/delete.

They are answered by `edgetrain.server.api.predictions.prediction_files`.
"""

import time
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.predictions.prediction_files import delete_prediction_file, get_file_answers, send_file_piece
from edgetrain.server.state.central.prediction_files import start_answering

stores = Stores()
start = partial(start_answering, stores.client("lambda"), stores.variable("ANSWER_FILE"))
handler = serve_routes(
    SendFilePiece=partial(send_file_piece, stores.runs, start, time.time),
    GetFileAnswers=partial(get_file_answers, stores.runs, time.time),
    DeletePredictionFile=partial(delete_prediction_file, stores.runs),
)
