"""Declare the routes with which browsers train in rounds. `devices/routes.py` derives those of devices from them.

This file has no behaviour. The CDK stack deploys each route with its Lambda function and that function's grants, and
the texts become docs/openapi.json. The handlers are the other modules of this folder, such as `get_next_task.py`.

A client asks for work, and gets a *ticket*: its permission to send one update in one round. It sends *heartbeats* while
it trains, and then offers its update. Its *seat* is its place in the round.

The positional arguments of `ApiRoute` are the method with the path, the OpenAPI tag, the summary, the successful
replies, the error codes, the description, and the scopes of which a token needs one. From `routes/base.py` come:

- `STORED`, `OF_TASK` and `UPDATE`: groups of error codes.
- `MODELS`, `RUNS` and `STATE_TABLE`: the environment variables that name ModelsBucket, RunsBucket and the state table.
- `PACES` and `SPENDS`: grants on the rows by which clients' pauses are chosen, and on those of devices' used tokens.
- `CLIENTS_WORK`: keeps a route's calls out of the record of changes.

With `answers_rounds`, a function may send heartbeats and results to the execution that waits for the round's clients.
`rate` and `burst` are API Gateway's throttling limits.
"""

from typing import Final

from edgetrain import contracts, limits
from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.server.api import queries
from edgetrain.server.api.rounds import messages
from edgetrain.server.api.routes.base import (
    CLIENTS_WORK,
    CONTRIBUTORS,
    MACHINE,
    MODELS,
    OF_TASK,
    PACES,
    PART_BYTES,
    RUNS,
    SPENDS,
    STATE_TABLE,
    STORED,
    UPDATE,
    ApiRoute,
    Needs,
    Reply,
    receives_updates,
)
from edgetrain.server.api.runs.routes import READS_RUN

#: The error codes of a route that takes a ticket.
TICKET: Final = ("ticket_unknown", "ticket_of_another", "update_late", *STORED)


