"""State WriteReport: `edgetrain.server.rounds.write_report`."""

from functools import partial

from edgetrain.contracts import WriteReportRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.rounds.write_report import write_report

handler = serve_state(WriteReportRequest, partial(write_report, round_stores()))
