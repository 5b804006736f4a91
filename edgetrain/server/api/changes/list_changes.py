"""`GET /changes`: return the record of changes in pages, newest first."""

from edgetrain.server.api.callers import check_operator
from edgetrain.server.api.changes.describing import describe_changes
from edgetrain.server.api.http import Request, Response, fresh, read_query
from edgetrain.server.api.queries import ChangesQuery
from edgetrain.server.state.changes import ChangeStore


def list_changes(store: ChangeStore, request: Request) -> Response:
    """Return one page.

    Raises:
        RequestRefused: the caller is not an operator, or a parameter is wrong.
    """
    check_operator(request, "fleet")
    query = read_query(request, ChangesQuery)
    targets = query.model_dump(include={"device", "fleet"}, exclude_none=True)
    page = store.search(targets, query.limit, query.next) if targets else store.page(query.limit, query.next)
    return fresh(describe_changes(store, page))