ROUTES: Final[dict[str, ApiRoute]] = {
    "ListTasks": ApiRoute(
        "GET /tasks",
        "rounds",
        "Tasks that clients can train",
        {200: Reply("Tasks that have a training program", contracts.JoinableTasks)},
        STORED,
        scopes=CONTRIBUTORS,
        needs=Needs(
            function="Rounds",
            variables=(MODELS,),
            access=Access(models=Objects(reads=(patterns.PROGRAMS,))),
        ),
    ),
    "GetNextTask": ApiRoute(
        "GET /tasks/next",
        "rounds",
        "Work for one client in one round",
        {
            200: Reply("A ticket with everything that training needs", contracts.Ticket),
            204: Reply(
                "There is no work at the moment",
                headers={
                    "Retry-After": "Seconds until the next request",
                    "X-Waits-For": (
                        "The reason for no work: `power`, `network` or `idle`; "
                        "`upgrade` if the client lacks a feature; `code` if it has not allowed the round's code; "
                        "`trainer` for a browser, if the task has its own Python code; `learner` for a browser, "
                        "if the task has a learner; `enrolment` for a user, if the round is for enrolled devices; "
                        "`program` if the task has no training program"
                    ),
                },
            ),
        },
        ("client_set_aside", "too_many_browsers", *OF_TASK),
        "A client keeps the same ticket until it has used it. "
        "If there is no work, the response says when to ask again.",
        CONTRIBUTORS,
        query=queries.BrowserWorkQuery,
        # Its role must be allowed to read the objects of the URLs that it signs.
        needs=Needs(
            function="Rounds",
            variables=(MODELS, RUNS, STATE_TABLE, "IDLE_POLL_SECONDS"),
            is_polled=True,
            access=Access(
                models=Objects(reads=(patterns.PROGRAMS, patterns.STRATEGIES)),
                # The global models. `tells_missing=False` leaves out the right to list the bucket.
                runs=Objects(reads=(patterns.GLOBALS,), tells_missing=False),
                state_table=(
                    Rows(actions=("Query", "UpdateItem"), partitions=(patterns.OPEN_ROUNDS,)),
                    Rows(actions=("GetItem", "PutItem", "Query"), partitions=(patterns.CHECK_INS, patterns.TICKETS)),
                    # The browsers that each person has added recently, for the refusal `too_many_browsers`.
                    Rows(actions=("PutItem", "Query"), partitions=(row_keys.dynamo_person("*"),)),
                    *PACES,
                ),
            ),
            rate=limits.CONTRIBUTION_RATE,
            burst=limits.CONTRIBUTION_BURST,
            answers_rounds=True,
        ),
    ),
    "AddHeartbeat": ApiRoute(
        "POST /rounds/{id}/heartbeat",
        "rounds",
        "Report that a client is still training",
        {200: Reply("The round is waiting for the update", contracts.HeartbeatReply)},
        TICKET,
        f"Expected every {limits.HEARTBEAT_SECONDS} seconds while it trains. "
        "Soon after one stays out, another client gets its seat.",
        CONTRIBUTORS,
        body=contracts.Heartbeat,
        records=CLIENTS_WORK,
        needs=Needs(
            function="Rounds",
            variables=(MODELS, RUNS, STATE_TABLE),
            access=Access(
                state_table=(
                    Rows(actions=("GetItem", "UpdateItem"), partitions=(patterns.OPEN_ROUNDS, patterns.TICKETS)),
                )
            ),
            rate=limits.CONTRIBUTION_RATE,
            burst=limits.CONTRIBUTION_BURST,
            answers_rounds=True,
        ),
    ),
    "AddUpdate": ApiRoute(
        "POST /rounds/{id}/updates",
        "rounds",
        "Send an update",
        {200: Reply("The update is accepted, or has to be uploaded", contracts.UpdateReply)},
        (*TICKET, *UPDATE),
        "Send the same request twice: the first response has a URL for uploading the update with `PUT`. The second "
        "response, after the upload, has `counted`. It is safe to repeat a request after a lost response.",
        CONTRIBUTORS,
        body=contracts.UpdateOffer,
        headers=PART_BYTES,
        records=CLIENTS_WORK,
        needs=Needs(
            function="Rounds",
            # This is longer than API Gateway waits. A caller whose request times out asks again.
            seconds=limits.LAMBDA_TIMEOUT_SECONDS,
            variables=(MODELS, RUNS, STATE_TABLE),
            access=Access(
                models=Objects(reads=(patterns.PROGRAMS,)),
                runs=receives_updates(patterns.TALLIES),
                state_table=(
                    Rows(actions=("GetItem", "UpdateItem"), partitions=(patterns.OPEN_ROUNDS,)),
                    Rows(actions=("GetItem", "PutItem"), partitions=(patterns.TICKETS,)),
                    SPENDS,
                ),
            ),
            rate=limits.CONTRIBUTION_RATE,
            burst=limits.CONTRIBUTION_BURST,
            answers_rounds=True,
        ),
    ),
    "GetOutcome": ApiRoute(
        "GET /rounds/{id}/outcome",
        "rounds",
        "Whether an update has counted",
        {200: Reply("The state of the ticket's update, and of its run", messages.Outcome)},
        ("ticket_unknown", "ticket_of_another", "run_not_found", *STORED),
        "Unlike a repeated offer, this request changes nothing.",
        CONTRIBUTORS,
        query=messages.OutcomeQuery,
        needs=Needs(
            function="Rounds",
            variables=(MACHINE, RUNS, STATE_TABLE),
            access=Access(
                runs=Objects(reads=(patterns.CLOSED,)),
                state_table=(READS_RUN, Rows(actions=("GetItem",), partitions=(patterns.TICKETS,))),
            ),
            executions=("DescribeExecution",),
        ),
    ),
}
