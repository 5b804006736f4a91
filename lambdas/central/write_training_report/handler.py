"""State WriteTrainingReport: `edgetrain.server.central.write_training_report`."""

from functools import partial

from edgetrain.contracts import WriteTrainingReportRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.deployment.handlers.training_entry import jobs
from edgetrain.server.central.write_training_report import write_training_report

handler = serve_state(WriteTrainingReportRequest, partial(write_training_report, round_stores(), jobs()))
