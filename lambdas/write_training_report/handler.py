"""State WriteTrainingReport: `edgetrain.central_steps.write_training_report`."""

from functools import partial

from edgetrain.central_steps.write_training_report import write_training_report
from edgetrain.contracts import WriteTrainingReportRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state
from edgetrain.lambda_entry.training_entry import jobs

handler = serve_state(WriteTrainingReportRequest, partial(write_training_report, round_stores(), jobs()))
