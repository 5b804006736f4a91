"""`POST /runs/{run}/report`: write the report of a run as it stands, also if it is running or was stopped."""

import hashlib
from collections.abc import Callable

from edgetrain import keys
from edgetrain.errors import ObjectNotFound, RequestRefused, RunNotFound
from edgetrain.server.api.callers import check_admin
from edgetrain.server.api.deadline import Deadline
from edgetrain.server.api.http import Request, Response, fresh, parameters, shown
from edgetrain.server.api.ports import Uploads
from edgetrain.server.api.runs.report_links import link_to
from edgetrain.server.api.runs.status import Runs
from edgetrain.server.history.reading import RunRecordStores, read_current_facts
from edgetrain.server.reports.page import HTML, report


def write_run_report(
    stores: RunRecordStores,
    runs: Runs,
    reports: Uploads,
    deadline: Deadline,
    now: Callable[[], float],
    request: Request,
) -> Response:
    """Store the report, and return a link to it. An unchanged report is stored once.

    The report is an HTML page that is made from the records in `stores`. `runs` finds the run's state, and `reports`
    signs the link, which is valid for a short time. `deadline` limits how long the request waits for the page.

    Raises:
        RequestRefused: the caller is not an administrator, or the run has no records.
        ServiceBusy: it has more rounds than can be read within a request.
    """
    check_admin(request)
    parameters(request)  # this route takes no query parameters, and the call refuses any that were sent
    state = runs.state(request.path["run"], cached=False)  # the caller may have seen the run end a moment ago
    try:
        body = deadline.call(lambda: report(read_current_facts(stores, state)).encode())
    except (RunNotFound, ObjectNotFound) as error:
        raise RequestRefused(
            f"run {shown(state.row.run_id)} has not started, or its records were deleted", code="run_not_found"
        ) from error
    # Objects in RunsBucket are written only once, so the key has the page's hash: a changed report gets a new one.
    key = keys.interim_report(state.row.run_id, hashlib.sha256(body).hexdigest())
    stores.runs.put_once(key, body, content_type=HTML)
    # `fresh` forbids caching the response, whose link expires.
    return fresh(link_to(reports, key, now()))
