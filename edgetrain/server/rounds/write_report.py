"""WriteReport: write a readable summary of a run as one HTML file next to its records, however the run ended."""

from edgetrain import keys
from edgetrain.contracts import WriteReportRequest, WrittenReport
from edgetrain.errors import RunNotFound
from edgetrain.ids import run_id_from
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import HTML, report
from edgetrain.server.rounds.fail_run import resolve_run_id
from edgetrain.server.rounds.shared import RoundStores


def write_report(stores: RoundStores, request: WriteReportRequest) -> WrittenReport:
    """Write the report, once for each execution that ends: a run that failed and was resumed has two.

    No report is written for an execution that was refused before the run existed,
    or that does not own the run it names.
    """
    run_id = resolve_run_id(request.execution_arn, request.input)
    try:
        row = stores.state_table.run(run_id)
    except RunNotFound:
        return WrittenReport(key=None)
    if row.execution_arn != request.execution_arn:
        return WrittenReport(key=None)
    key = keys.run_report(run_id, run_id_from(request.execution_arn.rsplit(":", 1)[-1]))
    if stores.runs.find(key) is None:
        stores.runs.put_once(key, report(read_facts(stores, run_id)).encode(), content_type=HTML)
    return WrittenReport(key=key)
