"""Declare the route with which operators read the record of changes.

That record is the deployment's audit log: who has changed what, and with what result. It is a partition of the state
table. The declaration gives the route its OpenAPI description, its grants and its rate limit.
"""

from typing import Final

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Rows
from edgetrain.contracts.changes import ChangesDocument
from edgetrain.server.api import queries
from edgetrain.server.api.fleet.routes import FOR_OPERATORS, OPERATORS
from edgetrain.server.api.routes.base import STATE_TABLE, STORED, ApiRoute, Needs, Reply

ROUTES: Final[dict[str, ApiRoute]] = {
    # The positional fields are the method and path, the OpenAPI tag, the summary, the replies, the codes of its errors
    # (`STORED` has that of unavailable storage), the description, and the scopes of which a token needs one.
    "ListChanges": ApiRoute(
        "GET /changes",
        "changes",
        "Who has changed what, newest first",
        {200: Reply("One page", ChangesDocument)},
        ("not_an_operator", *STORED),
        FOR_OPERATORS,
        OPERATORS,
        query=queries.ChangesQuery,
        # The only function that reads the record. It writes nothing, so it cannot replace an entry. It looks up
        # the numbers of runs and the names of devices for the sentences.
        needs=Needs(
            function="Monitoring",
            access=Access(
                state_table=(
                    Rows(actions=("Query",), partitions=(row_keys.DYNAMO_CHANGES,)),
                    Rows(actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_RUN_INDEX, row_keys.DYNAMO_DEVICES)),
                )
            ),
            variables=(STATE_TABLE,),
            rate=limits.OPERATOR_RATE,
            burst=limits.OPERATOR_BURST,
        ),
    ),
}
